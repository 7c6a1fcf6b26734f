// Measures overlay networks: traffic on each path, names, programming the kernel, and the managers' messages.
//   npm run bench -- network [--only traffic,move,tunnel,kernel,feed] [--rounds 5]
//   npm run bench -- network --beside COMMIT      only the overlay, beside that of an earlier commit
// Needs root, and iperf3, wrk and dnsperf for the traffic. The tunnel also needs wg and wireguard-go.
// Exits 1 when a target is missed. Meant for a quiet machine.

import { parseArgs } from "node:util";
import { which } from "../test/e2e/support/detect.ts";
import { realHosts } from "../test/e2e/support/index.ts";
import { besideOption } from "./support/beside.ts";
import { measureFeed } from "./support/network/feed.ts";
import { type Figure, figureRow, isMissed } from "./support/network/figure.ts";
import { measureKernel } from "./support/network/kernel.ts";
import { measureBeside, measureMove, measureTraffic, measureTunnel } from "./support/network/traffic.ts";
import { align } from "./support/report.ts";

const parts = new Map([
  ["traffic", measureTraffic],
  ["move", measureMove],
  ["tunnel", measureTunnel],
  ["kernel", measureKernel],
  ["feed", measureFeed],
]);
const all = [...parts.keys()].join(",");
const { values: flags } = parseArgs({
  options: {
    only: { type: "string", default: all },
    rounds: { type: "string", default: "5" },
    ...besideOption,
  },
});
const chosen = flags.only.split(",").map((name) => parts.get(name) ?? fail(`--only takes ${all}, not '${name}'`));
if (!/^[1-9]\d*$/.test(flags.rounds)) fail(`--rounds takes a whole number above 0, not '${flags.rounds}'`);
const found = realHosts();
if (!found.ok) fail(`no real hosts: ${found.why}`);
const missing = ["iperf3", "wrk", "dnsperf"].filter((program) => which(program) === undefined);
if (chosen.includes(measureTraffic) && missing.length > 0) fail(`install ${missing.join(" ")} to measure the traffic`);
if (chosen.includes(measureTunnel) && !flags.beside && !["iperf3", "wrk", "wg", "wireguard-go"].every(which))
  fail("install iperf3, wrk, wireguard-tools and wireguard-go to measure the tunnel");

const { beside } = flags;
for (const measure of beside ? [(rounds: number) => measureBeside(beside, rounds)] : chosen) {
  const figures: readonly Figure[] = await measure(Number(flags.rounds));
  console.log(`${align(figures.map(figureRow))}\n`);
  if (figures.some(isMissed)) process.exitCode = 1;
}

function fail(message: string): never {
  console.error(message);
  process.exit(2);
}
