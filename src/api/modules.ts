// The interfaces through which the API reaches this node, its engine and the managers.

import type { Clock, Log, Metrics } from "../base/index.ts";
import type { NodePath, SwarmVolume } from "../docker/index.ts";
import {
  type BackupList,
  type Convergence,
  type DrainPlan,
  type DrainStatus,
  type ErasurePlan,
  type Explanation,
  type FoundFile,
  type KeptGeneration,
  type LostVolume,
  type MonthlyUsage,
  type OverviewChange,
  type PastNodeUsage,
  type PastRequests,
  type PastUsage,
  type Planned,
  type PlannedRebalance,
  type ProblemFilter,
  type ProblemList,
  type RestoredFile,
  type RestorePlan,
  type RunStatus,
  type SiteHistory,
  type SiteLog,
  type SiteRoute,
  type SnapshotInfo,
  type SnapshotList,
  type SystemStatus,
  type TaskOutput,
  type UnmetConstraint,
  type Usage,
  type UsageHistory,
} from "../docker/index.ts";
import { type SignalRequest, type WrittenLayer } from "../gen/skep/v1/dispatcher.ts";
import type { LogReadOptions } from "../gen/skep/v1/logs.ts";
import { type Node, type Service, type Task } from "../gen/skep/v1/objects.ts";
import type { ClusterSpec, NodeAvailability, NodeSpec } from "../gen/skep/v1/specs.ts";
import type { Volume } from "../gen/skep/v1/volume.ts";
import type { Control, ServiceEvaluator, ServiceRequest, StackRequest, View } from "../manager/control/index.ts";
import {
  type AccessLogQuery,
  type ArchiveEvent,
  type BackupSnapshot,
  type BackupTarget,
  type Execs,
  type FileRequest,
  type FileRestoreRequest,
  type ImageIntake,
  type ImagePresence,
  type LentLogin,
  type ListingDepth,
  type LogPart,
  type LogSelector,
  type NetworkAttacher,
  type NodeCopies,
  type NodeTag,
  type NodeVolumes,
  type PastRange,
  type Quorum,
  type Restic,
  type ScheduledBackups,
  type SnapshotChoice,
  type SnapshotRestoreRequest,
  type UsedImage,
  type VolumeArchives,
  type VolumeMoves,
} from "../model/index.ts";

import type { ApiResponse, ForwardedRequest } from "./http.ts";

export interface ApiOptions {
  /** The daemon's own version, for `/version`. */
  readonly version: string;
  /** The value of --name. `/info` shows it instead of the engine's name. */
  readonly nodeName?: string;
}

export interface ApiModules {
  readonly node: SwarmNode;
  readonly engine: EngineHttp;
  /** Extra time for the engine's responses on a slow node. Absent: none. */
  readonly engineSlackMs?: () => number;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  /** The addresses of this machine by interface, for `--advertise-addr`. */
  readonly interfaces: () => readonly NetworkInterface[];
  /** The address or interface to advertise when an init or a join names none. */
  readonly defaultAdvertiseAddr?: string | undefined;
  readonly status: () => Promise<SystemStatus>;
  /** Asks the image's registry for its digest, without a pull. Absent: only the engine asks registries. */
  readonly headManifest?: (
    image: string,
    login: Readonly<Record<string, unknown>>,
    signal: AbortSignal,
  ) => Promise<string | undefined>;
  /** Loads the code when a request first needs it. */
  readonly insight: () => Promise<Insight>;
  /** Runs the removal of a volume, and notes that its task may start empty. Absent: no note is needed. */
  readonly removeOnPurpose?: <T extends { readonly isRemoved: boolean }>(
    name: string,
    remove: () => Promise<T>,
    signal: AbortSignal,
  ) => Promise<T>;
  /** Fetches the state of a swarm from a backup target. */
  readonly restic?: Pick<Restic, "snapshots" | "readStream">;
  /** A new id per request. */
  readonly newId: () => string;
}

