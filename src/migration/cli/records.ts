// Builds the entries of the migration's journal for the chosen groups of services, and checks the plan against the
// entries that the journal already has. Pure.

import { listSome } from "../../base/index.ts";
import type { Task } from "../../docker/index.ts";
import { type MigrationService } from "../docker/index.ts";
import type { GroupRecord, ServiceRecord } from "./journal.ts";
import type { Group, MigrationIssue, MigrationPlan } from "./plan.ts";
import { runningIn } from "./switch/steps.ts";

/** `tasks`: Docker's tasks by service. */
export function recordsOf(
  plan: MigrationPlan,
  groups: readonly Group[],
  tasks: ReadonlyMap<string | undefined, readonly Task[]>,
): readonly GroupRecord[] {
  const ready = new Set(plan.nodes.flatMap(({ id, isReady }) => (isReady ? id : [])));
  const services = new Map(
    plan.services.map((service): [string, ServiceRecord] => {
      const count = runningIn((tasks.get(service.id) ?? []).filter(({ NodeID = "" }) => ready.has(NodeID)));
      const running = service.job ? 0 : Math.min(count, service.spec.Mode.Replicated?.Replicas ?? count);
      return [service.id, { ...service, running }];
    }),
  );
  return groups.map((group) => ({
    ...group,
    state: "docker",
    services: group.serviceIds.flatMap((id) => services.get(id) ?? []),
  }));
}

/** Checks the groups that are about to migrate against those that have, and against the services in Skep. */
export function startFindings(
  chosen: readonly GroupRecord[],
  migrated: readonly GroupRecord[],
  inSkep: readonly MigrationService[],
): readonly MigrationIssue[] {
  // A `Held` service is only prepared in Skep. The others may run there already.
  const free = new Set(inSkep.flatMap(({ Name, Held }) => (Held ? [] : Name)));
  const migratedNetworks = new Map(migrated.flatMap(({ name, networkIds }) => networkIds.map((id) => [id, name])));
  return chosen.flatMap(({ name: group, services, networkIds }) => {
    const blocks = (text: string): MigrationIssue => ({ level: "blocks", group, text });
    // A migrated group that shares a network or the name with this one, which must therefore have appeared later.
    const parent =
      networkIds.map((id) => migratedNetworks.get(id)).find(Boolean) ??
      migrated.find(({ name }) => name === group)?.name;
    const names =
      listSome(
        services.map(({ name }) => name),
        3,
      ) || group;
    return [
      ...(parent === undefined
        ? []
        : [
            blocks(
              `${names} was created in Docker after the group ${parent} was migrated: ` +
                "remove it there, and deploy it to Skep",
            ),
          ]),
      ...services
        .filter(({ name }) => free.has(name))
        .map(({ name }) => blocks(`Skep already runs a service named ${name}: remove it from one of the swarms`)),
      ...services.flatMap(({ name, job, running, spec }): MigrationIssue[] => {
        const replicas = spec.Mode.Replicated?.Replicas ?? 0;
        const text =
          `${name} runs only ${running} of ${replicas} tasks in Docker: ` +
          "the migration will wait for only that many in Skep";
        return job === undefined && running < replicas ? [{ level: "differs", group, text }] : [];
      }),
    ];
  });
}
