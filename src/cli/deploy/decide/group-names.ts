// Keeps the name of a group of services stable when a command deploys only some of its members. Pure.
//
// A group is named after its first member, so a new service or another profile can change the name. Members with the
// old and the new name would no longer share a node. The old name therefore stays while the command leaves a member
// alone, unless the file divides that group.

import type { StackService } from "../../../compose/index.ts";
import type { Service } from "../../../docker/index.ts";
import { placementGroup } from "../../../model/index.ts";
import { objectName } from "../read/members.ts";
import type { Selection } from "./select.ts";

export function withPresentGroupNames(
  services: readonly StackService[],
  selection: Selection,
  members: readonly Service[],
): readonly StackService[] {
  const names = keptNames(selection, members);
  return services.map((service) => {
    const { group = "", spec } = service;
    const name = names.get(group);
    // A sidecar has a group, but no label.
    if (name === undefined || spec.Labels?.[placementGroup.name] !== group) return service;
    return { ...service, spec: { ...spec, Labels: { ...spec.Labels, [placementGroup.name]: name } } };
  });
}

/** Maps the name that the Compose file would give a group to the name that the group has in the swarm, and keeps. */
function keptNames({ file, roles, orphans }: Selection, members: readonly Service[]): ReadonlyMap<string, string> {
  const groups = new Map(file.services.map(({ name, group }) => [name, group]));
  const chosen = new Set(groups.values());
  const isLeftAlone = (member: Service): boolean =>
    roles.get(objectName(member)) !== "deploy" && !orphans.includes(member);
  const present = Map.groupBy(members, ({ Spec }) => Spec.Labels?.[placementGroup.name] ?? "");
  return new Map(
    [...present].flatMap(([name, services]) => {
      // Only a generated name is kept, and only if the file no longer uses it and a member is not being deployed.
      if (!name.startsWith(`${file.name}_`) || chosen.has(name) || !services.some(isLeftAlone)) return [];
      const [group, ...others] = new Set(services.flatMap((each) => groups.get(objectName(each)) ?? []));
      // A group that is not named after a service has its name from the user.
      return group !== undefined && others.length === 0 && groups.has(group) ? [[group, name] as const] : [];
    }),
  );
}