export interface NetworkInterface {
  readonly name: string;
  /** Without a mask, IPv4 first. */
  readonly addresses: readonly string[];
  /** Such an interface is used only if the user names it. */
  readonly isLoopback?: boolean;
}

/** Explains why a service is not as asked, and what a change would do. It only reads the applied state. */
export interface Insight {
  runStatus(view: View, job: Service, nowMs: number): RunStatus;
  drainStatus(control: Control, facts: { view: View; node: Node; moves: VolumeMoves; nowMs: number }): DrainStatus;
  convergence(view: View, service: Service, nowMs: number): Convergence;
  /** `service`: id, name or id prefix. `nowMs`: wall time. */
  explain(view: View, service: string, nowMs: number): Explanation;
  /** Evaluates the routes of services by the state at this moment. */
  sites(control: Control, nowMs: number, view?: View): { routesOf(service: Service): readonly SiteRoute[] };
  siteHistory(control: Control, service: Service, nowMs: number): SiteHistory;
  siteChanges(view: View, service: Service): SiteHistory["Changes"];
  releaseEvaluator(control: Control, nowMs: number, options?: { readonly isBeforeDeploy?: boolean }): ServiceEvaluator;
  /** Never rejects: an output says why its lines are missing. */
  outputs(
    view: View,
    explanation: Explanation,
    read: (taskId: string, options: LogReadOptions) => AsyncIterable<LogPart>,
  ): Promise<readonly TaskOutput[]>;
  /** Refuses what the change itself would refuse, with the same texts. Writes nothing. */
  plan(control: Control, wish: ServiceRequest, nowMs: number, nodes?: Pick<NodeVolumes, "list">): Promise<Planned>;
  planStack(
    control: Control,
    request: StackRequest,
    nowMs: number,
    nodes?: Pick<NodeVolumes, "list">,
  ): Promise<readonly Planned[]>;
  planNode(
    control: Control,
    wish: { readonly node: string; readonly spec: NodeSpec },
    nowMs: number,
    nodes?: Pick<NodeVolumes, "list">,
  ): Promise<DrainPlan>;
  planRebalance(view: View, serviceIds: readonly string[], nowMs: number): Promise<PlannedRebalance>;
  /**
   * Scans a large swarm in turns. Await it right before `problems`, or the changes of an overview, with the same arguments.
   * `isRepeat`: the caller has the list of a moment ago, and accepts a scan that is some seconds old.
   */
  prepareProblems(control: Control, visible: View, nowMs: number, isRepeat?: boolean): Promise<void>;
  /** `visible`: the state with only the errors that the caller may read. */
  problems(control: Control, visible: View, filter: ProblemFilter, nowMs: number): ProblemList;
  /** Joins the rows of volumes with the copies that the nodes have reported. */
  buildSurvey(
    view: View,
    rows: readonly Volume[],
    answers: readonly NodeCopies[],
    isBeingSaved: (name: string) => boolean,
  ): readonly SwarmVolume[];
  /** `names`: only these, and nothing about unsaved data. */
  backups(view: View, nowMs: number, names?: readonly string[]): BackupList;
  /** For one reader. `changes` first gives all rows, and then the rows that changed since its last call. */
  overview(control: Control, visible: View): { changes(nowMs: number): Iterable<OverviewChange> };
}

/** This node's relation to a swarm. */
export type SwarmNodeState =
  | { readonly local: "inactive" }
  | { readonly local: "pending"; readonly nodeId: string; readonly nodeAddr: string }
  | { readonly local: "error"; readonly nodeId: string; readonly nodeAddr: string; readonly error: string }
  | { readonly local: "locked"; readonly nodeAddr: string }
  | {
      readonly local: "active";
      readonly nodeId: string;
      readonly nodeAddr: string;
      /**
       * `starting`: the node has the role, but is not part of the consensus yet. `ready`: it is, with or without a
       * leader; calls wait for one.
       */
      readonly manager: "no" | "starting" | "ready";
      /** The managers that this node knows, including itself if it is one. */
      readonly managers: readonly { readonly nodeId: string; readonly addr: string }[];
      /** The error of a node that works only in part: its manager is broken. */
      readonly error?: string;
    };

