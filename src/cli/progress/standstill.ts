// Measures how long a wait has made no progress. The user is told why and, in the end, the wait is given up. Pure.
import type { Service, ServiceSpec } from "../../docker/index.js";
import type { Observation } from "./observe.js";

export interface Standstill {
  /** The most tasks that had reached their goal at any poll. */
  readonly best: number;
  /** Milliseconds since then in which no task was starting, either. */
  readonly ms: number;
  /** Monotonic time of the last poll. */
  readonly lookedAtMs: number;
  readonly isRollback: boolean;
}

/** A wait ends after this long without progress, plus the delays of the service itself. */
export const standstillMaxMs = 5 * 60_000;
/** After this long the user is told why. Later texts come at doubling intervals, and only for a new reason. */
export const explainAfterMs = 5000;

/** A pull, a start and a running job count as progress, because the engine or the user's program bounds them. */
export function standstillAfter(
  before: Standstill | undefined,
  seen: Observation,
  isRollback: boolean,
  nowMs: number,
): Standstill {
  const fresh = { best: seen.arrived, ms: 0, lookedAtMs: nowMs, isRollback };
  if (before === undefined || before.isRollback !== isRollback || seen.arrived > before.best) return fresh;
  const isMoving = seen.isConverged || seen.isUnderWay;
  return { ...before, ms: before.ms + (isMoving ? 0 : nowMs - before.lookedAtMs), lookedAtMs: nowMs };
}

export const standstillMaxOf = ({ Spec }: Service): number => standstillMaxMs + ownDelaysMs(Spec);

/** Between two tasks an update may pause, monitor the last task, and wait for the old one to stop. */
export function ownDelaysMs(Spec: ServiceSpec): number {
  const rollouts = [Spec.UpdateConfig, Spec.RollbackConfig].map(
    (config) => (config?.Delay ?? 0) + (config?.Monitor ?? 0),
  );
  const grace = Spec.TaskTemplate.ContainerSpec?.StopGracePeriod ?? 0;
  return (Math.max(...rollouts) + grace) / 1e6;
}
