// The responses of `skep service explain` and `skep service plan`. Docker has no such calls.

import type { ServiceSpec } from "../gen/skep/v1/specs.ts";
import type { Verdict } from "./convergence-report.ts";
import type { ScheduledJob } from "./jobs.ts";
import type { Problem } from "./problems.ts";
import { type SiteRoute } from "./sites.ts";
import type { TaskState } from "./task.ts";
import type { VolumeRecord } from "./volumes/volume.ts";

export type ServiceModeName = "replicated" | "global" | "replicated-job" | "global-job";

/** GET /skep/v1/services/{id}/explain */
export interface Explanation {
  /** The time of the answering manager. Ages are computed from it. */
  readonly At: string;
  readonly ID: string;
  readonly Name: string;
  readonly Mode: ServiceModeName;
  readonly Verdict?: Verdict;
  readonly Running: number;
  /** The number of tasks asked for; in a job, of completions. */
  readonly Desired: number;
  readonly Job?: JobExplanation;
  readonly Update?: UpdateExplanation;
  /** The reasons why tasks wait. The most common reasons come first. */
  readonly Waits: readonly ExplainedWait[];
  /** Slots whose tasks fail and are restarted, or were given up. */
  readonly Failures: readonly ExplainedFailure[];
  /** For a global service: the nodes without a task of it, and the reasons. */
  readonly Lacking: readonly LackingNodes[];
  /** Absent: no data of the service has a home. */
  readonly Data?: ExplainedData;
  /** Whether tasks see the real client, in whole sentences. Absent: the service does not ask for that. */
  readonly ClientAddress?: string;
  /** Sentences about a migration from Docker's swarm mode: the staging, the ports, and conflicts with that swarm. */
  readonly Move?: { readonly Notes: readonly string[]; readonly Conflicts: readonly string[] };
  /** Absent: no node in the overlay networks of the service has a warning. */
  readonly NetworkWarnings?: readonly ExplainedNetworkWarning[];
  /** What features did last, and why they do not act. Absent: there are no notes. */
  readonly Notes?: readonly ExplainedNote[];
  /**
   * The problems of the service, of its nodes and volumes, and of the whole swarm. Absent in the rows of a dashboard.
   */
  readonly Problems?: readonly Problem[];
  /** How many other problems the swarm has. */
  readonly OtherProblems?: number;
  /** Why the service may not work although its tasks run, in whole sentences. Absent: there are no hints. */
  readonly Hints?: readonly string[];
  /** Absent: the service has no routes. */
  readonly Sites?: readonly SiteRoute[];
  /** How much was left out of the lists above. */
  readonly LeftOut: { readonly Waits: number; readonly Failures: number; readonly NetworkWarnings?: number };
  /** Commands and instructions, the most promising first. */
  readonly WouldHelp: readonly string[];
  /** Only with `?output=true`: the last output of a few tasks that fail or do not become healthy. */
  readonly Outputs?: readonly TaskOutput[];
}

export interface ExplainedNote {
  /** `cron`, `autoscale` … */
  readonly Feature: string;
  readonly Kind: "action" | "waiting" | "warning";
  /** A fixed word, for scripts. */
  readonly Reason: string;
  /** Whole sentences. */
  readonly Message: string;
  readonly At: string;
}

export interface ExplainedNetworkWarning {
  readonly Node: string;
  readonly Warnings: readonly string[];
}

/** The values of the task's secrets are masked in all lines. */
export interface TaskOutput {
  /** `web.2` */
  readonly Task: string;
  readonly TaskID: string;
  readonly Node: string;
  /** The last healthcheck, if it failed. */
  readonly Healthcheck?: { readonly ExitCode: number; readonly Output: readonly string[] };
  readonly Log: readonly string[];
  /** Why lines are missing. */
  readonly Missing?: string;
}

export interface ExplainedData {
  /** `follow`, `pin` or `prefer`. */
  readonly Policy: string;
  readonly Volumes: readonly VolumeRecord[];
  readonly LeftOut: number;
}

/** `restart`: the restart delay is not over. `predecessor`: the task it replaces has not stopped. */
export type WaitStage = "allocator" | "scheduler" | "node" | "restart" | "predecessor" | "move";

