// The warnings that a node reports about its overlay networks.

import { type Node, NodeState } from "../gen/skep/v1/objects.js";

/** The last report of a node that is down no longer counts. */
export function networkWarnings({ description, status }: Node): readonly string[] {
  return (status?.state !== NodeState.DOWN && description?.overlay?.warnings?.texts) || [];
}
