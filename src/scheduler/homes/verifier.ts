// Asks each home whether it still has its data: before a task is placed there, when a task or a service comes or goes,
// and once a minute. It also measures the older copies of data that is out of reach, or was given up.
//
// A row passes through `#due` (to be asked), `#open` (asked), `#answered` (to be written) and `#confirmed`. verify.ts
// decides what a response means. This class decides when to ask, and whether a response still counts:
//
// - It counts only for the very row that was asked about. If the row has changed meanwhile, the node is asked again.
// - It does not count if it was requested before a task first used the data, because the data did not have to exist
//   then.
// - A confirmation serves placements for 2 s. So does a timeout, because the node checks again before it starts the
//   task, unless a first use has yet to reach the row.
// - A move suspends the questions, except the one after a first use while the data is still being copied.
//
// For example, the first task of a new volume:
//
// 1. The scheduler writes a row that allows an empty start. The home is asked, perhaps by the audit.
// 2. The task gets its container, so the engine has created the volume. `#used` notes that.
// 3. The response to step 1 arrives, and says that there is no volume. It is dropped, and the home is asked again.
// 4. The second response has the volume's mark. The row now requires it, so a later loss is noticed.

import { millis, type Timer, wallTime } from "../../base/index.ts";
import { type Node, NodeState, type Service, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { MovePhase, type Volume } from "../../gen/skep/v1/volume.ts";
import {
  deepEqual,
  isBindDirectory,
  isCopyLost,
  isExitError,
  isResponsive,
  isUnhealthyError,
  isWanted,
  lossText,
  mayStartEmpty,
  type NodeCopies,
  nodesToExamine,
  staleNodesOf,
  stateOf,
  withSuspects,
} from "../../model/index.ts";
import {
  boundVolumesOf,
  nodeNameById,
  possibleDataOf,
  type RowChange,
  revisionId,
  syncsOneFile,
  type Transaction,
  taskSpecOf,
} from "../../store/index.ts";
import { DiskStamps } from "./disk-stamps.ts";
import { Inventory } from "./inventory.ts";
import type { LocatorModules } from "./locator.ts";
import { type DataWarning, putRow } from "./record.ts";
import { isNamedByService, isOutOfReach, verifiedCopy, withHomeResponse, withOlderCopy } from "./verify.ts";

/** Rows with an open question are asked this often. */
const tickMs = 10_000;
/** The time until Skep notices that an idle volume is gone. */
const auditMs = 60_000;
/** A silent home is asked again after this time, while a first task's data is not yet in its row. */
const retryMs = 1_000;
/** An answer serves placements for this long. */
const freshMs = 2_000;
/**
 * Time that a task waits for its home node to confirm the data.
 * The node checks again before it starts the task.
 */
const answerMs = 5_000;
/** Without an answer by this time, the waiting tasks are decided again, so that they say why they wait. */
const slowMs = 2_000;
/** The names in one request, and the answers in one write. */
const batchMax = 100;

interface Question {
  /** The row when the question was sent. An answer about an older row is void. */
  readonly row: Volume;
  readonly nodeId: string;
  /** Whether a task had used the data by then. An answer from before the first use is void too. */
  readonly wasUsed: boolean;
}

interface Confirmation {
  readonly row: Volume;
  readonly atMs: number;
  /** False: the home did not respond in time. */
  readonly isAnswered: boolean;
}

type Answered = Question & { readonly answer: NodeCopies | undefined };

export class Verifier {
  readonly #modules: LocatorModules;
  readonly #due = new Set<string>();
  /** The questions under way, as `NODE ID`. */
  readonly #open = new Set<string>();
  readonly #answered: Answered[] = [];
  readonly #confirmed = new Map<string, Confirmation>();
  /** The homes on which a task has got a container, by the id of a row that still allows an empty start. */
  readonly #used = new Map<string, string>();
  readonly #retries = new Map<string, Timer>();
  readonly #stamps = new DiskStamps();
  readonly #inventory: Inventory;
  /** The rows that a service has begun or ceased to name. */
  readonly #toReview = new Set<string>();
  #mustReviewAll = false;
  #auditedMs = 0;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(modules: LocatorModules) {
    this.#modules = modules;
    this.#inventory = new Inventory(modules);
  }

  get hasWork(): boolean {
    return (
      this.#mustReviewAll ||
      this.#toReview.size > 0 ||
      this.#due.size > 0 ||
      this.#answered.length > 0 ||
      this.#stamps.hasWork ||
      this.#inventory.hasWork
    );
  }

  /**
   * Whether a task may rely on the row now. Otherwise the *home*, the node that stores the data, is asked, and
   * `onUpdate` follows. A home that cannot be asked delays no task here.
   */
  isCurrent(row: Volume): boolean {
    if (!this.#canAsk(row, row.home) || this.#isLeftToMover(row)) return true;
    const confirmed = this.#confirmed.get(row.id);
    if (confirmed?.row === row && this.#modules.clock.monotonic() - confirmed.atMs < freshMs)
      // The node does not check a row that allows an empty start. So its silence is not enough.
      return confirmed.isAnswered || !this.#used.has(row.id);
    // A further question would only go to the older copies, and each of their answers would lead back here.
    if (!this.#open.has(`${row.home} ${row.id}`)) this.#due.add(row.id);
    return false;
  }

  /** Checks new homes. An earlier leader may have seen a first container, and ended before the home had answered. */
  rebuild(): void {
    const { store } = this.#modules;
    for (const row of store.table("volume").all()) {
      if (!mayStartEmpty(row)) continue;
      for (const task of store.table("task").by("node", row.home))
        if (isWanted(task) && stateOf(task) === TaskState.RUNNING) this.#noteTask(task, undefined);
    }
    this.#inventory.rebuild();
    this.#audit();
  }

  #audit(): void {
    this.#auditedMs = this.#modules.clock.monotonic();
    for (const { id } of this.#modules.store.table("volume").all()) this.#due.add(id);
    this.#inventory.audit();
  }

  note(change: RowChange): void {
    if (change.table === "volume") this.#noteRow(change.id, change.row, change.previous);
    else if (this.#modules.store.table("volume").size === 0) return;
    else if (change.table === "task" && change.row) this.#noteTask(change.row, change.previous);
    else if (change.table === "node") this.#noteNode(change.id, change.row, change.previous);
    else if (change.table === "service") this.#noteService(change.id, change.row, change.previous);
    // `#noteService` cannot read the spec of a revision that was deleted with its service.
    else if (change.table === "revision" && !change.row) this.#noteMounts(change.previous?.spec);
  }

  /** Writes a bounded number of answers, and sends the questions that are due. */
  async step(): Promise<void> {
    const { store, writer, clock, onUpdate, warn } = this.#modules;
    if (this.#stamps.hasWork) return writer.update(this.#stamps.takeWrite());
    this.#review();
    this.#ask();
    if (this.#inventory.hasWork && this.#answered.length === 0) return this.#inventory.step();
    const answered = this.#answered.splice(0, batchMax);
    if (answered.length === 0) return;
    const written = new Map<string, Volume | undefined>();
    const warnings = await writer.update((tx) => {
      written.clear();
      return answered.flatMap((each) => {
        if (tx.table("volume").get(each.row.id) !== each.row || this.#isFromBeforeUse(each)) return [];
        const found = this.#write(tx, each);
        if (each.nodeId === each.row.home) written.set(each.row.id, tx.table("volume").get(each.row.id));
        return found;
      });
    });
    for (const warning of warnings) warn(warning);
    for (const each of answered) {
      const { row: before, nodeId, answer } = each;
      const row = store.table("volume").get(before.id);
      this.#open.delete(`${nodeId} ${before.id}`);
      if (this.#isFromBeforeUse(each)) this.#due.add(before.id);
      else if (row !== undefined && written.has(row.id) && isSameRow(row, written.get(row.id)))
        this.#confirm(before, { row, atMs: clock.monotonic(), isAnswered: answer?.copies !== undefined });
      else if (row !== before) this.#due.add(before.id);
      onUpdate(before.id);
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#inventory.stop();
    this.#timer?.cancel();
    for (const timer of this.#retries.values()) timer.cancel();
  }

  /** Whether a move suspends the questions. A first use cannot wait, because its row still allows an empty start. */
  #isLeftToMover(row: Volume): boolean {
    return row.move !== undefined && (row.move.phase === MovePhase.SWITCHING || this.#used.get(row.id) !== row.home);
  }

  #isFromBeforeUse({ row, nodeId, wasUsed }: Question): boolean {
    return !wasUsed && this.#used.get(row.id) === nodeId;
  }

  #noteRow(id: string, row: Volume | undefined, previous: Volume | undefined): void {
    if (row === undefined || !mayStartEmpty(row)) this.#used.delete(id);
    if (row === undefined) this.#confirmed.delete(id);
    // The home has never reported on this data, or a move has just ended.
    else if (!mayStartEmpty(row) && (row.copy === undefined || previous?.move) && !row.move) this.#due.add(id);
    if (row) this.#inventory.noteRow(row);
    this.#timer ??= this.#modules.clock.after(tickMs, () => this.#tick());
  }

  /**
   * Has the home asked after a task's first use of the data, and after a rejection, which may mean that the data is
   * gone.
   */
  #noteTask(task: Task, previous: Task | undefined): void {
    const hasNewContainer = !!task.status?.container?.containerId && !previous?.status?.container?.containerId;
    const isRejected = stateOf(task) === TaskState.REJECTED && previous?.status?.state !== TaskState.REJECTED;
    const hasStarted = hasRun(task) && (previous === undefined || stateOf(previous) < TaskState.RUNNING);
    if (!hasNewContainer && !hasStarted && !isRejected) return;
    const { store } = this.#modules;
    for (const row of boundVolumesOf(store, task)) {
      if (hasStarted && syncsOneFile(store, taskSpecOf(store, task), row.id)) this.#due.add(row.id);
      // The engine makes a volume with the container, but a bind-mounted directory only at its start.
      const isUsed = isBindDirectory(row.id) ? hasStarted : hasNewContainer;
      const isVerified = row.copy !== undefined && !mayStartEmpty(row);
      // A use matters only while the data has yet to be verified. Without a use, a rejection matters.
      const isNews = isUsed ? !isVerified : isRejected;
      if (row.home !== task.nodeId || !isNews) continue;
      if (isUsed && mayStartEmpty(row)) this.#used.set(row.id, row.home);
      this.#confirmed.delete(row.id);
      this.#due.add(row.id);
    }
  }

  #noteService(id: string, row: Service | undefined, previous: Service | undefined): void {
    if (row?.revision === previous?.revision) return;
    const revisions = this.#modules.store.table("revision");
    const [before, after] = [previous, row].map((each) => each && revisions.get(revisionId(id, each.revision))?.spec);
    if (before && after && deepEqual(before.task?.container?.mounts, after.task?.container?.mounts)) return;
    this.#noteMounts(before);
    this.#noteMounts(after);
  }

  #noteMounts(spec: ServiceSpec | undefined): void {
    const ids = spec ? possibleDataOf(this.#modules.store, spec) : [];
    if (ids === undefined) this.#mustReviewAll = true;
    else for (const id of ids) this.#toReview.add(id);
  }

  #noteNode(id: string, node: Node | undefined, previous: Node | undefined): void {
    // A user chooses a refused host by shutting the other one down, and the refused host may be the original.
    if (node?.status?.state === NodeState.DOWN && node.status.duplicate) this.#stamps.waive(id);
    const stateText = (each: Node | undefined) => each && `${each.status?.state} ${isResponsive(each)}`;
    if (stateText(node) === stateText(previous)) return;
    if (node === undefined || node.status?.state === NodeState.DOWN) this.#stamps.lost(id);
    else this.#inventory.noteNode(id);
    for (const row of this.#modules.store.table("volume").all())
      if (row.home === id || staleNodesOf(row).includes(id) || row.lostCopy) this.#due.add(row.id);
  }

  /** A volume that no service names may be removed. So its home is asked when the last service leaves, or one comes. */
  #review(): void {
    const { store } = this.#modules;
    const table = store.table("volume");
    const rows = this.#mustReviewAll ? table.all() : [...this.#toReview].flatMap((id) => table.get(id) ?? []);
    this.#mustReviewAll = false;
    this.#toReview.clear();
    // Data that a service names should be required, and other data should allow an empty start. Ask where they differ.
    for (const row of rows) if (isNamedByService(store, row) === mayStartEmpty(row)) this.#due.add(row.id);
  }

  #ask(): void {
    const { store, clock } = this.#modules;
    const rows = [...this.#due].flatMap((id) => store.table("volume").get(id) ?? []);
    this.#due.clear();
    if (rows.length > 0) this.#timer ??= clock.after(tickMs, () => this.#tick());
    const questions = rows
      .filter((row) => !this.#isLeftToMover(row))
      .flatMap((row) =>
        this.#nodesToAsk(row).map((nodeId) => ({ row, nodeId, wasUsed: this.#used.get(row.id) === nodeId })),
      )
      .filter(({ row, nodeId }) => this.#canAsk(row, nodeId) && !this.#open.has(`${nodeId} ${row.id}`));
    for (const alike of Map.groupBy(questions, ({ row, nodeId }) => `${nodeId} ${row.home === nodeId}`).values())
      for (let at = 0; at < alike.length; at += batchMax) void this.#send(alike.slice(at, at + batchMax));
  }

  /**
   * The home, the nodes with an unexamined copy, and while the home is out of reach, those with an undated stale copy.
   */
  #nodesToAsk(row: Volume): readonly string[] {
    if (row.move) return [row.home];
    const isDated = (id: string): boolean => row.staleWrites.some(({ nodeId }) => nodeId === id);
    const undated = isOutOfReach(this.#modules.store, row) ? staleNodesOf(row).filter((id) => !isDated(id)) : [];
    const unexamined = nodesToExamine(withSuspects(row, this.#modules.store.table("node")));
    return [...new Set([row.home, ...undated, ...unexamined])];
  }

  #canAsk(row: Volume, nodeId: string): boolean {
    const { store } = this.#modules;
    const node = store.table("node").get(nodeId);
    return node !== undefined && isResponsive(node) && !row.isUnverified;
  }

  /** Sends questions. All questions are for one node, which is the home of all rows or of none. */
  async #send(questions: readonly Question[]): Promise<void> {
    const [{ row, nodeId }] = questions as [Question];
    for (const each of questions) this.#open.add(`${nodeId} ${each.row.id}`);
    const query = { names: questions.map((each) => each.row.id), nodeIds: [nodeId], isBrief: true };
    // A *mark* is a random ID that tells a volume from a later one with the same name.
    const marks = questions.flatMap((each) => each.row.copy?.mark || []);
    const slow = this.#modules.clock.after(slowMs, () => {
      if (!this.#isStopped) for (const each of questions) this.#modules.onUpdate(each.row.id);
    });
    const [answer] = await this.#modules.volumes.list(
      nodeId === row.home ? { ...query, marks, withinMs: answerMs } : { ...query, measure: true },
    );
    slow.cancel();
    if (this.#isStopped) return;
    const diskStamp = answer?.copies?.[0]?.diskStamp;
    if (diskStamp !== undefined)
      this.#stamps.reported(nodeId, diskStamp, row.copy?.diskStamp ?? millis(row.meta?.createdAt));
    for (const each of questions) this.#answered.push({ ...each, answer });
    this.#modules.onUpdate("");
  }

  /**
   * Stores one response. Silence changes nothing, and neither does a home whose engine keeps no volumes across
   * restarts.
   */
  #write(tx: Transaction, { row, nodeId, answer, wasUsed }: Answered): readonly DataWarning[] {
    if (answer?.copies === undefined) return [];
    const nowMs = this.#modules.clock.now();
    const copy = answer.copies.find(({ name }) => name === row.id);
    if (nodeId !== row.home) return putRow(tx, withOlderCopy(tx, row, nodeId, copy, nowMs), wallTime(nowMs));
    if (!answer.keepsData) return [];
    // Every node reaches data on a network file system, so it needs no home. Neither does a synced project file
    // (`laid`) that has replaced an empty directory.
    if (copy?.isShared || (copy?.isFile && copy.laid)) {
      tx.delete("volume", row.id);
      return [];
    }
    const isRemoved = answer.removedMarks?.includes(row.copy?.mark ?? "") ?? false;
    const next = { ...row, copy: verifiedCopy(tx, row, { copy, isRemoved, wasUsed }, isNamedByService(tx, row)) };
    return putRow(tx, withHomeResponse(tx, next), wallTime(nowMs));
  }

  #confirm(before: Volume, confirmation: Confirmation): void {
    const { row } = confirmation;
    const { store, log } = this.#modules;
    this.#confirmed.set(row.id, confirmation);
    if (!confirmation.isAnswered && this.#used.has(row.id)) this.#askAgainSoon(row.id);
    if (!isCopyLost(row) || isCopyLost(before)) return;
    this.#due.add(row.id);
    // @log `skep service explain` has the details.
    log.warn("a home lacks its data", { volume: row.id, reason: lossText(row, nodeNameById(store, row.home)) });
  }

  #askAgainSoon(id: string): void {
    if (this.#retries.has(id)) return;
    const { clock, onUpdate } = this.#modules;
    const retry = (): void => {
      this.#retries.delete(id);
      this.#due.add(id);
      onUpdate(id);
    };
    this.#retries.set(id, clock.after(retryMs, retry));
  }

  #tick(): void {
    const { store, clock, onUpdate } = this.#modules;
    this.#timer = undefined;
    if (this.#isStopped || store.table("volume").size === 0) return;
    if (clock.monotonic() - this.#auditedMs >= auditMs) this.#audit();
    for (const row of store.table("volume").all())
      if (isCopyLost(row) || nodesToExamine(row).length > 0 || this.#used.has(row.id)) this.#due.add(row.id);
    this.#timer = clock.after(tickMs, () => this.#tick());
    if (this.#due.size > 0) onUpdate("");
  }
}

/** Whether the program ran. A short job may end before it is reported as running. A failed start has another error. */
function hasRun(task: Task): boolean {
  const state = stateOf(task);
  if (state === TaskState.FAILED) return isExitError(task.status?.err) || isUnhealthyError(task.status?.err);
  return state === TaskState.RUNNING || state === TaskState.COMPLETE;
}

/** Compares rows without their versions. The store adds the version when it applies a row. */
function isSameRow(stored: Volume, written: Volume | undefined): boolean {
  return deepEqual({ ...stored, meta: undefined }, written && { ...written, meta: undefined });
}
