// A deploy whose task upgrades its data for longer than the deploy waits.

import { expect, test } from "vitest";
import { findService } from "../../src/manager/control/index.js";
import { scanService } from "../../src/manager/insight/problems/scan.js";
import { SimCluster } from "../../src/sim/cluster/index.js";
import { commandLineOf } from "./support/cluster.js";

const listening = (hex: string) => ({ tcp: `   0: 00000000:${hex} 00000000:0000 0A \n`, udp: "" });
const file = (tag: number) => `
services:
  git:
    image: git:${tag}
    volumes: ["data:/data"]
    labels: { skep.sim: "use=0.1,64m" }
    deploy: { labels: { skep.http: "http://git.test:80" } }
volumes: { data: {} }`;

test("the deploy ends with 1 and rolls nothing back, one problem names the choice, and the start finishes", async () => {
  const cluster = await SimCluster.start({ hosts: 1 });
  const host = cluster.host("w1");
  const skep = commandLineOf(cluster);
  const deploy = (tag: number) =>
    skep("stack deploy --resolve-image never --rollback-on-failure shop", { files: { "compose.yaml": file(tag) } });
  const problems = () =>
    scanService(findService(cluster.store, "shop_git"), {
      view: cluster.store,
      managers: new Map(),
      nowMs: cluster.clock.now(),
    })
      .filter(({ kind }) => kind === "site-port-closed" || kind === "replicas-missing")
      .map(({ kind, remedies }) => [kind, remedies.at(-1)]);
  host.sockets = listening("0050");
  expect(await deploy(1)).toMatchObject({ exit: 0 });

  host.sockets = listening("0016");
  const { exit, err } = await deploy(2);
  expect(exit).toBe(1);
  expect(err).toContain("It may be migrating its data, so Skep does not interrupt it.");
  expect(err).toContain(
    "--rollback-on-failure: nothing was rolled back, because shop_git is still starting and may be migrating its data",
  );
  expect(err).not.toContain("check the target port");
  expect(problems()).toEqual([["site-port-closed", expect.stringContaining("skep service rollback shop_git")]]);

  host.sockets = listening("0050");
  await cluster.advance(15_000);
  expect([cluster.running("shop_git").map(({ image }) => image), problems()]).toEqual([["git:2"], []]);
});

test("after 20 s the deploy says what it sees, and the rollback that it names ends the wait", async () => {
  const cluster = await SimCluster.start({ hosts: 1 });
  const host = cluster.host("w1");
  const skep = commandLineOf(cluster);
  const deploy = (tag: number) =>
    skep("stack deploy --resolve-image never --timeout 40s shop", {
      files: { "compose.yaml": file(tag).replace("0.1", "0.001") },
    });
  host.sockets = listening("0050");
  await deploy(1);
  host.sockets = { tcp: "   1: 0501000A:A028 0201000A:1538 01 \n", udp: "" };
  const notice =
    "shop_git.1 is not listening on 80/tcp yet. It is connected to a server on port 5432. Skep waits up to 5 minutes, in case it is running a migration. If it is not, roll back with 'skep service rollback shop_git'.";
  expect((await deploy(2)).out.split("\n").filter((line) => line.includes("Skep waits"))).toEqual([notice]);
  expect((await skep("service explain shop_git")).out).toContain("connected to a server on port 5432");
  await skep("service rollback --detach shop_git");
  host.sockets = listening("0050");
  await cluster.advance(15_000);
  expect(cluster.running("shop_git").map(({ image }) => image)).toEqual(["git:1"]);
});
