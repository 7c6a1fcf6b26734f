// The scheduler's loop. A round places the tasks that may find a node and writes that; the others learn why they wait.
// All work is done in slices, so that a large cluster or service does not hold the process.

import { type Counter, type WallTime, wallTime } from "../base/index.ts";
import type { NodeVolumes } from "../model/index.ts";
import {
  dataUserOf,
  LeaderLoop,
  type LoopModules,
  type RowChange,
  type Transaction,
  type View,
} from "../store/index.ts";
import { Recheck } from "./affinity/recheck.ts";
import { ClusterState } from "./cluster.ts";
import { passesAll } from "./decide/filters.ts";
import type { DataLocations } from "./homes/decision.ts";
import { Locator } from "./homes/locator.ts";
import type { DataWarning } from "./homes/record.ts";
import { ReplicaTracker } from "./homes/replica-tracker.ts";
import { Verifier } from "./homes/verifier.ts";
import { Reasons, type ReasonUpdate } from "./reasons.ts";
import { Round, roundMax } from "./round.ts";
import { type Assignment, assign, explainWait, isSchedulable, shutDown } from "./write.ts";

/** The loop works for this long, then other work can run. */
const sliceMs = 6;
/**
 * Up to this many changed nodes are compared with each waiting group. If there are more, all groups are tried again.
 */
const freedMax = 64;

export interface SchedulerModules extends LoopModules {
  readonly volumes: Pick<NodeVolumes, "list">;
  /** Calls `fn` once everything that is ready now has run. Absent: the clock's next moment is used. */
  readonly nextTurn?: (fn: () => void) => void;
}

export class Scheduler extends LeaderLoop<SchedulerModules> {
  readonly tables = ["task", "node", "revision", "volume", "replicaCopies", "service", "cluster"] as const;
  readonly #cluster: ClusterState;
  readonly #reasons: Reasons;
  /** Finds the *home* of a volume: the node that stores its data. */
  readonly #locator: Locator;
  /** Asks each home whether it still has its data. */
  readonly #verifier: Verifier;
  /** Follows the copies of data that several replicas write on different nodes. */
  readonly #replicas: ReplicaTracker;
  readonly #placed: Counter;
  readonly #dataWarnings: Counter;
  /** Whether all rows must be read before anything is decided. */
  #mustRebuild = true;
  /** The write under way. The next round is decided meanwhile. */
  #writing: Promise<void> = Promise.resolve();
  #sliceBegan = 0;

  constructor(modules: SchedulerModules) {
    super(modules);
    this.#cluster = new ClusterState(modules.store, (taskId) => this.#locator.started(taskId));
    const onUpdate = (id: string): void => {
      this.#cluster.localDataQueue.wake(id);
      this.wakeup.notify();
    };
    const homes = { ...modules, onUpdate, warn: (warning: DataWarning) => this.#warn(warning) };
    this.#locator = new Locator(homes);
    this.#verifier = new Verifier(homes);
    this.#replicas = new ReplicaTracker(homes);
    this.#reasons = new Reasons(this.#cluster, modules.clock, () => this.wakeup.notify());
    this.#placed = modules.metrics.counter("skep_scheduler_placements_total", "Tasks that were given a node.");
    this.#dataWarnings = modules.metrics.counter(
      "skep_scheduler_data_warnings_total",
      "Times that a task started, or may have started, without its data.",
    );
  }

  override async run(signal: AbortSignal): Promise<void> {
    try {
      await super.run(signal);
    } finally {
      this.#reasons.stop();
      this.#locator.stop();
      this.#verifier.stop();
      this.#replicas.stop();
    }
  }

  /**
   * Only notes that all rows must be read. The loop does that in its next turns, since nothing may be decided on half
   * of them.
   */
  override rebuild(): Iterable<never> {
    this.#mustRebuild = true;
    return [];
  }

  override onChanges(changes: readonly RowChange[]): void {
    this.#cluster.note(changes);
    for (const change of changes) {
      this.#locator.note(change);
      this.#verifier.note(change);
      this.#replicas.note(change);
    }
    this.wakeup.notify();
  }

