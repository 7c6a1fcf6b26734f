// Finds the parts of a spec that reach a host, and the grant that each part needs. Each field has a decision, so a new
// field does not compile without a decision.

import { isNameOfStoredImage, isStoredImage, truncate } from "../../../base/index.ts";
import type { Network } from "../../../gen/skep/v1/objects.ts";
import {
  ApparmorMode,
  type BindOptions,
  type ContainerSpec,
  type HostAccess,
  type LogDriver,
  type Mount,
  MountType,
  type NetworkAttachmentConfig,
  type NetworkSpec,
  type PortConfig,
  type Privileges,
  SeccompMode,
  type ServiceSpec,
  type TaskSpec,
  type Ulimit,
  type VolumeOptions,
} from "../../../gen/skep/v1/specs.ts";
import { type Allowance, allowancesOf, hasPrivilegedHook, onlyRestricts } from "../../nodes/allowances.ts";
import { mtuOption, type NetworkRequest } from "../../validation/network.ts";
import { dockerSocketPaths } from "../socket-paths.ts";
import { isReplacedBySocket } from "../task-socket.ts";
import { type Grant, isCleanPath } from "./grants.ts";
import { containerLabelNeeds, reservedLabelNeeds, serviceLabelNeeds } from "./labels.ts";
import { hasPlainTemplates } from "./name-pattern.ts";
import { type Need, needIf } from "./need.ts";

/** The facts of the swarm that decisions depend on. */
export interface SwarmFacts {
  /** Whether the nodes use this port for the swarm itself. */
  readonly isSwarmPort: (port: number) => boolean;
  readonly network: (id: string) => Network | undefined;
}

interface Context extends SwarmFacts {
  readonly spec: ServiceSpec;
}

export function serviceNeeds(spec: ServiceSpec, facts: SwarmFacts): readonly Need[] {
  return decide(serviceFields, spec, { ...facts, spec });
}

export function networkNeeds({ driver, configFrom, labels, spec }: NetworkRequest): readonly Need[] {
  return [
    ...needIf(driver !== "overlay", `the network driver ${truncate(driver, 64)}`, "network-options"),
    ...needIf(Boolean(configFrom), "a network with the settings of another network", "network-options"),
    ...reservedLabelNeeds(labels),
    ...decide(networkFields, spec, undefined),
  ];
}

type FieldOf<T> = Exclude<keyof T, "_unknownFields">;

/** A function gets only a value that is present. */
type Decisions<T, C = Context> = {
  readonly [K in FieldOf<T>]: typeof harmless | ((value: NonNullable<T[K]>, context: C, whole: T) => readonly Need[]);
};

/** The field acts only inside the container, or on the service's own tasks. */
const harmless = "harmless";

function decide<T extends object, C>(decisions: Decisions<T, C>, whole: T, context: C): readonly Need[] {
  return (Object.keys(decisions) as FieldOf<T>[]).flatMap((field) => {
    const decision = decisions[field];
    const value = whole[field];
    return typeof decision === "string" || value === undefined || value === null ? [] : decision(value, context, whole);
  });
}

const serviceFields: Decisions<ServiceSpec> = {
  annotations: ({ labels }) => serviceLabelNeeds(labels),
  task: (task, context) => decide(taskFields, task, context),
  mode: harmless,
  update: harmless,
  rollback: harmless,
  endpoint: ({ ports }, context) => ports.flatMap((port) => decide(portFields, port, context)),
  showsTopLevelNetworks: harmless,
  isPinned: harmless,
  hasStrictPorts: harmless,
  sharesVolumes: harmless,
  // The labels need the grants, and the control API decides on the secret.
  sites: harmless,
};

/** A published port can take the place of a program on the host, such as sshd, whose clients then reach the task. */
const portFields: Decisions<PortConfig> = {
  name: harmless,
  protocol: harmless,
  targetPort: harmless,
  publishedPort(port, { isSwarmPort }) {
    const isOfSystem = port > 0 && port < 1024 && port !== 80 && port !== 443;
    return needIf(isOfSystem || isSwarmPort(port), `the published port ${port}`, `port=${port}`);
  },
  publishMode: harmless,
  hostIp: harmless,
};

