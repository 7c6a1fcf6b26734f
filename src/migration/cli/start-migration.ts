// The steps of `skep move start`: resume, survey, ask, form the cluster, copy the objects, and move the groups.

import { listSome, mapAtMost, plural } from "../../base/index.ts";
import { unlessNotFound } from "../../cli/client.ts";
import { CliError } from "../../cli/errors.ts";
import type { Io } from "../../cli/io.ts";
import type { InstallFlags } from "../../cli/machines/install.ts";
import { withRepeatedNotice } from "../../cli/slow-notice.ts";
import type { Service, Task } from "../../docker/index.ts";
import { type MigrationStatus } from "../docker/index.ts";
import { installFindings } from "./check-migration.ts";
import { startCluster, updateNode } from "./cluster.ts";
import { swarmInfo } from "./connect.ts";
import { startCopied } from "./copied.ts";
import type { MigrationHosts } from "./hosts.ts";
import { type GroupRecord, type Journal, JournalWriter, keyOf, readJournal, type SwarmRecord } from "./journal.ts";
import { storeLogins } from "./logins.ts";
import { createObjects } from "./objects.ts";
import type { Group, MigrationPlan, SkepIds } from "./plan.ts";
import { blocking, planText, shown, summaryOf } from "./plan-text.ts";
import { readerLabel } from "./reader-spec.ts";
import { recordsOf, startFindings } from "./records.ts";
import type { RunFlags } from "./run-flags.ts";
import {
  findMigration,
  type GroupSwitch,
  isUnderway,
  requireConsent,
  revivedIn,
  runSwitches,
  selectGroups,
} from "./session.ts";
import { createStaged } from "./staged-services.ts";
import type { Choices } from "./survey/choices.ts";
import { surveySwarm } from "./survey/survey.ts";
import { callsAtOnce, Migration } from "./switch/migration.ts";
import { parkAgain, pauseNodes, settleNodes, withActiveNodes } from "./switch/pause.ts";
import type { Importer } from "./switch/perform.ts";

interface Run {
  readonly hosts: MigrationHosts;
  readonly names: readonly string[];
  readonly flags: RunFlags & Choices & InstallFlags;
  readonly io: Io;
  /** Replaces the survey of the hosts. */
  readonly survey?: typeof surveySwarm;
}

export async function startMigration(run: Run): Promise<number> {
  const { hosts } = run;
  const [begun, docker] = await Promise.all([findMigration(hosts), swarmInfo(hosts.first.engine)]);
  // A migration without a journal, on a host outside Docker's swarm, is a copy to new hosts.
  if (begun && !begun.journal && docker.LocalNodeState === "inactive") return startCopied(begun.status, run);
  if (begun && docker.Cluster && docker.Cluster.ID !== begun.status.DockerClusterID)
    throw new CliError(
      "a migration is already in progress from a different Docker swarm than the one this engine now belongs to",
    );
  const isComplete = (await resume(begun?.journal, run)) && (await migrateFurther(run));
  return conclude(isComplete, run);
}

/** Continues the groups that a killed command has left, without a question, because their services may be down. */
async function resume(journal: Journal | undefined, run: Run): Promise<boolean> {
  if (journal === undefined) return true;
  const migration = await openMigration(journal.swarm, run);
  // A migrated service is *parked* in Docker: scaled to zero. Somebody may have redeployed it there since.
  await parkAgain(revivedIn(journal.groups, await dockerServices(run)), migration);
  const switches = journal.groups.filter(isUnderway).map((group): GroupSwitch => {
    // A group that was being rolled back continues that way only if the user has named other groups.
    const isWanted = run.names.length === 0 || run.names.includes(group.name);
    return { group, direction: group.state === "moving" || isWanted ? "forward" : "back" };
  });
  if (switches.length === 0) return true;
  let ids: Promise<SkepIds> | undefined;
  const importer: Importer = async (services) => {
    ids ??= survey(journal, run).then(({ plan }) => copyObjects(plan, migration));
    return createStaged(services, await ids, migration.skep);
  };
  return withPausedNodesActive(migration, () => runSwitches(switches, migration, importer, run.flags));
}

