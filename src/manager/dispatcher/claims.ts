// Decides which host is the node when two hosts have its identity, as after a boot from a disk snapshot (DP4).
//
// For example, h2 has a session with the leader, and a clone of h2 connects:
//
// 1. `isContested` is true, because another daemon has the node's session.
// 2. `decide` sends that daemon a request. It responds within 2 s, so the clone's result is `duplicate`.
// 3. If h2 had only rebooted, its old session would not respond, and the new one would be `granted`.

import { type Clock, sleep, splitHostPort } from "../../base/index.ts";
import type { AgentOpen } from "../../gen/skep/v1/dispatcher.ts";
import { type Node, NodeState } from "../../gen/skep/v1/objects.ts";
import type { SessionPeer } from "../../model/index.ts";
import type { View } from "../../store/index.ts";
import type { Liveness } from "./liveness.ts";
import type { NodeCalls } from "./node-calls.ts";
import type { Session } from "./session.ts";

/** Twice this time must fit into the 5 s that an agent waits for its welcome. */
const responseMs = 2_000;
const pollMs = 100;

/** `undecided`: the previous host may still return, so the agent must ask again. */
export type ClaimResult = "granted" | "duplicate" | "undecided";

interface ClaimsModules {
  readonly clock: Clock;
  readonly store: View;
  readonly liveness: Liveness;
  readonly calls: NodeCalls;
  readonly sessionOf: (nodeId: string) => Session | undefined;
}

export class Claims {
  readonly #modules: ClaimsModules;

  constructor(modules: ClaimsModules) {
    this.#modules = modules;
  }

  /** Whether another host may be running as this node. */
  isContested(peer: SessionPeer, open: AgentOpen): boolean {
    if (peer.isLeader) return false;
    return this.#rivalOf(peer, open) !== undefined || this.#isTooEarly(peer, open);
  }

  /** Decides a contested claim. Rejects with the signal's reason. */
  async decide(peer: SessionPeer, open: AgentOpen, signal: AbortSignal): Promise<ClaimResult> {
    const { clock, liveness } = this.#modules;
    const untilMs = clock.monotonic() + responseMs;
    // A node that has only rebooted must not go Down while its dead session is tested.
    if (!this.#isTooEarly(peer, open)) liveness.recordActivity(peer.nodeId, clock.monotonic());
    while (clock.monotonic() < untilMs) {
      const rival = this.#rivalOf(peer, open);
      if (rival && (await this.#responds(peer.nodeId, signal))) return "duplicate";
      // Yet another daemon may have opened a session during the wait. The next round tests that one.
      const hasNewRival = ![undefined, rival].includes(this.#rivalOf(peer, open));
      if (!hasNewRival && !this.#isTooEarly(peer, open)) return "granted";
      await sleep(clock, pollMs, signal);
    }
    return "undecided";
  }

  /**
   * The node's session, if another daemon has it. A clone from a memory snapshot has the same instance ID as the
   * original, so the address is compared too.
   */
  #rivalOf({ nodeId, address }: SessionPeer, { instanceId }: AgentOpen): Session | undefined {
    const session = this.#modules.sessionOf(nodeId);
    if (session === undefined || session.isOver) return undefined;
    const isSame = session.instanceId === instanceId && this.#modules.liveness.origins.get(nodeId) === address;
    return isSame ? undefined : session;
  }

  /**
   * Whether the host has booted at a new address while the previous host is still expected. A clone would otherwise
   * win whenever the original is between two sessions, as in an election or a restart of its daemon.
   */
  #isTooEarly({ nodeId, address }: SessionPeer, open: AgentOpen): boolean {
    const { store, liveness, clock } = this.#modules;
    const node = store.table("node").get(nodeId);
    if (!open.isRebooted || node?.status?.state !== NodeState.READY) return false;
    return hasMoved(node, address, open) && !liveness.isOverdue(nodeId, clock.monotonic());
  }

  /** Only a round trip is proof, because a heartbeat may be the last packet of a dead host. */
  async #responds(nodeId: string, signal: AbortSignal): Promise<boolean> {
    const node = this.#modules.store.table("node").get(nodeId);
    if (node === undefined) return false;
    // Agents of every version respond to this empty request without asking their engine.
    const request = { $case: "countTraffic", value: { taskIds: [], epoch: "" } } as const;
    return "tasks" in (await this.#modules.calls.call(node, request, { withinMs: responseMs, signal }));
  }
}

/**
 * Whether the host uses an address that the node's row does not have. `origin` is where its connection came from. A row
 * without `addressing` has recorded only the advertised address, so that is compared instead, if there is one.
 */
function hasMoved({ status, addressing, description }: Node, origin: string, open: AgentOpen): boolean {
  const { dataPathAddr, own } = description?.overlay ?? {};
  const known = [status?.addr, addressing?.seenAddr, dataPathAddr, ...(own?.addresses ?? [])];
  const advertised = addressing ? undefined : splitHostPort(open.advertiseAddr, 0)?.host;
  const current = [advertised || origin, dataPathAddr && open.description?.overlay?.dataPathAddr];
  return current.some((address) => address && !known.includes(address));
}
