// Updates a volume's row, which names its *home* (the node with its current data) and its copies on other nodes. The
// rules are in transitions.ts. No file outside this directory writes the home or the copies. Pure.
//
// Each function reads the list, changes it, and stores it. It also updates the fields that depend on the copies but give
// none of them a state: the home's hostname and mark, the warning, the dates of stale copies, and pending renames.

import { millis } from "../../../base/index.ts";
import { type CopyRecord, HomeCopyState, type OldCopy, Volume } from "../../../gen/skep/v1/volume.ts";
import { isBindDirectory } from "../data.ts";
import { copyListOf, namedRecordOn, withCopyList } from "./list.ts";
import { withRemovedBounded } from "./removed.ts";
import { hasAnyLostWrites } from "./states.ts";
import { type KnownNodes, suspectsOf, withFutureSuspects, withSearchAdvanced } from "./suspects.ts";
import type { CopyContext, Examination, FoundCopy, HomeChange } from "./transitions.ts";
import * as transitions from "./transitions.ts";

export const copyTransitions = { homeChanged, copyFound, copyExamined, copyRemoved, dismissed };

/** @limit Volumes: set-aside copies of a moved directory that `volume ls` lists */
const renamedListedMax = 16;

function homeChanged(row: Volume, nodes: KnownNodes, change: HomeChange): Volume {
  const { to } = change;
  const context = contextOf(row, nodes);
  const before = copyListOf(row);
  const after = withRemovedBounded(transitions.homeChanged(before, context, change), nodes);
  const next = {
    ...withCopyList(row, after),
    hostname: nodes.get(to)?.description?.hostname ?? "",
    ...(to !== row.home && { move: undefined, successor: "", copy: undefined }),
  };
  switch (change.by) {
    // The data is new or was found there, a task has started there without it, or the host has a new node ID.
    case "choice":
    case "failover":
    case "rejoin":
      return next;
    case "move": {
      // The directory on the target is the data now, and the one on the former home must be renamed instead.
      const oldCopies = withRename(next.oldCopies, row.home, change.suffix);
      return { ...next, oldCopies: oldCopies.filter(({ nodeId, isSetAside }) => isSetAside || nodeId !== to) };
    }
    case "conversion": {
      // A volume has taken the directory's place. The former home is listed first, so that a dismissal can undo this.
      const rankOf = ({ nodeId }: CopyRecord): number => (nodeId === row.home ? 0 : 1);
      return { ...next, copies: next.copies.toSorted((a, b) => rankOf(a) - rankOf(b)) };
    }
    case "takeover":
      // The new home may lack the writes after `since`. Each node that joins later is a *suspect*: it may be the
      // former host with those writes, and so is examined.
      return withFutureSuspects(next, nodes, millis(change.since));
    case "restore":
    case "forget": {
      // The data is restored or emptied. The warning stays only while some copy has writes that the home lacks.
      const warning = hasAnyLostWrites(after) ? row.warning : undefined;
      const settled = { ...withSearchAdvanced(next, nodes), warning, isUnverified: false, successor: "" };
      const isSearched = transitions.mayLoseWrites(before, context, to);
      return isSearched ? withFutureSuspects(settled, nodes, change.restoredMs) : settled;
    }
    default:
      return change satisfies never;
  }
}

function copyFound(row: Volume, nodes: KnownNodes, nodeIds: readonly string[], found: FoundCopy): Volume {
  const copies = copyListOf(row);
  const after = transitions.copyFound(copies, contextOf(row, nodes), nodeIds, found);
  const next = withCopyList(row, withRemovedBounded(after, nodes));
  const suffix = found.state === "superseded" ? found.suffix : undefined;
  const others = transitions.otherNodesAmong(copies, nodes, nodeIds);
  return { ...next, oldCopies: others.reduce((all, id) => withRename(all, id, suffix), row.oldCopies) };
}