/** Migrates the groups that are still in Docker, as they are now. */
async function migrateFurther(run: Run): Promise<boolean> {
  const { hosts, names, io } = run;
  const begun = await findMigration(hosts);
  const migrated = migratedGroups(begun?.journal);
  const migratedIds = new Set(migrated.flatMap(({ serviceIds }) => serviceIds));
  const hasAll = migrated.length > 0 && migrated.length === begun?.journal?.groups.length;
  if (names.length > 0 && names.every((name) => migrated.some((group) => group.name === name))) return true;
  if (hasAll && names.length === 0 && [...(await dockerServices(run)).keys()].every((id) => migratedIds.has(id)))
    return true;
  const surveyed = await survey(begun?.journal, run);
  // The user may name a group that has migrated already. Only those have a `state`, and they are skipped.
  const groups = selectGroups<Group>([...surveyed.plan.groups, ...migrated], names).filter(
    (each) => !("state" in each),
  );
  const tasks = await hosts.first.engine.get<readonly Task[]>("/tasks");
  const records = recordsOf(
    surveyed.plan,
    groups,
    Map.groupBy(tasks, ({ ServiceID }) => ServiceID),
  );
  const findings = [
    ...surveyed.plan.findings,
    ...(await installFindings(surveyed.plan, hosts, run.flags, io)),
    ...startFindings(records, migrated, begun?.status.Services ?? []),
  ];
  const chosen = groups.map(({ name }) => name);
  const plan = { ...surveyed.plan, findings: findings.filter(({ group }) => !group || chosen.includes(group)) };
  io.stdout.write(`Docker swarm: ${summaryOf(plan)}.\n${planText({ ...plan, groups })}`);
  if (blocking(plan).length > 0) throw new CliError("The migration is blocked. Nothing was changed.");
  await requireConsent(`Migrate ${plural(groups.length, "group")} to Skep?`, run.flags, io);
  const swarm = await startCluster(plan, begun?.journal?.swarm, run);
  const migration = await openMigration(swarm, run);
  // The question may have been open for long, and another command may have run meanwhile.
  const journal = await readJournal(migration.skep);
  if (migratedGroups(journal).length !== migrated.length)
    throw new CliError("another command has migrated service groups in the meantime: run this command again");
  await migration.journal.putSwarm(swarm);
  await storeLogins(surveyed.logins, migration.skep);
  const ids = await withRepeatedNotice("copying secrets, configs and networks", copyObjects(plan, migration), io);
  if (plan.secrets.length > 0) io.stdout.write(`Copied and verified ${plural(plan.secrets.length, "secret")}.\n`);
  await withRepeatedNotice("writing the migration journal", recordGroups(plan, records, journal, migration), io);
  const switches = records.map((group): GroupSwitch => ({ group, direction: "forward" }));
  const importer: Importer = (services) => createStaged(services, ids, migration.skep);
  return withPausedNodesActive(migration, () => runSwitches(switches, migration, importer, run.flags));
}

/** Lists all groups in the journal, so that `finish` knows of those that stay in Docker. */
async function recordGroups(
  plan: MigrationPlan,
  chosen: readonly GroupRecord[],
  journal: Journal | undefined,
  migration: Migration,
) {
  const keys = new Set(plan.groups.map(keyOf));
  const outdated = (journal?.groups ?? []).filter((group) => group.state === "docker" && !keys.has(keyOf(group)));
  await mapAtMost(plan.groups, callsAtOnce, (group) =>
    migration.journal.putGroup({ ...group, state: "docker", services: [] }),
  );
  await mapAtMost(outdated, callsAtOnce, (group) => migration.journal.deleteGroup(group));
  const services = chosen.flatMap((group) => group.services);
  await migration.journal.putServices(services);
  // A group that went back has left its services in Skep, with the specs and the nodes of that time.
  const names = new Set(services.map(({ name }) => name));
  const { Services } = await migration.skep.get<MigrationStatus>("/skep/v1/move");
  const leftovers = Services.filter(({ Name, Held }) => Held && names.has(Name));
  await mapAtMost(leftovers, callsAtOnce, ({ ID }) => unlessNotFound(migration.skep.delete(`/services/${ID}`)));
}

/** Runs the work with paused nodes made active, because a paused node takes no new tasks. */
async function withPausedNodesActive<T>({ swarm, skep }: Migration, work: () => Promise<T>): Promise<T> {
  const paused = swarm.nodes.filter(({ availability }) => availability === "pause");
  await mapAtMost(paused, callsAtOnce, ({ skepId }) => updateNode(skep, skepId, { Availability: "active" }));
  return work();
}

