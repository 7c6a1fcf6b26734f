// The filters that a node must pass, in Docker's order and with its texts.

import { plural } from "../../base/index.ts";
import type { Node } from "../../gen/skep/v1/objects.ts";
import {
  claimGeneric,
  coversGeneric,
  encryptionMissing,
  isEngineTooOld,
  lacksResourcesText,
  noSuitableNodeText,
  notAllowed,
  overlayUnsupportedReason,
  supportsAnyPlatform,
} from "../../model/index.ts";
import { agentCan } from "../../store/index.ts";
import { ruleName } from "../affinity/affinity.ts";
import { type MemberRequest, type Needs, type PlacementRequest, type Plugin } from "./needs.ts";
import type { NodeInfo } from "./node-info.ts";

export type FilterName =
  | "ready"
  | "resource"
  | "plugin"
  | "constraint"
  | "platform"
  | "host port"
  | "max replicas"
  | "engine"
  | "version"
  | "allowance"
  | "network"
  | "encryption"
  | "affinity"
  | "group";

export interface Filter {
  readonly name: FilterName;
  /** Whether the filter has anything to check for tasks with these needs. */
  isActive(needs: Needs): boolean;
  passes(info: NodeInfo, request: PlacementRequest): boolean;
  /** Why the filter refuses the node, if it has several causes that users must tell apart. */
  cause?(info: NodeInfo, request: PlacementRequest): string | undefined;
  /** The text a user reads when this filter refused `count` nodes. */
  explain(count: number, cause?: string): string;
}

export const filters: readonly Filter[] = [
  {
    name: "ready",
    isActive: () => true,
    passes: (info) => info.isReady,
    explain: (count) => `${plural(count, "node")} not available for new tasks`,
  },
  {
    name: "resource",
    isActive: (needs) => needs.cpus !== 0 || needs.memory !== 0 || needs.generic.length > 0,
    passes: (info, { needs }) =>
      info.freeCpus >= needs.cpus &&
      info.freeMemory >= needs.memory &&
      (needs.generic.length === 0 || coversGeneric(info.freeGeneric, needs.generic)),
    explain: (count) => `${lacksResourcesText} on ${plural(count, "node")}`,
  },
  {
    name: "plugin",
    isActive: (needs) => needs.plugins.length > 0,
    passes: (info, { needs }) => needs.plugins.every((plugin) => hasPlugin(info.node, plugin)),
    explain: (count) => `missing plugin on ${plural(count, "node")}`,
  },
  {
    name: "constraint",
    isActive: (needs) => needs.constraints.length > 0,
    passes: (info, { needs }) => needs.matches(info.node),
    explain: (count) => `scheduling constraints not satisfied on ${plural(count, "node")}`,
  },
  {
    name: "platform",
    isActive: (needs) => needs.platforms.length > 0,
    passes: (info, { needs }) => supportsAnyPlatform(info.node.description?.platform, needs.platforms),
    explain: (count) => `unsupported platform on ${plural(count, "node")}`,
  },
  {
    name: "host port",
    isActive: (needs) => needs.hostPorts.length > 0,
    passes: (info, { needs }) => !needs.hostPorts.some((port) => info.hostPorts.has(port)),
    explain: (count) => `host-mode port already in use on ${plural(count, "node")}`,
  },
  {
    name: "max replicas",
    isActive: (needs) => needs.maxReplicas > 0,
    passes: (info, { needs, serviceId }) => info.countOf(serviceId) < needs.maxReplicas,
    explain: () => "max replicas per node limit exceed",
  },
  {
    // Docker has no such filter: an old Docker Engine ignores options that it does not know.
    name: "engine",
    isActive: (needs) => needs.engine !== undefined,
    passes: ({ node }, { needs }) =>
      needs.engine === undefined || !isEngineTooOld(node.description?.engine?.version ?? "", needs.engine),
    explain: (count) => `unsupported mount option on ${plural(count, "node")}`,
  },
  {
    name: "version",
    isActive: (needs) => needs.agent !== undefined,
    passes: ({ node }, { needs }) => needs.agent === undefined || agentCan(node, needs.agent.feature),
    explain: (count) => `Skep is too old on ${plural(count, "node")}`,
  },
  {
    // An allowance is a kind of host access that a node must permit before a task may have it.
    name: "allowance",
    isActive: (needs) => needs.allowances.length > 0,
    passes: ({ node }, { needs }) => notAllowed(node, needs.allowances).length === 0,
    explain: (count) => `host access not allowed on ${plural(count, "node")}`,
  },
  {
    // Docker's plugin filter looks for the overlay driver instead, which every engine has.
    name: "network",
    isActive: (needs) => needs.joinsOverlay,
    passes: ({ node }) => overlayUnsupportedReason(node) === "",
    explain: (count) => `no overlay networks on ${plural(count, "node")}`,
  },
  {
    name: "encryption",
    isActive: (needs) => needs.encryption,
    passes: ({ node }) => encryptionMissing(node) === "",
    explain: (count) => `no encrypted networks on ${plural(count, "node")}`,
  },
  {
    name: "affinity",
    isActive: (needs) => needs.affinity !== undefined,
    passes: ({ node }, { needs }) => needs.affinity?.brokenRule(node) === undefined,
    cause({ node }, { needs }) {
      const rule = needs.affinity?.brokenRule(node);
      return rule && ruleName(rule);
    },
    explain: (count, cause = "affinity") => `${cause} not satisfied on ${plural(count, "node")}`,
  },
  {
    name: "group",
    isActive: (needs) => needs.group !== undefined,
    // A group is a set of services that must share a node. If it already has one, no other node passes. The group's
    // other members must fit as well.
    passes: (info, request) => (request.needs.group?.nodeId ?? info.id) === info.id && !misfitOn(info, request),
    cause(info, request) {
      const misfit = misfitOn(info, request);
      return (
        misfit &&
        `for ${misfit.member.name} of the group ${request.needs.group?.name}: ${misfit.filter.explain(1).replace(/ on 1 node$/, "")}`
      );
    },
    explain: (count, cause = "its group is not") => `${cause} on ${plural(count, "node")}`,
  },
];

