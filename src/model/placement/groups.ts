// Reads from a spec which placement group a service belongs to. The members of a group run on the same node.

import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { stackOf } from "../access/confinement/stacks.ts";
import { autoscalingOf } from "../labels/autoscale.ts";
import { expectedMembersLabel, noGroup, placementGroup, sidecarLabel } from "../labels/groups.ts";
import { httpRoutes } from "../labels/sites.ts";
import { clientAddressLabel } from "../networks/client-address.ts";
import { hasOneSlot } from "../volumes/uses.ts";

/**
 * Returns `STACK/GROUP`, or "" if the service is in no group. The label is ignored on a service with several replicas
 * or autoscaling, and on a sidecar, which runs wherever its owner does.
 */
export function groupKeyOf(spec: ServiceSpec): string {
  const name = placementGroup.of(spec) ?? noGroup;
  if (name === noGroup || !hasOneSlot(spec) || autoscalingOf(spec) || sidecarLabel.of(spec)) return "";
  return `${stackOf(spec) ?? ""}/${name}`;
}

/** @limit Stacks: members of a group whose placement requirements count before a deploy has created them */
export const expectedMembersMax = 64;

export interface ExpectedMember {
  readonly name: string;
  readonly isSidecar: boolean;
  readonly cpus: number;
  readonly memory: number;
  readonly constraints: readonly string[];
  /** The kinds of host access that the node must allow. */
  readonly allowances: readonly string[];
  /** Such as "8080/tcp". Absent: none. */
  readonly hostPorts?: readonly string[];
  /** The reserved amount of each generic resource. Absent: none. */
  readonly generic?: readonly { readonly kind: string; readonly count: number }[];
  /** The ID of the node that had this member's data at the time of the deploy. The group tries it first. */
  readonly dataNode?: string;
}

/** The group's other services, as a deploy has listed them in a label before it has created them. */
export function expectedMembersOf({ annotations }: ServiceSpec): readonly ExpectedMember[] {
  return parseExpectedMembers(annotations?.labels[expectedMembersLabel]);
}

/** Skips malformed entries, because any client can set the label. */
export function parseExpectedMembers(text = "[]"): readonly ExpectedMember[] {
  try {
    const list: unknown = JSON.parse(text);
    return Array.isArray(list) ? list.slice(0, expectedMembersMax).filter(isExpectedMember) : [];
  } catch {
    return [];
  }
}

function isExpectedMember(value: Partial<Record<keyof ExpectedMember, unknown>> | null): value is ExpectedMember {
  const { name, isSidecar, cpus, memory, constraints, allowances, dataNode = "" } = value ?? {};
  const { hostPorts = [], generic = [] } = value ?? {};
  return (
    typeof name === "string" &&
    typeof dataNode === "string" &&
    typeof isSidecar === "boolean" &&
    [cpus, memory].every((amount) => typeof amount === "number" && amount >= 0) &&
    [constraints, allowances, hostPorts].every((list) => isListOf(list, (each) => typeof each === "string")) &&
    isListOf(generic, isGenericAmount)
  );
}

function isGenericAmount(value: unknown): boolean {
  const { kind, count } = (value ?? {}) as { readonly kind?: unknown; readonly count?: unknown };
  return typeof kind === "string" && Number.isSafeInteger(count) && Number(count) >= 0;
}

function isListOf(list: unknown, isItem: (item: unknown) => boolean): boolean {
  return Array.isArray(list) && list.every(isItem);
}

/** Whether a sidecar's label moves to the owner of its network, which has the addresses. */
export function belongsToNetworkOwner(label: string): boolean {
  return label.startsWith(httpRoutes.name) || label === clientAddressLabel;
}
