// The JSON of `GET /skep/v1/convergence`: how far a service is from its desired state. convergence.ts computes it.

import type { UpdateStatus } from "./service.ts";
import type { ServiceSpec } from "./service-spec.ts";
import type { SiteRoute } from "./sites.ts";
import type { TaskState } from "./task.ts";

export interface Verdict {
  /**
   * `verifying`: all tasks run, but not for long yet. `failed`: the service stays as it is until a user acts.
   * `waiting`: the same, but as the user asked.
   */
  readonly State: "converged" | "verifying" | "progressing" | "waiting" | "stalled" | "failed";
  /** Why tasks do not run, or are verified for longer. Absent: all tasks have reached their goal. */
  readonly Reason?: ConvergenceReason;
}

export type ConvergenceReason =
  | WaitCause
  | "update-paused"
  /** Canaries run beside the old tasks. */
  | "canaries"
  /** The job has a schedule, so no deploy waits for a run. */
  | "scheduled"
  /** The service is staged, so its tasks do not start. */
  | "held"
  /** The stack is stopped, so the service should have no task. */
  | "stopped"
  /** Tasks have ended, and the restart policy starts no more. */
  | "tasks-ended"
  /** A task stays although it is unhealthy, or cannot start because its probes do not run. */
  | "unhealthy"
  /** A task does not listen on the port of its route. `Error` has the details. */
  | "port-closed"
  /** A task with data has not become healthy for long, and goes on. `Error` has the details. */
  | "slow-start"
  | "restarting"
  | "updating"
  /** A slot has no task that could run. */
  | "tasks-missing"
  | "starting";

/** The waits that do not end by themselves: no node can take a task, or its data is out of reach. */
export type WaitCause = "unschedulable" | "data-unavailable";

/** An element of GET /skep/v1/convergence. Only the tasks that match the service's current spec count. */
export interface Convergence extends Verdict {
  readonly ID: string;
  readonly Update?: UpdateStatus;
  readonly Mode: ServiceSpec["Mode"];
  /** The tasks that run or, in a job, have completed. */
  readonly Done: number;
  readonly Total: number;
  readonly Running: number;
  /** Whether a container has been started, even if it is not healthy. */
  readonly Started: boolean;
  /** The time since the last progress. A restart is progress only once its task has run for 5 s. */
  readonly IdleMs: number;
  /** Only while all tasks run: what is left of the service's monitor time. */
  readonly MonitorLeftMs?: number;
  /** Only while all tasks run, and none was restarted in the last 5 s: the time since the last start or change. */
  readonly StableMs?: number;
  /** Only when all tasks have ended and the restart policy starts no more. */
  readonly Outcome?: "completed" | "failed";
  /** The newest error of a task. */
  readonly Error?: string;
  /** Only while a task keeps failing, and its next try comes too late to wait for. Its restarts continue. */
  readonly CrashLoop?: { readonly FailedAgoMs: number };
  /** What the tasks that do not run yet are doing. Absent: nothing that has lasted more than a moment. */
  readonly Activity?: Activity;
  /** The task that has been starting for the longest time. */
  readonly Start?: StartProgress;
  /** Set while a starting task may be upgrading its volume or its database, so nothing should stop it. */
  readonly StartsWithData?: boolean;
  /** For a job: a rollback has restored the data from before its last run. */
  readonly Undone?: boolean;
  /** Why the service may not work although its tasks run, in whole sentences. */
  readonly Hints?: readonly string[];
  /** What endangers the data of the tasks, or prolongs the wait, in whole sentences. */
  readonly Warnings?: readonly string[];
  /** Silent nodes and ports that another program holds, in whole sentences. A command prints them when it ends. */
  readonly FinalWarnings?: readonly string[];
  /** Absent: the service has no routes. */
  readonly Sites?: readonly SiteRoute[];
  /** The task of each slot or node. */
  readonly Tasks: readonly SlotProgress[];
}

export interface StartProgress {
  /** The time until its startup timeout. */
  readonly LeftMs: number;
  /** Once its routed port has been closed for 20 s: what its node sees and how to roll back, in whole sentences. */
  readonly Notice?: string;
}

export interface Activity {
  /** `stopping`: a new task waits for the old task. `waiting`: it waits for anything else. Later releases add steps. */
  readonly Step: "waiting" | "pulling" | "preparing" | "stopping" | "starting";
  /** For people, such as `pulling on h1`. */
  readonly Text: string;
  /** How far the step has come. */
  readonly Detail?: string;
}

export interface SlotProgress {
  /** `2/3`, or the hostname in a global service. */
  readonly Label: string;
  readonly State: TaskState;
  readonly Node?: string;
  /** Why the task does not run, for people. */
  readonly Message?: string;
  /** Set for a restart that has not run for long. */
  readonly IsRetry?: boolean;
  /** Set if the task is starting, and its container is known to run. */
  readonly HasProcess?: boolean;
  /** How long the task has been in its state. */
  readonly AgeMs: number;
}
