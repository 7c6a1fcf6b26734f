// Reports statuses to the leader: the newest of each task, one report at a time, until it is acknowledged.
//
// A task's goal is RUNNING, or READY while its start is delayed. States before the goal wait up to 500 ms to share a
// report. So does the goal, while other starts are queued on the node, or other replicas are being started. A one-off
// task that is ready for its client is reported at once.

import type { Clock, Timer } from "../../base/index.ts";
import type { StatusReport, TaskStatusReport } from "../../gen/skep/v1/dispatcher.ts";
import { TaskStatusReport as TaskStatusReportCodec } from "../../gen/skep/v1/dispatcher.ts";
import { TaskState, type TaskStatus } from "../../gen/skep/v1/objects.ts";
import { awaitsClientMessage } from "../../model/index.ts";

/** The maximum number of statuses in one report: the leader writes as many in one transaction. */
const reportTasksMax = 500;
/** A message of a session has at most 64 kB, and the rest is room for its frame. */
const reportBytesMax = 60_000;
/**
 * A step on the way to the goal waits this long for the next one. Nobody acts on such a step, and a report costs the
 * leader as much as a hundred statuses in it.
 */
export const batchDelayMs = 500;

export type SendReport = (report: StatusReport) => void;

export class Reporter {
  readonly #clock: Clock | undefined;
  /** All statuses of this node. A new session reports them all, because the leader's data may be older. */
  readonly #statuses = new Map<string, TaskStatus>();
  readonly #pending = new Set<string>();
  #send: SendReport | undefined;
  #sequence = 0;
  #level: number | undefined;
  #isInFlight = false;
  #isScheduled = false;
  /** Runs while only steps on the way to a goal wait to be reported. */
  #batchTimer: Timer | undefined;
  /** Whether a status waits that must be reported at once. */
  #isUrgent = false;

  /** Without a clock the statuses of each turn are sent at once. */
  constructor(clock?: Clock) {
    this.#clock = clock;
  }

  /** no session → session: all known statuses are reported again. */
  attach(send: SendReport): void {
    this.#send = send;
    this.#isInFlight = false;
    for (const taskId of this.#statuses.keys()) this.#pending.add(taskId);
    this.#schedule();
  }

  /** session → no session: the report under way counts as not sent. */
  detach(): void {
    this.#send = undefined;
  }

  /** `isMoreToCome`: other tasks are about to run. Then the goal also waits, to share a report with them. */
  report(taskId: string, status: TaskStatus, isMoreToCome = false, desiredState?: TaskState): void {
    this.#statuses.set(taskId, status);
    this.#pending.add(taskId);
    // A stop-first replacement stops the old task when the delayed one is READY.
    const goal = desiredState === TaskState.READY ? TaskState.READY : TaskState.RUNNING;
    const mayWait = status.state < goal || (status.state === goal && isMoreToCome);
    const isAwaited = status.message === awaitsClientMessage;
    if (mayWait && !isAwaited && this.#clock) return this.#scheduleDelayed(this.#clock);
    this.#isUrgent = true;
    this.#schedule();
  }

  /**
   * Takes the version of the swarm's stored format. When it rises, the containers' statuses are reported again, because
   * the store has left out their newer fields so far.
   */
  setLevel(level: number): void {
    const hasRisen = level > (this.#level ?? level);
    this.#level = level;
    if (!hasRisen) return;
    for (const [taskId, status] of this.#statuses) if (status.container) this.report(taskId, status);
  }

  /** Stops reporting a task that is gone. */
  forget(taskId: string): void {
    this.#statuses.delete(taskId);
    this.#pending.delete(taskId);
  }

  /** Notes that the leader has committed report `number`. */
  acknowledge(number: number): void {
    if (number !== this.#sequence) return;
    this.#isInFlight = false;
    if (this.#isUrgent || !this.#batchTimer) this.#flush();
  }

  /** Puts all statuses of the same turn of the event loop into one report. */
  #schedule(): void {
    if (this.#isScheduled || !this.#send) return;
    this.#isScheduled = true;
    queueMicrotask(() => {
      this.#isScheduled = false;
      this.#flush();
    });
  }

  #scheduleDelayed(clock: Clock): void {
    this.#batchTimer ??= clock.after(batchDelayMs, () => {
      this.#batchTimer = undefined;
      this.#schedule();
    });
  }

  #flush(): void {
    if (!this.#send || this.#isInFlight || this.#pending.size === 0) return;
    this.#isInFlight = true;
    this.#sequence += 1;
    this.#batchTimer?.cancel();
    this.#batchTimer = undefined;
    this.#send({ number: this.#sequence, tasks: this.#takeBatch() });
    this.#isUrgent = this.#pending.size > 0;
  }

  #takeBatch(): TaskStatusReport[] {
    const tasks: TaskStatusReport[] = [];
    let bytesTotal = 0;
    for (const taskId of this.#pending) {
      const status = this.#statuses.get(taskId);
      if (!status) continue;
      const report = { taskId, status };
      bytesTotal += TaskStatusReportCodec.encode(report).finish().length;
      if (tasks.length >= reportTasksMax || (tasks.length > 0 && bytesTotal > reportBytesMax)) break;
      tasks.push(report);
      this.#pending.delete(taskId);
    }
    return tasks;
  }
}