/** This node's membership of a swarm. */
export interface SwarmNode {
  state(): SwarmNodeState;
  /** The control API, while this node leads. */
  control(): Control | undefined;
  /** Undefined unless this node leads. */
  leading(): Partial<LeaderParts> | undefined;
  /** Addresses for standalone containers, while this node is a member with a real engine. */
  attacher(): NetworkAttacher | undefined;
  /** Keeps a Compose container of this node from being restarted, or starts it again. False: nothing has changed. */
  setHold?(containerId: string, isHeld: boolean, signal: AbortSignal): Promise<boolean>;
  /** The last pause of a container for a backup. Without one, it is an ended pause at the daemon's start. */
  lastPause?(containerId: string): { readonly atMs: number; readonly isOver: boolean } | undefined;
  /** The connection to the leader, while another node is known to lead. */
  leader(): LeaderProxy | undefined;
  /** The refusal of all requests to the leader, while the swarm has managers of a release that is too old. */
  tooOldManagers?(): string | undefined;
  /** Sends a request of one of this node's tasks to a manager. Rejects with SwarmError when no manager answers. */
  relayTask?(taskId: string, request: ForwardedRequest): Promise<ApiResponse>;
  /** Calls `fn` whenever `control()` or `leader()` may have changed. Returns a function that stops this. */
  onLeaderChange(fn: () => void): () => void;
  /** What this manager knows of the others; undefined if this node is not a manager. */
  quorum(): Quorum | undefined;
  /**
   * Reads this manager's own store, for events, and for responses while there is no leader. The object stays the same
   * while the manager runs; its signal aborts at the end. Undefined until the store is loaded, and on a new manager
   * until it has caught up with a leader.
   */
  localControl(): Control | undefined;
  /** `localControl()` lacks no change that is older than this. */
  stateAgeMs(): number | undefined;
  /**
   * Resolves when `control()` reads everything that any manager acknowledged before the call (a ReadIndex round).
   * Rejects with SwarmError when this node no longer leads.
   */
  readIndex(signal: AbortSignal): Promise<void>;
  /** Creates a swarm with this node; resolves with the node's id once it leads. */
  init(options: InitOptions): Promise<string>;
  /** Resolves when the node has its certificate and its first session. */
  join(options: JoinOptions): Promise<void>;
  /** Whether this node is a member without a session. `join` then tells it a manager's new address. */
  isStranded?(): boolean;
  /** The volumes and directories whose current data is on this node. */
  onlyCopies?(): readonly string[];
  /** Leaves the swarm and deletes its data. The API has already refused what needs force. */
  leave(force: boolean): Promise<void>;
  /** The key's form was checked. Rejects with Unauthenticated if it is the wrong key. */
  unlock(key: string): Promise<void>;
  /** The swarm's state as a backup file, from this manager's own store. Rejects before the first byte or not at all. */
  backup(signal: AbortSignal, key?: string): Promise<AsyncIterable<Uint8Array>>;
  /** Creates a swarm with one manager from a backup, on a node without a swarm. Resolves with the node's id. */
  restore(options: RestoreOptions, backup: AsyncIterable<Uint8Array>): Promise<string>;
}

