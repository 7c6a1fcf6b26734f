// `skep move finish`: Docker's swarm is dissolved, after a copy of its state has been made on each node.

import { escapeControls, firstMessages, listSome, mapAtMost, plural } from "../../../base/index.ts";
import type { Client } from "../../../cli/client.ts";
import { verb } from "../../../cli/command.ts";
import { confirm } from "../../../cli/confirm.ts";
import { CliError } from "../../../cli/errors.ts";
import { toggle } from "../../../cli/flags/basic.ts";
import type { Io } from "../../../cli/io.ts";
import { withRepeatedNotice } from "../../../cli/slow-notice.ts";
import { type Service } from "../../../docker/index.ts";
import { isParked, type JournalEntry, type MigrationStatus } from "../../docker/index.ts";
import { connect, hostFlags, swarmInfo } from "../connect.ts";
import { type Journal, JournalWriter, readJournal } from "../journal.ts";
import { pollUntil } from "../poll.ts";
import { copiedKey, copyDirectoryOf, copySwarmDirectory, type SavedMigration } from "./copies.ts";
import { type NodeHost, reachNodes } from "./nodes.ts";
import { reconnectPlainContainers } from "./plain-containers.ts";
import { createStandIns } from "./stand-ins.ts";

const migrationPath = "/skep/v1/move";
const hostsAtOnce = 8;
const namesMax = 10;
/** How long to wait for the nodes to notice that their engines have left. A node checks its engine every 5 s. */
const noticeMs = 60_000;
const pollMs = 500;

export const finish = verb({
  name: "finish",
  use: "[OPTIONS] [ssh://USER@HOST]",
  about: "Complete the migration by removing all hosts from the Docker swarm",
  args: { min: 0, max: 1 },
  anyEngine: true,
  flags: {
    force: toggle(
      "Finish even if services are missing tasks in Skep, were not migrated, or conflict with the Docker swarm",
    ),
    yes: toggle("Do not prompt for confirmation", { short: "y" }),
    ...hostFlags,
  },
  async run(invocation) {
    const { args, flags, io } = invocation;
    const say = (line: string): void => {
      io.stdout.write(`${escapeControls(line)}\n`);
    };
    const { first } = await connect(args[0], flags, invocation);
    const { skep } = first;
    const migration = await skep.get<MigrationStatus>(migrationPath);
    if (!migration.Active) return say("No migration is in progress.");
    const journal = await readJournal(skep);
    refuseUnmigrated(migration, journal);
    // The journal records Docker's nodes and the progress of each group of services. Without it, no host is known.
    if (journal !== undefined) {
      const hosts = await withRepeatedNotice(
        "connecting to the hosts",
        reachNodes(journal.swarm, first, flags, io),
        io,
      );
      const entries = await skep.get<JournalEntry[]>(`${migrationPath}/journal`);
      // If Docker's state is backed up already, an earlier run has passed the checks and the prompt, and this one
      // resumes.
      const isCopied = entries.some(({ Key }) => Key === copiedKey);
      if (!isCopied) await refuseLosses(migration, journal, hosts, flags.force ?? false);
      const question =
        `${plural(hosts.length, "engine")} will leave the Docker swarm. ` +
        "This deletes its stopped tasks and their logs, and 'skep move back' will no longer work. Continue?";
      if (!isCopied && !flags.yes && !(await confirm(question, io))) throw new CliError("Nothing was changed.");
      const writer = await JournalWriter.takeOver(skep, "finish");
      if (!isCopied) {
        // The user may have taken long to confirm, so the checks run again.
        const current = await skep.get<MigrationStatus>(migrationPath);
        refuseUnmigrated(current, await readJournal(skep));
        await refuseLosses(current, journal, hosts, flags.force ?? false);
        const saved: SavedMigration = { move: current, entries: entries.filter(({ Key }) => Key !== "command") };
        await withRepeatedNotice(
          "backing up the Docker Swarm state",
          mapAtMost(hosts, hostsAtOnce, (host) => copySwarmDirectory(host, saved)),
          io,
        );
        await writer.check();
        await skep.post(`${migrationPath}/journal/${copiedKey}`, { body: true });
      }
      await withRepeatedNotice("leaving the Docker swarm", dissolve(hosts, skep, say), io);
      await withRepeatedNotice(
        "waiting for the nodes to detect that they have left the Docker swarm",
        untilNoticed(skep, io),
        io,
      );
      const directories = new Set(await mapAtMost(hosts, hostsAtOnce, ({ engine }) => copyDirectoryOf(engine)));
      say(
        `Each node has a copy of its Docker Swarm state in ${[...directories].join(" or ")}, for 'skep move reopen'.`,
      );
      say(
        "The copies contain keys, secrets and registry credentials. " +
          "Delete them once you are sure that you will not roll back.",
      );
    }
    // The end of the migration erases the conflicts, also those that came after the checks.
    for (const text of conflictsOf(await skep.get<MigrationStatus>(migrationPath)))
      io.stderr.write(`WARNING: ${text}\n`);
    await skep.post(`${migrationPath}/end`, { body: {} });
    say("The move is finished.");
  },
});

