// What the history of usage costs. Exits 1 when a target is missed.
//   sudo npm run bench -- history idle [--seconds 60] [--rounds 3] [--beside COMMIT]
//   sudo npm run bench -- history month
//   npm run bench -- history nodes
// `idle` lets three managers rest with five services. Both versions run at the same time, on hosts of their own.
// `month` asks a real leader of three for the month of one of 100 services, and then for those of all.
// `nodes` feeds the leader's real components, on a real disk, with the samples of 1,000 nodes and 1,000 services.

import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { parseArgs } from "node:util";
import { openDisk } from "../src/base/host/index.ts";
import { silentLog as log } from "../src/base/index.ts";
import type { PastUsage } from "../src/docker/index.ts";
import { UsageCopyRequest } from "../src/gen/skep/v1/dispatcher.ts";
import { Node } from "../src/gen/skep/v1/objects.ts";
import { UsageCopy } from "../src/manager/usage/past/copy.ts";
import { PastUsageReader } from "../src/manager/usage/past/history.ts";
import { fileSlots, minuteRing, monthRing, positionOf, Slots, slotBytesOf } from "../src/manager/usage/past/rings.ts";
import { kindOf } from "../src/manager/usage/past/series.ts";
import { SwarmTime } from "../src/manager/usage/past/time.ts";
import type { NodeCaller } from "../src/model/index.ts";
import { busybox, eventually, type Host, startHosts } from "../test/e2e/support/index.ts";
import { leaderOf, setHeartbeat, startSwarm } from "../test/e2e/support/swarm.ts";
import { VirtualClock } from "../test/simulator/index.ts";
import { besideOption, type Version, versionsOf } from "./support/beside.ts";
import { median, timed } from "./support/cluster.ts";
import { type Figure, figureRow, isMissed } from "./support/network/figure.ts";
import { treeMemory } from "./support/process-tree.ts";
import { align } from "./support/report.ts";

const { values: flags, positionals } = parseArgs({
  options: { seconds: { type: "string", default: "60" }, rounds: { type: "string", default: "3" }, ...besideOption },
  allowPositionals: true,
});
if (!/^[1-9]\d{1,3}$/.test(flags.seconds)) throw new Error("--seconds takes a whole number from 10 to 9999");
if (!/^[1-9]$/.test(flags.rounds)) throw new Error("--rounds takes a whole number from 1 to 9");
const part = { idle, month, nodes }[positionals[0] ?? ""];
if (part === undefined) throw new Error("name a part: idle, month or nodes");
const figures = await part();
console.log(align(figures.map(figureRow)));
if (figures.some(isMissed)) process.exitCode = 1;

async function idle(): Promise<readonly Figure[]> {
  const versions = versionsOf(flags.beside);
  const all: (readonly Figure[])[][] = [];
  while (all.length < Number(flags.rounds)) all.push(await Promise.all(versions.map(rest)));
  const [own = [], earlier = []] = (all[0] ?? []).map((first, version) =>
    first.map((figure, at) => {
      const rounds = all.map((round) => round[version]?.[at]?.value ?? 0);
      return { ...figure, value: median(rounds), rounds };
    }),
  );
  const added = earlier.map(({ what, value, unit }, at) => ({
    what: what.replace(/^\S+/, "increase,"),
    value: Math.max(0, (own[at]?.value ?? 0) - value),
    unit,
    atMost: unit === "MiB" ? 5 : 0.3,
  }));
  return [...own, ...earlier, ...added];
}

