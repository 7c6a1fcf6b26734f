// Every key of a service in the Compose specification.
import { isAddress } from "../../base/index.ts";
import { placeText, quoted, refuse } from "../messages.ts";
import { resolvePath } from "../paths.ts";
import { entriesOf, list, scalar, scalarText, textAt, toTree } from "../tree.ts";
import { buildShape } from "./build.ts";
import { command } from "./command.ts";
import { deploy, deviceRequests } from "./deploy.ts";
import { mounts } from "./mounts.ts";
import { ports } from "./ports.ts";
import {
  atomic,
  ignored,
  mapOf,
  merge,
  orText,
  preprocessed,
  refuseValue,
  type Shape,
  setOf,
  silentlyIgnored,
  sometimesIgnored,
  struct,
} from "./shape.ts";
import {
  address,
  bytes,
  bytesOrUnlimited,
  count,
  cpus,
  duration,
  fileMode,
  flag,
  integer,
  namesWith,
  oneOf,
  pairs,
  path,
  requireText,
  single,
  text,
  texts,
  words,
} from "./values.ts";

/** `db=10.0.0.5` or `db:10.0.0.5`. Several addresses, as in `db=10.0.0.5,[::1]`, give one item each. */
const extraHost: Shape = {
  outline: { values: "NAME=IP" },
  expand: (tree, { warnings }) => {
    const [name, listed = ""] = requireText(tree).split(/[=:](.*)/s);
    if (listed === "") {
      warnings.add(tree.place, "ignored: the hostname has no IP address. Write NAME=IP");
      return list(tree.place, []);
    }
    const ips = listed.split(",").map((ip) => ip.trim().replace(/^\[(.*)\]$/, "$1"));
    if (!name || !ips.every((ip) => ip === "host-gateway" || isAddress(ip)))
      refuseValue(tree, "NAME=IP, as db=10.0.0.5");
    return toTree(
      tree.place,
      ips.map((ip) => `${name}=${ip}`),
    );
  },
};

/** Also accepts a mapping, such as `db: 10.0.0.5`. */
const extraHosts = preprocessed(setOf(extraHost), (tree) => {
  if (tree.kind !== "mapping") return tree;
  const lines = entriesOf(tree)
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([name, ips]) =>
      (ips.kind === "list" ? ips.items : [ips]).map((ip) => scalar(ip.place, `${name}=${requireText(ip)}`)),
    );
  return list(tree.place, lines);
});

const device = orText(
  struct({ source: text, target: text, permissions: text }, { required: ["source"] }),
  (typed, place) => {
    // A CDI name, such as `nvidia.com/gpu=all`.
    if (!typed.startsWith("/")) return { source: typed };
    const [source, second = source, permissions, ...rest] = typed.split(":");
    if (rest.length > 0) refuse(place, `must be SOURCE[:TARGET][:PERMISSIONS], not ${quoted(typed)}`);
    // The second part is a target in `/dev/a:/dev/b`, and the permissions in `/dev/a:rw`.
    const hasTarget = permissions !== undefined || second?.startsWith("/") === true;
    return hasTarget ? { source, target: second, permissions } : { source, target: source, permissions: second };
  },
);

const envFile = struct({ path, required: flag, format: oneOf("raw", "dotenv") }, { required: ["path"] });
// When files are merged, `setOf` matches items by its second argument, and an `atomic` item is replaced as a whole.
const envFiles = setOf(atomic(orText(envFile, (typed) => ({ path: typed }))), (each) => textAt(each, "path"));

/** `directory`: the container's directory against which a relative target is resolved. */
function fileReferences(directory: string): Shape {
  const reference = struct(
    { source: text, target: text, uid: text, gid: text, mode: fileMode },
    { required: ["source"] },
  );
  return setOf(atomic(orText(reference, (source) => ({ source }))), (each) =>
    resolvePath(directory, textAt(each, "target") ?? textAt(each, "source") ?? scalarText(each) ?? ""),
  );
}

const healthcheck = struct({
  test: orText(words, (line) => ["CMD-SHELL", line]),
  disable: flag,
  interval: duration,
  timeout: duration,
  retries: count,
  start_period: duration,
  start_interval: duration,
});

const loggingFields = struct({ driver: text, options: pairs });

/** An override file that changes the driver drops the earlier options, which mean nothing to another driver. */
const logging: Shape = {
  ...loggingFields,
  merge: (base, over) => {
    const before = textAt(base, "driver");
    const after = textAt(over, "driver");
    return before && after && before !== after ? over : merge(loggingFields, base, over);
  },
};

const chosenMac = ignored("each task gets a MAC address of its own");
const chosenInterface = ignored("the engine names and orders the interfaces");

const attachment = struct({
  aliases: texts,
  driver_opts: pairs,
  ipv4_address: text,
  ipv6_address: ignored("a service has no virtual IPv6 address. Reach it by its name, or set ipv4_address"),
  link_local_ips: ignored("tasks cannot have additional addresses", texts),
  mac_address: chosenMac,
  interface_name: sometimesIgnored("it applies only in a project of 'skep compose'", text),
  priority: chosenInterface,
  gw_priority: chosenInterface,
});

const dependency = struct({
  condition: oneOf("service_started", "service_healthy", "service_completed_successfully"),
  required: flag,
  restart: flag,
});

const restart = single("one of no, always, unless-stopped, on-failure, on-failure:3", (word) => {
  if (word === "false" || word === "none") return "no";
  return /^(|no|always|unless-stopped|on-failure(:\d{1,9})?)$/.test(word) ? word : undefined;
});

