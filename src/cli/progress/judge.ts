// Judges the progress between two polls: whether the service has converged, whether it is stable, and whether its
// update stopped. Pure.
import type { Service, UpdateStatus } from "../../docker/index.js";
import type { Observation } from "./observe.js";

export interface Progress {
  readonly isRollback: boolean;
  /** Monotonic time since which all tasks have run. */
  readonly convergedAtMs?: number;
  /** The last update status that was reported, so that it is reported once. */
  readonly toldRollback?: string;
}

export type Verdict =
  | { readonly kind: "wait"; readonly notes: readonly string[] }
  | { readonly kind: "done"; readonly notes: readonly string[] }
  | { readonly kind: "failed"; readonly message: string };

export interface Judgement {
  readonly progress: Progress;
  readonly verdict: Verdict;
}

const defaultMonitorMs = 5000;

export function initialProgress(): Progress {
  return { isRollback: false };
}

/** The result if the update status alone decides, before the tasks are checked. */
export function judgeUpdate(progress: Progress, status: UpdateStatus | undefined): Judgement {
  const hasConverged = progress.convergedAtMs !== undefined;
  const message = status?.Message ?? "";
  const wait: Verdict = { kind: "wait", notes: [] };
  const state = status?.State;
  switch (state) {
    case undefined:
      return { progress, verdict: wait };
    case "updating":
      return { progress: { ...progress, isRollback: false }, verdict: wait };
    case "completed":
      return { progress, verdict: hasConverged ? wait : { kind: "done", notes: [] } };
    case "paused":
      return { progress, verdict: { kind: "failed", message: `service update paused: ${message}` } };
    case "rollback_started":
      return {
        progress: { ...progress, isRollback: true, toldRollback: message },
        verdict: { kind: "wait", notes: progress.toldRollback === message ? [] : [`rollback: ${message}`] },
      };
    case "rollback_paused":
      return { progress, verdict: { kind: "failed", message: `service rollback paused: ${message}` } };
    case "rollback_completed":
      return {
        progress: { ...progress, isRollback: true },
        verdict: hasConverged ? wait : { kind: "done", notes: [`rollback: ${message}`] },
      };
    default:
      return state satisfies never;
  }
}

/** The result from the tasks: they must run, and still run when the monitor time is over. */
export function judgeTasks(
  progress: Progress,
  seen: Observation,
  service: Service,
  name: string,
  nowMs: number,
): Judgement {
  const { convergedAtMs, ...rest } = progress;
  if (!seen.isConverged) {
    const notes = convergedAtMs === undefined ? [] : ["verify: Detected task failure"];
    return { progress: rest, verdict: { kind: "wait", notes } };
  }
  if (seen.isJob) return { progress, verdict: { kind: "done", notes: ["job complete"] } };
  const since = convergedAtMs ?? nowMs;
  const leftMs = monitorMs(service) - (nowMs - since);
  if (leftMs <= 0) return { progress, verdict: { kind: "done", notes: finalNotes(progress, service, name) } };
  const seconds = Math.max(1, Math.ceil(leftMs / 1000));
  return {
    progress: { ...progress, convergedAtMs: since },
    verdict: { kind: "wait", notes: [`verify: Waiting ${seconds} seconds to verify that tasks are stable...`] },
  };
}

function finalNotes({ isRollback }: Progress, { UpdateStatus }: Service, name: string): string[] {
  const rollback =
    isRollback && UpdateStatus?.State === "rollback_completed" ? [`rollback: ${UpdateStatus.Message ?? ""}`] : [];
  return [...rollback, `verify: Service ${name} converged`];
}

function monitorMs({ Spec }: Service): number {
  const nanoseconds = Spec.UpdateConfig?.Monitor ?? 0;
  return nanoseconds === 0 ? defaultMonitorMs : nanoseconds / 1e6;
}
