// Follows the copies of data that replicas write without a home. The tasks show which copies are in use, and the nodes
// are asked about the others: a copy may be empty, may have been removed, or may be on a host that has joined again.

import { millis, type Timer } from "../../base/index.ts";
import type { VolumeCopy } from "../../gen/skep/v1/copies.ts";
import type { Task } from "../../gen/skep/v1/objects.ts";
import type { ReplicaCopies } from "../../gen/skep/v1/volume.ts";
import {
  changesDataPolicy,
  departedAsRow,
  hasLocalMounts,
  isBindDirectory,
  isBlankDirectory,
  isLocalVolume,
  isResponsive,
  isTerminal,
  isWanted,
  lastChangeMs,
  namedCopyOn,
  replicaNodesOf,
  replicaTransitions,
  staleNodesOf,
  stateOf,
} from "../../model/index.ts";
import { type RowChange, specOf, type View } from "../../store/index.ts";
import type { LocatorModules } from "./locator.ts";
import { followedIdsOf, updateReplicaCopies } from "./replica-use.ts";

/** A copy that a user has removed on its host is noticed after this time. */
const auditMs = 60_000;
/** A new leader's first questions may precede the nodes' sessions. */
const retryMs = 10_000;
/** The rows in one write. */
const batchMax = 100;

interface Question {
  readonly nodeId: string;
  /** An ID is taken out if a task with that data comes or goes on the node meanwhile. */
  readonly ids: Set<string>;
  /** Whether the node walks the files of each copy, to find out whether it has writes. */
  readonly measure: boolean;
}

interface Answer extends Question {
  readonly copies: readonly VolumeCopy[];
  /** The time of a copy's last change, by the leader's clock. */
  readonly changedMs: (copy: VolumeCopy) => number;
}

export class ReplicaTracker {
  readonly #modules: LocatorModules;
  /** The data whose tasks have changed. */
  readonly #dirty = new Set<string>();
  /** The IDs of the nodes to ask. */
  readonly #due = new Set<string>();
  /** By the node's ID. */
  readonly #open = new Map<string, Question>();
  /** By the node's ID, the data that it has measured since its last task. Measuring walks the files. */
  readonly #measured = new Map<string, Set<string>>();
  readonly #answered: Answer[] = [];
  readonly #retries = new Map<string, Timer>();
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(modules: LocatorModules) {
    this.#modules = modules;
  }

  get hasWork(): boolean {
    return this.#dirty.size > 0 || this.#answered.length > 0 || !this.#due.isSubsetOf(this.#open);
  }