  async work(signal: AbortSignal): Promise<void> {
    while (this.#mustRebuild) await this.#rebuild(signal);
    this.#sliceBegan = this.modules.clock.monotonic();
    for (;;) {
      this.#cluster.reservations.sync();
      this.#wakeBlocked();
      this.#cluster.wakeAffected();
      // Stale tasks were told to shut down before they got a node, so no agent will end them.
      if (this.#cluster.stale.size > 0) await this.#shutDownStale();
      if (this.#locator.hasWork) await this.#pipelineWrite(this.#locator.step());
      if (this.#verifier.hasWork) await this.#pipelineWrite(this.#verifier.step());
      if (this.#replicas.hasWork) await this.#pipelineWrite(this.#replicas.step());
      const { pending, preassigned, localDataQueue } = this.#cluster;
      if (pending.hasQueued || preassigned.hasQueued || localDataQueue.hasQueued)
        await this.#pipelineWrite(this.#write(this.#decide()));
      else if (!this.#hasHomesWork && this.#cluster.freed.size === 0) break;
    }
    await this.#writing;
    if (this.#reasons.isDue()) await this.#refreshReasons();
  }

  get #hasHomesWork(): boolean {
    return this.#locator.hasWork || this.#verifier.hasWork || this.#replicas.hasWork;
  }

  async #rebuild(signal: AbortSignal): Promise<void> {
    // Tasks that are being written would be counted twice, or not at all.
    await this.#writing.catch(() => undefined);
    this.#mustRebuild = false;
    this.#locator.scan();
    this.#verifier.rebuild();
    this.#replicas.rebuild();
    await this.modules.store.turns.run(this.#rebuilding(), signal);
  }

  *#rebuilding(): Iterable<void> {
    for (const _ of this.#cluster.rebuild(this.modules.clock.now())) {
      yield;
      // The rebuild begins again.
      if (this.#mustRebuild) return;
    }
  }

  /** Tries a waiting group again only if a changed node would now take one of its tasks. */
  #wakeBlocked(): void {
    const { freed, pending, preassigned, localDataQueue } = this.#cluster;
    if (freed.size === 0) return;
    this.#cluster.reasonsAreStale = true;
    const infos = [...freed];
    freed.clear();
    for (const info of infos) {
      preassigned.wake(info.id);
      localDataQueue.wakeNode(info.id);
    }
    for (const groups of [...pending.blocked()]) {
      const [sample] = groups;
      if (sample === undefined) continue;
      // One group stands for all with the same needs. These two filters depend on its service, so they are left out.
      const filters = sample.filters.filter(({ name }) => name !== "max replicas" && name !== "affinity");
      const unblocks = infos.length > freedMax || infos.some((info) => passesAll(info, { ...sample, filters }));
      if (unblocks) for (const group of [...groups]) pending.wake(group);
    }
  }

  #decide(): Round {
    const { pending, preassigned } = this.#cluster;
    this.#cluster.reservations.sync();
    const round = new Round(this.modules.store, this.#cluster, this.#reasons);
    this.#decideLocalDataTasks(round);
    if (preassigned.hasQueued) round.confirmPreassigned();
    while (!round.isFull && !this.#isSliceOver) {
      const group = pending.nextQueued();
      if (group === undefined) break;
      round.decide(group, this.modules.clock.now());
    }
    return round;
  }

  #decideLocalDataTasks(round: Round): void {
    const { store, clock } = this.modules;
    const { localDataQueue } = this.#cluster;
    while (localDataQueue.hasQueued && !round.isFull && !this.#isSliceOver) {
      const task = store.table("task").get(localDataQueue.nextQueued());
      if (task === undefined || !isSchedulable(task)) continue;
      const locations: DataLocations = {
        of: (data) => this.#locator.find(data, task),
        inDirectory: (path, id) => this.#locator.findDirectory(path, id),
        isCurrent: (row) => this.#verifier.isCurrent(row),
      };
      this.#cluster.reservations.without(task, () => round.decideLocalDataTask(task, locations, clock.now()));
    }
    this.#locator.ask();
  }

  /** At most one write is under way while the next round is decided. */
  async #pipelineWrite(write: Promise<void>): Promise<void> {
    const before = this.#writing;
    this.#writing = write;
    // The next `await` of this write reports its failure.
    write.catch(() => undefined);
    await before;
    await this.#yieldIfDue();
  }

  async #write({ assignments: decided, reported, refused }: Round): Promise<void> {
    const assignments = writersFirst(this.modules.store, decided);
    const now = this.#now();
    const warnings: DataWarning[] = [];
    for (const { inputs, info } of assignments) inputs?.locations.forEach((_, id) => this.#locator.expect(id, info.id));
    try {
      await Promise.all([
        this.#assign(assignments, now, warnings),
        this.#update(refused, (tx, each) => explainWait(tx, each.taskId, each.reason, now, each.details)),
        ...reported.map((each) => this.#writeReason(each, now)),
      ]);
      for (const warning of warnings) this.#warn(warning);
    } finally {
      for (const { taskId } of assignments) this.#cluster.finishWrite(taskId);
    }
  }

  async #assign(assignments: readonly Assignment[], now: WallTime, warnings: DataWarning[]): Promise<void> {
    if (assignments.length === 0) return;
    const placed = await this.modules.writer.update((tx) => {
      const recheck = new Recheck(tx);
      return assignments.filter((assignment) => assign(tx, assignment, now, { warnings, recheck }));
    });
    this.#placed.add(placed.length);
  }

  #warn({ volume, message }: DataWarning): void {
    this.#dataWarnings.add();
    // @log A task left its home under `prefer`, or a node that may have a copy did not respond. Compare the copies with
    // `skep volume inspect`.
    this.modules.log.warn("a task may lack its data", { volume, reason: message });
  }

  async #writeReason(reported: ReasonUpdate, now: WallTime): Promise<void> {
    const { taskIds, reason } = reported;
    // The tasks that say instead that they wait for the task that they replace.
    const early = new Set<string>();
    for (let at = 0; at < taskIds.length; at += roundMax) {
      await this.#update(taskIds.slice(at, at + roundMax), (tx, id) => {
        if (!explainWait(tx, id, reason, now)) early.add(id);
      });
    }
    this.#reasons.postpone(reported, [...early]);
  }

  /** One transaction for all `items`. */
  async #update<T>(items: readonly T[], write: (tx: Transaction, item: T) => void): Promise<void> {
    if (items.length === 0) return;
    await this.modules.writer.update((tx) => {
      for (const item of items) write(tx, item);
    });
  }

  async #refreshReasons(): Promise<void> {
    for (const reported of this.#reasons.refresh()) {
      if (reported) await this.#writeReason(reported, this.#now());
      await this.#yieldIfDue();
      // Placing tasks comes before writing why others wait.
      if (this.#cluster.freed.size > 0 || this.#mustRebuild) return;
    }
  }

  async #shutDownStale(): Promise<void> {
    const ids = [...this.#cluster.stale].slice(0, roundMax);
    for (const id of ids) this.#cluster.stale.delete(id);
    const now = this.#now();
    await this.#update(ids, (tx, id) => shutDown(tx, id, now));
  }

  get #isSliceOver(): boolean {
    return this.modules.clock.monotonic() - this.#sliceBegan > sliceMs;
  }

  /** Gives other work its turn once the slice is over. */
  async #yieldIfDue(): Promise<void> {
    if (!this.#isSliceOver) return;
    const { clock, nextTurn = (fn) => void clock.after(0, fn) } = this.modules;
    await new Promise<void>((resolve) => nextTurn(resolve));
    this.#sliceBegan = clock.monotonic();
  }

  #now(): WallTime {
    return wallTime(this.modules.clock.now());
  }
}

/** Sorts writers first, as their placement writes the home. A reader sent to another node is then decided again. */
function writersFirst(view: View, assignments: readonly Assignment[]): readonly Assignment[] {
  const writes = ({ inputs, taskId }: Assignment): boolean => {
    const task = inputs && view.table("task").get(taskId);
    return task !== undefined && dataUserOf(view, task).data.some(({ isOnlyCopy }) => isOnlyCopy);
  };
  const writers = new Set(assignments.filter(writes));
  return writers.size === 0 ? assignments : [...writers, ...assignments.filter((each) => !writers.has(each))];
}
