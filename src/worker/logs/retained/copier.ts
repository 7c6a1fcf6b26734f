// Copies the log of each container that has stopped for good, in the background.
//
// - A copy gets a gap when it is queued, and its last step removes that. So one that never ends shows as incomplete.
// - A container that a later task takes over is copied when that task ends.
// - A deploy removes only containers that stopped long ago. Any other removal waits for the copy, but not for long.
//   An open stream outlives its container, so only a copy that has no line yet makes it wait longer.

import { type Clock, isKind, settledWithin, sleep, Wake, within } from "../../../base/index.ts";
import type { Container, Engine } from "../../../engine/index.ts";
import type { LogLine } from "../../../gen/skep/v1/logs.ts";
import { taskIdOf } from "../../container/names.ts";
import { Semaphore } from "../../tasks/semaphore.ts";
import { isRunning } from "../../tasks/step.ts";
import type { RetainedFiles } from "./files.ts";
import { beginningOf, type ContainerLog, linesAndRotation } from "./rotation.ts";
import { blockBytes, bytesOfLine, isOpen, type Origin, type Segment } from "./segment.ts";

/** The time that the removal of a container waits for the copy of its log. */
const removalWaitMs = 5_000;
/** The time that the removal of a container waits for a busy node to begin that copy. */
const openWaitMs = 60_000;
/** @limit Logs and dashboards: retained lines of one container */
const linesMax = 1_000_000;
const copyTimeoutMs = 600_000;
/** Each removal starts its copy at once, up to this number. Other copies run one at a time. */
const copiesMax = 16;
/** The pause after each block, unless a removal waits. The new tasks of a deploy need the processor more. */
const pauseMs = 10;
/** Each container that has yet to print its first line takes a connection, and other work needs the engine too. */
const watchesMax = 256;
const pollMs = 5_000;
const retryMs = 60_000;

export interface EndedTask extends Origin {
  readonly endedMs: number;
  /** Whether the container may run again as another task's. */
  readonly mayRunAgain?: () => boolean;
}

export class LogCopier {
  readonly #files: RetainedFiles;
  readonly #engine: Engine;
  readonly #clock: Clock;
  /** By the ID of the task. The times are monotonic. */
  readonly #pending = new Map<string, { readonly task: EndedTask; dueMs: number }>();
  readonly #copies = new Map<string, Promise<void>>();
  /** The IDs of the tasks whose copy has no line yet. */
  readonly #unopened = new Set<string>();
  readonly #slots = new Semaphore(() => copiesMax);
  readonly #watches = new Semaphore(() => watchesMax);
  readonly wake = new Wake();
  #waitingRemovals = 0;

  constructor(files: RetainedFiles, { engine, clock }: { engine: Engine; clock: Clock }) {
    this.#files = files;
    this.#engine = engine;
    this.#clock = clock;
  }

