// The node's side of the backup and restore of project paths that no volume backup includes. The snapshot is one tar
// archive after another.

import { formatBytes, messageOf, SwarmError } from "../../base/index.ts";
import { isDirectoryPath, isWithin } from "../../model/index.ts";
import type { Bytes, CheckoutFiles, PathSurvey, Step, StepResult } from "../volumes/transfer/files.ts";

/** @limit Backups: size of a project's path without a home node; a larger one is listed as not backed up */
export const pathBytesMax = 2 * 1024 ** 3;
/** @limit Backups: entries in a project's path without a home node */
export const pathEntriesMax = 200_000;
/** File systems inside one project's path that `backup ls` names; it counts the others. */
const foreignShownMax = 10;
/** An archive without members. restic refuses an empty stream. */
const emptyArchive = new Uint8Array(1024);

/** The result has no snapshot if a required path has lost its files. `leftPaths` then names such paths. */
export async function savePaths(
  step: Step,
  files: CheckoutFiles | undefined,
  save: (archives: Bytes) => Promise<StepResult["saved"]>,
): Promise<StepResult> {
  // `apart`: the directories with backups of their own, which are skipped. `required`: the paths that must have files.
  const { names, apart, required } = pathsOf(step);
  const packed = new Map<string, PathSurvey>();
  const donePaths: string[] = [];
  const leftPaths: Record<string, string> = {};
  // `packed` gets an archive each, `donePaths` also has the paths inside those, and `leftPaths` says why a path is left
  // out. `emptied` has the required paths without files, which cancel the backup.
  const emptied: Record<string, string> = {};
  for (const path of names) {
    const survey = await files?.survey(path, apart, step.signal).catch(messageOf);
    if (typeof survey !== "object") leftPaths[path] = survey ?? "its node cannot access the directory";
    else if (survey.content === "too much")
      leftPaths[path] = `it has more than ${pathEntriesMax} files or ${formatBytes(pathBytesMax)}`;
    else if (survey.content === "files") {
      donePaths.push(path);
      if (![...packed].some(([outer, each]) => covers(outer, each, path, survey))) packed.set(path, survey);
    } else if (required.includes(path)) emptied[path] = "";
    if (typeof survey === "object" && survey.content !== "too much")
      Object.assign(leftPaths, foreignReasons(path, survey, names));
  }
  if (Object.keys(emptied).length > 0) return { leftPaths: emptied };
  async function* archives(): Bytes {
    for (const [path, survey] of packed) yield* files?.pack(path, survey, step.signal) ?? [];
    yield emptyArchive;
  }
  return { saved: await save(archives()), donePaths, leftPaths };
}

/** Why the archive of a path lacks the file systems inside it. One that is a mounted path has its own archive. */
function foreignReasons(path: string, { foreign }: PathSurvey, names: readonly string[]): Record<string, string> {
  const all = foreign.flatMap(({ name, isEmpty }) => (isEmpty ? [] : `${path}/${name}`));
  const left = all.filter((each) => !names.includes(each)).sort();
  const reasons = left.slice(0, foreignShownMax).map((each, at) => {
    const more = at === foreignShownMax - 1 ? left.length - foreignShownMax : 0;
    const subject =
      more > 0 ? `it and ${more} more directories are on other file systems` : "it is on another file system";
    return [each, `${subject} than ${path}: give it a bind mount of its own`];
  });
  return Object.fromEntries(reasons);
}

/**
 * Fills the snapshot's paths that have no files. `leftPaths` names the others. Only the snapshot knows what it holds:
 * the leader names the paths of today, which may lie inside those of the snapshot.
 */
export async function restorePaths(
  step: Step,
  files: CheckoutFiles | undefined,
  read: () => Bytes,
): Promise<StepResult> {
  if (files === undefined) throw new SwarmError("Unimplemented", "it cannot access the directories of its host");
  const { signal } = step;
  // `excluded`: the directories that another restore brings back.
  const { names, apart, excluded } = pathsOf(step);
  const roots = (await files.roots(read(), signal)).filter(isDirectoryPath);
  const isWanted = (path: string) => !excluded.some((each) => isWithin(path, each));
  const held = [...new Set([...roots, ...names.filter((path) => roots.some((root) => isWithin(path, root)))])];
  const donePaths: string[] = [];
  const leftPaths: Record<string, string> = {};
  for (const path of outerFirst(held.filter(isWanted))) {
    const { content, skipped, foreign } = await files.survey(path, apart, signal);
    // A path with files is left alone, and is reported unless this restore has just filled it through a parent.
    if (content !== "none") {
      if (!donePaths.some((outer) => isWithin(path, outer))) leftPaths[path] = "";
      continue;
    }
    // Old files must not join the live data of a directory that has got a home or a disk since the snapshot.
    const spared = excluded.filter((each) => isWithin(each, path));
    for (const name of skipped) {
      const inner = `${path}/${name}`;
      const isUnreadable = foreign.some((each) => each.name === name && each.isUnreadable);
      if (isUnreadable || (await files.survey(inner, [], signal)).content !== "none") spared.push(inner);
    }
    const kept = await files.unpack(path, spared, read(), step);
    if (kept) donePaths.push(path);
    for (const each of kept?.filter(isWanted) ?? []) leftPaths[each] = "";
  }
  return { donePaths, leftPaths };
}

/**
 * Whether the archive of `outer` includes `path`: no symlink leads elsewhere, and no skipped directory is in between.
 */
function covers(outer: string, { realPath, skipped }: PathSurvey, path: string, inner: PathSurvey): boolean {
  const rest = path.slice(outer.length);
  return (
    isWithin(path, outer) && inner.realPath === realPath + rest && !skipped.some((name) => isWithin(rest, `/${name}`))
  );
}

function pathsOf({ order: { paths } }: Step) {
  if (!paths?.names.every(isDirectoryPath))
    throw new SwarmError("InvalidArgument", "the request specifies no valid paths");
  return { ...paths, names: outerFirst(paths.names) };
}

const outerFirst = (paths: readonly string[]): readonly string[] => paths.toSorted((a, b) => a.length - b.length);
