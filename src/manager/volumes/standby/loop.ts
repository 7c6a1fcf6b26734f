// Keeps a row for each storage pool that asks for a *standby*: a copy on a second node. Runs the *cycles* of each row,
// which send a snapshot from the *home*, the node with the data, to the standby, and records what they achieve.

import { type Environment, newId, SwarmError } from "../../../base/index.ts";
import { LeaseState, type Standby } from "../../../gen/skep/v1/standby.ts";
import type { StandbySnapshot } from "../../../gen/skep/v1/transfer.ts";
import { deepEqual } from "../../../model/index.ts";
import {
  hasStandbyLabel,
  isBeingErased,
  LeaderLoop,
  leaseCovers,
  mayWrite,
  type RowChange,
  specOf,
  standbyOf,
  withNodes,
} from "../../../store/index.ts";
import type { VolumeLocks } from "../transfer/index.ts";
import { type CycleModules, Cycles } from "./cycles.ts";
import { isInDoubt, isSuperfluous, type WantedRows, wantedRows } from "./rows.ts";
import { Upkeep, type UpkeepModules } from "./upkeep.ts";

/** A deploy or a removal changes its services one by one, and only its outcome counts. */
const settleMs = 3_000;
const lookMs = 5_000;
const upkeepMs = 60_000;
/** @limit Volumes: time for which a standby outlasts its label or its project */
const lingerMs = 60_000;
/** @limit Volumes: first copies to standbys that one node sends at a time */
const firstCopiesMax = 4;
const faultLengthMax = 500;

type Modules = UpkeepModules &
  CycleModules &
  Pick<Environment, "random" | "metrics"> & { readonly locks: Pick<VolumeLocks, "has"> };

/** What the leader knows about one row. */
interface Watch {
  readonly upkeep: Upkeep;
  cycles?: Cycles | undefined;
  upkeepDueMs: number;
  /** When the row's error may be reworded next, so that a changing message does not cause a write in every round. */
  textDueMs: number;
  /** Since when the row has been unwanted, with copies that protect nothing. */
  superfluousSinceMs?: number | undefined;
}

export class StandbyLoop extends LeaderLoop<Modules> {
  readonly tables = ["service", "volume", "node", "standby"] as const;
  /** The services with the label. Without any and without rows, the loop reads nothing. */
  readonly #labelled = new Set<string>();
  readonly #watches = new Map<string, Watch>();
  readonly #cycleJobs = this.newJobs<Cycles>(Number.POSITIVE_INFINITY);
  readonly #upkeepJobs = this.newJobs(Number.POSITIVE_INFINITY);
  #wanted: WantedRows | undefined;
  #cycleCount = 0;

