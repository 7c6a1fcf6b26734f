// Gives one standby its node, replaces that node, and has former nodes delete their copies.

import { type Clock, isKind, type Log, listSome, messageOf } from "../../../base/index.ts";
import type { Node } from "../../../gen/skep/v1/objects.ts";
import { NodeAvailability } from "../../../gen/skep/v1/specs.ts";
import type { Standby } from "../../../gen/skep/v1/standby.ts";
import { TransferStep } from "../../../gen/skep/v1/transfer.ts";
import { isResponsive, type NodeVolumes, nodeName } from "../../../model/index.ts";
import { nodeNameById, type WriterModules, withNodes } from "../../../store/index.ts";
import { askForRoom } from "../mover/index.ts";
import { groupOf, hostBlocker, placementBlocker, rankedCandidates } from "./choice.ts";
import type { CycleModules } from "./cycles.ts";
import { needsOf } from "./needs.ts";
import { listStandbys, standbyStep } from "./orders.ts";

/**
 * A reboot or a deploy must not cost a full copy.
 * @limit Volumes: time for which a standby may be down, full or unfit before another node replaces it
 */
const patienceMs = 5 * 60_000;
/** @limit Volumes: time until a standby has its images again after `docker system prune --all` */
const provideMs = 5 * 60_000;
/** The timeout for asking a candidate node, which tries a real mount to find out whether it can hold a pool. */
const trialMs = 30_000;
const askedMax = 10;
const reasonsMax = 3;

export interface UpkeepModules extends WriterModules, Pick<CycleModules, "jobs" | "time"> {
  readonly clock: Clock;
  readonly log: Log;
  readonly volumes: Pick<NodeVolumes, "list">;
}

export class Upkeep {
  /** Why the pool has no node on which its tasks could run. Empty: it has one. Undefined: it is too early to tell. */
  fault: string | undefined;
  /** The same for the images and project files on the standby. */
  needsFault: string | undefined;
  /** Why a former node has failed to delete its snapshots at the last try. Empty: none has. */
  dropFault = "";
  readonly #id: string;
  readonly #modules: UpkeepModules;
  #unfit: { readonly nodeId: string; readonly sinceMs: number } | undefined;
  #provided: { readonly key: string; readonly untilMs: number } | undefined;

  constructor(id: string, modules: UpkeepModules) {
    this.#id = id;
    this.#modules = modules;
  }

