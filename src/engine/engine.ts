// The interface between a worker and a container engine, in the terms of Docker's create-container call (Engine API
// 1.41). Errors are SwarmErrors, with the text of the engine or the registry. NotFound: no such container or image.
// AlreadyExists: the name is taken. InvalidArgument: the engine refused the request. Unavailable: the engine does not
// answer.

import type { AttachedContainer } from "./attached.ts";
import type { CopyConfig, ExecConfig, ExecProcess } from "./exec.ts";
import type { ImageSizes, ImageStore } from "./images.ts";
import type { EngineVolume } from "./volumes.ts";

/** Body of `POST /containers/create`. It uses Docker's own field names, so the real client sends it unchanged. */
export interface CreateContainer {
  readonly Image: string;
  /** A parameter of the call. Absent: the engine prefers its own platform. */
  readonly Platform?: string;
  readonly Labels: Readonly<Record<string, string>>;
  readonly Entrypoint?: readonly string[];
  readonly Cmd?: readonly string[];
  readonly Env?: readonly string[];
  readonly Hostname?: string;
  readonly User?: string;
  readonly WorkingDir?: string;
  readonly Tty?: boolean;
  readonly OpenStdin?: boolean;
  /** The input ends with that of the first client. */
  readonly StdinOnce?: boolean;
  readonly StopSignal?: string;
  /** Seconds. */
  readonly StopTimeout?: number;
  readonly Healthcheck?: {
    readonly Test?: readonly string[];
    /** Nanoseconds, for all four. 0 or absent: the image's value, otherwise the engine's default. */
    readonly Interval?: number;
    readonly Timeout?: number;
    readonly StartPeriod?: number;
    readonly StartInterval?: number;
    readonly Retries?: number;
  };
  /** `80/tcp` → {}. */
  readonly ExposedPorts?: Readonly<Record<string, Record<string, never>>>;
  readonly HostConfig: HostConfig;
  /** The container's networks, by the engine's id or name. `NetworkMode` is the first of them. */
  readonly NetworkingConfig?: { readonly EndpointsConfig: Readonly<Record<string, EndpointConfig>> };
}

export interface EndpointConfig {
  /** Absent: the engine chooses the address. */
  readonly IPAMConfig?: { readonly IPv4Address: string; readonly IPv6Address?: string };
  /** `02:42` and the four bytes of the IP address. Older engines compute the same by themselves. */
  readonly MacAddress?: string;
  readonly Aliases?: readonly string[];
  readonly DriverOpts?: Readonly<Record<string, string>>;
}

/** Body of `POST /networks/create`. */
export interface CreateNetwork {
  readonly Name: string;
  readonly Driver: string;
  /** Subnets and driver options come from this network of the engine instead. */
  readonly ConfigFrom?: { readonly Network: string };
  readonly Internal: boolean;
  readonly EnableIPv6?: boolean;
  readonly Labels: Readonly<Record<string, string>>;
  readonly Options: Readonly<Record<string, string>>;
  readonly IPAM: {
    readonly Driver?: string;
    readonly Options?: Readonly<Record<string, string>>;
    readonly Config: readonly {
      readonly Subnet: string;
      readonly Gateway: string;
      readonly IPRange?: string;
      readonly AuxiliaryAddresses?: Readonly<Record<string, string>>;
    }[];
  };
}

/** A network as the engine lists it. */
export interface EngineNetwork {
  readonly id: string;
  /** The device of a bridge network on the host. */
  readonly device?: string | undefined;
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
}

