// Services with volumes in a whole swarm, and the check that finds a task away from its home.

import { describe, expect, test } from "vitest";
import type { Task } from "../../src/gen/skep/v1/objects.ts";
import type { Volume } from "../../src/gen/skep/v1/volume.ts";
import type { Transaction } from "../../src/store/index.ts";
import { SimCluster, type SimClusterOptions, type SimServiceOptions } from "../simulator/cluster/index.ts";
import { listed } from "../support/copies.ts";

const db: SimServiceOptions = { name: "db", volume: "data", stopGraceMs: 100, restartDelayMs: 0 };

const hostsOf = (cluster: SimCluster, name = "db") =>
  cluster
    .running(name)
    .map(({ host }) => host)
    .sort();
const homeOf = (cluster: SimCluster, id = "data") =>
  cluster.members.find(({ nodeId }) => nodeId === cluster.store.table("volume").get(id)?.home)?.name;

async function after(cluster: SimCluster, request: Promise<unknown>): Promise<void> {
  await cluster.do(request);
  await cluster.advance(8_000);
}

async function started(serviceOptions: Partial<SimServiceOptions> = {}, options: SimClusterOptions = {}) {
  const cluster = await SimCluster.start({ hosts: 3, ...options });
  await after(cluster, cluster.user.create({ ...db, ...serviceOptions }));
  return cluster;
}

describe("a task stays with its volume", () => {
  test("through an update, scaling to 0, and a removal of its service", async () => {
    const cluster = await started();
    const home = homeOf(cluster);
    await after(cluster, cluster.user.create({ name: "load", replicas: 2, constraints: [`node.hostname==${home}`] }));
    await after(cluster, cluster.user.setImage("db", "app:2"));
    expect(hostsOf(cluster)).toEqual([home]);
    await after(cluster, cluster.user.scale("db", 0));
    await after(cluster, cluster.user.scale("db", 1));
    expect(hostsOf(cluster)).toEqual([home]);
    await after(cluster, cluster.user.remove("db"));
    await after(cluster, cluster.user.create(db));
    expect(hostsOf(cluster)).toEqual([home]);
  });

  test("when its label changes, without a restart", async () => {
    const cluster = await started();
    const before = cluster.running("db").map(({ containerId }) => containerId);
    const labels = { "skep.data": "pin" };
    await after(
      cluster,
      cluster.user.update("db", (spec) => ({ ...spec, annotations: { name: "db", labels } })),
    );
    expect(cluster.running("db").map(({ containerId }) => containerId)).toEqual(before);
  });

  test("R-518 when it is scaled to 3, loses its home for a while, and is scaled to 1", async () => {
    const cluster = await started({ dataPolicy: "pin", maxReplicasPerNode: 1 });
    const home = homeOf(cluster) ?? "";
    await after(cluster, cluster.user.scale("db", 3));
    expect(hostsOf(cluster)).toEqual(["w1", "w2", "w3"]);
    await after(cluster, cluster.user.setAvailability(home, "DRAIN"));
    await after(cluster, cluster.user.scale("db", 1));
    expect(hostsOf(cluster)).toEqual([]);
    await after(cluster, cluster.user.setAvailability(home, "ACTIVE"));
    expect([hostsOf(cluster), homeOf(cluster)]).toEqual([[home], home]);
  });

  test("in the lowest slots, if each slot has a volume", async () => {
    const cluster = await started({ volume: "data-{{.Task.Slot}}", replicas: 3, dataPolicy: "pin" });
    const home = homeOf(cluster, "data-1") ?? "";
    await after(cluster, cluster.user.setAvailability(home, "DRAIN"));
    await after(cluster, cluster.user.scale("db", 1));
    await after(cluster, cluster.user.setAvailability(home, "ACTIVE"));
    expect(hostsOf(cluster)).toEqual([home]);
  });

  test("under prefer only while its home is up, and then with its new home", async () => {
    const cluster = await started({ dataPolicy: "prefer" });
    const first = cluster.host(homeOf(cluster) ?? "");
    first.powerOff();
    await cluster.advance(20_000);
    const second = homeOf(cluster);
    expect([second === first.name, hostsOf(cluster)]).toEqual([false, [second]]);
    first.powerOn();
    await after(cluster, cluster.user.force("db"));
    expect([hostsOf(cluster), listed(cluster.store.table("volume").get("data")).stale]).toEqual([
      [second],
      [first.nodeId],
    ]);
  });
});

describe("a bug planted into the scheduler is found", () => {
  const otherNode = (tx: Transaction, id: string) =>
    [...tx.table("node").by("hostname", "w1"), ...tx.table("node").by("hostname", "w2")].find((node) => node.id !== id)
      ?.id ?? "";

  /** `mutate` returns the row to write instead. */
  async function violationFor(
    mutate: (table: string, row: never, tx: Transaction) => object | undefined,
  ): Promise<string> {
    const plant = (part: string, tx: Transaction): Transaction => {
      if (part !== "scheduler") return tx;
      return {
        cluster: tx.cluster,
        version: tx.version,
        table: (name) => tx.table(name),
        delete: (table, id) => tx.delete(table, id),
        setStatus: (id, status) => tx.setStatus(id, status),
        put: (table, row) => {
          const withMutation = mutate(table, row as never, tx);
          if (withMutation) tx.put(table, withMutation as never);
        },
      };
    };
    const run = async () => {
      const cluster = await started({}, { plant });
      await after(cluster, cluster.user.force("db"));
      await after(cluster, cluster.user.create({ ...db, name: "second", replicas: 2, isVolumeReadOnly: true }));
      await after(cluster, cluster.user.remove("db"));
      await after(cluster, cluster.user.create({ ...db, name: "heir" }));
    };
    return run().then(() => "nothing was found", String);
  }

  test("the checks find nothing without a planted bug", async () => {
    expect(await violationFor((_table, row) => row)).toBe("nothing was found");
  });

  test("it places a task away from its home", async () => {
    const away = (table: string, row: Task, tx: Transaction) =>
      table === "task" && row.nodeId !== "" && row.revision > 1 ? { ...row, nodeId: otherNode(tx, row.nodeId) } : row;
    expect(await violationFor(away)).toMatch(/no task starts away from its home unasked: .* its volume data is on/);
  });

  test("it writes no home", async () => {
    expect(await violationFor((table, row) => (table === "volume" ? undefined : row))).toContain("data got no home");
  });

  test("it changes a home", async () => {
    const moved = (table: string, row: Volume, tx: Transaction) =>
      table === "volume" && row.service === "heir" ? { ...row, home: otherNode(tx, row.home) } : row;
    expect(await violationFor(moved)).toContain("volume data lost its home");
  });
});
