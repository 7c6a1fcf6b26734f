// Measures the memory that three managers and a worker take from their hosts at rest. It measures Docker's own swarm
// mode on the same hosts afterwards. Each swarm has run and removed one task on each node, and then rests for SECONDS.
//   sudo npm run bench -- rest [SECONDS]
// Exits 1 when a target is missed.

import { resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { type Host, startHosts } from "../test/e2e/support/index.js";
import { BenchCluster } from "./support/cluster.js";
import { type Figure, figureRow, isMissed } from "./support/network/figure.js";
import { treeMemory } from "./support/process-tree.js";
import { align } from "./support/report.js";
import { docker, type Side, skep } from "./support/side.js";

const restMs = 1000 * Number(process.argv[2] ?? 60);
if (!(restMs >= 1000 && restMs <= 3_600_000)) throw new Error("SECONDS must be a number from 1 to 3600");
const roles = [
  { name: "leader", host: 1, atMost: 100 },
  { name: "follower", host: 2, atMost: 100 },
  { name: "worker", host: 4, atMost: 70 },
];
/** Starts Skep as on a user's host. Node would keep the extra certificates of a build machine in memory. */
const program = ["env", "-u", "NODE_EXTRA_CA_CERTS", "-u", "SSL_CERT_FILE", resolve("bin/skep")];

await using hosts = await startHosts(4);
for (const host of hosts.all) host.daemon.program = program;
const figures = [...measure("engine alone", ({ engine }) => engine.pid)];
await inSwarm(skep, () => [
  ...measure("engine beside Skep", ({ engine }) => engine.pid),
  ...measure("Skep", ({ daemon }) => daemon.pid, { hasTargets: true }),
]);
await inSwarm(docker, () => measure("engine in swarm mode", ({ engine }) => engine.pid));
console.log(align(figures.map(figureRow)));
process.exitCode = figures.some(isMissed) ? 1 : 0;

async function inSwarm(side: Side, measureAll: () => readonly Figure[]): Promise<void> {
  const cluster = new BenchCluster(side, hosts.all);
  await cluster.form(3);
  const { id } = await cluster.create("bench-rest", hosts.all.length);
  await cluster.remove(id, hosts.all.length);
  await delay(restMs);
  figures.push(...measureAll());
  await cluster.clear();
}

function measure(
  subject: string,
  pidOn: (host: Host) => number | undefined,
  { hasTargets = false } = {},
): readonly Figure[] {
  return roles.map(({ name, host, atMost }) => {
    const what = `${subject}, ${name}`;
    const pid = pidOn(hosts.host(host));
    if (pid === undefined) throw new Error(`${what}: the process does not run`);
    const unit = `MiB (${treeMemory(pid, "RssAnon").toFixed(0)} anonymous)`;
    return { what, value: treeMemory(pid, "VmRSS"), unit, ...(hasTargets && { atMost }) };
  });
}
