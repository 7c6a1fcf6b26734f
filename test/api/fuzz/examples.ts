// Valid requests, which the fuzzer changes. A route without an entry gets an empty request.

import type { SeededRandom } from "../../simulator/index.ts";
import { aTemplate, pick } from "./values.ts";

export interface Example {
  readonly body?: object;
  readonly query?: Readonly<Record<string, string>>;
  readonly filters?: Readonly<Record<string, string>>;
  /** The state that the node must be in; active when absent. */
  readonly state?: "inactive" | "locked";
}

/** An object of the swarm, or an invented one if the swarm has none of that kind. */
export interface Known {
  readonly id: string;
  readonly name: string;
  readonly version: number;
}

export interface Context {
  readonly random: SeededRandom;
  /** The name of the object in the path, or a name for a new object. */
  readonly name: string;
  readonly known: (kind: string) => Known;
}

/** The content of every secret and the password of every login. No answer may contain it. */
export const planted = "planted-secret!";
export const configDigest = `sha256:${"c".repeat(64)}`;
export const unlockKey = `SWMKEY-1-${"A".repeat(43)}`;

const Labels = { a: "b" };
const second = 1e9;
const byName = { id: "a", name: "web", label: "a=b" };
const addresses = {
  ListenAddr: "0.0.0.0:2377",
  AdvertiseAddr: "10.0.0.1",
  DataPathAddr: "eth0",
  Availability: "active",
};

