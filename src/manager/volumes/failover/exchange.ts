// Sends one node its order every two seconds, and keeps its last report. It writes nothing to the store.

import { type Clock, sleep } from "../../../base/index.ts";
import { type LeaseReport, Shutdown } from "../../../gen/skep/v1/lease.ts";
import type { NodeCaller } from "../../../model/index.ts";
import type { View } from "../../../store/index.ts";
import type { Contact } from "./decide.ts";
import { orderFor } from "./orders.ts";

const pauseMs = 2_000;
const answerMs = 5_000;
/** The pause while a host waits to shut down, or has yet to get its first order. */
const hurriedMs = 200;

export interface ExchangeModules {
  readonly store: View;
  readonly clock: Clock;
  readonly calls: NodeCaller;
  /** Rejects unless a quorum confirms that this manager still leads. */
  readonly readIndex: () => Promise<unknown>;
}

/** An *order* lists and renews the failover leases that the node holds, or witnesses as a standby. */
export class Exchange {
  /** The keys of the leases whose standbys have the last writes of the node's present shutdown. */
  readonly saved = new Set<string>();
  readonly #nodeId: string;
  readonly #modules: ExchangeModules;
  #report: LeaseReport | undefined;
  /** The monotonic time of the last report. It starts at this leader's start, since no earlier leader renewed later. */
  #heardMs: number;

  constructor(nodeId: string, modules: ExchangeModules) {
    this.#nodeId = nodeId;
    this.#modules = modules;
    this.#heardMs = modules.clock.monotonic();
  }

  get contact(): Contact {
    return { report: this.#report, silentMs: this.#modules.clock.monotonic() - this.#heardMs };
  }

  /** Rejects only with the signal's reason. */
  async run(onReport: () => void, signal: AbortSignal): Promise<void> {
    const { clock } = this.#modules;
    for (let last: LeaseReport | undefined; ;) {
      const isFirst = last === undefined;
      last = await this.#exchange(last, signal);
      if (last) {
        [this.#report, this.#heardMs] = [last, clock.monotonic()];
        // The host is not shutting down, so its tasks may write again, and no standby has their last writes.
        if (last.shutdown === Shutdown.NONE) this.saved.clear();
        onReport();
      }
      const isHurried = last !== undefined && (isFirst || last.shutdown !== Shutdown.NONE);
      await sleep(clock, isHurried ? hurriedMs : pauseMs, signal);
    }
  }

  /**
   * Sends one order. Its renewals count from the report `last`, so the quorum must confirm this leader after that
   * report: a deposed leader then renews nothing. Undefined: the node or the quorum is silent.
   */
  async #exchange(last: LeaseReport | undefined, signal: AbortSignal): Promise<LeaseReport | undefined> {
    const { store, calls, readIndex } = this.#modules;
    const [confirmed] = await Promise.allSettled([readIndex()]);
    const node = store.table("node").get(this.#nodeId);
    if (confirmed.status === "rejected" || node === undefined) return undefined;
    const value = orderFor(store, node.id, last, ({ key }) => this.saved.has(key));
    const answer = await calls.call(node, { $case: "lease", value }, { withinMs: answerMs, signal });
    // An answer with a `kind` only says why the node did not respond.
    return "kind" in answer ? undefined : answer;
  }
}
