// Tracks which version of a project's uploaded files each writable bind mount should have. A deploy's version is
// pending until its release converges, and then becomes current for all tasks that mount the path. Pure.

import type { DeployedFiles, Project } from "../../../gen/skep/v1/projects.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { preStartOfLabel } from "../../../model/index.ts";
import { syncedFilesOf } from "../../../store/index.ts";

/** Pending versions kept for each path. The tasks of a failed deploy before those get the last good version. */
const pendingPerPathMax = 4;
/**
 * Twice `projectPathsMax`, so each path has space for its current version and its newest. A deploy with more paths
 * warns.
 * @limit Stacks: versions of synced directories that a project's record holds; those of older failed deploys are dropped first
 */
const filesMax = 2_000;

/**
 * Adds a deploy's versions, by path, as pending: its new tasks use them, and the old tasks only once it has converged.
 */
export function withSentFiles(project: Project, sent: ReadonlyMap<string, string>, nowMs: number): Project {
  const order = nextOrder(project, nowMs);
  const byPath = Map.groupBy(project.files, ({ path }) => path);
  for (const [path, version] of sent) {
    const known = byPath.get(path) ?? [];
    if (known.at(-1)?.version === version) continue;
    const pending = known.filter((each) => each.isPending && each.version !== version).slice(1 - pendingPerPathMax);
    byPath.set(path, [
      ...known.filter((each) => !each.isPending),
      ...pending,
      { path, version, order, isPending: true },
    ]);
  }
  return { ...project, files: withinLimit([...byPath.values()].flat()) };
}

/** All tasks get these versions now. A path without a version has no deployed files any more. */
export function withCurrentFiles(
  project: Project,
  current: ReadonlyMap<string, string | undefined>,
  nowMs: number,
): Project {
  const order = nextOrder(project, nowMs);
  const newest = new Map(project.files.map((each) => [each.path, each]));
  const changed = new Map(
    [...current].filter(([path, version]) => newest.get(path)?.isPending || newest.get(path)?.version !== version),
  );
  const added = [...changed].flatMap(([path, version]) => (version ? { path, version, order, isPending: false } : []));
  return { ...project, files: withinLimit([...project.files.filter(({ path }) => !changed.has(path)), ...added]) };
}

/** pending → current, once the stack works with these specs. A `pre_start` step has its files only while it runs. */
export function withSettledFiles(project: Project, specs: readonly ServiceSpec[]): Project {
  const mounted = specs
    .filter(({ annotations }) => annotations?.labels[preStartOfLabel] === undefined)
    .flatMap((spec) => [...syncedFilesOf(spec)]);
  const versionsAt = Map.groupBy(mounted, ([path]) => path);
  // A current version stays while any service mounts its path, and a pending one only if a service has that version.
  const isLive = ({ path, version, isPending }: DeployedFiles): boolean =>
    versionsAt.get(path)?.some(([, each]) => !isPending || each === version) ?? false;
  const newest = new Map(project.files.filter(isLive).map((each) => [each.path, { ...each, isPending: false }]));
  return { ...project, files: [...newest.values()] };
}

/** First drops the pending versions that a later deploy has replaced, the oldest first. */
function withinLimit(files: readonly DeployedFiles[]): readonly DeployedFiles[] {
  if (files.length <= filesMax) return files;
  const newest = new Map(files.map((each) => [each.path, each]));
  const replaced = files.filter((each) => each.isPending && newest.get(each.path) !== each);
  const dropped = new Set(replaced.sort((a, b) => a.order - b.order).slice(0, files.length - filesMax));
  return files.filter((each) => !dropped.has(each)).slice(-filesMax);
}

/** Higher than every earlier order, even if the clock has gone back. */
function nextOrder({ files }: Project, nowMs: number): number {
  return files.reduce((most, { order }) => Math.max(most, order + 1), Math.floor(nowMs));
}
