// Prints the state of each service in Docker's swarm and in Skep as one table, during a migration between them.

import { listSome } from "../../base/index.ts";
import { CliError } from "../../cli/errors.ts";
import type { Io } from "../../cli/io.ts";
import { alignTable } from "../../cli/table.ts";
import { type Node, type Service, type Task } from "../../docker/index.ts";
import { isParked, type MigrationService, type MigrationStatus } from "../docker/index.ts";
import { swarmInfo } from "./connect.ts";
import type { MigrationHosts } from "./hosts.ts";
import type { GroupRecord, GroupState } from "./journal.ts";
import { shown } from "./plan-text.ts";
import { findMigration, isUnderway, revivedIn } from "./session.ts";
import { needsPause, pausedText } from "./switch/pause.ts";
import { runningIn } from "./switch/steps.ts";

const stateTexts: Readonly<Record<GroupState, string>> = {
  docker: "in Docker",
  moving: "moving",
  skep: "in Skep",
  returning: "going back",
};

export async function showStatus(hosts: MigrationHosts, io: Io): Promise<void> {
  const { engine } = hosts.first;
  const [begun, { ControlAvailable }] = await Promise.all([findMigration(hosts), swarmInfo(engine)]);
  const services = ControlAvailable ? await engine.get<Service[]>("/services") : [];
  if (begun === undefined) {
    if (services.some(({ Spec }) => isParked(Spec)))
      throw new CliError(
        "Docker has parked services (scaled to zero by a migration), " +
          "but no Skep manager with the record of that migration is reachable on this host",
      );
    io.stdout.write("No migration is in progress.\n");
    return;
  }
  const tasks = ControlAvailable ? await engine.get<Task[]>("/tasks") : [];
  const groups = begun.journal?.groups ?? [];
  const docker = new Map(services.map((service) => [service.ID, service]));
  io.stdout.write(tableOf(groups, begun.status, docker, tasks));
  // Once a service with data has migrated, Docker's nodes should be paused, so that they start no second writer.
  const nodes = ControlAvailable && needsPause(groups) ? await engine.get<Node[]>("/nodes") : [];
  const active = nodes.flatMap(({ ID, Spec, Description }) =>
    Spec.Availability === "active" ? (Description?.Hostname ?? ID) : [],
  );
  if (nodes.length > 0 && active.length === 0 && groups.some(({ state }) => state === "docker"))
    io.stdout.write(`${pausedText}\n`);
  const warnings = [
    ...(active.length > 0
      ? [
          `Docker Swarm can still start tasks on ${listSome(active, 5)}, ` +
            "so a service that is redeployed there could write to migrated data",
        ]
      : []),
    ...revivedIn(groups, docker).map(
      ({ name }) => `${name} runs in Skep, but is not parked (scaled to zero) in Docker: run skep move start`,
    ),
    ...begun.status.Nodes.flatMap(({ Hostname, Conflicts }) => Conflicts.map((text) => `${Hostname}: ${text}`)),
  ];
  for (const warning of warnings) io.stderr.write(`WARNING: ${shown(warning)}\n`);
  io.stdout.write(`${adviceFor(groups, begun.status)}\n`);
}

function tableOf(
  groups: readonly GroupRecord[],
  { Services }: MigrationStatus,
  docker: ReadonlyMap<string, Service>,
  all: readonly Task[],
) {
  const tasks = Map.groupBy(all, ({ ServiceID }) => ServiceID);
  const inSkep = new Map(Services.map((service) => [service.Name, service]));
  const listed = new Set<string>();
  const row = (id: string, name: string): string[] => {
    listed.add(id).add(name);
    return [name, dockerText(docker.get(id), tasks.get(id) ?? []), skepText(inSkep.get(name))];
  };
  const rows = groups.flatMap(({ name, state, serviceIds, services, containers }) =>
    [
      ...serviceIds.flatMap((id) => {
        const service = docker.get(id)?.Spec.Name ?? services.find((each) => each.id === id)?.name;
        return service === undefined ? [] : [row(id, service)];
      }),
      ...[...new Set(containers.map((container) => container.name))].map((container) => [container, "container", ""]),
    ].map((cells, at) => [...(at === 0 ? [name, stateTexts[state]] : ["", ""]), ...cells]),
  );
  for (const { ID, Spec } of docker.values())
    if (!listed.has(ID)) rows.push(["-", "in Docker", ...row(ID, Spec.Name ?? "")]);
  for (const { Name } of Services) if (!listed.has(Name)) rows.push(["-", "in Skep", ...row("", Name)]);
  return alignTable(["GROUP\tSTATE\tSERVICE\tDOCKER\tSKEP", ...rows.map((cells) => cells.map(shown).join("\t"))]);
}

function dockerText(service: Service | undefined, tasks: readonly Task[]): string {
  if (service === undefined) return "-";
  if (isParked(service.Spec)) return tasks.some(({ Status }) => Status.State === "running") ? "stopping" : "parked";
  const { Replicated, Global } = service.Spec.Mode;
  if (!Replicated && !Global) return "job";
  return `${runningIn(tasks)}/${Replicated?.Replicas ?? tasks.filter(({ DesiredState }) => DesiredState === "running").length}`;
}

function skepText(service: MigrationService | undefined): string {
  if (service === undefined) return "-";
  // A held service exists in Skep, but is kept from running.
  if (service.Held) return service.Stopping > 0 ? "stopping" : "held";
  return `${service.Running}/${service.Desired}`;
}

function adviceFor(groups: readonly GroupRecord[], { Services }: MigrationStatus): string {
  if (groups.some(isUnderway))
    return (
      "If no 'skep move' command is running, services may be down. " +
      "Run 'skep move start' to resume, or 'skep move back' to roll back."
    );
  if (groups.length === 0)
    return Services.length === 0 || Services.some(({ Held }) => Held)
      ? "To continue, run 'skep move start'."
      : "To complete the migration, run 'skep move finish'.";
  if (groups.every(({ state }) => state === "skep"))
    return "Run 'skep move finish' to complete the migration, or 'skep move back' to roll back.";
  return groups.some(({ state }) => state === "skep")
    ? "Run 'skep move start' to continue, or 'skep move back' to roll back."
    : "To continue, run 'skep move start'.";
}
