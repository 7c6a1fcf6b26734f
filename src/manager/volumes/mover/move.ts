// The steps of moving volumes to another node: prepare the target, copy while the tasks run, stop them, copy the rest,
// and record the target as the *home*, the node that has the data.

import { childController, isKind, messageOf, SwarmError, sleep, wallTime } from "../../../base/index.ts";
import { NodeState } from "../../../gen/skep/v1/objects.ts";
import type { Standby } from "../../../gen/skep/v1/standby.ts";
import { MovePhase, type VolumeMove } from "../../../gen/skep/v1/volume.ts";
import {
  type CopyProgress,
  isBindDirectory,
  loginAuthFor,
  mayStartEmpty,
  type NodeVolumes,
  type VolumeCopier,
} from "../../../model/index.ts";
import { type LoopModules, nodeNameById, type Transaction, type View } from "../../../store/index.ts";
import { type Promoted, recordPromotion } from "../promotion/index.ts";
import { mayHaveRun, runningSlots } from "./arrival.ts";
import { consentBlocker, outermost } from "./directories.ts";
import { askForMoves } from "./facts.ts";
import { groupToMove, mustLeave } from "./group.ts";
import { beginSwitch, dropMove, failMove, finishMove, volumesOfMove } from "./rows.ts";
import { refreshStandby, type StandbyMoveModules, standbyOfAll, switchToStandby } from "./standby.ts";
import { waitForTasksStopped } from "./stopped.ts";
import { blockerTo, needingRoom, pathBlocker } from "./target.ts";

/** How long a node may be away before the move fails. It covers an election, and the restart of a daemon. */
const unavailableMaxMs = 10_000;
/** @limit Volumes: time that a node can be down during a move, while the tasks are still running */
const downMaxMs = 2 * 60_000;
/** @limit Volumes: time that a node can be down during the final pass of a move */
const switchDownMaxMs = 15_000;
/** The most node outages that one move tolerates. */
const outagesMax = 20;
const retryMs = 500;
/** A pass that took longer is repeated before the tasks stop, because they wrote much meanwhile. */
const shortPassMs = 5_000;
/** The most copy passes before a move stops the tasks. */
const passesMax = 4;

export interface MoveModules extends Omit<LoopModules, "metrics">, StandbyMoveModules {
  readonly copier: VolumeCopier;
  readonly volumes: Pick<NodeVolumes, "list">;
}

export type MoveResult = "moved" | "failed" | "dropped";

export class Move {
  readonly id: string;
  readonly from: string;
  readonly #move: VolumeMove;
  readonly #names: readonly string[];
  /** The names that are copied. A directory inside another one is left out, because it travels with that one. */
  readonly #copied: readonly string[];
  readonly #modules: MoveModules;
  readonly #signal: AbortSignal;
  /** Ends the copying, but not the writes and the cleaning up that follow. */
  readonly #copying: AbortController;
  readonly #progress = new Map<string, CopyProgress>();
  /** The volumes whose finished copy already has the volume's name on the target, which is called *installing* it. */
  readonly #installed = new Set<string>();
  /** The named volumes of which the target may have a copy before the last pass. */
  #present: ReadonlySet<string> = new Set();
  /** The target's copy of the pool. Undefined: all data is copied file by file. */
  #standby: Standby | undefined;
  #promoted: Promoted | undefined;
  #isPreparing = false;
  /** Whether this leader, or one before it, may have begun the last pass. */
  #mayHaveInstalled: boolean;
  /** How often the source or the target went down, and since when one of them is down now. */
  #outages = 0;
  #downSinceMs: number | undefined;

  /** `signal` ends with the leadership. */
  constructor(move: VolumeMove, modules: MoveModules, signal: AbortSignal) {
    const volumes = volumesOfMove(modules.store, move.id);
    this.id = move.id;
    this.from = volumes[0]?.home ?? "";
    this.#names = volumes.map(({ id }) => id);
    this.#copied = outermost(volumes).map(({ id }) => id);
    const standby = standbyOfAll(modules.store, volumes);
    this.#standby = standby?.nodeId === move.to ? standby : undefined;
    this.#move = move;
    this.#mayHaveInstalled = move.phase === MovePhase.SWITCHING;
    this.#modules = modules;
    this.#signal = signal;
    this.#copying = childController(signal);
  }

