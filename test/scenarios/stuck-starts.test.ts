// Public reports of slow or stuck starts in Docker Swarm. Whole clusters on virtual time.

import { expect, test } from "vitest";
import { UpdateState } from "../../src/gen/skep/v1/objects.js";
import { findService } from "../../src/manager/control/index.js";
import { SimCluster } from "../../src/sim/cluster/index.js";

// https://github.com/moby/moby/issues/25685
test("services that are stuck in Preparing hold up no other, and can be removed", async () => {
  const cluster = await SimCluster.start({ hosts: 1 });
  const stuck = ["a", "b", "c"];
  for (const name of stuck) await cluster.do(cluster.user.create({ name, replicas: 2, sim: "pull=100s" }));
  await cluster.do(cluster.user.create({ name: "web", replicas: 1 }));
  await cluster.advance(3_000);
  expect([cluster.running("a").length, cluster.running("web").length]).toEqual([0, 1]);
  for (const name of stuck) await cluster.do(cluster.user.remove(name));
  await cluster.advance(10_000);
  expect(cluster.store.table("task").size).toBe(1);
});

// https://github.com/moby/swarmkit/issues/1095
test.each(["w1", "w2", "w3"])("scaling down removes the task that is stuck in Starting on %s", async (host) => {
  const cluster = await SimCluster.start({ hosts: 3 });
  cluster.host(host).engine.start = () => new Promise(() => {});
  await cluster.do(cluster.user.create({ name: "web", replicas: 3 }));
  await cluster.advance(3_000);
  const ids = () => cluster.running("web").map(({ containerId }) => containerId);
  const before = ids();
  await cluster.do(cluster.user.scale("web", 2));
  await cluster.advance(15_000);
  expect([before.length, ids()]).toEqual([2, before]);
});

// https://github.com/moby/moby/issues/28291
test.each([0, 1])("an update does not wait in Ready with a task history of %i", async (limit) => {
  const cluster = await SimCluster.start({ hosts: 2 });
  const { meta, spec } = cluster.store.cluster ?? {};
  if (!spec || !cluster.leading) throw new Error("the swarm has no leader");
  const limited = { ...spec, orchestration: { taskHistoryRetentionLimit: limit } };
  const rotate = { worker: false, manager: false };
  await cluster.do(cluster.leading.control.cluster.update("a", meta?.version ?? 0, limited, rotate));
  await cluster.do(cluster.user.create({ name: "web", replicas: 3, stopGraceMs: 1_000 }));
  await cluster.advance(3_000);
  await cluster.do(cluster.user.force("web"));
  await cluster.advance(30_000);
  expect(findService(cluster.store, "web").updateStatus?.state).toBe(UpdateState.COMPLETED);
});
