// PostgreSQL with uploads switches to its standby on two real hosts: after the loss of its host, and in a drain.

import { join as joinPath, resolve } from "node:path";
import { afterEach, expect, test } from "vitest";
import { exampleOf, missingLines } from "../../support/manual.ts";
import { needs } from "../../support/programs.ts";
import { StorageServer } from "../support/bucket.ts";
import { postgresWithClients } from "../support/dump-images.ts";
import { type Host, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { PooledProject } from "../support/pooled-project.ts";
import { scaled } from "../support/scale.ts";
import { StandbyShop, shopVolumes } from "../support/standby-shop.ts";
import { join, nodeStates, startSwarm } from "../support/swarm.ts";

const megabyte = 1024 * 1024;
/** The data that the second drain has in addition. */
const largeMegabytes = Number(process.env["SKEP_STANDBY_MB"] ?? scaled({ release: 200, soak: 1_000 }));
const [restoreStep, drainStep] = exampleOf("standby").steps.concat(
  exampleOf("standby#move-without-losing-a-write").steps,
);
let hosts: Hosts;
let shop: StandbyShop;

/** h1 is the only manager. */
async function start(homeNumber: 1 | 2): Promise<readonly [home: Host, standby: Host]> {
  hosts = await startHosts(2, { images: [postgresWithClients] });
  const home = hosts.host(homeNumber);
  const standby = hosts.host(3 - homeNumber);
  await Promise.all(hosts.all.map((host) => PooledProject.mountSrv(host)));
  await startSwarm(hosts);
  shop = new StandbyShop(hosts);
  await shop.skep(`node update --availability pause ${standby.name}`);
  await shop.up();
  await shop.skep(`node update --availability active ${standby.name}`);
  await shop.untilServing(home);
  return [home, standby];
}

const receivedBytes = async (host: Host) =>
  Number(await shop.sh(host, `awk '$1 ~ /^e/ { sum += $2 } END { printf "%d", sum }' /proc/net/dev`));

const untilHealthy = () => expect.poll(() => shop.problems(), { timeout: 80_000, interval: 2_000 }).toEqual([]);

async function boot(host: Host): Promise<void> {
  await host.powerOn();
  await PooledProject.mountSrv(host);
  await host.startEngine();
  await host.startDaemon();
}

/** Checks the output of the restore against the data. Returns the orders that were lost. */
async function expectPromoted(output: string, old: Host, next: Host, acknowledged: readonly Order[]) {
  console.log(output);
  const time = new RegExp(`restored the standby on ${next.name} with the data from (\\S+)`).exec(output)?.[1];
  expect(output).not.toContain("WARNING");
  await shop.untilServing(next);
  const orders = await shop.checkLive(next);
  const lost = acknowledged.filter(({ n }) => !orders.includes(n));
  console.log(`${lost.length} of the ${acknowledged.length} orders on ${old.name} were lost`);
  expect(acknowledged.filter(({ atMs }) => atMs < Date.parse(time ?? "")).length).toBeGreaterThan(0);
  expect(lost.filter(({ atMs }) => atMs < Date.parse(time ?? ""))).toEqual([]);
  return lost;
}

type Order = Awaited<ReturnType<StandbyShop["acknowledgedOn"]>>[number];

/** Cuts the power of a host that has writes which its standby lacks. */
async function lose(home: Host, standby: Host): Promise<readonly Order[]> {
  await shop.untilStandby(standby);
  await home.linkDown();
  await shop.untilServing(home);
  const acknowledged = await shop.acknowledgedOn(home);
  await home.shutDown("power cut");
  return acknowledged;
}

/** The returned host keeps its writes, runs no task, and receives less than the ballast. */
async function expectStandbyAgain(old: Host, lost: readonly Order[]): Promise<void> {
  await shop.untilStandby(old);
  const reported = async () => (await shop.problems()).filter((each) => each.startsWith("volume-left-behind"));
  await shop.until("both old copies are reported", async () => (await reported()).length === 2);
  await shop.skep("volume prune -f");
  const kept = await shop.check(old, `${old.directory}/docker/volumes/shop_data/_data`, "/srv/shop/uploads");
  expect([lost.length > 0, lost.filter(({ n }) => !kept.includes(n))]).toEqual([true, []]);
  expect(await old.containers(["com.docker.swarm.task.id"])).toEqual([]);
  console.log(`${old.name} has received ${await receivedBytes(old)} bytes since its boot`);
  expect(await receivedBytes(old)).toBeLessThan(40 * megabyte);
}

/** Runs a command that stops the project. Returns the longest time without an order, and checks that none is lost. */
async function downtimeMs(line: string, from: Host, to: Host): Promise<number> {
  await shop.untilServing(from);
  const seen = new Map<number, number>();
  const startMs = Date.now();
  const read = async () => {
    for (const host of [from, to]) for (const { n, atMs } of await shop.acknowledgedOn(host)) seen.set(n, atMs);
  };
  await read();
  const firstRun = Math.max(...seen.keys());
  await shop.skep(line);
  // Each run of the application begins with a later number.
  await shop.until(
    "the project has restarted",
    async () => {
      await read();
      return Math.max(...seen.keys()) > firstRun + 1_000;
    },
    300,
  );
  const orders = await shop.checkLive(to);
  const recent = [...seen].filter(([, atMs]) => atMs > startMs - 2_000);
  expect(recent.filter(([n]) => !orders.includes(n))).toEqual([]);
  const times = recent.map(([, atMs]) => atMs).sort((a, b) => a - b);
  return Math.max(...times.slice(1).map((atMs, at) => atMs - (times[at] ?? 0)));
}

onRealHosts(...needs(["btrfs", "rsync", "postgres", "restic", "rclone"], "a standby", { timeout: 500_000 }), () => {
  afterEach(() => hosts?.end(), 120_000);

  test("replaces a lost worker without a bucket, which returns as the standby and later as the home", async () => {
    const [old, next] = await start(2);
    await shop.addBallast(old, 50);
    const acknowledged = await lose(old, next);
    await shop.until("the home is down", async () => (await nodeStates(next))["h2"] === "Down Active");
    expect(await shop.skep("backup restore --all", true)).toContain("Power off h2");
    const output = await shop.skep(restoreStep?.command.replace("skep ", "") ?? "");
    expect(missingLines(restoreStep?.shown ?? [], output)).toEqual([]);
    const lost = await expectPromoted(output, old, next, acknowledged);
    await boot(old);
    await expectStandbyAgain(old, lost);

    // The promotion sets the diverged copies aside, and they stay until they are dismissed.
    await downtimeMs(drainStep?.command.replace("skep ", "") ?? "", next, old);
    await shop.skep("node update --availability active h1");
    await shop.skep("volume prune -f");
    const data = `${old.directory}/docker/volumes/shop_data.skep-aside-*/_data`;
    const check = () => shop.check(old, data, "/srv/shop/uploads.skep-aside-*Z");
    // They are leaving the pool, which may disturb a read.
    await expect.poll(check).toEqual(expect.arrayContaining(lost.map(({ n }) => n)));
    await shop.until("the set-aside copies have left the pool", () =>
      shop.sh(old, `[ -z "$(ls ${old.daemon.dataDirectory}-pools/shop/mnt/retired)" ] && echo yes`),
    );
    expect(await check()).toEqual(expect.arrayContaining(lost.map(({ n }) => n)));
    for (const volume of shopVolumes) await shop.skep(`volume dismiss ${volume}`);
    await untilHealthy();
  });

  test("takes the project in a drain and a move, without a copy at either size", async () => {
    const [first, second] = await start(1);
    await shop.addBallast(first, 50);
    await shop.untilStandby(second);
    const restartMs = await downtimeMs("compose restart", first, first);
    const moveMs = async (line: string, from: Host, to: Host): Promise<number> => {
      await shop.untilStandby(to);
      const before = (await receivedBytes(from)) + (await receivedBytes(to));
      const tookMs = await downtimeMs(line, from, to);
      await shop.untilStandby(from);
      expect((await receivedBytes(from)) + (await receivedBytes(to)) - before).toBeLessThan(40 * megabyte);
      await shop.skep(`node update --availability active ${from.name}`);
      return tookMs;
    };
    const drain = "node update --availability drain --move-directories";
    const smallMs = await moveMs(`${drain} h1`, first, second);
    await shop.addBallast(second, largeMegabytes);
    const largeMs = await moveMs(`${drain} h2`, second, first);
    const movedMs = await moveMs("volume move /srv/shop/uploads h2", first, second);
    const load = await shop.sh(first, "cut -d ' ' -f 1 /proc/loadavg");
    console.log(JSON.stringify({ restartMs, smallMs, largeMs, movedMs, largeMegabytes, load }));
    await untilHealthy();
  });

  test("keeps both copies if its promotion ends before any of its changes", async () => {
    hosts = await startHosts(1);
    const directory = `${hosts.host(1).directory}/crashes`;
    await hosts.host(1).exec(["mkdir", directory]);
    const script = [
      process.execPath,
      resolve("test/e2e/support/pool-crashes.ts"),
      directory,
      "promote",
      "promoteHalfway",
    ];
    expect((await hosts.host(1).exec(script, { timeoutMs: 460_000 })).stdout).toMatch(
      /^promote ([6-9]|\d\d)\npromoteHalfway \1\n$/,
    );
  });

  const sources = ["a bucket", "a file of the state", "a file from before a move", "nothing"];
  test.each(sources)("replaces the only manager with %s", async (saved) => {
    const isMoved = saved === "a file from before a move";
    await start(isMoved ? 2 : 1);
    const old = hosts.host(1);
    const next = hosts.host(2);
    const address = `--advertise-addr ${next.address}`;
    let commands = ["swarm leave --force", `swarm init ${address}`];
    if (saved === "a bucket") {
      const { url, envFile } = await StorageServer.start(hosts).then((server) => server.startRest());
      const target = `${url} --env-file ${envFile} --recovery-key-file ${joinPath(hosts.run.path, "recovery.key")}`;
      await shop.skep(`backup init ${target}`);
      await shop.skep("backup run -q");
      commands = [`system restore ${target} ${address}`];
    } else if (saved !== "nothing") {
      await shop.untilStandby(isMoved ? old : next);
      const file = joinPath(hosts.run.path, "state.backup");
      const key = `--key-file ${joinPath(hosts.run.path, "state.key")}`;
      await shop.skep(`system backup ${key} ${file}`);
      commands = [`system restore ${key} ${address} ${file}`];
    }
    // The saved state then names the remaining server as the home, where only an old copy is left.
    if (isMoved) await shop.skep("volume move /srv/shop/uploads h1");
    await shop.addBallast(old, 50);
    const acknowledged = await lose(old, next);
    shop.manager = next;
    await shop.until("the worker has no session", async () =>
      (await next.skep(["system", "status"], { mayFail: true })).stdout.includes("no session"),
    );
    for (const line of commands) console.log(await shop.skep(line));
    const output = await shop.skep("backup restore --all");
    if (saved === "nothing") await shop.up();
    const lost = await expectPromoted(output, old, next, acknowledged);
    if (saved === "a bucket") expect(await shop.skep("backup run -q")).not.toContain("WARNING");

    await boot(old);
    await old.skep(["swarm", "leave", "--force"], { timeoutMs: 120_000 });
    await join(old, next, "worker");
    await expectStandbyAgain(old, lost);
  });
});
