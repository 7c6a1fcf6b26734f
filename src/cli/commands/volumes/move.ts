// `volume move`: carries a volume to another node, and waits until its tasks run there.

import { escapeControls } from "../../../base/index.ts";
import type { MoveStarted, MoveStatus } from "../../../docker/index.ts";
import { isDirectoryPath, isWithin } from "../../../model/index.ts";
import { type Client, segment } from "../../client.ts";
import { type Invocation, verb } from "../../command.ts";
import { CliError } from "../../errors.ts";
import { fetchVolumeRecords } from "../../explain/node-plan.ts";
import { toggle } from "../../flags/basic.ts";
import { quietProgress } from "../../flags/shared.ts";
import { untilInterrupted } from "../../interrupt.ts";
import { pollMs, retryDuringOutage, waitOnService } from "../../progress/wait.ts";
import { dataIdOf } from "./data-id.ts";
import { ByteProgress } from "./progress.ts";

const flags = {
  cancel: toggle("Cancel a move in progress (possible until its tasks are stopped)"),
  detach: toggle("Exit immediately instead of waiting for the move", { short: "d" }),
  quiet: quietProgress,
};

type MoveInvocation = Invocation<typeof flags>;

export const move = verb({
  name: "move",
  use: "[OPTIONS] VOLUME|DIRECTORY NODE",
  about: "Move a volume or a directory, and its tasks, to another node",
  examples: [
    { about: "Move a volume, and the tasks that use it, to node2", command: "skep volume move shop_data node2" },
    { about: "Move a bind mount's directory to the same path on node2", command: "skep volume move ./data node2" },
  ],
  args: { min: 1, max: 2 },
  offers: { names: ["volume"] },
  laterOffers: { names: ["node"] },
  flags,
  async run(invocation) {
    const { args, client, io } = invocation;
    const [name = "", node] = args;
    const id = dataIdOf(name);
    if (invocation.flags.cancel) {
      await client.post(`${movePath(id)}/cancel`);
      io.stdout.write(`${name}\n`);
      return;
    }
    if (node === undefined) throw new CliError(`specify the destination node: skep volume move ${name} NODE`);
    const moved = new Set<string>();
    for (const each of await homesAt(id, client)) {
      if (moved.has(each)) continue;
      const path = movePath(each);
      const begun = await client.post<MoveStarted>(path, { query: { node } });
      for (const volume of begun.Volumes) moved.add(volume);
      io.stdout.write(`${begun.Volumes.join("\n")}\n`);
      // Without an ID, no move has begun.
      if (begun.ID === "") io.stderr.write(`volume ${each === id ? name : each} is already on ${begun.Hostname}\n`);
      else if (!invocation.flags.detach) await follow(path, begun, invocation);
    }
  },
});

const movePath = (id: string): string => `/skep/v1/volumes/${segment(id)}/move`;

/**
 * The volumes or directories to move. Skep ties each one with data to a node, its *home*. If `./data` has no home, but
 * `./data/db` and `./data/cache` have, then `./data` stands for those two. Directories that no service uses are left
 * out. If `./data` or a directory above it has a home, it stands for itself.
 */
async function homesAt(id: string, client: Client): Promise<readonly string[]> {
  const records = isDirectoryPath(id) ? await fetchVolumeRecords(client) : [];
  const homes = records.flatMap(({ Name, Home, Services }) =>
    Home && Services.length > 0 && isWithin(Name, id) ? Name : [],
  );
  return homes.length === 0 || records.some(({ Name, Home }) => Home && isWithin(id, Name)) ? [id] : homes.sort();
}

async function follow(path: string, begun: MoveStarted, parts: MoveInvocation): Promise<void> {
  const {
    args,
    flags: { quiet = false },
    io,
  } = parts;
  const ended = await untilInterrupted(io, (signal) => untilEnded(path, begun, parts, signal));
  if (ended === undefined) {
    io.stderr.write(`Operation continuing in background.\nUse \`skep volume ls\` to check progress.\n`);
    return;
  }
  if (ended.NodeID !== begun.NodeID) {
    const why = ended.Failure?.ID === begun.ID ? ended.Failure.Message : "the move was cancelled";
    throw new CliError(`volume ${args[0]} was not moved: ${why}\nIts data is unchanged on its old node.`);
  }
  if (ended.Failure?.ID === begun.ID)
    throw new CliError(`volume ${args[0]} is on ${begun.Hostname}, but ${ended.Failure.Message}`);
  if (!quiet) io.stdout.write(`moved to ${begun.Hostname}\n`);
  for (const { Hostname, Path } of quiet ? [] : (ended.OldCopies ?? []))
    io.stderr.write(`${escapeControls(`The old copy remains in ${Path} on ${Hostname}`)}\n`);
  for (const { ID, Name } of ended.Services) await waitOnService({ id: ID, name: Name, quiet }, parts);
}

async function untilEnded(
  path: string,
  begun: MoveStarted,
  parts: MoveInvocation,
  signal: AbortSignal,
): Promise<MoveStatus> {
  const { client, io } = parts;
  const bar = parts.flags.quiet ? undefined : new ByteProgress(io.stdout);
  const steps = {
    copying: `copying to ${begun.Hostname}`,
    switching: "stopping the tasks and copying the rest",
    starting: `starting the tasks on ${begun.Hostname}`,
    returning: "moving the data back to the original node",
  };
  for (;;) {
    const status = await retryDuringOutage(() => client.get<MoveStatus>(path, { signal }), io, signal);
    const { Move } = status;
    if (Move?.ID === begun.ID) bar?.show(steps[Move.Phase], Move.DoneBytes, Move.TotalBytes);
    // The move is over. The wait goes on while the old copy of a directory has yet to be renamed.
    else if (!status.SettingAside) return status;
    await io.sleep(pollMs, signal);
  }
}
