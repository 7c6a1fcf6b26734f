// Random deploys, removals, renames, drains, changes of the manager, full disks and kills. Afterwards, each event and
// each figure that a model expects is returned, or the command exits with 1 and names the gap.
//
// A quiet minute follows each step. The model knows what every service and site used in it.

import { expect, test } from "vitest";
import { findService } from "../../src/manager/control/index.ts";
import { commandLineOf } from "../cli/support/cluster.ts";
import { entriesOf } from "../cli/support/journal.ts";
import { SimCluster } from "../simulator/cluster/index.ts";
import { SeededRandom } from "../simulator/random.ts";
import { freshSeed } from "../support/seeds.ts";

const minuteMs = 60_000;
/** The seed 7 has two releases that must not be merged. */
const seeds = Array.from({ length: Number(process.env["SIM_SEEDS"] ?? 1) }, (_, at) => freshSeed(at + 7));

interface Minute {
  readonly atMs: number;
  /** By the name of a service. */
  readonly mib: Readonly<Record<string, number>>;
  readonly requests: number;
  /** No leader measured it, or its only copy was destroyed. */
  mayLack: boolean;
}

test.each(seeds)("seed %i: the history is whole, or names its gaps", async (seed) => {
  const random = new SeededRandom(seed);
  const cluster = await SimCluster.start({ seed, hosts: 2, areManagersHosts: true, keepsUsage: true, isSilent: true });
  const { clock } = cluster;
  const skep = commandLineOf(cluster);
  const done: string[] = [];
  const ok = async (line: string, files = {}) => {
    const { exit, err } = await skep(line, { files });
    expect(exit, `${done.join(", ")}: ${line}: ${err}`).toBe(0);
  };
  const leader = () => cluster.managers.leader ?? expect.unreachable();
  const leaderHost = () => cluster.host(leader().name);
  const others = () => cluster.hosts.filter((host) => host !== leaderHost());
  for (const host of cluster.hosts) {
    host.diskUsedPercent = 40;
    await cluster.do(host.stopDaemon());
    host.startDaemon();
  }
  const settle = () =>
    cluster.eventually(
      "all are connected",
      () => !!cluster.leading && cluster.hosts.every((each) => each.isConnected),
      120_000,
    );
  await settle();

  const events: string[] = [];
  const minutes: Minute[] = [];
  let shop: { readonly key: string; readonly mib: number } | undefined;
  let names = 0;
  const deploy = async (key: string) => {
    const mib = 10 + done.length;
    const service = {
      image: "web:1",
      labels: { "skep.sim": `use=0.1,${mib}m` },
      deploy: { labels: { "skep.http": `http://${key}.test:80` } },
    };
    const files = { "c.yml": JSON.stringify({ services: { [key]: service } }) };
    await ok("stack deploy --detach=false --prune -c c.yml shop", files);
    events.push("shop converged", ...(shop && shop.key !== key ? [`shop_${shop.key} removed`] : []));
    shop = { key, mib };
  };
  /** Lets the next whole minute pass that begins after `waitMs`. */
  const passMinute = async (waitMs: number, mayLack: boolean) => {
    const atMs = Math.ceil((clock.now() + waitMs) / minuteMs) * minuteMs;
    await cluster.advance(atMs + minuteMs / 2 - clock.now());
    const requests = mayLack ? 0 : 1 + random.int(99);
    if (shop && !mayLack)
      leaderHost().proxy.count(findService(cluster.store, `shop_${shop.key}`).id, false, requests, 0, 10);
    await cluster.advance(minuteMs / 2 + 5_000);
    minutes.push({ atMs, mib: shop ? { [`shop_${shop.key}`]: shop.mib } : {}, requests, mayLack });
  };
  const killLeader = async (meanwhile: () => Promise<void>) => {
    const host = leaderHost();
    host.killDaemon();
    await meanwhile();
    host.startDaemon();
  };

  const steps: Readonly<Record<string, () => Promise<unknown>>> = {
    deploy: () => deploy(shop?.key ?? `web${names}`),
    rename: () => deploy(`web${++names}`),
    async remove() {
      if (shop === undefined) return;
      await ok("stack rm shop");
      events.push(`shop_${shop.key} removed`);
      shop = undefined;
    },
    async drain() {
      const { name } = random.pick(cluster.hosts) ?? expect.unreachable();
      await ok(`node update --availability drain ${name}`);
      await cluster.advance(5_000);
      await ok(`node update --availability active ${name}`);
      events.push(`${name} drained`, `${name} activated`);
    },
    async demote() {
      const former = leader().name;
      const { name } = random.pick(others()) ?? expect.unreachable();
      await ok(`node promote ${name}`);
      await cluster.eventually("two vote", () => cluster.voters.length === 2);
      await ok(`node demote ${former}`);
      await cluster.eventually("one votes", () => cluster.voters.length === 1 && leader().name === name);
      events.push(`${name} promoted`, `${former} demoted`);
    },
    async "nearly full disk"() {
      const host = leaderHost();
      host.diskUsedPercent = 99.6;
      await passMinute(0, false);
      host.diskUsedPercent = 40;
    },
    async "full disk"() {
      const manager = leader();
      manager.disk.capacityBytes = 0;
      await cluster.advance(20_000);
      manager.repairDisk();
    },
    kill: () => killLeader(async () => {}),
    outage: () => killLeader(() => passMinute(0, true)),
    async "lost files"() {
      const { disk } = leader();
      await killLeader(() => disk.remove("usage"));
      for (const minute of minutes) minute.mayLack = true;
    },
  };

  const check = async () => {
    for (const { atMs, mib, requests, mayLack } of minutes) {
      const what = `the minute at ${new Date(atMs).toISOString()} of ${done.join(", ")}`;
      const figures = async (command: string, field: string) => {
        const period = `--since ${atMs / 1000} --until ${(atMs + minuteMs) / 1000}`;
        const { exit, out, err } = await skep(`${command} ${period} --format json`);
        const rows = out.split("\n").flatMap((line) => (line ? JSON.parse(line) : []));
        const found = rows.filter((row) => row[field]).map((row) => [/shop_\w+/.exec(row.Name)?.[0], row[field]]);
        return exit === 0 ? Object.fromEntries(found) : `${exit} ${err}`;
      };
      const expected = (figure: (mib: number) => unknown) =>
        mayLack
          ? `1 WARNING: The history has no usage from ${secondText(atMs)} to ${secondText(atMs + minuteMs)}.\n`
          : Object.fromEntries(Object.entries(mib).map(([name, each]) => [name, figure(each)]));
      expect(await figures("service stats", "MemoryBytes"), what).toEqual(
        expected((each) => expect.closeTo(each * 2 ** 20, -3)),
      );
      expect(await figures("site ls", "RequestCount"), what).toEqual(expected(() => requests));
    }
    const listed = (await entriesOf(skep)).flatMap(({ Object: { Name }, Action, Count }) =>
      /converged|removed|drained|activated|promoted|demoted/.test(Action) ? Array(Count).fill(`${Name} ${Action}`) : [],
    );
    expect(listed, done.join(", ")).toEqual(events);
  };

  const kinds = Object.keys(steps);
  const shuffled = [...kinds, "deploy"].map((kind) => ({ kind, at: random.uint32() })).sort((a, b) => a.at - b.at);
  for (const kind of ["deploy", ...shuffled.map((each) => each.kind)]) {
    if (kind === "lost files") {
      await cluster.advance(minuteMs / 2);
      await check();
    }
    done.push(kind);
    await steps[kind]?.();
    await settle();
    await passMinute(30_000, false);
  }
  await cluster.advance(minuteMs / 2);
  await check();
});

const secondText = (ms: number): string => new Date(ms).toISOString().replace(".000", "");