  override run(signal: AbortSignal): Promise<void> {
    // @metric {volume} On the leader. Absent until the first copy is complete.
    this.modules.metrics.collected(
      "skep_standby_age_seconds",
      "The time since a standby last equalled its home.",
      () => (signal.aborted ? [] : this.#ages()),
    );
    return super.run(signal);
  }

  /** Resolves with the standby's snapshot after a cycle that starts from now on. */
  async cycleNow(id: string, signal: AbortSignal): Promise<StandbySnapshot> {
    const row = this.modules.store.table("standby").get(id);
    const cycles = row && this.#cyclesOf(row);
    if (!cycles) throw new SwarmError("FailedPrecondition", "the pool has no standby");
    // The first failure may only have dropped what the leader remembered of the nodes.
    const attempt = () => cycles.next(signal);
    return attempt()
      .catch(attempt)
      .catch(async (error: unknown) => {
        // The nodes reject an *epoch* below the highest that they have seen, as after a restore of the swarm. The row's
        // epoch is then raised, and the cycle is repeated.
        const { neededEpoch: epoch } = cycles;
        if (epoch <= row.epoch || signal.aborted) throw error;
        await this.#watchOf(row).upkeep.update((now) => now.epoch === row.epoch && withNodes(now, { epoch }));
        return this.cycleNow(id, signal);
      });
  }

  /** The swarm's time at which the standby last equalled its home. Undefined: it has no snapshot, or has not said. */
  currentAtMs(id: string): number | undefined {
    return this.#watches.get(id)?.cycles?.currentAtMs;
  }

  /** The node that stands by for a volume, and the time since its copy last equalled the home's. */
  ofVolume(name: string) {
    const { store, time } = this.modules;
    const volume = store.table("volume").get(name);
    const row = volume && standbyOf(store, volume);
    const atMs = row && this.currentAtMs(row.id);
    const takesOver = row?.lease?.state === LeaseState.HELD && leaseCovers(row.lease, row);
    return row && { nodeId: row.nodeId, ageMs: atMs && Math.max(0, time.nowMs - atMs), takesOver };
  }

  override *rebuild(): Iterable<unknown> {
    this.#wanted = undefined;
    for (const { id } of this.modules.store.table("service").all()) yield this.#note(id);
  }

  override onChanges(changes: readonly RowChange[]): void {
    for (const { table, id } of changes) {
      if (table === "service") this.#note(id);
      if (table !== "node") this.#wanted = undefined;
      if (table === "standby") this.wakeup.notify();
      if (table === "standby") this.#hurry((row) => row.id === id);
      if (this.#labelled.has(id)) this.#hurry(() => true);
      if (table === "node") this.#hurry(({ nodeId, fault }) => nodeId === id || nodeId === "" || fault !== "");
    }
    if (this.#isConcerned) this.wakeWithin(settleMs);
  }

  async work(): Promise<number | void> {
    const { store } = this.modules;
    for (const [id, watch] of this.#watches) {
      if (store.table("standby").get(id)) continue;
      this.#stop(watch);
      this.#watches.delete(id);
    }
    if (!this.#isConcerned || !mayWrite(store, "standby")) return;
    this.#wanted ??= wantedRows(store);
    const wanted = this.#wanted;
    if (wanted.rows.some((row) => row !== store.table("standby").get(row.id))) return this.#storeRows();
    const active = new Set(wanted.rows);
    for (const row of store.table("standby").all()) {
      // While the home may not have the newest data, no cycle may overwrite the standby's copy.
      if (isInDoubt(store, row)) this.#stop(this.#watchOf(row));
      else if (active.has(row)) this.#tend(row);
      else this.#retire(row, wanted);
    }
    return lookMs;
  }

  #ages() {
    const names = new Set([...this.modules.store.table("standby").all()].flatMap(({ volumes }) => volumes));
    return [...names].flatMap((volume) => {
      const ageMs = this.ofVolume(volume)?.ageMs;
      return ageMs === undefined ? [] : { labels: { volume }, value: ageMs / 1000 };
    });
  }

  get #isConcerned(): boolean {
    return this.#labelled.size > 0 || this.modules.store.table("standby").size > 0;
  }

  #note(id: string): void {
    const { store } = this.modules;
    const service = store.table("service").get(id);
    if (service && hasStandbyLabel(specOf(store, service))) this.#labelled.add(id);
    else this.#labelled.delete(id);
  }

  /** Brings the next upkeep of these rows forward. */
  #hurry(matches: (row: Standby) => boolean): void {
    const dueMs = this.modules.clock.monotonic() + settleMs;
    for (const row of this.modules.store.table("standby").all()) {
      const watch = this.#watches.get(row.id);
      if (watch && matches(row)) watch.upkeepDueMs = Math.min(watch.upkeepDueMs, dueMs);
    }
  }

