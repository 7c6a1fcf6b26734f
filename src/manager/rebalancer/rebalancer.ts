// The rebalancer's loop. It evaluates the steps under way, and then chooses the next step. It does nothing
// while no service has a request or rebalances automatically.
//
// A *step* moves one task to another node. For example, h3 joins, and `web` has `skep.rebalance=auto`:
//
// 1. `#choose` finds that h3 has not been stable for a minute, and sets the time for the next *choice*.
// 2. That choice begins a step, which is stored in the service's row. The orchestrator starts and stops its tasks.
// 3. `#advance` ends the step once the new task has run. The next choice follows, until no move is an improvement.

import type { Node, Service } from "../../gen/skep/v1/objects.ts";
import {
  defaultZone,
  isRebalancedAutomatically,
  isRunning,
  isWanted,
  replicasOf,
  stateOf,
  zoneOf,
} from "../../model/index.ts";
import { LeaderLoop, type LoopModules, type RowChange, specOf, type Transaction } from "../../store/index.ts";
import { type Choice, choose } from "./choose.ts";
import { Steadiness } from "./steadiness.ts";
import { outcomeOf } from "./step.ts";
import { followsData, steadyMsOf } from "./subjects.ts";
import { advance, begin, endRequest, failedNodesOf, withoutFailures, withWait } from "./write.ts";

/** The most rebalance steps under way in the swarm. */
const stepsMax = 4;
/** Steps begin at least this far apart, and the steps under way are checked this often. */
const paceMs = 1_000;
/** A choice reads every task. The pause after it is this many times as long as the choice took. */
const pauseFactors = { busy: 4, resting: 50 };
/**
 * After a failed step, a service pauses for this many times its steady time, the time for which its tasks must be
 * unchanged before a step. It avoids the target node for an hour.
 */
const failurePauses = 5;
const failureMs = 3_600_000;
/** Each service has a transaction of its own, because a service with many ports has a large row. */
const openWritesMax = 50;

export class Rebalancer extends LeaderLoop<LoopModules> {
  readonly tables = ["service", "task", "node", "cluster"] as const;
  readonly #steadiness = new Steadiness();
  /** The services with a request, a step, a wait or automatic rebalancing. All times in this class are monotonic. */
  readonly #services = new Map<string, { changedAtMs: number; failedAtMs: number | undefined }>();
  /** The step under way of each service: its new task, when this leader first saw it, and since when that task runs. */
  readonly #steps = new Map<string, { readonly taskId: string; readonly atMs: number; runningAtMs?: number }>();
  /** The nodes outside the default zone. */
  readonly #zoned = new Set<string>();
  #isRead = false;
  /** When the next choice is due, and how early it may be. */
  #dueAtMs = Number.POSITIVE_INFINITY;
  #notBeforeMs = 0;

