// The responses of /skep/v1/overview, and the plans for nodes. Docker has no such calls.

import type { Labels } from "./fields.ts";
import type { Explanation, PlacedTasks, PlannedData, ServiceModeName } from "./insight.ts";
import type { NodeAvailability, NodeRole, NodeState, Reachability } from "./node.ts";
import type { Problem, ProblemSeverity } from "./problems.ts";
import type { StackState } from "./releases.ts";
import type { UpdateStatus } from "./service.ts";
import type { PortConfig } from "./service-spec.ts";
import type { TaskState } from "./task.ts";
import type { VolumeRecord } from "./volumes/volume.ts";

/**
 * One line of JSON. The stream consists of batches, and `At` ends a batch. The first batch has all rows, and later
 * batches have the changed rows. Times without a text form are milliseconds since 1970.
 */
export type OverviewLine = OverviewChange | OverviewBatchEnd;

export interface OverviewBatchEnd {
  readonly At: number;
}

/** A row of an object that can have problems. */
export interface WithSeverity {
  /** That of the object's worst problem. */
  readonly Severity?: ProblemSeverity | "none";
}

export interface OverviewRows {
  readonly nodes: NodeOverview;
  readonly services: ServiceOverview;
  readonly tasks: TaskOverview;
  readonly networks: NetworkOverview;
  readonly volumes: VolumeOverview;
  readonly problems: Problem;
}

/** A change without `Row` removes the row. */
export type OverviewChange = {
  [T in keyof OverviewRows]: { readonly Table: T; readonly ID: string; readonly Row?: OverviewRows[T] | undefined };
}[keyof OverviewRows];

export interface Capacity {
  readonly NanoCPUs: number;
  readonly MemoryBytes: number;
}

export interface NodeOverview extends WithSeverity {
  readonly ID: string;
  readonly Name: string;
  readonly Role: NodeRole;
  readonly Availability: NodeAvailability;
  readonly State: NodeState;
  readonly Message: string;
  /** When the state or the message last changed. */
  readonly Since: number;
  readonly Manager?: Reachability | "leader" | undefined;
  readonly Addr: string;
  readonly EngineVersion: string;
  readonly Labels: Labels;
  readonly Capacity: Capacity;
  readonly Reserved: Capacity;
  /** Absent: none. */
  readonly NetworkWarnings?: readonly string[];
}

export interface ServiceOverview extends WithSeverity {
  readonly ID: string;
  readonly Name: string;
  /** Empty for a service outside of stacks. */
  readonly Stack: string;
  /** Present if the stack is held, or a preview. */
  readonly StackState?: StackState | undefined;
  readonly Image: string;
  readonly Mode: ServiceModeName;
  readonly Revision: number;
  /** When the current revision was made. */
  readonly RevisedAt: number;
  readonly PreviousRevision?: number | undefined;
  readonly NetworkIDs: readonly string[];
  readonly Ports: readonly PortConfig[];
  /** Those of its routes. Absent: it has none. */
  readonly URLs?: readonly string[];
  readonly Update?: UpdateStatus | undefined;
  /** Has the numbers of running and desired tasks. Its lists are shorter than those of `explain`. */
  readonly Explanation: Omit<Explanation, "At">;
}

export interface TaskOverview {
  readonly ID: string;
  readonly ServiceID: string;
  /** Empty while the task has no node. */
  readonly NodeID: string;
  /** Absent in a global service. */
  readonly Slot?: number | undefined;
  readonly Revision: number;
  readonly State: TaskState;
  readonly DesiredState: TaskState;
  readonly Canary?: true | undefined;
  /** In a job: the execution of the task. */
  readonly JobIteration?: number | undefined;
  /** When the task reached its state. */
  readonly Since: number;
  readonly Error?: string | undefined;
  /** `unhealthy`: the task stays, but gets no traffic. `unknown`: its probes cannot run. */
  readonly Health?: string | undefined;
}

/** An overlay network. */
export interface NetworkOverview {
  readonly ID: string;
  readonly Name: string;
  readonly Stack: string;
  readonly Subnet: string;
  readonly Ingress: boolean;
}

/** A volume or a bind mount that has a home, or had one. Its ID is its name. */
export interface VolumeOverview extends VolumeRecord, WithSeverity {
  readonly ID: string;
  /** As in `volume ls`. */
  readonly State: string;
  /** Absent: the swarm has no backup target. */
  readonly Backup?: { readonly Scheduled: boolean; readonly LastAt?: string };
}

/** The files that a container has written outside its mounts. */
export interface LeftFiles {
  readonly Service: string;
  readonly Count: number;
  /** The first few. */
  readonly Paths: readonly string[];
}

/** The effect of a drain, or of another change, on the tasks of a node. */
export interface DrainPlan extends PlannedData {
  /** Only for an admin's drain, and only for Compose projects. */
  readonly LeftFiles?: readonly LeftFiles[];
  readonly Services: readonly DrainedService[];
  /** The number of tasks whose placement the plan did not simulate. */
  readonly LeftOut: number;
}

export interface DrainStatus {
  readonly IsDrained: boolean;
  /** A drained node's host can be switched off once no step is blocked or waiting. */
  readonly Steps: readonly DrainStep[];
  readonly LeftOut: number;
}

export interface DrainStep {
  /** `stays`: a volume or a replica does not leave the node, but no service depends on it. */
  readonly State: "blocked" | "waiting" | "stays";
  readonly Message: string;
  /** The current pass of a volume's move. */
  readonly DoneBytes?: number;
  readonly TotalBytes?: number;
}

export interface DrainedService {
  readonly Name: string;
  /** Tasks of a global service, or of a job that runs at most once. They stop without a replacement. */
  readonly Stopped: number;
  readonly RunsAtMostOnce?: true;
  readonly Placed: readonly PlacedTasks[];
  /** Replacements that no node would take, and the reason. */
  readonly Unplaced: number;
  readonly Reason?: string | undefined;
}
