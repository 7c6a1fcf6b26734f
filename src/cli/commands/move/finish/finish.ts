// `skep move finish`: Docker's swarm is dissolved, after a copy of its state has been made on each node.
import { escapeControls, listSome, plural } from "../../../../base/index.js";
import { isParked, type MoveIn, type MoveJournalEntry, type Service } from "../../../../docker/index.js";
import type { Client } from "../../../client.js";
import { verb } from "../../../command.js";
import { CliError } from "../../../errors.js";
import { toggle } from "../../../flags/basic.js";
import { mapAtMost } from "../../../parallel.js";
import type { World } from "../../../world.js";
import { confirm } from "../../confirm.js";
import { connect, hostFlags, swarmInfo } from "../connect.js";
import { type Journal, JournalWriter, readJournal } from "../journal.js";
import { copiedKey, copyFolderOf, copySwarmFolder, type SavedMove } from "./copies.js";
import { type NodeHost, reachNodes } from "./nodes.js";
import { reconnectPlainContainers } from "./plain-containers.js";
import { createStandIns } from "./stand-ins.js";

const movePath = "/skep/v1/move";
const hostsAtOnce = 8;
const namesMax = 10;
/** A node looks at its engine every 5 s. */
const noticeMs = 60_000;
const pollMs = 500;

export const finish = verb({
  name: "finish",
  use: "[OPTIONS] [ssh://USER@HOST]",
  about: "Dissolve the Docker swarm once everything runs in Skep",
  args: { min: 0, max: 1 },
  anyEngine: true,
  flags: {
    force: toggle("Finish even if services lack tasks in Skep, did not move, or have conflicts with Docker's swarm"),
    yes: toggle("Do not ask for confirmation", { short: "y" }),
    ...hostFlags,
  },
  async run(invocation) {
    const { args, flags, world } = invocation;
    const say = (line: string): void => {
      world.stdout.write(`${escapeControls(line)}\n`);
    };
    const { first } = await connect(args[0], flags, invocation);
    const { skep } = first;
    const move = await skep.get<MoveIn>(movePath);
    if (!move.Active) return say("No move is under way.");
    const journal = await readJournal(skep);
    refuseUnmoved(move, journal);
    if (journal !== undefined) {
      const hosts = await reachNodes(journal.swarm, first, flags, world);
      const entries = await skep.get<MoveJournalEntry[]>(`${movePath}/journal`);
      const isCopied = entries.some(({ Key }) => Key === copiedKey);
      if (!isCopied) await refuseLosses(move, journal, hosts, flags.force ?? false);
      const question = `${plural(hosts.length, "engine")} will leave Docker's swarm. That deletes its stopped tasks and their logs, and ends 'skep move back'. Continue?`;
      if (!isCopied && !flags.yes && !(await confirm(question, world))) throw new CliError("Nothing was changed.");
      const writer = await JournalWriter.takeOver(skep, "finish");
      if (!isCopied) {
        // The answer may have taken long.
        const current = await skep.get<MoveIn>(movePath);
        refuseUnmoved(current, await readJournal(skep));
        await refuseLosses(current, journal, hosts, flags.force ?? false);
        const saved: SavedMove = { move: current, entries: entries.filter(({ Key }) => Key !== "command") };
        await mapAtMost(hosts, hostsAtOnce, (host) => copySwarmFolder(host, saved));
        await writer.check();
        await skep.post(`${movePath}/journal/${copiedKey}`, { body: true });
      }
      await dissolve(hosts, skep, say);
      await untilNoticed(skep, world);
      const folders = new Set(await mapAtMost(hosts, hostsAtOnce, ({ engine }) => copyFolderOf(engine)));
      say(`Each node has a copy of Docker's swarm in ${[...folders].join(" or ")}, for 'skep move reopen'.`);
      say("The copies hold keys, secrets and logins. Delete them when you no longer need a way back.");
    }
    // The end of the move erases the conflicts, also those that came after the checks.
    for (const text of conflictsOf(await skep.get<MoveIn>(movePath))) world.stderr.write(`WARNING: ${text}\n`);
    await skep.post(`${movePath}/end`, { body: {} });
    say("The move is finished.");
  },
});

