// Measures the memory and processor time that three managers and a worker take from their hosts at rest. It measures
// Docker's own swarm mode on the same hosts afterwards. Each swarm has run and removed one task on each node.
//   sudo npm run bench -- rest [SECONDS]
// Exits 1 when a target is missed.

import { setTimeout as delay } from "node:timers/promises";
import { type Host, startHosts } from "../test/e2e/support/index.js";
import { bareHeartbeat } from "./support/bare-heartbeat.js";
import { BenchCluster } from "./support/cluster.js";
import { installedProgram } from "./support/installed.js";
import { type Figure, figureRow, isMissed } from "./support/network/figure.js";
import { treeUse } from "./support/process-tree.js";
import { align } from "./support/report.js";
import { docker, type Side, skep } from "./support/side.js";

const spanMs = 1000 * Number(process.argv[2] ?? 60);
if (!(spanMs >= 1000 && spanMs <= 3_600_000)) throw new Error("SECONDS must be a number from 1 to 3600");
const settleMs = 30_000;
const roles = [
  { name: "leader", host: 1, mib: 90, percent: 0.5 },
  { name: "follower", host: 2, mib: 90, percent: 0.5 },
  { name: "worker", host: 4, mib: 60, percent: 0.1 },
];

await using hosts = await startHosts(4);
for (const host of hosts.all) host.daemon.program = installedProgram;
const bare = bareHeartbeat(settleMs, spanMs);
await delay(settleMs);
const [figures, floor] = await Promise.all([measure("engine alone", ({ engine }) => engine.pid), bare]);
figures.push(floor);
await inSwarm(skep, () => [
  measure("engine beside Skep", ({ engine }) => engine.pid),
  measure("Skep", ({ daemon }) => daemon.pid, { hasTargets: true }),
]);
await inSwarm(docker, () => [measure("engine in swarm mode", ({ engine }) => engine.pid)]);
console.log(align(figures.map(figureRow)));
process.exitCode = figures.some(isMissed) ? 1 : 0;

async function inSwarm(side: Side, measures: () => readonly Promise<Figure[]>[]): Promise<void> {
  const cluster = new BenchCluster(side, hosts.all);
  await cluster.form(3);
  const { id } = await cluster.create("bench-rest", hosts.all.length);
  await cluster.remove(id, hosts.all.length);
  await delay(settleMs);
  figures.push(...(await Promise.all(measures())).flat());
  await cluster.clear();
}

async function measure(
  subject: string,
  pidOn: (host: Host) => number | undefined,
  { hasTargets = false } = {},
): Promise<Figure[]> {
  const measured = roles.map(async ({ name, host, mib, percent }): Promise<Figure[]> => {
    const what = `${subject}, ${name}`;
    const pid = pidOn(hosts.host(host));
    if (pid === undefined) throw new Error(`${what}: the process does not run`);
    const before = treeUse(pid);
    await delay(spanMs);
    const { cpuMs, residentMiB, anonymousMiB } = treeUse(pid);
    const unit = `MiB (${anonymousMiB.toFixed(0)} anonymous)`;
    return [
      { what, value: residentMiB, unit, ...(hasTargets && { atMost: mib }) },
      { what: "", value: (100 * (cpuMs - before.cpuMs)) / spanMs, unit: "%", ...(hasTargets && { atMost: percent }) },
    ];
  });
  return (await Promise.all(measured)).flat();
}
