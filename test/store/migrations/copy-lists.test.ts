// Up to level 10, a row has its copies in several fields. Nothing may be lost on the way to one list, or back.

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { silentMetrics, wallTime } from "../../../src/base/index.ts";
import { ReplicaLists, VolumeLists } from "../../../src/gen/skep/v1/migrations.ts";
import { Cluster } from "../../../src/gen/skep/v1/objects.ts";
import { Entry, type Row, SnapshotChunk } from "../../../src/gen/skep/v1/store.ts";
import { CopyRecord, CopyRole, ReplicaCopies, Volume } from "../../../src/gen/skep/v1/volume.ts";
import { type CopyList, checked, copyListOf, patched, withCopyList } from "../../../src/model/volumes/copies/list.ts";
import { Store } from "../../../src/store/index.ts";
import { withRetired } from "../../../src/store/migrations/retired-fields.ts";
import { downgraded, upgraded } from "../../../src/store/migrations/rows.ts";
import { VirtualClock } from "../../simulator/index.ts";
import { freshSeed } from "../../support/seeds.ts";

const options = { seed: freshSeed(132), numRuns: 100 };
const nodeIds = ["n1", "n2", "n3", "n4"];
const node = fc.constantFrom(...nodeIds);
const nodes = fc.shuffledSubarray(nodeIds);
const home = fc.constantFrom("", ...nodeIds);
const time = fc.constantFrom(undefined, wallTime(0), wallTime(1_000), wallTime(2_000));
const asideName = fc.constantFrom("data.skep-aside-1", "data.skep-aside-2");
const keyOf = ({ nodeId, name }: { nodeId: string; name?: string }) => `${nodeId} ${name}`;
const sorted = (entries: readonly unknown[]) => entries.map((each) => JSON.stringify(each)).sort();
const sortedLists = ({ stale, split, newer, unasked, abandoned, diverged }: VolumeLists) => [
  stale,
  ...[split, newer, unasked, abandoned, diverged].map(sorted),
];

const divergedEntry = fc.oneof(
  fc.record({ nodeId: node, name: fc.constant("data"), isFromReplica: fc.constant(false), at: time }),
  fc.record({ nodeId: node, name: asideName, isFromReplica: fc.boolean(), at: time }),
);
const listsWith = (listOf: typeof fc.uniqueArray) =>
  fc
    .record({
      stale: nodes,
      split: nodes,
      newer: nodes,
      unasked: nodes,
      abandoned: listOf(fc.record({ nodeId: node, at: time }), { selector: keyOf }),
      diverged: listOf(divergedEntry, { selector: keyOf }),
    })
    .map((lists) => VolumeLists.fromPartial(lists));
const anyLists = listsWith(((entry: fc.Arbitrary<unknown>) => fc.array(entry)) as typeof fc.uniqueArray);
const oldRow = (home: string, lists: VolumeLists) =>
  withRetired(Volume, VolumeLists, Volume.fromPartial({ id: "data", home, service: "db" }), lists);
const anyRow = fc.tuple(home, anyLists).map((parts) => upgraded("volume", oldRow(...parts)));

const facts = fc.record({
  role: fc.constantFrom(CopyRole.STALE, CopyRole.UNCONFIRMED),
  hasReplicaWrites: fc.boolean(),
  hasLostWrites: fc.boolean(),
  failover: fc.option(fc.record({ at: time }), { nil: undefined }),
  examination: fc.option(fc.record({ since: time }), { nil: undefined }),
  isUnasked: fc.boolean(),
});
const setAside = fc.record({ nodeId: node, name: asideName, isLost: fc.boolean(), warnedAt: time });
const list = fc
  .tuple(fc.array(fc.tuple(node, facts)), fc.uniqueArray(setAside, { selector: keyOf }), home)
  .map(([named, aside, homeId]) => {
    const records = aside.map(({ name, isLost, ...rest }) =>
      CopyRecord.fromPartial({ ...rest, setAsideName: name, hasLostWrites: isLost, hasReplicaWrites: !isLost }),
    );
    const others = named.reduce<CopyList>((copies, [id, patch]) => patched(copies, [id], patch), records);
    return checked(patched(others, [homeId], { role: CopyRole.HOME, failover: undefined }));
  });

test("0.10 reads the lists that it has written, after 0.11 has written the row again", async () => {
  const check = (home: string, given: VolumeLists) => {
    // No release lists the home's own copy as stale, or as left behind.
    const stale = given.stale.filter((id) => id !== home);
    const lists = { ...given, stale, diverged: given.diverged.filter((copy) => keyOf(copy) !== `${home} data`) };
    const row = upgraded("volume", oldRow(home, lists));
    expect([row._unknownFields, row.home, row.service]).toEqual([undefined, home, "db"]);
    const read = VolumeLists.decode(Volume.encode(downgraded("volume", row, 10)).finish());
    expect(sortedLists(read)).toEqual(sortedLists(lists));
  };
  await fc.assert(fc.property(home, listsWith(fc.uniqueArray), check), options);
});

