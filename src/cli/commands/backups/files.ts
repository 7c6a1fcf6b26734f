// `skep backup files`
import { escapeControls } from "../../../base/index.ts";
import type { FoundFile, SavedFileInfo } from "../../../docker/index.ts";
import { savedPathOf, snapshotTime } from "../../../model/index.ts";
import { splitLines } from "../../board/lines.ts";
import type { Query } from "../../client.ts";
import { type CommandContext, verb } from "../../command.ts";
import { CliError, ignoreCliError } from "../../errors.ts";
import { text, toggle } from "../../flags/basic.ts";
import { listFormat } from "../../flags/shared.ts";
import { type Listing, renderListing } from "../../format.ts";
import { humanSize } from "../volumes/words.ts";
import { downloadSavedFile } from "./download.ts";
import { backupsOfProject, choiceOf, releaseFlag } from "./projects.ts";
import { snapshotText } from "./snapshot-flags.ts";
import { askTarget, backupPath, streamFromTarget } from "./target-request.ts";

/** @limit Backups: entries that `backup files` lists without `--quiet` */
const entriesMax = 100_000;

export const files = verb({
  name: "files",
  use: "[OPTIONS] VOLUME [PATH]",
  about: "List the files in a volume's backup, or download one file or directory",
  examples: [
    { about: "List a directory of the latest backup", command: "skep backup files shop_uploads invoices" },
    {
      about: "Download a file as it was two days ago into the current directory",
      command: "skep backup files --at 2d --output . shop_uploads invoices/1042.pdf",
    },
  ],
  args: { min: 1, max: 2 },
  offers: { names: ["volume"] },
  flags: {
    at: text(
      'Read the latest snapshot taken at or before a timestamp (e.g. "2026-01-02T13:23:37Z") or relative time (e.g. "7d")',
    ),
    format: listFormat,
    output: text(
      'Download PATH into this directory, or to this new name ("-" writes a file or tar archive to STDOUT)',
      {
        short: "o",
        offers: "files",
      },
    ),
    quiet: toggle("Only display paths, or suppress the progress of a download", { short: "q" }),
    recursive: toggle("Also list the contents of subdirectories", { short: "r" }),
    release: releaseFlag,
    snapshot: text("Read the snapshot with this ID"),
  },
  async run({ flags, args: [volume = "", given = ""], client, io }) {
    const { format, output, quiet = false } = flags;
    if (volume === "") throw new CliError("the volume name must not be empty");
    if (output === "") throw new CliError('--output requires a path, or "-" for STDOUT');
    if (output !== undefined && format !== undefined) throw new CliError("--format cannot be used with --output");
    if (output !== undefined && given === "")
      throw new CliError('--output requires the PATH to download: "/" is the whole volume');
    const context = { client, io };
    const query = { path: savedPathOf(given), ...(await choiceOf(volume, flags, context)) };
    const explain = async (error: unknown): Promise<never> => {
      const ofProject = await backupsOfProject(volume, client).catch(ignoreCliError);
      throw ofProject
        ? new CliError(`${volume} is a project, so name one of its volumes: ${ofProject.join(", ")}`)
        : error;
    };
    if (output === undefined)
      return list(volume, { ...query, depth: flags.recursive ? "all" : "children" }, { format, quiet }, context).catch(
        explain,
      );
    const path = backupPath(volume, "files");
    const found = await askTarget<FoundFile>(
      { method: "GET", path, query: { ...query, depth: "none" }, quiet },
      context,
    ).catch(explain);
    await downloadSavedFile(volume, found, { output, quiet }, context);
  },
});

async function list(
  volume: string,
  query: Query,
  options: { readonly format: string | undefined; readonly quiet: boolean },
  context: CommandContext,
): Promise<void> {
  const { io } = context;
  const request = { method: "GET", path: backupPath(volume, "files"), query, quiet: true } as const;
  const { bytes, result } = streamFromTarget<FoundFile>(request, context);
  const rows: SavedFileInfo[] = [];
  const streams = options.quiet && options.format === undefined;
  const add = (entries: readonly SavedFileInfo[]): void => {
    if (streams) io.stdout.write(entries.map(({ Path }) => `${escapeControls(Path)}\n`).join(""));
    else if (rows.push(...entries) > entriesMax)
      throw new CliError(`there are more than ${entriesMax} entries: name a subdirectory, or list them with --quiet`);
  };
  for await (const lines of splitLines(bytes)) {
    add(lines.map((line) => JSON.parse(line) as SavedFileInfo));
    await io.stdout.drained?.();
  }
  const { File, Snapshot } = result();
  if (File.Type !== "directory") add([File]);
  if (!streams) io.stdout.write(renderListing(listing, rows, options));
  if (!options.quiet) io.stderr.write(`Listed the ${snapshotText(Snapshot, io.now())}.\n`);
}

const listing: Listing<SavedFileInfo> = {
  typeName: "*backup.fileContext",
  headers: { Type: "TYPE", Mode: "MODE", Owner: "OWNER", Size: "SIZE", ModifiedAt: "MODIFIED", Path: "PATH" },
  table: "{{.Type}}\t{{.Mode}}\t{{.Owner}}\t{{.Size}}\t{{.ModifiedAt}}\t{{.Path}}",
  quiet: "{{.Path}}",
  columns: (each) => ({
    Type: () => each.Type,
    Mode: () => each.Mode.toString(8).padStart(3, "0"),
    Owner: () => `${each.UID}:${each.GID}`,
    Size: () => (each.Type === "file" ? humanSize(each.Size) : ""),
    ModifiedAt: () => snapshotTime(Date.parse(each.ModifiedAt)),
    Path: () => each.Path,
  }),
};
