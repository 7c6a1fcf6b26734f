// Compares Docker's own swarm mode and Skep on the same hosts, in alternating rounds. The results are ratios.
//   npm run bench -- swarm [--rounds 4] [--managers 1] [--workers 4] [--sides docker,skep] [--replicas 1,10,50,100]
//     [--only join,create,scale,job,loss,lists] [--json FILE] [--beside COMMIT] [--network] [--reuse]
// Each round also starts and removes the same containers with plain engine calls, which is the floor.
// With `--network`, the services join an overlay network that no node has yet. That has no floor.
// Each round forms new swarms, so Skep's daemons are seconds old while the engines keep running. With `--reuse`, each side
// keeps one swarm on hosts of its own. The turns then follow each other closely, beside the other sides' idle hosts.
// Exits 1 when a bar is missed. Meant for a quiet machine: both sides suffer from noise, but not at the same moment.

import { writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { type Host, realHosts, startHosts } from "../test/e2e/support/index.ts";
import { besideOption, tablesBeside, versionsOf } from "./support/beside.ts";
import { BenchCluster } from "./support/cluster.ts";
import { PlainContainers } from "./support/plain-containers.ts";
import { type Bars, type Measured, missed, note, table } from "./support/report.ts";
import { docker, type Side, skep, skepOf } from "./support/side.ts";

const { values: flags } = parseArgs({
  options: {
    rounds: { type: "string", default: "4" },
    managers: { type: "string", default: "1" },
    workers: { type: "string", default: "4" },
    sides: { type: "string", default: "docker,skep" },
    replicas: { type: "string", default: "1,10,50,100" },
    only: { type: "string" },
    json: { type: "string" },
    network: { type: "boolean" },
    reuse: { type: "boolean" },
    ...besideOption,
  },
});
const managers = Number(flags.managers);
/** A single task is measured three times a round, because its time varies most. */
const sizes = flags.replicas.split(",").flatMap((size) => (size === "1" ? [1, 1, 1] : [Number(size)]));
const sides = flags.sides
  .split(",")
  .flatMap((name) => ({ docker, skep: versionsOf(flags.beside).map(skepOf) })[name] ?? fail(`no side ${name}`));

const LIST_CLIENTS = 8;
const LIST_MS = 3_000;
/** The number of services in a list. */
const LISTED = 20;
/** Replicas of the service that loses a worker. Two of them run on each of five hosts. */
const LOSS_REPLICAS = 10;

/** Skep compared with the floor. */
const floorBars: Bars = Object.fromEntries(
  sizes
    .filter((size) => size >= 50)
    .flatMap((size) =>
      ["create", "remove"].map((verb) => [`${verb} ${size}`, { atMost: verb === "create" ? 1.05 : 1.15 }]),
    ),
);
/** Skep compared with Docker. */
const bars: Bars = {
  join: { atMost: 1 },
  "create 50": { atMost: 1 },
  "scale 5 to 25": { atMost: 1 },
  "job of 7 by 2": { atMost: 0.8 },
  "worker loss": { atMost: 0.25 },
  "lists/s": { atLeast: 1 },
};

type Tell = (measure: string, value: number) => void;

const parts: Readonly<Record<string, (cluster: BenchCluster, tell: Tell) => Promise<void>>> = {
  // Forming the swarm has measured it.
  async join() {},
  async create(cluster, tell) {
    for (const replicas of sizes) {
      const { id, tookMs } = await cluster.create(`bench-${replicas}`, replicas);
      tell(`create ${replicas}`, tookMs);
      tell(`remove ${replicas}`, await cluster.remove(id, replicas));
    }
  },
  async scale(cluster, tell) {
    const { id } = await cluster.create("bench-scale", 5);
    tell("scale 5 to 25", await cluster.scale(id, 25));
    await cluster.remove(id, 25);
  },
  async job(cluster, tell) {
    const { id, tookMs } = await cluster.runJob(7, 2);
    tell("job of 7 by 2", tookMs);
    await cluster.remove(id, 7);
  },
  async loss(cluster, tell) {
    const { id } = await cluster.create("bench-loss", LOSS_REPLICAS);
    tell("worker loss", await cluster.loseWorker(id, LOSS_REPLICAS));
    await cluster.remove(id, LOSS_REPLICAS);
  },
  async lists(cluster, tell) {
    const ids: string[] = [];
    for (let index = 0; index < LISTED; index += 1) ids.push((await cluster.create(`bench-list-${index}`, 0)).id);
    tell("lists/s", await cluster.listsPerSecond(LIST_CLIENTS, LIST_MS));
    for (const id of ids) await cluster.remove(id, 0);
  },
};
const only = flags.only?.split(",") ?? Object.keys(parts);
const chosen = only.map((name) => parts[name] ?? fail(`--only takes ${Object.keys(parts).join(", ")}, not '${name}'`));

const found = realHosts();
if (!found.ok) fail(`no real hosts: ${found.why}`);
const measured: Measured = new Map();
const size = managers + Number(flags.workers);
const hasFloor = !flags.network;
await using hosts = await startHosts(flags.reuse ? size * (sides.length + Number(hasFloor)) : size);
const reused = new Map<Side, BenchCluster>();
for (const [at, side] of flags.reuse ? sides.entries() : []) {
  reused.set(side, await form(side, hosts.all.slice(at * size, (at + 1) * size), teller(side.name, 1)));
}
for (let round = 1; round <= Number(flags.rounds); round += 1) {
  // The sides take turns in going first, because a machine gets slower after many containers.
  for (const side of round % 2 === 0 ? sides : sides.toReversed()) await measure(side, round);
  if (hasFloor) await measureFloor(hosts.all.slice(-size), teller("floor", round));
}
const names = flags.sides.split(",");
console.log(`\n${managers} managers, ${flags.workers} workers, ${flags.rounds} rounds\n`);
const withFloor = new Map([...measured].filter(([, values]) => values.has("floor")));
console.log(tablesBeside(measured, names, bars, flags.beside));
if (withFloor.size > 0) console.log(`\n${table(withFloor, ["floor", skep.name], floorBars)}`);
if (flags.json !== undefined) {
  writeFileSync(
    flags.json,
    JSON.stringify(
      [...measured].map(([name, values]) => [name, Object.fromEntries(values)]),
      null,
      2,
    ),
  );
}
const notMet = [...missed(measured, names, bars), ...missed(withFloor, ["floor", skep.name], floorBars)];
if (notMet.length > 0) console.log(`\nmissed: ${notMet.join(", ")}`);
process.exitCode = notMet.length > 0 ? 1 : 0;

async function form(side: Side, all: readonly Host[], tell: Tell): Promise<BenchCluster> {
  const cluster = new BenchCluster(side, all);
  const { initMs, joinMs } = await cluster.form(managers);
  tell("init", initMs);
  tell("join", joinMs);
  const warm = await cluster.create("bench-warm", 2 * all.length);
  await cluster.remove(warm.id, 2 * all.length);
  return cluster;
}

async function measure(side: Side, round: number): Promise<void> {
  const tell = teller(side.name, round);
  const cluster = reused.get(side) ?? (await form(side, hosts.all, tell));
  if (flags.network) await cluster.useNewNetwork(`bench-${round}`);
  for (const part of chosen) await part(cluster, tell);
  if (!flags.reuse) await cluster.clear();
}

async function measureFloor(all: readonly Host[], tell: Tell): Promise<void> {
  const containers = new PlainContainers(all);
  for (const count of only.includes("create") ? sizes : []) {
    tell(`create ${count}`, await containers.add(count));
    tell(`remove ${count}`, await containers.remove());
  }
  if (!only.includes("scale")) return;
  await containers.add(5);
  tell("scale 5 to 25", await containers.add(20));
  await containers.remove();
}

function teller(side: string, round: number): Tell {
  return (name, value) => {
    note(measured, name, side, value);
    const unit = name.endsWith("/s") ? "" : " ms";
    console.log(`round ${round}  ${side.padEnd(7)} ${name.padEnd(14)} ${value.toFixed(0)}${unit}`);
  };
}

function fail(message: string): never {
  console.error(message);
  process.exit(2);
}