  /**
   * Stores when a running container's log began, so that a later copy can tell whether the engine has rotated lines
   * away. It is stored as a *gap*, a record of missing lines, that has no end and so covers nothing. Never rejects.
   */
  async started(origin: Origin, container: Container, signal: AbortSignal): Promise<void> {
    if (!this.#files.isOn || (await this.#files.beganMsOf(container.id))) return;
    const watch = () => beginningOf(this.#engine, container, this.#clock.now(), signal);
    const fromMs = await this.#watches.run(0, watch, signal).catch(() => undefined);
    if (fromMs) await this.#files.addGap({ ...origin, taskId: "" }, fromMs, 0, "rotated");
  }

  /** Queues a copy. It also waits while retention is off. */
  ended(task: EndedTask): void {
    this.#pending.set(task.taskId, { task, dueMs: 0 });
    if (this.#files.isOn) this.#markQueued(task).catch(() => undefined);
    this.wake.notify();
  }

  /** The task and its container are gone. A queued copy still has to record its gap. */
  released(taskId: string): void {
    if (!this.#files.isOn) this.#pending.delete(taskId);
  }

  /** Never rejects. */
  async beforeRemoval(task: EndedTask, signal: AbortSignal): Promise<void> {
    if (!this.#files.isOn) return;
    this.#waitingRemovals += 1;
    const copy = this.#start(task, signal);
    const untilMs = this.#clock.monotonic() + openWaitMs;
    do await settledWithin(this.#clock, removalWaitMs, copy);
    while (this.#unopened.has(task.taskId) && this.#clock.monotonic() < untilMs);
    this.#waitingRemovals -= 1;
    this.wake.notify();
  }

  /** Rejects only with the signal's reason. */
  async run(signal: AbortSignal): Promise<void> {
    for (;;) {
      for (const { task, dueMs } of this.#pending.values())
        if (this.#files.isOn && dueMs <= this.#clock.monotonic() && !task.mayRunAgain?.())
          await this.#start(task, signal);
      if (this.#files.isOn && this.#pending.size > 0) await this.wake.waitAtMost(this.#clock, pollMs, signal);
      else await this.wake.wait(signal);
    }
  }

  /** Never rejects. */
  #start(task: EndedTask, signal: AbortSignal): Promise<void> {
    const { taskId } = task;
    const copy = () => within(this.#clock, copyTimeoutMs, (limited) => this.#copy(task, limited), signal);
    return this.#copies.getOrInsertComputed(taskId, async () => {
      this.#unopened.add(taskId);
      // An engine that cannot read this log never will.
      const isFinal = (error: unknown) => isKind(error, "Unknown") || isKind(error, "DeadlineExceeded");
      const isDone = await this.#markQueued(task)
        .then((isNeeded) => !isNeeded || this.#slots.run(0, copy, signal))
        .catch((error: unknown) => isFinal(error) && this.#giveUp(task));
      this.#copies.delete(taskId);
      this.#unopened.delete(taskId);
      if (isDone) this.#pending.delete(taskId);
      else this.#pending.set(taskId, { task, dueMs: this.#clock.monotonic() + retryMs });
    });
  }

  /** Stores the gap, unless this task or a later one of its container has had its copy. Returns whether one is due. */
  async #markQueued(task: EndedTask): Promise<boolean> {
    const stored = (await this.#files.list()).filter(({ source }) => source === task.source);
    if (stored.some((each) => isQueued(each, task))) return true;
    // An entry with `loss` is a gap, and one without is a file of lines. `uncopied` is a copy that was given up.
    const isCopied = stored.some(({ taskId, toMs, loss }) => taskId === task.taskId || (!loss && toMs > task.endedMs));
    if (isCopied && !stored.some(({ loss }) => loss === "uncopied")) return false;
    await this.#files.addGap(task, 0, task.endedMs, "queued");
    return true;
  }

  async #giveUp(task: EndedTask): Promise<true> {
    const gap = { ...task, fromMs: 0, toMs: task.endedMs, loss: "uncopied" } as const;
    await this.#files.replace((each) => each.source === task.source && isOpen(each), gap);
    return true;
  }

  /** Returns false if it must be tried again. */
  async #copy(task: EndedTask, signal: AbortSignal): Promise<boolean> {
    const container = await this.#engine.inspect(task.source, signal);
    if (!container) return this.#giveUp(task);
    // False if a later task has taken the container over. That task's copy will have these lines too.
    const isOwn = taskIdOf(container) === task.taskId;
    if (isOwn && (isRunning(container) || !this.#files.hasSpace)) return false;
    if (isOwn) {
      const beganMs = await this.#files.beganMsOf(task.source);
      // Deletes what earlier copies of this container have left. `replace` deletes the files and gaps that match.
      await this.#files.replace((each) => each.source === task.source && !isQueued(each, task));
      await this.#copyLines(task, { ...container, beganMs }, signal);
    }
    await this.#files.replace((each) => isQueued(each, task));
    return true;
  }

  async #copyLines(task: EndedTask, log: ContainerLog, signal: AbortSignal): Promise<void> {
    const options = { follow: false, details: true, tail: linesMax };
    const block: LogLine[] = [];
    let bytes = 0;
    let count = 0;
    let firstMs = 0;
    try {
      for await (const read of linesAndRotation(this.#engine, log, options, task.endedMs, signal)) {
        if ("fromMs" in read) {
          await this.#files.addGap(task, read.fromMs, read.toMs, "rotated");
          continue;
        }
        if (count++ === 0) firstMs = Date.parse(read.timestamp) || task.endedMs;
        this.#unopened.delete(task.taskId);
        block.push(read);
        bytes += bytesOfLine(read);
        if (bytes < blockBytes) continue;
        bytes = 0;
        await this.#files.append(task, block.splice(0), task.endedMs);
        if (!this.#files.isOn) return;
        if (this.#waitingRemovals === 0) await sleep(this.#clock, pauseMs, signal);
      }
    } finally {
      // A log that is corrupt in the engine keeps its lines before the damage.
      if (block.length > 0) await this.#files.append(task, block, task.endedMs);
    }
    // An empty log gets a file too, which records that it was copied.
    if (count === 0) await this.#files.append(task, [], task.endedMs);
    if (count >= linesMax) await this.#files.addGap(task, 0, firstMs, "length");
  }
}

const isQueued = ({ loss, taskId }: Segment, task: EndedTask): boolean => loss === "queued" && taskId === task.taskId;
