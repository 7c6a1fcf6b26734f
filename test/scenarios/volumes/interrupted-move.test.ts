// A move that ends between the installation of its copy and the change of the home leaves that copy on the target.

import { expect, test, vi } from "vitest";
import { SwarmError } from "../../../src/base/index.ts";
import type { LeaderRuntime } from "../../../src/manager/leader-runtime.ts";
import { copiesOf } from "../../../src/model/index.ts";
import { commandLineOf } from "../../cli/support/cluster.ts";
import { SimCluster } from "../../simulator/cluster/index.ts";
import { listed } from "../../support/copies.ts";

async function database(
  options: { readonly hosts: number; readonly managers?: number },
  home: (cluster: SimCluster) => string,
) {
  const cluster = await SimCluster.start({ ...options, isSilent: true });
  const skep = commandLineOf(cluster);
  const name = home(cluster);
  const others = cluster.hosts.filter((host) => host.name !== name);
  for (const host of others) await skep(`node update --availability pause ${host.name}`);
  await cluster.do(cluster.user.create({ name: "db", volume: "data", dataPolicy: "follow" }));
  await cluster.eventually("db runs", () => cluster.running("db").length === 1);
  await skep(`node update --availability active ${others[0]?.name}`);
  const row = () => cluster.store.table("volume").get("data");
  return {
    cluster,
    skep,
    home: name,
    target: others[0]?.name ?? "",
    row,
    /** Calls `interrupt` in place of the result of the last pass, or of the pass itself. */
    onLastPass: (when: "before" | "after", interrupt: () => Promise<never>) => {
      const { copier } = cluster.leading as LeaderRuntime;
      const copy = copier.copy.bind(copier);
      return vi.spyOn(copier, "copy").mockImplementation(async (order, ...rest) => {
        if (!order.isFinal || when === "after") await copy(order, ...rest);
        if (order.isFinal) await interrupt();
      });
    },
    states: () => copiesOf(row() ?? expect.fail("no row")).map(({ state }) => state),
  };
}

test("the leader's host is switched off in the last pass: the next drain reports no diverged copy", async () => {
  const leader = (cluster: SimCluster) => cluster.managers.leader?.name ?? "";
  const { cluster, skep, home, target, row, onLastPass, states } = await database({ hosts: 0, managers: 3 }, leader);
  let isInstalled = false;
  onLastPass("after", () => new Promise(() => (isInstalled = true)));
  await skep(`node update --availability drain ${home}`);
  await cluster.eventually("the copy is installed", () => isInstalled);
  cluster.host(home).powerOff();
  await cluster.eventually("the move fails", () => row()?.failure !== undefined, 60_000);
  // While the home is down, that copy may be the last one.
  await skep("volume prune --force");
  expect(states()).toEqual(["home", "superseded"]);

  cluster.host(home).powerOn();
  await cluster.eventually("db has moved", () => cluster.running("db")[0]?.host === target, 120_000);
  await cluster.advance(15_000);
  expect((await skep("volume ls")).out + (await skep("service explain db")).out).not.toMatch(/own copies/);
  expect([listed(row()).split, listed(row()).diverged]).toEqual([[], []]);
});

test.each([
  ["after", ["home", "superseded"]],
  ["before", ["home"]],
] as const)("a move that fails %s the installation lists the copies %j", async (when, expected) => {
  const { cluster, skep, target, row, onLastPass, states } = await database({ hosts: 2 }, () => "w1");
  onLastPass(when, () => Promise.reject(new SwarmError("Aborted", "the response was lost")));
  await skep(`volume move --detach data ${target}`);
  await cluster.eventually("the move fails", () => row()?.failure !== undefined);
  expect(states()).toEqual(expected);
});