/** The first pattern that matches `METHOD /path` counts. */
export const examples: readonly (readonly [RegExp, (context: Context) => Example])[] = [
  [/^POST \/services\//, (c) => ({ body: service(c), query: { rollback: "none", registryAuthFrom: "spec" } })],
  [/\/move\/begin$/, () => ({ body: { DockerClusterID: "docker1" } })],
  [
    /\/move\/services$/,
    (c) => ({
      body: {
        Spec: service(c),
        Exclusive: true,
        Homes: [{ Slot: 1, NodeID: c.known("nodes").id }],
        Ports: [{ Protocol: "tcp", TargetPort: 80, PublishedPort: 30001, PublishMode: "ingress" }],
        Finished: c.random.chance(0.3),
      },
    }),
  ],
  [
    /\/move\/switch$/,
    ({ known }) => ({
      body: { Services: [{ ID: known("services").id, Held: false, Ports: "rules", Retry: true, Exclusive: true }] },
    }),
  ],
  [/^POST .*\/move\/journal\//, () => ({ body: { a: 1 }, query: { version: "0" } })],
  [/\/services\/plan$/, plan],
  [/\/stacks\/plan$/, stackPlan],
  [/\/data-plan$/, () => ({ body: { Services: [], Prune: true, Folders: { "/srv/shop/data": "/data" } } })],
  [
    /\/stacks\/.*\/lock$/,
    ({ random }) => ({
      body: {
        Commit: "9f3c2ab",
        Subject: "a",
        Dirty: true,
        Message: "b",
        ...some(random, { Auto: 7, Removal: true, ExpiresIn: 6e10 }),
      },
    }),
  ],
  [
    /\/stacks\/.*\/deploy$/,
    () => ({
      query: { lock: "a" },
      body: {
        Services: [{ Name: "a", After: ["b"], Pending: true, MovedTag: true }],
        NoRestorePoint: true,
      },
    }),
  ],
  [
    /\/stacks\/.*\/restore-point-plan$/,
    (context) => ({ body: { Sent: [{ Spec: service(context), NewImage: true }] } }),
  ],
  [/\/stacks\/.*\/(renew|remove)$/, () => ({ query: { lock: "a" } })],
  [/\/stacks\/.*\/unlock$/, () => ({ query: { lock: "a" }, body: { Result: "failed" } })],
  [
    /\/stacks\/.*\/rollback/,
    ({ random }) => ({
      body: { To: 1, ...some(random, { Except: ["web"], Force: true, Allow: ["data"], Data: true, Message: "a" }) },
    }),
  ],
  [/\/services\/.*\/rollback$/, () => ({ query: { to: "1" } })],
  [
    /\/exec$/,
    () => ({
      body: { Cmd: ["sh"], Env: ["A=b"], User: "1", WorkingDir: "/", Tty: true, AttachStdin: true },
      query: { h: "24", by: "me" },
    }),
  ],
  [
    /\/services\/.*\/run$/,
    () => ({ body: { Cmd: ["-l"], Entrypoint: ["sh"], Env: ["A=b"], Tty: true, AttachStdin: true } }),
  ],
  [
    /\/run-spec$/,
    () => ({ body: { Cmd: ["sh"], Spec: { Name: "web", TaskTemplate: { ContainerSpec: { Image: "a" } } } } }),
  ],
  [/\/services\/.*\/copy$/, () => ({ query: { operation: "write", path: "/data", chown: "1" } })],
  [/\/runs\//, () => ({ query: { h: "24", w: "80", stdin: "1" } })],
  [/\/services\/.*\/(port-forward|connect)$/, () => ({ query: { port: "5432" } })],
  [/\/stacks\/.*\/(stop|start|restart)$/, ({ random }) => ({ body: some(random, { Services: ["site"] }) })],
  [/\/exec\//, () => ({ query: { h: "24", w: "80", offset: "0" } })],
  [/^POST .*\/volumes\/.*\/move$/, ({ known }) => ({ query: { node: known("nodes").id } })],
  [/\/volumes\/.*\/backup$/, ({ random }) => ({ query: some(random, { mode: "live", node: "h2" }) })],
  [/\/volumes\/.*\/convert$/, () => ({ query: { name: "converted" } })],
  [/\/folders\/inspect$/, () => ({ body: { Names: ["/srv/data", "data"] } })],
  [/\/volumes\/.*\/restore$/, () => ({ query: { size: "1024" } })],
  [
    /\/backups\/.*\/(plan|restore|dump)$/,
    ({ random }) => ({ query: some(random, { at: "1800000000", as: "drill", node: "h2", replace: "1" }) }),
  ],
  [
    /\/backups\/init$/,
    () => ({
      body: { Target: "s3:https://s3.test/b", Env: { AWS_ACCESS_KEY_ID: "a", AWS_SECRET_ACCESS_KEY: planted } },
    }),
  ],
  [/\/backups\/.*\/forget$/, () => ({ query: { generations: "1,2" } })],
  [/\/backups\/run$/, () => ({ body: { Volumes: ["data"], Accept: true, Check: true } })],
  [/\/restores\//, () => ({ query: { offset: "0" } })],
  [
    /\/access\/.*\/update$/,
    () => ({ body: { AddGrants: ["gpus"], RemoveGrants: [], AddStacks: ["shop"], RemoveStacks: [] } }),
  ],
  [/\/usage$/, ({ random }) => ({ query: some(random, { service: "web", node: "h2" }) })],
  [
    /\/registries\/log/,
    ({ random }) => ({
      body: {
        Registry: "registry.test:5000",
        NoVerify: true,
        ...pick(random, [
          { Username: "a", Password: planted },
          { Helper: "test", Refresh: second },
        ]),
      },
    }),
  ],
  [/\/images\/platforms$/, () => ({ query: { stack: "shop" }, body: { Constraints: ["node.role==worker"] } })],
  [/\/images\/missing$/, () => ({ query: { stack: "shop" }, body: { Digests: [configDigest] } })],
  [/\/images\/presence$/, () => ({ query: { stack: "shop" }, body: { Image: "nginx:1" } })],
  [
    /\/images\/logins$/,
    () => ({
      query: { stack: "shop" },
      body: { ID: "a", Logins: [{ Image: "nginx:1", Auth: btoa('{"username":"u"}') }] },
    }),
  ],
  [/\/images\/create$/, () => ({ query: { stack: "shop" }, body: { Name: "web", Tag: "1", Configs: [configDigest] } })],
  [/\/images(\/distribution)?$/, () => ({ query: { name: "skep.internal/shop/web:1" } })],
  [/\/uploads\//, () => ({ query: { stack: "shop", digest: configDigest, offset: "0", size: "100" } })],
  [/^POST .*\/rebalance/, () => ({ body: { Services: ["web"] } })],
  [/\/logs$/, () => ({ query: { stdout: "1", stderr: "1", tail: "5", since: "1.5", follow: "0", details: "1" } })],
  [/^GET \/services/, () => ({ query: { status: "1", insertDefaults: "1" }, filters: { ...byName, mode: "global" } })],
  [
    /^GET \/tasks$/,
    () => ({ filters: { ...byName, service: "web", node: "h2", "desired-state": "running", "_up-to-date": "true" } }),
  ],
  [/^GET \/nodes$/, () => ({ filters: { ...byName, role: "worker", membership: "accepted", "node.label": "a" } })],
  [
    /^POST \/nodes\//,
    () => ({ body: { Labels, Role: "worker", Availability: "active", Allow: ["pid"], DrainTimeout: 1 } }),
  ],
  [/^DELETE \/nodes\/|\/swarm\/leave$/, () => ({ query: { force: "1" } })],
  [/^GET \/(secrets|configs)$/, () => ({ filters: byName })],
  [/^POST \/(secrets|configs)\/.*\/update$/, ({ name }) => ({ body: { Name: name, Labels } })],
  [/\/secrets\/(create|.*rotate)$/, (c) => payload(c, planted)],
  [/\/configs\/(create|.*rotate)$/, (c) => payload(c, "text")],
  [/\/networks\/create$/, (c) => ({ body: network(c) })],
  [/\/networks\/prune$/, () => ({ filters: { label: "a", "label!": "b", until: "1h" } })],
  [
    /^GET .*\/networks$/,
    () => ({ filters: { ...byName, driver: "overlay", scope: "swarm", type: "custom", dangling: "1" } }),
  ],
  [/^GET .*\/networks\//, () => ({ query: { verbose: "1", scope: "swarm" } })],
  [
    /connect$/,
    () => ({ body: { Container: "c", EndpointConfig: { Aliases: ["a"], IPAMConfig: { IPv4Address: "10.7.0.9" } } } }),
  ],
  [
    /\/containers\/create$/,
    () => ({ body: { HostConfig: { NetworkMode: "net" }, NetworkingConfig: { EndpointsConfig: { net: {} } } } }),
  ],
  [/\/containers\/json$/, () => ({ query: { limit: "1" }, filters: { "is-task": "false", label: "a" } })],
  [
    /^POST \/skep\/v1\/volumes\/prune$/,
    () => ({ body: { Copies: [{ Name: "a", NodeID: "b" }] }, query: { all: "1" }, filters: { node: "h2" } }),
  ],
  [
    /\/skep\/v1\/volumes(\/\{id\}(\/forget)?)?$/,
    () => ({ query: { size: "1", force: "1", node: "h2" }, filters: { state: "stale", dangling: "true", name: "a" } }),
  ],
  [/\/nodes\/.*\/plan$/, () => ({ body: { Role: "worker", Availability: "drain", Labels } })],
  [/\/volumes\/create$/, ({ name, random }) => ({ body: { Name: name, ...some(random, { ClusterVolumeSpec: {} }) } })],
  [
    /\/events$/,
    () => ({ query: { since: "1", until: "2.5" }, filters: { type: "service", scope: "swarm", label: "a" } }),
  ],
  [/\/swarm\/update$/, (c) => ({ body: swarm(c), query: { rotateWorkerToken: "1", rotateManagerUnlockKey: "0" } })],
  [
    /\/swarm\/init$/,
    (c) => ({
      state: "inactive",
      body: { ...addresses, Spec: swarm(c), DataPathPort: 4789, DefaultAddrPool: ["10.0.0.0/8"], SubnetSize: 24 },
    }),
  ],
  [
    /\/swarm\/join$/,
    () => ({
      state: "inactive",
      body: { ...addresses, RemoteAddrs: ["10.0.0.2"], JoinToken: `SWMTKN-1-${"a".repeat(50)}-${"b".repeat(25)}` },
    }),
  ],
  [/\/swarm\/unlock$/, () => ({ state: "locked", body: { UnlockKey: unlockKey } })],
  [
    /\/restore-from-target$/,
    () => ({
      state: "inactive",
      query: { listenAddr: "eth0:2377", advertiseAddr: "10.0.0.1" },
      body: { Target: "/mnt/backups", Env: {}, RecoveryKey: `SKEPKEY-1-${"a".repeat(43)}` },
    }),
  ],
  [/\/restore$/, () => ({ state: "inactive", query: { listenAddr: "eth0:2377", advertiseAddr: "10.0.0.1" } })],
];

/** About a quarter of the fields. Small requests are quick, and their combinations vary. */
export function some<T>(random: SeededRandom, fields: Readonly<Record<string, T>>): Record<string, T> {
  const chosen: Record<string, T> = {};
  for (const key of Object.keys(fields)) if (random.chance(0.25)) chosen[key] = fields[key] as T;
  return chosen;
}

function plan(context: Context): Example {
  const { random, name } = context;
  return { body: { Spec: service(context), ...some<unknown>(random, { Service: name, Rollback: true, Version: 11 }) } };
}

function stackPlan(context: Context): Example {
  const { random, name } = context;
  const Services = Array.from({ length: Math.floor(random.next() * 3) }, () => ({
    Spec: service(context),
    ...some<unknown>(random, { Service: name, After: [name] }),
  }));
  return { body: { Services, ...some(random, { Remove: [name] }) } };
}

function service(context: Context): object {
  const { random, name, known } = context;
  const rollout = {
    Parallelism: 1,
    Delay: second,
    Monitor: second,
    FailureAction: "pause",
    MaxFailureRatio: 0.5,
    Order: "stop-first",
  };
  const port = {
    TargetPort: 80,
    ...some<unknown>(random, { Protocol: "udp", PublishedPort: 80, PublishMode: "host", HostIP: "127.0.0.1" }),
  };
  const GenericResources = [{ DiscreteResourceSpec: { Kind: "gpu", Value: 1 } }];
  const task = some<unknown>(random, {
    Resources: {
      Limits: { NanoCPUs: 1e9, MemoryBytes: 1e8, Pids: 9 },
      ...some<unknown>(random, {
        Reservations: { NanoCPUs: 1e8, GenericResources },
        SwapBytes: 0,
        MemorySwappiness: 1,
      }),
    },
    RestartPolicy: { Condition: "on-failure", Delay: second, MaxAttempts: 2, Window: second },
    Placement: {
      Constraints: [pick(random, ["node.labels.a!=c", "node.ip==10.0.0.0/8"])],
      Preferences: [{ Spread: { SpreadDescriptor: "node.labels.a" } }],
      MaxReplicas: 2,
      Platforms: [{ OS: "linux", Architecture: "amd64" }],
    },
    Networks: [{ Target: known("networks").name, Aliases: ["a"], DriverOpts: Labels }],
    LogDriver: { Name: "local", Options: Labels },
    ForceUpdate: 1,
    Runtime: "container",
  });
  // An update cannot change the mode, so the name decides it.
  const modes = [
    { Global: {} },
    { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 2 } },
    { GlobalJob: {} },
    { Replicated: { Replicas: 2 } },
  ];
  return {
    Name: name,
    TaskTemplate: { ContainerSpec: container(context), ...task },
    Mode: modes[name.length % modes.length],
    ...some<unknown>(random, {
      Labels,
      UpdateConfig: rollout,
      RollbackConfig: rollout,
      EndpointSpec: { Mode: "vip", Ports: [port] },
    }),
  };
}

const mounts = [
  { Type: "bind", Source: "/a", Target: "/a", ReadOnly: true, BindOptions: { Propagation: "rslave" } },
  {
    Type: "volume",
    Source: "v{{.Task.Slot}}",
    Target: "/v",
    VolumeOptions: { Labels, DriverConfig: { Name: "local", Options: Labels } },
  },
  { Type: "tmpfs", Target: "/t", TmpfsOptions: { SizeBytes: 4096, Mode: 511, Options: [["exec"]] } },
];

function container({ random, known }: Context): object {
  const secret = known("secrets");
  const config = known("configs");
  const File = { Name: "file", UID: "0", GID: "0", Mode: 292 };
  const fields = some<unknown>(random, {
    Labels,
    Command: ["sh"],
    Args: ["a"],
    Dir: "/",
    User: "1:1",
    Groups: ["1"],
    Init: true,
    TTY: true,
    StopSignal: "SIGINT",
    StopGracePeriod: second,
    Hosts: ["10.0.0.9 db"],
    Sysctls: Labels,
    OomScoreAdj: 1,
    ShmSize: 4096,
    CapabilityAdd: ["CAP_KILL"],
    Isolation: "default",
    Hostname: "{{.Node.Hostname}}",
    Env: [`A=${aTemplate(random)}`],
    Mounts: [pick(random, mounts)],
    Healthcheck: { Test: ["CMD", "true"], Interval: second, StartPeriod: second, Retries: 1 },
    DNSConfig: { Nameservers: ["10.0.0.53"], Search: ["a.test"], Options: ["ndots:1"] },
    Ulimits: [{ Name: "nofile", Soft: 1, Hard: 2 }],
    Secrets: [{ SecretID: secret.id, SecretName: secret.name, File }],
    Configs: [{ ConfigID: config.id, ConfigName: config.name, ...pick(random, [{ File }, { Runtime: {} }]) }],
    Privileges: some<unknown>(random, {
      CredentialSpec: { Config: config.id },
      Seccomp: { Mode: "custom", Profile: "e30=" },
      SELinuxContext: { Type: "t" },
    }),
    HostAccess: some<unknown>(random, {
      Privileged: true,
      PidMode: "host",
      IpcMode: "none",
      DeviceCgroupRules: ["c 1:* r"],
      Devices: [{ PathOnHost: "/dev/a", PathInContainer: "/dev/b", CgroupPermissions: "r" }],
      DeviceRequests: [{ Count: 1, Capabilities: [["gpu"]] }],
      SecurityOpt: ["label=type:t", "seccomp={}"],
    }),
  });
  return { Image: "registry.test:5000/a/web:1", ...fields };
}

function payload({ random, name }: Context, text: string): Example {
  const isTemplate = random.chance(0.3);
  const Data = Buffer.from(text + (isTemplate ? aTemplate(random) : random.int(3))).toString("base64");
  const body = { Name: name, Labels, Data, ...(isTemplate && { Templating: { Name: "golang" } }) };
  return { body, query: some(random, { dryRun: "1", except: "web" }) };
}

function network({ random, name }: Context): object {
  const net = `10.7.${random.int(9)}`;
  const config = {
    Subnet: `${net}.0/24`,
    ...some<unknown>(random, { IPRange: `${net}.0/28`, Gateway: `${net}.9`, AuxiliaryAddresses: { a: `${net}.3` } }),
  };
  const Options = some(random, {
    encrypted: "",
    "com.docker.network.driver.mtu": "1400",
    "com.docker.network.driver.overlay.vxlanid_list": "5000",
  });
  const flags = { Internal: true, Attachable: true, Ingress: random.chance(0.3), EnableIPv6: true, Scope: "swarm" };
  const IPAM = { Driver: "default", Config: [config, ...(random.chance(0.2) ? [{ Subnet: "fd00:7::/64" }] : [])] };
  return {
    Name: name,
    Driver: "overlay",
    ...(random.chance(0.6) && { IPAM }),
    ...some<unknown>(random, { ...flags, Labels, Options }),
  };
}

function swarm({ random }: Context): object {
  const ca = {
    NodeCertExpiry: 7200 * second,
    ForceRotate: 1,
    SigningCACert: "a",
    ExternalCAs: [{ Protocol: "cfssl", URL: "https://ca.test" }],
  };
  const fields = some<unknown>(random, {
    Labels,
    Orchestration: { TaskHistoryRetentionLimit: 2 },
    Raft: { SnapshotInterval: 100, KeepOldSnapshots: 1, ElectionTick: 10, HeartbeatTick: 1 },
    Dispatcher: { HeartbeatPeriod: second },
    CAConfig: some<unknown>(random, ca),
    TaskDefaults: { LogDriver: { Name: "local" } },
    EncryptionConfig: { AutoLockManagers: true },
  });
  return { Name: "default", ...fields };
}
