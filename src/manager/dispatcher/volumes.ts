// Asks nodes to list or remove volumes, and collects the answers. Nothing is stored, so a node that is away keeps its
// data.

import type { VolumePrune } from "../../gen/skep/v1/dispatcher.ts";
import type { Node } from "../../gen/skep/v1/objects.ts";
import type { CopiesQuery, NodeCopies, NodeVolumes, PrunedNode, Removal } from "../../model/index.ts";
import type { View } from "../../store/index.ts";
import type { NodeCalls } from "./node-calls.ts";

/**
 * Shorter than the time for a forwarded call.
 * @limit Volumes: timeout for a node to remove volumes; repeat the command for a very large volume
 */
const volumesTimeoutMs = 20_000;

export interface VolumeRequestsModules {
  readonly store: View;
  readonly calls: Pick<NodeCalls, "call">;
}

export class VolumeRequests implements NodeVolumes {
  readonly #modules: VolumeRequestsModules;

  constructor(modules: VolumeRequestsModules) {
    this.#modules = modules;
  }

  list({
    names,
    nodeIds,
    measure = false,
    marks,
    asksRoom = false,
    asksPool,
    listsFiles,
    searchesWrites,
    isBrief,
    resolvedOnly = [],
    withinMs = volumesTimeoutMs,
  }: CopiesQuery): Promise<readonly NodeCopies[]> {
    const table = this.#modules.store.table("node");
    const nodes = nodeIds ? [...new Set(nodeIds)].flatMap((id) => table.get(id) ?? []) : [...table.all()];
    const value = {
      names: [...(names ?? [])],
      measure,
      isHome: marks !== undefined,
      marks: marks ?? [],
      asksRoom,
      asksPool,
      listsFiles,
      searchesWrites,
      isBrief,
      resolvedOnly,
    };
    return Promise.all(
      nodes.map(async (node): Promise<NodeCopies> => {
        if (names?.length === 0) return { node, copies: [] };
        const outcome = await this.#modules.calls.call(node, { $case: "listCopies", value }, { withinMs });
        if ("kind" in outcome) return { node, unanswered: outcome };
        const { number: _, error, ...facts } = outcome;
        return error === "" ? { node, ...facts } : { node, unanswered: { kind: "failed", message: error } };
      }),
    );
  }

  async remove(nodeId: string, names: readonly string[]): Promise<Removal> {
    const node = this.#modules.store.table("node").get(nodeId);
    if (node === undefined) return { removed: [], errors: [`node ${nodeId} not found`] };
    return this.#remove(node, { label: "", value: "", names: [...names] });
  }

  prune(label: string, value: string, nodeIds?: readonly string[]): Promise<readonly PrunedNode[]> {
    const request = { label, value, names: [] };
    const nodes = [...this.#modules.store.table("node").all()].filter(({ id }) => nodeIds?.includes(id) ?? true);
    return Promise.all(nodes.map(async (node) => ({ ...(await this.#remove(node, request)), node })));
  }

  async #remove(node: Node, value: Omit<VolumePrune, "number">): Promise<Removal> {
    const options = { withinMs: volumesTimeoutMs };
    const outcome = await this.#modules.calls.call(node, { $case: "pruneVolumes", value }, options);
    if ("kind" in outcome) return { removed: [], errors: [outcome.message] };
    return { removed: outcome.removed, errors: outcome.errors };
  }
}