/** What routes need from the leader beside control. */
export interface LeaderParts {
  readonly volumes: NodeVolumes;
  readonly accessLogs: { read(query: AccessLogQuery): Promise<SiteLog> };
  readonly nodeImages: {
    find(image: string): Promise<ImagePresence>;
    findTagged(image: string, serviceId: string): Promise<ImagePresence>;
    findTag(stack: string, used: UsedImage): Promise<readonly NodeTag[]>;
  };
  readonly lentLogins: { lend(stack: string, id: string, logins: readonly LentLogin[]): void };
  readonly containers: {
    signal(tasks: readonly Task[], request: Pick<SignalRequest, "action" | "signal">): Promise<void>;
    writtenLayers(node: Node): Promise<readonly WrittenLayer[]>;
    nodesWithLeftovers(stack: string, among: readonly string[]): Promise<readonly Node[]>;
  };
  readonly nodePaths: { list(node: Node): Promise<readonly NodePath[]> };
  readonly mover: VolumeMoves;
  readonly standbys: {
    ofVolume(
      name: string,
    ): { readonly nodeId: string; readonly ageMs?: number | undefined; readonly takesOver: boolean } | undefined;
  };
  /** Records which node has each directory of a checkout that only one node has, so that backups can save it. */
  readonly provisionalHomes: { update(): Promise<void> };
  readonly archives: VolumeArchives;
  readonly recovery: BackupRestores;
  readonly keptBackups: KeptBackups;
  /** Erases the data of a stack. */
  readonly eraser: {
    plan(stack: string, signal: AbortSignal): Promise<ErasurePlan>;
    start(requestId: string, stack: string, signal: AbortSignal): Promise<void>;
  };
  /** Lets a restored swarm tell the original, through its backup target, that it was replaced, and back up there. */
  readonly claimCheck: {
    replaceOriginal(source: BackupTarget): Promise<void>;
    resumeBackups(source: BackupTarget): Promise<void>;
  };
  readonly backups: ScheduledBackups;
  /** Undefined: this manager stores no images. */
  readonly imageIntake: ImageIntake | undefined;
  readonly logs: Logs;
  readonly execs: Execs;
  readonly usage: UsageSource;
  /** Undefined: this manager has no disk for it. */
  readonly pastUsage: PastUsageSource | undefined;
  /** Undefined: this manager has no disk for it. */
  readonly monthlyUsage:
    | {
        read(query: {
          month: string;
          stacks: readonly string[];
          isVisible?: (stack: string) => boolean;
        }): Promise<MonthlyUsage>;
      }
    | undefined;
}

/** The old series of snapshots of volumes that were removed, replaced or restored. They never expire. */
interface KeptBackups {
  list(volume: string | undefined, signal: AbortSignal): AsyncIterable<ArchiveEvent<readonly KeptGeneration[]>>;
  forget(volume: string, generations: readonly number[], signal: AbortSignal): ReturnType<KeptBackups["list"]>;
}

/** The work begins when the events are read, and ends with the signal. */
export interface BackupRestores {
  readonly files: {
    list(request: FileRequest, depth: ListingDepth, signal: AbortSignal): AsyncIterable<ArchiveEvent<FoundFile>>;
    download(request: FileRequest, signal: AbortSignal): AsyncIterable<ArchiveEvent<SnapshotInfo>>;
    restore(request: FileRestoreRequest, signal: AbortSignal): AsyncIterable<ArchiveEvent<RestoredFile>>;
  };
  /** `id`: a volume's name, or `stateId`. */
  snapshots(id: string, signal: AbortSignal): AsyncIterable<ArchiveEvent<SnapshotList>>;
  plan(request: SnapshotRestoreRequest, signal: AbortSignal): AsyncIterable<ArchiveEvent<RestorePlan>>;
  restore(request: SnapshotRestoreRequest, signal: AbortSignal): AsyncIterable<ArchiveEvent>;
  dump(volume: string, choice: SnapshotChoice, signal: AbortSignal): AsyncIterable<ArchiveEvent<RestorePlan>>;
  lostVolumes(waits: boolean, signal: AbortSignal): AsyncIterable<ArchiveEvent<readonly LostVolume[]>>;
  unmetConstraints(nodeId: string): readonly UnmetConstraint[];
  secretWarnings(): readonly string[];
}

interface UsageSource {
  /** Counts only the tasks that match the filter. */
  current(filter: { readonly serviceId: string | undefined; readonly nodeId: string | undefined }): Usage;
  history(table: "node" | "service" | "task", id: string): UsageHistory;
}

