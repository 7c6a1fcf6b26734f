// Makes a new group of services, which must share a node, start on the node that already has its volumes, as after
// `compose down`. Pure.

import type { StackService } from "../../../compose/index.ts";
import { modelOf, type Service, type ServiceSpec, type SwarmVolume } from "../../../docker/index.ts";
import {
  type ExpectedMember,
  expectedMembersLabel,
  parseExpectedMembers,
  writtenDataOf,
} from "../../../model/index.ts";
import { objectName } from "../read/members.ts";
import { type DeployRequest, isCompose } from "../request.ts";
import { type Snapshot } from "./facts.ts";
import type { Selection } from "./select.ts";

/** Whether the deploy creates a service whose group may already have data on a node. */
export function needsDataNodes(selection: Selection, request: DeployRequest, members: readonly Service[]): boolean {
  return (
    followsData(selection, request) &&
    selection.stack.services.some(({ name }) => !members.some((each) => objectName(each) === name)) &&
    selection.file.services.some(({ spec }) => writtenDataOf(modelOf(spec)).length > 0)
  );
}

/** Only a Compose command, with Compose's defaults and several services, starts a group on its data's node. */
const followsData = ({ file }: Selection, request: DeployRequest): boolean =>
  isCompose(request) && file.defaults === "compose" && file.services.length > 1;

/**
 * Starts each group on the node that already has its data, as after `down` or with an external volume. The managers
 * learn of a volume only with its service, so the members that start earlier would otherwise choose another node.
 */
export function withDataNodes(
  services: readonly StackService[],
  selection: Selection,
  request: DeployRequest,
  { members, volumes }: Snapshot,
  directoryNodes: ReadonlyMap<string, string> = new Map(),
): readonly StackService[] {
  if (!followsData(selection, request)) return services;
  const present = new Map(members.map(({ Spec }) => [Spec.Name, Spec]));
  const nodes = new Map(volumes.Volumes.map((volume) => [volume.Name, nodeOf(volume)]));
  // By group: its first service whose data is on a known node.
  const holders = new Map<string | undefined, ExpectedMember>();
  const all = selection.file.services;
  // Pairs of a service and the node with its data. Its volumes come first, and then its bind-mounted directories.
  const candidates = [
    ...all.flatMap((each) => writtenDataOf(modelOf(each.spec)).map(({ id }) => [each, nodes.get(id)] as const)),
    ...all.map((each) => [each, directoryNodes.get(each.name)] as const),
  ];
  for (const [{ name, group }, dataNode] of candidates) {
    if (dataNode && group !== undefined && !holders.has(group)) holders.set(group, { name, dataNode, ...noNeeds });
  }
  return services.map((service) => {
    const { name, group, spec } = service;
    const current = present.get(name);
    // An existing service keeps its entry, so that its spec does not change.
    const holder = current ? expectedOf(current).find(({ dataNode }) => dataNode) : holders.get(group);
    if (holder === undefined) return service;
    // The label tells the scheduler which members will follow, so that the first one picks a node that suits them all.
    const Labels = { ...spec.Labels, [expectedMembersLabel]: JSON.stringify([holder, ...expectedOf(spec)]) };
    return { ...service, spec: { ...spec, Labels } };
  });
}

/** The added entry only names the node, and reserves nothing. */
const noNeeds = { isSidecar: false, cpus: 0, memory: 0, constraints: [], allowances: [] };
const expectedOf = ({ Labels }: ServiceSpec) => parseExpectedMembers(Labels?.[expectedMembersLabel]);

/** The volume's home, which is the node with its current data, or else the only node that has the volume. */
function nodeOf({ Home, Copies }: SwarmVolume): string | undefined {
  const local = Copies.filter(({ Role }) => Role === "local");
  return Home?.ID ?? (local.length === 1 ? local[0]?.Node.ID : undefined);
}