function refuseUnmigrated({ Services }: MigrationStatus, journal: Journal | undefined): void {
  const groups = journal?.groups.filter(({ state }) => state !== "skep").map(({ name }) => name) ?? [];
  refuse("these service groups have not been migrated", groups, "run 'skep move start'");
  const staged = Services.filter(({ Held }) => Held).map(({ Name }) => Name);
  refuse(
    "these services have not been started in Skep",
    staged,
    "run 'skep move start', or remove them with 'skep service rm'",
  );
}

/**
 * Refuses to finish while a service would be lost. Leaving ends whatever still runs in Docker, and removes the easy way
 * back for a service that fails in Skep.
 */
export async function refuseLosses(
  migration: MigrationStatus,
  journal: Journal,
  hosts: readonly NodeHost[],
  isForced: boolean,
): Promise<void> {
  if (isForced) return;
  const lacking = migration.Services.filter(({ Running, Desired }) => Running < Desired).map(({ Name }) => Name);
  refuse("these services are missing tasks in Skep", lacking, "see 'skep service explain SERVICE', or add --force");
  const manager = hosts.findLast(({ swarm }) => swarm.ControlAvailable);
  if (manager === undefined)
    throw new CliError("no manager of the Docker swarm was found: add --force to leave it anyway");
  const left = leftInDocker(await manager.engine.get<readonly Service[]>("/services"), journal);
  const names = left.map(({ Spec }) => Spec.Name ?? "");
  refuse(
    "the Docker swarm has services that are not parked (migrated and scaled to zero)",
    names,
    "run 'skep move start', or add --force to delete them",
  );
  // This comes last, because --force also skips the refusals above.
  const conflicts = firstMessages(conflictsOf(migration), namesMax, "conflicts");
  if (conflicts.length > 0)
    throw new CliError(
      `${conflicts.join("\n")}\nFinishing the migration clears these conflict reports: ` +
        "check the data, then add --force.",
    );
}

function conflictsOf({ Nodes }: MigrationStatus): readonly string[] {
  return Nodes.flatMap(({ Conflicts }) => Conflicts.map((text) => escapeControls(text)));
}

/** The services that Docker still runs. */
export function leftInDocker(services: readonly Service[], { groups }: Journal): readonly Service[] {
  // A job is never parked, because each update runs it again. Nor is a service whose tasks had all completed.
  const jobs = new Set(groups.flatMap((group) => group.services).flatMap(({ id, job }) => (job ? [id] : [])));
  return services.filter(({ ID, Spec }) => !jobs.has(ID) && !isParked(Spec));
}

function refuse(what: string, names: readonly string[], remedy: string): void {
  if (names.length > 0) throw new CliError(escapeControls(`${what}: ${listSome(names, namesMax)}: ${remedy}`));
}

/** Ends Docker's swarm. Workers leave first, so that each engine still has a manager for its standalone containers. */
async function dissolve(hosts: readonly NodeHost[], skep: Client, say: (line: string) => void): Promise<void> {
  await mapAtMost(hosts, hostsAtOnce, (host) => reconnectPlainContainers(host, skep, say));
  for (const isManager of [false, true]) {
    const some = hosts.filter(({ swarm }) => swarm.ControlAvailable === isManager);
    await mapAtMost(some, hostsAtOnce, async ({ engine, name }) => {
      if ((await swarmInfo(engine)).LocalNodeState !== "inactive")
        await engine.post("/swarm/leave", { query: { force: true } });
      // A container starts only if the network that it was created with exists, so placeholders take those names.
      await createStandIns(engine);
      say(`${name} has left the Docker swarm.`);
    });
  }
}

/** After the wait, the end of the migration names the nodes that have not noticed. */
async function untilNoticed(skep: Client, io: Io): Promise<void> {
  const hasNoticed = ({ Nodes }: MigrationStatus): boolean => !Nodes.some((node) => node.InDockerSwarm);
  await pollUntil(() => skep.get<MigrationStatus>(migrationPath), hasNoticed, {
    io,
    timeoutMs: noticeMs,
    everyMs: pollMs,
  });
}