  /**
   * Keeps the standby's node while it is fit, and otherwise looks for another. A *standby* is a continuously updated
   * copy of a pool of volumes, whose original is on the node `row.home`.
   */
  async place(row: Standby, isFull: boolean, signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#modules;
    const node = store.table("node").get(row.nodeId);
    // A standby to which the data is moving is never replaced.
    const isTarget = row.volumes.some((id) => store.table("volume").get(id)?.move?.to === row.nodeId);
    const failure = isFull ? "its disk is full" : undefined;
    const blocker = node && !isTarget ? (placementBlocker(store, row, node) ?? failure) : undefined;
    if (node && blocker === undefined) {
      this.#unfit = undefined;
      this.fault = "";
      return;
    }
    if (this.#unfit?.nodeId !== row.nodeId) this.#unfit = { nodeId: row.nodeId, sinceMs: clock.monotonic() };
    const mayRecover = node !== undefined && node.spec?.availability !== NodeAvailability.DRAIN;
    if (mayRecover && clock.monotonic() - this.#unfit.sinceMs < patienceMs) return;
    const home = store.table("node").get(row.home);
    // Without the home, no other node could get a copy.
    if (!home || !isResponsive(home)) return;
    const reasons = await this.#replace(row, signal);
    const all = node ? [`${nodeName(node)}: ${blocker}`, ...(reasons ?? [])] : (reasons ?? []);
    const none =
      all.length > 0 ? `no other node could run it (${listSome(all, reasonsMax)})` : "the swarm has no other node";
    this.fault = reasons ? none : "";
  }

  /** Has the standby fetch what the tasks need, when that has changed, or a prune may have taken it. */
  async provide(row: Standby, signal: AbortSignal): Promise<void> {
    const { store, jobs, clock } = this.#modules;
    const fields = { id: row.id, epoch: row.epoch, ...needsOf(store, row) };
    const key = JSON.stringify([row.nodeId, fields]);
    if (this.#provided?.key === key && clock.monotonic() < this.#provided.untilMs) return;
    try {
      await standbyStep(jobs, row.nodeId, TransferStep.STANDBY_PROVIDE, fields, signal);
      this.#provided = { key, untilMs: clock.monotonic() + provideMs };
      this.needsFault = "";
    } catch (error) {
      // An unreachable standby is reported by the code that sends it the data.
      if (!isKind(error, "Unavailable")) this.needsFault = messageOf(error);
    }
  }

  /**
   * Has each former node delete its snapshots. One that is away is asked again later, and with `sparesHeld` also
   * one that holds a snapshot from before a sudden loss.
   */
  async dropFormer(row: Standby, sparesHeld: boolean, signal: AbortSignal): Promise<void> {
    const { store, jobs, time, log } = this.#modules;
    let fault = "";
    for (const nodeId of row.former) {
      const node = store.table("node").get(nodeId);
      const now = store.table("standby").get(row.id);
      if (!now?.former.includes(nodeId) || now.isComplete !== row.isComplete || (node && !isResponsive(node))) continue;
      const fields = { id: row.id, epoch: row.epoch, sparesHeld, snapshot: { timeMs: Math.floor(time.nowMs) } };
      try {
        // The node reports a state only if it has kept a snapshot. It then stays on the list.
        if (node && (await standbyStep(jobs, nodeId, TransferStep.STANDBY_DROP, fields, signal))) continue;
      } catch (error) {
        signal.throwIfAborted();
        fault = messageOf(error);
        log.debug("deleting a former standby failed", { pool: row.pool, error: fault });
        continue;
      }
      await this.update((stored) => ({ ...stored, former: stored.former.filter((id) => id !== nodeId) }));
    }
    this.dropFault = fault;
  }

  /** Changes the row, unless `change` returns nothing. */
  update(change: (row: Standby) => Standby | false | undefined): Promise<unknown> {
    return this.#modules.writer.update((tx) => {
      const row = tx.table("standby").get(this.#id);
      const changed = row && change(row);
      if (changed) tx.put("standby", changed);
    });
  }

  /** Returns why each other node is unfit, or nothing if one has become the standby. */
  async #replace(row: Standby, signal: AbortSignal): Promise<readonly string[] | undefined> {
    const { store, writer, log } = this.#modules;
    const reasons: string[] = [];
    let asked = 0;
    for (const node of rankedCandidates(store, row)) {
      let reason = placementBlocker(store, row, node);
      const isAsked = reason === undefined;
      if (isAsked && asked++ === askedMax) break;
      reason ??= await this.#ask(row, node, signal).catch(messageOf);
      signal.throwIfAborted();
      // Another standby may have taken the node's room meanwhile.
      reason ??= await writer.update((tx) => {
        const now = tx.table("standby").get(row.id);
        if (now?.epoch !== row.epoch || now.nodeId !== row.nodeId) return undefined;
        const blocker = placementBlocker(tx, now, node);
        if (blocker === undefined) tx.put("standby", withNodes(now, { nodeId: node.id }));
        return blocker;
      });
      if (reason === undefined) {
        log.info("standby chosen", { pool: row.pool, home: nodeNameById(store, row.home), node: nodeName(node) });
        return undefined;
      }
      // The nodes that were asked come first, because one that only lacks a package or some space is the easiest to
      // fix.
      reasons.splice(isAsked ? asked - 1 : reasons.length, 0, `${nodeName(node)}: ${reason}`);
    }
    return reasons;
  }

  async #ask(row: Standby, node: Node, signal: AbortSignal): Promise<string | undefined> {
    const { store, volumes, jobs } = this.#modules;
    const facts = await askForRoom(volumes, [groupOf(store, [row])], [node.id], { asksPool: true, withinMs: trialMs });
    return hostBlocker(store, row, node, { facts, candidate: await listStandbys(jobs, node.id, signal) });
  }
}
