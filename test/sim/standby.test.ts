// Random faults of homes, standbys and leaders, while a database writes and its standby is kept.

import { expect, test } from "vitest";
import type { SimHost } from "../simulator/cluster/host.ts";
import { SeededRandom } from "../simulator/random.ts";
import { freshSeed } from "../support/seeds.ts";
import { StandbySwarm } from "../support/standbys.ts";

type Fault = (swarm: StandbySwarm, host: SimHost) => Promise<() => unknown>;

const faults: readonly Fault[] = [
  async (_, host) => {
    host.killDaemon();
    return () => host.startDaemon();
  },
  async (_, host) => {
    host.cutLine();
    return () => host.healLine();
  },
  async ({ cluster }) => {
    await cluster.restartManager();
    return () => undefined;
  },
  async (swarm, { name }) => {
    swarm.poolsOf(name).receiveMs = 25_000;
    return () => (swarm.poolsOf(name).receiveMs = 100);
  },
  // The home has lost its snapshots, as when they give way to the application.
  async (swarm) => {
    for (const pool of swarm.poolsOf("w1").pools.values()) pool.index &&= { ...pool.index, snapshots: [] };
    return () => undefined;
  },
  // The successor of a drained standby takes its time.
  async (swarm) => {
    const { cluster, standby = "w2" } = swarm;
    const next = swarm.poolsOf(standby === "w2" ? "w3" : "w2");
    next.receiveMs = 25_000;
    await cluster.do(cluster.user.setAvailability(standby, "DRAIN"));
    return () => {
      next.receiveMs = 100;
      return cluster.do(cluster.user.setAvailability(standby, "ACTIVE"));
    };
  },
];

test.each([freshSeed(1), freshSeed(2)])(
  "some node always has a whole copy, which never gets older: seed %i",
  async (seed) => {
    const random = new SeededRandom(seed);
    const swarm = await StandbySwarm.start({ seed, isSilent: true });
    const { cluster } = swarm;
    await swarm.create({ dataPolicy: "pin" });
    await swarm.untilCurrent();
    const [container] = cluster.running("db");
    let newest = 0;
    const isSafe = (): boolean => {
      const counts = cluster.hosts.flatMap(
        ({ pools }) => pools?.copies.map(({ files }) => files?.["data"]?.count ?? -1) ?? [],
      );
      const hasNewest = Math.max(...counts) >= newest;
      newest = Math.max(...counts);
      return hasNewest && counts.every((count) => count > 0);
    };
    for (let round = 0; round < 12; round++) {
      // Every seed has a drain.
      const fault = round === 0 ? faults.at(-1) : random.pick(faults);
      const undo = await fault?.(swarm, random.pick(cluster.hosts) ?? expect.unreachable());
      await cluster.throughout("the copies are safe", isSafe, random.int(40_000) + (round === 0 ? 10_000 : 0));
      await undo?.();
      await cluster.throughout("the copies are safe", isSafe, 3_000 + random.int(10_000));
    }
    await swarm.untilCurrent(180_000);
    await cluster.eventually("one node has a copy", () => isSafe() && swarm.holders.length === 1, 150_000);
    expect(cluster.running("db")[0]?.containerId).toBe(container?.containerId);
  },
);
