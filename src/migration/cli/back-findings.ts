// Lists what a user has changed in Skep since the migration, for the warnings of `skep move back`. Docker gets its old
// specs back, so these changes are lost. Pure.

import { listSome } from "../../base/index.ts";
import { differences, type Network, type Service, type ServiceSpec, stackLabel } from "../../docker/index.ts";
import type { GroupRecord, Journal, ServiceRecord } from "./journal.ts";
import type { MigrationIssue } from "./plan.ts";
import { dataOf, networkTargets } from "./survey/services.ts";

export interface Sides {
  readonly inDocker: readonly Service[];
  readonly inSkep: readonly Service[];
  /** Those of both swarms. */
  readonly networks: readonly Network[];
}

/** A volume or directory (`source`) that a migrated service writes in Skep, but did not write in Docker. */
interface Gain {
  readonly service: ServiceRecord;
  readonly source: string;
}

export function backFindings(
  groups: readonly GroupRecord[],
  journal: Journal,
  sides: Sides,
): readonly MigrationIssue[] {
  const dockerIds = new Set(sides.inDocker.map(({ ID }) => ID));
  const skepSpecs = new Map(sides.inSkep.map(({ Spec }) => [Spec.Name, Spec]));
  const networkNames = new Map(sides.networks.map(({ Id, Name }) => [Id, Name]));
  const migrated = new Set(journal.groups.flatMap(({ services }) => services.map(({ name }) => name)));
  const added = sides.inSkep.map(({ Spec }) => Spec).filter(({ Name = "" }) => !migrated.has(Name));
  const gains = gainedData(journal, skepSpecs);
  return groups.flatMap((group) => [
    ...group.services.flatMap(({ id, name, skepSpec }): MigrationIssue[] => {
      const now = skepSpecs.get(name);
      if (!dockerIds.has(id) && now && group.state === "skep")
        return [blocks(`${name} was removed in Docker, so it cannot be rolled back: remove it in Skep too`)];
      if (group.state !== "skep" || skepSpec === undefined || !dockerIds.has(id)) return [];
      if (now === undefined) return [differs(`${name} was removed in Skep, but will run again in Docker`)];
      // Only the names of the changed fields are shown, because their values may be passwords.
      const fields = differences(skepSpec, now).map(({ Field }) =>
        Field.replace(/^TaskTemplate\.(ContainerSpec\.)?/, ""),
      );
      return fields.length === 0 ? [] : [differs(`${name} will lose the changes made in Skep: ${listSome(fields, 8)}`)];
    }),
    ...added.flatMap((spec) => addedFindings(spec, group, networkNames)),
    ...gainedFindings(gains, group),
  ]);
}

function addedFindings(
  spec: ServiceSpec,
  group: GroupRecord,
  networkNames: ReadonlyMap<string, string>,
): MigrationIssue[] {
  const data = new Set(group.services.flatMap((service) => dataOf(service.spec)));
  const shared = dataOf(spec).find((source) => data.has(source));
  if (shared !== undefined)
    return [
      blocks(
        `${spec.Name} writes to ${shared} in Skep, and Docker would also write to it after the rollback: ` +
          `remove ${spec.Name}`,
      ),
    ];
  const networks = new Set(group.networkIds.map((id) => networkNames.get(id)));
  const isConnected = networkTargets(spec).some((id) => networks.has(networkNames.get(id) ?? id));
  // `stopsFirst` marks a group with a fixed subnet, which a host can have in only one of the two swarms.
  if (isConnected && group.stopsFirst)
    return [
      blocks(
        `${spec.Name} still uses a fixed subnet of group ${group.name} in Skep, which Docker needs back: ` +
          `remove ${spec.Name}`,
      ),
    ];
  const stack = spec.Labels?.[stackLabel];
  const isInStack =
    stack !== undefined && group.services.some((service) => service.spec.Labels?.[stackLabel] === stack);
  return isConnected || isInStack
    ? [
        differs(
          `${spec.Name} was created after the migration. ` +
            `It stays in Skep and will no longer be able to reach ${group.name}`,
        ),
      ]
    : [];
}

/** The data that migrated services write in Skep, and did not write in Docker. */
function gainedData({ groups }: Journal, skepSpecs: ReadonlyMap<string | undefined, ServiceSpec>): readonly Gain[] {
  return groups
    .flatMap(({ state, services }) => (state === "docker" ? [] : services))
    .flatMap((service) => {
      const now = skepSpecs.get(service.name);
      const before = dataOf(service.spec);
      return (now ? dataOf(now) : []).flatMap((source) => (before.includes(source) ? [] : [{ service, source }]));
    });
}

/**
 * Blocks the rollback if Skep could still write the group's data when Docker starts. The only safe writers are the
 * group's own services that never run in both swarms at once (`single` or `stopsFirst`).
 */
function gainedFindings(gains: readonly Gain[], group: GroupRecord): MigrationIssue[] {
  const data = new Set(group.services.flatMap((service) => dataOf(service.spec)));
  return gains
    .filter(({ source }) => data.has(source))
    .filter(({ service }) => !(group.serviceIds.includes(service.id) && (group.stopsFirst || service.single)))
    .map(({ service, source }) =>
      blocks(
        `${service.name} now writes to ${source} in Skep, and Docker would also write to it after the rollback: ` +
          "remove that mount",
      ),
    );
}

function blocks(text: string): MigrationIssue {
  return { level: "blocks", text };
}

function differs(text: string): MigrationIssue {
  return { level: "differs", text };
}
