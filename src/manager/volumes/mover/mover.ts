// The loop that begins the moves which drains and constraints call for, and runs every move that is in the rows.

import { isKind, type Metrics, messageOf, millis, newId, type Random, sleep, wallTime } from "../../../base/index.ts";
import { NodeState, type Task } from "../../../gen/skep/v1/objects.ts";
import { MovePhase, type Volume, type VolumeMove } from "../../../gen/skep/v1/volume.ts";
import {
  type CopyProgress,
  copyName,
  hasLocalMounts,
  isBindDirectory,
  isJob,
  type VolumeMoves,
} from "../../../model/index.ts";
import {
  groupServicesOf,
  isGrouped,
  LeaderLoop,
  possibleUsersOf,
  type RowChange,
  specOf,
  type Transaction,
  type View,
} from "../../../store/index.ts";
import {
  adoptDirectories,
  findUnhomedDirectories,
  type RequestHooks,
  updateProvisionalHomes,
  Writes,
} from "../../control/index.ts";
import { evaluateArrival } from "./arrival.ts";
import { dueMoves, isBeforeUpdate } from "./due.ts";
import { askForMoves, type MoveFacts } from "./facts.ts";
import { groupToMove, mustLeave } from "./group.ts";
import { Move, type MoveModules } from "./move.ts";
import {
  asideSuffix,
  dropVoidCopies,
  dueOldCopy,
  hasPendingCopy,
  isVoid,
  recordNotSetAside,
  recordSetAside,
} from "./old-copies.ts";
import { Quiesces } from "./quiesces.ts";
import { cancelMove, homedVolume, requestMove, requireUnusedDirectory } from "./requests.ts";
import { beginMove, beginReturn, dropMove, endArrival, failMove, plainMove, volumesOfMove } from "./rows.ts";
import { plannedMove } from "./target.ts";

/** Time between two checks of volumes that wait for their turn, for a node or for the next try. */
const recheckMs = 1_000;
/** Time between two searches for a node while no node and no service changes. */
const noTargetRetryMs = 10_000;
/** The moves that run at a time, and the services about which the nodes are asked. Further ones wait. */
const jobsMax = 1_000;
const stepsPerService = 16;
/** The slots of one service about which the nodes are asked at a time. */
const askedGroupsMax = 8;
/** How long the failure of a move that a user asked for stays visible. */
const failureShownMs = 10 * 60_000;

/** Interval between attempts to set aside the old copy of a moved directory. */
const renameRetryMs = 10_000;

interface MoverModules extends MoveModules {
  readonly random: Random;
  readonly metrics: Metrics;
  readonly hooks?: RequestHooks;
}

/** The nodes' answers about these volumes. */
interface AskedFacts {
  readonly facts: MoveFacts;
  readonly ids: readonly string[];
}

export class Mover extends LeaderLoop<MoverModules> implements VolumeMoves {
  readonly tables = ["cluster", "node", "service", "task", "volume"] as const;
  readonly #writes = new Writes(this.modules);
  readonly #quiesces = new Quiesces(this.modules, () => this.wakeup.notify());
  // @metric On the leader: `moved`, `failed` or `dropped`.
  readonly #ended = this.modules.metrics.counter("skep_volume_moves_total", "Moves of volumes that ended.", ["result"]);
  /** The services that name a local volume or a bind-mounted directory. */
  readonly #withVolumes = new Set<string>();
  /** The services to check. A service stays here while one of its volumes must leave. */
  readonly #due = new Set<string>();
  /** The volumes with a move, a failure, a copy to set aside, or an *arrival*: tasks yet to run on the new home. */
  readonly #withMoveOrFailure = new Set<string>();
  readonly #moves = this.newJobs<Move>(jobsMax);
  readonly #questions = this.newJobs(jobsMax);
  /** By the path of each directory whose old copy is being renamed. */
  readonly #renames = this.newJobs(jobsMax);
  readonly #renameFailedAtMs = new Map<string, number>();
  /** When no node could take a volume. The search reads all tasks, so it is not repeated at each check. */
  readonly #noTargetAtMs = new Map<string, number>();
  readonly #facts = new Map<string, AskedFacts>();
  /** The volumes whose home has changed since the last scan. */
  readonly #rehomed = new Set<string>();
  /** Whether the next scan must cover all services, because a node or the cluster has changed. */
  #concernsAll = false;
  #nextScanMs = Number.NEGATIVE_INFINITY;

