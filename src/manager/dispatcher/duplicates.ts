// Remembers each refused *duplicate*, a second host with a node's identity, for as long as it keeps reporting. The
// caller passes in monotonic times.

import type { WallTime } from "../../base/index.ts";
import type { NodeStatus } from "../../gen/skep/v1/objects.ts";

/** Time that `node-duplicated` stays listed after the duplicate host is gone. */
const forgetMs = 45_000;

export class Duplicates {
  readonly #byNode = new Map<string, { readonly addr: string; readonly atMs: number }>();

  /** Of several duplicates, the first stays listed while it reports. */
  note(nodeId: string, addr: string, nowMs: number): void {
    const known = this.#byNode.get(nodeId);
    if (!known || known.addr === addr || nowMs >= known.atMs + forgetMs / 2)
      this.#byNode.set(nodeId, { addr, atMs: nowMs });
  }

  has(nodeId: string, addr: string): boolean {
    return this.#byNode.get(nodeId)?.addr === addr;
  }

  /** Forgets the duplicates that fell silent, and returns their nodes. */
  expire(nowMs: number): readonly string[] {
    const nodeIds = [...this.#byNode].flatMap(([nodeId, { atMs }]) => (nowMs >= atMs + forgetMs ? nodeId : []));
    for (const nodeId of nodeIds) this.#byNode.delete(nodeId);
    return nodeIds;
  }

  /** The status with the node's duplicate; the same object if nothing changed. */
  appliedTo(nodeId: string, status: NodeStatus, now: WallTime): NodeStatus {
    const addr = this.#byNode.get(nodeId)?.addr;
    if (addr === status.duplicate?.addr) return status;
    return { ...status, duplicate: addr === undefined ? undefined : { addr, since: status.duplicate?.since ?? now } };
  }
}
