// The needs of one revision's tasks: everything they require of a node, worked out once.

import type { Node } from "../../gen/skep/v1/objects.ts";
import {
  type GenericResource,
  MountType,
  type Platform,
  PublishMode,
  type ServiceSpec,
} from "../../gen/skep/v1/specs.ts";
import {
  type Allowance,
  allowancesOf,
  type Constraint,
  constraintsMatcher,
  type EngineRequirement,
  engineRequirementOf,
  isPlatform,
  placementConstraints,
  spreadDescriptors,
} from "../../model/index.ts";
import { type AgentRequirement, agentRequirementOf } from "../../store/index.ts";
import type { Affinity } from "../affinity/affinity.ts";

export interface Needs {
  readonly cpus: number;
  readonly memory: number;
  readonly generic: readonly GenericResource[];
  readonly plugins: readonly Plugin[];
  readonly constraints: readonly Constraint[];
  /** Whether a node satisfies all constraints. */
  readonly matches: (node: Node) => boolean;
  readonly platforms: readonly Platform[];
  /** Ports published on the host, as keys of a node's used set: "0/8080" for TCP. */
  readonly hostPorts: readonly string[];
  /** The maximum number of tasks of the service that a node may hold; 0: any number. */
  readonly maxReplicas: number;
  /** An option that only newer engines know. */
  readonly engine: EngineRequirement | undefined;
  /** A part of the spec that only newer agents know. */
  readonly agent: AgentRequirement | undefined;
  /** The kinds of host access that a node must allow. */
  readonly allowances: readonly Allowance[];
  readonly joinsOverlay: boolean;
  /** Whether the tasks join an encrypted network. */
  readonly encryption: boolean;
  /** Label descriptors to spread over, outermost first. */
  readonly spread: readonly string[];
  /** The rules about other services. They belong to the service, so affinity/rule-index.ts adds them. */
  readonly affinity: Affinity | undefined;
  /** Whether the tasks fill one node after the other. It is added in the same way. */
  readonly isPacked: boolean;
  /** Absent: the task is placed on its own. groups/placement.ts adds it for each decision. */
  readonly group?: GroupNeeds;
  /** Equal for needs that the same nodes meet, `maxReplicas` aside. */
  readonly classKey: string;
}

/** The needs of a task, and its service: that service's tasks count against `maxReplicas`. */
export interface PlacementRequest {
  readonly serviceId: string;
  readonly needs: Needs;
}

export interface GroupNeeds {
  readonly name: string;
  /** Present: the only node that will do. */
  readonly nodeId?: string;
  /** The other members, which must fit the node too. */
  readonly others: readonly MemberRequest[];
}

export interface MemberRequest extends PlacementRequest {
  readonly name: string;
  /** True: it has one task beside each task of the placed service, as a sidecar does. False: it has one task in all. */
  readonly isInPod: boolean;
  /**
   * For a member that a deploy has yet to create: `needs` plus its host ports and generic resources. A node that meets
   * these is tried first.
   */
  readonly preferred?: Needs;
}

export interface Plugin {
  readonly type: "Volume" | "Network" | "Log";
  readonly name: string;
}

/** `networkDrivers`: drivers of the node-local networks that the tasks join. */
export function needsOf(
  spec: ServiceSpec,
  networkDrivers: readonly string[] = [],
  { joinsOverlay = false, encryption = false } = {},
): Needs {
  const reserved = spec.task?.resources?.reservations;
  const placement = spec.task?.placement;
  const constraints = placementConstraints(spec);
  const needs = {
    cpus: reserved?.nanoCpus ?? 0,
    memory: reserved?.memoryBytes ?? 0,
    generic: reserved?.generic ?? [],
    plugins: pluginsOf(spec, networkDrivers),
    constraints,
    matches: constraintsMatcher(constraints),
    // A container with an explicit platform runs that image on any node, whatever the node's architecture.
    platforms: spec.task?.container?.platform
      ? []
      : (placement?.platforms.filter(({ os, architecture }) => isPlatform(os, architecture)) ?? []),
    hostPorts: hostPortsOf(spec),
    maxReplicas: placement?.maxReplicas ?? 0,
    engine: engineRequirementOf(spec.task?.container),
    agent: agentRequirementOf(spec),
    allowances: allowancesOf(spec),
    joinsOverlay,
    encryption,
    spread: spreadDescriptors(spec),
    affinity: undefined,
    isPacked: false,
  };
  return { ...needs, classKey: classKeyOf(needs) };
}

function classKeyOf(needs: Omit<Needs, "classKey">): string {
  const { cpus, memory, generic, plugins, constraints, platforms, hostPorts, spread, engine, joinsOverlay } = needs;
  const lists = [
    generic,
    plugins,
    constraints,
    platforms,
    hostPorts,
    spread,
    engine ? [engine.option] : [],
    needs.agent ? [needs.agent.part] : [],
    needs.allowances,
    joinsOverlay ? [needs.encryption] : [],
  ];
  const listed = lists.some((list) => list.length > 0) ? JSON.stringify(lists) : "";
  return `${cpus} ${memory} ${listed}`;
}

function hostPortsOf(spec: ServiceSpec): readonly string[] {
  return (spec.endpoint?.ports ?? [])
    .filter((port) => port.publishMode === PublishMode.HOST && port.publishedPort !== 0)
    .map((port) => `${port.protocol}/${port.publishedPort}`);
}

/** The drivers a node must have: for volumes (except `local`), for networks, and for the task's own log. */
function pluginsOf(spec: ServiceSpec, networkDrivers: readonly string[]): readonly Plugin[] {
  const volumes = (spec.task?.container?.mounts ?? [])
    .filter((mount) => mount.type === MountType.VOLUME)
    .map((mount) => mount.volume?.driver?.name ?? "")
    .filter((name) => name !== "" && name !== "local");
  const log = spec.task?.logDriver?.name ?? "";
  return [
    ...volumes.map((name) => ({ type: "Volume", name }) as const),
    ...networkDrivers.filter((name) => name !== "").map((name) => ({ type: "Network", name }) as const),
    ...(log === "" || log === "none" ? [] : [{ type: "Log", name: log } as const]),
  ];
}
