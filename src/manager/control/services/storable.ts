// Refuses specs that an older manager of the swarm could not keep. A *level* is a version of the stored format, and the
// cluster's level is the newest that all managers support.

import { NodeState } from "../../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { newerLabels, validateLabels } from "../../../model/index.ts";
import {
  clusterLevel,
  heldSpecOf,
  nameKey,
  newestLevel,
  nodeLevel,
  requireAllFieldsWritable,
  requireLevel,
  type View,
} from "../../../store/index.ts";

export function hasOlderManagers({ cluster }: View, level = newestLevel): boolean {
  return clusterLevel(cluster) < level;
}

export function requireStorableSpec(view: View, asked: ServiceSpec): void {
  requireValidLabels(view, asked);
  requireAllFieldsWritable(view, "revision", { id: "", meta: undefined, serviceId: "", number: 0, spec: asked });
}

/** Refuses a new label that is wrong, or too new for a manager. */
function requireValidLabels(view: View, asked: ServiceSpec): void {
  // A stored label is not checked again, because an earlier release stored any text.
  const [service] = view.table("service").by("name", nameKey(asked.annotations?.name ?? ""));
  const stored = service && heldSpecOf(view, service);
  validateLabels(asked, stored);
  for (const label of newerLabels(asked, clusterLevel(view.cluster))) {
    if (stored && label.textIn(stored) === label.textIn(asked)) continue;
    requireLevel(view, label.level, `the label ${label.name}`);
  }
}

/** The newest level of the stored format that all managers, and all workers that are up, support. */
export function commonLevel(view: View): number {
  const up = [...view.table("node").all()].filter(({ status }) => status?.state === NodeState.READY);
  return Math.min(clusterLevel(view.cluster), ...up.map(nodeLevel));
}
