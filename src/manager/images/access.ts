// Decides which images a node may read (IM4). Pure.

import { isOrBecomesManager } from "../../model/index.js";
import { imageIdOf, revisionId, type View } from "../../store/index.js";

/** The images of its tasks, of their services' updates, and of the tasks that follow a volume to it. */
export function mayReadImage(view: View, nodeId: string, imageId: string): boolean {
  if (isManager(view, nodeId)) return true;
  const homes = [...view.table("volume").all()].flatMap(({ home, move }) => (move?.to === nodeId ? home : []));
  const runs = (serviceId: string, revision: number | undefined): boolean =>
    imageIdOf(view.table("revision").get(revisionId(serviceId, revision ?? 0))?.spec) === imageId;
  return [nodeId, ...homes].some((id) =>
    [...view.table("task").by("node", id)].some(
      ({ serviceId, revision }) =>
        runs(serviceId, revision) || runs(serviceId, view.table("service").get(serviceId)?.revision),
    ),
  );
}

export function isManager(view: View, nodeId: string): boolean {
  const node = view.table("node").get(nodeId);
  return node !== undefined && isOrBecomesManager(node);
}
