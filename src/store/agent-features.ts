// What the agent of each release can do. A node announces its release as the level of the stored format that it reads.

import type { Node } from "../gen/skep/v1/objects.js";
import { nodeLevel } from "./format.js";

/** The first level with each feature. An older agent ignores the orders and the fields of the feature. */
const firstLevels = {
  exec: 2,
  rotateRoot: 2,
  pruneVolumes: 2,
  listVolumes: 3,
  copyVolumes: 3,
  migrate: 3,
} as const;

export type AgentFeature = keyof typeof firstLevels;

export function agentCan(node: Node, feature: AgentFeature): boolean {
  return nodeLevel(node) >= firstLevels[feature];
}
