// What the agent of each release can do. A node announces its release as the level of the stored format that it reads.

import { isStoredImage } from "../base/index.js";
import type { Node } from "../gen/skep/v1/objects.js";
import type { ServiceSpec } from "../gen/skep/v1/specs.js";
import { keepsUnhealthy, probeOf, sentFilesOf } from "../model/index.js";
import { newestLevel, nodeLevel } from "./format.js";

/** A release runs beside the two before it. It still opens the data of every level. */
export const oldestRunningLevel = newestLevel - 3;

/** The refusal of a node that runs a release below `oldestRunningLevel`. */
export const tooOldText = "the node runs Skep 0.3 or older, which cannot run beside 0.6: upgrade that node";

/** The first level with each feature. An older agent ignores the orders and the fields of the feature. */
export const firstLevels = {
  pruneVolumes: 2,
  listVolumes: 3,
  copyVolumes: 3,
  migrate: 3,
  roleSockets: 3,
  verifyVolumes: 4,
  countTraffic: 4,
  serveSites: 4,
  backups: 4,
  keepAnonymousVolumes: 4,
  checkMounts: 4,
  pullStoredImages: 4,
  tellTime: 4,
  probes: 4,
  reportPrePulls: 5,
  filterLogs: 5,
  runOneOffs: 5,
  forwardPorts: 5,
  siteRules: 5,
  loadDumps: 5,
  copyFolders: 5,
  backUpInPlace: 5,
  restoreHoles: 5,
  testRestores: 5,
  eraseVolumes: 5,
  sentFiles: 6,
  takeOverVolumes: 6,
  pullForSuccessors: 6,
  findImages: 6,
  listPaths: 6,
} as const;

export type AgentFeature = keyof typeof firstLevels;

export function agentCan(node: Node, feature: AgentFeature): boolean {
  return releaseCan(nodeLevel(node), feature);
}

/** With the swarm's level: whether every release that a node can still be downgraded to has the feature. */
export function releaseCan(level: number, feature: AgentFeature): boolean {
  return level >= firstLevels[feature];
}

export interface AgentRequirement {
  readonly feature: AgentFeature;
  /** The name of the spec's part, for users. */
  readonly part: string;
}

/** Parts of a spec that an older agent would ignore, so it gets no task with them. Sorted by level. */
const requirements: readonly (AgentRequirement & { readonly isUsed: (spec: ServiceSpec) => boolean })[] = [
  { feature: "roleSockets", part: "the label skep.socket", isUsed: ({ task }) => task?.socket !== undefined },
  {
    feature: "pullStoredImages",
    part: "an image that the managers store",
    isUsed: ({ task }) => isStoredImage(task?.container?.image ?? ""),
  },
  { feature: "serveSites", part: "the label skep.http", isUsed: ({ sites }) => sites !== undefined },
  { feature: "probes", part: "the label skep.unhealthy", isUsed: ({ task }) => keepsUnhealthy(task?.container) },
  { feature: "probes", part: "the label skep.probe", isUsed: ({ task }) => probeOf(task?.container) !== undefined },
  { feature: "runOneOffs", part: "service run", isUsed: ({ task }) => task?.isOneOff === true },
  {
    feature: "sentFiles",
    part: "the project's files",
    isUsed: ({ task }) => task?.container?.mounts.some(sentFilesOf) ?? false,
  },
];

/** The part that needs the newest agent; undefined: any agent will do. `isConfined`: the node must check mounts. */
export function agentRequirementOf(spec: ServiceSpec, isConfined = false): AgentRequirement | undefined {
  const newest = requirements.findLast(({ isUsed }) => isUsed(spec));
  if (!isConfined || (newest && firstLevels[newest.feature] > firstLevels.checkMounts)) return newest;
  return { feature: "checkMounts", part: "a deployer's volume or read-only bind mount" };
}
