// Refuses specs that an older manager of the swarm could not keep.

import type { ClusterSpec, NodeSpec, ServiceSpec } from "../../gen/skep/v1/specs.js";
import { dataLabel, validateDataPolicy } from "../../model/index.js";
import {
  nameKey,
  newestLevel,
  requireAllFieldsWritable,
  requireWritable,
  specOf,
  type View,
} from "../../store/index.js";

export function hasOlderManagers({ cluster }: View): boolean {
  return (cluster?.level || newestLevel) < newestLevel;
}

export function requireStorableSpec(view: View, asked: ServiceSpec): void {
  requireDataLabel(view, asked);
  // The networks are stored in any case. Only their place in an answer is lost.
  const { showsTopLevelNetworks: _, ...spec } = asked;
  requireAllFieldsWritable(view, "revision", { id: "", meta: undefined, serviceId: "", number: 0, spec });
}

/** A stored value is not checked again, because an earlier release stored any text. An older leader ignores the label. */
function requireDataLabel(view: View, { annotations }: ServiceSpec): void {
  const asked = annotations?.labels[dataLabel];
  if (asked === undefined) return;
  const [service] = view.table("service").by("name", nameKey(annotations?.name ?? ""));
  if (service !== undefined && specOf(view, service).annotations?.labels[dataLabel] === asked) return;
  validateDataPolicy(`the label ${dataLabel}`, asked);
  requireWritable(view, "volume", `the label ${dataLabel}`);
}

export function requireStorableCluster(view: View, { dataPolicy }: ClusterSpec): void {
  if (dataPolicy !== undefined) requireWritable(view, "cluster.spec.dataPolicy", "--data-policy");
}

export function requireStorableNode(view: View, { allow }: NodeSpec): void {
  if (allow?.kinds.length) requireWritable(view, "node.spec.allow", "--allow");
}