export interface HostConfig {
  readonly NetworkMode?: string;
  /** `80/tcp` → the host ports that publish it; an empty HostPort asks for any free one. */
  readonly PortBindings?: Readonly<Record<string, readonly { readonly HostIp?: string; readonly HostPort: string }[]>>;
  readonly Mounts?: readonly EngineMount[];
  readonly Binds?: readonly string[];
  readonly Tmpfs?: Readonly<Record<string, string>>;
  readonly Init?: boolean;
  readonly ReadonlyRootfs?: boolean;
  readonly GroupAdd?: readonly string[];
  /** `host:ip`. */
  readonly ExtraHosts?: readonly string[];
  readonly Dns?: readonly string[];
  readonly DnsSearch?: readonly string[];
  readonly DnsOptions?: readonly string[];
  readonly CapAdd?: readonly string[];
  readonly CapDrop?: readonly string[];
  readonly Sysctls?: Readonly<Record<string, string>>;
  readonly Ulimits?: readonly { readonly Name: string; readonly Soft: number; readonly Hard: number }[];
  readonly SecurityOpt?: readonly string[];
  readonly Privileged?: boolean;
  readonly Devices?: readonly EngineDevice[];
  readonly DeviceCgroupRules?: readonly string[];
  readonly DeviceRequests?: readonly EngineDeviceRequest[];
  /** Absent: the engine's own lists of protected paths. */
  readonly MaskedPaths?: readonly string[];
  readonly ReadonlyPaths?: readonly string[];
  readonly PidMode?: string;
  readonly IpcMode?: string;
  readonly PidsLimit?: number;
  readonly OomScoreAdj?: number;
  /** Bytes. */
  readonly ShmSize?: number;
  /** Bytes. */
  readonly Memory?: number;
  /** Bytes, memory included; -1 = unlimited. */
  readonly MemorySwap?: number;
  readonly MemorySwappiness?: number;
  readonly NanoCpus?: number;
  readonly Isolation?: string;
  readonly LogConfig?: LogConfig;
}

export interface LogConfig {
  /** Empty: the engine's default driver. */
  readonly Type: string;
  readonly Config: Readonly<Record<string, string>>;
}

export interface EngineDevice {
  readonly PathOnHost: string;
  readonly PathInContainer: string;
  readonly CgroupPermissions: string;
}

export interface EngineDeviceRequest {
  readonly Driver: string;
  /** -1: all devices. */
  readonly Count: number;
  readonly DeviceIDs: readonly string[];
  readonly Capabilities: readonly (readonly string[])[];
  readonly Options: Readonly<Record<string, string>>;
}

export interface EngineMount {
  readonly Type: "bind" | "volume" | "tmpfs" | "npipe" | "image";
  readonly Source?: string;
  readonly Target: string;
  readonly ReadOnly?: boolean;
  readonly Consistency?: string;
  readonly BindOptions?: Readonly<Record<string, unknown>>;
  readonly VolumeOptions?: Readonly<Record<string, unknown>>;
  readonly TmpfsOptions?: Readonly<Record<string, unknown>>;
  readonly ImageOptions?: Readonly<Record<string, unknown>>;
}

/** One container, as an inspection shows it. */
export interface Container {
  readonly id: string;
  /** Without the leading slash. */
  readonly name: string;
  readonly image: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly state: ContainerState;
  /** By the engine's clock. Absent: the engine does not tell. */
  readonly createdMs?: number;
  /** The ports that are actually published, including those that the engine chose. */
  readonly ports: readonly PublishedPort[];
  /** The networks in which the container was given an address. */
  readonly endpoints: readonly ContainerEndpoint[];
  /** The last healthcheck, if it failed. The engine keeps it after the container has ended. */
  readonly failedCheck?: { readonly exitCode: number; readonly output: string };
  /** The end of the last healthcheck by the engine's clock, and the time from then to the next. */
  readonly lastCheck?: { readonly endMs: number; readonly intervalMs: number };
  /** Absent: the container can write no anonymous volume, or only a list has shown it. */
  readonly anonymous?: AnonymousMounts;
  /** The keys under which the engine knows the container's networks. Only an inspection has this and the next fields. */
  readonly networks?: readonly string[];
  /** The ID or name of its first network, as given at its creation. */
  readonly networkMode?: string;
  /** The names of the mounted volumes. */
  readonly volumes?: readonly string[];
  /** The ID of the container whose namespaces it joins. */
  readonly ownerId?: string | undefined;
  /** A log smaller than this has lost no lines to rotation. 0: any log may have. Absent: the log does not rotate. */
  readonly fullLogBytes?: number;
}

/** The anonymous volumes of a container, with the container's times by the engine's clock. */
export interface AnonymousMounts {
  readonly mounts: readonly AnonymousMount[];
  readonly createdMs: number;
  /** The last start. */
  readonly startedMs: number;
}

export interface AnonymousMount {
  /** The engine's name of the volume. */
  readonly name: string;
  /** In the container. */
  readonly path: string;
  /** The volume's directory on the host. */
  readonly directory: string;
  /** Whether it is below a mount with a source. */
  readonly isNested: boolean;
  /** Whether Skep has given it a name, so that it outlives the container. */
  readonly isKept: boolean;
  /** Whether the image declares the path with VOLUME. */
  readonly isDeclared: boolean;
}

