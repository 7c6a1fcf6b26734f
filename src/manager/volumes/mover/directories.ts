// The extra checks for moving a bind-mounted directory instead of a volume. A directory keeps its path, which belongs
// to the host and not to Skep, so it moves only on request and never replaces other files. Pure.

import { shellQuote } from "../../../base/index.ts";
import type { VolumeCopy } from "../../../gen/skep/v1/copies.ts";
import type { Volume } from "../../../gen/skep/v1/volume.ts";
import {
  isBindDirectory,
  isBlankDirectory,
  isDirectoryPath,
  isWithin,
  withPlainSlashes,
} from "../../../model/index.ts";
import { nodeNameById, type View } from "../../../store/index.ts";
import type { Group } from "./group.ts";

export function directoriesOf({ volumes }: Pick<Group, "volumes">): readonly Volume[] {
  return volumes.filter(({ id }) => isBindDirectory(id));
}

/** Leaves out the directories that are copied as a part of another one. */
export function outermost(volumes: readonly Volume[]): readonly Volume[] {
  // Two spellings of one path, such as `/a` and `/a/`, contain each other. The one that sorts first stays.
  const covers = (outer: string, inner: string) => isWithin(inner, outer) && (!isWithin(outer, inner) || outer < inner);
  return volumes.filter(({ id }) => !volumes.some((other) => covers(other.id, id)));
}

/**
 * Why the *group*, the data that moves together, stays on its node (`home`) unless a user asks for its move. Programs
 * on the host may use its directories.
 */
export function consentBlocker(view: View, group: Pick<Group, "home" | "volumes">): string | undefined {
  const [first] = directoriesOf(group);
  if (first === undefined || view.table("node").get(group.home)?.spec?.movesDirectories) return undefined;
  const path = first.id;
  const node = nodeNameById(view, group.home);
  return `programs on the host may use ${path}, so it moves only with 'skep node update --availability drain --move-directories ${node}' or 'skep volume move ${shellQuote(path)} NODE'`;
}

/** Why no node can send or receive the group's directories. */
export function oddPathBlocker(group: Pick<Group, "volumes">): string | undefined {
  const odd = directoriesOf(group).find(({ id }) => !isDirectoryPath(id));
  return odd && `the path ${odd.id} is too long, or is not normalized`;
}

/** `mounted`: what the home has at each path that the group mounts. */
export function sourceDirectoryBlocker(own: VolumeCopy, mounted: readonly VolumeCopy[]): string | undefined {
  if (own.submount) return mountPointText(own);
  // A symlink is involved if one path lies inside the other only as written, or only once both are resolved.
  const alias = mounted.find(
    (other) => isWithin(other.name, own.name) !== isWithin(realPathOf(other), realPathOf(own)),
  );
  return (
    alias &&
    `${alias.name} and ${own.name} are connected by a symlink, which would lead to other files on another node: mount their real paths`
  );
}

/** `found`: what the target has at the directory's path. */
export function targetDirectoryBlocker(row: Volume, nodeId: string, found: VolumeCopy | undefined): string | undefined {
  if (found === undefined) return undefined;
  if (found.submount) return mountPointText(found);
  const isOldCopy = row.oldCopies.some((each) => each.nodeId === nodeId && !each.isSetAside);
  // The move may replace an empty directory, unchanged project files (`laid`), or a copy that an earlier move left.
  if (!found.isFile && (isBlankDirectory(found) || found.laid?.isUnchanged || isOldCopy)) return undefined;
  return `it already has files at ${row.id}: rename them there first`;
}

function mountPointText({ name, submount }: VolumeCopy): string {
  return `the directory ${name} cannot be renamed, because ${submount} is a mount point`;
}

function realPathOf({ name, realPath }: VolumeCopy): string {
  return realPath ?? withPlainSlashes(name);
}
