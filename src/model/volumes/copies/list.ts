// The copies of one volume or directory, as one list. Pure.
//
// A node has at most one copy under the volume's name, and any number of set-aside copies: older ones that a move or a
// restore has renamed. The leader learns their names only later. Until then, the record of the node's named copy
// stands for them too, which is why a record can outlive its copy.
//
// Invariants, which `checked` asserts after every transition:
//
// L1. At most one copy is the home's, and none is while replicas use copies without a home.
// L2. No two records have the same node and name.
// L3. No failover has left the home's copy behind, because the tasks see its writes.
// L4. Every record says something, so a node without a record has no known copy.

import { invariant, type WallTime } from "../../../base/index.ts";
import { CopyRecord, CopyRole, type Volume } from "../../../gen/skep/v1/volume.ts";

export type CopyList = readonly CopyRecord[];

type Patch = Partial<Omit<CopyRecord, "nodeId" | "setAsideName" | "warnedAt">>;

/** A volume's copies, in which the home's has its role. */
export function copyListOf({ home, copies }: Volume): CopyList {
  if (home === "") return copies;
  const own = { ...namedRecordOn(copies, home), role: CopyRole.HOME, failover: undefined };
  return [own, ...copies.filter((copy) => keyOf(copy) !== home)];
}

/** The row with these copies. Those that keep their role keep their order, so an unchanged list causes no write. */
export function withCopyList(row: Volume, copies: CopyList): Volume {
  const placeKeyOf = (copy: CopyRecord): string => `${copy.role} ${keyOf(copy)}`;
  const places = new Map(row.copies.map((copy, at) => [placeKeyOf(copy), at]));
  const placeOf = (copy: CopyRecord): number => places.get(placeKeyOf(copy)) ?? row.copies.length;
  const home = homeOf(copies);
  // A row names its home in `home`, so the stored record has no role. `UNCONFIRMED` is the value for "no role".
  const stored = patched(copies, [home], { role: CopyRole.UNCONFIRMED });
  return { ...row, home, copies: stored.toSorted((a, b) => placeOf(a) - placeOf(b)) };
}

/** Returns the list, or throws if it breaks an invariant. */
export function checked(copies: CopyList): CopyList {
  const named = namedRecordsOf(copies);
  const homes = named.filter(({ role }) => role === CopyRole.HOME);
  const homesMax = named.some(({ role }) => role === CopyRole.IN_USE) ? 0 : 1;
  invariant(homes.length <= homesMax, "L1: the tasks use one home, or the replicas' copies", { copies });
  invariant(new Set(copies.map(keyOf)).size === copies.length, "L2: a copy has one record", { copies });
  invariant(!homes.some(({ failover }) => failover), "L3: the home's copy is not left behind", { copies });
  invariant(!named.some(isBlank), "L4: no record is blank", { copies });
  return copies;
}

/** Whether the record is about the copy under the volume's name. */
export function isNamed({ setAsideName }: CopyRecord): boolean {
  return setAsideName === undefined;
}

export function namedRecordsOf(copies: CopyList): readonly CopyRecord[] {
  return copies.filter(isNamed);
}

export function setAsideRecordsOf(copies: CopyList): readonly CopyRecord[] {
  return copies.filter((copy) => !isNamed(copy));
}

/** The node's record, or a blank one. */
export function namedRecordOn(copies: CopyList, nodeId: string): CopyRecord {
  return namedRecordsOf(copies).find((copy) => copy.nodeId === nodeId) ?? blankRecord(nodeId);
}

export function nodesWhere(copies: CopyList, matches: (copy: CopyRecord) => unknown): readonly string[] {
  return namedRecordsOf(copies).flatMap((copy) => (matches(copy) ? copy.nodeId : []));
}

export function nodesWithRole(copies: CopyList, role: CopyRole): readonly string[] {
  return nodesWhere(copies, (copy) => copy.role === role);
}

/** "": the data has no home. */
export function homeOf(copies: CopyList): string {
  return nodesWithRole(copies, CopyRole.HOME)[0] ?? "";
}

/**
 * Changes the named records of these nodes, and moves them to the end, so that users see copies in the order of their
 * discovery. It adds the records that are missing, and drops those that become blank (L4). An empty ID is ignored.
 */
export function patched(
  copies: CopyList,
  nodeIds: readonly string[],
  patch: Patch | ((copy: CopyRecord) => Patch),
): CopyList {
  const ids = new Set(nodeIds.filter((id) => id !== ""));
  const known = new Map(namedRecordsOf(copies).map((copy) => [copy.nodeId, copy]));
  const changed = [...ids]
    .map((id) => known.get(id) ?? blankRecord(id))
    .map((copy) => ({ ...copy, ...(typeof patch === "function" ? patch(copy) : patch) }));
  const others = copies.filter((copy) => !(isNamed(copy) && ids.has(copy.nodeId)));
  return [...others, ...changed.filter((copy) => !isBlank(copy))];
}

/** Has these nodes asked for their writes. A node that is already waiting for that keeps its time. */
export function withExaminations(
  copies: CopyList,
  nodeIds: readonly string[],
  sinceOf: (nodeId: string) => WallTime | undefined,
): CopyList {
  return patched(copies, nodeIds, ({ nodeId, examination }) => ({
    examination: examination ?? { since: sinceOf(nodeId) },
  }));
}

/** Keeps the first record of each copy (L2). */
export function withoutDuplicates(copies: CopyList): CopyList {
  const seen = new Set<string>();
  // `add` returns the set, so it only notes the key.
  return copies.filter((copy) => !seen.has(keyOf(copy)) && seen.add(keyOf(copy)));
}

function blankRecord(nodeId: string): CopyRecord {
  return CopyRecord.fromPartial({ nodeId });
}

function isBlank({ role, hasReplicaWrites, hasLostWrites, failover, examination, isUnasked }: CopyRecord): boolean {
  return role === CopyRole.UNCONFIRMED && !(hasReplicaWrites || hasLostWrites || failover || examination || isUnasked);
}

function keyOf(copy: CopyRecord): string {
  return isNamed(copy) ? copy.nodeId : `${copy.nodeId} ${copy.setAsideName}`;
}
