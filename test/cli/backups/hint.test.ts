// What users see of a task that a backup has stopped.

import { expect, test } from "vitest";
import { SimCluster } from "../../../src/sim/cluster/index.js";
import { commandLineOf } from "../support/cluster.js";

test("service ps names the backup while the container is stopped, and no longer afterwards", async () => {
  const cluster = await SimCluster.start({ hosts: 1, hasData: true });
  await cluster.do(cluster.user.create({ name: "db", volume: "data", stopGraceMs: 100 }));
  await cluster.advance(3_000);
  const ps = async () => (await commandLineOf(cluster)("service ps --no-trunc --format {{.Error}} db")).out;
  const client = new AbortController();
  const { archives } = cluster.leading ?? expect.unreachable();
  const events = await cluster.do(archives.backup({ volume: "data", nodeId: undefined }, "stop", client.signal));
  // The client stops reading at the first bytes, so the backup goes on.
  const reader = events[Symbol.asyncIterator]();
  while ((await cluster.do(reader.next())).value.$case !== "bytes");
  await cluster.advance(1_000);
  expect([cluster.running("db"), await ps()]).toEqual([[], '"stopped for the backup of volume data"\n']);
  while (!(await cluster.do(reader.next())).done);
  await cluster.advance(1_000);
  expect([cluster.running("db").length, await ps()]).toEqual([1, "\n"]);
});