async function rest({ name, program }: Version): Promise<readonly Figure[]> {
  await using hosts = await startHosts(3, { images: [busybox] });
  const launcher = (program.at(-1) ?? "").replace(/\.js$/, "");
  for (const host of hosts.all)
    host.daemon.program = ["env", "-u", "NODE_EXTRA_CA_CERTS", "-u", "SSL_CERT_FILE", launcher];
  await startSwarm(hosts, { managers: 3 });
  const create = ["service", "create", "-d", "--no-resolve-image", "--stop-signal=KILL", busybox.name, "sleep", "1d"];
  for (let count = 0; count < 5; count++) await hosts.host(1).skep(create);
  // V8 shrinks its heap in the first minutes.
  await delay(150_000);
  const leader = await leaderOf(hosts, hosts.host(1));
  const roles = { leader, follower: hosts.all.find((host) => host !== leader) ?? leader };
  const seconds = Number(flags.seconds);
  const measure = async ([role, host]: readonly [string, Host]): Promise<readonly Figure[]> => {
    const beforeMs = cpuMsOf(host);
    const memory: number[] = [];
    for (let left = seconds; left > 0; left -= 5) {
      await delay(1000 * Math.min(left, 5));
      memory.push(treeMemory(host.daemon.pid ?? 0, "VmRSS"));
    }
    return [
      { what: `${name}, ${role}: memory`, value: median(memory), unit: "MiB" },
      { what: `${name}, ${role}: CPU`, value: (cpuMsOf(host) - beforeMs) / seconds / 10, unit: "% of a core" },
    ];
  };
  return (await Promise.all(Object.entries(roles).map(measure))).flat();
}

async function month(): Promise<readonly Figure[]> {
  await using hosts = await startHosts(3, { images: [] });
  await startSwarm(hosts, { managers: 3 });
  await setHeartbeat(hosts.host(1), "4s");
  const names = Array.from({ length: 100 }, (_, at) => `web${at}`);
  for (const Name of names) {
    const spec = { Name, TaskTemplate: { ContainerSpec: { Image: "busybox" } }, Mode: { Replicated: { Replicas: 0 } } };
    await hosts.host(1).daemon.http.ok("POST", "/services/create", { body: spec });
  }
  await Promise.all(hosts.all.map(({ daemon }) => daemon.end("SIGTERM")));
  for (const name of names) {
    const bytes = monthOf(`service.${name}`);
    for (const { daemon } of hosts.all) {
      mkdirSync(join(daemon.dataDirectory, "usage"), { recursive: true });
      writeFileSync(join(daemon.dataDirectory, "usage", `service.${name}`), bytes);
    }
  }
  await Promise.all(hosts.all.map(({ daemon }) => daemon.start()));
  const hasLeader = () => leaderOf(hosts, hosts.host(1)).then(Boolean, () => false);
  await eventually(hasLeader, { what: "a manager leads", withinMs: 60_000 });
  // The leader compares the copies meanwhile.
  await delay(60_000);
  const leader = await leaderOf(hosts, hosts.host(1));
  const read = async (name: string): Promise<void> => {
    const { json } = await leader.daemon.http.ok("GET", `/skep/v1/services/${name}/usage?since=1&points=750`);
    if ((json as PastUsage).NanoCPUs.filter(Boolean).length < 715) throw new Error(`${name} lacks its month`);
  };
  const beforeMs = hosts.all.map(cpuMsOf);
  const rounds: number[] = [];
  for (const name of names) rounds.push(await timed(() => read(name)));
  const cpuMs = hosts.all.reduce((sum, host, at) => sum + cpuMsOf(host) - (beforeMs[at] ?? 0), 0);
  return [
    { what: "a month's chart of one of 100 services", value: median(rounds), rounds, unit: "ms", atMost: 200 },
    { what: "its CPU time on all three managers", value: cpuMs / names.length, unit: "ms" },
    { what: "all 100 charts, one after the other", value: rounds.reduce((sum, each) => sum + each), unit: "ms" },
  ];
}

/** One sample in each slot. So each read finds gaps and asks the other managers, which is its worst case. */
function monthOf(series: string): Uint8Array {
  const file = new Slots(series, "service", fileSlots);
  const nowTick = Math.floor(Date.now() / 10_000);
  for (const ring of [minuteRing, monthRing]) {
    for (let tick = nowTick; tick > nowTick - ring.slots * ring.ticksPerSlot; tick -= ring.ticksPerSlot) {
      const slot = new Slots(series, "service", 1);
      slot.add(ring, tick, [1 + Math.random() * 1e9, Math.random() * 1e9, Math.random() * 1e6, Math.random() * 1e6]);
      file.bytes.set(slot.bytes, positionOf(ring, tick) * slot.bytes.length);
    }
  }
  return file.bytes;
}

