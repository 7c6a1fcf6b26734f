// Finds out which node has a volume, its *home*, and stores that in the table `volume`. It asks the nodes about data
// that has no row or an unverified one. It also moves the home after a task has started on another node.

import { type Log, wallTime } from "../../base/index.ts";
import { type Node, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import {
  asksForOneHome,
  hasLocalMounts,
  isBindDirectory,
  isResponsive,
  isWanted,
  type LocalData,
  stateOf,
} from "../../model/index.ts";
import { dataUserOf, type RowChange, specOf, type Transaction, type Writer } from "../../store/index.ts";
import type { DataLocation } from "./decision.ts";
import type { DirectoryAnswers } from "./directories.ts";
import { lastPlacedTask } from "./history.ts";
import { type DataWarning, putRow, recordStart } from "./record.ts";
import { type HomeQuery, needsVerification, resolveHome } from "./resolve.ts";
import { rowsSplitBy } from "./split.ts";
import { Survey, type SurveyModules } from "./survey.ts";

/** The tasks, and the rows, that one step checks. */
const stepMax = 100;

export interface LocatorModules extends SurveyModules {
  readonly writer: Writer;
  readonly log: Log;
  readonly warn: (warning: DataWarning) => void;
}

export class Locator {
  readonly #modules: LocatorModules;
  /** Asks all nodes whether they have a copy of some data, and caches their answers. */
  readonly #survey: Survey;
  /** Tasks with local mounts that have started. */
  readonly #started = new Set<string>();
  /** The data whose row may have to be written, with the id of the task that needs it, or "". */
  readonly #unresolved = new Map<string, string>();
  /** Those of `#unresolved` that have new answers. */
  readonly #due = new Set<string>();
  /** The volumes that wait for news of the directory that they bind, by its path. */
  readonly #binding = new Map<string, Set<string>>();
  #mustScan = false;

  constructor(modules: LocatorModules) {
    this.#modules = modules;
    const onUpdate = (id: string): void => {
      if (this.#unresolved.has(id)) this.#due.add(id);
      for (const each of [id, ...(this.#binding.get(id) ?? [])]) modules.onUpdate(each);
      this.#binding.delete(id);
    };
    this.#survey = new Survey({ ...modules, onUpdate });
  }

  get hasWork(): boolean {
    return this.#mustScan || this.#started.size > 0 || this.#due.size > 0;
  }

  /** Checks all rows again. */
  scan(): void {
    this.#mustScan = true;
  }

  started(taskId: string): void {
    this.#started.add(taskId);
  }

  note(change: RowChange): void {
    if (change.table === "volume") {
      if (change.row === undefined || change.row.home !== change.previous?.home) this.#survey.forget(change.id);
      if (isBindDirectory(change.id) && change.previous && change.row?.home !== change.previous.home)
        this.#survey.forgetTree(change.id);
      if (change.row !== undefined && needsVerification(this.#modules.store, change.row)) this.#reopen(change.id, "");
    } else if (change.table === "node") {
      if (nodeFingerprint(change.row) !== nodeFingerprint(change.previous)) this.#mustScan = true;
    } else if (change.table === "service" && change.row?.revision !== change.previous?.revision) {
      this.#noteService(change.id);
    }
  }

  /**
   * What the nodes said about a waiting task's data. Undefined: it is too early to tell, or a row must be written
   * first.
   */
  find(data: LocalData, task: Task): DataLocation | undefined {
    if (data.directory !== undefined && data.directory !== data.id) {
      // The volume need not exist yet, so the nodes are asked for the directory that it binds.
      const answers = this.findDirectory(data.directory, data.id);
      if (answers === undefined) return undefined;
      if ([...answers.values()].some((copy) => copy?.isShared)) return sharedFinding;
    }
    const query = this.#buildQuery(data.id, task);
    const { location, next } = resolveHome(this.#modules.store, query);
    // `next` is the row that the answers call for. `step` writes it, and the task is then decided again.
    if (next !== undefined) this.#reopen(data.id, task.id);
    else if (location.isFinal) this.#survey.release(data.id);
    else this.#survey.keepOpen(data.id);
    // A result that is not final becomes the task's wait reason. That costs a write, and most answers take only a few
    // milliseconds, so it is withheld at first.
    if (next !== undefined || (!location.isFinal && query.answers.waitedMs < reasonAfterMs)) return undefined;
    // If no node has a copy yet, a node that was just sent a task with this volume counts as having one.
    const expected = isBindDirectory(data.id) ? undefined : query.answers.expectedOn;
    return location.copyNodeIds.length === 0 && expected !== undefined
      ? { ...location, copyNodeIds: [expected] }
      : location;
  }

  /** What the nodes said about a directory that the data `id` needs. Undefined: it is too early to tell. */
  findDirectory(path: string, id: string): DirectoryAnswers | undefined {
    const { copies, waitedMs } = this.#survey.answersOf(path, false);
    if (path !== id) this.#binding.set(path, (this.#binding.get(path) ?? new Set<string>()).add(id));
    const nodes = [...this.#modules.store.table("node").all()];
    if (waitedMs < directoryWaitMs && nodes.some((node) => isResponsive(node) && !copies.has(node.id))) {
      this.#survey.prolong(path);
      return undefined;
    }
    this.#survey.conclude(path);
    return copies;
  }

  /** Notes that a task was sent to this node with data that has no home, so the node is about to have a copy. */
  expect(id: string, nodeId: string): void {
    this.#survey.expect(id, nodeId);
  }

  /** Sends the questions that `find` has noted. */
  ask(): void {
    this.#survey.send();
  }

  /** Does a bounded part of the work. */
  async step(): Promise<void> {
    const { store, writer, clock, warn, log } = this.#modules;
    if (this.#mustScan) this.#scan();
    const successors = take(this.#started, stepMax).filter((id) => this.#checkStartedTask(id));
    const queries = take(this.#due, stepMax).flatMap((id) => this.#queryToWrite(id) ?? []);
    this.ask();
    if (successors.length === 0 && queries.length === 0) return;
    const homes = queries.map(({ id }) => store.table("volume").get(id)?.home);
    const warnings = await writer.update((tx) => {
      for (const id of successors) recordStart(tx, id);
      return queries.flatMap((query) => writeResolution(tx, query, clock.now()));
    });
    for (const warning of warnings) warn(warning);
    queries.forEach(({ id }, at) => {
      const node = store.table("volume").get(id)?.home;
      if (node !== homes[at]) log.info("volume found", { volume: id, node });
      this.#modules.onUpdate(id);
    });
  }

  stop(): void {
    this.#survey.stop();
  }

  #scan(): void {
    this.#mustScan = false;
    const { store } = this.#modules;
    for (const row of store.table("volume").all()) {
      if (!needsVerification(store, row)) continue;
      // The answers may be older than the node that changed.
      if (!row.isUnverified) this.#survey.forget(row.id);
      this.#reopen(row.id, "");
    }
  }

  /** Follows a change of a service. A service that is scaled down to one replica gives its volume a home. */
  #noteService(id: string): void {
    const { store } = this.#modules;
    const service = store.table("service").get(id);
    if (service === undefined || !hasLocalMounts(specOf(store, service))) return;
    for (const task of store.table("task").by("service", id)) if (isRunning(task)) this.#started.add(task.id);
  }

  /** Opens a question for each volume of the task without a row. True: its start changes a row. */
  #checkStartedTask(taskId: string): boolean {
    const { store } = this.#modules;
    const task = store.table("task").get(taskId);
    if (task === undefined) return false;
    const { data, spec } = dataUserOf(store, task);
    for (const { id, isOnlyCopy } of data) {
      const isNew =
        // `isOnlyCopy`: only this replica writes the data, or the service keeps its replicas together. Such data gets a
        // home, but a bind mount only if a label asks for one.
        isOnlyCopy && (!isBindDirectory(id) || asksForOneHome(spec)) && store.table("volume").get(id) === undefined;
      if (isNew && isRunning(task)) this.#reopen(id, taskId);
    }
    // A replica that writes its own copy away from the home has to be listed in the row. So does a *successor*, a task
    // whose start moves the home to its node.
    if (isWanted(task) && rowsSplitBy(store, task).length > 0) return true;
    return data.some(({ id }) => store.table("volume").get(id)?.successor === taskId);
  }

  /** Looks for the data again. A running task is better evidence, so a waiting task does not displace it. */
  #reopen(id: string, taskId: string): void {
    const known = this.#modules.store.table("task").get(this.#unresolved.get(id) ?? "");
    if (known === undefined || !isRunning(known)) this.#unresolved.set(id, taskId);
    this.#due.add(id);
  }

  /** The question about this data, if its row must be written now. */
  #queryToWrite(id: string): HomeQuery | undefined {
    const { store } = this.#modules;
    const row = store.table("volume").get(id);
    if (row !== undefined && row.home !== "" && !needsVerification(store, row)) {
      this.#unresolved.delete(id);
      return undefined;
    }
    const query = this.#buildQuery(id, store.table("task").get(this.#unresolved.get(id) ?? ""));
    const { location, next } = resolveHome(store, query);
    if (!location.isFinal) {
      this.#survey.prolong(id);
      return undefined;
    }
    this.#unresolved.delete(id);
    this.#survey.release(id);
    if (next === undefined) this.#modules.onUpdate(id);
    return next && query;
  }

  #buildQuery(id: string, task: Task | undefined): HomeQuery {
    const { store, clock } = this.#modules;
    const row = store.table("volume").get(id);
    const isOnlyCopy =
      task !== undefined && dataUserOf(store, task).data.some((each) => each.id === id && each.isOnlyCopy);
    // To *measure* a copy is to walk its files for the last write, which decides between several copies.
    const measure = row === undefined ? isOnlyCopy && !isBindDirectory(id) : row.isUnverified || row.home !== "";
    const answers = this.#survey.answersOf(id, measure);
    // A new reader goes where a writer would go. Measuring takes time, so it is done only if there is a choice.
    const isNew = task !== undefined && !isBindDirectory(id) && lastPlacedTask(store, task) === undefined;
    const hasChoice = isNew && [...answers.copies.values()].filter((copy) => copy !== undefined).length > 1;
    return { id, task, answers: hasChoice ? this.#survey.answersOf(id, true) : answers, nowMs: clock.now() };
  }
}

/** Time after which a task says which nodes have not answered. */
const reasonAfterMs = 900;
/** Time that a task waits for the nodes to inspect its bind mounts. */
const directoryWaitMs = 3_000;
const sharedFinding: DataLocation = { isShared: true, copyNodeIds: [], silent: [], isFinal: true };

function writeResolution(tx: Transaction, query: HomeQuery, nowMs: number): readonly DataWarning[] {
  const task = query.task && tx.table("task").get(query.task.id);
  const { next } = resolveHome(tx, { ...query, task });
  return next === undefined ? [] : putRow(tx, next, wallTime(nowMs));
}

function isRunning(task: Task): boolean {
  return stateOf(task) === TaskState.RUNNING && isWanted(task);
}

/** The facts of a node that decide whether a row needs verification. */
function nodeFingerprint(node: Node | undefined): string {
  if (node === undefined) return "";
  return `${node.status?.state} ${isResponsive(node)} ${node.description?.level} ${node.description?.hostname}`;
}

function take(ids: Set<string>, max: number): readonly string[] {
  const taken: string[] = [];
  for (const id of ids) {
    if (taken.length >= max) break;
    ids.delete(id);
    taken.push(id);
  }
  return taken;
}
