// Refuses specs that an older manager of the swarm could not keep.

import type { NodeSpec, ServiceSpec } from "../../gen/skep/v1/specs.js";
import { newestLevel, requireWhole, requireWritable, type View } from "../../store/index.js";

export function hasOlderManagers({ cluster }: View): boolean {
  return (cluster?.level || newestLevel) < newestLevel;
}

export function requireStorableSpec(view: View, asked: ServiceSpec): void {
  // The networks are stored in any case. Only their place in an answer is lost.
  const { showsTopLevelNetworks: _, ...spec } = asked;
  requireWhole(view, "revision", { id: "", meta: undefined, serviceId: "", number: 0, spec });
}

export function requireStorableNode(view: View, { allow }: NodeSpec): void {
  if (allow?.kinds.length) requireWritable(view, "node.spec.allow", "--allow");
}
