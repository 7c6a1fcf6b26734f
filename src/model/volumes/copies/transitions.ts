// The five ways in which the list of a volume's copies on the nodes changes. rows.ts applies them to its row. Pure.
// The *home* is the node whose copy the tasks use. A copy on another node is *stale*, and a renamed one is *set aside*.
// *Lost writes* are writes that the home lacks. To *examine* a copy is to ask its node whether it has any.
//
// Skep deletes the last copy of a write only when a user asks for that, so the list must not forget a write:
//
// T1. A node that has a replica's writes or lost writes keeps them through any change of the home, and any discovery.
//     Only `dismissed` and the removal of the files end them. When the node lists its set-aside copies, they pass to those.
// T2. A copy that is set aside keeps its state.
// T3. A copy that may have writes which the home lacks is examined before it counts as superseded.
//
// For example, a volume has its home on A, and a second replica has written a copy on B:
//
// 1. `copyFound`: B is stale, with a replica's writes.
// 2. `homeChanged` by a move to B: the transfer renames B's copy, and installs A's. B is the home, and A is stale.
//    B still has a replica's writes, which now stand for the renamed copy (T2).
// 3. `copyExamined`: B lists `data.skep-aside-1`. That copy gets a record, and takes the writes over from B's own.
// 4. `copyRemoved` for A: `volume prune` has deleted A's copy, whose writes the home has. It spares B's renamed copy.
// 5. `dismissed`: the user gives those writes up, so the next prune deletes that copy too.

import { invariant, millis, type WallTime, wallTime } from "../../../base/index.ts";
import { NodeState } from "../../../gen/skep/v1/objects.ts";
import { CopyRecord, CopyRole } from "../../../gen/skep/v1/volume.ts";
import {
  type CopyList,
  checked,
  homeOf,
  isNamed,
  namedRecordOn,
  namedRecordsOf,
  nodesWhere,
  nodesWithRole,
  patched,
  setAsideRecordsOf,
  withExaminations,
  withoutDuplicates,
} from "./list.ts";
import { hasAnyLostWrites, isWarned, isWarningUnexplained } from "./states.ts";
import { type KnownNodes, type Suspects, withSuspectsExamined } from "./suspects.ts";

/** What a transition needs to know besides the copies. */
export interface CopyContext {
  readonly nodes: KnownNodes;
  readonly isDirectory: boolean;
  /** Present: the row warns that a task has started, or may have started, without the data. */
  readonly warning: { readonly at: WallTime | undefined } | undefined;
  /** The home has reported that its copy is gone. */
  readonly isHomeCopyMissing: boolean;
  readonly suspects: Suspects;
  /** When the tasks went on without the node's writes, if that is known. */
  leftBehindAt(nodeId: string): WallTime | undefined;
}

/** `to`: the ID of the new home, or "" for none. */
export type HomeChange = { readonly to: string } & (
  | /** The data was found there, or is new. */ { readonly by: "choice" }
  /** A move has copied the data. `suffix`: the new name of a directory on its former home. */
  | { readonly by: "move"; readonly suffix?: string | undefined }
  /** A volume has taken the directory's place. The former home is listed first, so that `dismiss` can undo this. */
  | { readonly by: "conversion" }
  /** A task has started there without its data, and the row warns of that. */
  | { readonly by: "failover" }
  /** The home's host has a new node ID. */
  | { readonly by: "rejoin" }
  /** The node has another copy, which may lack the former home's writes after `since`. */
  | { readonly by: "takeover"; readonly since: WallTime | undefined }
  /** The data is restored or emptied. `restoredMs` is the time of the backup, or 0 if any write may be missing. */
  | { readonly by: "restore" | "forget"; readonly restoredMs: number; readonly isInstalled: boolean }
);

/** The new home's copy is the data from now on. What becomes of the former home's copy depends on the reason. */
export function homeChanged(copies: CopyList, context: CopyContext, change: HomeChange): CopyList {
  const { to } = change;
  const former = homeOf(copies);
  const isInstalled = change.by === "move" || ("isInstalled" in change && change.isInstalled);
  const prepared = isInstalled ? withCopySetAside(copies, context, to) : withCopyInUse(copies, to);
  const next = withFormerHomeSettled(copies, withHome(prepared, context, to), context, change);
  requireWritesKept(copies, next, (nodeId) => (change.by === "rejoin" && nodeId === former ? to : nodeId));
  return checked(next);
}

/** A transfer has renamed the node's copy. A failover describes only a named copy, so it turns into lost writes (T2). */
function withCopySetAside(copies: CopyList, { warning }: CopyContext, nodeId: string): CopyList {
  return patched(copies, [nodeId], ({ role, failover, hasLostWrites }) => {
    const isLeftBehind = failover !== undefined || (role === CopyRole.STALE && isWarned(copies, warning));
    return { failover: undefined, hasLostWrites: hasLostWrites || isLeftBehind };
  });
}

