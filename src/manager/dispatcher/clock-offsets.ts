// Compares the time in each node's heartbeats with the leader's clock. Synchronous; the caller passes in the times.

import type { WallTime } from "../../base/index.ts";
import type { NodeStatus } from "../../gen/skep/v1/objects.ts";
import { clockSkewMinMs } from "../../model/index.ts";

/** A new offset counts once it has lasted this long. After a stall the leader reads old heartbeats, but all at once. */
const steadyMs = 3_000;

interface Measured {
  /** 0: the clocks agree. Undefined: nothing is known yet. */
  offsetMs: number | undefined;
  candidate: { readonly offsetMs: number; readonly sinceMs: number } | undefined;
}

export class ClockOffsets {
  readonly #nodes = new Map<string, Measured>();

  /** `offsetMs` is the node's clock minus the leader's, and `nowMs` is monotonic. True if the result of `of` changed. */
  sample(nodeId: string, offsetMs: number, nowMs: number): boolean {
    if (!Number.isFinite(offsetMs)) return false;
    const node = this.#nodes.get(nodeId) ?? { offsetMs: undefined, candidate: undefined };
    this.#nodes.set(nodeId, node);
    // A small offset counts as 0. Once a clock is skewed the threshold is halved, so that the result does not flap.
    const seenMs =
      Math.abs(offsetMs) < (node.offsetMs ? clockSkewMinMs / 2 : clockSkewMinMs) ? 0 : Math.round(offsetMs);
    if (node.offsetMs !== undefined && isSame(seenMs, node.offsetMs)) {
      node.candidate = undefined;
      return false;
    }
    if (!node.candidate || !isSame(seenMs, node.candidate.offsetMs))
      node.candidate = { offsetMs: seenMs, sinceMs: nowMs };
    if (seenMs !== 0 && nowMs - node.candidate.sinceMs < steadyMs) return false;
    node.offsetMs = seenMs;
    node.candidate = undefined;
    return true;
  }

  /** 0: the clocks agree. Undefined: this leader has not measured the node's clock. */
  of(nodeId: string): number | undefined {
    return this.#nodes.get(nodeId)?.offsetMs;
  }

  skewedNodeIds(): readonly string[] {
    return [...this.#nodes].flatMap(([nodeId, { offsetMs }]) => (offsetMs ? nodeId : []));
  }

  forget(nodeId: string): void {
    this.#nodes.delete(nodeId);
  }
}

/** The status with the measured offset; the same object if that is nothing new. */
export function withClockOffset(status: NodeStatus, offsetMs: number, now: WallTime): NodeStatus {
  const { clockSkew, ...rest } = status;
  if (isSame(offsetMs, clockSkew?.offsetMs ?? 0)) return status;
  return offsetMs === 0 ? rest : { ...rest, clockSkew: { offsetMs, since: clockSkew?.since ?? now } };
}

function isSame(aMs: number, bMs: number): boolean {
  return Math.abs(aMs - bMs) < clockSkewMinMs / 2;
}
