// Keeps a host from configuring its WireGuard peers after a boot, until it is clear that the host is not a clone of
// another node. WireGuard sends to the address from which it last heard a key, so one packet from a clone would divert
// the original's traffic.

import { type Clock, sleep } from "../../../base/index.ts";
import type { Tunnel } from "./tables.ts";
import type { PathPlan } from "./wanted.ts";

/** A host that still has its address waits this long for a leader, as its tasks do. */
const leaderWaitMs = 5_000;

interface TunnelGateModules {
  readonly clock: Clock;
  /** Whether the host lacks the address that the saved rows have for this node. */
  readonly hasMoved: () => boolean;
  readonly changed: () => void;
}

export class TunnelGate {
  readonly #modules: TunnelGateModules;
  /** `leaderless`: the wait for a leader has timed out. Peers are configured only in the state `open`. */
  #state: "waiting" | "leaderless" | "contested" | "open" | "closed" = "waiting";

  constructor(modules: TunnelGateModules) {
    this.#modules = modules;
  }

  /** The part of the plan that may be programmed. `running`: the kernel's tunnel, which outlives a daemon. */
  allowed(plan: PathPlan, running: Tunnel | undefined): PathPlan {
    if (!plan.tunnel) return plan;
    // A tunnel that has peers already shows that only the daemon has restarted. Without a leader, a host that still has
    // its address is taken for the original.
    if (running?.peers.size || (this.#state === "leaderless" && !this.#modules.hasMoved())) this.open();
    return this.#state === "open" ? plan : { ...plan, tunnel: { ...plan.tunnel, peers: new Map() } };
  }

  /** waiting → leaderless. */
  async run(signal: AbortSignal): Promise<void> {
    await sleep(this.#modules.clock, leaderWaitMs, signal);
    if (this.#state !== "waiting") return;
    this.#state = "leaderless";
    this.#modules.changed();
  }

  /** waiting, leaderless → contested: a leader suspects a clone, so only a leader may open the gate. */
  contest(): void {
    if (this.#state === "waiting" || this.#state === "leaderless") this.#state = "contested";
  }

  /** any but closed → open. */
  open(): void {
    if (this.#state !== "closed") this.#state = "open";
  }

  /** any → closed, for good. */
  close(): void {
    this.#state = "closed";
    this.#modules.changed();
  }
}
