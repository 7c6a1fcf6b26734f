// Finds the labels and names that new nodes need after the restore of a swarm. Pure.

import { append } from "../../../base/index.ts";
import type { UnmetConstraint } from "../../../docker/index.ts";
import { nodeName, placementConstraints, satisfies } from "../../../model/index.ts";
import { specOf, type View } from "../../../store/index.ts";

/**
 * The `==` constraints that the restored swarm's only node does not meet. Those on `node.role` are left out, because a
 * new node gets its role by joining.
 */
export function unmetConstraints(view: View, nodeId: string): readonly UnmetConstraint[] {
  const self = view.table("node").get(nodeId);
  const services = new Map<string, string[]>();
  const formerNodes = new Map<string, readonly string[]>();
  for (const service of view.table("service").all()) {
    for (const constraint of placementConstraints(specOf(view, service))) {
      const { key, equal, value } = constraint;
      if (!equal || key.toLowerCase() === "node.role" || (self && satisfies(self, constraint))) continue;
      const text = `${key}==${value}`;
      append(services, text, service.name);
      if (formerNodes.has(text)) continue;
      formerNodes.set(text, [...view.table("node").all()].filter((node) => satisfies(node, constraint)).map(nodeName));
    }
  }
  return [...services.keys()].toSorted().map((text) => ({
    Constraint: text,
    Services: [...new Set(services.get(text))].toSorted(),
    FormerNodes: [...new Set(formerNodes.get(text))].toSorted(),
  }));
}
