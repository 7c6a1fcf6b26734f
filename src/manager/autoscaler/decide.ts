// Decides the number of replicas from a service's load. Pure.

import { plural } from "../../base/index.ts";
import { type Autoscaling, autoscaleTolerance, type Note } from "../../model/index.ts";

/** One step at most doubles the replicas, or adds this many if that is more. */
const smallestStepMax = 4;
/**
 * Scaling down leaves enough replicas to carry the recent peak at this share of the target, so noise cannot undo it.
 */
const headroom = 0.9;
/** A new task or a new leader has its first samples by then. */
const firstSamplesMs = 45_000;

export interface Load {
  /** The replicas that would carry the load exactly at the target, with fractions. */
  readonly needed: number;
  /** `CPU`, `memory` or `the query's result`: the signal that needs the most replicas. */
  readonly signal: string;
  /** False: a task or a signal has no fresh sample, so the load may be higher. */
  readonly isComplete: boolean;
}

export interface Observation {
  readonly nowMs: number;
  readonly replicas: number;
  /** `failed`: a failure has paused the update, and new tasks would get the spec that failed. */
  readonly update: "none" | "open" | "failed";
  /** Whether a sample is skipped, because its task is young. */
  readonly isWarmingUp: boolean;
  /** Whether replacements wait after a mass failure. The load of the silent tasks is then unknown. */
  readonly hasDeferredTasks?: boolean;
  /** How many more tasks would find a node. */
  readonly room: number;
  readonly load: Load | undefined;
  /** Why the query has no result. */
  readonly queryFailure: string | undefined;
}

/** What the autoscaler remembers of a service between two decisions. Times are monotonic. */
export interface History {
  /** Since when `load.isComplete` has had its present value. */
  readonly sinceMs: number;
  /**
   * The loads of the last `downAfterMs` that are higher than every later one. So the first is the peak of that time.
   */
  readonly peaks: readonly { readonly atMs: number; readonly needed: number }[];
}

export interface Decision {
  readonly replicas: number;
  /** Undefined: there is nothing to say. */
  readonly note: Note | undefined;
  readonly history: History;
}

export function decide(policy: Autoscaling, before: History | undefined, seen: Observation): Decision {
  const { nowMs, replicas, load } = seen;
  if (seen.hasDeferredTasks) {
    const note = noteOf("waiting", "nodes-silent", "Autoscaling is paused, because most nodes stopped responding.");
    return { replicas, note, history: { sinceMs: nowMs, peaks: [] } };
  }
  const isOverloaded = load !== undefined && load.needed > replicas * (1 + autoscaleTolerance);
  // During an update, a service may scale up but not down. The wait before scaling down starts again afterwards.
  if (seen.update !== "none") {
    const note = noteOf("waiting", "updating", "Scaling down is paused until the update finishes.");
    const step = isOverloaded ? scaleUp(policy, seen, load) : {};
    return { replicas, note, history: { sinceMs: nowMs, peaks: [] }, ...step };
  }
  const history = remember(before, seen, policy.downAfterMs);
  const step = isOverloaded ? scaleUp(policy, seen, load) : scaleDown(policy, seen, history);
  return { replicas, note: missingSamples(seen, history), history, ...step };
}

function remember(before: History | undefined, { nowMs, load }: Observation, windowMs: number): History {
  const isComplete = load?.isComplete === true;
  // `peaks` is empty exactly if the last load was incomplete. So the time restarts whenever completeness changes.
  const sinceMs = before !== undefined && before.peaks.length > 0 === isComplete ? before.sinceMs : nowMs;
  if (!isComplete) return { sinceMs, peaks: [] };
  const higher = before?.peaks.filter(({ atMs, needed }) => atMs >= nowMs - windowMs && needed > load.needed) ?? [];
  return { sinceMs, peaks: [...higher, { atMs: nowMs, needed: load.needed }] };
}

function scaleUp({ max }: Autoscaling, { replicas, room, update }: Observation, load: Load): Partial<Decision> {
  if (replicas >= max) {
    const message = `The load is high, but skep.autoscale.max allows only ${plural(max, "replica")}.`;
    return { note: noteOf("warning", "at-maximum", message) };
  }
  if (update === "failed") {
    const message =
      "The load is high, but new replicas would use the spec of the failed update. Roll back, or update again.";
    return { note: noteOf("warning", "update-failed", message) };
  }
  if (room === 0)
    return { note: noteOf("warning", "no-room", "The load is high, but no node has capacity for more replicas.") };
  const next = Math.min(max, Math.ceil(load.needed), replicas + Math.min(room, Math.max(replicas, smallestStepMax)));
  const why = `${load.signal} is at ${percent(load.needed / replicas)} of its target`;
  return {
    replicas: next,
    note: noteOf("action", "scaled-up", `Scaled from ${replicas} to ${next} replicas: ${why}.`),
  };
}

function scaleDown(policy: Autoscaling, { nowMs, replicas }: Observation, history: History): Partial<Decision> {
  const peak = history.peaks[0]?.needed;
  if (peak === undefined || nowMs - history.sinceMs < policy.downAfterMs) return {};
  const next = Math.max(policy.min, Math.ceil(peak / headroom));
  if (next >= replicas) return {};
  const why = `the load has stayed at or below ${percent(peak / replicas)} of its target`;
  const message = `Scaled from ${replicas} to ${plural(next, "replica")}: ${why}.`;
  return { replicas: next, note: noteOf("action", "scaled-down", message) };
}

function missingSamples(seen: Observation, history: History): Note | undefined {
  const { nowMs, load, queryFailure } = seen;
  if (queryFailure !== undefined)
    return noteOf("warning", "query-failed", `The query returned no usable result: ${queryFailure}.`);
  if (load?.isComplete || nowMs - history.sinceMs < firstSamplesMs) return undefined;
  if (seen.isWarmingUp)
    return noteOf(
      "waiting",
      "warming-up",
      "Metrics from new tasks are ignored until skep.autoscale.warm-up has elapsed.",
    );
  return load === undefined
    ? noteOf("waiting", "no-samples", "Autoscaling is paused, because no running task has recent metrics.")
    : noteOf("waiting", "few-samples", "Scaling down is paused while a task is not running or has no recent metrics.");
}

function noteOf(kind: Note["kind"], reason: string, message: string): Note {
  return { feature: "autoscale", kind, reason, message };
}

function percent(share: number): string {
  return `${Math.ceil(100 * share)}%`;
}
