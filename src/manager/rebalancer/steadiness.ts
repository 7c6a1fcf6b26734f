// Measures how long each node has been available, and how often it has gone down, so that an automatic rebalance avoids
// flapping nodes. A new leader starts from zero.

import { type Node, NodeState } from "../../gen/skep/v1/objects.ts";
import { acceptsTasks } from "../../scheduler/index.ts";

/** Each outage after the first makes the wait this many times as long. So a flapping node soon gets no task. */
const growth = 4;
const waitMaxMs = 3_600_000;
/** A node that has been steady for this long counts as never having been down. */
const forgetMs = 2 * waitMaxMs;

interface Entry {
  /** Undefined: the node takes no tasks now. */
  readonly sinceMs: number | undefined;
  readonly outages: number;
  readonly isDown: boolean;
}

export class Steadiness {
  readonly #nodes = new Map<string, Entry>();

  /** `nowMs`: monotonic time. */
  note(id: string, node: Node | undefined, nowMs: number): void {
    if (node === undefined) return void this.#nodes.delete(id);
    const known = this.#nodes.get(id);
    const isDown = node.status?.state === NodeState.DOWN;
    const earlier = known === undefined || nowMs - (known.sinceMs ?? nowMs) > forgetMs ? 0 : known.outages;
    const outages = earlier + Number(isDown && !known?.isDown);
    this.#nodes.set(id, { sinceMs: acceptsTasks(node) ? (known?.sinceMs ?? nowMs) : undefined, outages, isDown });
  }

  /** The whole wait for this node. */
  waitMs(id: string, steadyMs: number): number {
    const repeats = Math.max(0, (this.#nodes.get(id)?.outages ?? 0) - 1);
    return Math.max(steadyMs, Math.min(waitMaxMs, steadyMs * growth ** repeats));
  }

  remainingMs(id: string, steadyMs: number, nowMs: number): number {
    return Math.max(0, (this.#nodes.get(id)?.sinceMs ?? nowMs) + this.waitMs(id, steadyMs) - nowMs);
  }
}
