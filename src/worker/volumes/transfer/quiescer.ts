// Pauses or stops the containers that write a volume while a backup reads it. The node does this alone and replaces no
// task, so the tasks keep their place and their resources if the client, the leader or the daemon dies.

import {
  childController,
  type Histogram,
  isKind,
  type Metrics,
  mapAtMost,
  messageOf,
  orAborted,
  SwarmError,
  sleep,
} from "../../../base/index.ts";
import type { Container, ContainerSummary, EngineVolume } from "../../../engine/index.ts";
import { Quiesce, type TransferOrder, type TransferResult } from "../../../gen/skep/v1/transfer.ts";
import { isWithin, longPauseError, pauseMsMax } from "../../../model/index.ts";
import { taskIdOf } from "../../container/names.ts";
import type { EngineModules } from "../../engine-modules.ts";
import { Semaphore } from "../../tasks/semaphore.ts";
import type { QuiescedVolumes, QuiescibleTask } from "../quiesced.ts";
import type { VolumeFiles } from "./files.ts";
import type { PauseGuard } from "./pause-guard.ts";
import { withTrueStates } from "./true-states.ts";

const pollMs = 100;
/** The kernel cannot freeze a process that waits for the disk. */
const freezeTriesMax = 5;
/** The daemon ends a pause itself if it can, so the guard acts a little later. */
const guardMarginMs = 500;
/**
 * The time that a backup waits for a starting container or a running health check before pausing it. The engine ends
 * the start period of a container that it pauses, so a backup waits for the first healthy check.
 */
const startingMsMax = 60_000;
/** @limit Backups: longest interval of a healthcheck that the restore points of a pool wait for */
const checkIntervalMsMax = 5 * 60_000;
/** The time that a pause waits for a command to start in one of its containers. */
const commandStartMsMax = 3_000;
/** The time that a pause may need to begin. */
const checkMarginMs = 2_000;
/** @limit Volumes: timeout for a task that a backup stopped to be running and healthy again */
const comebackMsMax = 4 * 60_000;
/** With less free space, the engine may be unable to start a container again. So a backup pauses it instead. */
const startBytesMin = 4 * 1024 * 1024;
/** @limit Volumes: time that a backup pauses a task instead of stopping it when the disk is full */
const fullDiskPauseMsMax = 60 * 60_000;

export interface QuiescerModules extends EngineModules {
  readonly metrics: Metrics;
  readonly quiesced: QuiescedVolumes;
  readonly pauseGuard: PauseGuard;
  readonly volumeFiles?: Pick<VolumeFiles, "freeBytes"> | undefined;
}

/** They share one pause. */
type Volumes = readonly Pick<EngineVolume, "name" | "mountpoint">[];
type Work<T> = (signal: AbortSignal) => Promise<T>;
export type QuiesceOutcome = Pick<TransferResult, "quiescedMs" | "notResumed"> & {
  readonly isPausedForSpace?: boolean;
  readonly isHeld?: boolean;
};
/** With `holdMs`, a pause outlasts its work, until `release` of the transfer or for that long. */
export type PauseHold = Pick<TransferOrder, "moveId" | "holdMs">;
type Quiesced<T> = QuiesceOutcome & { readonly value: T };

export class Quiescer {
  readonly #modules: QuiescerModules;
  /** A container may write to two volumes, and the end of one pause would spoil the other. */
  readonly #pauses = new Semaphore(() => 1);
  readonly #seconds: Histogram;
  /** The pauses that have outlasted their work, by transfer. `end` returns what went wrong, or "". */
  readonly #held = new Map<string, { readonly ids: readonly string[]; end(): Promise<string> }>();

  constructor(modules: QuiescerModules) {
    this.#modules = modules;
    const help = "How long a backup paused or stopped the writers of a volume.";
    this.#seconds = modules.metrics.histogram("skep_volume_quiesced_seconds", help, ["how"]);
  }

