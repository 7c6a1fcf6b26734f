// Asks the nodes whether one of them has an image, such as an image that a user has loaded or built there.

import { NodeState } from "../../gen/skep/v1/objects.js";
import type { ImagePresence, NodeCaller } from "../../model/index.js";
import type { View } from "../../store/index.js";

/** @limit Images: a node's time to say whether it has an image */
const withinMs = 8_000;

/** A node that is down, or has no engine, starts no task and does not count. */
export async function findOnNodes(view: View, calls: NodeCaller, image: string): Promise<ImagePresence> {
  const nodes = [...view.table("node").all()].filter(
    ({ description, status }) => description?.engine && status?.state !== NodeState.DOWN,
  );
  const answers = await Promise.all(
    nodes.map(async (node) => {
      const answer = await calls.call(node, { $case: "findImage", value: { image } }, { withinMs });
      return "kind" in answer ? undefined : answer.hasImage;
    }),
  );
  return answers.includes(true) ? "present" : answers.includes(undefined) ? "unknown" : "absent";
}
