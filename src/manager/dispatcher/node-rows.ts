// Writes node.status and node.description. The transaction that writes them decides what they say.

import { wallTime } from "../../base/index.ts";
import { type Node, type NodeDescription, NodeState, type NodeStatus } from "../../gen/skep/v1/objects.ts";
import { deepEqual, diskBounds } from "../../model/index.ts";
import { asStored, type LoopModules, type View } from "../../store/index.ts";
import { withClockOffset } from "./clock-offsets.ts";
import { withDiskPressure } from "./disk-pressure.ts";
import type { Liveness } from "./liveness.ts";
import { namesakesAfterBeat } from "./namesakes.ts";
import { addressingOf } from "./networks/addressing.ts";
import { type NodeCondition, withCondition } from "./presence.ts";

/** An agent's report about its node; absent: none. */
export interface NodeReport {
  readonly description?: NodeDescription | undefined;
  /** The host at which other nodes reach it. */
  readonly addr?: string;
  /** The host from which its session came. */
  readonly seenAddr?: string | undefined;
}

interface NodeRowsModules extends Pick<LoopModules, "clock" | "writer" | "log"> {
  readonly liveness: Liveness;
}

export class NodeRows {
  readonly #modules: NodeRowsModules;
  /** Reports with fields that not every manager can read yet. */
  readonly #deferred = new Map<string, NodeReport>();

  constructor(modules: NodeRowsModules) {
    this.#modules = modules;
  }

  /** Nodes whose description could not be written in full. They are written again when the swarm's level has risen. */
  deferredNodeIds(): Iterable<string> {
    return this.#deferred.keys();
  }

  /** Whether the row differs from what is known. */
  isStale(view: View, nodeId: string): boolean {
    const node = view.table("node").get(nodeId);
    if (this.#deferred.has(nodeId)) return true;
    const condition = this.#condition(nodeId);
    if (node === undefined) return false;
    // This leader knows nothing yet of the node's liveness, so only a stored note about a duplicate host can be stale.
    if (condition === undefined && !node.status?.duplicate) return false;
    return this.#status(view, node, condition, {}) !== node.status;
  }

  /** Resolves once the row is up to date; it writes only if needed. True if the row exists. */
  async write(nodeId: string, report: NodeReport = {}): Promise<boolean> {
    const { found, before, after } = await this.#modules.writer.update((tx) => {
      const node = tx.table("node").get(nodeId);
      const deferred = this.#deferred.get(nodeId);
      const reported = report.description ?? deferred?.description;
      const seenAddr = report.seenAddr ?? deferred?.seenAddr;
      this.#deferred.delete(nodeId);
      if (node === undefined) return { found: false };
      const status = this.#status(tx, node, this.#condition(nodeId), report);
      // Fields that an older manager cannot read are left out. The full report is kept, to be written after the
      // upgrade.
      const { description: readable } = asStored(tx, "node", { ...node, description: reported });
      if (reported && readable !== reported) this.#deferred.set(nodeId, { description: reported, seenAddr });
      const description = merged(node.description, readable);
      const next = { ...node, status, description };
      const addressing = reported ? addressingOf(tx, node, next, seenAddr) : node.addressing;
      const isSame = status === node.status && description === node.description && addressing === node.addressing;
      if (isSame) return { found: true };
      tx.put("node", addressing ? { ...next, addressing } : next);
      return { found: true, before: node.status, after: status };
    });
    if (after !== undefined) this.#logTransition(nodeId, before, after);
    return found;
  }

  /** Stores what a heartbeat proves about other nodes with the same hostname. It writes only if needed. */
  async noteBeat(view: View, nodeId: string): Promise<void> {
    const known = new Set(namesakesAfterBeat(view, nodeId).map(({ id }) => id));
    if (known.size === 0) return;
    await this.#modules.writer.update((tx) => {
      for (const node of namesakesAfterBeat(tx, nodeId)) if (known.has(node.id)) tx.put("node", node);
    });
  }

  #condition(nodeId: string): NodeCondition | undefined {
    return this.#modules.liveness.condition(nodeId, this.#modules.clock.monotonic());
  }

  #status(view: View, node: Node, condition: NodeCondition | undefined, { addr }: NodeReport): NodeStatus | undefined {
    const now = wallTime(this.#modules.clock.now());
    // Each step adds one kind of fact, and returns the same object if that is nothing new. `isStale` relies on that.
    const evaluated = condition ? withCondition(node.status, condition, now) : node.status;
    const offsetMs = this.#modules.liveness.clocks.of(node.id);
    const timed = evaluated && offsetMs !== undefined ? withClockOffset(evaluated, offsetMs, now) : evaluated;
    const bounds = diskBounds(view.cluster?.spec?.diskLimit);
    const { diskSpaces, duplicates } = this.#modules.liveness;
    const measured = timed && withDiskPressure(timed, diskSpaces.get(node.id), bounds, now);
    const status = measured && duplicates.appliedTo(node.id, measured, now);
    if (status === undefined || addr === undefined) return status;
    return addr === status.addr ? status : { ...status, addr };
  }

  #logTransition(nodeId: string, before: NodeStatus | undefined, { state, message, suspended }: NodeStatus): void {
    if (before?.state === state && before.message === message && before.suspended === suspended) return;
    const reason = message === "" ? {} : { reason: message };
    // @log Skep [replaces its tasks](operations.md#node-failures).
    if (state === NodeState.DOWN) this.#modules.log.warn("node down", { node: nodeId, ...reason });
    // @log The node keeps its tasks, but gets no new ones. `skep system status` says why.
    else if (suspended) this.#modules.log.warn("node suspended", { node: nodeId, ...reason });
    else this.#modules.log.info("node ready", { node: nodeId, ...reason });
  }
}

/** Returns the same object when there is nothing new. */
function merged(
  known: NodeDescription | undefined,
  reported: NodeDescription | undefined,
): NodeDescription | undefined {
  return reported === undefined || deepEqual(known, reported) ? known : reported;
}
