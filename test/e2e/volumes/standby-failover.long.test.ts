// PostgreSQL with uploads and `skep.snapshots=failover`, on three real managers.

import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, expect, test } from "vitest";
import { needs } from "../../support/programs.ts";
import { postgresWithClients } from "../support/dump-images.ts";
import { type Host, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { PooledProject } from "../support/pooled-project.ts";
import { scaled } from "../support/scale.ts";
import { StandbyShop, shopVolumes } from "../support/standby-shop.ts";
import { startSwarm } from "../support/swarm.ts";

const rounds = Number(process.env["SKEP_FAILOVERS"] ?? scaled({ release: 1, soak: 10 }));
const megabytes = Number(process.env["SKEP_STANDBY_MB"] ?? 50);
let hosts: Hosts;
let shop: StandbyShop;

/** Waits until a failover is armed. The third host takes the commands from then on. */
async function untilArmed(): Promise<{ readonly home: Host; readonly standby: Host }> {
  const named = (name: string | undefined) => hosts.all.find((host) => host.name === name) as Host;
  const [home, standby] = await shop.until("the standby would take over", async () => {
    const listed = await shop.skep("volume ls --format {{.Name}},{{.Node}},{{.Standby}}");
    const found = /^shop_data,(\w+),(\w+), .*, failover$/m.exec(listed);
    return found ? ([named(found[1]), named(found[2])] as const) : undefined;
  });
  shop.manager = hosts.all.find((host) => host !== home && host !== standby) as Host;
  await shop.untilServing(home);
  return { home, standby };
}

async function boot(host: Host): Promise<void> {
  await host.powerOn();
  await PooledProject.mountSrv(host);
  await host.startEngine();
  await host.startDaemon();
}

/** Takes the home away. Returns the time until the standby served, and the acknowledged orders that it lacks. */
async function failOver(lose: (home: Host) => Promise<void>, bringBack: (home: Host) => Promise<void>) {
  const { home, standby } = await untilArmed();
  const armedMs = Date.now();
  await sleep(Math.random() * 10_000);
  await lose(home);
  const lostMs = Date.now();
  await shop.untilServing(standby);
  const ordersOn = async (host: Host) => (await shop.acknowledgedOn(host)).filter(({ atMs }) => atMs > armedMs);
  const firstMs = Math.min(...(await ordersOn(standby)).map(({ atMs }) => atMs));
  const kept = await shop.checkLive(standby);
  const acknowledged = await ordersOn(home);
  // The old writers were frozen or dead before the new ones started.
  expect(acknowledged.filter(({ atMs }) => atMs >= firstMs - 5_000)).toEqual([]);
  const lost = acknowledged.filter(({ n }) => !kept.includes(n));
  await bringBack(home);
  await shop.until(
    "the old tasks are gone",
    async () => (await home.containers(["com.docker.swarm.task.id"])).length === 0,
  );
  expect((await ordersOn(home)).filter(({ n }) => !acknowledged.some((each) => each.n === n))).toEqual([]);
  if (lost.length > 0) await expectKept(home, lost);
  const lostSpanMs = Math.max(0, ...lost.map(({ atMs }) => atMs - (lost[0]?.atMs ?? 0)));
  const load = await shop.sh(standby, "cut -d ' ' -f 1 /proc/loadavg");
  const result = { servedMs: firstMs - lostMs, lostOrders: lost.length, lostSpanMs, load };
  console.log(JSON.stringify(result));
  return result;
}

/** The old copy is reported, passes `pg_amcheck`, and has the orders that the failover lost. */
async function expectKept(old: Host, lost: readonly { readonly n: number }[]): Promise<void> {
  await shop.until("the old copy is reported", async () =>
    (await shop.problems()).includes("volume-left-behind shop_data"),
  );
  const kept = await shop.check(old, `${old.directory}/docker/volumes/shop_data/_data`, "/srv/shop/uploads");
  expect(lost.filter(({ n }) => !kept.includes(n))).toEqual([]);
  for (const volume of shopVolumes)
    await shop.until(`${volume} is dismissed`, () => shop.skep(`volume dismiss ${volume}`));
}

/** Reads the guard's own record of the frozen cgroups, because a gap in the orders may also come from a busy machine. */
async function expectNeverFrozen(host: Host, seconds: number): Promise<void> {
  const script = `for _ in $(seq ${2 * seconds}); do grep -o '"frozen":[^]]*]' /run/skep/lease/holds.json; sleep 0.5; done`;
  expect(await shop.sh(host, `${script} | sort -u`)).toBe('"frozen":[]');
}

/** Returns the longest time without an order while `disturb` ran. The same containers must still run. */
async function longestGapMs(disturb: (home: Host, standby: Host) => Promise<void>): Promise<number> {
  const { home, standby } = await untilArmed();
  const ids = async () => (await home.containers(["com.docker.swarm.task.id"])).map(({ id }) => id).sort();
  const before = await ids();
  const startMs = Date.now();
  await disturb(home, standby);
  expect([(await untilArmed()).home.name, await ids()]).toEqual([home.name, before]);
  const times = (await shop.acknowledgedOn(home)).flatMap(({ atMs }) => (atMs > startMs ? atMs : []));
  return Math.max(...times.map((atMs, at) => atMs - (times[at - 1] ?? startMs)));
}

onRealHosts(...needs(["btrfs", "rsync", "postgres"], "a failover", { timeout: 400_000 * rounds }), () => {
  beforeAll(
    async () => {
      hosts = await startHosts(3, { images: [postgresWithClients] });
      await Promise.all(hosts.all.map((host) => PooledProject.mountSrv(host)));
      await startSwarm(hosts, { managers: 3 });
      shop = new StandbyShop(hosts);
      await shop.up("failover");
      const { home, standby } = await untilArmed();
      await shop.addBallast(home, megabytes);
      await shop.untilStandby(standby);
    },
    300_000 + 50 * megabytes,
  );
  afterAll(() => hosts?.end(), 120_000);

  test("does not follow a lost quorum, a restart of the daemon or a killed guard, which freeze nothing", async () => {
    const gapMs = await longestGapMs(async (home) => {
      const others = hosts.all.filter((host) => host !== home);
      for (const host of others) await host.killDaemon();
      await expectNeverFrozen(home, 35);
      for (const host of others) await host.startDaemon();
      await home.killDaemon("SIGTERM");
      await expectNeverFrozen(home, 24);
      await home.startDaemon();
      await shop.sh(home, "kill -9 $(cat /run/skep/lease/pid); sleep 3; kill -0 $(cat /run/skep/lease/pid)");
    });
    console.log(JSON.stringify({ gapMs }));
  });

  test("loses nothing after an orderly shutdown", async () => {
    expect((await failOver((home) => home.shutDown("orderly"), boot)).lostOrders).toBe(0);
  });

  test("follows a power cut", async () => {
    for (let round = 0; round < rounds; round++) await failOver((home) => home.shutDown("power cut"), boot);
  });

  test("freezes a host that is cut off before the standby starts", async () => {
    const cutOff = (home: Host) => home.linkDown();
    const reconnect = (home: Host) => home.linkUp();
    for (let round = 0; round < rounds; round++)
      expect((await failOver(cutOff, reconnect)).lostOrders).toBeGreaterThan(0);
  });
});
