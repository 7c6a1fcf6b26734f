// `skep backup restore`
import type { RestorePlan } from "../../../docker/index.ts";
import type { Query } from "../../client.ts";
import { type CommandContext, verb } from "../../command.ts";
import { confirm } from "../../confirm.ts";
import { CliError } from "../../errors.ts";
import { text, toggle } from "../../flags/basic.ts";
import { quietProgress } from "../../flags/shared.ts";
import { warn } from "../../io.ts";
import { dataIdOf } from "../volumes/data-id.ts";
import { nodeFlag } from "../volumes/flags.ts";
import { waitForRestoredTasks } from "../volumes/restored-tasks.ts";
import { backupsOfProject, choiceOf, releaseFlag } from "./projects.ts";
import { restoreAll } from "./restore-all.ts";
import { restorePath } from "./restore-path.ts";
import { restoreProject } from "./restore-project.ts";
import { requireHomesOff, restoreSnapshots } from "./restore-snapshot.ts";
import { snapshotFlags, snapshotQuery, snapshotText } from "./snapshot-flags.ts";
import { askTarget, backupPath } from "./target-request.ts";

export const restore = verb({
  name: "restore",
  use: "[OPTIONS] VOLUME [PATH] | PROJECT | --all",
  about: "Restore a volume, one of its files or directories, or a project, or write a database dump to STDOUT",
  examples: [
    { about: "Replace a volume's data with its latest backup", command: "skep backup restore shop_data" },
    {
      about: "Put a deleted file back, with its owner and mode",
      command: "skep backup restore shop_uploads invoices/1042.pdf",
    },
    {
      about: "Restore the data from two days ago into a new volume",
      command: "skep backup restore --at 2d --as shop_data_old shop_data",
    },
    {
      about: "Open the data of release 3 beside production, in the volumes of the project old",
      command: "skep backup restore --release 3 --into old shop",
    },
  ],
  args: { min: 0, max: 2 },
  offers: { names: ["volume"] },
  flags: {
    ...snapshotFlags,
    release: releaseFlag,
    all: toggle("Restore all volumes whose data is lost"),
    as: text("Restore into a new volume with this name, leaving the original unchanged"),
    into: text(
      "Restore into another existing volume or bind mount, such as a staging copy, replacing its data; for a project, into another project",
      {
        offers: { names: ["volume"] },
      },
    ),
    node: nodeFlag("Node to restore on, if the volume has no home node or that node has lost the data"),
    overwrite: toggle("Delete the current data before downloading, if the disk has no space for both copies"),
    quiet: quietProgress,
    stdout: toggle("Write the database dump to STDOUT instead of loading it with the skep.backup.load command"),
    yes: toggle(
      "Do not prompt for confirmation; if the volume's node is down, this also confirms that it is powered off",
      {
        short: "y",
      },
    ),
  },
  async run({ flags, args, client, io }) {
    const { all = false, node, overwrite, quiet = false, yes = false } = flags;
    const [volume, as] = [args[0], flags.into ?? flags.as].map((name) => name && dataIdOf(name));
    const into = flags.into === undefined ? undefined : true;
    if (into && flags.as !== undefined) throw new CliError("--as and --into cannot be used together");
    if (flags.stdout && (as ?? node) !== undefined)
      throw new CliError("--stdout cannot be used with --as, --into or --node");
    if (overwrite && (flags.stdout || flags.as !== undefined))
      throw new CliError("--overwrite cannot be used with --as or --stdout");
    const context = { client, io };
    if (all === (volume !== undefined))
      throw new CliError("specify one volume, or use --all to restore all lost volumes");
    if (volume === undefined) {
      const given = (["as", "at", "into", "node", "overwrite", "release", "snapshot", "stdout"] as const).find(
        (name) => flags[name] !== undefined,
      );
      if (given) throw new CliError(`--${given} applies to a single volume and cannot be used with --all`);
      return restoreAll({ quiet, yes }, context);
    }
    if (volume === "" || as === "") throw new CliError("the volume name must not be empty");
    const [, path] = args;
    // This only validates --at and --snapshot, before any request is sent.
    if (flags.release === undefined) snapshotQuery(flags, io.now());
    // If the argument names a project instead of a volume, these are the project's volumes.
    const ofProject = await backupsOfProject(volume, client);
    if (ofProject) {
      const given =
        path === undefined
          ? (["as", "overwrite", "stdout"] as const).find((name) => flags[name] !== undefined)
          : "PATH";
      if (given)
        throw new CliError(
          `${given === "PATH" ? "a PATH" : `--${given}`} needs one volume of the project: ${ofProject.join(", ")}`,
        );
      return restoreProject(volume, ofProject, { ...flags, quiet, yes }, context);
    }
    if (path !== undefined) {
      const given = (["as", "into", "node", "overwrite", "stdout"] as const).find((name) => flags[name] !== undefined);
      if (given) throw new CliError(`--${given} applies to a whole volume and cannot be used with a PATH`);
      if (path === "") throw new CliError('the PATH must not be empty: "/" is the whole volume');
      return restorePath(volume, { path, choice: await choiceOf(volume, flags, context), quiet, yes }, context);
    }
    const query = { ...(await choiceOf(volume, flags, context)), as, into, node, overwrite, dump: flags.stdout };
    const plan = await askTarget<RestorePlan>(
      { method: "POST", path: backupPath(volume, "plan"), query, quiet },
      context,
    );
    const chosen = { snapshot: plan.Snapshot.ID };
    warn(plan.Warnings, io);
    // A plan has no node if the backup is a database dump that no service can load.
    if (plan.Node === undefined || flags.stdout) return writeDump(volume, plan, { query: chosen, quiet }, context);
    const question =
      `WARNING! This stops the tasks of ${as ?? volume}, ` +
      `and replaces its data on ${plan.Node.Hostname} with the ${snapshotText(plan.Snapshot, io.now())}. ` +
      `The current data is ${overwrite ? "DELETED first" : "kept as a set-aside copy"}.\n` +
      "Are you sure you want to continue?";
    // A user who expects a dump has redirected STDOUT.
    if (plan.Replaces && !yes && !(await confirm(question, { ...io, stdout: io.stderr })))
      throw new CliError("Nothing was restored. Use --yes to skip the confirmation prompt.");
    await requireHomesOff([plan], yes, io);
    const replace = yes || plan.Replaces;
    await restoreSnapshots(
      [{ name: volume, plan }],
      { query: { as, into, node: plan.Node.ID, replace, overwrite }, quiet },
      context,
    );
    await waitForRestoredTasks([as ?? volume], context);
  },
});

async function writeDump(
  volume: string,
  { Snapshot }: RestorePlan,
  options: { readonly query: Query; readonly quiet: boolean },
  context: CommandContext,
): Promise<void> {
  const { io } = context;
  if (io.stdout.isTerminal && Snapshot.Kind === "dump")
    throw new CliError(
      `the backup of ${volume} is a database dump: ` +
        "redirect STDOUT to a file, or set the label skep.backup.load on its service to load it automatically",
    );
  await askTarget({ method: "POST", path: backupPath(volume, "dump"), ...options }, context).catch((error: unknown) => {
    throw error instanceof CliError ? new CliError(`${error.message}\nThe output is incomplete.`) : error;
  });
  io.stderr.write(
    `Wrote the dump of the ${snapshotText(Snapshot, io.now())} to STDOUT. ` +
      `${volume} is unchanged until you load the dump. ` +
      "Load it only into an empty database, or set the label skep.backup.load to have it loaded automatically.\n",
  );
}
