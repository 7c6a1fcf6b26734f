// The pass over old rows, on what the releases really stored. A leader may die after any of its entries.

import { createReadStream } from "node:fs";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { silentMetrics } from "../../../src/base/index.ts";
import { sealerFor } from "../../../src/daemon/keys/index.ts";
import { sha256 } from "../../../src/daemon/storage/digest.ts";
import { Entry } from "../../../src/gen/skep/v1/store.ts";
import { defaultIngress } from "../../../src/manager/control/index.ts";
import { readBackup } from "../../../src/manager/index.ts";
import { withoutNewerFields } from "../../../src/store/format.ts";
import {
  asMigrated,
  migrate,
  oldestRunningLevel,
  Store,
  tableNames,
  UnknownOutcome,
  type View,
} from "../../../src/store/index.ts";
import { VirtualClock } from "../../simulator/index.ts";
import { freshSeed } from "../../support/seeds.ts";

const clock = new VirtualClock();
const sealerOf = (key: Uint8Array) => sealerFor("backup", key);

/** The backup of a release's swarm, and the tables besides `cluster` that the pass must write. */
const swarms = [
  ["0.1", "c909d5f/plain", ["network"]],
  ["0.2", "68fccad/plain", []],
  ["0.3", "9bc249d5/plain", ["service"]],
  ["0.4", "94ccc474/plain", []],
  ["0.5", "02451098/stacks", ["leftGuards", "protection"]],
  ["0.6", "e4d4c45b/runs", []],
  ["0.7", "a81e8b05/groups", ["project"]],
  ["0.8", "e0a68b79/records", []],
] as const;

interface Disk {
  readonly snapshot: readonly Uint8Array[];
  readonly log: Uint8Array[];
}

/** A manager that has read its disk. It dies after `entriesMax` further entries, before it learns that the last is committed. */
async function started({ snapshot, log }: Disk, entriesMax = Number.POSITIVE_INFINITY): Promise<Store> {
  const end = log.length + entriesMax;
  const propose = async (data: Uint8Array, term: number) => {
    if (log.length < end) log.push(data);
    if (log.length >= end) throw new UnknownOutcome();
    store.apply({ term, data });
  };
  const store: Store = new Store({ freeze: true }, { clock, metrics: silentMetrics, log: { propose } });
  await store.restore(ReadableStream.from(snapshot));
  for (const data of log) store.apply({ term: 0, data });
  return store;
}

async function lead(disk: Disk, writesMax: number, entriesMax?: number): Promise<Store> {
  const store = await started(disk, entriesMax);
  // Each leader would choose another ID.
  const newIngress = () => defaultIngress(store.table("network").get("ingress") ? "second" : "ingress");
  await migrate(store, store.lead(1), { newIngress, writesMax }).catch((error: unknown) => {
    if (!(error instanceof UnknownOutcome)) throw error;
  });
  return store;
}

const rowsOf = (store: Store) =>
  tableNames.map((name) =>
    Object.fromEntries([...store.table(name).all()].map((row) => [row.id, { ...row, meta: undefined }])),
  );

describe.each(swarms)("the swarm of %s", (_, name, tables) => {
  const snapshotOf = async () => {
    const bytes = createReadStream(`test/e2e/upgrade/releases/${name}.backup`);
    return [...(await readBackup(bytes, { clock, newDigest: sha256, sealer: undefined, sealerOf })).store.snapshot()];
  };

  test("gets only writes that 0.10 reads, none of them to a task or a revision, and only once", async () => {
    const disk: Disk = { snapshot: await snapshotOf(), log: [] };
    const store = await lead(disk, 500);
    const entries = disk.log.map((data) => Entry.decode(data));
    expect(Math.max(...entries.map(({ format }) => format))).toBe(oldestRunningLevel);
    const before = await started({ ...disk, log: [] });
    const [was, is] = [before, store].map(rowsOf);
    const changed = tableNames.filter((_, at) => JSON.stringify(was?.[at]) !== JSON.stringify(is?.[at]));
    expect(changed.toSorted()).toEqual(["cluster", ...tables]);
    for (const table of changed)
      for (const row of store.table(table).all()) expect(withoutNewerFields(table, row, oldestRunningLevel)).toBe(row);
    expect(store.cluster?.isFillingProtection).toBeUndefined();
    await lead(disk, 500);
    expect(disk.log).toHaveLength(entries.length);
  });

  test("has the same protection before any leader has run", async () => {
    const disk: Disk = { snapshot: await snapshotOf(), log: [] };
    const protectionOf = (view: View) =>
      [...view.table("protection").all()].map((row) => ({ ...row, meta: undefined }));
    const before = protectionOf(asMigrated(await started(disk)));
    expect(before).toEqual(protectionOf(await lead(disk, 500)));
  });

  test("ends with the same rows, wherever its leaders die", async () => {
    const snapshot = await snapshotOf();
    const whole: Disk = { snapshot, log: [] };
    const wanted = rowsOf(await lead(whole, 1));
    const check = async (leaders: readonly (readonly [writesMax: number, entriesMax: number])[]) => {
      const disk: Disk = { snapshot, log: [] };
      for (const [writesMax, entriesMax] of leaders) await lead(disk, writesMax, entriesMax);
      await lead(disk, 500);
      expect(rowsOf(await started(disk))).toEqual(wanted);
    };
    // One write in each entry reaches every point between two writes.
    for (let entries = 1; entries <= whole.log.length; entries++) await check([[1, entries]]);
    const leader = fc.tuple(fc.integer({ min: 1, max: 3 }), fc.nat(3));
    await fc.assert(fc.asyncProperty(fc.array(leader, { maxLength: 4 }), check), { seed: freshSeed(145), numRuns: 3 });
  });
});