  /** @throws DeadlineExceeded if a pause cannot keep its bound, Aborted if a writer ran meanwhile */
  async run<T>(
    volumes: Volumes,
    how: Quiesce,
    work: Work<T>,
    signal: AbortSignal,
    hold?: PauseHold,
  ): Promise<Quiesced<T>> {
    if (how === Quiesce.NONE) return { value: await work(signal), quiescedMs: 0, notResumed: "" };
    if (how === Quiesce.STOP && (await this.#hasRoomToStart(signal))) return this.#stopped(volumes, work, signal);
    const isPausedForSpace = how === Quiesce.STOP;
    const paused = (): Promise<Quiesced<T>> =>
      this.#paused(volumes, work, isPausedForSpace ? fullDiskPauseMsMax : pauseMsMax, signal, hold);
    return {
      ...(await this.#pauses.run(0, () => this.#whileClosed(volumes, paused, signal), signal)),
      isPausedForSpace,
    };
  }

  /** Ends the transfer's held pause. Returns what went wrong, or "". */
  async release(moveId: string): Promise<string> {
    return (await this.#held.get(moveId)?.end()) ?? "";
  }

  /** Whether a pause would begin without waiting for a writer's start or another backup, and would starve no healthcheck. */
  async canPause(volumes: Volumes, signal: AbortSignal): Promise<boolean> {
    const { engine, quiesced } = this.#modules;
    if (this.#tasksOf(volumes).some((task) => task.isStarting || quiesced.blockerOf(task))) return false;
    const found = await Promise.all((await this.#writers(volumes, signal)).map(({ id }) => engine.inspect(id, signal)));
    const isStarting = found.some((each) => each?.state.kind === "running" && each.state.health === "starting");
    return !isStarting && !found.some((each) => this.#awaitsCheck(each));
  }

  /** Whether the container has had no healthcheck since its last pause, and may still get one. */
  #awaitsCheck(container: Container | undefined): boolean {
    const check = this.#nextCheck(container);
    if (!check?.followsPause || check.intervalMs > checkIntervalMsMax) return false;
    // The wait also ends if the check hangs, or if the clock is set back.
    return Math.abs(this.#modules.clock.now() - check.atMs) < check.intervalMs + startingMsMax;
  }

  /**
   * Whether a healthcheck runs, or is about to. If a pause meets the start or the end of a check, Engine 20.10 resumes
   * the container only when that check has timed out.
   */
  #isNearCheck(container: Container | undefined): boolean {
    const check = this.#nextCheck(container);
    return !!check && this.#modules.clock.now() >= check.atMs - Math.min(checkMarginMs, check.intervalMs / 2);
  }

  /** The engine begins a whole new interval after each check, and also after each pause. */
  #nextCheck(container: Container | undefined) {
    if (container?.state.kind !== "running" || container.lastCheck === undefined) return undefined;
    const { endMs, intervalMs } = container.lastCheck;
    const pause = this.#modules.quiesced.lastPause(container.id);
    const resumedMs = pause?.isOver ? pause.atMs : 0;
    return { atMs: Math.max(endMs, resumedMs) + intervalMs, intervalMs, followsPause: resumedMs >= endMs };
  }

  async #hasRoomToStart(signal: AbortSignal): Promise<boolean> {
    const { engine, volumeFiles } = this.#modules;
    const freeBytes = await volumeFiles?.freeBytes((await engine.info(signal)).dataRoot ?? "");
    return freeBytes === undefined || freeBytes >= startBytesMin;
  }

  /** Runs `work` while no task may start on these volumes, once the starts under way have ended. */
  async #whileClosed<T>(volumes: Volumes, work: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const { quiesced, clock } = this.#modules;
    const closed: string[] = [];
    try {
      for (const { name } of volumes) {
        quiesced.close(name);
        closed.push(name);
      }
      while (this.#tasksOf(volumes).some(({ isStarting }) => isStarting)) await sleep(clock, pollMs, signal);
      return await work();
    } finally {
      for (const name of closed) quiesced.open(name);
    }
  }

  /** Runs the work while the writers are paused. A container that a user has paused stays paused. */
  async #paused<T>(
    volumes: Volumes,
    work: Work<T>,
    boundMs: number,
    signal: AbortSignal,
    hold?: PauseHold,
  ): Promise<Quiesced<T>> {
    const { clock, pauseGuard, quiesced } = this.#modules;
    const writers = await this.#settledWriters(volumes, signal);
    const ids = writers.filter(({ state }) => state === "running").map(({ id }) => id);
    if (ids.length === 0)
      return { value: await this.#whileStill(volumes, writers, work, signal), quiescedMs: 0, notResumed: "" };
    // The guard unpauses the containers after this time, even if the daemon dies or hangs.
    const guard = await pauseGuard.arm(ids, boundMs + guardMarginMs);
    const bounded = childController(signal);
    const startedMs = clock.monotonic();
    const tooLong = longPauseError("the copy needs", boundMs);
    const timer = clock.after(boundMs, () => bounded.abort(tooLong));
    const outcome = { quiescedMs: 0, notResumed: "" };
    const resume = async (): Promise<string> => {
      const atMs = clock.now();
      const notResumed = await this.#resume(ids);
      quiesced.notePause(ids, { atMs, isOver: true });
      outcome.quiescedMs = this.#record(volumes, "paused", startedMs);
      if (notResumed === "") await guard.disarm();
      else guard.fire();
      return notResumed;
    };
    const isStartingCommand = () => quiesced.startingCommands.values().some((each) => ids.includes(each.containerId));
    let isHeld = false;
    let value: T;
    let working: Promise<T> | undefined;
    try {
      quiesced.notePause(ids, { atMs: Number.POSITIVE_INFINITY, isOver: false });
      while (isStartingCommand() && clock.monotonic() < startedMs + commandStartMsMax)
        await sleep(clock, pollMs / 5, bounded.signal);
      await mapAtMost(ids, ids.length, (id) => this.#pause(id, bounded.signal));
      bounded.signal.throwIfAborted();
      working = this.#whileStill(volumes, writers, work, bounded.signal);
      // A killed program that waits for a busy disk ends late, so the writers resume first.
      value = await orAborted(working, bounded.signal);
      outcome.quiescedMs = Math.ceil(clock.monotonic() - startedMs);
      const holdMs = Math.min(hold?.holdMs ?? 0, boundMs - outcome.quiescedMs);
      isHeld = hold !== undefined && holdMs > 0;
      if (hold && isHeld) this.#hold(hold.moveId, ids, holdMs, resume);
    } catch (error) {
      throw bounded.signal.aborted ? bounded.signal.reason : error;
    } finally {
      timer.cancel();
      bounded.abort();
      if (!isHeld) outcome.notResumed = await resume();
      await working?.catch(() => undefined);
    }
    return { value, ...outcome, ...(isHeld && { isHeld }) };
  }

  #hold(moveId: string, ids: readonly string[], holdMs: number, resume: () => Promise<string>): void {
    let ending: Promise<string> | undefined;
    const end = (): Promise<string> => {
      timer.cancel();
      return (ending ??= resume()
        .catch(messageOf)
        .finally(() => this.#held.delete(moveId)));
    };
    const timer = this.#modules.clock.after(holdMs, () => void end());
    this.#held.set(moveId, { ids, end });
  }

  /** Waits until the writers can be paused: none is still starting, near a health check, or in another held pause. */
  async #settledWriters(volumes: Volumes, signal: AbortSignal): Promise<readonly ContainerSummary[]> {
    const { engine, clock } = this.#modules;
    for (const endMs = clock.monotonic() + startingMsMax; ; await sleep(clock, 2 * pollMs, signal)) {
      const held = [...this.#held.values()].flatMap(({ ids }) => ids);
      const writers = await this.#writers(volumes, signal);
      // They would pass for containers that a user has paused, and then resume during the work.
      if (writers.some(({ id }) => held.includes(id))) continue;
      const found = await Promise.all(writers.map(({ id }) => engine.inspect(id, signal)));
      const starting = found.find((each) => each?.state.kind === "running" && each.state.health === "starting");
      const isLate = clock.monotonic() >= endMs;
      if (starting === undefined && (isLate || !found.some((each) => this.#isNearCheck(each)))) return writers;
      if (starting && isLate)
        throw new SwarmError("DeadlineExceeded", `container ${starting.name} is still starting, and cannot be paused`);
    }
  }

  /** Pauses a container. The call is never cut short, or the engine would pause the container after its resume. */
  async #pause(id: string, signal: AbortSignal): Promise<void> {
    const { engine, clock } = this.#modules;
    for (let count = 1; ; count++) {
      signal.throwIfAborted();
      try {
        return await engine.pause(id, new AbortController().signal);
      } catch (error) {
        const text = messageOf(error);
        if (isKind(error, "NotFound") || /is not running|already paused/.test(text)) return;
        if (!text.includes("unable to freeze")) throw error;
        if (count >= freezeTriesMax) throw new SwarmError("DeadlineExceeded", text);
      }
      await sleep(clock, pollMs, signal);
    }
  }

  /** Returns what went wrong, or "". */
  async #resume(ids: readonly string[]): Promise<string> {
    const { signal } = new AbortController();
    const ends = await Promise.allSettled(ids.map((id) => this.#modules.engine.unpause(id, signal)));
    const failed = ends.find((end) => end.status === "rejected");
    return failed ? `a container may still be paused: ${messageOf(failed.reason)}` : "";
  }

  async #stopped<T>(volumes: Volumes, work: Work<T>, signal: AbortSignal): Promise<Quiesced<T>> {
    const { quiesced, clock } = this.#modules;
    let tasks: readonly QuiescibleTask[] = [];
    let startedMs = 0;
    const whileStopped = async (): Promise<T> => {
      tasks = await this.#stoppableTasks(volumes, signal);
      startedMs = clock.monotonic();
      for (const { name } of volumes) quiesced.stop(name);
      while ((await this.#stoppableTasks(volumes, signal)).length > 0) await sleep(clock, 2 * pollMs, signal);
      return this.#whileStill(volumes, [], work, signal);
    };
    const value = await this.#whileClosed(volumes, whileStopped, signal);
    if (tasks.length === 0) return { value, quiescedMs: 0, notResumed: "" };
    const notResumed = await this.#awaitComeback(tasks, signal);
    return { value, notResumed, quiescedMs: this.#record(volumes, "stopped", startedMs) };
  }

  /** The tasks of the running writers. Throws if a writer could not start again as it was. */
  async #stoppableTasks(volumes: Volumes, signal: AbortSignal): Promise<readonly QuiescibleTask[]> {
    const writers = await this.#writers(volumes, signal);
    const tasks = this.#tasksOf(volumes);
    return writers.map(({ name, labels }) => {
      const task = tasks.find(({ id }) => id === taskIdOf({ name, labels }));
      if (task && !task.isJob) return task;
      const text = task
        ? `the job ${name} writes to volume ${namesOf(volumes)}, and stopping it would run it twice: wait for it to finish`
        : `container ${name} is using volume ${namesOf(volumes)}: stop it first`;
      throw new SwarmError("FailedPrecondition", text);
    });
  }

  /** Returns what went wrong, or "". */
  async #awaitComeback(tasks: readonly QuiescibleTask[], signal: AbortSignal): Promise<string> {
    const { clock } = this.#modules;
    for (const endMs = clock.monotonic() + comebackMsMax; ; await sleep(clock, pollMs, signal)) {
      for (const { id, comeback } of tasks) {
        if (typeof comeback === "object") return `task ${id} failed to restart: ${comeback.failure}`;
      }
      const pending = tasks.find(({ comeback }) => comeback === "pending");
      if (pending === undefined) return "";
      if (clock.monotonic() >= endMs)
        return `task ${pending.id} did not restart within ${comebackMsMax / 60_000} minutes`;
    }
  }

  /** The work counts only if no container but the `paused` ones could write at its end, and these were still paused. */
  async #whileStill<T>(
    volumes: Volumes,
    paused: readonly ContainerSummary[],
    work: Work<T>,
    signal: AbortSignal,
  ): Promise<T> {
    const value = await work(signal);
    const now = await this.#writers(volumes, signal);
    const active =
      now.find(({ id, state }) => state !== "paused" || !paused.some((each) => each.id === id)) ??
      paused.find(({ id }) => !now.some((each) => each.id === id));
    if (active)
      throw new SwarmError("Aborted", `container ${active.name} used volume ${namesOf(volumes)} during the copy`);
    return value;
  }

  #tasksOf(volumes: Volumes): readonly QuiescibleTask[] {
    return volumes.flatMap(({ name }) => this.#modules.quiesced.writersOf(name));
  }

  /** Includes the containers that bind the volume's directory, or a directory in it. */
  async #writers(volumes: Volumes, signal: AbortSignal): Promise<readonly ContainerSummary[]> {
    const isVolume = (source: string): boolean =>
      volumes.some(
        ({ name, mountpoint }) => isWithin(source, name) || (mountpoint !== "" && isWithin(source, mountpoint)),
      );
    const { engine } = this.#modules;
    const mounting = (await engine.list({}, signal)).filter(({ writable }) => writable.some(isVolume));
    const found = await withTrueStates(mounting, engine, signal);
    return found.filter(({ state }) => ["running", "paused", "restarting"].includes(state));
  }

  #record(volumes: Volumes, how: "paused" | "stopped", startedMs: number): number {
    const { clock, log } = this.#modules;
    const durationMs = Math.max(1, Math.round(clock.monotonic() - startedMs));
    this.#seconds.observe(durationMs / 1000, { how });
    log.info("volume was quiesced for a backup", { volume: namesOf(volumes), how, durationMs });
    return durationMs;
  }
}

function namesOf(volumes: Volumes): string {
  return volumes.map(({ name }) => name).join(", ");
}