interface PastUsageSource {
  keys(kind: "service" | "site" | "node"): Promise<readonly string[]>;
  gaps(
    range: PastRange,
    type: "service" | "site" | "node",
    keys?: readonly string[],
  ): Promise<readonly (PastRange & { isPartial: boolean })[]>;
  service(name: string, range: PastRange): Promise<PastUsage>;
  node(id: string, range: PastRange): Promise<PastNodeUsage>;
  requests(serviceName: string, range: PastRange): Promise<PastRequests>;
}

/** Reads the logs of containers on all nodes. */
interface Logs {
  /**
   * Throws a SwarmError when too many requests are served already. Read the result once: a slow reader slows down only
   * its own request. It ends when the signal aborts, or when the reader stops.
   */
  subscribe(selector: LogSelector, read: LogReadOptions, signal: AbortSignal): AsyncIterable<LogPart>;
  /** The deleted tasks whose retained lines a client has recently read. */
  readonly deletedTasks?: { get(id: string): Task | undefined };
}

/**
 * Addresses are resolved: `ip:port` (`[ip]:port`), the data path without a port. With `forceNewCluster` on a member, ""
 * keeps the current one.
 */
export interface InitOptions {
  readonly listenAddr: string;
  readonly advertiseAddr: string;
  readonly dataPathAddr: string;
  readonly dataPathPort: number;
  readonly forceNewCluster: boolean;
  /** `encryption.autoLockManagers`: the swarm has an unlock key from the beginning. */
  readonly spec: ClusterSpec;
  readonly availability: NodeAvailability;
  readonly defaultAddressPool: readonly string[];
  readonly subnetSize: number;
}

export interface JoinOptions {
  readonly listenAddr: string;
  /** "": the address that the managers see. */
  readonly advertiseAddr: string;
  readonly dataPathAddr: string;
  /** The managers to ask, in this order. */
  readonly remoteAddrs: readonly string[];
  readonly joinToken: string;
  readonly availability: NodeAvailability;
}

/** Addresses are resolved, as in InitOptions. */
export interface RestoreOptions {
  readonly listenAddr: string;
  readonly advertiseAddr: string;
  readonly dataPathAddr: string;
  /** `SWMKEY-1-…` in a checked form, for the backup of a locked swarm. Undefined: the user gave none. Secret. */
  readonly unlockKey: string | undefined;
  /** A rehearsal: the copy runs no schedule, calls no webhook, orders no certificate and makes no backup. */
  readonly isDrill?: true;
  /** The latest snapshot of a volume in the backup target. */
  readonly lastSnapshot?: (volume: string) => Promise<BackupSnapshot | undefined>;
  /** Reads the states that show all revocations since the backup, oldest first. Absent: unknown. */
  readonly laterStates?: readonly (() => AsyncIterable<Uint8Array>)[] | undefined;
}

export interface LeaderProxy {
  /**
   * Identifies the leadership: another text means another leader, or the same one in a later term. Absent: there is
   * never another.
   */
  readonly key?: string;
  /**
   * Forwards a request unchanged, with its id. A refusal of the leader is a response. Rejects with SwarmError when no
   * answer came, because the leader is gone or does not lead (any more). Rejects with the signal's reason when
   * `request.closed()` aborts.
   */
  forward(request: ForwardedRequest): Promise<ApiResponse>;
}

/**
 * The response of a manager that got a forwarded request and does not lead. The caller must look for the leader again.
 */
export interface NotLeading {
  readonly notLeading: true;
}

/** This node's engine over HTTP, for calls whose responses are merged. `host` passes the other requests on. */
export interface EngineHttp {
  /** The engine's address in errors: `unix:///var/run/docker.sock`. */
  readonly address: string;
  /** Rejects with SwarmError Unavailable when it does not respond. */
  fetch(request: EngineRequest): Promise<EngineResponse>;
}

export interface EngineRequest {
  readonly method: string;
  readonly path: string;
  readonly query: string;
  /** The body. */
  readonly json?: string;
  /** The value of X-Registry-Auth. Secret. */
  readonly registryAuth?: string;
  readonly signal: AbortSignal;
}

export interface EngineResponse {
  readonly status: number;
  /** Lower-case names. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: AsyncIterable<Uint8Array>;
}