export interface ExplainedWait {
  readonly Stage: WaitStage;
  readonly State: TaskState;
  readonly Reason: string;
  /** Why the tasks wait for their data: `down`, `drained`, `moving` … */
  readonly DataCause?: string;
  /** When the oldest of these tasks started waiting. */
  readonly Since: string;
  /** When the wait ends by itself. */
  readonly Until?: string;
  /** The names of the first of these tasks, such as `web.3`. */
  readonly Tasks: readonly string[];
  readonly TaskCount: number;
  /** The hostname of the node where the tasks wait. */
  readonly Node?: string;
  /** For tasks that wait for a node: what every filter says of each node. Nodes with the fewest refusals come first. */
  readonly Nodes?: readonly ExplainedNode[];
  readonly NodesLeftOut?: number;
  /** For tasks that wait for a node: how many nodes each filter refuses. Several filters may refuse the same node. */
  readonly Refused?: readonly { readonly Filter: string; readonly Nodes: number }[];
}

export interface ExplainedNode {
  readonly ID: string;
  readonly Hostname: string;
  readonly Checks: readonly NodeCheck[];
}

export interface NodeCheck {
  /** `constraint`, `resources`, `max-replicas-per-node`, `port` … */
  readonly Filter: string;
  readonly Passes: boolean;
  /** `node.labels.disk is "hdd", wanted "ssd"`; "ok" if the node passes. */
  readonly Says: string;
}

export interface ExplainedFailure {
  /** `web.2` */
  readonly Task: string;
  readonly TaskID?: string;
  readonly Node: string;
  readonly State: TaskState;
  readonly Error: string;
  readonly ExitCode?: number;
  readonly At: string;
  /** The number of failed tasks of this slot that are still stored. Those before the current update do not count. */
  readonly Ended: number;
  /** When the next task starts. Absent: a task runs or starts, or none will follow. */
  readonly NextAt?: string;
  /** The restarts that are left under `--restart-max-attempts`. */
  readonly AttemptsLeft?: number;
  /** Whether the restart policy allows no further task. */
  readonly GivenUp: boolean;
  /** The slot failed only once, and the next task came up. */
  readonly Recovered?: true;
}

export interface UpdateExplanation {
  readonly State: string;
  readonly Message: string;
  readonly StartedAt?: string;
  readonly Total: number;
  readonly Done: number;
  readonly Failed: number;
  /** The number of canaries. Absent: none wait. */
  readonly Canaries?: number;
  /** The task whose failure paused the update or rolled it back. */
  readonly FailedTask?: {
    readonly Task: string;
    readonly TaskID: string;
    readonly Node: string;
    readonly Error: string;
  };
  /** What happens next by itself, or what a user has to do. */
  readonly Next: string;
}

export interface JobExplanation {
  /** Only with failures: the job comes from a release that has failed or was rolled back. */
  readonly Outdated?: true;
  readonly Iteration: number;
  readonly Completed: number;
  /** For replicated jobs. A global job completes once on every node. */
  readonly Total?: number;
  readonly LastStarted?: string;
  /** Absent: the job has no schedule. */
  readonly Schedule?: ScheduledJob;
}

export interface LackingNodes {
  readonly Reason: string;
  /** The hostnames of the first nodes. */
  readonly Nodes: readonly string[];
  readonly NodeCount: number;
}

/** The body of POST /skep/v1/services/plan. */
export interface PlanRequest {
  /** Id or name of the service to change; absent: a new service. */
  readonly Service?: string;
  readonly Version?: number;
  /** Return to the previous spec; `Spec` is then ignored. */
  readonly Rollback?: boolean;
  /** As for /services/create and /services/{id}/update. */
  readonly Spec: unknown;
  /** The spec with the networks that do not exist yet. Only a deployer's rights to it are checked. */
  readonly FinalSpec?: unknown;
  /** Leaves out where the tasks and their data would go, which takes a pass over all tasks. A stack's plan ignores it. */
  readonly SkipPlacement?: boolean;
}

/** POST /skep/v1/stacks/plan. */
export interface StackPlanRequest {
  /** The names of the secrets and configs that get new content before the services change. */
  readonly Rotate?: readonly string[];
  /** Ids or names of the services that are removed first. */
  readonly Remove?: readonly string[];
  readonly Services: readonly StackPlanService[];
}

