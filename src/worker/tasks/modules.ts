// The interfaces of the node's modules that its tasks use, such as the engine, the networks and the probes.

import type { Random } from "../../base/index.ts";
import { type Container } from "../../engine/index.ts";
import type { PrePull, TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import type { TaskStatus } from "../../gen/skep/v1/objects.ts";
import type { LeaderContact } from "../agent/leader-contact.ts";
import type { ApiSocket } from "../container/api-socket.ts";
import type { NodeFacts } from "../container/facts.ts";
import type { RoleSockets } from "../container/role-socket.ts";
import type { CountConnections } from "../drain/drain.ts";
import type { RemovalModules } from "../engine-modules.ts";
import { type AwaitingClient } from "../exec.ts";
import type { Images } from "../images/pull.ts";
import type { ReadSockets } from "../listeners/sockets.ts";
import type { FailedLogs } from "../logs/failed-logs.ts";
import type { RetainedLogs } from "../logs/retained/retained.ts";
import type { Joining } from "../network/index.ts";
import type { ProbeResult, RunProbe } from "../probe/probe.ts";
import type { ProjectFiles } from "../project-files/project-files.ts";
import { type ContainerMemo } from "../state.ts";
import type { AnonymousKeeper } from "../volumes/anonymous/keeper.ts";
import type { Leases } from "../volumes/lease/leases.ts";
import type { PoolMover } from "../volumes/pools/mover.ts";
import type { QuiescedVolumes } from "../volumes/quiesced.ts";
import type { RequiredDataModules } from "../volumes/required-data.ts";
import type { WriteGate } from "../volumes/write-gate.ts";
import type { Semaphore } from "./semaphore.ts";
import type { Visitors } from "./visitors.ts";

/** The counts since a container's last start. Undefined: the kernel does not tell. */
export interface OomCounts {
  /** How often it has run out of memory at its own limit. With cgroup v1, every `oom` event is about a limit. */
  readonly limitHits?: number | undefined;
  readonly kills?: number | undefined;
}

export type ReadOomCounts = (containerId: string, pid: number) => Promise<OomCounts>;

/** The modules that all tasks of a node share. */
export interface TaskModules extends RemovalModules, Omit<RequiredDataModules, "engine"> {
  readonly images: Images;
  /** The pull of the replacement's image, which must end before this task is stopped. */
  readonly awaitedPull: (taskId: string) => PrePull | undefined;
  /** How a task joins its overlay networks. Resolves once all its networks are ready. */
  readonly joining: (task: TaskAssignment, signal: AbortSignal) => Promise<Joining>;
  /** Resolves once the kernel's rules match the host ports that the container has or asks for. */
  readonly publishPorts: ((container: string, signal: AbortSignal) => Promise<void>) | undefined;
  /** Resolves once the host's firewall applies to the host ports of all tasks. */
  readonly guardPorts?: (() => Promise<void>) | undefined;
  /** Gives these endpoints of a running container the MAC addresses that follow from their IP addresses. */
  readonly deriveMacs?:
    | ((id: string, endpoints: Container["endpoints"], signal: AbortSignal) => Promise<void>)
    | undefined;
  /** Undefined: tasks do not wait for their connections. */
  readonly connections: CountConnections | undefined;
  /** Whether the ingress network leads to a task of this service. */
  readonly isServed?: ((serviceId: string) => boolean) | undefined;
  /** Undefined: this node cannot probe its peers. */
  readonly visitors?: Pick<Visitors, "lostBy" | "udpPortOf"> | undefined;
  /** Resolves with the node's address in the swarm, if its host lacks that address. */
  readonly lateAddress?: (() => Promise<string | undefined>) | undefined;
  /** Undefined: tasks do not report their closed ports. */
  readonly readSockets?: ReadSockets | undefined;
  readonly readOomCounts?: ReadOomCounts | undefined;
  /** Undefined: the health of a task with a probe stays unknown. */
  readonly runProbe?: RunProbe | undefined;
  readonly countProbe: (result: ProbeResult["kind"]) => void;
  /** Undefined: a task that mounts Docker's socket gets the engine's socket. */
  readonly apiSocket: ApiSocket | undefined;
  /** Undefined: a task whose socket has a role is rejected. */
  readonly roleSockets: RoleSockets | undefined;
  /** Whether this node is in contact with a leader. Undefined: it always counts as in contact. */
  readonly contact: Pick<LeaderContact, "isReachable"> | undefined;
  /** Takes the task out of this node's balancer and names, or puts it back. */
  readonly setIdle: (task: TaskAssignment, isIdle: boolean) => void;
  /** Stores and counts a restart without a leader. The assignment has the new restart record. */
  readonly restarted: (task: TaskAssignment) => void;
  /** Undefined: the lines of a failed task end with its container. */
  readonly failedLogs?: FailedLogs | undefined;
  readonly retainedLogs?: RetainedLogs | undefined;
  /** Undefined: the engine has no real containers, so they need no real files. */
  readonly projectFiles?: ProjectFiles | undefined;
  readonly awaitingClient?: AwaitingClient | undefined;
  /** Undefined: the engine's volumes are out of reach. */
  readonly anonymous?: AnonymousKeeper | undefined;
  readonly poolMover?: PoolMover | undefined;
  readonly leases?: Leases | undefined;
  readonly gate: WriteGate;
  readonly quiesced: QuiescedVolumes;
  /** Limits how many containers are created and started at once, to what the engine can handle. */
  readonly starts: Semaphore;
  /** A separate limit for stops and removals, so that they never wait for starts. */
  readonly stops: Semaphore;
  readonly random: Random;
  readonly nodeId: string;
  /** The facts about this node from its engine. Without them no container can be created. */
  readonly node: () => NodeFacts;
  /** A task's new status, to be stored and then reported to the leader. */
  readonly report: (taskId: string, status: TaskStatus) => void;
  /** Stores whether a task's container must be started again, in case this daemon ends first. */
  readonly remember: (taskId: string, kind: "interrupted" | "resumed") => void;
  readonly storeMemo: (taskId: string, memo: ContainerMemo) => void;
  /** Whether the engine had `live-restore` on when it last responded. */
  readonly hasLiveRestore: () => boolean | undefined;
  /** Called when the engine gave no answer. */
  readonly onEngineUnresponsive: () => void;
}
