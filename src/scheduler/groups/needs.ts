// Collects the requirements of the other services in a task's group, such as their constraints and reservations, so
// that the scheduler picks a node on which all of them fit.
//
// For example, a deploy creates `db`, and later `api` in the same group:
//
// 1. The task of `db` is scheduled before `api` exists. A label of `db` lists `api` as an *expected* member, with its
//    constraints and reservations, so the node must fit both.
// 2. Once `api` exists, its own spec counts instead.

import { PortProtocol, PublishMode, ServiceSpec } from "../../gen/skep/v1/specs.ts";
import {
  allowances,
  type ExpectedMember,
  expectedMembersOf,
  groupKeyOf,
  isJob,
  isLive,
  isOnNode,
  isStopped,
  placementGroup,
  replicasOf,
  sidecarLabel,
} from "../../model/index.ts";
import { type GroupMember, memberTasksOf, networkIdsOf, type View } from "../../store/index.ts";
import { Affinity } from "../affinity/affinity.ts";
import type { Census } from "../affinity/census.ts";
import { ruleIndexOf } from "../affinity/rule-index.ts";
import { type GroupNeeds, type MemberRequest, needsOf } from "../decide/needs.ts";
import { needsWithNetworks } from "../networks.ts";

const protocols = new Map<string | undefined, PortProtocol>([
  ["udp", PortProtocol.UDP],
  ["sctp", PortProtocol.SCTP],
]);

interface Subject {
  readonly serviceId: string;
  readonly slot: number;
}

export function groupNeedsOf(
  view: View,
  members: readonly GroupMember[],
  { serviceId, slot }: Subject,
  census: Census,
  countsExpected = true,
): GroupNeeds {
  const self = members.find(({ service }) => service.id === serviceId);
  const ids = new Set(members.map(({ service }) => service.id));
  const requestOf = (member: GroupMember): MemberRequest => {
    const { service, spec, isInPod } = member;
    const needs = ruleIndexOf(view).apply(needsWithNetworks(view, spec, networkIdsOf(view, spec)), service.id, census);
    const rules = needs.affinity?.rules;
    // Members share a node, which meets the affinities between them, including those that a deploy has yet to create.
    // So only anti-affinities (`away`) and rules about services outside the group remain.
    const namesOutsider = (id: string | undefined) => id && !ids.has(id);
    const list = rules?.list.filter((rule) => rule.kind === "away" || namesOutsider(rule.serviceId)) ?? [];
    // The member's present tasks would be replaced, so its rules must not count them.
    const replaced = memberTasksOf(view, member, slot)
      .filter((task) => isLive(task) && isOnNode(task))
      .flatMap(({ nodeId }) => view.table("node").get(nodeId) ?? []);
    const affinity = rules && new Affinity({ ...rules, list }, census, replaced);
    // A job needs its resources only while it runs.
    const idle = isJob(spec) && { cpus: 0, memory: 0, generic: [], hostPorts: [] };
    return {
      name: service.name,
      serviceId: service.id,
      isInPod: isInPod && !idle,
      needs: { ...needs, ...idle, affinity },
    };
  };
  // A member that is scaled to 0 needs no capacity, unless it is in the same pod: an owner with its sidecars.
  const wantsTask = (member: GroupMember): boolean => member.isInPod || replicasOf(member.spec) !== 0;
  const existing = members.filter((each) => each !== self && !isStopped(each.service) && wantsTask(each));
  const requests = existing.map(requestOf);
  if (self && countsExpected) requests.push(...expected(view, self, members));
  return { name: groupNameOf(members), others: requests };
}

/** The value of the label, or the name of the owner. */
export function groupNameOf(members: readonly GroupMember[]): string {
  const [first] = members;
  if (first === undefined) return "";
  const label = groupKeyOf(first.spec) && placementGroup.of(first.spec);
  return label || first.service.name;
}

/** The members that do not exist yet. The list may be out of date once the service has run. */
function expected(
  view: View,
  { service, spec }: GroupMember,
  members: readonly GroupMember[],
): readonly MemberRequest[] {
  const missing = expectedMembersOf(spec).filter(({ name }) => !members.some((each) => each.service.name === name));
  if (missing.length === 0 || hasRun(view, service)) return [];
  // A group without the label `skep.group` is one pod, so every missing member belongs to that pod.
  return missing.map((member) => expectedRequest(member, groupKeyOf(spec) === ""));
}

/** The node on which the deploy found the group's data. Like the expected members, it counts until the service has run. */
export function expectedNodeOf(view: View, { service, spec }: GroupMember): string | undefined {
  const nodeId = expectedMembersOf(spec).find(({ dataNode }) => dataNode)?.dataNode;
  return nodeId && hasRun(view, service) ? undefined : nodeId;
}

function hasRun(view: View, { id, lastGoodRevision }: GroupMember["service"]): boolean {
  const tasks = [...view.table("task").by("service", id)];
  return lastGoodRevision !== undefined || tasks.some((task) => task.status?.container?.containerId);
}

/** `isInPod`: the member is an owner or its sidecar, and so has a task beside each task of the other. */
function expectedRequest(member: ExpectedMember, isInPod: boolean): MemberRequest {
  const { name, constraints, cpus, memory, isSidecar } = member;
  const container = { labels: isSidecar ? { [sidecarLabel.name]: name } : {} };
  const needs = needsOf(ServiceSpec.fromPartial({ task: { container, placement: { constraints } } }));
  const needed = allowances.filter((each) => member.allowances.includes(each));
  const request = { name, serviceId: name, isInPod, needs: { ...needs, cpus, memory, allowances: needed } };
  if (!member.hostPorts && !member.generic) return request;
  const { hostPorts, generic } = needsOf(specWithClaimsOf(member));
  // Host ports and generic resources are only preferred, because a later step of the same deploy may free them.
  return { ...request, preferred: { ...request.needs, hostPorts, generic } };
}

/** A spec that has only the member's host ports and generic resources. */
function specWithClaimsOf({ hostPorts = [], generic = [] }: ExpectedMember): ServiceSpec {
  const ports = hostPorts.map((text) => ({
    publishMode: PublishMode.HOST,
    publishedPort: Number.parseInt(text, 10),
    protocol: protocols.get(text.split("/")[1]) ?? PortProtocol.TCP,
  }));
  const amounts = generic.map(({ kind, count }) => ({ kind, amount: { $case: "discrete", value: count } as const }));
  return ServiceSpec.fromPartial({ endpoint: { ports }, task: { resources: { reservations: { generic: amounts } } } });
}
