// Keeps node roles and the members of the consensus as users want them. It checks them, takes one step (role-step.ts),
// and checks again.

import { sleep } from "../../base/index.ts";
import { type ConfChange, ConfChangeKind } from "../../gen/skep/raft/v1/raft.ts";
import type { Cluster, Node } from "../../gen/skep/v1/objects.ts";
import { NodeRole } from "../../gen/skep/v1/specs.ts";
import { isOrBecomesManager } from "../../model/index.ts";
import {
  anyManager,
  beginNotingNodes,
  LeaderLoop,
  type LoopModules,
  mayWrite,
  type RowChange,
  type Transaction,
} from "../../store/index.ts";
import { withLevel } from "../safeguards/index.ts";
import { asStoreError, type Consensus } from "./consensus.ts";
import type { KnownManager } from "./directory.ts";
import type { PeerActivity } from "./peer-activity.ts";
import { commonLevel, type MemberProgress, nextRoleStep, type RoleContext, type RoleStep } from "./role-step.ts";

/** Time between two checks of members that have to catch up, answer, or leave. */
const pollMs = 50;
/**
 * A member that was silent for this long does not count for the quorum when another is removed. It is a few heartbeats.
 */
const activeWindowMs = 350;
/** A learner may vote when it lacks no more entries than this. Under load it never lacks fewer. */
const catchUpEntries = 1_000;
/** If no other manager took over the leadership, the leader asks again after this time. */
const handOverRetryMs = 1_000;
/** If a member has to wait this long, the reason is logged once. */
const warnAfterMs = 10_000;
/** The maximum number of removed raft ids that are remembered. A log older than that fits no cluster any more. */
export const removedRaftIdsMax = 1_000;

export interface RoleManagerModules extends Omit<LoopModules, "metrics"> {
  readonly self: KnownManager;
  readonly consensus: Consensus;
  readonly peerActivity: PeerActivity;
}

export class RoleManager extends LeaderLoop<RoleManagerModules> {
  readonly tables = ["node"] as const;
  #waiting: { readonly text: string; readonly sinceMs: number; isLogged: boolean } | undefined;

  override onChanges(changes: readonly RowChange[]): void {
    const concernsManager = (row: unknown): boolean => row !== undefined && isOrBecomesManager(row as Node);
    if (changes.some(({ row, previous }) => concernsManager(row) || concernsManager(previous))) this.wakeup.notify();
  }

  async work(signal: AbortSignal): Promise<void> {
    for (;;) {
      signal.throwIfAborted();
      const step = nextRoleStep(this.#readContext());
      if (step.kind === "rest") {
        this.#waiting = undefined;
        return;
      }
      if (step.kind === "wait") return this.#wait(step);
      await this.#applyStep(step, signal);
    }
  }

  #readContext(): RoleContext {
    const { store, consensus, self } = this.modules;
    const { voters, learners } = consensus.membership;
    const peers = new Map(consensus.peers.map((peer) => [peer.member, peer]));
    const { lastIndex } = consensus.status;
    const progressOf = (raftId: number): MemberProgress => {
      const match = peers.get(raftId)?.match ?? 0;
      const isReachable = this.modules.peerActivity.wasActiveWithin(raftId, activeWindowMs);
      return { isReachable, match, isCaughtUp: match > 0 && match + catchUpEntries >= lastIndex };
    };
    return {
      self,
      nodes: [...store.table("node").by("manager", anyManager)],
      removedRaftIds: store.cluster?.removedRaftIds ?? [],
      voters,
      learners,
      progressOf,
      level: store.cluster?.level ?? 0,
    };
  }

  async #applyStep(step: Exclude<RoleStep, { kind: "wait" | "rest" }>, signal: AbortSignal): Promise<void> {
    const { writer, log } = this.modules;
    switch (step.kind) {
      // Records this leader's own Raft ID and address in its node's row.
      case "announce":
        return writer.update((tx) => this.#announce(tx));
      case "grant":
        return writer.update((tx) => promote(tx, step.nodeId));
      case "withdraw":
        return writer.update((tx) => demote(tx, step.nodeId));
      // Records the Raft ID as removed, so that it can never be a member again.
      case "write off":
        return writer.update((tx) => retireRaftIds(tx, [step.raftId]));
      case "raise level":
        log.info("stored format upgraded: all managers support it", { format: step.level });
        return writer.update((tx) => raiseLevel(tx));
      case "change":
        return this.#change(step.change, signal);
      case "hand over":
        log.info("transferring leadership: this manager is being demoted", { to: step.to });
        return this.#handOver(step.to, signal);
      default:
        return step satisfies never;
    }
  }

