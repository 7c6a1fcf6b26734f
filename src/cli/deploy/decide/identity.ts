// Protects the data of a Compose project that is named after its directory, unless the user has named it. Pure.
//
// For example, `crm/docker` and `wiki/docker` are both called `docker`, so a deploy of the second is refused instead of
// getting the first one's data. A deploy is also refused if a renamed directory would make the project start empty.

import { escapeControls, listSome } from "../../../base/index.ts";
import { type StackSource } from "../../../docker/index.ts";
import type { KeptDirectory } from "../prepare/mounts/kept-directories.ts";
import type { ReadStack } from "../read/files.ts";
import { type Snapshot } from "./facts.ts";

/** `inherited`: the directories of an earlier checkout that the deploy would mount in place of its own. */
export function identityRefusal(
  file: ReadStack,
  { record, members }: Snapshot,
  inherited: readonly KeptDirectory[],
): string | undefined {
  const { name, source, isNamedAfterDirectory } = file;
  if (!isNamedAfterDirectory || source === undefined || record === undefined) return undefined;
  const isRunning = members.length > 0;
  // First case: the name was deployed from an unrelated directory, whose data this deploy would take over.
  const paths = inherited.map(({ From }) => From);
  if (paths.length > 0 && record.source && !isSameProject(record.source, source))
    return refusal(
      `the project ${name} was deployed from ${record.source.Directory}, and has its data in ${listSome(paths, 3)}. This directory may hold another project with the same name.`,
      `To deploy it as a separate project, choose a name with -p NAME. If it is the same project, pass -p ${name}.`,
    );
  // Second case: the name is new, but this directory was deployed under another name before it was renamed.
  const { Name, Directory } = (!isRunning && !record.source && record.FormerProject) || {};
  if (Name === undefined || Directory === source.Directory) return undefined;
  return refusal(
    `this directory was deployed as the project ${Name}, which has its data in ${Directory}. The project ${name} would start without that data.`,
    `To keep the data, set "name: ${Name}" in the Compose file. To start empty, pass -p ${name} once.`,
  );
}

function isSameProject(earlier: StackSource, source: StackSource): boolean {
  if (earlier.Directory === source.Directory) return true;
  if (earlier.DirectoryID !== "" && earlier.DirectoryID === source.DirectoryID) return true;
  return earlier.RepositoryIDs.some((id) => source.RepositoryIDs.includes(id));
}

const refusal = (problem: string, fix: string): string => `${escapeControls(problem)} Nothing was changed.\n${fix}`;
