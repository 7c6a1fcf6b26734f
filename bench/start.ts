// Measures the time from a daemon's start to its first answer. It also compares `skep service ls` with the smallest Node
// program that sends the same request.
//   sudo npm run bench -- start
// Exits 1 when a target is missed. Meant for a quiet machine.

import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { eventually, type Host, startHosts } from "../test/e2e/support/index.js";
import { BenchCluster, median } from "./support/cluster.js";
import { installedProgram, plainEnv } from "./support/installed.js";
import { type Figure, figureRow, isMissed } from "./support/network/figure.js";
import { align } from "./support/report.js";
import { skep } from "./support/side.js";

const starts = 7;
const commands = 41;

await using hosts = await startHosts(2);
const [manager, worker] = [hosts.host(1), hosts.host(2)];
for (const host of hosts.all) host.daemon.program = installedProgram;
const figures: Figure[] = [
  { what: "first answer, in no swarm", value: await startMs(worker), unit: "ms", atMost: 150 },
];
await worker.killDaemon("SIGTERM");
const cluster = new BenchCluster(skep, hosts.all);
await cluster.form(1);
await cluster.create("bench-start", 1);
figures.push(
  { what: "first answer, worker", value: await startMs(worker), unit: "ms" },
  { what: "first answer, only manager", value: await startMs(manager), unit: "ms" },
  ...listServices(manager),
);
console.log(align(figures.map(figureRow)));
process.exitCode = figures.some(isMissed) ? 1 : 0;

async function startMs(host: Host): Promise<number> {
  const times: number[] = [];
  for (let round = 0; round < starts; round += 1) {
    await host.killDaemon("SIGTERM");
    const from = performance.now();
    const answered = eventually(async () => (await host.daemon.http.get("/_ping")).status === 200, {
      what: "the daemon answers",
      withinMs: 60_000,
      everyMs: 5,
    }).then(() => times.push(performance.now() - from));
    await Promise.all([host.startDaemon(), answered]);
  }
  return median(times);
}

function listServices({ folder, daemon: { socketPath } }: Host): readonly Figure[] {
  const script = join(folder, "request.cjs");
  const request = JSON.stringify({ socketPath, path: "/services?status=true" });
  writeFileSync(script, `require("node:http").get(${request}, (answer) => answer.pipe(process.stdout));`);
  const rounds = Array.from({ length: commands }, () => ({
    node: runMs([...plainEnv, "node", script]),
    skep: runMs([...installedProgram, "-H", `unix://${socketPath}`, "service", "ls"]),
  }));
  const nodeMs = median(rounds.map((round) => round.node));
  const skepMs = median(rounds.map((round) => round.skep));
  return [
    { what: "one request from Node", value: nodeMs, unit: "ms" },
    { what: "skep service ls", value: skepMs, unit: "ms" },
    { what: "their ratio", value: skepMs / nodeMs, unit: "×", atMost: 1.15 },
  ];
}

function runMs([program = "", ...args]: readonly string[]): number {
  const from = performance.now();
  if (!execFileSync(program, args).includes("bench-start")) throw new Error(`${args.join(" ")} lists no service`);
  return performance.now() - from;
}
