// Judges one service of a deploy at each poll, and says whether the services that depend on it may start. Pure.
import type { Dependency } from "../../../compose/index.js";
import type { Service, Task } from "../../../docker/index.js";
import { type Look, type Observation, observe } from "../../progress/observe.js";
import { timeOf } from "../../words.js";
import { isJob } from "./specs.js";

export interface Standing {
  readonly phase: "waiting" | "verifying" | "done" | "failed";
  /** `2/3 running` */
  readonly text: string;
  readonly hasStarted: boolean;
  /** The most tasks that ran or had completed at any poll. */
  readonly best: number;
  /** Monotonic time of the last progress. */
  readonly movedAtMs: number;
  /** The live tasks with their states, and the monotonic time of their last change. */
  readonly tasksKey: string;
  readonly sameSinceMs: number;
}

export interface ServiceLook extends Omit<Look, "isRollback"> {
  /** Whether the deploy left the service as it was. */
  readonly isKept: boolean;
  readonly nowMs: number;
  /** Milliseconds since 1970. */
  readonly wallMs: number;
}

/** Tasks must run this long before the service counts as stable. */
const stableMs = 5000;
/** After this time a starting container has been started, and an ended task has been replaced. */
const settledMs = 2000;
/** `service_started` holds a service back at most this long after the last progress of its dependency. */
export const startWaitMaxMs = 10_000;

const hasCompleted = ({ Status }: Task): boolean => Status.State === "complete";
const hasFailed = ({ Status }: Task): boolean => Status.State === "failed" || Status.State === "rejected";
const hasEnded = (task: Task): boolean =>
  hasFailed(task) || ["complete", "shutdown", "remove", "orphaned"].includes(task.Status.State);

export function standingOf(before: Standing | undefined, given: ServiceLook): Standing {
  const { service, nowMs } = given;
  const iteration = service.JobStatus?.JobIteration.Index ?? 0;
  const tasks = given.tasks.filter((task) => (task.JobIteration?.Index ?? 0) === iteration);
  const look = { ...given, tasks };
  const seen = observe({ ...look, isRollback: false });
  const tasksKey = tasks
    .filter((task) => !hasEnded(task))
    .map(({ ID, Status }) => `${ID} ${Status.State}`)
    .sort()
    .join();
  const sameSinceMs = before?.tasksKey === tasksKey ? before.sameSinceMs : nowMs;
  const sameMs = nowMs - sameSinceMs;
  const outcome = seen.isConverged || sameMs < settledMs ? undefined : outcomeOf(service, tasks);
  const verdict = updateFailure(look) ?? outcome ?? convergence(look, seen, sameMs);
  // A service that ends again and again is always starting. That does not count as progress.
  const isMoving = seen.isUnderWay && !tasks.some((task) => hasFailed(task) || (!seen.isJob && hasCompleted(task)));
  const hasAdvanced = before === undefined || seen.arrived > before.best || isMoving;
  const isStarting = sameMs >= settledMs && tasks.some(({ Status }) => Status.State === "starting");
  const hasRun =
    seen.isConverged || tasks.some(({ Status }) => ["running", "complete", "failed"].includes(Status.State));
  return {
    ...verdict,
    hasStarted: hasRun || isStarting,
    best: Math.max(seen.arrived, before?.best ?? 0),
    movedAtMs: hasAdvanced ? nowMs : before.movedAtMs,
    tasksKey,
    sameSinceMs,
  };
}

type Verdict = Pick<Standing, "phase" | "text">;

function updateFailure({ service, isKept, tasks }: ServiceLook): Verdict | undefined {
  const { State = "", Message = "" } = service.UpdateStatus ?? {};
  if (State === "rollback_started") return { phase: "waiting", text: Message };
  // An update counts a task that exits with 0 as a failure, even if the service is meant to run once.
  if (State.endsWith("paused") && outcomeOf(service, tasks)?.phase !== "done")
    return { phase: "failed", text: Message };
  return State === "rollback_completed" && !isKept
    ? { phase: "failed", text: "the update failed and was rolled back" }
    : undefined;
}

/** Undefined while a task lives, or the restart policy may bring a task back. */
export function outcomeOf({ Spec, UpdateStatus }: Service, tasks: readonly Task[]): Verdict | undefined {
  const { Condition = "any", MaxAttempts } = Spec.TaskTemplate.RestartPolicy ?? {};
  if ((Condition === "any" && !MaxAttempts) || UpdateStatus?.State === "updating" || !tasks.every(hasEnded))
    return undefined;
  const last = [...new Map(byAge(tasks).map((task) => [task.Slot ?? task.NodeID, task])).values()];
  const failed = last.find(hasFailed);
  if (failed) return { phase: "failed", text: `failed: ${failed.Status.Err ?? ""}` };
  return !isJob(Spec) && last.some(hasCompleted) ? { phase: "done", text: "completed" } : undefined;
}

function obstacleOf({ Spec }: Service, tasks: readonly Task[]): string | undefined {
  const repeats = !isJob(Spec) && (Spec.TaskTemplate.RestartPolicy?.Condition ?? "any") === "any";
  const last = byAge(tasks).findLast((task) => task.Status.Err || (repeats && hasCompleted(task)));
  return last && (last.Status.Err || 'exits with 0 and starts again: to run it once, set restart: "no"');
}

function convergence({ service, tasks, isKept, wallMs }: ServiceLook, seen: Observation, sameMs: number): Verdict {
  const { Replicated, ReplicatedJob } = service.Spec.Mode;
  const { DesiredTasks = 0, CompletedTasks = 0 } = service.ServiceStatus ?? {};
  const total = Replicated?.Replicas ?? ReplicatedJob?.TotalCompletions ?? DesiredTasks + CompletedTasks;
  const text = `${seen.arrived}/${total} ${seen.isJob ? "completed" : "running"}`;
  if (!seen.isConverged || seen.arrived < total) {
    const reason = obstacleOf(service, tasks);
    return { phase: "waiting", text: reason ? `${text} (${reason})` : text };
  }
  const isOld = (task: Task): boolean => hasEnded(task) || wallMs - timeOf(task.Status.Timestamp) >= stableMs;
  const isStable = seen.isJob || total === 0 || sameMs >= stableMs || (isKept && tasks.every(isOld));
  return isStable && service.UpdateStatus?.State !== "updating"
    ? { phase: "done", text }
    : { phase: "verifying", text: `${text}, verifying` };
}

const byAge = (tasks: readonly Task[]): readonly Task[] =>
  tasks.toSorted((a, b) => timeOf(a.CreatedAt) - timeOf(b.CreatedAt));

/** `waived`: the condition does not hold, but the dependent service starts. A task runs only once it is healthy. */
export function gateOf(
  { condition, isRequired }: Dependency,
  standing: Standing | undefined,
  nowMs: number,
): "open" | "waived" | "closed" {
  if (standing === undefined) return "closed";
  const { phase, hasStarted, movedAtMs } = standing;
  const isOrderOnly = condition === "service_started";
  if (phase === "done" || phase === "verifying" || (isOrderOnly && hasStarted)) return "open";
  const isStuck = phase === "failed" || nowMs - movedAtMs >= startWaitMaxMs;
  return isStuck && (isOrderOnly || !isRequired) ? "waived" : "closed";
}
