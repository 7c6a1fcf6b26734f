// Notes when two nodes with the same hostname are alive at the same time. They are then known to be different hosts, so
// the newer one is never mistaken for the older one after a rejoin. Pure.

import { millis } from "../../base/index.ts";
import type { Node } from "../../gen/skep/v1/objects.ts";
import { type View } from "../../store/index.ts";

/** Older nodes with the same hostname that a node is known to differ from. */
const namesakesMax = 32;

/**
 * The rows to write after a heartbeat. A host is one node at a time, so a namesake that has already joined is another
 * host. The namesake's row stores this, because it must outlast `node rm` of the older node.
 */
export function namesakesAfterBeat(view: View, nodeId: string): readonly Node[] {
  const nodes = view.table("node");
  const heard = nodes.get(nodeId);
  // The distinction matters only if this node stores the data of some volume.
  const [volume] = view.table("volume").by("home", nodeId);
  if (!heard?.description || !volume) return [];
  return [...nodes.by("hostname", heard.description.hostname)].flatMap((node) => {
    const ids = node.namesakes?.ids ?? [];
    const isNews = millis(node.meta?.createdAt) > millis(heard.meta?.createdAt) && !ids.includes(nodeId);
    return isNews && ids.length < namesakesMax ? { ...node, namesakes: { ids: [...ids, nodeId] } } : [];
  });
}
