// What the user has changed since the move. Docker gets the old specs back, so these changes stay behind. Pure.
import { listSome } from "../../../base/index.js";
import { differences, type Network, type Service, type ServiceSpec, stackLabel } from "../../../docker/index.js";
import type { GroupRecord, Journal } from "./journal.js";
import type { Finding } from "./plan.js";
import { isDockerSocket, networkTargets, writtenMounts } from "./survey/services.js";

export interface Sides {
  readonly inDocker: readonly Service[];
  readonly inSkep: readonly Service[];
  /** Those of both swarms. */
  readonly networks: readonly Network[];
}

export function backFindings(groups: readonly GroupRecord[], journal: Journal, sides: Sides): readonly Finding[] {
  const dockerIds = new Set(sides.inDocker.map(({ ID }) => ID));
  const skepSpecs = new Map(sides.inSkep.map(({ Spec }) => [Spec.Name, Spec]));
  const networkNames = new Map(sides.networks.map(({ Id, Name }) => [Id, Name]));
  const moved = new Set(journal.groups.flatMap(({ services }) => services.map(({ name }) => name)));
  const added = sides.inSkep.map(({ Spec }) => Spec).filter(({ Name = "" }) => !moved.has(Name));
  return groups.flatMap((group) => [
    ...group.services.flatMap(({ id, name, skepSpec }): Finding[] => {
      const now = skepSpecs.get(name);
      if (!dockerIds.has(id) && now && group.state === "skep")
        return [blocks(`${name} was removed in Docker, and would run nowhere: remove it in Skep, too`)];
      if (group.state !== "skep" || skepSpec === undefined || !dockerIds.has(id)) return [];
      if (now === undefined) return [differs(`${name} was removed in Skep, and runs again in Docker`)];
      // The values may be passwords.
      const fields = differences(skepSpec, now).map(({ Field }) =>
        Field.replace(/^TaskTemplate\.(ContainerSpec\.)?/, ""),
      );
      return fields.length === 0 ? [] : [differs(`${name} loses its changes in Skep: ${listSome(fields, 8)}`)];
    }),
    ...added.flatMap((spec) => addedFindings(spec, group, networkNames)),
  ]);
}

function addedFindings(spec: ServiceSpec, group: GroupRecord, networkNames: ReadonlyMap<string, string>): Finding[] {
  const data = new Set(group.services.flatMap((service) => dataOf(service.spec)));
  const shared = dataOf(spec).find((source) => data.has(source));
  if (shared !== undefined)
    return [blocks(`${spec.Name} writes ${shared} in Skep, and Docker would write it, too: remove ${spec.Name}`)];
  const networks = new Set(group.networkIds.map((id) => networkNames.get(id)));
  const isConnected = networkTargets(spec).some((id) => networks.has(networkNames.get(id) ?? id));
  if (isConnected && group.stopsFirst)
    return [blocks(`${spec.Name} keeps a fixed subnet of ${group.name} in Skep: remove ${spec.Name}`)];
  const stack = spec.Labels?.[stackLabel];
  const isInStack =
    stack !== undefined && group.services.some((service) => service.spec.Labels?.[stackLabel] === stack);
  return isConnected || isInStack
    ? [differs(`${spec.Name} is new. It stays in Skep, and no longer reaches ${group.name}`)]
    : [];
}

function dataOf(spec: ServiceSpec): readonly string[] {
  return writtenMounts(spec).flatMap((mount) => (isDockerSocket(mount) ? [] : (mount.Source ?? [])));
}

function blocks(text: string): Finding {
  return { level: "blocks", text };
}

function differs(text: string): Finding {
  return { level: "differs", text };
}
