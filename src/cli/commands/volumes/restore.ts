// `skep volume restore`
import type { ArchiveOutcome, ArchiveStatus, VolumeRecord } from "../../../docker/index.ts";
import { type Client, segment } from "../../client.ts";
import { type CommandContext, oneArgument, verb } from "../../command.ts";
import { confirm } from "../../confirm.ts";
import { CliError, isNotFound } from "../../errors.ts";
import { text, toggle } from "../../flags/basic.ts";
import { quietProgress } from "../../flags/shared.ts";
import { type Io, warn } from "../../io.ts";
import { fileErrorText } from "../../text-file.ts";
import { Uploader } from "../../upload.ts";
import { checkArchive } from "./archive-check.ts";
import { ConnectionLost, followArchive } from "./archive-stream.ts";
import { dataIdOf } from "./data-id.ts";
import { nodeFlag } from "./flags.ts";
import { waitForRestoredTasks } from "./restored-tasks.ts";
import { previousDataText } from "./words.ts";

export const restore = verb({
  name: "restore",
  use: "[OPTIONS] VOLUME",
  about: "Replace a volume's data with a tar archive (read from STDIN by default)",
  examples: [
    {
      about: "Restore an archive created by 'skep volume backup'",
      command: "skep volume restore -i data.tar shop_data",
    },
  ],
  args: oneArgument,
  offers: { names: ["volume"] },
  flags: {
    input: text("Read from a file, instead of STDIN", { short: "i", offers: "files" }),
    node: nodeFlag("Node to restore on, if the volume has no home node or that node is down"),
    quiet: quietProgress,
    yes: toggle(
      "Do not prompt: accept an archive of a different volume and, if the volume's node is down, " +
        "confirm that it is powered off",
      { short: "y" },
    ),
  },
  async run({ flags: { input = "-", node, quiet = false, yes = false }, args: [name = ""], client, io }) {
    if (input === "-" && io.stdin.isTerminal) throw new CliError("specify the archive with -i, or redirect STDIN");
    const homeIsOff = yes || (node !== undefined && (await askWhetherHomeIsOff(name, input !== "-", client, io)));
    const over = new AbortController();
    const fault = (error: unknown): CliError =>
      error instanceof CliError ? error : new CliError(fileErrorText(input, error));
    const file =
      input === "-" ? undefined : await io.openFile(input).catch((error: unknown) => Promise.reject(fault(error)));
    const consent = yes ? "given" : file ? "ask" : "none";
    const archive = await checkArchive(file ?? io.stdin.bytes(over.signal), name, consent, io).catch(
      (error: unknown) => {
        over.abort();
        throw fault(error);
      },
    );
    const query = { node, size: file?.size, ...(homeIsOff && { homeIsOff }) };
    const outcome = await restoreArchive(dataIdOf(name), archive, { query, quiet, over, fault }, { client, io });
    warn(outcome.Warnings, io);
    io.stdout.write(`${name}\n`);
    if (!quiet) io.stderr.write(`restored on ${outcome.Hostname}\n`);
    if (outcome.Previous) io.stderr.write(previousDataText(outcome.Previous, outcome.Hostname));
    await waitForRestoredTasks([dataIdOf(name)], { client, io });
  },
});

interface RestoreOptions {
  readonly query: { readonly node: string | undefined; readonly size: number | undefined; readonly new?: boolean };
  readonly quiet: boolean;
  /** It is aborted when the restore ends. */
  readonly over: AbortController;
  /** Explains an error in reading the archive. */
  readonly fault: (error: unknown) => CliError;
}

/** Uploads the archive, and follows the restore to its end. */
export async function restoreArchive(
  id: string,
  archive: AsyncIterable<Uint8Array>,
  { query, quiet, over, fault }: RestoreOptions,
  { client, io }: CommandContext,
): Promise<ArchiveOutcome> {
  const { signal } = over;
  let sending: Promise<void> | undefined;
  let isSent = false;
  const onStatus = ({ ID = "" }: ArchiveStatus): void => {
    sending ??= send(`/skep/v1/restores/${ID}`, archive, { client, io }, signal).then(
      () => void (isSent = true),
      // An unknown restore has ended, and its answer says why.
      (error: unknown) => (isNotFound(error) ? undefined : over.abort(fault(error))),
    );
  };
  try {
    const { body } = await client.stream(`/skep/v1/volumes/${segment(id)}/restore`, { query, signal }, "POST");
    const last = await followArchive(body, { io, quiet, onStatus }).next();
    if (!last.done) throw new CliError("unexpected response from the daemon to the restore request");
    return last.value;
  } catch (error) {
    if (signal.aborted) throw signal.reason;
    if (!(error instanceof ConnectionLost) || !isSent) throw error;
    throw new CliError(`${error.message}: the restore may or may not have happened`);
  } finally {
    over.abort();
  }
}

/** False: the home is up, or there is none. The leader checks again. */
async function askWhetherHomeIsOff(name: string, mayAsk: boolean, client: Client, io: Io): Promise<boolean> {
  const records = await client.get<readonly VolumeRecord[]>("/skep/v1/volume-records");
  const { Home, Loss } = records.find(({ Name }) => Name === dataIdOf(name)) ?? {};
  if (Home === undefined || Home.State === "ready" || Loss) return false;
  const host = Home.Hostname;
  const risk =
    `${host} stores ${name} and is down, but may still be running behind a network partition. ` +
    "If so, its task keeps accepting writes that will be missing from the restored volume.";
  if (mayAsk && (await confirm(`WARNING! ${risk}\nIs ${host} powered off?`, io))) return true;
  throw new CliError(`${mayAsk ? "Nothing was restored." : risk} Power off ${host}, then confirm with --yes.`);
}

async function send(
  path: string,
  archive: AsyncIterable<Uint8Array>,
  { client, io }: CommandContext,
  signal: AbortSignal,
): Promise<void> {
  const offset = await new Uploader(client, io).send(archive, { path: `${path}/input`, signal });
  await client.post(`${path}/close`, { query: { offset }, signal });
}