async function nodes(): Promise<readonly Figure[]> {
  const root = mkdtempSync(join(tmpdir(), "skep-history-"));
  const clock = new VirtualClock();
  const own = new UsageCopy({ disk: openDisk(root), clock, log });
  const each = <T>(count: number, value: T) =>
    Object.fromEntries(Array.from({ length: count }, (_, at) => [String(at).padStart(25, "x"), value]));
  const sum = { NanoCPUs: 1e8, MemoryBytes: 1e8, RxBytesPerSecond: 1e3, TxBytesPerSecond: 1e3, Tasks: 1 };
  const disks = (["skep", "engine"] as const).map((Use) => ({
    Use,
    Path: `/var/lib/${Use}`,
    TotalBytes: 9,
    FreeBytes: 5,
  }));
  const measured = {
    Nodes: each(1_000, sum),
    Hosts: each(1_000, { CPUShare: 0.5, MemoryShare: 0.5 }),
    Disks: each(1_000, disks),
    Services: each(1_000, sum),
    Sites: each(100, { requests: 9, errors: 1, timed: 9, totalMs: 90 }),
  };
  let sentBytes = 0;
  const call = async (_: Node, { value }: { readonly value: UsageCopyRequest }) => {
    sentBytes += UsageCopyRequest.encode({ ...value, number: 1 }).finish().length;
    return { kind: "away", message: "only the leader is measured" };
  };
  const end = new AbortController();
  const history = new PastUsageReader({
    clock,
    own,
    signal: end.signal,
    calls: { call: call as unknown as NodeCaller["call"] },
    nodeId: "m1",
    managers: () => ["m1", "m2", "m3"].map((id) => Node.fromPartial({ id })),
    time: new SwarmTime(clock, () => Array(1_000).fill(0)),
    measure: async () => measured,
  });
  history.run(end.signal).catch(() => undefined);
  const shares: number[] = [];
  try {
    for (let minute = 0; minute < 6; minute++) {
      const before = process.cpuUsage();
      await clock.advance(60_000);
      // Each request has 200 series, and the requests take turns.
      for (let turn = 0; turn < 210; turn++) await own.names();
      const { user, system } = process.cpuUsage(before);
      if (minute > 0) shares.push((user + system) / 600_000);
    }
    const names = readdirSync(join(root, "usage"));
    const usedBytes = names.reduce((all, name) => all + 512 * statSync(join(root, "usage", name)).blocks, 0);
    const fullBytes = names.reduce((all, name) => all + fileSlots * slotBytesOf(kindOf(name) ?? "site"), 0);
    return [
      { what: "series", value: names.length, unit: "", atLeast: 5_100 },
      { what: "CPU of the leader", value: median(shares), rounds: shares, unit: "% of a core" },
      { what: "sent to each other manager", value: sentBytes / 2 / 360 / 1000, unit: "kB/s" },
      { what: "disk after six minutes", value: usedBytes / 2 ** 20, unit: "MiB" },
      { what: "disk after 30 days", value: fullBytes / 2 ** 20, unit: "MiB" },
    ];
  } finally {
    end.abort();
    await own.close();
    rmSync(root, { recursive: true, force: true });
  }
}

/** Of all threads of the daemon. */
function cpuMsOf({ daemon: { pid } }: Host): number {
  const nanosOf = (id: string) => Number(readFileSync(`/proc/${pid}/task/${id}/schedstat`, "latin1").split(" ")[0]);
  return readdirSync(`/proc/${pid}/task`).reduce((sum, id) => sum + nanosOf(id) / 1e6, 0);
}
