// Fails volumes over to their *standby*, the node that has replicated snapshots of them. That node makes a snapshot the
// live data, and replaces the lost host as the volumes' *home*.

import { type Log, newId, type Random, SwarmError } from "../../../base/index.ts";
import { StandbyOrder, type StandbyState, TransferStep } from "../../../gen/skep/v1/transfer.ts";
import { type NodeVolumes, snapshotTime } from "../../../model/index.ts";
import type { View, Writer } from "../../../store/index.ts";
import { listStandbys } from "../standby/orders.ts";
import type { TransferJobs } from "../transfer/index.ts";
import { expectPromotion, type Promoted, type Promotion, recordFailover } from "./rows.ts";

export interface PromoterModules {
  readonly store: View;
  readonly writer: Writer;
  readonly random: Random;
  readonly log: Log;
  readonly jobs: TransferJobs;
  readonly volumes: Pick<NodeVolumes, "list">;
  /** Rejects unless a quorum confirms that this manager still leads. */
  readonly readIndex: () => Promise<unknown>;
}

export class Promoter {
  readonly #modules: PromoterModules;

  constructor(modules: PromoterModules) {
    this.#modules = modules;
  }

  /**
   * Promotes the standby of a lost home. The caller has made sure that the home's writers cannot run. `confirm` runs in
   * both transactions, and throws if the homes must stay. After any failure, the call can be repeated.
   */
  async failOver(promotion: Promotion, confirm: (view: View) => void, signal: AbortSignal): Promise<Promoted> {
    const { writer, volumes, jobs, random, log } = this.#modules;
    const { to, members, snapshot } = promotion;
    const [answer] = await volumes.list({ names: members, nodeIds: [to], isBrief: true });
    if (!answer?.copies) throw new SwarmError("Unavailable", `node ${jobs.nameOf(to)} did not list its volumes`);
    // The first transaction lists the copies that the node is about to have, and the second changes the homes.
    const present = answer.copies.map(({ name }) => name);
    await writer.update((tx) => {
      confirm(tx);
      expectPromotion(tx, promotion, present);
    });
    const promoted = await this.install(promotion, newId(random), signal);
    await writer.update((tx) => {
      confirm(tx);
      recordFailover(tx, promoted);
    });
    const facts = { volumes: members.join(", "), node: jobs.nameOf(to), dataFrom: snapshotTime(snapshot.timeMs) };
    // @log The tasks start on this node. Their writes after `dataFrom` are only on the lost host.
    log.warn("standby promoted", facts);
    return promoted;
  }

  /** The node's part. No task uses the data before `recordPromotion`. A repeat with the same `moveId` changes nothing. */
  async install(promotion: Promotion, moveId: string, signal: AbortSignal): Promise<Promoted> {
    const { store, jobs, readIndex } = this.#modules;
    const { standbyId: id, to, snapshot, members } = promotion;
    const { pool, epoch: seen } = await this.#stateOf(promotion, signal);
    // The epoch grows with each change of roles, so that nodes refuse the steps of an earlier home. The node's own
    // epoch counts too, because a store that was restored from a backup may be behind it.
    const epoch = Math.max(seen, store.table("standby").get(id)?.epoch ?? 0) + 1;
    const [volume = "", ...companions] = members;
    const standby = StandbyOrder.fromPartial({ id, epoch, snapshot });
    // A deposed leader must not replace the data.
    await readIndex();
    const step = TransferStep.STANDBY_PROMOTE;
    const result = await jobs.run(to, { step, volume, companions, moveId, standby }, signal);
    return { ...promotion, pool, epoch, asides: result.promotion?.asides ?? {} };
  }

  async #stateOf({ standbyId, to }: Promotion, signal: AbortSignal): Promise<StandbyState> {
    const { jobs } = this.#modules;
    const state = (await listStandbys(jobs, to, signal)).states.find(({ id }) => id === standbyId);
    if (state) return state;
    throw new SwarmError("FailedPrecondition", `node ${jobs.nameOf(to)} no longer has the standby copy`);
  }
}
