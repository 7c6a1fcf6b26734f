// Interprets a node's report about a volume. For the volume's home node, it decides whether the data is present,
// missing, or replaced by another volume of the same name. For another node, it decides whether an old copy has writes
// that the home lacks. Pure: verifier.ts asks the nodes.

import { listSome, millis, wallTime } from "../../base/index.ts";
import type { VolumeCopy } from "../../gen/skep/v1/copies.ts";
import { NodeState, type Service, TaskState } from "../../gen/skep/v1/objects.ts";
import { type HomeCopy, HomeCopyState, type Volume } from "../../gen/skep/v1/volume.ts";
import {
  copiesOf,
  copyTransitions,
  dataName,
  examinedSinceMs,
  isBindDirectory,
  isBlankDirectory,
  isCopyLost,
  isDataSource,
  isWanted,
  localDataOf,
  mayStartEmpty,
  nodesToExamine,
  optionalCopy,
  stateOf,
  withSuspects,
} from "../../model/index.ts";
import { boundVolumesOf, nameKey, nodeNameById, possibleUsersOf, specOf, type View } from "../../store/index.ts";
import type { RowUpdate } from "./record.ts";
import { isNewerNamesake } from "./rejoin.ts";

const namesMax = 5;

export interface HomeAnswer {
  /** Undefined: the home has nothing of that name. */
  readonly copy: VolumeCopy | undefined;
  /** A user removed the row's volume through Skep. */
  readonly isRemoved: boolean;
  /** A task has had a container on it since the row was written. */
  readonly wasUsed: boolean;
}

/**
 * The state to record for the home's copy. `isNamed`: a service's spec mounts the data. OPTIONAL means that a task may
 * start without it. Undefined: it is too early to tell.
 */
export function verifiedCopy(view: View, row: Volume, answer: HomeAnswer, isNamed: boolean): HomeCopy | undefined {
  const { copy, isRemoved, wasUsed } = answer;
  // A *mark* is an ID that tells a volume from a later one with the same name.
  const known = row.copy?.mark ?? "";
  // The files are still in anonymous volumes, and only the service's next task moves them into this one.
  const awaitsFiles = !!row.keptAt?.from.length;
  // The data may be absent if a user has removed it, or if no task has used it yet. So may a directory for sockets,
  // such as /run/php, which is gone after each reboot.
  const mayBeAbsent =
    isRemoved || !isDataSource(row.id) || (mayStartEmpty(row) && !(wasUsed && isNamed && !awaitsFiles));
  // A row from an older Skep version has no state. If no service mounts its data, a missing copy is no loss.
  const isOldOrphan = row.copy === undefined && !isNamed;
  if (copy === undefined) {
    if (mayBeAbsent || isOldOrphan) return { ...optionalCopy, isAbsent: true };
    return row.copy === undefined && isAboutToCreate(view, row)
      ? undefined
      : { state: HomeCopyState.MISSING, mark: known };
  }
  if (!mayBeAbsent && isAnotherCopy(row, copy)) return { state: HomeCopyState.REPLACED, mark: known };
  return {
    state: isNamed ? HomeCopyState.PRESENT : HomeCopyState.OPTIONAL,
    mark: copy.mark ?? (mayBeAbsent ? "" : known),
    ...(row.copy?.diskStamp !== undefined && { diskStamp: row.copy.diskStamp }),
  };
}

/** Whether the home has another copy than the row knows. */
function isAnotherCopy(row: Volume, copy: VolumeCopy): boolean {
  // A directory that has content was mounted or put back, and a move into a pool changes a directory's mark. So neither
  // counts as another copy. Without marks to compare, any copy that follows a loss is a new one.
  if (isBindDirectory(row.id) && (copy.pool || !isBlankDirectory(copy))) return false;
  return row.copy?.mark && copy.mark !== undefined ? copy.mark !== row.copy.mark : isCopyLost(row);
}

/** A task that an earlier release placed may still pull its image. */
function isAboutToCreate(view: View, row: Volume): boolean {
  return [...view.table("task").by("node", row.home)].some(
    (task) =>
      isWanted(task) &&
      stateOf(task) >= TaskState.ASSIGNED &&
      stateOf(task) < TaskState.READY &&
      boundVolumesOf(view, task).some(({ id }) => id === row.id),
  );
}