const taskFields: Decisions<TaskSpec> = {
  container: (container, context) => decide(containerFields, container, context),
  // An engine with NVIDIA's runtime gives a container the GPUs that it reserved.
  resources: ({ reservations }) =>
    needIf(reservations?.generic.some(({ kind }) => /gpu/i.test(kind)) ?? false, "a reserved GPU", "gpus"),
  restart: harmless,
  placement: harmless,
  logDriver: (driver) => [...logDriverNeeds(driver), ...logTemplateNeeds(driver)],
  networks: (networks, context) => networks.flatMap((each) => decide(attachmentFields, each, context)),
  forceUpdate: harmless,
  isOneOff: harmless,
  socket: ({ deploysStack, certificate }) => [
    { what: "the task's socket", grant: `socket=${deploysStack === "" ? "viewer" : "deployer"}` },
    ...needIf(certificate !== undefined, "a socket that replaces a certificate", `certificate=${certificate}`),
  ],
};

const fileLogDrivers = ["", "json-file", "local", "none"];
const plainLogOptions = /^(?:max-size|max-file|compress|mode|max-buffer-size|tag|(?:labels|env)(?:-regex)?)$/;

/** The values that describe the container itself. */
const ownLogValue =
  /\{\{ *(?:\.(?:(?:Image)?(?:ID|FullID|Name)|Container(?:Image)?(?:ID|Name)|DaemonName|Hostname)|index \.ContainerLabels "[\w./-]+") *\}\}/g;

/** The engine runs the template of a tag. Its data includes the engine's own log options, such as a token. */
function logTemplateNeeds({ options }: LogDriver): readonly Need[] {
  return Object.entries(options).flatMap(([key, text]) =>
    needIf(
      text.replace(ownLogValue, "_").includes("{{"),
      `a template other than a name or ID, such as {{.Name}}, in the log option ${key}`,
      undefined,
    ),
  );
}

/** What a driver needs. Other drivers make the engine connect to any socket or address, or read a file of the host. */
function logDriverNeeds({ name, options }: LogDriver): readonly Need[] {
  if (!fileLogDrivers.includes(name)) return [{ what: `the log driver ${name}`, grant: `log-driver=${name}` }];
  // Without a name the engine gives the options to its default driver.
  const others = name === "" ? Object.keys(options).filter((key) => !plainLogOptions.test(key)) : [];
  return others.map((key) => ({ what: `the log option ${key} without a log driver` }));
}

const attachmentFields: Decisions<NetworkAttachmentConfig> = {
  target(id, { network }) {
    const { name = "", predefined, nodeLocal } = network(id) ?? {};
    if (predefined && name === "host") return [{ what: "the host network", grant: "host-network" }];
    const isOfHost = predefined ? name !== "none" : nodeLocal !== undefined;
    return needIf(isOfHost, `the hosts' network ${name}`, `network=${name}`);
  },
  // The control API compares aliases and hostnames with the names of other stacks.
  aliases: harmless,
  // Other stacks may send their traffic to an address that is free for a moment.
  ipv4Address: (address) => needIf(address !== "", "a fixed IP address", "network-options"),
  driverOptions: (options) => needIf(!isEmpty(options), "a driver option of an endpoint", "network-options"),
};

