// Stops a task's container with one stop signal, also if the daemon restarts during the grace period. Some programs take
// a second signal as the order to end at once.

import { type Clock, sleep } from "../../base/index.ts";
import type { StopOverride } from "../../gen/skep/v1/objects.ts";
import { stopGraceSeconds } from "../container/config.ts";
import type { LocalTask } from "./local-task.ts";
import { type Report } from "./step.ts";

/** The engine's grace period for a container without its own. */
export const graceDefaultSeconds = 10;
const pollMs = 500;
/** The engine gets this long after the grace period to kill the container. */
const killMarginMs = 2_000;

export type StopOptions = Pick<StopOverride, "signal" | "timeoutSeconds">;

/** Resolves when the container has ended and was inspected. */
export async function stopOnce(
  task: LocalTask,
  clock: Clock,
  signal: AbortSignal,
  options?: StopOptions,
): Promise<void> {
  const startedAt = startOf(task);
  const sidecars = task.stopSidecars?.(signal);
  if (sidecars) await sidecars;
  const graceSeconds = options?.timeoutSeconds ?? stopGraceSeconds(task.assignment);
  if (await endsByEarlierStop(task, graceSeconds, clock, signal)) return;
  // Stores when the signal was sent, so that a restarted daemon waits for the exit instead of sending another.
  const onSend = (): void => task.note({ stop: startedAt ? { startedAt, atMs: clock.now() } : undefined });
  try {
    const ownSignal = (options ?? task.assignment.stopOverride)?.signal;
    // A custom stop signal is sent with `kill`, and the grace period is awaited here. The engine's stop then has none.
    if (ownSignal) {
      onSend();
      await task.container.kill(ownSignal, signal);
      if (await endsByEarlierStop(task, graceSeconds, clock, signal)) return;
    }
    await task.container.stop(ownSignal ? 0 : graceSeconds, onSend, signal);
  } catch (error) {
    // The engine may not have sent the signal, so the next try must not wait.
    if (!signal.aborted) task.note({ stop: undefined });
    throw error;
  }
  await task.container.inspect(signal);
}

/** Stops the container, and then gives the task its last status. The run repeats a stop that failed. */
export async function endTask(task: LocalTask, report: Report, clock: Clock, signal: AbortSignal): Promise<void> {
  await stopOnce(task, clock, signal).catch(() => signal.throwIfAborted());
  task.report(report);
  task.wake.notify();
}

/**
 * Waits for the rest of a grace period that an earlier daemon began. A container that outlives it may never have got
 * the signal, so it needs a whole new stop.
 */
async function endsByEarlierStop(
  task: LocalTask,
  graceSeconds: number | undefined,
  clock: Clock,
  signal: AbortSignal,
): Promise<boolean> {
  const { stop } = task.memo;
  if (stop === undefined || stop.startedAt !== startOf(task)) return false;
  const graceMs = (graceSeconds ?? graceDefaultSeconds) * 1000;
  const endMs = clock.monotonic() + graceMs + killMarginMs - Math.max(0, clock.now() - stop.atMs);
  while (clock.monotonic() < endMs) {
    await sleep(clock, pollMs, signal);
    await task.container.inspect(signal);
    // The process that got the signal has ended.
    if (startOf(task) !== stop.startedAt) return true;
  }
  return false;
}

/** When the container's process began. Undefined: no process is known. */
export function startOf({ container: { observed } }: LocalTask): string | undefined {
  return "state" in observed && "startedAt" in observed.state ? observed.state.startedAt : undefined;
}