function copyExamined(row: Volume, nodes: KnownNodes, result: Examination): Volume {
  const after = transitions.copyExamined(copyListOf(row), contextOf(row, nodes), result);
  const listed = withCopyList(row, withRemovedBounded(after, nodes));
  if (result.of === "nodes") return listed;
  const next = withSearchAdvanced(listed, nodes);
  // `staleWrites` has the time of each other copy's last write, which matters only while the home is out of reach.
  if (result.of === "home" && result.isInReach) return { ...next, staleWrites: [] };
  if (result.of !== "lastWrite") return next;
  const { nodeId, at } = result;
  const others = row.staleWrites.filter((each) => each.nodeId !== nodeId && nodes.get(each.nodeId));
  return { ...next, staleWrites: [...others, { nodeId, at }] };
}

export interface RemovedCopy {
  readonly nodeId: string;
  /** The volume's name, or that of a set-aside copy. */
  readonly name: string;
  /** False: the node is known to have no set-aside copy left. */
  readonly mayHaveSetAside: boolean;
  /** Present: the directory was not deleted, but renamed with this suffix. */
  readonly suffix?: string | undefined;
}

function copyRemoved(row: Volume, nodes: KnownNodes, { nodeId, name, mayHaveSetAside, suffix }: RemovedCopy): Volume {
  const removal = { nodeId, setAsideName: name === row.id ? undefined : name, mayHaveSetAside };
  const next = {
    ...withCopyList(row, transitions.copyRemoved(copyListOf(row), contextOf(row, nodes), removal)),
    oldCopies: withRenameDone(row.oldCopies, nodeId, suffix),
  };
  // If the home's own copy was removed, the fields that describe it are cleared.
  if (next.home === row.home) return next;
  return { ...next, hostname: "", successor: "", copy: undefined, failure: undefined, isUnverified: false };
}

/** `written`: the nodes on which tasks still write. */
function dismissed(row: Volume, written: readonly string[]): Volume {
  return { ...withCopyList(row, transitions.dismissed(copyListOf(row), written)), warning: undefined };
}

/** The row of data that gets its first home. */
export function firstRowOf(nodes: KnownNodes, home: string, fields: FirstFields): Volume {
  return { ...homeChanged(Volume.fromPartial(fields), nodes, { by: "choice", to: home }), copy: fields.copy };
}

type FirstFields = Pick<Volume, "id"> & Partial<Pick<Volume, "service" | "slot" | "copy">>;

/** Drops the pending renames of a directory that no longer stand for a copy. No copy changes its state. */
export function withoutRenames(row: Volume, isVoid: (copy: OldCopy) => boolean): Volume {
  return { ...row, oldCopies: row.oldCopies.filter((copy) => !isVoid(copy)) };
}

function contextOf(row: Volume, nodes: KnownNodes): CopyContext {
  return {
    nodes,
    isDirectory: isBindDirectory(row.id),
    warning: row.warning,
    isHomeCopyMissing: row.copy?.state === HomeCopyState.MISSING,
    suspects: suspectsOf(row, nodes),
    leftBehindAt: (id) => namedRecordOn(row.copies, id).failover?.at ?? row.warning?.at,
  };
}

/** A node has one directory at the path, so it has at most one pending rename. */
function withRename(all: readonly OldCopy[], nodeId: string, suffix: string | undefined): readonly OldCopy[] {
  const isPending = all.some((copy) => copy.nodeId === nodeId && !copy.isSetAside);
  return suffix === undefined || isPending ? all : [...all, { nodeId, suffix, isSetAside: false }];
}

/** Only finished renames are dropped to keep the row small. A pending one is work that remains. */
function withRenameDone(all: readonly OldCopy[], nodeId: string, suffix: string | undefined): readonly OldCopy[] {
  return all
    .map((copy) => (copy.nodeId === nodeId && copy.suffix === suffix ? { ...copy, isSetAside: true } : copy))
    .filter(({ isSetAside }, at) => !isSetAside || at >= all.length - renamedListedMax);
}