export interface StackPlanService extends PlanRequest {
  /** The names of the services in this request that must run before this service is changed. */
  readonly After?: readonly string[];
}

export interface StackPlan {
  /** In the order of `Services`. Each plan counts the capacity that the other changes take and free. */
  readonly Plans: readonly Plan[];
  /** Names each change by hand that the request would undo, in whole sentences. */
  readonly Dropped?: readonly string[];
}

/** The response: what the change would do. Nothing was changed. */
export interface Plan extends PlannedData {
  readonly Action: "create" | "update" | "rollback";
  readonly Name: string;
  readonly Mode: ServiceModeName;
  /** For an update: the changed fields, by their path in Docker's spec. */
  readonly Changes: readonly PlannedChange[];
  readonly Tasks: PlannedTasks;
  /** How tasks are replaced; absent if none must be. */
  readonly Rollout?: PlannedRollout;
  /** Where the new tasks would go if nothing else changed meanwhile. Nodes with most tasks come first. */
  readonly Placed: readonly PlacedTasks[];
  readonly PlacedLeftOut: number;
  /** New tasks that no node would take. */
  readonly Unplaced: number;
  readonly UnplacedWhy?: ExplainedWait;
  /** What features would do with the service. Absent: it uses none. */
  readonly Notes?: readonly ExplainedNote[];
  /** The warnings about written files that the new tasks would not get. A deploy prints them before it acts. */
  readonly Losses?: readonly string[];
  /** Each warning is a whole sentence. */
  readonly Warnings: readonly string[];
  readonly WouldHelp: readonly string[];
}

/** Both fields are absent if the change concerns no data. */
export interface PlannedData {
  /** The worst effects come first. */
  readonly Data?: readonly DataStep[];
  readonly DataLeftOut?: number;
}

/** What a change does to one volume or bind mount of one task. */
export interface DataStep {
  readonly Volume: string;
  /** `db.1` */
  readonly Task: string;
  readonly Effect: "stays" | "copied" | "new" | "unused" | "cannot move" | "waits" | "left behind";
  /** The hostname of the home. */
  readonly From?: string;
  /** The hostname of the new task's node. */
  readonly To?: string;
  /** Why the volume cannot move. */
  readonly Reason?: string;
}

export interface PlannedChange {
  /** `TaskTemplate.ContainerSpec.Image` */
  readonly Field: string;
  /** Any JSON; absent: the field was missing. */
  readonly Old?: unknown;
  readonly New?: unknown;
}

export interface PlannedTasks {
  readonly Running: number;
  readonly Before: number;
  readonly After: number;
  readonly Added: number;
  readonly Removed: number;
  readonly Replaced: number;
  /** The number of tasks that stay as they are. */
  readonly Kept: number;
}

export interface PlannedRollout {
  /** The number of tasks that are replaced. */
  readonly Slots: number;
  readonly Order: "stop-first" | "start-first";
  /** Skep chose start-first. An old task stops first if no node has capacity for both tasks. */
  readonly IsDefaultOrder?: boolean;
  /** The number replaced at a time. If the spec says 0, that is all of them. */
  readonly Parallelism: number;
  /** Nanoseconds, as all durations. */
  readonly Delay: number;
  readonly Monitor: number;
  /** How many of the running tasks run at every moment, if each new one starts successfully. */
  readonly KeepsRunning: number;
  readonly FailureAction: "pause" | "continue" | "rollback";
  readonly MaxFailureRatio: number;
  /** For start-first: nodes with capacity for new tasks beside the old ones. */
  readonly Room?: readonly NodeRoom[];
}

export interface NodeRoom {
  readonly Hostname: string;
  /** `memory 1.1 of 2.0 GiB free` */
  readonly Says: string;
  readonly Fits: boolean;
}

export interface PlacedTasks {
  readonly NodeID: string;
  readonly Hostname: string;
  readonly Tasks: number;
}

/** A plan, with the specs before and after the change. */
export interface Planned {
  readonly plan: Omit<Plan, "Changes">;
  readonly before: ServiceSpec | undefined;
  readonly after: ServiceSpec;
}
