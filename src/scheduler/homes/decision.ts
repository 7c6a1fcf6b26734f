// The inputs and the result of a decision on where a task with local mounts goes.

import { type Task } from "../../gen/skep/v1/objects.ts";
import { type Volume } from "../../gen/skep/v1/volume.ts";
import { type LocalData, replacedIdOf } from "../../model/index.ts";
import { type DataUser, type View } from "../../store/index.ts";
import type { Filter, FilterName } from "../decide/filters.ts";
import { type NodeInfo } from "../decide/node-info.ts";
import type { NodeSet } from "../decide/node-set.ts";
import { type Group, mayExceedLimit } from "../decide/place.ts";
import { type DirectoryAnswers } from "./directories.ts";
import { type Blocker, type DataWait, dataWait } from "./waits.ts";

export interface PlacementContext {
  /** A dry run. Nothing is written, so a whole group of services is checked once for all its members. */
  readonly isPlan?: boolean;
  readonly view: View;
  readonly nodes: NodeSet;
  /** The needs and filters of the task's revision. */
  readonly group: Group;
  /** Absent: the task is only planned. */
  readonly task?: Task | undefined;
  /** The other members of its group, whose directories the node must have too. */
  readonly companions?: readonly DataUser[];
  readonly locations: DataLocations;
  readonly nowMs: number;
}

/** What the nodes said about a volume or a directory that has no *home*, the node that is recorded as storing it. */
export interface DataLocation {
  /** The volume is on a network file system, or belongs to another driver. */
  readonly isShared: boolean;
  /** The nodes that have a copy, the best first. */
  readonly copyNodeIds: readonly string[];
  /** The nodes that did not respond. */
  readonly silent: readonly string[];
  /** False: the silent nodes are asked again, and tasks wait. */
  readonly isFinal: boolean;
}

/** What the nodes say. While they are being asked, the results are undefined or false. */
export interface DataLocations {
  of(data: LocalData): DataLocation | undefined;
  /** `id`: the data that needs the directory. */
  inDirectory(path: string, id: string): DirectoryAnswers | undefined;
  /** Whether the home has just confirmed the row. */
  isCurrent(row: Volume): boolean;
}

/** For dry runs, which ask no node: no copy exists anywhere, and every recorded home is right. */
export const nothingFound: DataLocations = {
  of: () => ({ isShared: false, copyNodeIds: [], silent: [], isFinal: true }),
  inDirectory: () => new Map(),
  isCurrent: () => true,
};

export type Choice =
  | { readonly kind: "node"; readonly info: NodeInfo }
  | { readonly kind: "anywhere" }
  | { readonly kind: "wait"; readonly wait: DataWait };

export type DataPlacement = Choice & {
  /** The nodes, volumes and services whose change can change the decision. */
  readonly watched: readonly string[];
  readonly inputs: DecisionInputs;
};

/** Stands for all nodes in `watched`. */
export const anyNode = "*";

/** The facts that the write of a placement needs. */
export interface DecisionInputs {
  /** The rows that the decision read, as text. If they differ when the placement is written, it is dropped. */
  signature: string;
  readonly locations: Map<string, DataLocation>;
  /** What the nodes said about the directories that the engine would create, by path. */
  readonly directories: Map<string, DirectoryAnswers>;
  /** Why the task may leave its home. */
  blocker?: Blocker;
  /** A paused node that takes the task all the same. */
  pausedHome?: string;
  /** A home that takes the task despite a drain or a constraint, because the data has yet to move. */
  keptHome?: string;
  /** For a member of a group: the owner's task, and the group's node at the time of the decision. */
  readonly group?: { readonly ownerTaskId: string | undefined; readonly nodeId: string | undefined };
}

export const waiting = (...wait: Parameters<typeof dataWait>): Choice => ({ kind: "wait", wait: dataWait(...wait) });

/** The first filter that the node fails. */
export function failedFilter(
  { group, task }: PlacementContext,
  info: NodeInfo,
  waived: readonly FilterName[] = [],
): Filter | undefined {
  return group.filters.find((filter) => {
    if (filter.passes(info, group) || waived.includes(filter.name)) return false;
    // A node may exceed the replica limit if the surplus is only the task that this one replaces.
    return filter.name !== "max replicas" || !mayExceedLimit(info, group, replacedIdOf(task));
  });
}