/** Restores the paused nodes in Skep, sets the availability of Docker's nodes, and tells the user what is left. */
async function conclude(isComplete: boolean, run: Run): Promise<number> {
  const { hosts, io } = run;
  const journal = await readJournal(hosts.first.skep);
  if (journal === undefined) throw new CliError("the migration journal no longer exists");
  const migration = await openMigration(journal.swarm, run);
  const paused = journal.swarm.nodes.filter(({ availability }) => availability === "pause");
  await mapAtMost(paused, callsAtOnce, ({ skepId }) => updateNode(migration.skep, skepId, { Availability: "pause" }));
  const inDocker = await dockerServices(run);
  await parkAgain(revivedIn(journal.groups, inDocker), migration);
  const left = journal.groups.filter(({ state }) => state !== "skep").length;
  const known = new Set(journal.groups.flatMap(({ serviceIds }) => serviceIds));
  // The services that were created in Docker meanwhile, except the migration's own helper for reading secrets.
  const added = [...inDocker.values()].flatMap(({ ID, Spec }) =>
    known.has(ID) || Spec.Labels?.[readerLabel] !== undefined ? [] : (Spec.Name ?? ID),
  );
  // Once everything has migrated, Docker's nodes are drained, so that a stray deploy there starts no container.
  await (left + added.length === 0 ? migration.changeNodes(() => "drain") : settleNodes(migration, run.flags));
  if (!isComplete)
    throw new CliError(
      `${plural(left, "group")} could not be migrated. Check 'skep move status', ` +
        "then run 'skep move start' to retry or 'skep move back' to roll back.",
    );
  if (added.length > 0) {
    io.stdout.write(
      `${shown(listSome(added, 5))} appeared in Docker during the migration and was not migrated: ` +
        "run 'skep move start' again.\n",
    );
    return 0;
  }
  io.stdout.write(
    left === 0
      ? "Deploy to Skep from now on. Run 'skep move finish' to complete the migration, " +
          "or 'skep move back' to roll back.\n"
      : `Deploy the migrated groups to Skep from now on. Docker still has ${plural(left, "group")}. ` +
          "To roll back, run 'skep move back'.\n",
  );
  return 0;
}

async function openMigration(swarm: SwarmRecord, { hosts, io }: Run): Promise<Migration> {
  const { skep } = hosts.first;
  return new Migration(swarm, { hosts, skep, io, journal: await JournalWriter.takeOver(skep, "start") });
}

function survey(journal: Journal | undefined, run: Run) {
  const { hosts, flags: choices, io } = run;
  const skip = new Set(migratedGroups(journal).flatMap(({ serviceIds }) => serviceIds));
  return (run.survey ?? surveySwarm)(
    hosts,
    { choices, skip, skep: journal && hosts.first.skep, asks: choices.yes !== true },
    io,
  );
}

/** Copies Docker's objects to Skep. */
function copyObjects(plan: MigrationPlan, migration: Migration): Promise<SkepIds> {
  // An earlier run may have paused Docker's nodes. They then take tasks only while new secrets are read.
  const { hosts, skep, swarm, io } = migration;
  const ids = new Map(swarm.nodes.map(({ dockerId, skepId }) => [dockerId, skepId]));
  if (!swarm.hasChangedNodes) return createObjects(plan, hosts, skep, ids, io);
  const originals = new Map(swarm.nodes.map(({ dockerId, availability }) => [dockerId, availability]));
  const nodes = plan.nodes.map((node) => ({ ...node, availability: originals.get(node.id) ?? node.availability }));
  const withTask = async (read: () => Promise<void>): Promise<void> => {
    try {
      await withActiveNodes(migration, read);
    } finally {
      await pauseNodes(migration);
    }
  };
  return createObjects({ ...plan, nodes }, hosts, skep, ids, io, { withTask });
}

function migratedGroups(journal: Journal | undefined): readonly GroupRecord[] {
  return (journal?.groups ?? []).filter(({ state }) => state !== "docker");
}

async function dockerServices({ hosts }: Run): Promise<ReadonlyMap<string, Service>> {
  return new Map((await hosts.first.engine.get<Service[]>("/services")).map((service) => [service.ID, service]));
}