/** The tasks use the node's copy from now on, so they see its writes. */
function withCopyInUse(copies: CopyList, nodeId: string): CopyList {
  if (nodeId === homeOf(copies)) return copies;
  return patched(copies, [nodeId], { failover: undefined, examination: undefined });
}

function withHome(copies: CopyList, { nodes }: CopyContext, to: string): CopyList {
  const former = homeOf(copies);
  if (to === former) return copies;
  return withStale(
    patched(patched(copies, [former], { role: CopyRole.UNCONFIRMED }), [to], { role: CopyRole.HOME }),
    nodes,
    [former],
  );
}

/** `copies` has the new home already, and the former home's copy is stale there. */
function withFormerHomeSettled(before: CopyList, copies: CopyList, context: CopyContext, change: HomeChange): CopyList {
  const { warning, suspects } = context;
  const former = homeOf(before);
  switch (change.by) {
    case "choice":
    case "move":
      return copies;
    case "conversion":
      return patched(copies, [former], { role: CopyRole.STALE });
    case "failover":
      // Without a warning, a user has dismissed the failover while the task was starting.
      if (former === change.to || warning === undefined) return copies;
      return patched(copies, [former], { failover: { at: warning.at } });
    case "rejoin":
      return former === change.to ? copies : withNewNodeId(copies, former, change.to);
    case "takeover":
      return withExaminations(withSuspectsExamined(copies, suspects), [former], () => change.since);
    case "restore":
    case "forget":
      return withDataGivenUp(before, withSuspectsExamined(copies, suspects), context, change.restoredMs);
    default:
      return change satisfies never;
  }
}

/** Both IDs name one host, so the former ID has no copy of its own, and its set-aside copies belong to the new ID. */
function withNewNodeId(copies: CopyList, former: string, to: string): CopyList {
  const old = namedRecordOn(copies, former);
  const cleared = patched(copies, [former], {
    role: CopyRole.UNCONFIRMED,
    hasReplicaWrites: false,
    hasLostWrites: false,
  });
  const merged = patched(cleared, [to], (own) => ({
    hasReplicaWrites: own.hasReplicaWrites || old.hasReplicaWrites,
    hasLostWrites: own.hasLostWrites || old.hasLostWrites,
  }));
  return withoutDuplicates(
    merged.map((copy) => (!isNamed(copy) && copy.nodeId === former ? { ...copy, nodeId: to } : copy)),
  );
}

/**
 * Has the copies examined that may have writes which the new data lacks (T3). Their results replace the row's warning and
 * its failovers, unless some writes are known to be lost already.
 */
function withDataGivenUp(before: CopyList, copies: CopyList, context: CopyContext, restoredMs: number): CopyList {
  const { nodes, warning } = context;
  const former = homeOf(before);
  const home = homeOf(copies);
  const stale = nodesWithRole(before, CopyRole.STALE);
  const unasked = nodesWhere(before, ({ isUnasked }) => isUnasked);
  const isSilent = (id: string): boolean => nodes.get(id)?.status?.state !== NodeState.READY;
  const isWarningKept = hasAnyLostWrites(copies);
  const isWarningEnded = warning !== undefined && !isWarningKept;

  // The user has given up the former home's copy, and `forget` also the stale ones, but only those on Ready nodes.
  const doubtful = [
    ...[former].filter(isSilent),
    ...stale.filter((id) => isWarningEnded || restoredMs > 0 || isSilent(id)),
  ];
  const suspected = mayLoseWrites(before, context, home) ? doubtful : [];
  const toExamine = [...suspected, ...unasked].filter((id) => id !== home && nodes.get(id));
  const sinceOf = (id: string): WallTime => {
    // A backup from after a failover has none of the writes that the failover left behind.
    const leftAt = id === former ? undefined : context.leftBehindAt(id);
    const isMissingEntirely = unasked.includes(id) || (leftAt !== undefined && millis(leftAt) <= restoredMs);
    return wallTime(isMissingEntirely ? 0 : restoredMs);
  };

  // After a restore, `volume ls` still shows the copy on a former home that has left the swarm.
  const shown = home === "" ? [] : [...stale, ...unasked, former].filter((id) => id !== home);
  const failedOver = isWarningKept ? [] : nodesWhere(copies, ({ failover }) => failover);
  const settled = patched(patched(copies, failedOver, { failover: undefined }), unasked, { isUnasked: false });
  return withExaminations(patched(settled, shown, { role: CopyRole.STALE }), toExamine, sinceOf);
}

