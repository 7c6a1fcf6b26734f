// `skep backup restore PROJECT`: restores all volumes of a project, in place or into the volumes of another project.

import type { RestorePlan } from "../../../docker/index.ts";
import { isCheckoutId } from "../../../model/index.ts";
import { segment, unlessNotFound } from "../../client.ts";
import type { CommandContext } from "../../command.ts";
import { confirm } from "../../confirm.ts";
import { checkStackName } from "../../deploy/read/files.ts";
import { CliError } from "../../errors.ts";
import { warn } from "../../io.ts";
import { waitForRestoredTasks } from "../volumes/restored-tasks.ts";
import { type ChoiceFlags, choiceOf } from "./projects.ts";
import { requireHomesOff, restoreSnapshots } from "./restore-snapshot.ts";
import { snapshotText } from "./snapshot-flags.ts";
import { askTarget, backupPath } from "./target-request.ts";

interface ProjectRestore extends ChoiceFlags {
  readonly into?: string | undefined;
  readonly node?: string | undefined;
  readonly quiet: boolean;
  readonly yes: boolean;
}

/** Plans all volumes first, so that nothing is replaced unless each has a snapshot and a node. */
export async function restoreProject(
  project: string,
  backups: readonly string[],
  flags: ProjectRestore,
  context: CommandContext,
) {
  const { client, io } = context;
  const { into: other, quiet, yes } = flags;
  if (other !== undefined) checkStackName(other);
  // The backup of the project's files (its checkout) is no volume. With --into, `shop_db` becomes `OTHER_db`.
  const volumes = backups.filter((name) => !isCheckoutId(name) && (!other || name.startsWith(`${project}_`)));
  for (const name of backups.filter((each) => !isCheckoutId(each) && !volumes.includes(each)))
    warn(
      [`${name} is left out, because it is not named after the project: restore it by itself, with --as or --into`],
      io,
    );
  if (volumes.length === 0) throw new CliError(`project ${project} has no volume to restore`);
  const planned = [];
  // New volumes share a node, since one task may mount several.
  let newNode = flags.node;
  for (const name of volumes) {
    const as = other && `${other}${name.slice(project.length)}`;
    // True: the other project has that volume already. False: it is new. Undefined: the restore is in place.
    const into = as ? (await unlessNotFound(client.get(`/skep/v1/volumes/${segment(as)}`))) !== undefined : undefined;
    const query = { ...(await choiceOf(name, flags, context)), as, into, node: into === false ? newNode : flags.node };
    const plan = await askTarget<RestorePlan>(
      { method: "POST", path: backupPath(name, "plan"), query, quiet },
      context,
    );
    if (plan.Node === undefined)
      throw new CliError(
        `the backup of ${name} is a dump, and its service has no label skep.backup.load. Nothing was restored.`,
      );
    if (into === false) newNode = plan.Node.ID;
    warn(plan.Warnings, io);
    planned.push({ name, plan, query: { as, into, node: plan.Node.ID, replace: true } });
  }
  const lines = planned.flatMap(({ name, plan, query }) =>
    plan.Replaces ? `  ${query.as ?? name}: ${snapshotText(plan.Snapshot, io.now())}\n` : [],
  );
  const question = `WARNING! This stops the tasks of these volumes, and replaces their data. The current data is kept as set-aside copies.\n${lines.join("")}Are you sure you want to continue?`;
  if (lines.length > 0 && !yes && !(await confirm(question, { ...io, stdout: io.stderr })))
    throw new CliError("Nothing was restored. Use --yes to skip the confirmation prompt.");
  await requireHomesOff(
    planned.map(({ plan }) => plan),
    yes,
    io,
  );
  if (other) for (const each of planned) await restoreSnapshots([each], { query: each.query, quiet }, context);
  else await restoreSnapshots(planned, { query: { node: flags.node, replace: true }, quiet }, context);
  await waitForRestoredTasks(
    planned.map(({ name, query }) => query.as ?? name),
    context,
  );
}
