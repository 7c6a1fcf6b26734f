// Asks every node to remove volumes, and collects the answers. Nothing is stored, so a node that is away keeps its data.

import type { Clock } from "../../base/index.js";
import type { VolumePrune, VolumesPruned } from "../../gen/skep/v1/dispatcher.js";
import type { Node } from "../../gen/skep/v1/objects.js";
import type { NodeVolumes, PrunedNode } from "../../model/index.js";
import { levelIn, type View } from "../../store/index.js";

/** Shorter than the time for a forwarded call. */
const pruneAnswerMs = 20_000;
/** An agent of a lower level ignores the request. */
const pruneLevel = 2;

export interface VolumePrunesModules {
  readonly store: View;
  readonly clock: Clock;
  /** False: the node has no session that listens. */
  readonly ask: (nodeId: string, request: VolumePrune) => boolean;
}

type Outcome = Omit<PrunedNode, "node">;

const failed = (error: string): Outcome => ({ removed: [], errors: [error] });

export class VolumePrunes implements NodeVolumes {
  readonly #modules: VolumePrunesModules;
  /** By node and number, so that a node can answer only for itself. */
  readonly #waiting = new Map<string, (outcome: Outcome) => void>();
  #number = 0;

  constructor(modules: VolumePrunesModules) {
    this.#modules = modules;
  }

  prune(label: string, value: string): Promise<readonly PrunedNode[]> {
    const request = { number: ++this.#number, label, value };
    const nodes = [...this.#modules.store.table("node").all()];
    return Promise.all(nodes.map(async (node) => ({ ...(await this.#ask(node, request)), node })));
  }

  answered(nodeId: string, { number, removed, errors }: VolumesPruned): void {
    this.#waiting.get(`${nodeId} ${number}`)?.({ removed, errors });
  }

  /** leading → not leading. */
  close(): void {
    for (const settle of this.#waiting.values()) settle(failed("the leader changed before the node answered"));
  }

  async #ask(node: Node, request: VolumePrune): Promise<Outcome> {
    const { clock, ask } = this.#modules;
    if (levelIn(node) < pruneLevel) return failed("its Skep is too old: upgrade that node");
    if (!ask(node.id, request)) return failed("the node is not connected");
    return new Promise((resolve) => {
      const key = `${node.id} ${request.number}`;
      const settle = (outcome: Outcome): void => {
        timer.cancel();
        this.#waiting.delete(key);
        resolve(outcome);
      };
      const timer = clock.after(pruneAnswerMs, () => settle(failed(`no answer in ${pruneAnswerMs / 1000} s`)));
      this.#waiting.set(key, settle);
    });
  }
}
