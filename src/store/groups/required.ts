// Finds out which members of a group really must share a node. A deploy groups a service with the sources of its
// `volumes_from`, because it cannot know whether their images have a VOLUME. Their tasks show that later.
//
// For example, `web` has `volumes_from: [assets]`, and no node has the capacity for both:
//
// 1. `assets` runs, and its task reports no anonymous volume. The two share no written data either.
// 2. `requiredMembersOf` returns only `web`, so the scheduler may place it on another node.
// 3. If `assets` had reported an anonymous volume, the result would be undefined, and `web` would wait.

import type { Service } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import {
  dataUsesOf,
  expectedMembersOf,
  isLive,
  isReady,
  placementGroup,
  sidecarLabel,
  stackOf,
  unnamedPathsOf,
  volumesFrom,
  writtenDataOf,
} from "../../model/index.ts";
import { specOf } from "../joins.ts";
import type { View } from "../view.ts";
import { type GroupMember, stackServiceNamed } from "./members.ts";

/** Whether the service's containers have anonymous volumes, as far as its spec and its tasks show. */
export function hasAnonymousVolumes(view: View, service: Service): boolean {
  if (unnamedPathsOf(specOf(view, service).task?.container?.mounts ?? [], []).length > 0) return true;
  return [...view.table("task").by("service", service.id)].some(({ status }) => status?.container?.anonymousVolumes);
}

/**
 * The members without which this service cannot work, including itself. They share a namespace, anonymous volumes or
 * written data with it, directly or through each other. Undefined: it needs the whole group.
 */
export function requiredMembersOf(
  view: View,
  members: readonly GroupMember[],
  serviceId: string,
): readonly GroupMember[] | undefined {
  const self = members.find(({ service }) => service.id === serviceId);
  if (self === undefined || !members.every(({ spec }) => hasImpliedGroup(spec))) return undefined;
  const missing = expectedMembersOf(self.spec).filter(({ name }) => !members.some((m) => m.service.name === name));
  const mayBeDivided = members.some(({ spec }) => volumesFrom.of(spec)) || missing.some(({ isSidecar }) => isSidecar);
  if (!mayBeDivided) return undefined;
  const areTied = (a: GroupMember, b: GroupMember): boolean => needs(view, a, b) || needs(view, b, a);
  // The loop also visits the members that it adds.
  const required = new Set([self]);
  for (const each of required)
    for (const other of members) if (!required.has(other) && areTied(each, other)) required.add(other);
  // The mounts of a member that the deploy has yet to create are not known.
  const mayShare = (each: GroupMember): boolean =>
    writtenLocalDataOf(each.spec).length > 0 || hasAnonymousVolumes(view, each.service);
  const needsAll = missing.length > 0 ? [...required].some(mayShare) : required.size === members.length;
  return needsAll ? undefined : members.filter((each) => required.has(each));
}

/** Whether `member` uses a namespace or the anonymous volumes of `other`, or writes data that `other` mounts. */
function needs(view: View, member: GroupMember, other: GroupMember): boolean {
  const { name } = other.service;
  if (sidecarLabel.of(member.spec)?.owner === name) return true;
  const isSource = volumesFrom.of(member.spec)?.some(({ service }) => service === name);
  if (isSource && hasAnonymousVolumes(view, other.service)) return true;
  return writtenLocalDataOf(member.spec).some((id) => dataUsesOf(other.spec).some((use) => use.id === id));
}

/** Whether a source of these members has a task that may yet turn out to have anonymous volumes. */
export function hasStartingSource(view: View, members: readonly GroupMember[]): boolean {
  return members
    .flatMap(
      ({ spec }) => volumesFrom.of(spec)?.flatMap(({ service }) => stackServiceNamed(view, spec, service) ?? []) ?? [],
    )
    .filter(({ id }) => !members.some(({ service }) => service.id === id))
    .some(({ id }) => [...view.table("task").by("service", id)].some((task) => isLive(task) && !isReady(task)));
}

/** A deploy names the group that it makes after a service of the stack. A user's own group is never divided. */
function hasImpliedGroup(spec: ServiceSpec): boolean {
  return placementGroup.of(spec)?.startsWith(`${stackOf(spec)}_`) ?? true;
}

function writtenLocalDataOf(spec: ServiceSpec): readonly string[] {
  return writtenDataOf(spec).flatMap(({ id, place }) => (place === "local" ? id : []));
}
