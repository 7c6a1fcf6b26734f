// `skep volume backup`

import type { ArchiveOutcome } from "../../../docker/index.ts";
import { segment } from "../../client.ts";
import { oneArgument, verb } from "../../command.ts";
import { CliError } from "../../errors.ts";
import { oneOf, text } from "../../flags/basic.ts";
import { quietProgress } from "../../flags/shared.ts";
import { type Io, warn } from "../../io.ts";
import { fileErrorText } from "../../text-file.ts";
import { backupComparison } from "../backups/comparison.ts";
import { followArchive } from "./archive-stream.ts";
import { dataIdOf } from "./data-id.ts";
import { nodeFlag } from "./flags.ts";

export const backup = verb({
  name: "backup",
  use: "[OPTIONS] VOLUME",
  about: "Export a volume to a tar archive (streamed to STDOUT by default)",
  details: backupComparison,
  examples: [
    { about: "Export a volume to a file", command: "skep volume backup -o data.tar shop_data" },
    {
      about: "Keep its tasks stopped during the export",
      command: "skep volume backup --mode stop -o data.tar shop_data",
    },
  ],
  args: oneArgument,
  offers: { names: ["volume"] },
  flags: {
    mode: oneOf(
      ["snapshot", "stop", "live"],
      'How to keep the archive consistent: "snapshot" (pause the tasks briefly; the default), ' +
        '"stop" (stop them for the whole backup) or "live" (do not interrupt them)',
    ),
    node: nodeFlag("Back up the copy on this node instead of the current copy on the volume's home node"),
    output: text("Write to a file, instead of STDOUT", { short: "o", offers: "files" }),
    quiet: quietProgress,
  },
  async run({ flags: { mode, node, output: path = "-", quiet = false }, args: [name = ""], client, io }) {
    const outcome = await saveArchive({ path, quiet, what: "backup" }, io, async function* (signal) {
      const { body } = await client.stream(
        `/skep/v1/volumes/${segment(dataIdOf(name))}/backup`,
        { query: { mode, node }, signal, isEndless: true },
        "POST",
      );
      return yield* followArchive(body, { io, quiet });
    });
    if (!quiet) io.stderr.write(`backed up ${name} from ${outcome?.Hostname}\n`);
    if (outcome?.WriterDown) throw new CliError(`the archive is complete, but a task that uses volume ${name} is down`);
  },
});

/** Writes an archive to a file or to STDOUT, and prints its warnings and its pause. */
export async function saveArchive(
  { path, quiet, what }: { readonly path: string; readonly quiet: boolean; readonly what: string },
  io: Io,
  read: (signal: AbortSignal) => AsyncGenerator<Uint8Array, ArchiveOutcome, void>,
): Promise<ArchiveOutcome | undefined> {
  const output = path === "/dev/stdout" ? "-" : path;
  if (output === "-" && io.stdout.isTerminal) {
    throw new CliError("cowardly refusing to save to a terminal. Use the -o flag or redirect");
  }
  const stop = new AbortController();
  let outcome: ArchiveOutcome | undefined;
  // The request is sent at the first read, so no task stops for a file that cannot be written.
  async function* archive(): AsyncGenerator<Uint8Array, void, void> {
    outcome = yield* read(stop.signal);
  }
  const forget = io.onInterrupt(() => stop.abort(new CliError(`the ${what} was interrupted`)));
  try {
    await (output === "-" ? print(archive(), io) : io.writeSecretFile(output, archive()));
  } catch (error) {
    if (stop.signal.aborted) throw stop.signal.reason;
    throw error instanceof CliError ? error : new CliError(fileErrorText(output, error));
  } finally {
    forget();
    stop.abort();
  }
  warn(outcome?.Warnings ?? [], io);
  const quiesced = outcome?.Quiesced;
  if (!quiet && quiesced)
    io.stderr.write(`the tasks were ${quiesced.How} for ${(quiesced.Duration / 1e9).toFixed(2)} s\n`);
  return outcome;
}

async function print(archive: AsyncIterable<Uint8Array>, { stdout }: Io): Promise<void> {
  for await (const bytes of archive) {
    stdout.write(bytes);
    await stdout.drained?.();
  }
}