  rebuild(): void {
    for (const { id } of this.#modules.store.table("service").all()) this.#noteService(id);
    this.#reviewAll();
    this.#audit();
  }

  note(change: RowChange): void {
    if (change.table === "task") {
      if (change.row && phaseOf(change.row) !== phaseOf(change.previous)) this.#noteTask(change.row);
    } else if (change.table === "service") {
      if (change.row?.revision === change.previous?.revision) return;
      this.#noteService(change.id);
      this.#reviewAll();
    } else if (change.table === "cluster") {
      if (changesDataPolicy(change.previous, change.row)) this.rebuild();
    } else if (change.table === "node") {
      if (change.row === undefined) this.#reviewAll();
      if (isResponsive(change.row) !== isResponsive(change.previous)) this.#noteNode(change.id);
    } else if (change.table === "volume") {
      if (this.#modules.store.table("replicaCopies").get(change.id)) this.#dirty.add(change.id);
    } else if (change.table === "replicaCopies") {
      if (change.row === undefined) for (const ids of this.#measured.values()) ids.delete(change.id);
      else if (change.previous === undefined) this.#audit();
      // Asks the nodes whose copy has writes of a replica that has left.
      else for (const nodeId of staleNodesOf(departedAsRow(change.row))) this.#due.add(nodeId);
    }
  }

  /** Sends the questions that are due, and writes one response or some changes of tasks. */
  async step(): Promise<void> {
    const { writer } = this.#modules;
    for (const nodeId of this.#due) if (!this.#open.has(nodeId) && this.#due.delete(nodeId)) void this.#ask(nodeId);
    const dirty = [...this.#dirty].slice(0, batchMax);
    for (const id of dirty) this.#dirty.delete(id);
    if (dirty.length > 0)
      return writer.update((tx) => {
        for (const id of dirty) updateReplicaCopies(tx, id);
      });
    const answer = this.#answered.shift();
    if (answer === undefined) return;
    const { nodeId, ids, measure, copies, changedMs } = answer;
    this.#open.delete(nodeId);
    if (measure) for (const id of ids) this.#measured.getOrInsertComputed(nodeId, () => new Set()).add(id);
    await writer.update((tx) => {
      for (const id of ids) {
        const copy = copies.find(({ name }) => name === id);
        updateReplicaCopies(tx, id, (row) => withAnswer(row, nodeId, copy, changedMs));
      }
    });
  }

  stop(): void {
    this.#isStopped = true;
    for (const timer of [this.#timer, ...this.#retries.values()]) timer?.cancel();
  }

  #noteTask(task: Task): void {
    for (const id of followedIdsOf(this.#modules.store, task)) {
      this.#dirty.add(id);
      this.#open.get(task.nodeId)?.ids.delete(id);
      this.#measured.get(task.nodeId)?.delete(id);
      this.#due.add(task.nodeId);
    }
  }

  #noteService(id: string): void {
    const { store } = this.#modules;
    const service = store.table("service").get(id);
    if (service === undefined || !hasLocalMounts(specOf(store, service))) return;
    for (const task of store.table("task").by("service", id)) if (isWanted(task)) this.#noteTask(task);
  }

  /** The node has joined, returned or been lost. A host may join again before its former node counts as lost. */
  #noteNode(nodeId: string): void {
    this.#measured.delete(nodeId);
    this.#due.add(nodeId);
    const rows = [...this.#modules.store.table("replicaCopies").all()];
    if (rows.some((row) => isBindDirectory(row.id) && replicaNodesOf(row).includes(nodeId))) this.#audit();
  }

  #reviewAll(): void {
    for (const { id } of this.#modules.store.table("replicaCopies").all()) this.#dirty.add(id);
  }

  #audit(): void {
    const { store, clock, onUpdate } = this.#modules;
    if (this.#isStopped || store.table("replicaCopies").size === 0) return;
    for (const { id } of store.table("node").all()) this.#due.add(id);
    this.#timer ??= clock.after(auditMs, () => {
      this.#timer = undefined;
      this.#audit();
      onUpdate("");
    });
  }

  async #ask(nodeId: string): Promise<void> {
    const { store, volumes, clock, onUpdate } = this.#modules;
    if (store.table("replicaCopies").size === 0 || !isResponsive(store.table("node").get(nodeId))) return;
    const tasks = [...store.table("task").by("node", nodeId)].filter((task) => !isTerminal(stateOf(task)));
    const mounted = new Set(tasks.flatMap((task) => followedIdsOf(store, task)));
    const idle = [...store.table("replicaCopies").all()].filter(({ id }) => !mounted.has(id));
    const unmeasured = idle.filter((row) => !this.#measured.get(nodeId)?.has(row.id) && isInDoubt(store, row, nodeId));
    // Only data that no task on this node mounts is asked about. Copies in doubt are measured first. Otherwise the node
    // only confirms that the listed copies still exist.
    const rows = unmeasured.length > 0 ? unmeasured : idle.filter((row) => replicaNodesOf(row).includes(nodeId));
    if (rows.length === 0) return;
    const question = { nodeId, ids: new Set(rows.map(({ id }) => id)), measure: unmeasured.length > 0 };
    this.#open.set(nodeId, question);
    const { ids, measure } = question;
    const askedMs = clock.now();
    const [answer] = await volumes.list({ names: [...ids], nodeIds: [nodeId], measure, isBrief: !measure });
    if (this.#isStopped) return;
    const answeredMs = clock.now();
    const changedMs = (copy: VolumeCopy) => lastChangeMs(copy, askedMs, answeredMs);
    if (answer?.copies) this.#answered.push({ ...question, copies: answer.copies, changedMs });
    else this.#askAgainLater(nodeId);
    onUpdate("");
  }

  #askAgainLater(nodeId: string): void {
    const { clock, onUpdate } = this.#modules;
    const retry = (): void => {
      this.#due.add(nodeId);
      onUpdate("");
    };
    this.#open.delete(nodeId);
    this.#retries.get(nodeId)?.cancel();
    this.#retries.set(nodeId, clock.after(retryMs, retry));
  }
}

/** The facts of a task that decide whether its node's copy is in use. */
function phaseOf(task: Task | undefined): string {
  return task ? `${task.nodeId} ${isWanted(task)} ${isTerminal(stateOf(task))}` : "";
}

/**
 * Whether the node's copy must be measured. A listed copy must if its replica has left. An unlisted node may be a host
 * that has joined again. But any host may have a directory, so that is searched for only while a listed node is lost.
 */
function isInDoubt(view: View, row: ReplicaCopies, nodeId: string): boolean {
  const listed = replicaNodesOf(row);
  if (listed.includes(nodeId)) return namedCopyOn(departedAsRow(row), nodeId) !== undefined;
  return !isBindDirectory(row.id) || listed.some((id) => !isResponsive(view.table("node").get(id)));
}

function withAnswer(
  row: ReplicaCopies,
  nodeId: string,
  copy: VolumeCopy | undefined,
  changedMs: Answer["changedMs"],
): ReplicaCopies {
  if (copy?.containers.some(({ isRunning }) => isRunning) && replicaNodesOf(row).includes(nodeId)) return row;
  // With `mountedAt`, the directory had files before its first mount, so only a later change counts as a write.
  return copy && mayHaveWrites(copy) && (!row.mountedAt || changedMs(copy) >= millis(row.mountedAt))
    ? replicaTransitions.copyFound(row, nodeId)
    : replicaTransitions.copyRemoved(row, nodeId);
}

function mayHaveWrites(copy: VolumeCopy): boolean {
  const { name, driver, options, usage, isShared, isFile, laid } = copy;
  if (isShared || !isLocalVolume(driver, options)) return false;
  // `laid.isUnchanged`: the directory has only the project files that Skep has synced there.
  if (isBindDirectory(name)) return !isFile && !isBlankDirectory(copy) && !laid?.isUnchanged;
  return usage === undefined || usage.isPartial || usage.files > 0;
}