interface Misfit {
  readonly member: MemberRequest;
  readonly filter: Filter;
  /** The node with the task, and with the members before this one. */
  readonly trial: NodeInfo;
}

/** The first other member of the task's group that the node would refuse. Members that are there already fit. */
export function misfitOn(info: NodeInfo, request: PlacementRequest): Misfit | undefined {
  const others = request.needs.group?.others ?? [];
  if (others.length === 0) return undefined;
  // A scratch copy of the node, to which the task and then each member is added.
  const trial = info.without([]);
  const add = ({ serviceId, needs }: PlacementRequest): void => {
    const generic = claimGeneric(trial.freeGeneric, needs.generic).claimed;
    trial.add({ taskId: `trial ${trial.occupants.size}`, serviceId, needs, generic, isActive: true });
  };
  add(request);
  for (const member of others) {
    const checks = activeFilters(member.needs).filter(({ name }) => name !== "ready");
    // A member of the same pod, which is an owner with its sidecars, needs one task beside each task of the placed
    // service, including those placed a moment ago. Any other member needs one task in all.
    while (trial.countOf(member.serviceId) < (member.isInPod ? trial.countOf(request.serviceId) : 1)) {
      const filter = checks.find((each) => !each.passes(trial, member));
      if (filter) return { member, filter, trial };
      add(member);
    }
  }
  return undefined;
}

/** The filters that have something to check for tasks with these needs. */
export function activeFilters(needs: Needs): readonly Filter[] {
  return filters.filter((filter) => filter.isActive(needs));
}

/** Needs, with the filters that have something to check for them. */
export interface FilteredRequest extends PlacementRequest {
  readonly filters: readonly Filter[];
}

export function passesAll(info: NodeInfo, request: FilteredRequest): boolean {
  return request.filters.every((filter) => filter.passes(info, request));
}

/** How many nodes each filter was the first to refuse, the largest number first. */
export interface RejectionCount {
  readonly filter: FilterName;
  readonly count: number;
  readonly cause?: string;
}

export function countRejections(infos: Iterable<NodeInfo>, request: PlacementRequest): readonly RejectionCount[] {
  const active = activeFilters(request.needs);
  const refused = active.map(() => new Map<string | undefined, number>());
  for (const info of infos) {
    const at = active.findIndex((filter) => !filter.passes(info, request));
    if (at < 0) continue;
    const cause = active[at]?.cause?.(info, request);
    refused[at]?.set(cause, (refused[at].get(cause) ?? 0) + 1);
  }
  return active
    .flatMap(({ name }, at) =>
      Array.from(refused[at] ?? [], ([cause, count]) => ({ filter: name, count, ...(cause && { cause }) })),
    )
    .sort((a, b) => b.count - a.count);
}

/** Why no node takes a task, in Docker's words. */
export function explain(refused: readonly RejectionCount[]): string {
  return refused.length === 0 ? noSuitableNodeText : `${noSuitableNodeText} (${explainRejections(refused)})`;
}

/** The same for a task whose node is given. */
export function explainRejections(refused: readonly RejectionCount[]): string {
  return refused
    .map(({ filter, count, cause }) => filters.find(({ name }) => name === filter)?.explain(count, cause))
    .join("; ");
}

/**
 * Whether the node lists the plugin, by name or as `name:latest`. A node that lists no log or network drivers at all
 * passes: nothing is known of it.
 */
export function hasPlugin(node: Node, plugin: Plugin): boolean {
  const engine = node.description?.engine;
  if (engine === undefined) return true;
  const ofType = engine.plugins.filter((each) => each.type === plugin.type);
  if (plugin.type !== "Volume" && ofType.length === 0) return true;
  return ofType.some((each) => each.name === plugin.name || each.name === `${plugin.name}:latest`);
}