/** Whether a restore or `forget` that makes `to` the home may leave writes behind. One in place overwrites them on purpose. */
export function mayLoseWrites(copies: CopyList, { warning, isHomeCopyMissing }: CopyContext, to: string): boolean {
  const former = homeOf(copies);
  return warning !== undefined || (former !== "" && (former !== to || isHomeCopyMissing));
}

export type FoundCopy =
  /** The home has all its writes. `suffix`: a move puts a directory there, which gets this name unless the move succeeds. */
  | { readonly state: "superseded"; readonly suffix?: string | undefined }
  /** A replica writes it. */
  | { readonly state: "replica" }
  /** It has files that Skep has not copied to the home. A copy that the row lists keeps its state. */
  | { readonly state: "foreign" }
  /** The node may have a copy with any writes. */
  | { readonly state: "unexamined" };

/** These nodes have a copy under the volume's name. The home, and nodes that have left the swarm, are ignored. */
export function copyFound(
  copies: CopyList,
  context: CopyContext,
  nodeIds: readonly string[],
  found: FoundCopy,
): CopyList {
  const next = withFound(copies, context, otherNodesAmong(copies, context.nodes, nodeIds), found);
  requireWritesKept(copies, next, (nodeId) => nodeId);
  return checked(next);
}

function withFound(
  copies: CopyList,
  { nodes, warning }: CopyContext,
  ids: readonly string[],
  found: FoundCopy,
): CopyList {
  const listed = withStale(copies, nodes, ids);
  switch (found.state) {
    case "superseded":
      // A directory that a move is still filling is only a pending rename, which rows.ts stores.
      return found.suffix === undefined ? listed : copies;
    case "replica":
      return patched(listed, ids, { hasReplicaWrites: true });
    case "foreign": {
      // Nobody knows who wrote it. A warning suggests the task that it is about, and otherwise a replica is likely.
      const stale = nodesWithRole(copies, CopyRole.STALE);
      const added = ids.filter((id) => !stale.includes(id));
      return patched(listed, added, warning ? { failover: { at: warning.at } } : { hasReplicaWrites: true });
    }
    case "unexamined":
      return withExaminations(copies, ids, () => wallTime(0));
    default:
      return found satisfies never;
  }
}

export type Examination =
  /** All nodes were asked whether they have a copy, and these have not responded yet. */
  | { readonly of: "nodes"; readonly silent: readonly string[] }
  /** The home has responded. `isInReach`: it has the data, so nobody needs the dates of other copies. */
  | { readonly of: "home"; readonly isInReach: boolean }
  /** The date of a copy, while the home's is out of reach. Undefined: the copy has no files. */
  | { readonly of: "lastWrite"; readonly nodeId: string; readonly at: WallTime | undefined }
  /** Whether an unexamined copy has, or may have, writes that the home lacks. */
  | { readonly of: "writes"; readonly nodeId: string; readonly isDiverged: boolean }
  /** All set-aside copies of the node. */
  | { readonly of: "names"; readonly nodeId: string; readonly names: readonly string[] };

/** A node has responded. The suspects are added first, because the response may be from one of them. */
export function copyExamined(copies: CopyList, context: CopyContext, result: Examination): CopyList {
  const { nodes, suspects } = context;
  const all = withSuspectsExamined(copies, suspects);
  switch (result.of) {
    case "nodes":
      return checked(withUnasked(copies, result.silent));
    case "home":
      return checked(withHomeExamined(all, nodes));
    case "lastWrite":
      return checked(all);
    case "writes": {
      const ids = [result.nodeId];
      const done = patched(all, ids, { examination: undefined });
      return checked(result.isDiverged ? patched(withStale(done, nodes, ids), ids, { hasLostWrites: true }) : done);
    }
    case "names":
      return checked(withSetAsideNames(all, context, result.nodeId, result.names));
    default:
      return result satisfies never;
  }
}

function withUnasked(copies: CopyList, nodeIds: readonly string[]): CopyList {
  const earlier = nodesWhere(copies, ({ isUnasked }) => isUnasked);
  return patched(patched(copies, earlier, { isUnasked: false }), nodeIds, { isUnasked: true });
}

/**
 * Ends the examinations that cannot take place: on nodes that have left the swarm, and on the home. The home's older copy
 * was set aside, and cannot be measured under the volume's name, so it is assumed to have lost writes (T3).
 */
function withHomeExamined(copies: CopyList, nodes: KnownNodes): CopyList {
  const ended = nodesWhere(
    copies,
    ({ nodeId, role, examination }) => examination && (role === CopyRole.HOME || !nodes.get(nodeId)),
  );
  return patched(copies, ended, ({ role, hasLostWrites }) => ({
    examination: undefined,
    hasLostWrites: hasLostWrites || role === CopyRole.HOME,
  }));
}

