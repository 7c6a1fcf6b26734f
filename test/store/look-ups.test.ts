// Indexes, shared results and pinned views say what a walk of the tables says, after any change.

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { MountType } from "../../src/gen/skep/v1/specs.ts";
import { Volume } from "../../src/gen/skep/v1/volume.ts";
import { pathsOverlap } from "../../src/model/index.ts";
import {
  derived,
  directoriesInTree,
  filteredView,
  pinned,
  possibleUsersOf,
  type Transaction,
  type View,
} from "../../src/store/index.ts";
import { aService, memoryStore, putService } from "../support/memory.ts";

const paths = fc
  .array(fc.constantFrom("/a", "/ab", "//b", "/c/"), { minLength: 1, maxLength: 3 })
  .map((parts) => parts.join(""));
/** A path without a home deletes its row. */
const changes = fc.array(fc.record({ id: paths, home: fc.constantFrom("", "n1", "n2") }));

function apply(tx: Transaction, { id, home }: { id: string; home: string }): void {
  if (home) tx.put("volume", Volume.fromPartial({ id, home }));
  else tx.delete("volume", id);
}

const idsOf = (rows: Iterable<{ readonly id: string }>) => Array.from(rows, ({ id }) => id).sort();
const rowsOn = (view: View, home: string) => idsOf(view.table("volume").by("home", home));

test("the indexes find the overlapping paths after each change, in the store and in a transaction", async () => {
  const property = fc.asyncProperty(changes, paths, async (all, asked) => {
    const { store, writer } = memoryStore();
    const check = (view: View): void => {
      const rows = [...view.table("volume").all()].filter(({ id }) => pathsOverlap(id, asked));
      expect(idsOf(directoriesInTree(view, asked))).toEqual(idsOf(rows));
      const services = [...view.table("service").all()].filter(({ id }) => pathsOverlap(id, asked));
      expect(idsOf(possibleUsersOf(view, asked))).toEqual(idsOf(services));
    };
    for (const change of all) {
      const mounts = [{ type: MountType.BIND, source: change.id, target: "/data" }];
      await writer.update((tx) => {
        apply(tx, change);
        putService(tx, aService({ id: change.id, spec: { task: { container: { mounts } } } }));
        check(tx);
      });
      check(store);
    }
  });
  await fc.assert(property);
});

test("a shared result follows each change, also one that is taken back or that an inner result has read", async () => {
  const property = fc.asyncProperty(changes, async (all) => {
    const { store, writer } = memoryStore();
    const inner = derived(rowsOn);
    const outer = derived((view, home) => inner(view, home));
    const check = (view: View): void => {
      for (const home of ["n1", "n2"]) expect(outer(view, home)).toEqual(rowsOn(view, home));
    };
    const write = (change: (typeof all)[number], isKept: boolean) =>
      writer.update((tx) => {
        check(tx);
        apply(tx, change);
        check(tx);
        if (!isKept) throw new RangeError("taken back");
      });
    for (const change of all) {
      const results = await Promise.allSettled([write(change, false), write(change, true)]);
      expect(results).toMatchObject([{ reason: expect.any(RangeError) }, { status: "fulfilled" }]);
      check(store);
      expect(outer(store, "n1")).toBe(outer(store, "n1"));
    }
  });
  await fc.assert(property);
});

test("a pinned view keeps its state through changes and a snapshot, and follows the store once it is disposed of", async () => {
  const property = fc.asyncProperty(changes, changes, async (before, after) => {
    const { store, writer } = memoryStore();
    const stateOf = (view: View) => {
      const table = view.table("volume");
      const homes = [...before, ...after].map(({ id }) => table.get(id)?.home);
      return [view.version, table.size, idsOf(table.all()), rowsOn(view, "n1"), homes];
    };
    for (const change of before) await writer.update((tx) => apply(tx, change));
    const state = stateOf(store);
    const view = pinned(store);
    for (const change of after) await writer.update((tx) => apply(tx, change));
    expect(stateOf(view)).toEqual(state);
    await store.restore(ReadableStream.from(memoryStore().store.snapshot()));
    expect(stateOf(view)).toEqual(state);
    view[Symbol.dispose]();
    expect(stateOf(view)).toEqual(stateOf(store));
  });
  await fc.assert(property);
});

test("a filtered view counts a table only once after each change of it or of its basis", async () => {
  const { store, writer } = memoryStore();
  let reads = 0;
  const withService = (whole: View) => ({
    volume: (row: Volume) => ++reads > 0 && whole.table("service").get(row.id) && row,
  });
  const view = filteredView(store, withService, ["service"]);
  const sizes = () => [view.table("volume").size, view.table("volume").size];
  await writer.update((tx) => apply(tx, { id: "/a", home: "n1" }));
  expect([sizes(), reads]).toEqual([[0, 0], 1]);
  await writer.update((tx) => putService(tx, aService({ id: "/a" })));
  expect([sizes(), reads]).toEqual([[1, 1], 2]);
  await writer.update((tx) => apply(tx, { id: "/a", home: "" }));
  expect(sizes()).toEqual([0, 0]);
});