const cpuTuning = ignored("tasks share all CPUs of a node. Set cpus, or deploy.resources.reservations.cpus");
const engineDefault = ignored("the default of each node's engine applies");
export const hookShape = struct(
  { command, environment: pairs, privileged: flag, user: text, working_dir: text },
  { isOpen: true },
);
/** Hooks are validated against `hookShape` only when they are used, so that an ignored hook cannot fail a deploy. */
const hooks = sometimesIgnored(
  "hooks run only in a project of 'skep compose'",
  setOf(
    { ...struct({}, { isOpen: true }), outline: hookShape.outline },
    ({ place }) => `${placeText(place)} ${place.key}`,
  ),
);

/** Steps are identified by their position in the file, so that two equal steps are both kept. */
const preStart = setOf(
  struct(
    {
      cap_add: texts,
      cap_drop: texts,
      command,
      configs: fileReferences("/"),
      entrypoint: command,
      env_file: envFiles,
      environment: pairs,
      extra_hosts: extraHosts,
      image: text,
      init: flag,
      per_replica: sometimesIgnored("the step runs once for the whole service", flag),
      privileged: flag,
      read_only: flag,
      secrets: fileReferences("/run/secrets"),
      tmpfs: texts,
      user: text,
      volumes: mounts,
      working_dir: text,
    },
    { isOpen: true },
  ),
  ({ place }) => `${placeText(place)} ${place.key}`,
);

/**
 * An `ignored` key is accepted, and its text becomes a warning. A `sometimesIgnored` key gets the warning only if the
 * deploy does not use it. An empty text gives no warning.
 */
export const service = struct({
  annotations: ignored("annotations are not supported. Use labels", pairs),
  attach: sometimesIgnored("", flag),
  blkio_config: ignored("block I/O limits are not supported"),
  build: buildShape(extraHosts),
  cap_add: texts,
  cap_drop: texts,
  cgroup: engineDefault,
  cgroup_parent: engineDefault,
  cgroupns_mode: engineDefault,
  command,
  configs: fileReferences("/"),
  container_name: text,
  cpu_count: cpuTuning,
  cpu_percent: cpuTuning,
  cpu_period: sometimesIgnored("it takes effect only with cpu_quota, and without cpus", count),
  cpu_quota: sometimesIgnored("cpus applies", integer(-1)),
  cpu_rt_period: cpuTuning,
  cpu_rt_runtime: cpuTuning,
  cpu_shares: cpuTuning,
  cpus,
  cpuset: cpuTuning,
  credential_spec: struct({ config: text, file: text, registry: text }),
  depends_on: namesWith(dependency),
  deploy,
  develop: silentlyIgnored(),
  device_cgroup_rules: texts,
  devices: setOf(atomic(device), (each) => textAt(each, "target") ?? textAt(each, "source")),
  dns: setOf(address),
  dns_opt: texts,
  dns_search: texts,
  domainname: ignored("domainname is not supported. Put the fully qualified name in hostname"),
  entrypoint: command,
  env_file: envFiles,
  environment: pairs,
  expose: silentlyIgnored(texts),
  extends: orText(struct({ service: text, file: path }, { required: ["service"] }), (name) => ({ service: name })),
  external_links: ignored("other services are reachable by their service names on a shared network", texts),
  extra_hosts: extraHosts,
  gpus: orText(deviceRequests, (typed) => [{ count: typed }]),
  group_add: texts,
  healthcheck,
  hostname: text,
  image: text,
  init: flag,
  ipc: text,
  isolation: oneOf("default", "process", "hyperv"),
  label_file: envFiles,
  labels: pairs,
  links: setOf(text, (each) => scalarText(each)?.split("=")[0]),
  logging,
  mac_address: chosenMac,
  mem_limit: bytes,
  mem_reservation: bytes,
  mem_swappiness: integer(-1, 100),
  memswap_limit: bytesOrUnlimited,
  models: ignored(
    "models are not supported. Run the model server as a service",
    namesWith(struct({}, { isOpen: true })),
  ),
  network_mode: text,
  networks: namesWith(attachment),
  oom_kill_disable: ignored("the kernel may kill a task that runs out of memory. Set oom_score_adj", flag),
  oom_score_adj: integer(-1000, 1000),
  pid: text,
  pids_limit: integer(-1),
  platform: text,
  ports,
  post_start: hooks,
  pre_start: preStart,
  pre_stop: hooks,
  privileged: flag,
  profiles: texts,
  provider: ignored("provider services are not supported. Create the resource before you deploy the stack"),
  pull_policy: single("one of always, missing, never, build, daily, weekly, every_12h", (word) => word),
  pull_refresh_after: ignored("--resolve-image controls when a tag is resolved"),
  read_only: flag,
  restart,
  runtime: ignored("the default runtime of each node's engine applies. For GPUs use gpus"),
  scale: count,
  secrets: fileReferences("/run/secrets"),
  security_opt: texts,
  shm_size: bytes,
  stdin_open: flag,
  stop_grace_period: duration,
  stop_signal: text,
  storage_opt: engineDefault,
  sysctls: pairs,
  tmpfs: setOf(text, (each) => scalarText(each)?.split(":")[0]),
  tty: flag,
  ulimits: mapOf(
    atomic(orText(struct({ soft: integer(-1), hard: integer(-1) }), (both) => ({ soft: both, hard: both }))),
  ),
  use_api_socket: ignored("the API socket is not mounted automatically. Mount the socket under volumes", flag),
  user: text,
  userns_mode: engineDefault,
  uts: ignored('each task has its own host name. hostname: "{{.Node.Hostname}}" gives it the name of the node'),
  volume_driver: ignored("each volume uses its own driver. Set driver under the top-level volumes"),
  volumes: mounts,
  volumes_from: texts,
  working_dir: text,
});
