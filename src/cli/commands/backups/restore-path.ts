// `skep backup restore VOLUME PATH`
import { escapeControls } from "../../../base/index.ts";
import type { RestoredFile } from "../../../docker/index.ts";
import type { Query } from "../../client.ts";
import type { CommandContext } from "../../command.ts";
import { confirm } from "../../confirm.ts";
import { CliError } from "../../errors.ts";
import { snapshotText } from "./snapshot-flags.ts";
import { askTarget, backupPath } from "./target-request.ts";

interface PathRestore {
  readonly path: string;
  /** Chooses the snapshot. */
  readonly choice: Query;
  readonly quiet: boolean;
  readonly yes: boolean;
}

export async function restorePath(
  volume: string,
  { path, choice, quiet, yes }: PathRestore,
  context: CommandContext,
): Promise<void> {
  const { io } = context;
  const shown = escapeControls(path);
  const ask = (query: Query) =>
    askTarget<RestoredFile>(
      { method: "POST", path: backupPath(volume, "restore-path"), query: { ...query, path }, quiet },
      context,
    );
  const plan = yes ? undefined : await ask({ ...choice, dryRun: true });
  if (plan?.Replaces) {
    const what = plan.File.Type === "directory" ? `the saved files in ${shown}` : shown;
    const question =
      `WARNING! This overwrites ${what} in ${volume} with the ${snapshotText(plan.Snapshot, io.now())}, ` +
      "while the tasks keep running. No copy is kept.\nAre you sure you want to continue?";
    if (!(await confirm(question, { ...io, stdout: io.stderr })))
      throw new CliError("Nothing was restored. Use --yes to skip the confirmation prompt.");
  }
  const { Snapshot, Node } = await ask(
    plan ? { snapshot: plan.Snapshot.ID, replace: plan.Replaces } : { ...choice, replace: true },
  );
  io.stdout.write(`${shown}\n`);
  if (!quiet) io.stderr.write(`Restored ${shown} on ${Node.Hostname} from the ${snapshotText(Snapshot, io.now())}.\n`);
}
