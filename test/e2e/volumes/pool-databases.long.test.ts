// Restore points of busy databases, and the guide's example.

import { afterAll, beforeAll, expect, test } from "vitest";
import { exampleOf, missingLines } from "../../support/manual.ts";
import { needs } from "../../support/programs.ts";
import { type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import {
  checkPoint,
  databaseImages,
  databasePrograms,
  deployDatabases,
  hasTablesScript,
  nextPointScript,
} from "../support/pooled-databases.ts";
import { PooledProject } from "../support/pooled-project.ts";
import { scaled } from "../support/scale.ts";
import { startSwarm } from "../support/swarm.ts";

const rounds = Number(process.env["SKEP_POOL_POINTS"] ?? scaled({ release: 5, soak: 100 }));

onRealHosts(...needs(databasePrograms, "databases in a pool", { timeout: 300_000 + rounds * 20_000 }), () => {
  let hosts: Hosts;
  let shop: PooledProject;
  let release = 0;
  const deploy = () => deployDatabases(shop, release++, { node: "h1", pauseSeconds: 0.05 });
  const orders = async () => Number(await shop.skep("compose exec -T db sh /var/lib/postgresql/data/count"));

  beforeAll(async () => {
    hosts = await startHosts(1, { images: databaseImages });
    shop = new PooledProject(hosts.host(1), "shop");
    await PooledProject.mountSrv(shop.host);
    await startSwarm(hosts);
    await deploy();
    await shop.untilPooled(4);
    await shop.until("the databases have rows", () => shop.sh(hasTablesScript(`${shop.pool}/mnt`)));
  });
  afterAll(() => hosts?.end());

  test("the guide's example undoes a wrong DELETE", async () => {
    const before = await orders();
    const newest = () => shop.sh(`ls ${shop.pool}/mnt/points | grep ^0 | tail -n 1`);
    const known = await newest();
    await shop.until("a minute has passed", async () => (await newest()) !== known);
    const time = new Date(Date.now() + 1_000).toISOString().replace(/\.\d+/, "");
    await shop.sh("sleep 2");
    await shop.host.skep(["service", "exec", "shop_db", "psql", "-c", "delete from orders"]);
    for (const { command, shown } of exampleOf("snapshots").steps)
      expect(missingLines(shown, await shop.skep(command.replace("skep ", "").replace("2m", time)))).toEqual([]);
    const restored = await shop.until("the database answers", orders);
    expect(restored).toBeGreaterThanOrEqual(before);
    await shop.until("orders arrive again", async () => (await orders()) > restored);
  });

  test("each restore point passes the databases' own checks, and each order has its upload", async () => {
    let before: readonly number[] = [0, 0, 0];
    let point = "";
    for (let round = 1; round <= rounds; round++) {
      await deploy();
      point = await shop.sh(`cd ${shop.pool}/mnt/points; ${nextPointScript(point)}; echo $point`);
      const counts = await checkPoint(shop, `${shop.pool}/mnt`, `points/${point}`);
      for (const [at, count] of counts.entries()) expect(count).toBeGreaterThan(before[at] ?? 0);
      before = counts;
      if (round % 10 === 0) console.info(`${round} points, the last with ${counts.join(", ")} rows`);
    }
  });
});
