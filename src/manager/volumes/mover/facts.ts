// Checks the preconditions of a volume's move. It asks the nodes about their free space, programs and mounted paths,
// and says why the source or a target cannot take part. The mover and the plans share it.

import type { VolumeCopy } from "../../../gen/skep/v1/copies.ts";
import { HomeCopyState } from "../../../gen/skep/v1/volume.ts";
import {
  copyReserveBytes,
  dataName,
  isBindDirectory,
  isDataSource,
  isWithin,
  type LocalData,
  localDataOf,
  megabytes,
  type NodeCopies,
  type NodeVolumes,
  singleFileRemedy,
  syncsFilesTo,
  syncsTreeOf,
} from "../../../model/index.ts";
import { mountedPathsOf, nodeNameById, type View } from "../../../store/index.ts";
import { directoriesOf, outermost, sourceDirectoryBlocker, targetDirectoryBlocker } from "./directories.ts";
import type { Group } from "./group.ts";
import { standbyOfAll } from "./standby.ts";

/** Timeout for a node to report whether it can take part in a move. */
const answerMs = 5_000;
/** A node measures for up to 10 s. */
const measureMs = 12_000;

/** By node. A node that did not respond rules nothing out, because each step of a move checks again. */
export type MoveFacts = ReadonlyMap<string, NodeCopies>;

export const noFacts: MoveFacts = new Map();

/**
 * Asks the nodes about these groups. A *group* is the volumes that must move together, and its *home* is the node that
 * has them. `nodeIds`: the targets. Absent: all nodes.
 */
export async function askForMoves(
  volumes: Pick<NodeVolumes, "list">,
  groups: readonly Group[],
  nodeIds?: readonly string[],
): Promise<MoveFacts> {
  const names = namesOf(groups);
  // A directory may be on another disk than the volumes, so its first pass checks the free space.
  const moved = names.filter((id) => !isBindDirectory(id));
  const homes = groups.map(({ home }) => home);
  const [all, measured] = await Promise.all([
    askForRoom(volumes, groups, nodeIds),
    volumes.list({ names: moved, nodeIds: homes, measure: true, marks: [], withinMs: measureMs }),
  ]);
  const facts = new Map(all);
  for (const { node, copies } of measured) {
    const known = facts.get(node.id);
    if (copies && known?.copies)
      facts.set(node.id, {
        ...known,
        copies: [...copies, ...known.copies.filter(({ name }) => isBindDirectory(name))],
      });
  }
  return facts;
}

/** The same without the size of the data, which takes a walk of all files. */
export async function askForRoom(
  volumes: Pick<NodeVolumes, "list">,
  groups: readonly Group[],
  targets: readonly string[] | undefined,
  options: { readonly asksPool?: boolean; readonly withinMs?: number } = {},
): Promise<MoveFacts> {
  const nodeIds = targets && [...groups.map(({ home }) => home), ...targets];
  const all = await volumes.list({ names: namesOf(groups), nodeIds, asksRoom: true, withinMs: answerMs, ...options });
  return new Map(all.map((answer) => [answer.node.id, answer]));
}

function namesOf(groups: readonly Group[]): readonly string[] {
  return [
    ...new Set(groups.flatMap((group) => [...group.volumes, ...mountedDirectoriesOf(group)].map(({ id }) => id))),
  ];
}

/** Why the home cannot send the group; undefined: nothing is known against it. */
export function sourceBlocker(view: View, group: Group, facts: MoveFacts): string | undefined {
  const { home, volumes } = group;
  const answer = facts.get(home);
  if (answer?.copies === undefined) return undefined;
  const name = nodeNameById(view, home);
  if (answer.copyObstacle) return `node ${name}: ${answer.copyObstacle}`;
  const mounted = [...directoriesOf(group), ...mountedDirectoriesOf(group)].flatMap(
    ({ id }) => copyOn(answer, id) ?? [],
  );
  for (const { id, copy: known } of outermost(volumes)) {
    const copy = copyOn(answer, id);
    if (copy === undefined && answer.keepsData) return `node ${name} has no ${dataName(id)}`;
    const reason = copy && isBindDirectory(id) && sourceDirectoryBlocker(copy, mounted);
    if (reason) return reason;
    if (copy && Object.keys(copy.options).length > 0)
      return `volume ${id} has driver options, and Skep copies only plain local volumes`;
    // A mark is a random identifier that tells a volume from a later one with the same name.
    if (known?.state === HomeCopyState.PRESENT && known.mark && copy?.mark !== undefined && copy.mark !== known.mark)
      return `${dataName(id)} was replaced on ${name} by a different one with the same name`;
  }
  return undefined;
}

