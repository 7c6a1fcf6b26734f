// Shows a database that survives its host. A standby needs a disk and an engine for each host, so this demo builds two
// hosts from Linux namespaces. It needs root and `npm run programs`, and removes the hosts when it ends.

import { postgresWithClients } from "../test/e2e/support/dump-images.ts";
import { startHosts } from "../test/e2e/support/index.ts";
import { PooledProject } from "../test/e2e/support/pooled-project.ts";
import { StandbyShop } from "../test/e2e/support/standby-shop.ts";
import { nodeStates, startSwarm } from "../test/e2e/support/swarm.ts";
import { check, Narrator } from "./demo/tell.ts";

const tell = new Narrator(new AbortController().signal);
await using hosts = await startHosts(2, { images: [postgresWithClients] });
const shop = new StandbyShop(hosts);
const manager = hosts.host(1);
const worker = hosts.host(2);
let acknowledged: readonly number[] = [];

async function show(line: string): Promise<void> {
  tell.did(`h1$ skep ${line}`);
  for (const printed of (await shop.skep(line)).split("\n")) tell.did(printed);
}

await tell.step("PostgreSQL takes orders on h2, with the label skep.snapshots=standby", async () => {
  await Promise.all(hosts.all.map((host) => PooledProject.mountSrv(host)));
  await startSwarm(hosts);
  await shop.skep("node update --availability pause h1");
  await shop.up();
  await shop.skep("node update --availability active h1");
  await shop.untilServing(worker);
  await shop.untilStandby(manager);
  await show("volume ls");
  return { seen: "h1 has a copy of the database and its uploads" };
});

await tell.step("h2 loses its power", async () => {
  await worker.shutDown("power cut");
  acknowledged = (await shop.acknowledgedOn(worker)).map(({ n }) => n);
  await shop.until("h2 is down", async () => (await nodeStates(manager))["h2"] === "Down Active");
  return { seen: `h2 is down, after ${acknowledged.length} orders` };
});

await tell.step("One command starts the project on the standby, without a backup", async () => {
  await show("backup restore --all --yes");
  await shop.untilServing(manager);
  return { seen: "h1 takes orders" };
});

await tell.step("pg_amcheck reads the database, and each order has its upload", async () => {
  const orders = new Set(await shop.checkLive(manager));
  const kept = acknowledged.filter((n) => orders.has(n)).length;
  check(kept > 0, "no order has survived");
  return { seen: `${kept} orders have survived, and the last ${acknowledged.length - kept} are only on h2's disk` };
});
tell.sum();
