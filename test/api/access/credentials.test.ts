import { expect, onTestFinished, test } from "vitest";
import { apiFixture } from "../fixture.js";

test("no credential and no authority is stored while a manager is too old", async () => {
  const fixture = await apiFixture();
  onTestFinished(() => fixture.close());
  await fixture.writer.update((tx) => tx.cluster && tx.put("cluster", { ...tx.cluster, level: 2 }));
  const { status, text } = await fixture.ask("POST", "/skep/v1/access/create", { Name: "ci", Role: "viewer" });
  expect([status, text]).toEqual([
    400,
    expect.stringContaining("access create needs a newer Skep version on every manager"),
  ]);
  expect([fixture.store.table("credential").size, fixture.store.cluster?.accessCa]).toEqual([0, undefined]);
});