  async #storeRows(): Promise<number> {
    const { writer, random } = this.modules;
    await writer.update((tx) => {
      for (const row of wantedRows(tx).rows)
        if (row !== tx.table("standby").get(row.id)) tx.put("standby", { ...row, id: row.id || newId(random) });
    });
    this.#wanted = undefined;
    return 0;
  }

  /**
   * Keeps a wanted row's cycles running, and stores their result. When its *upkeep* is due, it checks the standby's
   * node, has it fetch the tasks' images, and deletes the copies on former standbys.
   */
  #tend(row: Standby): void {
    const { clock } = this.modules;
    const watch = this.#watchOf(row);
    const { upkeep } = watch;
    const cycles = this.#awaitsTurn(row, watch) ? undefined : this.#cyclesOf(row);
    watch.superfluousSinceMs = undefined;
    const report = this.#reportOf(row, watch);
    const isDue = clock.monotonic() >= watch.upkeepDueMs;
    if (!report && !isDue) return;
    this.#upkeepJobs.start(row.id, async (signal) => {
      if (report) {
        watch.textDueMs = clock.monotonic() + upkeepMs;
        return upkeep.update((now) => deepEqual(now, row) && report);
      }
      watch.upkeepDueMs = clock.monotonic() + upkeepMs;
      await upkeep.place(row, cycles?.isFull ?? false, signal);
      if (row.isComplete) this.#upkeepJobs.start(`${row.id} needs`, (own) => upkeep.provide(row, own));
      if (row.isComplete && cycles?.isCurrent) await upkeep.dropFormer(row, true, signal);
    });
  }

  /** Whether a first copy must wait its turn. Many full copies at once would delay the home's other cycles. */
  #awaitsTurn(row: Standby, watch: Watch): boolean {
    if (row.isComplete || (watch.cycles && keyOf(watch.cycles.row) === keyOf(row))) return false;
    this.#stop(watch);
    const copying = this.#cycleJobs.running.filter((each) => each.isFirstCopy && each.row.home === row.home);
    return copying.length >= firstCopiesMax;
  }

  /** The row with what the cycles have achieved, unless it says that already. */
  #reportOf(row: Standby, { cycles, upkeep, textDueMs }: Watch): Standby | undefined {
    const { store, locks } = this.modules;
    // The row adopts a higher epoch from the nodes, unless a takeover by the standby may be raising it right now.
    const mayBePromoting = row.volumes.some((id) => locks.has(id) || store.table("volume").get(id)?.move);
    if (cycles && cycles.neededEpoch > row.epoch && !mayBePromoting)
      return withNodes(row, { epoch: cycles.neededEpoch });
    const isComplete = row.isComplete || row.volumes.every((id) => cycles?.copied?.includes(id));
    const faults = [cycles ? cycles.fault : "", upkeep.fault, row.isComplete ? upkeep.needsFault : ""];
    // Each fault is a text, "" for none, or undefined if it is too early to tell. In doubt, the stored fault stays.
    const found = faults.find(Boolean)?.slice(0, faultLengthMax) ?? (faults.includes(undefined) ? row.fault : "");
    const isRewording = found !== "" && row.fault !== "" && this.modules.clock.monotonic() < textDueMs;
    const fault = isRewording ? row.fault : found;
    return isComplete === row.isComplete && fault === row.fault ? undefined : { ...row, isComplete, fault };
  }

  /** Ends the cycles of a row that is no longer wanted, and deletes its copies once they protect nothing. */
  #retire(row: Standby, wanted: WantedRows): void {
    const { store, writer, clock } = this.modules;
    const watch = this.#watchOf(row);
    const { upkeep } = watch;
    this.#stop(watch);
    const nowMs = clock.monotonic();
    watch.superfluousSinceMs = isSuperfluous(store, row, wanted) ? (watch.superfluousSinceMs ?? nowMs) : undefined;
    const isErased = isBeingErased(store, row);
    const isOver = isErased || nowMs - (watch.superfluousSinceMs ?? nowMs) >= lingerMs;
    if (isErased && row.home !== "") watch.upkeepDueMs = 0;
    const change = (changed: Standby) => () => upkeep.update((now) => deepEqual(now, row) && changed);
    // Only an erasure waits for the deletion, and shows why it fails.
    const fault = isErased && row.home === "" ? upkeep.dropFault.slice(0, faultLengthMax) : "";
    if (row.fault !== fault) return this.#upkeepJobs.start(row.id, change({ ...row, fault }));
    if (!isOver || nowMs < watch.upkeepDueMs) return;
    // A row without a home is never wanted again, so no later label finds a copy that is half deleted.
    if (row.home !== "") return this.#upkeepJobs.start(row.id, change(withNodes(row, { home: "", nodeId: "" })));
    this.#upkeepJobs.start(row.id, async (signal) => {
      watch.upkeepDueMs = nowMs + (isErased ? lookMs : upkeepMs);
      const hasSuccessor = row.volumes.some((id) => wanted.volumes.has(id));
      await upkeep.dropFormer(row, hasSuccessor, signal);
      if (store.table("standby").get(row.id)?.former.length === 0)
        await writer.update((tx) => tx.delete("standby", row.id));
    });
  }

  /** Starts the cycles for the row's present nodes, unless they run. */
  #cyclesOf(row: Standby): Cycles | undefined {
    const watch = this.#watchOf(row);
    if (watch.cycles && keyOf(watch.cycles.row) === keyOf(row)) return watch.cycles;
    this.#stop(watch);
    if (row.nodeId === "") return undefined;
    const cycles = new Cycles(row, this.modules, () => this.wakeup.notify());
    // The golden ratio spreads any number of pools evenly.
    const phase = (++this.#cycleCount * 0.618) % 1;
    this.#cycleJobs.start(String(this.#cycleCount), (signal) => cycles.run(phase, signal), cycles);
    watch.cycles = cycles;
    return cycles;
  }

  #stop(watch: Watch): void {
    const { cycles } = watch;
    if (cycles) this.#cycleJobs.cancel(new SwarmError("Aborted", "the standby has changed"), (each) => each === cycles);
    watch.cycles = undefined;
  }

  #watchOf({ id }: Standby): Watch {
    return this.#watches.getOrInsertComputed(id, () => ({
      upkeep: new Upkeep(id, this.modules),
      upkeepDueMs: 0,
      textDueMs: 0,
    }));
  }
}

/** Cycles end when this changes. */
function keyOf({ home, pool, epoch, nodeId }: Standby): string {
  return [home, pool, epoch, nodeId].join();
}