export const defaultCapabilities = [
  ...["AUDIT_WRITE", "CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "KILL", "MKNOD"],
  ...["NET_BIND_SERVICE", "NET_RAW", "SETFCAP", "SETGID", "SETPCAP", "SETUID", "SYS_CHROOT"],
];
/** The kernel keeps these settings for each network namespace or IPC namespace. */
const namespacedSysctl = /^(?:(?:net|fs\.mqueue)(?:\.[\w-]+)+|kernel\.(?:sem|shm\w+|msg\w+|domainname))$/;

/** Above these values, a ulimit allows what otherwise needs a capability. */
const capableUlimits: ReadonlyMap<string, readonly [harmlessMax: number, capability: string]> = new Map([
  ["rtprio", [0, "SYS_NICE"]],
  // 20 stands for the nice value 0.
  ["nice", [20, "SYS_NICE"]],
  ["memlock", [64 * 1024 * 1024, "IPC_LOCK"]],
]);

function ulimitNeeds({ name, soft, hard }: Ulimit): readonly Need[] {
  // The engine ignores the case of the name. A negative value means no limit.
  const key = name.toUpperCase().toLowerCase();
  const [max, capability] = capableUlimits.get(key) ?? [];
  if (max === undefined || [soft, hard].every((value) => value >= 0 && value <= max)) return [];
  return [{ what: `the ulimit ${key} above ${max}`, grant: `cap-add=${capability}` }];
}

/** An id, or its start, names any image of a node, also an untagged stage of a build. */
function imageNeeds(image: string, id: RegExp): readonly Need[] {
  return [
    ...needIf(id.test(image), `the image id ${truncate(image, 19)}, instead of a name with a tag,`, undefined),
    // The control API decides on a stored image by its row, which an engine's own name for it does not lead to.
    ...needIf(
      isNameOfStoredImage(image) && !isStoredImage(image),
      `the internal name ${truncate(image, 60)} of a stored image`,
      undefined,
    ),
  ];
}

const containerFields: Decisions<ContainerSpec> = {
  // The swarm's logins go only to their own registry, and no client can read them.
  // A shorter name, such as `db`, gets its tag from `withTaggedImage`.
  image: (image) => imageNeeds(image, /^(?:sha\d+:[0-9a-f]+|[0-9a-f]{4,})$/),
  registryAuth: harmless,
  labels: (labels, { spec }) => containerLabelNeeds(labels, spec),
  command: harmless,
  args: harmless,
  hostname: harmless,
  env: harmless,
  dir: harmless,
  user: harmless,
  groups: harmless,
  privileges: (privileges, context) => decide(privilegeFields, privileges, context),
  init: harmless,
  stopSignal: harmless,
  tty: harmless,
  openStdin: harmless,
  readOnly: harmless,
  mounts: (mounts, context) =>
    mounts.flatMap((mount) => (isReplaced(context.spec, mount) ? [] : decide(mountFields, mount, context))),
  stopGracePeriod: harmless,
  healthcheck: harmless,
  hosts: harmless,
  dns: harmless,
  sysctls: (sysctls) =>
    Object.keys(sysctls).flatMap((key) => needIf(!namespacedSysctl.test(key), `the sysctl ${key}`, "privileged")),
  capabilityAdd: (names) =>
    names
      .map((name) => name.toUpperCase().replace(/^CAP_/, ""))
      .flatMap((name) => needIf(!defaultCapabilities.includes(name), `the capability ${name}`, `cap-add=${name}`)),
  capabilityDrop: harmless,
  ulimits: (ulimits) => ulimits.flatMap(ulimitNeeds),
  // The kernel would end the host's own programs first.
  oomScoreAdj: (score) => needIf(score < 0, "a negative OOM score", "privileged"),
  isolation: harmless,
  shmSize: harmless,
  platform: harmless,
  hooks: (hooks) => needIf(hasPrivilegedHook(hooks), "a privileged hook", "privileged"),
  hostAccess: (access, context) => decide(hostAccessFields, access, context),
  // The control API decides on the objects that these name. A template reads only the task's own secrets and configs.
  secrets: harmless,
  configs: harmless,
};

/**
 * Whether this mount of Docker's socket gets Skep's limited socket instead, and so does not reach the host. Only the
 * validated field `socket` does that, and not a label that an earlier release stored.
 */
function isReplaced(spec: ServiceSpec, mount: Mount): boolean {
  return spec.task?.socket !== undefined && isReplacedBySocket(spec, mount);
}

const privilegeFields: Decisions<Privileges> = {
  credentialSpec: (spec) => needIf(Object.values(spec).some(Boolean), "a credential spec", "privileged"),
  selinuxContext: (context) => needIf(Object.values(context).some(Boolean), "an SELinux context", "privileged"),
  seccomp: ({ mode }) => needIf(mode !== SeccompMode.DEFAULT, "a custom seccomp profile", "privileged"),
  apparmor: ({ mode }) => needIf(mode !== ApparmorMode.DEFAULT, "a container without AppArmor", "privileged"),
  noNewPrivileges: harmless,
};

/** The field needs the grant if the spec needs this allowance of a node. */
const likeAllowance =
  (allowance: Allowance, what: string, grant: Grant) =>
  (_: unknown, { spec }: Context): readonly Need[] =>
    needIf(allowancesOf(spec).includes(allowance), what, grant);
const deviceNeeds = likeAllowance("devices", "a host device", "devices");
const gpuNeeds = likeAllowance("gpus", "a GPU", "gpus");

const hostAccessFields: Decisions<HostAccess> = {
  privileged: likeAllowance("privileged", "privileged mode", "privileged"),
  devices: deviceNeeds,
  deviceRules: deviceNeeds,
  deviceRequests: (requests, context) => [...deviceNeeds(requests, context), ...gpuNeeds(requests, context)],
  securityOptions: (options) => needIf(!options.every(onlyRestricts), "a security option", "privileged"),
  pidMode: likeAllowance("pid", "the host's PID namespace", "privileged"),
  ipcMode: likeAllowance("ipc", "the host's IPC namespace", "privileged"),
};

/** An engine also takes options such as `bind` and `dev` for a tmpfs. */
const plainTmpfsOption = /^(?:r[ow]|(?:no)?(?:exec|suid|atime)|nodev|relatime|(?:size|mode|uid|gid|nr_inodes)=\w+%?)$/;

const mountFields: Decisions<Mount> = {
  type: (type) => needIf(type === MountType.CLUSTER, "a cluster volume", "volume-options"),
  source: (_, __, mount) => sourceNeeds(mount),
  target: harmless,
  readOnly: harmless,
  consistency: harmless,
  bind: (options, context) => decide(bindFields, options, context),
  volume: (options, context) => decide(volumeFields, options, context),
  tmpfs: ({ options }) =>
    options.flatMap((each) => needIf(!plainTmpfsOption.test(each), `the tmpfs option ${each}`, "volume-options")),
  image: harmless,
  // The mount then counts as writable, and the control API decides on the image.
  files: harmless,
  replaceChanged: harmless,
};

export function sourceNeeds({ type, source, readOnly, bind, files }: Mount): readonly Need[] {
  if (type === MountType.TMPFS) return [];
  // The pattern matches an image ID, or a template that could expand to one.
  if (type === MountType.IMAGE) return imageNeeds(source, /^(?:sha\d+:)?[0-9a-f]+$|\{\{/);
  if (type === MountType.VOLUME || type === MountType.CLUSTER)
    return needIf(!hasPlainTemplates(source), `the template in the volume name ${source}`, "volume-options");
  const path = source.replace(/(?<=.)\/$/, "");
  if (dockerSocketPaths.includes(path)) return [{ what: `the socket ${path}`, grant: "socket=admin" }];
  // A mount that the host makes later propagates into the container, and is writable there.
  const access =
    readOnly && !files && !bind?.readOnlyNonRecursive && !/slave/i.test(bind?.propagation ?? "") ? ":ro" : "";
  return [{ what: `the bind mount of ${source}`, grant: `bind=${isCleanPath(path) ? path : "*"}${access}` }];
}

const bindFields: Decisions<BindOptions> = {
  propagation: (mode) => needIf(/shared/i.test(mode), `the propagation ${mode}`, "privileged"),
  nonRecursive: harmless,
  createMountpoint: harmless,
  // The mount then counts as writable.
  readOnlyNonRecursive: harmless,
  readOnlyForceRecursive: harmless,
};

const volumeFields: Decisions<VolumeOptions> = {
  noCopy: harmless,
  labels: reservedLabelNeeds,
  // The engine keeps a subpath inside its volume, also with symbolic links.
  subpath: harmless,
  driver: ({ name, options }) =>
    needIf(!isPlainVolume(name, options), "a volume with a driver or driver options", "volume-options"),
};

/** With options the driver `local` mounts any path or device of the host. */
export function isPlainVolume(driver: string, options: Readonly<Record<string, string>>): boolean {
  return (driver === "" || driver === "local") && isEmpty(options);
}

const networkFields: Decisions<NetworkSpec, undefined> = {
  driverOptions: (options) =>
    Object.keys(options).flatMap((key) =>
      needIf(key !== "encrypted" && key !== mtuOption, `the network option ${key}`, "network-options"),
    ),
  internal: harmless,
  attachable: harmless,
  ingress: (isIngress) => needIf(isIngress, "the ingress network", undefined),
  ipv6: harmless,
  ipamDriver: (name) => needIf(name !== "" && name !== "default", "an IPAM driver", "network-options"),
  ipamOptions: (options) => needIf(!isEmpty(options), "an IPAM option", "network-options"),
  // A chosen subnet takes the traffic for those addresses from each container that joins the network.
  ipam: (configs) => needIf(configs.length > 0, "a custom subnet", "network-options"),
};

function isEmpty(record: object): boolean {
  return Object.keys(record).length === 0;
}

/** By the name of the message. A test compares the fields with the messages. */
export const decidedFields = {
  ServiceSpec: serviceFields,
  PortConfig: portFields,
  TaskSpec: taskFields,
  NetworkAttachmentConfig: attachmentFields,
  ContainerSpec: containerFields,
  Privileges: privilegeFields,
  HostAccess: hostAccessFields,
  Mount: mountFields,
  BindOptions: bindFields,
  VolumeOptions: volumeFields,
  NetworkSpec: networkFields,
};