/** Whether a service names the row's data, also for a slot that it has no task in. */
export function isNamedByService(view: View, row: Volume): boolean {
  const names = (service: Service): boolean =>
    localDataOf(specOf(view, service), service.id, Math.max(1, row.slot)).some(({ id }) => id === row.id);
  return (
    [...view.table("service").by("name", nameKey(row.service))].some(names) || possibleUsersOf(view, row.id).some(names)
  );
}

/** Whether the data is out of reach, so that a user may want an older copy. */
export function isOutOfReach(view: View, row: Volume): boolean {
  const state = view.table("node").get(row.home)?.status?.state ?? NodeState.DOWN;
  return row.home !== "" && (state === NodeState.DOWN || isCopyLost(row));
}

/** The row after the measurement of another node's copy. `nowMs` is the leader's wall time. */
export function withOlderCopy(
  view: View,
  row: Volume,
  nodeId: string,
  copy: VolumeCopy | undefined,
  nowMs: number,
): RowUpdate {
  const usage = copy?.usage;
  // The time of the last write. `idleMs`, the time since then, is right even if the node's clock is wrong.
  const writtenMs = usage?.idleMs === undefined ? usage?.lastWrite && millis(usage.lastWrite) : nowMs - usage.idleMs;
  const at = writtenMs === undefined ? undefined : wallTime(writtenMs);
  const nodes = view.table("node");
  const dated = isOutOfReach(view, row)
    ? copyTransitions.copyExamined(row, nodes, { of: "lastWrite", nodeId, at })
    : withSuspects(row, nodes);
  // The home lacks whatever this node wrote after `sinceMs`. Undefined: this copy does not have to be examined.
  const sinceMs = examinedSinceMs(dated, nodeId);
  if (sinceMs === undefined) return { row: dated };
  const examined = (isDiverged: boolean): Volume =>
    copyTransitions.copyExamined(dated, nodes, { of: "writes", nodeId, isDiverged });
  if (copy === undefined) return { row: examined(false) };
  // The node may be the home's own host after a rejoin, which could not become the home with a stale copy.
  const node = nodes.get(nodeId);
  if (node && isNewerNamesake(view, row, node)) return { row: dated };
  // A program may give a new file an old modification time. A deletion matters only if a backup has undone it.
  const times = [usage?.lastWrite, usage?.lastChange, sinceMs > 0 ? usage?.lastDirectoryChange : undefined];
  // These times are by the node's clock. Its offset from the leader's is the difference between the two write times.
  const skewMs = (writtenMs ?? 0) - millis(usage?.lastWrite);
  const changedMs = Math.max(...times.map((time) => millis(time))) + skewMs;
  const isNewer = changedMs > sinceMs;
  // A copy that could not be searched completely counts as having writes of its own.
  if (isNewer || usage === undefined || usage.isPartial)
    return { row: examined(true), warning: lossWarning(view, examined(true), isNewer && sinceMs > 0) };
  // A running container may still write, so its copy stays unexamined.
  return { row: copy.containers.some(({ isRunning }) => isRunning) ? dated : examined(false) };
}

/** The row after its home has responded. A move or a restore may have set an unexamined copy aside there. */
export function withHomeResponse(view: View, row: Volume): RowUpdate {
  const isInReach = !isOutOfReach(view, row);
  const next = copyTransitions.copyExamined(row, view.table("node"), { of: "home", isInReach });
  return { row: next, warning: nodesToExamine(row).includes(row.home) ? lossWarning(view, next, false) : undefined };
}

/** Names the copies with writes that a restore or `volume forget` has left behind. */
export function lossWarning(view: View, row: Volume, isCertain: boolean): string {
  const copies = copiesOf(row).filter(
    ({ nodeId, causes }) => causes.includes("loss") && view.table("node").get(nodeId),
  );
  const nodes = listSome([...new Set(copies.map(({ nodeId }) => nodeNameById(view, nodeId)))], namesMax);
  return `the old copy of ${dataName(row.id)} on ${nodes} ${isCertain ? "has" : "may have"} writes that the tasks do not see`;
}
