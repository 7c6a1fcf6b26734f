// Lets the backup commands take a project's name and a release's number.

import type { BackupList, SnapshotList } from "../../../docker/index.ts";
import { isVolumeName } from "../../../model/index.ts";
import type { Client, Query } from "../../client.ts";
import type { CommandContext } from "../../command.ts";
import { CliError } from "../../errors.ts";
import { uint } from "../../flags/basic.ts";
import { snapshotQuery } from "./snapshot-flags.ts";
import { askTarget, backupPath } from "./target-request.ts";

export const releaseFlag = uint("Use the restore point of this release, see 'skep stack history'");

export interface ChoiceFlags {
  readonly at?: string | undefined;
  readonly snapshot?: string | undefined;
  readonly release?: number | undefined;
}

/** The backups of the project with this name. Undefined: there are none, or a volume has the name. */
export async function backupsOfProject(name: string, client: Client): Promise<readonly string[] | undefined> {
  if (!isVolumeName(name)) return undefined;
  const { Backups } = await client.get<BackupList>("/skep/v1/backups", { query: { names: name } });
  const names = Backups.flatMap(({ Name, Stack }) => (Stack === name ? Name : []));
  return names.length === 0 || Backups.some(({ Name }) => Name === name) ? undefined : names;
}

export function listSnapshots(volume: string, context: CommandContext): Promise<SnapshotList> {
  return askTarget<SnapshotList>({ method: "GET", path: backupPath(volume, "snapshots"), quiet: true }, context);
}

/** The query for the snapshot that the flags choose. */
export async function choiceOf(
  volume: string,
  { release, ...flags }: ChoiceFlags,
  context: CommandContext,
): Promise<Query> {
  if (release === undefined) return snapshotQuery(flags, context.io.now());
  if ((flags.at ?? flags.snapshot) !== undefined)
    throw new CliError("--release cannot be used with --at or --snapshot");
  const point = (await listSnapshots(volume, context)).Snapshots.find(({ Releases }) => Releases?.includes(release));
  if (point) return { snapshot: point.ID };
  throw new CliError(
    `release ${release} has no restore point of ${volume} in the backup target, or is still uploading it: see 'skep stack history'`,
  );
}
