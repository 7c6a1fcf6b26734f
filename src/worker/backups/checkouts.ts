// Saves and restores the paths of a project that no home covers. The snapshot is one tar archive after another.

import { formatBytes, messageOf, SwarmError } from "../../base/index.js";
import { isFolderPath, isWithin } from "../../model/index.js";
import type { Bytes, CheckoutFiles, PathSurvey, Step, StepResult } from "../volumes/transfer/files.js";

/** @limit Backups: size of a project's path without a home node; a larger one is listed as not backed up */
export const pathBytesMax = 2 * 1024 ** 3;
/** @limit Backups: entries in a project's path without a home node */
export const pathEntriesMax = 200_000;
/** An archive without members. restic refuses an empty stream. */
const emptyArchive = new Uint8Array(1024);

/** The result has no snapshot if a required path has lost its files. `leftPaths` then names such paths. */
export async function savePaths(
  step: Step,
  files: CheckoutFiles | undefined,
  save: (archives: Bytes) => Promise<StepResult["saved"]>,
): Promise<StepResult> {
  const { names, apart, required } = pathsOf(step);
  const packed = new Map<string, PathSurvey>();
  const donePaths: string[] = [];
  const leftPaths: Record<string, string> = {};
  const emptied: Record<string, string> = {};
  for (const path of names) {
    const survey = await files?.survey(path, apart, step.signal).catch(messageOf);
    if (typeof survey !== "object") leftPaths[path] = survey ?? "its node cannot access the directory";
    else if (survey.content === "too much")
      leftPaths[path] = `it has more than ${pathEntriesMax} files or ${formatBytes(pathBytesMax, Math.round)}`;
    else if (survey.content === "files") {
      donePaths.push(path);
      if (![...packed].some(([outer, each]) => covers(outer, each, path, survey))) packed.set(path, survey);
    } else if (required.includes(path)) emptied[path] = "";
  }
  if (Object.keys(emptied).length > 0) return { leftPaths: emptied };
  async function* archives(): Bytes {
    for (const [path, survey] of packed) yield* files?.pack(path, survey, step.signal) ?? [];
    yield emptyArchive;
  }
  return { saved: await save(archives()), donePaths, leftPaths };
}

/** Fills the paths that have no files. `leftPaths` names the others. */
export async function restorePaths(
  step: Step,
  files: CheckoutFiles | undefined,
  read: () => Bytes,
): Promise<StepResult> {
  if (files === undefined) throw new SwarmError("Unimplemented", "it cannot access the directories of its host");
  const { names, apart } = pathsOf(step);
  const donePaths: string[] = [];
  const leftPaths: Record<string, string> = {};
  for (const path of names) {
    if ((await files.survey(path, apart, step.signal)).content === "none") {
      if (await files.unpack(path, read(), step)) donePaths.push(path);
    } else if (!donePaths.some((outer) => isWithin(path, outer))) leftPaths[path] = "";
  }
  return { donePaths, leftPaths };
}

function covers(outer: string, { realPath, skipped }: PathSurvey, path: string, inner: PathSurvey): boolean {
  const rest = path.slice(outer.length);
  return (
    isWithin(path, outer) && inner.realPath === realPath + rest && !skipped.some((name) => isWithin(rest, `/${name}`))
  );
}

/** A parent comes before its children. */
function pathsOf({ order: { paths } }: Step) {
  if (!paths?.names.every(isFolderPath))
    throw new SwarmError("InvalidArgument", "the request specifies no valid paths");
  return { ...paths, names: paths.names.toSorted((a, b) => a.length - b.length) };
}