/** Replaces what the list knows about the node's set-aside copies by a record for each one that has diverged. */
function withSetAsideNames(
  copies: CopyList,
  { warning, isDirectory }: CopyContext,
  nodeId: string,
  names: readonly string[],
): CopyList {
  const own = namedRecordOn(copies, nodeId);
  // While the node has a stale copy, the writes may be in that one, so its record keeps them.
  const passesWrites = own.role !== CopyRole.STALE && hasOwnWrites(own);
  const recordOf = (name: string): CopyRecord | readonly [] => {
    // A host that has joined again has the copies of its former node.
    const known = setAsideRecordsOf(copies).find((copy) => copy.setAsideName === name);
    if (known) return { ...known, nodeId };
    const record = CopyRecord.fromPartial({ nodeId, setAsideName: name });
    if (passesWrites) return { ...record, hasLostWrites: own.hasLostWrites, hasReplicaWrites: !own.hasLostWrites };
    return isWarningUnexplained(copies, warning) ? { ...record, hasLostWrites: true, warnedAt: warning?.at } : [];
  };
  // Nobody lists all set-aside directories, so a list without one does not show that it is gone.
  const kept = copies.filter(
    ({ nodeId: id, setAsideName }) =>
      isDirectory || setAsideName === undefined || id !== nodeId || names.includes(setAsideName),
  );
  const next = withoutDuplicates([...kept, ...names.flatMap(recordOf)]);
  return passesWrites ? patched(next, [nodeId], { hasReplicaWrites: false, hasLostWrites: false }) : next;
}

export interface Removal {
  readonly nodeId: string;
  /** Undefined: the copy under the volume's name. */
  readonly setAsideName: string | undefined;
  /** False: the node is known to have no set-aside copy left. */
  readonly mayHaveSetAside: boolean;
}

/** One copy is gone. The node keeps its writes while a set-aside copy may have them (T1). */
export function copyRemoved(copies: CopyList, context: CopyContext, removal: Removal): CopyList {
  const { nodeId, setAsideName, mayHaveSetAside } = removal;
  const current = withStale(copies, context.nodes, []);
  const left =
    setAsideName === undefined
      ? patched(current, [nodeId], { role: CopyRole.UNCONFIRMED, failover: undefined })
      : current.filter((copy) => copy.nodeId !== nodeId || copy.setAsideName !== setAsideName);
  const next = mayHaveSetAside ? left : withSetAsideNames(left, context, nodeId, []);
  // The unasked nodes could only have changed the choice of the home.
  const isHomeRemoved = setAsideName === undefined && nodeId === homeOf(copies);
  return checked(isHomeRemoved ? withUnasked(next, []) : next);
}

/**
 * A user has given up the writes that the tasks do not see. `written`: the nodes on which tasks still write, whose copies
 * stay diverged. Examinations go on, because the user cannot know what they will find.
 */
export function dismissed(copies: CopyList, written: readonly string[]): CopyList {
  const diverged = nodesWhere(copies, (copy) => hasOwnWrites(copy) || copy.failover);
  return checked(
    patched(namedRecordsOf(copies), diverged, ({ nodeId, role, hasReplicaWrites }) => ({
      hasReplicaWrites: hasReplicaWrites && role === CopyRole.STALE && written.includes(nodeId),
      hasLostWrites: false,
      failover: undefined,
    })),
  );
}

/** The nodes that can have a stale copy: members of the swarm, other than the home. */
export function otherNodesAmong(copies: CopyList, nodes: KnownNodes, nodeIds: readonly string[]): readonly string[] {
  const home = homeOf(copies);
  return nodeIds.filter((id) => id !== home && nodes.get(id));
}

/** Gives these nodes a stale copy, and takes it from those that have left the swarm. Their writes stay on record (T1). */
function withStale(copies: CopyList, nodes: KnownNodes, nodeIds: readonly string[]): CopyList {
  const removed = nodesWithRole(copies, CopyRole.STALE).filter((id) => !nodes.get(id));
  const current = patched(copies, removed, { role: CopyRole.UNCONFIRMED });
  return patched(current, otherNodesAmong(copies, nodes, nodeIds), { role: CopyRole.STALE });
}

function hasOwnWrites({ hasReplicaWrites, hasLostWrites }: CopyRecord): boolean {
  return hasReplicaWrites || hasLostWrites;
}

/** Asserts T1. `idAfter` gives the ID that a node has after the transition. */
function requireWritesKept(before: CopyList, after: CopyList, idAfter: (nodeId: string) => string): void {
  const kept = new Set(nodesWhere(after, hasOwnWrites));
  const forgotten = nodesWhere(before, hasOwnWrites).filter((id) => !kept.has(idAfter(id)));
  invariant(forgotten.length === 0, "T1: no node loses its own writes", { forgotten });
}
