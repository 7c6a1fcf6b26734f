// The steps of `skep move back`: list what stays behind, ask, and return the groups.

import { mapAtMost, plural } from "../../base/index.ts";
import { type Client, filtersParam } from "../../cli/client.ts";
import { CliError } from "../../cli/errors.ts";
import type { Io } from "../../cli/io.ts";
import { type Network, type Node, type Service } from "../../docker/index.ts";
import { isParked, type JournalEntry, type MigrationStatus, type MigrationSwitch } from "../docker/index.ts";
import { backFindings } from "./back-findings.ts";
import { secretFindings } from "./back-secrets.ts";
import { swarmInfo } from "./connect.ts";
import { copiedKey } from "./finish/copies.ts";
import type { MigrationHosts } from "./hosts.ts";
import { type GroupRecord, type Journal, JournalWriter, readJournal, type ServiceRecord } from "./journal.ts";
import type { MigrationIssue } from "./plan.ts";
import { findingLines } from "./plan-text.ts";
import type { RunFlags } from "./run-flags.ts";
import { removeReader } from "./secret-reader.ts";
import {
  findMigration,
  type GroupSwitch,
  isUnderway,
  requireConsent,
  revivedIn,
  runSwitches,
  selectGroups,
} from "./session.ts";
import { dataNodes } from "./switch/docker-specs.ts";
import { withSkepHomes } from "./switch/homes.ts";
import { callsAtOnce, Migration } from "./switch/migration.ts";
import { activateNodes, parkAgain, settleNodes } from "./switch/pause.ts";

export async function goBack(hosts: MigrationHosts, names: readonly string[], flags: RunFlags, io: Io): Promise<void> {
  const { engine, skep } = hosts.first;
  const [begun, docker] = await Promise.all([findMigration(hosts), swarmInfo(engine)]);
  const before = begun?.journal;
  if (!docker.ControlAvailable || (before && docker.Cluster?.ID !== before.swarm.dockerId))
    throw new CliError(
      "this host is not a manager of the Docker swarm that was migrated, so services cannot be rolled back from here",
    );
  if (before === undefined) {
    const parked = (await engine.get<Service[]>("/services")).filter(({ Spec }) => isParked(Spec));
    if (parked.length > 0)
      throw new CliError(
        `Docker has ${plural(parked.length, "parked service")} (scaled to zero by a migration), ` +
          "but no Skep manager with the record of that migration is reachable on this host: " +
          "start Skep, or specify another manager",
      );
    io.stdout.write("No service group has been migrated.\n");
    return;
  }
  const copied = await skep.get<JournalEntry[]>("/skep/v1/move/journal", { query: { key: copiedKey } });
  if (copied.length > 0)
    throw new CliError(
      "cannot roll back, because 'skep move finish' has started removing hosts from the Docker swarm: " +
        "run it again, then run 'skep move reopen'",
    );
  const chosen = selectGroups(before.groups, names).filter(({ state }) => state !== "docker");
  const findings = await findingsFor(chosen, before, hosts);
  io.stdout.write(findingLines(findings));
  if (findings.some(({ level }) => level === "blocks"))
    throw new CliError("The rollback to Docker Swarm is blocked. Nothing was changed.");
  // A group that an interrupted command has left between the swarms (`isUnderway`) goes back without a question.
  const settled = chosen.filter((group) => !isUnderway(group));
  if (settled.length > 0) await requireConsent(`Return ${plural(chosen.length, "group")} to Docker?`, flags, io);
  const writer = await JournalWriter.takeOver(skep, "back");
  const journal = (await readJournal(skep)) ?? before;
  const migration = new Migration(journal.swarm, { hosts, skep, io, journal: writer });
  // A group that a killed command has left on its way may be down, so it goes back, too.
  const switches = journal.groups
    .filter((group) => isUnderway(group) || (group.state === "skep" && chosen.some(({ name }) => name === group.name)))
    .map((group): GroupSwitch => ({ group, direction: "back" }));
  const services = new Map((await engine.get<Service[]>("/services")).map((service) => [service.ID, service]));
  // A migrated service that somebody has redeployed in Docker is first scaled to zero there again.
  await parkAgain(revivedIn(journal.groups, services), migration);
  // A killed command may have left the temporary service that reads Docker's secrets.
  await removeReader(hosts);
  if (switches.length > 0) await activateNodes(migration);
  await adoptRecreated(switches, skep);
  const isComplete = await runSwitches(switches, migration, async () => undefined, flags);
  if (switches.length > 0 || journal.groups.some(({ state }) => state === "docker"))
    await settleNodes(migration, flags);
  if (!isComplete)
    throw new CliError(
      "Some service groups were not rolled back. Check 'skep move status', then run 'skep move back' again.",
    );
  const left = journal.groups.filter(
    (group) => group.state === "skep" && !switches.some((groupSwitch) => groupSwitch.group === group),
  );
  io.stdout.write(
    left.length === 0
      ? "All services are back in Docker Swarm. Deploy to Docker from now on. " +
          "To migrate again, run 'skep move start'.\n"
      : `Skep still has ${plural(left.length, "group")}. Deploy the others to Docker from now on.\n`,
  );
}

