// Measures the memory that three managers and a worker take from their hosts at rest. It measures Docker's own swarm
// mode on the same hosts afterwards. Each swarm has run and removed one task on each node, and then rests for SECONDS.
//   sudo npm run bench -- rest [SECONDS] [--rounds 5] [--alone] [--beside COMMIT]
// `--alone` compares one host that serves a site instead, and counts shared pages once (support/one-host.ts).
// Each round has new hosts, and a figure is the median of the rounds. Exits 1 when a target is missed.

import { setTimeout as delay } from "node:timers/promises";
import { parseArgs } from "node:util";
import { type Host, type Hosts, startHosts } from "../test/e2e/support/index.ts";
import { nameServerPid } from "../test/e2e/support/names/index.ts";
import { besideOption, versionsOf } from "./support/beside.ts";
import { BenchCluster, median } from "./support/cluster.ts";
import { type Figure, figureRow, isMissed } from "./support/network/figure.ts";
import { launcherOf, measureOneHost } from "./support/one-host.ts";
import { treeMemory } from "./support/process-tree.ts";
import { align } from "./support/report.ts";
import { docker, type Side, skep, type Version } from "./support/side.ts";

const { values: flags, positionals } = parseArgs({
  options: { rounds: { type: "string", default: "5" }, alone: { type: "boolean", default: false }, ...besideOption },
  allowPositionals: true,
});
if (!/^[1-9]\d*$/.test(flags.rounds)) throw new Error(`--rounds takes a whole number above 0, not '${flags.rounds}'`);
const restMs = 1000 * Number(positionals[0] ?? 60);
if (!(restMs >= 1000 && restMs <= 3_600_000)) throw new Error("SECONDS must be a number from 1 to 3600");
const hostCount = 4;
const roles = [
  { name: "leader", host: 1, atMost: 100 },
  { name: "follower", host: 2, atMost: 100 },
  { name: "worker", host: 4, atMost: 70 },
];

const versions = versionsOf(flags.beside);
if (flags.alone) {
  const report = await measureOneHost(versions, Number(flags.rounds), restMs);
  console.log(report.text);
  if (report.isMissed) process.exitCode = 1;
}
for (const version of flags.alone ? [] : versions) {
  const figures = await measureRounds(version);
  console.log(`${version.name}\n${align(figures.map(figureRow))}\n`);
  if (version.name === skep.name && figures.some(isMissed)) process.exitCode = 1;
}

async function measureRounds(version: Version): Promise<readonly Figure[]> {
  const rounds: (readonly Figure[])[] = [];
  while (rounds.length < Number(flags.rounds)) rounds.push(await measureRound(version));
  return (rounds[0] ?? []).map((figure, at) => {
    const all = rounds.map((round) => round[at] ?? figure).sort((a, b) => a.value - b.value);
    const values = all.map(({ value }) => value);
    // The unit names the anonymous memory of the middle round.
    return { ...(all[all.length >> 1] ?? figure), value: median(values), rounds: values };
  });
}

async function measureRound(version: Version): Promise<readonly Figure[]> {
  await using hosts = await startHosts(hostCount);
  for (const host of hosts.all) host.daemon.program = launcherOf(version);
  const engines = (subject: string) => measure(hosts, subject, ({ engine }) => engine.pid);
  const before = engines("engine alone");
  const parts = await inSwarm(hosts, skep, async (cluster) => [
    ...engines("engine beside Skep"),
    ...measure(hosts, "Skep", ({ daemon }) => daemon.pid, { hasTargets: true }),
    await measureNameServer(hosts, cluster),
  ]);
  const baseline =
    version.name === skep.name ? await inSwarm(hosts, docker, async () => engines("engine in swarm mode")) : [];
  return [...before, ...parts, ...baseline];
}

async function inSwarm(
  hosts: Hosts,
  side: Side,
  measureAll: (cluster: BenchCluster) => Promise<readonly Figure[]>,
): Promise<readonly Figure[]> {
  const cluster = new BenchCluster(side, hosts.all);
  await cluster.form(3);
  const { id } = await cluster.create("bench-rest", hosts.all.length);
  await cluster.remove(id, hosts.all.length);
  await delay(restMs);
  const measured = await measureAll(cluster);
  await cluster.clear();
  return measured;
}

/** A node runs its name server only while it has a task on an overlay network. */
async function measureNameServer(hosts: Hosts, cluster: BenchCluster): Promise<Figure> {
  const id = await cluster.createOnOverlay("bench-names", hosts.all.length);
  const node = hosts.host(hostCount);
  const { stdout: kib } = await node.exec(["ps", "-o", "rss=", "-p", await nameServerPid(node)]);
  await cluster.remove(id, hosts.all.length);
  return { what: "skep-names, node with an overlay network", value: Number(kib) / 1024, unit: "MiB" };
}

function measure(
  hosts: Hosts,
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
