// Derives the state of each copy from a volume's list of copies. docs/internals/homes.md explains the states. Pure.
//
// One record can stand for several copies (list.ts). Where it cannot tell which of them has a write, all of them count as
// diverged: a copy that is kept in vain costs disk space, and one that is deleted in error costs data.

import { millis } from "../../../base/index.ts";
import { type CopyRecord, CopyRole, type Volume } from "../../../gen/skep/v1/volume.ts";
import {
  type CopyList,
  copyListOf,
  namedRecordOn,
  namedRecordsOf,
  nodesWhere,
  nodesWithRole,
  setAsideRecordsOf,
} from "./list.ts";

export interface Copy {
  readonly nodeId: string;
  /**
   * The volume's name, or that of a *set-aside* copy, which Skep has renamed to get it out of the way. Undefined: all
   * of the node's set-aside copies, whose names are unknown.
   */
  readonly name: string | undefined;
  /**
   * `home`: the current data, which tasks use. `superseded`: it has no write that the home lacks. `diverged`: it has
   * such writes. `unexamined`: it has yet to be checked for them.
   */
  readonly state: "home" | "superseded" | "diverged" | "unexamined";
  /** Why it has diverged. A copy that must be examined again keeps its causes. */
  readonly causes: readonly Cause[];
}

/**
 * - `replica`: tasks have written it while it was not the home's copy.
 * - `failover`: the tasks have started elsewhere without it.
 * - `loss`: it has writes that a restore or `volume forget` has left behind, or was set aside after a failover.
 * - `warning`: the row has a warning, which may be about any copy. Earlier versions record a failover only in this way.
 */
export type Cause = "replica" | "failover" | "loss" | "warning";

/** The copies that the row lists, also on nodes that have left the swarm. It lists no superseded set-aside copy. */
export function copiesOf(row: Volume): readonly Copy[] {
  const list = copyListOf(row);
  const warned = warningCauses(list, row);
  const named = namedRecordsOf(list).flatMap((record) => namedCopyOf(record, row.id, warned) ?? []);
  const unlisted = namedRecordsOf(list).flatMap((record) => unlistedCopyOf(record) ?? []);
  const setAside = setAsideRecordsOf(list).map((record) =>
    copyWith(record.nodeId, record.setAsideName, causesOfWrites(record), false),
  );
  return [...named, ...unlisted, ...setAside];
}

function namedCopyOf(record: CopyRecord, name: string, warned: readonly Cause[]): Copy | undefined {
  const { nodeId, role, failover, examination, isUnasked } = record;
  if (role === CopyRole.HOME) return { nodeId, name, state: "home", causes: [] };
  const isUnexamined = examination !== undefined || isUnasked;
  // The record is only about set-aside copies, so the node has none under the volume's name.
  if (role !== CopyRole.STALE && !isUnexamined && !failover) return undefined;
  const causes = role === CopyRole.STALE ? [...causesOfWrites(record), ...warned] : [];
  return copyWith(nodeId, name, failover ? [...causes, "failover"] : causes, isUnexamined);
}

/**
 * Stands for a node's set-aside copies whose names are unknown. They must exist if the node has writes of its own but
 * no stale copy under the volume's name, or if it is the home and still has something to examine.
 */
function unlistedCopyOf(record: CopyRecord): Copy | undefined {
  const { nodeId, role, examination } = record;
  const causes = causesOfWrites(record);
  const exists =
    role !== CopyRole.STALE && (causes.length > 0 || (role === CopyRole.HOME && examination !== undefined));
  return exists ? copyWith(nodeId, undefined, causes, examination !== undefined) : undefined;
}

/** The copy that a node has under the volume's name. Undefined: the row knows of none. */
export function namedCopyOn(row: Volume, nodeId: string): Copy | undefined {
  return copiesOf(row).find((copy) => copy.nodeId === nodeId && copy.name === row.id);
}

/**
 * The state of a set-aside copy that a node has reported. It includes the state of the node's copy under the volume's
 * name, because a transfer renames that copy before the row learns of it, and may be interrupted in between.
 */
export function setAsideCopyOn(row: Volume, nodeId: string, name: string | undefined): Copy {
  const sources = copiesOf(row).filter((copy) =>
    copy.name === undefined || copy.name === row.id ? copy.nodeId === nodeId : copy.name === name,
  );
  const causes = new Set([...sources.flatMap((copy) => copy.causes), ...warningCauses(copyListOf(row), row)]);
  const isUnexamined = sources.some(({ state }) => state === "unexamined");
  return copyWith(nodeId, name, [...causes], isUnexamined);
}

/** The nodes that may have the last copy of a write, apart from the home's own copy. */
export function nodesToProtect(row: Volume): readonly string[] {
  const isKept = ({ nodeId, state }: Copy): boolean =>
    (state === "home" ? setAsideCopyOn(row, nodeId, undefined).state : state) !== "superseded";
  return [...new Set(copiesOf(row).flatMap((copy) => (isKept(copy) ? copy.nodeId : [])))];
}

/**
 * Whether only the row's warning protects its set-aside copies. Earlier versions store no more about a failover, even
 * after a move has set its copy aside, and a restore ends the warning.
 */
export function hasOnlyWarning(row: Volume): boolean {
  return row.warning !== undefined && isWarningUnexplained(copyListOf(row), row.warning);
}

/** Whether there is a warning, and no record says which copy it is about. */
export function isWarningUnexplained(copies: CopyList, warning: object | undefined): boolean {
  const isExplained = copies.some(({ hasLostWrites, failover, warnedAt }) => (hasLostWrites && !warnedAt) || failover);
  return warning !== undefined && !isExplained;
}

/** Whether any stale or set-aside copy may be the one that a warning is about. */
export function isWarned(copies: CopyList, warning: object | undefined): boolean {
  return warning !== undefined || namedRecordsOf(copies).some(({ hasLostWrites }) => hasLostWrites);
}

export function hasAnyLostWrites(copies: CopyList): boolean {
  return copies.some(({ hasLostWrites }) => hasLostWrites);
}

/** The nodes that are asked for writes which a restore or `volume forget` has left behind. */
export function nodesToExamine({ copies }: Volume): readonly string[] {
  return nodesWhere(copies, ({ examination }) => examination);
}

/** The nodes other than the home that have a copy under the volume's name, in the order of their discovery. */
export function staleNodesOf({ copies }: Volume): readonly string[] {
  return nodesWithRole(copies, CopyRole.STALE);
}

/** The nodes that did not respond when the home was chosen. They are asked when they return. */
export function unaskedNodesOf({ copies }: Volume): readonly string[] {
  return nodesWhere(copies, ({ isUnasked }) => isUnasked);
}

/** The time after which the node's writes are missing on the home. Undefined: the node is not to be examined. */
export function examinedSinceMs(row: Volume, nodeId: string): number | undefined {
  const { examination } = namedRecordOn(copyListOf(row), nodeId);
  return examination && millis(examination.since);
}

function causesOfWrites({ hasReplicaWrites, hasLostWrites }: CopyRecord): readonly Cause[] {
  return [...(hasReplicaWrites ? (["replica"] as const) : []), ...(hasLostWrites ? (["loss"] as const) : [])];
}

function warningCauses(copies: CopyList, { warning }: Volume): readonly Cause[] {
  return isWarned(copies, warning) ? ["warning"] : [];
}

function copyWith(nodeId: string, name: string | undefined, causes: readonly Cause[], isUnexamined: boolean): Copy {
  const examined = causes.length > 0 ? "diverged" : "superseded";
  return { nodeId, name, state: isUnexamined ? "unexamined" : examined, causes };
}