/** Adopts the services that were removed and created again. Otherwise nothing would stop them in Skep. */
async function adoptRecreated(switches: readonly GroupSwitch[], skep: Client): Promise<void> {
  const [all, status] = await Promise.all([
    skep.get<Service[]>("/services"),
    skep.get<MigrationStatus>("/skep/v1/move"),
  ]);
  const imported = new Set(status.Services.map(({ ID }) => ID));
  const records = new Map(switches.flatMap(({ group }) => group.services).map((record) => [record.name, record]));
  const body: MigrationSwitch = {
    Services: all.flatMap(({ ID, Spec }) => {
      const record = records.get(Spec.Name ?? "");
      return record && !imported.has(ID) ? [{ ID, Exclusive: record.single !== undefined }] : [];
    }),
  };
  if (body.Services.length > 0) await skep.post("/skep/v1/move/switch", { body });
}

/** Finds needed nodes that are down. The group would stop in Skep, and could not start in Docker. */
async function downFindings(
  services: readonly ServiceRecord[],
  { swarm }: Journal,
  hosts: MigrationHosts,
): Promise<readonly MigrationIssue[]> {
  const { engine, skep } = hosts.first;
  const nodes = (await Promise.all([engine.get<Node[]>("/nodes"), skep.get<Node[]>("/nodes")])).flat();
  const down = new Set(nodes.filter(({ Status }) => Status.State !== "ready").map(({ ID }) => ID));
  return swarm.nodes
    .filter(({ dockerId, skepId }) => down.has(dockerId) || down.has(skepId))
    .flatMap(({ dockerId, hostname }) =>
      services
        .filter((service) => dataNodes(service).includes(dockerId))
        .map(
          ({ name }): MigrationIssue => ({
            level: "blocks",
            text: `${name} has data on ${hostname}, which is down in ${down.has(dockerId) ? "Docker" : "Skep"}: bring the node back`,
          }),
        ),
    );
}

async function findingsFor(
  groups: readonly GroupRecord[],
  journal: Journal,
  hosts: MigrationHosts,
): Promise<readonly MigrationIssue[]> {
  if (groups.length === 0) return [];
  const { engine, skep } = hosts.first;
  const [inDocker, inSkep, networks] = await Promise.all([
    engine.get<Service[]>("/services"),
    skep.get<Service[]>("/services"),
    skep.get<Network[]>("/networks"),
  ]);
  const services = groups.flatMap((group) => group.services);
  const homed = await mapAtMost(services, callsAtOnce, (service) =>
    withSkepHomes({ skep, swarm: journal.swarm }, service),
  );
  // A group on its way may be down already, so it goes as far as it can.
  const settled = new Set(groups.filter((group) => !isUnderway(group)).flatMap(({ serviceIds }) => serviceIds));
  const down = await downFindings(
    homed.filter(({ id }) => settled.has(id)),
    journal,
    hosts,
  );
  const present = new Set(inSkep.map(({ Spec }) => Spec.Name));
  // A `single` service must never run in both swarms at once.
  const removed = services.filter(({ name, single }) => single && !present.has(name));
  // Skep's API has forgotten a removed service, while its containers may still be stopping.
  const stopping = await mapAtMost(removed.length > 0 ? journal.swarm.nodes : [], callsAtOnce, async (node) => {
    const host = await hosts.of({ ...node, id: node.dockerId });
    const query = { filters: filtersParam({ label: [serviceNameLabel] }) };
    const running = await host.engine.get<{ Labels: Record<string, string> }[]>("/containers/json", { query });
    return removed
      .filter(({ id, name }) =>
        running.some(({ Labels }) => Labels[serviceNameLabel] === name && Labels[serviceIdLabel] !== id),
      )
      .map(
        ({ name }): MigrationIssue => ({
          level: "blocks",
          text: `${name} is still stopping on ${node.hostname}: wait for it`,
        }),
      );
  });
  const dockerNetworks = await engine.get<Network[]>("/networks");
  return [
    ...backFindings(groups, journal, { inDocker, inSkep, networks: [...networks, ...dockerNetworks] }),
    ...(await secretFindings(
      services.filter(({ id }) => settled.has(id)),
      inSkep,
      skep,
    )),
    ...stopping.flat(),
    ...down,
  ];
}

const serviceNameLabel = "com.docker.swarm.service.name";
const serviceIdLabel = "com.docker.swarm.service.id";
