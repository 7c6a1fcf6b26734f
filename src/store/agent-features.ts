// What the agent of each release can do. A node announces its release as the level of the stored format that it reads.

import type { Node } from "../gen/skep/v1/objects.js";
import type { ServiceSpec } from "../gen/skep/v1/specs.js";
import { servesUnhealthy, sidecarLabel, strictPortsOf, volumesFrom } from "../model/index.js";
import { nodeLevel } from "./format.js";

/** A release runs beside the two before it. It still opens the data of every level. */
export const oldestRunningLevel = 6;

/** The refusal of a node that runs a release below `oldestRunningLevel`. */
export const tooOldText = "the node runs Skep 0.5 or older, which cannot run beside 0.8: upgrade that node";

/** The first level with each feature. An older agent ignores the orders and the fields of the feature. */
export const firstLevels = {
  copyFiles: 7,
  sidecars: 7,
  composeDefaults: 7,
  measureLatency: 7,
  loadTests: 8,
  composeTools: 8,
  deployedFiles: 8,
  moveDirectories: 8,
  lifecycle: 8,
  indexedFiles: 8,
} as const;

export type AgentFeature = keyof typeof firstLevels;

export function agentCan(node: Node, feature: AgentFeature): boolean {
  return nodeLevel(node) >= firstLevels[feature];
}

export interface AgentRequirement {
  readonly feature: AgentFeature;
  /** The name of the spec's part, for users. */
  readonly part: string;
}

/** Parts of a spec that an older agent would ignore, so it gets no task with them. Sorted by level. */
const requirements: readonly (AgentRequirement & { readonly isUsed: (spec: ServiceSpec) => boolean })[] = [
  { feature: "sidecars", part: "sidecars", isUsed: (spec) => sidecarLabel.of(spec) !== undefined },
  { feature: "sidecars", part: "volumes_from", isUsed: (spec) => volumesFrom.of(spec) !== undefined },
  { feature: "composeDefaults", part: "skep.unhealthy=serve", isUsed: ({ task }) => servesUnhealthy(task?.container) },
  { feature: "composeDefaults", part: "skep.client-address=strict", isUsed: (spec) => strictPortsOf(spec).length > 0 },
  { feature: "lifecycle", part: "post_start and pre_stop", isUsed: ({ task }) => task?.container?.hooks !== undefined },
];

/** The part that needs the newest agent; undefined: any agent will do. */
export function agentRequirementOf(spec: ServiceSpec, hasIndexedFiles = false): AgentRequirement | undefined {
  if (hasIndexedFiles) return { feature: "indexedFiles", part: "a large mount of project files" };
  return requirements.findLast(({ isUsed }) => isUsed(spec));
}