function refuseUnmoved({ Services }: MoveIn, journal: Journal | undefined): void {
  const groups = journal?.groups.filter(({ state }) => state !== "skep").map(({ name }) => name) ?? [];
  refuse("these groups have not moved", groups, "run 'skep move start'");
  const held = Services.filter(({ Held }) => Held).map(({ Name }) => Name);
  refuse("these services are held", held, "run 'skep move start', or remove them with 'skep service rm'");
}

/** Leaving ends whatever still runs in Docker, and removes the easy way back for a service that fails in Skep. */
export async function refuseLosses(
  move: MoveIn,
  journal: Journal,
  hosts: readonly NodeHost[],
  isForced: boolean,
): Promise<void> {
  if (isForced) return;
  const lacking = move.Services.filter(({ Running, Desired }) => Running < Desired).map(({ Name }) => Name);
  refuse("these services lack tasks in Skep", lacking, "see 'skep service explain SERVICE', or add --force");
  const manager = hosts.findLast(({ swarm }) => swarm.ControlAvailable);
  if (manager === undefined)
    throw new CliError("no engine manages Docker's swarm: add --force to leave it all the same");
  const left = leftInDocker(await manager.engine.get<readonly Service[]>("/services"), journal);
  const names = left.map(({ Spec }) => Spec.Name ?? "");
  refuse(
    "Docker's swarm has services that are not parked",
    names,
    "run 'skep move start', or add --force to lose them",
  );
  // This comes last, because --force also skips the refusals above.
  const conflicts = conflictsOf(move).slice(0, namesMax);
  if (conflicts.length > 0)
    throw new CliError(`${conflicts.join("\n")}\nFinishing erases these reports: check the data, then add --force.`);
}

function conflictsOf({ Nodes }: MoveIn): readonly string[] {
  return Nodes.flatMap(({ Conflicts }) => Conflicts.map((text) => escapeControls(text)));
}

/** A job is never parked, because each update runs it again. Nor is a service whose tasks had all completed. */
export function leftInDocker(services: readonly Service[], { groups }: Journal): readonly Service[] {
  const jobs = new Set(groups.flatMap((group) => group.services).flatMap(({ id, job }) => (job ? [id] : [])));
  return services.filter(({ ID, Spec }) => !jobs.has(ID) && !isParked(Spec));
}

function refuse(what: string, names: readonly string[], remedy: string): void {
  if (names.length > 0) throw new CliError(escapeControls(`${what}: ${listSome(names, namesMax)}: ${remedy}`));
}

/** Workers leave first, so that each engine still has a manager for its plain containers. */
async function dissolve(hosts: readonly NodeHost[], skep: Client, say: (line: string) => void): Promise<void> {
  await mapAtMost(hosts, hostsAtOnce, (host) => reconnectPlainContainers(host, skep, say));
  for (const isManager of [false, true]) {
    const some = hosts.filter(({ swarm }) => swarm.ControlAvailable === isManager);
    await mapAtMost(some, hostsAtOnce, async ({ engine, name }) => {
      if ((await swarmInfo(engine)).LocalNodeState !== "inactive")
        await engine.post("/swarm/leave", { query: { force: true } });
      await createStandIns(engine);
      say(`${name} has left Docker's swarm.`);
    });
  }
}

/** After the wait, the end of the move names the nodes that have not noticed. */
async function untilNoticed(skep: Client, world: World): Promise<void> {
  const endMs = world.monotonic() + noticeMs;
  while (world.monotonic() < endMs && (await skep.get<MoveIn>(movePath)).Nodes.some((node) => node.InDockerSwarm))
    await world.sleep(pollMs);
}
