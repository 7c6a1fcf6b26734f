// Decides from heartbeats which nodes are alive. Synchronous; the caller passes in monotonic times.

import type { DiskSpace, EngineHealth } from "../../gen/skep/v1/dispatcher.ts";
import { type Node, NodeState } from "../../gen/skep/v1/objects.ts";
import { ClockOffsets } from "./clock-offsets.ts";
import { Duplicates } from "./duplicates.ts";
import {
  conditionOf,
  engineOutage,
  expected,
  left,
  lost,
  type NodeCondition,
  type Presence,
  present,
  refused,
  restartAnnounced,
  restartingFromStatus,
  withDiskFault,
  withTasksEnding,
} from "./presence.ts";

/** A node is lost after this many heartbeat periods without a beat. */
export const graceBeats = 3;
/** Extra time for nodes to find a new leader. */
const newLeaderMs = 2_000;
/** Each node that finds the new leader gives the others this much time again: they may be waiting for their turn. */
const arrivalGraceMs = 3_000;
/**
 * When most nodes fall silent at once, none counts as lost before this time. A node that is expected by a new leader
 * does not get more than this either, except in a large swarm.
 */
const massFailureGraceMs = 15_000;
/** A new leader may need this long for each node: its handshake, its tasks and their statuses. */
const reconnectPerNodeMs = 100;
/** A node waits for one reconnect spread before it looks for a leader, and for another one if that try fails. */
const spreadsPerReconnect = 2;
/** With fewer nodes than this, silence of most of them is not treated as one event. */
const massFailureNodesMin = 4;

export class Liveness {
  readonly clocks = new ClockOffsets();
  readonly duplicates = new Duplicates();
  /** The disks of each node that has reported to this leader. */
  readonly diskSpaces = new Map<string, readonly DiskSpace[]>();
  /** The address from which the latest session of each node came. */
  readonly origins = new Map<string, string>();
  /**
   * A node is `expected` until it connects to this new leader, `present` while it has a session, `restarting` after its
   * daemon announced a restart, `refused` if its session was refused, or `lost`.
   */
  readonly #nodes = new Map<string, Presence>();
  readonly #diskFaults = new Map<string, string>();
  readonly #healths = new Map<string, EngineHealth | undefined>();
  /** The time at which the last expected node came. */
  #lastArrivalMs = Number.NEGATIVE_INFINITY;
  /** No node is lost before this time, because the agents are looking for this leader again. */
  #reconnectedMs = Number.NEGATIVE_INFINITY;
  readonly #spreadMs: () => number;
  readonly #graceMinMs: (nodeId: string) => number;

  /**
   * `spreadMs` gives the time over which the nodes of this swarm spread their reconnects. `graceMinMs` gives the
   * silence that a node is allowed whatever the heartbeat period.
   */
  constructor(spreadMs: () => number = () => 0, graceMinMs: (nodeId: string) => number = () => 0) {
    this.#graceMinMs = graceMinMs;
    this.#spreadMs = spreadMs;
  }

