// `skep move reopen`: takes back `finish` on Skep's side, so that the engines can return to Docker's swarm.

import { mapAtMost } from "../../../base/index.ts";
import { verb } from "../../../cli/command.ts";
import { CliError } from "../../../cli/errors.ts";
import type { Service } from "../../../docker/index.ts";
import { type MigrationStatus, type MigrationSwitch } from "../../docker/index.ts";
import { connect, hostFlags } from "../connect.ts";
import { readJournal } from "../journal.ts";
import { copiedKey, copyDirectoryOf, readSavedMigration } from "./copies.ts";
import { reachNodes } from "./nodes.ts";
import { removeStandIns } from "./stand-ins.ts";

const writesAtOnce = 8;

export const reopen = verb({
  name: "reopen",
  use: "[OPTIONS] [ssh://USER@HOST]",
  about: "Reopen a finished migration so that you can roll back to Docker Swarm",
  args: { min: 0, max: 1 },
  anyEngine: true,
  flags: hostFlags,
  async run(invocation) {
    const { first } = await connect(invocation.args[0], invocation.flags, invocation);
    const { skep } = first;
    const { move: migration, entries } = await readSavedMigration(first);
    const keys = (await skep.get<readonly { Key: string }[]>("/skep/v1/move/journal")).map(({ Key }) => Key);
    if (keys.includes(copiedKey)) throw new CliError("'skep move finish' was interrupted: run it again first");
    // The entry `swarm` is written last, so a journal with that entry is whole, and may be newer than the copy.
    if (!keys.includes("swarm")) {
      await skep.post("/skep/v1/move/begin", { body: { DockerClusterID: migration.DockerClusterID } });
      await skep.post("/skep/v1/move/switch", { body: adoption(migration, await skep.get<Service[]>("/services")) });
      for (const isLast of [false, true]) {
        const some = entries.filter(({ Key }) => (Key === "swarm") === isLast);
        await mapAtMost(some, writesAtOnce, ({ Key, Value }) =>
          skep.post(`/skep/v1/move/journal/${encodeURIComponent(Key)}`, { body: Value }),
        );
      }
    }
    const journal = await readJournal(skep);
    const hosts = journal ? await reachNodes(journal.swarm, first, invocation.flags, invocation.io) : [];
    // `finish` left placeholder networks under the names of Docker's overlay networks, which need those names back.
    await mapAtMost(hosts, writesAtOnce, ({ engine }) => removeStandIns(engine));
    invocation.io.stdout.write(instructions(await copyDirectoryOf(first.engine)));
  },
});

/**
 * Builds the request that marks Skep's services as migrated again. It matches them by name, because one that was
 * removed and created again has a new ID. An `Exclusive` service must never run in both swarms.
 */
function adoption({ Services }: MigrationStatus, present: readonly Service[]): MigrationSwitch {
  const ids = new Map(present.map(({ ID, Spec }) => [Spec.Name, ID]));
  return {
    Services: Services.flatMap(({ Name, Exclusive }) => {
      const ID = ids.get(Name);
      return ID === undefined ? [] : [{ ID, Exclusive }];
    }),
  };
}

function instructions(copy: string): string {
  const quoted = (path: string): string => (/^[\w./-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`);
  const swarm = quoted(copy.replace(/[^/]+$/, "swarm"));
  return (
    "The migration has been reopened. Run this as root on each node, managers first. " +
    "It restarts the node's containers:\n  systemctl stop docker.socket docker\n" +
    `  rm -rf ${swarm} && cp -a ${quoted(`${copy}/swarm`)} ${swarm}\n` +
    "  systemctl start docker\nThen run 'skep move back'.\n"
  );
}