  async #change(change: ConfChange, signal: AbortSignal): Promise<void> {
    const { consensus, writer, log, clock, peerActivity } = this.modules;
    const refusal = await consensus.proposeConfChange(change, writer.term).catch(asStoreError);
    if (refusal !== undefined) return sleep(clock, pollMs, signal);
    if (change.kind === ConfChangeKind.REMOVE) peerActivity.forget(change.member);
    log.info("raft members changed", { raftId: change.member, change: changeNames[change.kind] });
  }

  async #handOver(to: number, signal: AbortSignal): Promise<void> {
    const { consensus, clock } = this.modules;
    if (!(await consensus.handOver(to))) await sleep(clock, handOverRetryMs, signal);
    // Otherwise leadership has ended, and the signal says so.
  }

  #announce(tx: Transaction): void {
    const { nodeId, raftId, addr } = this.modules.self;
    const node = tx.table("node").get(nodeId);
    if (node?.spec?.desiredRole !== NodeRole.MANAGER) return;
    tx.put("node", { ...node, manager: { raftId, addr } });
  }

  /** Checks again after a while, and logs the reason once if that takes long. */
  #wait({ raftId, reason }: Extract<RoleStep, { kind: "wait" }>): void {
    const { clock, log } = this.modules;
    const nowMs = clock.monotonic();
    const text = `${raftId} ${reason}`;
    if (this.#waiting?.text !== text) this.#waiting = { text, sinceMs: nowMs, isLogged: false };
    if (!this.#waiting.isLogged && nowMs - this.#waiting.sinceMs >= warnAfterMs) {
      this.#waiting.isLogged = true;
      // @log A promotion or demotion is waiting for a manager, and resumes automatically.
      log.warn("raft membership change is waiting", { raftId, reason });
    }
    this.wakeWithin(pollMs);
  }
}

const changeNames = {
  [ConfChangeKind.ADD_LEARNER]: "added, catching up",
  [ConfChangeKind.ADD_VOTER]: "votes",
  [ConfChangeKind.REMOVE]: "removed",
} as const;

/** worker → manager, if a user still wants it. */
function promote(tx: Transaction, nodeId: string): void {
  const node = tx.table("node").get(nodeId);
  if (node?.spec?.desiredRole === NodeRole.MANAGER) tx.put("node", { ...node, role: NodeRole.MANAGER });
}

/**
 * manager → worker. Only this leader changes the members, one step at a time. So a node that was not a member before
 * this call is still not a member.
 */
function demote(tx: Transaction, nodeId: string): void {
  const node = tx.table("node").get(nodeId);
  if (node === undefined) return;
  if (node.manager) retireRaftIds(tx, [node.manager.raftId]);
  tx.put("node", { ...node, manager: undefined, role: NodeRole.WORKER });
}

/**
 * Raises the swarm's *level*, the version of its stored format, to what all managers support (MB4). Another manager may
 * have joined since the step was decided.
 */
export function raiseLevel(tx: Transaction, level = commonLevel(tx.table("node").by("manager", anyManager))): void {
  if (tx.cluster === undefined || level <= tx.cluster.level) return;
  const hadTombstones = mayWrite(tx, "tombstone");
  const raised = withLevel(tx, tx.cluster, level);
  // The store keeps the fields of a level only if the row already has that level.
  tx.put("cluster", { ...tx.cluster, level });
  tx.put("cluster", raised);
  // The new level may be the first to store tombstones, the rows that remember removed services and nodes.
  if (!hadTombstones) beginNotingNodes(tx);
}

/** Marks raft ids as removed (MB1). */
export function retireRaftIds(tx: Transaction, raftIds: readonly number[]): void {
  const { cluster } = tx;
  if (cluster) tx.put("cluster", withRetiredRaftIds(cluster, raftIds));
}

function withRetiredRaftIds(cluster: Cluster, raftIds: readonly number[]): Cluster {
  const others = cluster.removedRaftIds.filter((raftId) => !raftIds.includes(raftId));
  return { ...cluster, removedRaftIds: [...others, ...raftIds].slice(-removedRaftIdsMax) };
}