  override *rebuild(): Iterable<void> {
    this.#isRead = false;
    this.#zoned.clear();
    for (const node of this.modules.store.table("node").all()) yield this.#noteNode(node.id, node);
    for (const id of this.#services.keys()) yield this.#noteService(id);
    for (const { id } of this.modules.store.table("service").all()) yield this.#noteService(id);
    this.#isRead = true;
    this.#dueAtMs = 0;
  }

  override onChanges(changes: readonly RowChange[]): void {
    for (const change of changes) this.#note(change);
    if (this.#services.size > 0) this.wakeup.notify();
  }

  async work(signal: AbortSignal): Promise<number | void> {
    if (!this.#isRead) return;
    for (const id of [...this.#steps.keys()]) await this.#advance(id);
    if (this.#nextChoiceInMs <= 0) await this.#choose(signal);
    if (this.#services.size > 0) return Math.min(this.#nextChoiceInMs, this.#steps.size > 0 ? paceMs : failureMs);
  }

  #note({ table, id, row, previous }: RowChange): void {
    if (table === "node") this.#noteNode(id, row);
    else if (table === "service") {
      this.#noteService(id);
      const isNewRequest = row?.rebalance?.isRequested && !previous?.rebalance?.isRequested;
      if (isNewRequest && this.#steps.size === 0) this.#notBeforeMs = 0;
    } else if (table === "cluster" && row?.spec?.rebalance !== previous?.spec?.rebalance) {
      for (const service of this.modules.store.table("service").all()) this.#noteService(service.id);
    } else if (table === "task") {
      if (row === undefined) return;
      const isUnchanged = previous && stateOf(row) === stateOf(previous) && isWanted(row) === isWanted(previous);
      if (isUnchanged) return;
      const known = this.#services.get(row.serviceId);
      // A task of the service has changed, and not because of a step, so the service must settle again (`#restMs`).
      if (known !== undefined && !this.#steps.has(row.serviceId) && isWanted(row)) known.changedAtMs = this.#nowMs;
    }
    this.#dueAtMs = 0;
  }

  #noteNode(id: string, node: Node | undefined): void {
    this.#steadiness.note(id, node, this.#nowMs);
    const hadZones = this.#hasZones;
    if (node && zoneOf(node) !== defaultZone) this.#zoned.add(id);
    else this.#zoned.delete(id);
    if (hadZones === this.#hasZones) return;
    for (const service of this.modules.store.table("service").all()) this.#noteService(service.id);
  }

  get #hasZones(): boolean {
    return this.#zoned.size > 0;
  }

  #noteService(id: string): void {
    const service = this.modules.store.table("service").get(id);
    const taskId = service?.rebalance?.move?.taskId;
    if (taskId === undefined) this.#steps.delete(id);
    else if (this.#steps.get(id)?.taskId !== taskId) this.#steps.set(id, { taskId, atMs: this.#nowMs });
    if (service === undefined || !this.#concerns(service)) return void this.#services.delete(id);
    const known = this.#services.getOrInsertComputed(id, () => ({ changedAtMs: this.#nowMs, failedAtMs: undefined }));
    known.failedAtMs = failedNodesOf(service).length === 0 ? undefined : (known.failedAtMs ?? this.#nowMs);
  }

  #concerns(service: Service): boolean {
    const { rebalance, notes } = service;
    // A *wait* is a stored note that says why the service is not being rebalanced. It has to be kept current.
    const hasWait = notes.some(({ feature, kind }) => feature === "rebalance" && kind !== "action");
    return rebalance?.isRequested || rebalance?.move !== undefined || hasWait || this.#isAutomatic(service);
  }

  #isAutomatic(service: Service): boolean {
    const { store } = this.modules;
    const spec = specOf(store, service);
    if (replicasOf(spec) === undefined) return false;
    if (isRebalancedAutomatically(spec, store.cluster)) return true;
    // In a swarm with zones, a task moves to the zone of its stack's data even without automatic rebalancing.
    return this.#hasZones && followsData(store, spec);
  }

  async #advance(id: string): Promise<void> {
    const { store, writer, clock } = this.modules;
    const service = store.table("service").get(id);
    const times = this.#steps.get(id);
    const step = service?.rebalance?.move;
    if (service === undefined || times === undefined || step?.taskId !== times.taskId) return;
    const task = store.table("task").get(step.taskId);
    if (task !== undefined && isRunning(task)) times.runningAtMs ??= this.#nowMs;
    const ages = { stepMs: this.#nowMs - times.atMs, runningMs: this.#nowMs - (times.runningAtMs ?? this.#nowMs) };
    if (outcomeOf(store, service, step, ages).kind === "wait") return;
    const outcome = await writer.update((tx) => advance(tx, id, ages, clock.now()));
    this.#noteService(id);
    const known = this.#services.get(id);
    if (outcome === "failed" && known !== undefined) known.failedAtMs = this.#nowMs;
  }

  get #nextChoiceInMs(): number {
    if (this.#services.size === 0 || this.#steps.size >= stepsMax) return Number.POSITIVE_INFINITY;
    return Math.max(this.#dueAtMs, this.#notBeforeMs) - this.#nowMs;
  }

  async #choose(signal: AbortSignal): Promise<void> {
    const { store: view, clock } = this.modules;
    const nowMs = this.#nowMs;
    this.#dueAtMs = Number.POSITIVE_INFINITY;
    await this.#forgetFailures();
    const restMs = (service: Service): number => this.#restMs(service, nowMs);
    const busy = new Set(this.#steps.keys());
    const facts = { view, wallMs: clock.now(), nowMs, steadiness: this.#steadiness, busy, restMs };
    const ids = [...this.#services.keys()];
    let choice: Choice = {};
    function* work(): Iterable<void> {
      choice = yield* choose(facts, ids);
    }
    await view.turns.run(work(), signal);
    const tookMs = this.#nowMs - nowMs;
    await this.#carryOut(choice);
    const isBusy = choice.begin || busy.size > 0 || choice.endedRequests;
    const factor = isBusy ? pauseFactors.busy : pauseFactors.resting;
    this.#notBeforeMs = this.#nowMs + Math.max(paceMs, factor * tookMs);
    const failures = [...this.#services.values()].flatMap(({ failedAtMs }) => failedAtMs ?? []);
    const againAtMs = choice.begin ? 0 : nowMs + (choice.againInMs ?? Number.POSITIVE_INFINITY);
    this.#dueAtMs = failures.reduce((due, atMs) => Math.min(due, atMs + failureMs), Math.min(this.#dueAtMs, againAtMs));
  }

  async #carryOut({ begin: next, endedRequests = [], waits }: Choice): Promise<void> {
    const { store, writer, clock } = this.modules;
    if (next !== undefined) {
      await writer.update((tx) => begin(tx, next.step, next.revision, clock.now()));
      this.#noteService(next.step.subject.group.serviceId);
    }
    await this.#write(endedRequests, (tx, { id }) => endRequest(tx, id, clock.now()));
    if (waits === undefined) return;
    const waiting = (service: Service): Service => withWait(service, waits.get(service.id), clock.now());
    const changed = [...this.#services.keys()].filter((id) => {
      const service = store.table("service").get(id);
      return service !== undefined && waiting(service) !== service;
    });
    await this.#write(changed, (tx, service) => tx.put("service", waiting(service)));
  }

  async #forgetFailures(): Promise<void> {
    const over = [...this.#services].filter(([id, { failedAtMs }]) => {
      if (failedAtMs === undefined) return false;
      const service = this.modules.store.table("service").get(id);
      if (service === undefined) return false;
      return this.#nowMs >= failedAtMs + failureMs || !this.#isAutomatic(service);
    });
    await this.#write(
      over.map(([id]) => id),
      (tx, service) => tx.put("service", withoutFailures(service)),
    );
  }

  async #write(ids: readonly string[], write: (tx: Transaction, service: Service) => void): Promise<void> {
    const writeOne = (id: string): Promise<void> =>
      this.modules.writer.update((tx) => {
        const service = tx.table("service").get(id);
        if (service !== undefined) write(tx, service);
      });
    for (let at = 0; at < ids.length; at += openWritesMax)
      await Promise.all(ids.slice(at, at + openWritesMax).map(writeOne));
  }

  /**
   * How much longer the service must be left alone after a change of its tasks or a failed step. A service whose tasks
   * keep restarting never rests for long enough.
   */
  #restMs(service: Service, nowMs: number): number {
    const { changedAtMs = nowMs, failedAtMs = Number.NEGATIVE_INFINITY } = this.#services.get(service.id) ?? {};
    const steadyMs = steadyMsOf(specOf(this.modules.store, service));
    return Math.max(0, changedAtMs + steadyMs - nowMs, failedAtMs + failurePauses * steadyMs - nowMs);
  }

  get #nowMs(): number {
    return this.modules.clock.monotonic();
  }
}
