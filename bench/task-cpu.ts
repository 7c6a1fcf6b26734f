// Measures the processor time that all daemons together spend on each started task. Three managers also run the tasks.
//   npm run bench -- task-cpu [--rounds 5] [--replicas 30]
// Exits 1 when the median misses the target. The first round costs more, because its code runs for the first time.

import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { realHosts, startHosts } from "../test/e2e/support/index.js";
import { BenchCluster, median } from "./support/cluster.js";
import { useOf } from "./support/process-use.js";
import { skep } from "./support/side.js";

const targetMs = 10;
/** Lists of tasks cost the leader time too, so the benchmark asks rarely. */
const pollMs = 1_000;

const { values: flags } = parseArgs({
  options: { rounds: { type: "string", default: "5" }, replicas: { type: "string", default: "30" } },
});
const replicas = Number(flags.replicas);

const found = realHosts();
if (!found.ok) throw new Error(`no real hosts: ${found.why}`);
await using hosts = await startHosts(3);
const usedMs = (): number[] => hosts.all.map(({ daemon }) => useOf(daemon.pid ?? 0).cpuSeconds * 1000);
const cluster = new BenchCluster(skep, hosts.all);
const totals: number[] = [];
try {
  await cluster.form(3);
  // The new managers finish their start.
  await sleep(2_000);
  for (let round = 1; round <= Number(flags.rounds); round += 1) {
    const before = usedMs();
    const { id, tookMs } = await cluster.create("bench-cpu", replicas, pollMs);
    const shares = usedMs().map((ms, at) => (ms - (before[at] ?? 0)) / replicas);
    totals.push(shares.reduce((sum, ms) => sum + ms));
    const shown = shares.map((ms) => ms.toFixed(1)).join(" + ");
    console.log(`round ${round}  ${shown} ms a task, all run after ${tookMs.toFixed(0)} ms`);
    await cluster.remove(id, replicas);
  }
} finally {
  await cluster.clear();
}
const isMet = median(totals) <= targetMs;
console.log(`\nmedian ${median(totals).toFixed(1)} ms a task, target ${targetMs} ms ${isMet ? "met" : "MISSED"}`);
process.exitCode = isMet ? 0 : 1;