  /** For a new leader: the status in the node's row is trusted until the node's grace is over. */
  expect(node: Node, now: { readonly ms: number; readonly wallMs: number }, periodMs: number): void {
    const { status } = node;
    if (status?.duplicate) this.duplicates.note(node.id, status.duplicate.addr, now.ms);
    if (this.#nodes.has(node.id) || status?.state !== NodeState.READY) return;
    const graceMs = this.#reconnectGraceMs(periodMs);
    const presence = status.isRestarting
      ? restartingFromStatus(status, now, graceMs, periodMs)
      : expected(now.ms, graceMs);
    this.#nodes.set(node.id, presence);
  }

  /**
   * any → present, with what the agent says of its engine. A node that was too slow for its last session has longer for
   * its first heartbeat. Otherwise it could lose one session after the other, each at the cost of a handshake.
   */
  open(nodeId: string, nowMs: number, periodMs: number, engine: EngineHealth | undefined): void {
    const before = this.#nodes.get(nodeId);
    if (before?.kind === "expected") this.#lastArrivalMs = nowMs;
    const usualMs = graceBeats * periodMs;
    const wasSilent = before?.kind === "lost" && before.isSilent;
    const graceMs = wasSilent ? this.#longGraceMs(usualMs) : usualMs + this.#spreadMs();
    this.#healths.set(nodeId, engine);
    this.#nodes.set(nodeId, present(nowMs, graceMs, engineOutage(engine, nowMs, periodMs)));
  }

  /** Returns how long the node was silent. Undefined: the node counts as gone, so its beat does not count. */
  beat(nodeId: string, nowMs: number, periodMs: number): number | undefined {
    const before = this.#nodes.get(nodeId);
    if (before?.kind !== "present") return undefined;
    this.#nodes.set(nodeId, present(nowMs, graceBeats * periodMs, before.engine));
    return nowMs - before.lastBeatMs;
  }

  /** Notes that the node lives, after any message. Only a heartbeat ends the longer grace after a mass failure. */
  recordActivity(nodeId: string, nowMs: number): void {
    const before = this.#nodes.get(nodeId);
    if (before?.kind !== "present" || before.hasExtendedGrace) return;
    this.#nodes.set(nodeId, present(nowMs, graceOf(before), before.engine));
  }

  engine(nodeId: string, nowMs: number, health: EngineHealth, periodMs: number): void {
    this.#healths.set(nodeId, health);
    const before = this.#nodes.get(nodeId);
    if (before?.kind === "present")
      this.#nodes.set(nodeId, { ...before, engine: engineOutage(health, nowMs, periodMs) });
  }

  /** `fault` is empty if the node can use its disks. Returns whether that is news. */
  disks(nodeId: string, fault: string): boolean {
    if (fault === (this.#diskFaults.get(nodeId) ?? "")) return false;
    this.#diskFaults.set(nodeId, fault);
    return true;
  }

  restart(nodeId: string, nowMs: number, wallMs: number, periodMs: number): void {
    this.#nodes.set(nodeId, restartAnnounced(nowMs, wallMs, periodMs));
  }

  refuse(nodeId: string, nowMs: number, isReady: boolean): void {
    this.#nodes.set(nodeId, refused(nowMs, isReady));
  }

  leave(nodeId: string, nowMs: number): void {
    this.#nodes.set(nodeId, left(nowMs));
  }

  /** Forgets a node whose row is gone. */
  forget(nodeId: string): void {
    this.#nodes.delete(nodeId);
    this.#diskFaults.delete(nodeId);
    this.#healths.delete(nodeId);
    this.diskSpaces.delete(nodeId);
    this.origins.delete(nodeId);
    this.clocks.forget(nodeId);
  }

  /** What the node's status should say; undefined: nothing new is known. */
  condition(nodeId: string, nowMs: number): NodeCondition | undefined {
    const presence = this.#nodes.get(nodeId);
    const condition = presence && conditionOf(presence, nowMs);
    const health = presence?.kind === "present" ? this.#healths.get(nodeId) : undefined;
    return condition && withDiskFault(withTasksEnding(condition, health), this.#diskFaults.get(nodeId));
  }

  /** Delays deadlines. This leader was stalled for `stallMs`, so the nodes' messages of that time are still unread. */
  shift(stallMs: number): void {
    this.#lastArrivalMs += stallMs;
    for (const [nodeId, presence] of this.#nodes) this.#nodes.set(nodeId, shiftPresence(presence, stallMs));
  }

  /**
   * After a stall of two periods the agents have ended their sessions. They get the time that a new leader gives. Their
   * old heartbeats, which are read only now, do not shorten it.
   */
  awaitReconnects(nowMs: number, stallMs: number, periodMs: number): void {
    if (stallMs >= (graceBeats - 1) * periodMs) this.#reconnectedMs = nowMs + this.#reconnectGraceMs(periodMs);
  }

  /**
   * Marks nodes as lost whose time is over. Returns the nodes whose status may have changed, and when to check again.
   */
  evaluate(nowMs: number): { readonly changed: readonly string[]; readonly nextMs: number } {
    if (this.#isMassFailure(nowMs)) this.#extendGrace(nowMs);
    const changed = [...this.duplicates.expire(nowMs)];
    let nextMs = Number.POSITIVE_INFINITY;
    for (const [nodeId, presence] of this.#nodes) {
      if (presence.kind === "lost") continue;
      const engineMs = presence.kind === "present" ? presence.engine?.downAtMs : undefined;
      const dueMs = this.#dueMs(nodeId, presence, nowMs);
      if (dueMs <= nowMs) {
        this.#nodes.set(nodeId, lost(presence));
        changed.push(nodeId);
        continue;
      }
      nextMs = Math.min(nextMs, dueMs);
      if (engineMs === undefined) continue;
      if (engineMs <= nowMs) changed.push(nodeId);
      else nextMs = Math.min(nextMs, engineMs);
    }
    return { changed, nextMs };
  }

  /** Whether the node has been silent for its whole grace period. */
  isOverdue(nodeId: string, nowMs: number): boolean {
    const presence = this.#nodes.get(nodeId);
    return presence !== undefined && (presence.kind === "lost" || this.#dueMs(nodeId, presence, nowMs) <= nowMs);
  }

  isLost(nodeId: string): boolean {
    return this.#nodes.get(nodeId)?.kind === "lost";
  }

  /** The time in which a node notices that its leader is gone, and finds the next one. */
  #reconnectGraceMs(periodMs: number): number {
    return graceBeats * periodMs + newLeaderMs + spreadsPerReconnect * this.#spreadMs();
  }

  /** The grace of a node whose silence is probably the fault of an overload or of this leader. */
  #longGraceMs(usualMs: number): number {
    return Math.max(massFailureGraceMs, 2 * usualMs) + spreadsPerReconnect * this.#spreadMs();
  }

  /** Looks up a node's own grace only when the usual one is over, which is rare. */
  #dueMs(nodeId: string, presence: Exclude<Presence, { readonly kind: "lost" }>, nowMs: number): number {
    const dueMs = this.#usualDueMs(presence);
    if (dueMs > nowMs || !isHeartbeating(presence)) return dueMs;
    return Math.max(dueMs, presence.lastBeatMs + this.#graceMinMs(nodeId));
  }

  /** While nodes still come to a new leader one after the other, the waiting ones are not lost. */
  #usualDueMs(presence: Exclude<Presence, { readonly kind: "lost" }>): number {
    const dueMs = Math.max(presence.dueMs, this.#reconnectedMs);
    if (presence.kind !== "expected") return dueMs;
    const longestMs = Math.max(massFailureGraceMs, this.#nodes.size * reconnectPerNodeMs);
    const afterArrivalMs = this.#lastArrivalMs + arrivalGraceMs + this.#spreadMs();
    return Math.max(dueMs, Math.min(afterArrivalMs, presence.lastBeatMs + longestMs));
  }

  /**
   * Whether more than half of the nodes fell silent together: within one grace of the first node whose time is over
   * now.
   */
  #isMassFailure(nowMs: number): boolean {
    const first = this.#firstDue(nowMs);
    if (!first) return false;
    let total = 0;
    let silent = 0;
    for (const presence of this.#nodes.values()) {
      const isTogether = fellSilentWith(presence, first);
      if (presence.kind !== "lost" || isTogether) total += 1;
      if (isTogether && isSilent(presence, nowMs)) silent += 1;
    }
    return total >= massFailureNodesMin && silent * 2 > total;
  }

  #firstDue(nowMs: number): Heartbeating | undefined {
    let first: Heartbeating | undefined;
    for (const [nodeId, presence] of this.#nodes) {
      if (!isHeartbeating(presence) || presence.hasExtendedGrace || this.#dueMs(nodeId, presence, nowMs) > nowMs)
        continue;
      if (!first || presence.lastBeatMs < first.lastBeatMs) first = presence;
    }
    return first;
  }

  /** Gives silent nodes the long grace until their next beat. */
  #extendGrace(nowMs: number): void {
    for (const [nodeId, presence] of this.#nodes) {
      if (!isHeartbeating(presence) || presence.hasExtendedGrace || !isSilent(presence, nowMs)) continue;
      const dueMs = presence.lastBeatMs + this.#longGraceMs(graceOf(presence));
      this.#nodes.set(nodeId, { ...presence, dueMs, hasExtendedGrace: true });
    }
  }
}

type Heartbeating = Extract<Presence, { readonly kind: "present" | "expected" }>;

function isHeartbeating(presence: Presence): presence is Heartbeating {
  return presence.kind === "present" || presence.kind === "expected";
}

function graceOf(presence: Heartbeating): number {
  return presence.dueMs - presence.lastBeatMs;
}

/**
 * Whether the node missed two beats of three. Nodes beat at different moments, and this way nodes that fell silent
 * together are found together.
 */
function isSilent(presence: Presence, nowMs: number): boolean {
  if (presence.kind === "lost") return presence.isSilent;
  if (!isHeartbeating(presence)) return false;
  return (
    presence.hasExtendedGrace || nowMs - presence.lastBeatMs >= (graceOf(presence) * (graceBeats - 1)) / graceBeats
  );
}

function fellSilentWith(presence: Presence, first: Heartbeating): boolean {
  if (presence.kind === "restarting" || presence.kind === "refused") return false;
  return Math.abs(presence.lastBeatMs - first.lastBeatMs) <= graceOf(first);
}

function shiftPresence(presence: Presence, byMs: number): Presence {
  switch (presence.kind) {
    case "present": {
      const { engine } = presence;
      const laterEngine = engine && { ...engine, downAtMs: engine.downAtMs + byMs };
      return { ...shiftHeartbeat(presence, byMs), engine: laterEngine };
    }
    case "expected":
      return shiftHeartbeat(presence, byMs);
    case "restarting":
    case "refused":
      return { ...presence, dueMs: presence.dueMs + byMs };
    case "lost":
      return presence;
    default:
      return presence satisfies never;
  }
}

function shiftHeartbeat<P extends Heartbeating>(presence: P, byMs: number): P {
  return { ...presence, lastBeatMs: presence.lastBeatMs + byMs, dueMs: presence.dueMs + byMs };
}