  /** The bytes of the current pass, over all volumes. */
  get progress(): CopyProgress {
    const all = [...this.#progress.values()];
    return {
      doneBytes: all.reduce((sum, { doneBytes }) => sum + doneBytes, 0),
      totalBytes: all.reduce((sum, { totalBytes }) => sum + totalBytes, 0),
    };
  }

  /** Rejects only if the outcome could not be written. The move is then still in the rows. */
  async run(): Promise<MoveResult> {
    const { log, store } = this.#modules;
    const { from, to } = { from: nodeNameById(store, this.from), to: nodeNameById(store, this.#move.to) };
    const facts = { volumes: this.#names.join(", "), from, to };
    log.info("volume move started", facts);
    const error = await this.#copyAll().then(
      () => undefined,
      (cause: unknown) => ({ cause }),
    );
    this.#copying.abort(new Error("the move ended"));
    if (error && this.#mayHaveInstalled) await this.#findInstalled();
    this.#signal.throwIfAborted();
    const result = await this.#modules.writer.update((tx) => this.#end(tx, error));
    if (result === "moved") {
      log.info("volume moved", facts);
      return result;
    }
    // @log The data is unchanged on its old node.
    if (result === "failed") log.warn("volume move failed", { ...facts, error: messageOf(error?.cause) });
    else log.info("volume move abandoned", facts);
    for (const volume of this.#copied) await this.#modules.copier.discard(this.#order(volume), this.#signal);
    return result;
  }

  /**
   * Asks the target, because an installation's response may be lost, or may have gone to an earlier leader. A copy that
   * the row does not list would later count as one with writes of its own. A silent target may have them all.
   */
  async #findInstalled(): Promise<void> {
    const names = this.#copied.filter((name) => !isBindDirectory(name));
    if (names.length === 0) return;
    const [answer] = await this.#modules.volumes.list({ names, nodeIds: [this.#move.to] });
    // No container has used a copy of this move.
    const found = answer?.copies?.flatMap(({ name, containers }) => (containers.length === 0 ? name : []));
    for (const name of found ?? names) this.#installed.add(name);
  }

  /** Ends the copying early if the rows say that it is useless. */
  review(): void {
    const { store } = this.#modules;
    const reason = this.#isNeeded(store) ? this.#lastingOutage() : "the move is no longer needed";
    if (reason !== undefined) this.#copying.abort(new SwarmError("Aborted", reason));
  }

  /** Notes whether a node is down. Returns the reason to give up, once the move has waited long enough for it. */
  #lastingOutage(): string | undefined {
    const { store, clock } = this.#modules;
    const lost = this.#lostNode(store);
    if (lost !== undefined && this.#downSinceMs === undefined) this.#outages += 1;
    this.#downSinceMs = lost === undefined ? undefined : (this.#downSinceMs ?? clock.monotonic());
    if (this.#downSinceMs === undefined) return undefined;
    const isRemoved = [this.from, this.#move.to].some((id) => store.table("node").get(id) === undefined);
    const isSwitching = volumesOfMove(store, this.id)[0]?.move?.phase === MovePhase.SWITCHING;
    const isLate = clock.monotonic() - this.#downSinceMs >= (isSwitching ? switchDownMaxMs : downMaxMs);
    return isRemoved || isLate || this.#outages > outagesMax ? lost : undefined;
  }

  /** Waits while the source or the target is down. `review` bounds the wait. */
  async #nodesUp(): Promise<void> {
    const { store, clock } = this.#modules;
    while (this.#lostNode(store) !== undefined) await sleep(clock, retryMs, this.#copying.signal);
  }

  async #copyAll(): Promise<void> {
    const { store, writer, clock } = this.#modules;
    this.review();
    if (this.#move.phase === MovePhase.COPYING) {
      this.#isPreparing = true;
      await this.#prepareTarget();
      this.#isPreparing = false;
      const preparedMs = clock.monotonic();
      for (let pass = 1; pass <= passesMax; pass++) {
        const startMs = clock.monotonic();
        await this.#pass(false);
        if (clock.monotonic() - startMs < shortPassMs) break;
      }
      // A prune may have taken the image during a long copy, and a user may have put files at a directory's path.
      if (clock.monotonic() - preparedMs >= shortPassMs || this.#names.some(isBindDirectory))
        await this.#prepareTarget();
      await this.#nodesUp();
      await writer.update((tx) => this.#switch(tx));
    }
    await waitForTasksStopped(store, clock, { moveId: this.#move.id, home: this.from }, this.#copying.signal);
    await this.#retrying(() => this.#checkSource());
    // The last pass is skipped only when the data moves back to a former home whose copy is still identical.
    if (this.#standby || !(await this.#isUnchangedReturn())) await this.#pass(true);
  }

  /** Fails unless the target has all that the tasks need, as far as that can be known before they start. */
  async #prepareTarget(): Promise<void> {
    const { store, volumes, copier } = this.#modules;
    await this.#nodesUp();
    const [first] = volumesOfMove(store, this.#move.id);
    const target = store.table("node").get(this.#move.to);
    if (first === undefined || target === undefined) return;
    const group = groupToMove(store, first);
    const facts = await this.#retrying(async () => {
      const responses = new Map(await askForMoves(volumes, [group], [target.id]));
      // No later step checks what a directory would replace.
      const silent =
        this.#names.some(isBindDirectory) && [this.from, target.id].find((id) => !responses.get(id)?.copies);
      if (silent)
        throw new SwarmError("Unavailable", `node ${nodeNameById(store, silent)} did not list its directories`);
      return responses;
    });
    // The target's free space is ignored here, because a partial copy already takes some. Each pass checks it itself.
    const answer = facts.get(target.id);
    if (answer?.copies) facts.set(target.id, { ...answer, freeBytes: undefined });
    // A target that has not listed its volumes may have any of them. It lists its set-aside copies after the move.
    const present = answer?.copies?.map(({ name }) => name) ?? this.#names;
    this.#present = new Set(present.filter((name) => !isBindDirectory(name)));
    await this.#nodesUp();
    const blocker = blockerTo(store, group, target, facts);
    if (blocker !== undefined) throw aborted(blocker);
    for (const { spec } of needingRoom(group)) {
      const { image = "", registryAuth: own = "", platform } = spec.task?.container ?? {};
      const registryAuth = loginAuthFor(store.table("login"), image) ?? own;
      await this.#retrying((signal) => copier.pull(this.#order(first.id), { image, registryAuth, platform }, signal));
    }
  }

  /**
   * Refuses a source that was deleted and recreated under the same name, which its *mark*, a random identifier, shows.
   * The new home would take whatever arrives for the real data.
   */
  async #checkSource(): Promise<void> {
    const { store, volumes } = this.#modules;
    const marked = volumesOfMove(store, this.#move.id).filter((row) => row.copy?.mark && !mayStartEmpty(row));
    if (marked.length === 0) return;
    const [answer] = await volumes.list({ names: marked.map(({ id }) => id), nodeIds: [this.from], marks: [] });
    const home = nodeNameById(store, this.from);
    if (answer?.copies === undefined) throw new SwarmError("Unavailable", `node ${home} did not list its volumes`);
    for (const { id, copy } of marked) {
      const mark = answer.copies.find(({ name }) => name === id)?.mark;
      if (mark !== undefined && mark !== copy?.mark)
        throw aborted(`volume ${id} was replaced on ${home} by a different one with the same name`);
    }
  }

  /** Whether a return needs no copy. The former home's copy serves again if no program has run since it was copied. */
  async #isUnchangedReturn(): Promise<boolean> {
    const { store, copier } = this.#modules;
    const [first] = volumesOfMove(store, this.#move.id);
    if (!this.#move.undoes || first === undefined || mayHaveRun(store, groupToMove(store, first))) return false;
    for (const volume of this.#copied)
      if (!(await copier.isSame(this.#order(volume), this.#copying.signal))) return false;
    return true;
  }

  /** Checks everything again, because the copy may have taken hours and stopping a task cannot be undone. */
  #switch(tx: Transaction): void {
    const [first] = volumesOfMove(tx, this.#move.id);
    const target = tx.table("node").get(this.#move.to);
    if (first === undefined || target === undefined || !this.#isNeeded(tx)) throw aborted("the target was removed");
    const group = groupToMove(tx, first);
    const added = group.volumes.find(({ id }) => !this.#names.includes(id));
    const blocker = blockerTo(tx, group, target) ?? (added && `a task now uses it together with ${added.id}`);
    if (blocker !== undefined) throw aborted(blocker);
    const lost = this.#move.isRequested ? undefined : pathBlocker(tx, group, target);
    if (lost !== undefined) throw aborted(`node ${nodeNameById(tx, target.id)} cannot take it: ${lost}`);
    beginSwitch(tx, this.#move.id, runningSlots(group), this.#present);
  }

  async #pass(isFinal: boolean): Promise<void> {
    this.#mayHaveInstalled ||= isFinal;
    if (!isFinal) await this.#refreshStandby();
    const standby = this.#standby;
    for (const volume of this.#copied.filter((id) => !standby?.volumes.includes(id))) {
      await this.#copy(volume, isFinal);
      if (isFinal) this.#installed.add(volume);
    }
    if (!isFinal || standby === undefined) return;
    // The target already gets snapshots of these volumes (a *standby*), so it switches to those instead of copying
    // files.
    this.#promoted = await this.#retrying((signal) => switchToStandby(standby, this.id, this.#modules, signal));
    for (const volume of standby.volumes) this.#installed.add(volume);
  }

  /** A move is the way off a failing host, so a standby that cannot be refreshed only makes it slower. */
  async #refreshStandby(): Promise<void> {
    const { log } = this.#modules;
    const id = this.#standby?.id;
    if (id === undefined) return;
    await this.#retrying((signal) => refreshStandby(id, this.#modules, signal)).catch((error: unknown) => {
      this.#copying.signal.throwIfAborted();
      this.#standby = undefined;
      log.info("volume move copies all files", { volumes: this.#names.join(", "), reason: messageOf(error) });
    });
  }

  #copy(volume: string, isFinal: boolean): Promise<void> {
    const note = (progress: CopyProgress): void => void this.#progress.set(volume, progress);
    return this.#retrying((signal) => this.#modules.copier.copy({ ...this.#order(volume), isFinal }, note, signal));
  }

  async #retrying<T>(step: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const { clock } = this.#modules;
    const { signal } = this.#copying;
    let outages = this.#outages;
    for (let untilMs: number | undefined; ; await sleep(clock, retryMs, signal)) {
      await this.#nodesUp();
      try {
        signal.throwIfAborted();
        return await step(signal);
      } catch (error) {
        signal.throwIfAborted();
        // An outage explains any error, and the node gets its whole time again.
        if (this.#outages > outages) {
          [outages, untilMs] = [this.#outages, undefined];
          continue;
        }
        untilMs ??= clock.monotonic() + unavailableMaxMs;
        if (!isKind(error, "Unavailable") || clock.monotonic() >= untilMs) throw error;
      }
    }
  }

  #end(tx: Transaction, error: { readonly cause: unknown } | undefined): MoveResult {
    const move = this.#move;
    if (!this.#isNeeded(tx)) {
      dropMove(tx, move.id);
      return "dropped";
    }
    const message = error ? messageOf(error.cause) : this.#lostNode(tx, [move.to]);
    const at = wallTime(this.#modules.clock.now());
    if (message === undefined) {
      finishMove(tx, move.id, move.to, at);
      if (this.#promoted) recordPromotion(tx, this.#promoted);
      return "moved";
    }
    // A move back has the original move's failure in `undoes`, and is reported as a part of that failure.
    const { undoes } = move;
    const isTargetUnfit = this.#isPreparing && !move.isRequested;
    const failed = undoes
      ? {
          move: { ...move, id: undoes.id },
          message: `${undoes.message}, and the data could not be moved back: ${message}`,
        }
      : { move, message };
    failMove(tx, volumesOfMove(tx, move.id), { ...failed, at, isTargetUnfit, installed: this.#installed });
    return "failed";
  }

  /** False: a user cancelled the move, or took back the drain or the constraint before any task stopped. */
  #isNeeded(view: View): boolean {
    const volumes = volumesOfMove(view, this.#move.id);
    const [first] = volumes;
    if (first === undefined || volumes.length < this.#names.length) return false;
    if (volumes.some(({ home }) => home !== this.from)) return false;
    if (this.#move.isRequested || first.move?.phase === MovePhase.SWITCHING) return true;
    // While the source is down, the move stays needed, so that it resumes or is recorded as failed.
    if (this.#lostNode(view, [this.from]) !== undefined) return true;
    return mustLeave(view, first) && consentBlocker(view, { home: this.from, volumes }) === undefined;
  }

  #lostNode(view: View, ids = [this.from, this.#move.to]): string | undefined {
    const lost = ids.find((id) => (view.table("node").get(id)?.status?.state ?? NodeState.DOWN) === NodeState.DOWN);
    return lost && `node ${nodeNameById(view, lost)} is down`;
  }

  #order(volume: string): { moveId: string; volume: string; from: string; to: string } {
    return { moveId: this.#move.id, volume, from: this.from, to: this.#move.to };
  }
}

function aborted(message: string): SwarmError {
  return new SwarmError("Aborted", message);
}
