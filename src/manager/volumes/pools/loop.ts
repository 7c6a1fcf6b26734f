// Asks each *home*, the node that has a volume's data, whether that data is in the pool that its labels call for, and
// moves each group of volumes into or out of its pool.
//
// A move copies while the tasks run, and stops them only for the last pass. It waits until no deploy, update or job
// uses the group. The node alone knows where the files are, so a new leader only has to ask again.

import { isKind, type Log, messageOf, newId, type Random } from "../../../base/index.ts";
import type { VolumeCopy } from "../../../gen/skep/v1/copies.ts";
import { TransferStep } from "../../../gen/skep/v1/transfer.ts";
import type { VolumePool } from "../../../gen/skep/v1/volume.ts";
import {
  deepEqual,
  isBindDirectory,
  isCopyLost,
  isJob,
  isOnNode,
  isRunning,
  isUpdating,
  isWanted,
  type NodeVolumes,
  poolFamily,
  stackOf,
  type VolumeMoves,
} from "../../../model/index.ts";
import {
  hasPoolLabel,
  isInPool,
  LeaderLoop,
  mayWrite,
  type PoolPlan,
  poolPlansOf,
  type RowChange,
  specOf,
  type Transaction,
  type WriterModules,
} from "../../../store/index.ts";
import type { Archives, Copier, TransferJobs } from "../transfer/index.ts";

/** A deploy or a removal changes its services one by one, and only its outcome counts. */
const settleMs = 3_000;
const askMs = 60_000;
const awayMs = 10_000;
/** @limit Volumes: delay before another attempt to move data into or out of a pool */
const retryMs = 60_000;
/** @limit Volumes: the same delay, if the failed attempt has stopped the tasks */
const retryAfterStopMs = 15 * 60_000;
const homesMax = 64;

interface PoolLoopModules extends WriterModules {
  readonly random: Random;
  readonly log: Log;
  readonly volumes: Pick<NodeVolumes, "list">;
  readonly jobs: Pick<TransferJobs, "run">;
  readonly copier: Pick<Copier, "discard">;
  readonly locks: Archives["locks"];
  readonly moves: Pick<VolumeMoves, "quiesce">;
}

/**
 * `to` names the *pool*, a file system with snapshots on the data's home. An empty `to` moves the data out of its pool.
 */
interface Move extends PoolPlan {
  readonly to: string;
}

export class PoolLoop extends LeaderLoop<PoolLoopModules> {
  readonly tables = ["service", "volume"] as const;
  /** The services with the label, and the rows with a pool. Without any, the loop reads nothing. */
  readonly #concerned = new Set<string>();
  readonly #homes = this.newJobs(homesMax);
  /** When each home is asked next, and for which plans it was asked last. */
  readonly #asked = new Map<string, { readonly dueMs: number; readonly plans: string }>();
  readonly #failures = new Map<string, { readonly to: string; readonly text: string; readonly untilMs: number }>();

  override *rebuild(): Iterable<unknown> {
    for (const table of this.tables)
      for (const { id } of this.modules.store.table(table).all()) yield this.#note(table, id);
  }

  override onChanges(changes: readonly RowChange[]): void {
    for (const { table, id } of changes) this.#note(table, id);
    if (this.#concerned.size > 0) this.wakeWithin(settleMs);
  }

  async work(signal: AbortSignal): Promise<number | void> {
    const { store, clock } = this.modules;
    if (this.#concerned.size === 0 || !mayWrite(store, "volume.pool")) return;
    let nextMs = askMs;
    for (const [home, plans] of Map.groupBy(poolPlansOf(store), ({ row }) => row.home)) {
      const key = JSON.stringify(plans.map(({ row, pool, obstacle }) => [row.id, row.copy, pool, obstacle]));
      const asked = this.#asked.get(home);
      const waitMs = asked?.plans === key ? asked.dueMs - clock.monotonic() : 0;
      if (waitMs > 0) nextMs = Math.min(nextMs, waitMs);
      if (waitMs > 0) continue;
      this.#homes.start(home, async () => {
        const delayMs = await this.#tend(home, plans, signal);
        this.#asked.set(home, { dueMs: clock.monotonic() + delayMs, plans: key });
      });
    }
    return nextMs;
  }

