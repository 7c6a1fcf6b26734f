// What the agent of each release can do. A node announces its release as the level of the stored format that it reads.

import type { Node } from "../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../gen/skep/v1/specs.ts";
import { nodeLevel } from "./format.ts";

/** A release runs beside the one before it. It still opens the data of every level. */
export const oldestRunningLevel = 10;

/** The refusal of a node that runs a release below `oldestRunningLevel`. */
export const tooOldText = "the node runs Skep 0.9 or older, which cannot run beside 0.11: upgrade that node";

/** The first level of each feature that an agent of `oldestRunningLevel` lacks. It ignores the feature's orders and fields. */
export const firstLevels = {
  /** It tells what takes the space of its disks, besides volumes. @compat 0.10 */
  listsDiskUsers: 11,
  /** It also counts the clients of earlier proxy processes, and streams without a limit. @compat 0.10 */
  countsAllClients: 11,
  /** It tells whether it has removed the containers of a service. @compat 0.10 */
  listsContainers: 11,
  /** It deletes what it has of a stack. @compat 0.10 */
  erasesStacks: 11,
  /** It reads the logs of removed services with those of their successor. @compat 0.10 */
  readsNamesakes: 11,
  /** It receives the snapshots of pools. @compat 0.10 */
  keepsStandbys: 11,
} as const satisfies Readonly<Record<string, number>>;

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
export const agentRequirements: readonly (AgentRequirement & { readonly isUsed: (spec: ServiceSpec) => boolean })[] =
  [];

/** The part that needs the newest agent; undefined: any agent will do. */
export function agentRequirementOf(spec: ServiceSpec): AgentRequirement | undefined {
  return agentRequirements.findLast(({ isUsed }) => isUsed(spec));
}