/** Why the node cannot take the group; undefined: nothing is known against it. */
export function targetBlocker(view: View, group: Group, nodeId: string, facts: MoveFacts): string | undefined {
  const source = facts.get(group.home);
  const target = facts.get(nodeId);
  if (target?.copies === undefined) return undefined;
  if (target.copyObstacle) return target.copyObstacle;
  const directories = outermost(directoriesOf(group));
  const standby = standbyOfAll(view, group.volumes);
  for (const row of directories) {
    if (source?.copies && source.idMapping !== target.idMapping)
      return "its engine maps user ids differently (userns-remap)";
    // A former home may become the standby and the home again. Its old copy is in a pool, and is then set aside.
    if (standby?.volumes.includes(row.id) && copyOn(target, row.id)?.pool) continue;
    const reason = targetDirectoryBlocker(row, nodeId, copyOn(target, row.id));
    if (reason) return reason;
  }
  // The tasks' other bind mounts are not copied, so the target must have them already, or be able to make them.
  for (const { id, isOwn, isWritten } of mountedDirectoriesOf(group)) {
    const own = copyOn(source, id);
    const theirs = copyOn(target, id);
    if (own === undefined || directories.some((row) => isWithin(id, row.id))) continue;
    // If the tasks read this path out of a directory that stays on the home, the target needs files of its own there.
    const isInTree = group.users.some(({ readParents }) => readParents?.some((parent) => isWithin(id, parent)));
    if (isInTree && theirs?.isEmpty !== false) return `it has no copy of the files in ${id}`;
    const isSynced = group.users.some(({ spec }) => syncsFilesTo(spec, id));
    // `laid` describes the project files that a deploy has synced there. The target gets them from the managers, if
    // they are unmodified.
    if ((own.laid?.isUnchanged || own.laid?.isUnchangedApart) && isSynced) continue;
    if (own.laid?.isUnchanged && group.users.some(({ spec }) => syncsTreeOf(spec, id))) continue;
    // The node has created this parent only to hold the mounts, and the target will do the same.
    if (own.laid && !isSynced && !isWritten && directories.some((row) => isWithin(row.id, id))) continue;
    // Every mount of the path lets the engine create it, which loses nothing if it is empty on the home too.
    const isCreated = mountedDirectoriesOf(group).every((each) => each.id !== id || each.directory !== undefined);
    if (theirs === undefined && !(isCreated && own.isEmpty))
      return `it does not have the bind mount source ${id}${remedyFor(view, id)}`;
    if (theirs?.isEmpty && !own.isEmpty && isOwn && isWritten) return `its bind mount source ${id} is empty`;
  }
  const used = group.volumes.find(({ id }) => copyOn(target, id)?.containers.some(({ isRunning }) => isRunning));
  if (used) return `a container is using its older copy of ${used.id}`;
  const inStandby = standby?.nodeId === nodeId ? standby.volumes : [];
  const copied = group.volumes.filter(({ id }) => !inStandby.includes(id));
  const bytes = copied.reduce((sum, { id }) => sum + (copyOn(source, id)?.usage?.diskBytes ?? 0), copyReserveBytes);
  const { freeBytes = bytes } = target;
  return freeBytes < bytes ? `the data needs ${megabytes(bytes)}, and it has ${megabytes(freeBytes)} free` : undefined;
}

function remedyFor(view: View, id: string): string {
  const { role, writers = [] } = mountedPathsOf(view).find(({ path }) => path === id) ?? {};
  if (role === "data") return ", which is data: copy it there, or name it in 'skep volume move'";
  if (role !== "project file") return "";
  return writers.length > 0
    ? `, which tasks may write: copy it there while they are stopped, or ${singleFileRemedy}`
    : ", a project file: copy it there, or deploy with --send-untracked to send it";
}

function mountedDirectoriesOf({ users }: Group): readonly LocalData[] {
  return users
    .flatMap(({ service, spec, slot }) => (slot === 0 ? [] : localDataOf(spec, service.id, slot)))
    .filter(({ id }) => isBindDirectory(id) && isDataSource(id));
}

function copyOn(answer: NodeCopies | undefined, name: string): VolumeCopy | undefined {
  return answer?.copies?.find((copy) => copy.name === name);
}
