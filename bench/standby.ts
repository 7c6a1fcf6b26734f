// Measures a standby's age and the CPU time of a cycle, against rsync of the same changes. With --idle, it measures idle groups.
//   npm run bench -- standby [--megabytes 1000] [--files 50000] [--round-trip 100] [--seconds 120] [--idle 30]
// A transaction rewrites one page of a table, appends to a log, and flushes that. Every 25th adds an upload.

import { loadavg } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { busybox, type Host, realHosts } from "../test/e2e/support/index.ts";
import { PooledProject } from "../test/e2e/support/pooled-project.ts";
import { join } from "../test/e2e/support/swarm.ts";
import { startTopology } from "../test/e2e/support/topologies/index.ts";
import { descendantsCpuSeconds, useOf } from "./support/process-use.ts";

const { values: flags } = parseArgs({
  options: {
    megabytes: { type: "string", default: "1000" },
    files: { type: "string", default: "50000" },
    "round-trip": { type: "string", default: "0" },
    seconds: { type: "string", default: "120" },
    idle: { type: "string", default: "0" },
  },
});
const seconds = Number(flags.seconds);
const metricsAddress = "127.0.0.1:9323";
const writer = `const fs = require("fs"); process.chdir(process.argv[1]);
  const table = fs.openSync("table", "r+"); const log = fs.openSync("log", "a"); const pages = fs.fstatSync(table).size >> 13;
  let count = 0; const startMs = Date.now();
  setInterval(() => {
    for (; count < (Date.now() - startMs) / 20; count++) {
      const page = crypto.getRandomValues(Buffer.alloc(8192));
      fs.writeSync(table, page, 0, 8192, 8192 * Math.floor(Math.random() * pages));
      fs.writeSync(log, page);
      if (count % 25 === 0) fs.writeFileSync("uploads/new" + count, page);
    }
    fs.fdatasyncSync(log);
  }, 20);`;

const found = realHosts();
if (!found.ok) {
  console.error(`no real hosts: ${found.why}`);
  process.exit(2);
}
const places = [{ kind: "public" }, { kind: "public", delayMs: Number(flags["round-trip"]) / 2 }] as const;
const topology = await startTopology(places, { images: [busybox] });
const home = topology.host(1);
const standby = topology.host(2);
try {
  for (const host of topology.all) await PooledProject.mountSrv(host);
  await Promise.all([home.startDaemon({ extra: ["--metrics-addr", metricsAddress] }), standby.startDaemon()]);
  await home.skep(["swarm", "init", "--advertise-addr", home.address]);
  await home.skep(["swarm", "update", "--dispatcher-heartbeat", "30s"]);
  await join(standby, home, "worker");
  await (Number(flags.idle) > 0 ? measureIdle(Number(flags.idle)) : measureBusy());
  console.log(`load ${loadavg()[0]?.toFixed(1)}`);
} finally {
  await topology.end();
}

async function measureBusy(): Promise<void> {
  const cpuPerCycle = async (forSeconds: number): Promise<number> => {
    const before = cpuOf(home) + cpuOf(standby);
    await sleep(forSeconds * 1_000);
    return (cpuOf(home) + cpuOf(standby) - before) / (forSeconds / 10);
  };
  await sleep(10_000);
  const rest = await cpuPerCycle(20);
  const [project] = await deploy(1, async (own) => {
    const upload = `head -c ${Number(flags.files) * 2}K /dev/urandom | split -a 4 -b 2K - uploads/`;
    await own.sh(`cd ${own.volumePath}; head -c ${flags.megabytes}M /dev/urandom > table; mkdir uploads; ${upload}`);
  });
  if (project === undefined) return;
  await home.start([process.execPath, "-e", writer, `${project.volumePath}/`], `${home.directory}/writer.log`);
  await sleep(15_000);
  const ages: number[] = [];
  const endMs = performance.now() + seconds * 1_000;
  for (; performance.now() < endMs; await sleep(500)) ages.push(...(await agesOf()));
  console.log(`oldest standby ${Math.max(...ages).toFixed(1)} s, in ${ages.length} samples`);
  // Samples cost CPU time too, so this is a period of its own.
  const busy = await cpuPerCycle(seconds);
  console.log(`CPU of both daemons and their programs in 10 s: ${busy.toFixed(2)} s, and ${rest.toFixed(2)} s at rest`);
  // As between two hosts, rsync sends only the changed blocks.
  const copy = `${home.directory}/rsync-copy`;
  const timed = `time rsync -aHAX --inplace --no-whole-file ${project.volumePath}/ ${copy}`;
  const script = `cp -a ${project.volumePath}/ ${copy}; sleep 10; TIMEFORMAT='%U %S'; { ${timed}; } 2>&1`;
  const [user = 0, system = 0] = (await project.sh(script)).split(" ").map(Number);
  console.log(`CPU of one rsync ${(user + system).toFixed(2)} s`);
}

async function measureIdle(count: number): Promise<void> {
  const share = async (forSeconds: number): Promise<string> => {
    const before = topology.all.map(cpuOf);
    await sleep(forSeconds * 1_000);
    return topology.all
      .map((host, at) => `${((100 * (cpuOf(host) - (before[at] ?? 0))) / forSeconds).toFixed(1)}%`)
      .join(" and ");
  };
  await sleep(10_000);
  console.log(`CPU of the home and the standby without groups: ${await share(seconds / 4)}`);
  await deploy(count);
  // The first restore points and the records of the deploys come first.
  await sleep(70_000);
  const version = async () => (await metricsOf()).match(/^skep_raft_applied_index \d+/m)?.[0];
  const before = await version();
  console.log(
    `with ${count} idle groups: ${await share(seconds)}; Raft before and after: ${before}, ${await version()}`,
  );
  console.log(`oldest standby ${Math.max(...(await agesOf()))} s`);
}

/** Starts the projects on the home, fills them, and waits for their standbys. */
async function deploy(
  count: number,
  fill?: (project: PooledProject) => Promise<void>,
): Promise<readonly PooledProject[]> {
  const projects = Array.from({ length: count }, (_, at) => new PooledProject(home, `shop${at}`));
  await home.skep(["node", "update", "--availability", "pause", standby.name]);
  for (const project of projects) {
    const options = `--label skep.snapshots=standby --mount src=${project.name}_rows,dst=/d --no-resolve-image --init`;
    await project.skep(`service create -d --name ${project.name} ${options} ${busybox.name} sleep 99999`);
  }
  for (const { volumePath } of projects)
    while ((await home.exec(["test", "-L", volumePath], { mayFail: true })).code !== 0) await sleep(1_000);
  for (const project of projects) await fill?.(project);
  await home.skep(["node", "update", "--availability", "active", standby.name]);
  while ((await agesOf()).filter((age) => age < 15).length < count) await sleep(2_000);
  return projects;
}

async function agesOf(): Promise<readonly number[]> {
  return [...(await metricsOf()).matchAll(/^skep_standby_age_seconds\S* (\S+)/gm)].map(([, age]) => Number(age));
}

async function metricsOf(): Promise<string> {
  const command = ["curl", "-fsS", "--noproxy", "*", `http://${metricsAddress}/metrics`];
  return (await home.exec(command)).stdout;
}

/** Kernel threads are left out. */
function cpuOf({ daemon: { pid = 0 } }: Host): number {
  return useOf(pid).cpuSeconds + descendantsCpuSeconds(pid);
}