export interface ContainerEndpoint {
  readonly ip: string;
  /** Empty while the container does not run. */
  readonly mac: string;
}

export type ContainerState =
  | { readonly kind: "created" }
  | { readonly kind: "running"; readonly pid: number; readonly startedAt: string; readonly health: Health }
  | { readonly kind: "paused"; readonly pid: number; readonly startedAt: string; readonly health: Health }
  | { readonly kind: "restarting" }
  | { readonly kind: "removing" }
  | {
      readonly kind: "exited" | "dead";
      readonly exitCode: number;
      readonly oomKilled: boolean;
      /** The engine's own text; empty when there is none. */
      readonly error: string;
    };

/** `none`: the container has no healthcheck. `unchecked`: it is or was paused, and its checks have no result since. */
export type Health = "none" | "starting" | "healthy" | "unhealthy" | "unchecked";

export interface PublishedPort {
  readonly protocol: "tcp" | "udp" | "sctp";
  readonly targetPort: number;
  readonly publishedPort: number;
  /** Absent: the port is open on all addresses. */
  readonly hostIp?: string;
}

/** A container in a list. This is enough to take it over, so no inspection is needed for each. */
export interface ContainerSummary {
  readonly id: string;
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  /** Docker's State column: created, running, paused, restarting, removing, exited, dead. */
  readonly state: string;
  /** The names of the volumes and the paths of the bind directories that it can write. */
  readonly writable: readonly string[];
  /** Those that it can only read. Absent: none. */
  readonly readable?: readonly string[];
}

/** An event about a container. It is only a hint to check the container again. */
export interface ContainerEvent {
  readonly containerId: string;
  readonly action: "create" | "start" | "kill" | "die" | "destroy" | "oom" | "health" | "other";
  /** They include the event's attributes, such as the container's `name`. */
  readonly labels: Readonly<Record<string, string>>;
}

export interface EngineInfo {
  readonly id: string;
  readonly hostname: string;
  readonly version: string;
  readonly apiVersion: string;
  /** As the engine prints them: `x86_64`, `linux`. */
  readonly architecture: string;
  readonly os: string;
  readonly nanoCpus: number;
  readonly memoryBytes: number;
  readonly labels: Readonly<Record<string, string>>;
  readonly plugins: readonly { readonly type: string; readonly name: string }[];
  /** `GenericResources` in the engine's configuration. */
  readonly genericResources: readonly (
    | { readonly kind: string; readonly named: string }
    | { readonly kind: string; readonly discrete: number }
  )[];
  /** Whether the engine itself is a member of a Docker swarm: then Skep refuses to use it. */
  readonly inSwarm: boolean;
  /** The engine's `data-root`, on its host. */
  readonly dataRoot?: string;
  /** With the containerd image store: the socket of the containerd that keeps the images. */
  readonly imageStoreSocket?: string;
  /** Whether containers outlive a stop of the engine. */
  readonly hasLiveRestore?: boolean;
  /** Under `userns-remap`: the host's ids of a container's root. */
  readonly remappedRoot?: { readonly uid: number; readonly gid: number };
}

/** The counters of a running container since its start, and its current memory. */
export interface ContainerStats {
  /** When the engine read the counters, by its own clock. */
  readonly readMs: number;
  readonly cpuNanos: number;
  /** Without the inactive file cache. */
  readonly memoryBytes: number;
  /** Sums of all interfaces. They are 0 in the host's network. */
  readonly rxBytes: number;
  readonly txBytes: number;
  /** Read from and written to all disks. Absent: the engine does not count them. */
  readonly diskBytes?: number;
}

export interface PullProgress {
  /** The registry's status line, e.g. "Downloading". */
  readonly status: string;
  readonly currentBytes: number;
  readonly totalBytes: number;
}

export interface LogLine {
  readonly stream: "stdout" | "stderr";
  /** RFC 3339 with nanoseconds. */
  readonly timestamp: string;
  /** Without the line break. */
  readonly line: Uint8Array;
  /** The log driver's details, `key=value,…` escaped as in a query. Only present when asked for. */
  readonly details?: string;
}