  #note(table: string, id: string): void {
    const { store } = this.modules;
    const service = table === "service" ? store.table("service").get(id) : undefined;
    const isConcerned = service
      ? hasPoolLabel(specOf(store, service))
      : table === "volume" && store.table("volume").get(id)?.pool;
    if (isConcerned) this.#concerned.add(`${table} ${id}`);
    else this.#concerned.delete(`${table} ${id}`);
  }

  /** Returns the time until the home must be asked again. */
  async #tend(home: string, plans: readonly PoolPlan[], signal: AbortSignal): Promise<number> {
    const { volumes, clock } = this.modules;
    const [answer] = await volumes.list({ names: plans.map(({ row }) => row.id), nodeIds: [home], isBrief: true });
    if (!answer?.copies) return awayMs;
    const copyOf = ({ row }: PoolPlan) => answer.copies.find(({ name }) => name === row.id);
    const moves = plans.flatMap((plan) => moveOf(plan, copyOf(plan)) ?? []);
    for (const { row } of plans)
      if (this.#failures.get(row.id)?.to !== moves.find((move) => move.row === row)?.to) this.#failures.delete(row.id);
    await this.#record(plans, copyOf);
    const due = moves.filter(({ row }) => (this.#failures.get(row.id)?.untilMs ?? 0) <= clock.monotonic());
    for (const group of Map.groupBy(due, ({ group }) => group).values())
      if (this.#mayStopTasks(group) && !group.some(({ row }) => this.modules.locks.has(row.id)))
        await this.#move(home, group, signal);
    // Soon after a move was due, later while moves wait for a retry, and rarely if all data is in its place.
    return due.length > 0 ? settleMs : moves.length > 0 ? awayMs : askMs;
  }

  async #record(plans: readonly PoolPlan[], copyOf: (plan: PoolPlan) => VolumeCopy | undefined): Promise<void> {
    const { store, writer } = this.modules;
    const changed = plans.flatMap((plan) => {
      const { id, home } = plan.row;
      const pool = recordOf(plan, copyOf(plan), this.#failures.get(id)?.text);
      return deepEqual(pool, store.table("volume").get(id)?.pool) ? [] : { id, home, pool };
    });
    if (changed.length === 0) return;
    await writer.update((tx) => {
      for (const { id, home, pool } of changed) {
        const row = tx.table("volume").get(id);
        if (row?.home === home) tx.put("volume", { ...row, pool });
      }
    });
  }

  /** Whether the plans still hold, and a stop of the tasks would interrupt nothing else. */
  #mayStopTasks(moves: readonly Move[]): boolean {
    const { store } = this.modules;
    const plans = poolPlansOf(store);
    return moves.every(({ row: { id, home }, pool }) => {
      const plan = plans.find(({ row }) => row.id === id);
      if (plan?.row.home !== home || plan.pool !== pool || plan.row.move || plan.row.arrival) return false;
      return plan.writers.every((service) => {
        const spec = specOf(store, service);
        if (isUpdating(service) || store.table("stackLock").get(stackOf(spec) ?? "")) return false;
        const tasks = [...store.table("task").by("service", service.id)].filter(
          (task) => isOnNode(task) && isWanted(task),
        );
        return tasks.every((task) => !isJob(spec) && isRunning(task));
      });
    });
  }

  /** A member that cannot be copied stays behind, and the others move. */
  async #move(home: string, moves: readonly Move[], signal: AbortSignal): Promise<void> {
    const { jobs, copier, locks, moves: mover, writer, random, clock, log } = this.modules;
    const moveId = newId(random);
    const step = (kind: TransferStep.POOL_COPY | TransferStep.POOL_SWITCH, { row, to }: Move) =>
      jobs.run(home, { step: kind, volume: row.id, moveId, pool: to }, signal);
    const failed = (those: readonly Move[], delayMs: number) => (error: unknown) => {
      signal.throwIfAborted();
      // The move goes on when the node is back.
      if (isKind(error, "Unavailable")) return;
      for (const { row, to } of those) {
        const text = `it cannot move ${to ? "into" : "out of"} its pool: ${messageOf(error)}`;
        this.#failures.set(row.id, { to, text, untilMs: clock.monotonic() + delayMs });
        // @log The data is complete where it was. `system status` shows the reason until a later attempt succeeds.
        log.warn("moving data into or out of a pool failed", { volume: row.id, error: messageOf(error) });
      }
    };
    const copied: Move[] = [];
    const switchAll = async (): Promise<void> => {
      for (const move of copied) {
        await step(TransferStep.POOL_SWITCH, move);
        if (!move.to) await writer.update((tx) => forgetMark(tx, move.row.id));
      }
    };
    await locks.during(
      moves.map(({ row }) => row.id),
      async () => {
        for (const move of moves)
          await step(TransferStep.POOL_COPY, move).then(
            ({ isInstalled }) => isInstalled || copied.push(move),
            failed([move], retryMs),
          );
        // Nests one `quiesce` for each volume, so that the tasks of all of them are stopped while `switchAll` runs.
        const whileStopped = copied.reduce(
          (work, { row }) =>
            () =>
              mover.quiesce(row.id, work, signal),
          switchAll,
        );
        if (copied.length > 0 && this.#mayStopTasks(copied))
          await whileStopped().catch(failed(copied, retryAfterStopMs));
        for (const { row } of moves) await copier.discard({ volume: row.id, moveId, from: home, to: home }, signal);
      },
    );
  }
}

/** The move that the plan calls for, if any. Data in the wrong pool first moves out, and enters the right one later. */
function moveOf(plan: PoolPlan, copy: VolumeCopy | undefined): Move | undefined {
  const present = copy?.pool?.name ?? "";
  // The data is in another pool of the same stack, which the node chose and the row does not record yet. The next plan
  // will accept that pool.
  const isUnrecorded = !isInPool(plan.row) && poolFamily(present) === poolFamily(plan.pool ?? "");
  if (
    !copy ||
    plan.pool === undefined ||
    plan.pool === present ||
    isUnrecorded ||
    plan.obstacle ||
    isCopyLost(plan.row)
  )
    return undefined;
  return { ...plan, to: present === "" ? plan.pool : "" };
}

/** The row's `pool` field. Its `nodeId` is empty while the data is not in the pool. */
function recordOf(plan: PoolPlan, copy: VolumeCopy | undefined, failure: string | undefined): VolumePool | undefined {
  const name = copy?.pool?.name || plan.pool || copy?.formerPool?.name;
  // Data that the home has lost may return with its pool.
  if (!name) return copy || !isCopyLost(plan.row) ? undefined : plan.row.pool;
  const obstacle = plan.obstacle && `it cannot move into its pool: ${plan.obstacle}`;
  return { name, nodeId: copy?.pool ? plan.row.home : "", fault: copy?.pool?.fault || obstacle || failure || "" };
}

/**
 * Clears the *mark* that identifies a directory, which is its birth time. One that has left its pool has a new birth
 * time, and must not count as replaced.
 */
function forgetMark(tx: Transaction, id: string): void {
  const row = tx.table("volume").get(id);
  if (row?.copy && isBindDirectory(id)) tx.put("volume", { ...row, copy: { ...row.copy, mark: "" } });
}