test("no stored row fails an invariant, or changes when its own list is stored", async () => {
  const check = (row: Volume) => {
    expect(withCopyList(row, checked(copyListOf(row)))).toEqual(row);
    expect(upgraded("volume", row)).toBe(row);
  };
  await fc.assert(fc.property(anyRow, check), options);
});

test.each([10, 11])("at level %i, the leader, the log and a snapshot agree on every list", async (level) => {
  const modules = { clock: new VirtualClock(), metrics: silentMetrics };
  const encoded: Row[] = [];
  const propose = async (data: Uint8Array, term: number) => {
    for (const { kind } of Entry.decode(data).transactions.flatMap(({ changes }) => changes))
      if (kind?.$case === "put") encoded.push(kind.value);
    for (const store of [leader, follower]) store.apply({ term, data });
  };
  const newStore = () => new Store({}, { ...modules, log: { propose } });
  const leader = newStore();
  const follower = newStore();
  const restored = newStore();
  const writer = leader.lead(1);
  await writer.update((tx) => tx.put("cluster", Cluster.fromPartial({ id: "c", level })));
  const check = async (before: Volume, copies: CopyList) => {
    await writer.update((tx) => tx.put("volume", withCopyList(before, copies)));
    const chunks = [...leader.snapshot()];
    for (const { chunk } of chunks.map((bytes) => SnapshotChunk.decode(bytes)))
      if (chunk?.$case === "rows") encoded.push(...chunk.value.rows);
    await restored.restore(ReadableStream.from(chunks));
    const [row, ...others] = [leader, follower, restored].map((store) => store.table("volume").get("data"));
    expect(others).toEqual([row, row]);
    expect(sorted(row ? copyListOf(row) : [])).toEqual(sorted(copies));
  };
  await fc.assert(fc.asyncProperty(anyRow, list, check), { ...options, numRuns: 40 });
  const volumes = encoded.flatMap(({ row }) => (row?.$case === "volume" ? row.value : []));
  const shapes = [volumes.some((row) => row._unknownFields), volumes.some((row) => row.copies.length > 0)];
  expect(shapes).toEqual([level === 10, level === 11]);
});

test("a field that this release does not know survives both directions", () => {
  const later = { [(9_000 << 3) | 2]: [Uint8Array.from([1, 65])] };
  const lists = VolumeLists.fromPartial({ stale: ["n2"] });
  const row = upgraded("volume", oldRow("n1", { ...lists, _unknownFields: later }));
  expect([row._unknownFields, row.copies.length]).toEqual([later, 1]);
  expect(upgraded("volume", downgraded("volume", row, 10))).toEqual(row);
  expect(upgraded("volume", row)).toBe(row);
});

test("the copies of replicas are the same after both directions", async () => {
  const check = (ids: string[], first: number, second: number) => {
    const lists = {
      inUse: ids.slice(0, first),
      departed: ids.slice(first, first + second),
      dismissed: ids.slice(first + second),
    };
    const old = withRetired(ReplicaCopies, ReplicaLists, ReplicaCopies.fromPartial({ id: "data" }), lists);
    const row = upgraded("replicaCopies", old);
    expect(checked(row.copies).map(({ nodeId }) => nodeId)).toEqual(ids);
    expect(downgraded("replicaCopies", row, 10)).toEqual(old);
  };
  await fc.assert(fc.property(nodes, fc.nat(2), fc.nat(2), check), options);
});

const homeRecord = { ...CopyRecord.fromPartial({ nodeId: "n1" }), role: CopyRole.HOME };

test.each<readonly [string, string, CopyList]>([
  ["two homes", "L1", [homeRecord, { ...homeRecord, nodeId: "n2" }]],
  [
    "a home beside a copy that replicas use",
    "L1",
    [homeRecord, CopyRecord.fromPartial({ nodeId: "n2", role: CopyRole.IN_USE })],
  ],
  ["two records of one copy", "L2", [homeRecord, { ...homeRecord, role: CopyRole.STALE }]],
  ["a home that is left behind", "L3", [{ ...homeRecord, failover: { at: undefined } }]],
  ["a blank record", "L4", [CopyRecord.fromPartial({ nodeId: "n1" })]],
])("a list with %s breaks %s", (_, label, copies) => {
  expect(() => checked(copies)).toThrow(`invariant broken: ${label}`);
});