export interface LogOptions {
  readonly follow: boolean;
  /** The number of last lines; undefined = all. */
  readonly tail?: number;
  /** Seconds since 1970, with fraction. */
  readonly since?: string;
  readonly details?: boolean;
}

/**
 * How an outage of the engine caused a container's end. `none`: the container ended by itself. `stopped`: the engine
 * stopped it before its own end. `crashed`: the engine died, and killed running containers when it came back.
 */
export type Outage = "none" | "stopped" | "crashed";

export interface UserQuery {
  readonly image: string;
  /** `USER[:GROUP]`, by name or number. Empty: the image's USER. */
  readonly user: string;
  /** For the temporary container through which the image's files are read. */
  readonly name: string;
  /** Whether the task has a container already. If so, a missing image is no error, because its tag may be gone. */
  readonly hasContainer?: boolean;
}

export interface UserIds {
  readonly uid: number;
  readonly gid: number;
}

export interface Engine {
  /** Extra time for each answer and each stop. The worker sets it from the swarm's heartbeat period. */
  slackMs: number;
  /** Absent: images take no room. */
  readonly imageStore?: ImageStore;
  /** The cheapest call. Fails with Unavailable within a bound when the engine is silent. */
  ping(signal: AbortSignal): Promise<void>;
  /** The engine's description. Fails with Unavailable within a bound when the engine is silent. */
  info(signal: AbortSignal): Promise<EngineInfo>;
  /** Whether the engine has the image. Uses no network. */
  hasImage(image: string, signal: AbortSignal): Promise<boolean>;
  /** Whether the tag now names another image than the one that the container has. Absent: tags never move. */
  isRetagged?(image: string, containerId: string, signal: AbortSignal): Promise<boolean>;
  /** The paths that an image of this engine declares with VOLUME. Absent: containers have no files. */
  imageVolumes?(image: string, signal: AbortSignal): Promise<readonly string[]>;
  /** The IDs that a container would run with. Undefined: the image has no such user. Absent: containers have no files. */
  resolveUser?(query: UserQuery, signal: AbortSignal): Promise<UserIds | undefined>;
  /**
   * Pulls an image. `registryAuth` is the base64url JSON of X-Registry-Auth ("" = none). Fails with the registry's
   * text. Progress is reported, so that a slow pull is not mistaken for one that hangs.
   */
  pull(
    image: string,
    registryAuth: string,
    onProgress: (progress: PullProgress) => void,
    signal: AbortSignal,
    platform?: string,
  ): Promise<void>;
  /**
   * The driver and options of a container that names none. Only a container shows them, so the first call creates and
   * removes one with this name and image. Absent: logs take no room.
   */
  logDefaults?(name: string, image: string, signal: AbortSignal): Promise<LogConfig>;
  /** Creates a container and returns its id. AlreadyExists when the name is taken. */
  create(name: string, config: CreateContainer, signal: AbortSignal): Promise<string>;
  /**
   * Makes a symbolic link in a container, and its missing directories. Both paths are absolute and have at most 100
   * bytes. Absent: containers have no files.
   */
  link?(id: string, path: string, target: string, signal: AbortSignal): Promise<void>;
  /** Starting a running container is not an error. */
  start(id: string, signal: AbortSignal): Promise<void>;
  /**
   * Sends the stop signal, then SIGKILL after `graceSeconds` (undefined: the container's own, otherwise 10). A stopped
   * container is not an error.
   */
  stop(id: string, graceSeconds: number | undefined, signal: AbortSignal): Promise<void>;
  /** The bytes that each container has written outside its mounts, by its id. Absent: containers have no files. */
  layerSizes?(signal: AbortSignal): Promise<ReadonlyMap<string, number>>;
  /** Absent: images take no room. */
  imageSizes?(signal: AbortSignal): Promise<ImageSizes>;
  /** The paths that a container has added or changed outside its mounts. Absent: containers have no files. */
  writtenFiles?(id: string, signal: AbortSignal): Promise<readonly string[]>;
  rename(id: string, name: string, signal: AbortSignal): Promise<void>;
  /** Freezes all processes. Fails unless the container runs. */
  pause(id: string, signal: AbortSignal): Promise<void>;
  /** A container that is missing or not paused is not an error. */
  unpause(id: string, signal: AbortSignal): Promise<void>;
  kill(id: string, signalName: string, signal: AbortSignal): Promise<void>;
  /** Removes the container by force, with its anonymous volumes. A missing container is not an error. */
  remove(id: string, signal: AbortSignal): Promise<void>;
  /** Finds a container by id or exact name; undefined when there is none. */
  inspect(idOrName: string, signal: AbortSignal): Promise<Container | undefined>;
  /** Undefined when the container is missing or does not run. Engine 20.10 answers all open calls once a second. */
  stats(id: string, signal: AbortSignal): Promise<ContainerStats | undefined>;
  /** Containers in any state that have all these labels ("" = any value). */
  list(labels: Readonly<Record<string, string>>, signal: AbortSignal): Promise<readonly ContainerSummary[]>;
  /**
   * Whether an ended container ended because the engine went away; undefined: the engine cannot tell.
   * `hadLiveRestore`: the setting of the engine under which the container ran, if it is known.
   */
  outageOf(id: string, signal: AbortSignal, hadLiveRestore?: boolean): Promise<Outage | undefined>;
  /** Events from now on for containers with these labels. Ends with an error when the engine goes away. */
  events(labels: Readonly<Record<string, string>>, signal: AbortSignal): AsyncIterable<ContainerEvent>;
  logs(id: string, options: LogOptions, signal: AbortSignal): AsyncIterable<LogLine>;
  /** The streams carry a tar archive, as those of a `tar` process would. */
  copy?(id: string, config: CopyConfig, signal: AbortSignal): ExecProcess;
  /** Starts a process in a container. The signal closes its streams. Absent: the engine has no processes. */
  exec?(config: ExecConfig, signal: AbortSignal): Promise<ExecProcess>;
  /** Connects to a container's own process, and then calls `start`, which returns nothing after an earlier start. */
  attach?(config: ExecConfig, start: () => Promise<void> | undefined, signal: AbortSignal): Promise<ExecProcess>;
  /** The names of the volumes that have all these labels ("" = any value). */
  volumes(labels: Readonly<Record<string, string>>, signal: AbortSignal): Promise<readonly string[]>;
  /** All volumes, or only those with these names, each with the containers that mount it. */
  describeVolumes(signal: AbortSignal, names?: string | readonly string[]): Promise<readonly EngineVolume[]>;
  /** Makes a volume of the local driver. An existing volume stays as it is. */
  createVolume(name: string, labels: Readonly<Record<string, string>>, signal: AbortSignal): Promise<void>;
  /** A missing volume is no error. FailedPrecondition while a container uses the volume. */
  removeVolume(name: string, signal: AbortSignal): Promise<void>;
  /** Sets the existing volumes that `owner` protects from the engine's other clients. `removeVolume` still works. */
  protectVolumes?(owner: string, names: readonly string[], signal: AbortSignal): Promise<void>;
  /** Sets the images that are protected from `docker image prune`. */
  protectImages?(images: readonly string[], signal: AbortSignal): Promise<void>;
  /** Makes a network of this host and returns its id. AlreadyExists when the name is taken. */
  createNetwork(config: CreateNetwork, signal: AbortSignal): Promise<string>;
  /** A missing network is not an error; a network with running containers is refused. */
  removeNetwork(id: string, signal: AbortSignal): Promise<void>;
  /** Networks that have all these labels ("" = any value). */
  networks(labels: Readonly<Record<string, string>>, signal: AbortSignal): Promise<readonly EngineNetwork[]>;
  /** The ids of networks removed from now on. Ends with an error when the engine goes away. */
  removedNetworks(signal: AbortSignal): AsyncIterable<string>;
  /** The same for networks that are created. Absent: only Skep creates networks. */
  createdNetworks?(signal: AbortSignal): AsyncIterable<string>;
  /**
   * One container, or all plain containers that may be attached to overlay networks. Absent: the engine has no plain
   * containers.
   */
  attached?(idOrName: string | undefined, signal: AbortSignal): Promise<readonly AttachedContainer[]>;
  /** Disconnects the running containers of a network, and returns their ids. Absent: there are no plain containers. */
  disconnectAll?(networkId: string, signal: AbortSignal): Promise<readonly string[]>;
  /** Disconnects a stopped container from one of its `networks`, which may no longer exist. */
  disconnect(containerId: string, network: string, signal: AbortSignal): Promise<void>;
  /** Connects a stopped container to one more network. */
  connect(containerId: string, networkId: string, endpoint: EndpointConfig, signal: AbortSignal): Promise<void>;
}