  async begin(requestId: string, volume: string, node: string, mayMoveDirectories = true): Promise<string> {
    const { random, clock } = this.modules;
    await updateProvisionalHomes(this.modules);
    const adopted = isBindDirectory(volume) ? await this.#unhomedInGroupOf(volume) : [];
    const request = { id: newId(random), volume, node, now: wallTime(clock.now()), adopted, mayMoveDirectories };
    return this.#writes.once(requestId, (tx) => requestMove(tx, request));
  }

  async cancel(requestId: string, volume: string): Promise<void> {
    await this.#writes.once(requestId, (tx) => {
      cancelMove(tx, volume);
      return "";
    });
  }

  quiesce<T>(volume: string, work: (home: string) => Promise<T>, signal: AbortSignal): Promise<T> {
    return this.#quiesces.quiesce(volume, work, signal);
  }

  describe(name: string): ReturnType<VolumeMoves["describe"]> {
    const { store } = this.modules;
    const volume = homedVolume(store, name);
    const { volumes, users: all } = groupToMove(store, volume);
    const users = all.filter(({ spec, task }) => task !== undefined && !isJob(spec));
    const isSettingAside = volumes.some((each) => dueOldCopy(store, each) && !this.#renameFailedAtMs.has(each.id));
    return { volume, volumes, isSettingAside, services: [...new Set(users.map(({ service }) => service))] };
  }

  async setAside(path: string, signal: AbortSignal): Promise<string> {
    const { store, clock, random, copier } = this.modules;
    const { home } = requireUnusedDirectory(store, path);
    const suffix = asideSuffix(clock.now(), newId(random));
    await copier.setAside(home, path, suffix, signal);
    return copyName(path, "aside", suffix);
  }

  progressOf(moveId: string): CopyProgress | undefined {
    return this.#moves.running.find(({ id }) => id === moveId)?.progress;
  }

  override *rebuild(): Iterable<void> {
    for (const { id } of this.modules.store.table("service").all()) yield this.#noteService(id);
    for (const volume of this.modules.store.table("volume").all()) yield this.#noteVolume(volume);
  }

  override onChanges(changes: readonly RowChange[]): void {
    for (const change of changes) {
      if (change.table === "task") {
        if (change.row && !change.previous) this.#noteTask(change.row);
      } else if (change.table === "service") {
        this.#noteService(change.id);
      } else if (change.table === "volume") {
        if (change.row) this.#noteVolume(change.row);
        // A task may have waited for this home, or run there before the volume had a row.
        if (change.row?.home !== change.previous?.home) this.#rehomed.add(change.id);
      } else {
        this.#concernsAll = true;
      }
    }
    // Of the changes to tasks, only a new task wakes the loop.
    if (this.#hasWork && changes.some(({ table, previous }) => table !== "task" || !previous)) this.wakeup.notify();
  }

  async work(signal: AbortSignal): Promise<number | void> {
    const { store, clock } = this.modules;
    for (const move of this.#moves.running) move.review();
    if (this.#isScanDue && clock.monotonic() >= this.#nextScanMs) this.#scan();
    let turn = await store.turns.next(signal);
    for (const id of [...this.#due]) {
      await this.#reconcileService(id);
      if (turn.isOver(stepsPerService)) turn = await store.turns.next(signal);
    }
    for (const id of [...this.#withMoveOrFailure]) await this.#reconcileVolume(id, signal);
    if (this.#hasWork) return recheckMs;
  }

  /** Rows for the directories without a home that would have to move together with this one. */
  async #unhomedInGroupOf(path: string): Promise<readonly Volume[]> {
    const { store, volumes } = this.modules;
    const rows = await findUnhomedDirectories(store, volumes, store.table("task").all(), path);
    return store.dryRun((draft) => {
      adoptDirectories(draft, rows);
      const group = groupToMove(draft, homedVolume(draft, path));
      return rows.filter(({ id }) => group.volumes.some((each) => each.id === id));
    });
  }

  get #hasWork(): boolean {
    if (this.#moves.running.length > 0) return true;
    return (this.#isScanDue && this.#withVolumes.size > 0) || this.#due.size > 0 || this.#withMoveOrFailure.size > 0;
  }

  get #isScanDue(): boolean {
    return this.#concernsAll || this.#rehomed.size > 0;
  }

  /** Queues the services that the changes concern, at most once in `recheckMs`. */
  #scan(): void {
    const { store } = this.modules;
    const users = this.#concernsAll ? undefined : possibleUsersOf(store, [...this.#rehomed]);
    // The members of a group share one array.
    const groups = users && new Set(users.map(({ id }) => groupServicesOf(store, id)));
    const ids = groups ? [...groups].flat().map(({ service }) => service.id) : this.#withVolumes;
    this.#concernsAll = false;
    this.#rehomed.clear();
    this.#nextScanMs = this.modules.clock.monotonic() + recheckMs;
    this.#noTargetAtMs.clear();
    for (const id of ids) if (this.#withVolumes.has(id)) this.#due.add(id);
  }

  #noteService(id: string): void {
    const { store } = this.modules;
    const service = store.table("service").get(id);
    const spec = service && specOf(store, service);
    if (spec === undefined || !(hasLocalMounts(spec) || isGrouped(store, spec)))
      return void this.#withVolumes.delete(id);
    this.#withVolumes.add(id);
    this.#due.add(id);
    this.#noTargetAtMs.clear();
  }

  #noteTask({ serviceId }: Task): void {
    if (this.#withVolumes.has(serviceId)) this.#due.add(serviceId);
  }

  #noteVolume(volume: Volume): void {
    if (isUnsettled(volume)) this.#withMoveOrFailure.add(volume.id);
  }

  /**
   * Takes two rounds to begin a move: the first asks the nodes in the background, and the next uses their responses.
   */
  async #reconcileService(serviceId: string): Promise<void> {
    const { store, writer, clock } = this.modules;
    const service = store.table("service").get(serviceId);
    const due = service && dueMoves(store, service, clock.now());
    if (!due?.isWaiting) this.#due.delete(serviceId);
    const ready = due?.ready.filter(({ id }) => this.#maySearchTarget(id)) ?? [];
    const asked = this.#facts.get(serviceId);
    if (this.#questions.has(serviceId)) return;
    this.#facts.delete(serviceId);
    if (ready.length === 0) return;
    if (asked !== undefined) return writer.update((tx) => this.#begin(tx, serviceId, asked));
    // The loop goes on meanwhile, because a node may take seconds to answer.
    const groups = ready.slice(0, askedGroupsMax).map((volume) => groupToMove(store, volume));
    this.#questions.start(serviceId, async () => {
      const facts = await askForMoves(this.modules.volumes, groups);
      this.#facts.set(serviceId, { facts, ids: groups.flatMap((group) => group.volumes.map(({ id }) => id)) });
      this.#due.add(serviceId);
    });
  }

  /** Begins the first move that is possible, and records why the moves before it are not. */
  #begin(tx: Transaction, serviceId: string, { facts, ids }: AskedFacts): void {
    const { clock, random, log } = this.modules;
    const service = tx.table("service").get(serviceId);
    if (service === undefined) return;
    const now = wallTime(clock.now());
    for (const volume of dueMoves(tx, service, clock.now()).ready.filter(({ id }) => ids.includes(id))) {
      const { group, to, blocker } = plannedMove(tx, volume, facts);
      if (group.volumes.some(({ move }) => move !== undefined)) continue;
      const move = { id: newId(random), to: to?.id ?? "", isRequested: false };
      if (to) return beginMove(tx, group.volumes, { ...move, ...plainMove, phase: MovePhase.COPYING, startedAt: now });
      this.#noTargetAtMs.set(volume.id, clock.monotonic());
      // The same reason is not recorded twice, unless an update has begun since and waits for a result of its own.
      if (volume.failure?.message === blocker && !isBeforeUpdate(volume, service)) continue;
      failMove(tx, group.volumes, { move, message: blocker, at: now });
      // @log A drain or a constraint requires a move, but no node can take the volume.
      log.warn("volume cannot move", { volume: volume.id, reason: blocker });
    }
  }

  #maySearchTarget(volumeId: string): boolean {
    const atMs = this.#noTargetAtMs.get(volumeId);
    return atMs === undefined || this.modules.clock.monotonic() - atMs >= noTargetRetryMs;
  }

  async #reconcileVolume(id: string, signal: AbortSignal): Promise<void> {
    const { store, writer } = this.modules;
    const volume = store.table("volume").get(id);
    const move = volume?.move;
    if (volume && !move && hasPendingCopy(volume)) await this.#setOldCopyAside(volume, signal);
    if (volume === undefined || !isUnsettled(volume)) this.#withMoveOrFailure.delete(id);
    else if (move === undefined && volume.arrival) await this.#followArrival(volume);
    else if (move === undefined) await this.#forgetFailure(volume);
    else if (move.to !== volume.home) this.#run(move, signal);
    // A move to the home itself only keeps the tasks stopped for a backup or a restore. It is dropped once that request
    // has ended, or if it went to an earlier leader.
    else if (!this.#quiesces.has(move.id)) await writer.update((tx) => dropMove(tx, move.id));
  }

  /** Renames the directory that a move has left on another node, so that nobody takes it for the current data. */
  async #setOldCopyAside(volume: Volume, signal: AbortSignal): Promise<void> {
    const { store, writer, clock, copier } = this.modules;
    const { id } = volume;
    if (volume.oldCopies.some((each) => isVoid(store, volume, each)))
      return writer.update((tx) => dropVoidCopies(tx, id));
    const copy = dueOldCopy(store, volume);
    const isEarly = clock.monotonic() - (this.#renameFailedAtMs.get(id) ?? Number.NEGATIVE_INFINITY) < renameRetryMs;
    if (copy === undefined || isEarly || this.#renames.has(id)) return;
    this.#renameFailedAtMs.delete(id);
    this.#renames.start(id, async () => {
      try {
        await copier.setAside(copy.nodeId, id, copy.suffix, signal);
        await writer.update((tx) => recordSetAside(tx, id, copy));
      } catch (error) {
        this.#renameFailedAtMs.set(id, clock.monotonic());
        if (signal.aborted || isKind(error, "Unavailable")) return;
        // If this write fails too, the next attempt repeats it.
        await Promise.allSettled([
          writer.update((tx) => recordNotSetAside(tx, id, messageOf(error), wallTime(clock.now()))),
        ]);
      }
    });
  }

  async #followArrival(volume: Volume): Promise<void> {
    const { store, writer, clock, random, log } = this.modules;
    const evaluate = (view: View, row: Volume | undefined) =>
      row?.arrival && evaluateArrival(view, row, row.arrival, clock.now());
    if (evaluate(store, volume)?.kind === "wait") return;
    const reason = await writer.update((tx) => {
      const row = tx.table("volume").get(volume.id);
      const decision = evaluate(tx, row);
      if (row === undefined || decision === undefined || decision.kind === "wait") return undefined;
      if (decision.kind !== "return") return endArrival(tx, row);
      beginReturn(tx, row, { id: newId(random), message: decision.reason, at: wallTime(clock.now()) });
      return decision.reason;
    });
    // @log A task could not start on its new home.
    if (reason) log.warn("volume returns to its former home", { volume: volume.id, reason });
  }

  #run(stored: VolumeMove, signal: AbortSignal): void {
    if (this.#moves.has(stored.id) || this.#moves.running.length >= jobsMax) return;
    // A late rename would hit the directory that this move installs.
    if (volumesOfMove(this.modules.store, stored.id).some(({ id }) => this.#renames.has(id))) return;
    const move = new Move(stored, this.modules, signal);
    const run = async (): Promise<void> => {
      try {
        this.#ended.add(1, { result: await move.run() });
      } catch (error) {
        // The move is still in the rows, so this leader or the next repeats its step.
        this.modules.log.info("volume move interrupted", { reason: messageOf(error) });
        await sleep(this.modules.clock, recheckMs, signal);
      }
    };
    this.#moves.start(stored.id, run, move);
  }

  /** Drops an old failure. A failure stays as long as the volume must leave, because it lets the tasks run at home. */
  async #forgetFailure({ id, home, failure }: Volume): Promise<void> {
    const { store, writer, clock } = this.modules;
    const ageMs = Math.abs(clock.now() - millis(failure?.at));
    if (failure === undefined || ageMs < (failure.isRequested ? failureShownMs : recheckMs)) return;
    if (store.table("node").get(home)?.status?.state === NodeState.DOWN) return;
    const isOver = (view: View): boolean => {
      const volume = view.table("volume").get(id);
      return volume?.failure?.id === failure?.id && volume !== undefined && !mustLeave(view, volume);
    };
    if (!isOver(store)) return;
    await writer.update((tx) => {
      const volume = tx.table("volume").get(id);
      if (volume && isOver(tx)) tx.put("volume", { ...volume, failure: undefined });
    });
  }
}

function isUnsettled(volume: Volume): boolean {
  return !!(volume.move ?? volume.failure ?? volume.arrival) || hasPendingCopy(volume);
}
