// The interface through which the API reaches the volumes of all nodes.

import type { Node } from "../gen/skep/v1/objects.js";

export interface NodeVolumes {
  /** Removes the volumes whose label has this value, unless a container uses them. Never rejects. */
  prune(label: string, value: string): Promise<readonly PrunedNode[]>;
}

export interface PrunedNode {
  readonly node: Node;
  readonly removed: readonly string[];
  /** Empty: the node has no such volume any more. */
  readonly errors: readonly string[];
}
