// The whole manager at scale. Services are created over the HTTP API. Their tasks go through the orchestrator, the
// allocator, the scheduler and the dispatcher to the agents of many nodes. Embedded engines run them.
//   npm run bench -- whole-manager [--nodes 1000] [--tasks 100000] [--managers 3] [--services 100] [--hosts 2]
//     [--simulated] [--dials N] [--no-kill] [--cpu-prof FOLDER]
// Managers run the real daemon in their own processes. Nodes share a few processes (`--hosts`), each with its own
// certificate, its own connection and the real worker. All share this machine's processors. So the processor time per
// task is printed, too: other programs change it less than the clock.
// Then the leader is killed (kill -9). The bench measures when a write is accepted, when the nodes have a session with
// the next leader, how many went Down meanwhile, and when all tasks run again.
// With `--nodes 5000 --tasks 1000000 --services 1000`, add `--dials 64`. Otherwise the nodes' process stalls, and the
// swarm does not recover.

import os from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { parseArgs } from "node:util";
import { tasksMax } from "../src/model/index.ts";
import { eventually } from "../test/e2e/support/eventually.ts";
import { quantile } from "./support/load.ts";
import { type LoopbackManager, leaderOf } from "./support/loopback-manager.ts";
import { counts, type LoopbackSwarm, type Workers, withLoopbackSwarm } from "./support/loopback-swarm.ts";
import { type ProcessUse, useOf } from "./support/process-use.ts";
import { runWorkerProcess, workerRole } from "./support/worker-process.ts";

const { values: flags } = parseArgs({
  args: process.argv[2] === workerRole ? [] : process.argv.slice(2),
  options: {
    nodes: { type: "string", default: "1000" },
    tasks: { type: "string", default: "100000" },
    managers: { type: "string", default: "3" },
    services: { type: "string", default: "100" },
    hosts: { type: "string", default: "2" },
    /** The nodes have real sessions, but no containers. */
    simulated: { type: "boolean", default: false },
    /**
     * How many nodes of a process dial at once. Real nodes have a processor each. Here, thousands of handshakes in one
     * turn delay every node by more than its timeouts. 64 is twice what a manager takes at once.
     */
    dials: { type: "string" },
    /** The leader ends cleanly, so it writes its profile. */
    "no-kill": { type: "boolean", default: false },
    "cpu-prof": { type: "string" },
  },
});
for (const name of ["nodes", "tasks", "managers", "services", "hosts", "dials"] as const) {
  if (/^[1-9]\d*$/.test(flags[name] ?? "1")) continue;
  console.error(`--${name} takes a whole number above 0, not '${flags[name]}'`);
  process.exit(2);
}
const nodes = Number(flags.nodes);
const tasks = Number(flags.tasks);
const services = Number(flags.services);
const hosts = Math.min(Number(flags.hosts), nodes);
const replicas = Math.floor(tasks / services);
const restMs = 5_000;
const formedMs = 300_000;
const runningMs = 1_800_000;
/** The pause between two creates of a small service while the large ones start. */
const probeEveryMs = 100;
/** A full swarm has no room for the tasks of the small services. */
const smallReplicas = tasks < tasksMax ? 1 : 0;
/**
 * A process of nodes stands for hundreds of machines and collects their garbage. It does so rarely, so that this is not
 * what the bench measures.
 */
const workersFlags = ["--max-semi-space-size=64"];
const countEveryMs = 250;
/** Within this time, a node notices that its connection broke. */
const noticedMs = 500;
/** The longest wait for each stage of the recovery after the kill. */
const recoveredMs = 240_000;
const lagMsMax = 100;
const tasksPerSecondMin = 2_000;

interface Named {
  readonly name: string;
  readonly use: () => ProcessUse;
}

if (process.argv[2] === workerRole) runWorkerProcess();
else
  await withLoopbackSwarm(
    {
      prefix: "skep-scale-",
      managers: Number(flags.managers),
      nodes,
      hosts,
      isSimulated: flags.simulated,
      ...(flags.dials && { dialsMax: Number(flags.dials) }),
      nodeFlags,
    },
    main,
  );

async function main({ managers, workers }: LoopbackSwarm): Promise<void> {
  const leader = await leaderOf(managers);
  const processes: Named[] = [
    ...managers.map((each) => ({ name: each === leader ? `${each.name} leads` : each.name, use: () => each.use })),
    ...workers.map(({ pid }, at) => ({ name: `nodes ${at + 1}`, use: () => useOf(pid) })),
  ];
  await measure(leader, workers, processes);
  const present = await leaderOf(managers);
  if (present !== leader) {
    console.log("ANOTHER MANAGER LEADS NOW: the figures above include an election");
    process.exitCode = 1;
  }
  if (!flags["no-kill"]) await failOver(present, managers, workers);
}

function nodeFlags(name: string): readonly string[] {
  const directory = flags["cpu-prof"];
  const profiled = ["--cpu-prof", "--cpu-prof-interval", "500", "--cpu-prof-dir", directory ?? "", "--cpu-prof-name"];
  return [
    ...(name.startsWith("workers") ? workersFlags : []),
    ...(directory === undefined ? [] : [...profiled, `${name}.cpuprofile`]),
  ];
}

async function measure(leader: LoopbackManager, workers: Workers, processes: readonly Named[]): Promise<void> {
  await atRest(processes);
  leader.watchLag();
  const before = processes.map(({ use }) => use().cpuSeconds);
  const sinceMs = Date.now();
  const startedMs = performance.now();
  const probing = probe(leader);
  for (let at = 0; at < services; at += 1) {
    await leader.http.ok("POST", "/services/create", { body: service(`big-${at}`, replicas) });
  }
  const createdSeconds = seconds(startedMs);
  const wanted = services * replicas;
  let fifths = 0;
  const allRun = async (): Promise<boolean> => {
    const { running } = await counts(workers);
    const reached = Math.floor((5 * running) / wanted);
    if (reached > fifths) console.log(`${running} tasks run after ${seconds(startedMs).toFixed(1)} s`);
    fifths = reached;
    return running >= wanted;
  };
  await eventually(allRun, {
    what: `${wanted} tasks run`,
    withinMs: runningMs,
    everyMs: countEveryMs,
  });
  for (let at = 0; at < services; at += 1) await untilShown(leader, `big-${at}`);
  const took = seconds(startedMs);
  const delaysMs = await probing.end();
  const after = processes.map(({ use }) => use());
  const { byTheClock, itsOwn } = leader.lagSince(sinceMs);
  const rate = wanted / took;
  console.log(`${wanted} tasks of ${services} services on ${nodes} nodes, load of the machine ${os.loadavg()[0]}`);
  console.log(`create to running, as the API shows it: ${took.toFixed(2)} s, ${rate.toFixed(0)} tasks/s`);
  console.log(`the creates were answered after ${createdSeconds.toFixed(2)} s`);
  for (const [at, { name }] of processes.entries()) {
    const { cpuSeconds = 0, peakMiB = 0 } = after[at] ?? {};
    const used = cpuSeconds - (before[at] ?? 0);
    console.log(
      `  ${name.padEnd(8)} ${used.toFixed(2)} s of processor, ${((used * 1e6) / wanted).toFixed(0)} µs a task, peak ${peakMiB.toFixed(0)} MiB`,
    );
  }
  console.log(
    `a single service create meanwhile: median ${quantile(delaysMs, 0.5).toFixed(1)} ms, p99 ${quantile(delaysMs, 0.99).toFixed(1)} ms, most ${Math.max(...delaysMs).toFixed(1)} ms of ${delaysMs.length}`,
  );
  console.log(
    `the leader's loop was late by at most ${byTheClock.toFixed(0)} ms by the clock, ${itsOwn.toFixed(0)} ms by its own doing`,
  );
  if (rate < tasksPerSecondMin || byTheClock > lagMsMax) process.exitCode = 1;
}

/** The worst moment for the largest swarm. The next leader has everything to read, and all nodes connect at once. */
async function failOver(
  leader: LoopbackManager,
  managers: readonly LoopbackManager[],
  workers: Workers,
): Promise<void> {
  const others = managers.filter((each) => each !== leader);
  const [asked] = others;
  if (asked === undefined) return;
  for (const each of others) each.watchLag();
  const killedId = ((await leader.http.ok("GET", "/info")).json as { Swarm: { NodeID: string } }).Swarm.NodeID;
  const lines = (text: string): number =>
    others.flatMap((each) => each.linesWith(text)).filter((line) => !line.includes(killedId)).length;
  const elected = "INFO  raft leader ";
  const down = "WARN  node down";
  const electedBefore = lines(elected);
  const downBefore = lines(down);
  const sinceMs = Date.now();
  const startedMs = performance.now();
  await leader.kill();
  await eventually(
    async () => (await asked.http.post("/services/create", service("after", smallReplicas))).status === 201,
    {
      what: "a service is created after the leader was killed",
      withinMs: formedMs,
      everyMs: 5,
    },
  );
  const wroteMs = performance.now() - startedMs;
  console.log(`the leader killed: a service is created after ${wroteMs.toFixed(0)} ms`);
  // By then, each node either has a session with the next leader or has noticed that it lost the old one.
  await delay(noticedMs);
  const reached = async (what: string, holds: () => Promise<boolean>): Promise<void> => {
    const isMet = await eventually(holds, { what, withinMs: recoveredMs, everyMs: countEveryMs }).then(
      () => true,
      () => false,
    );
    console.log(`  ${what}: ${isMet ? "after" : "NOT within"} ${seconds(startedMs).toFixed(1)} s`);
    if (!isMet) process.exitCode = 1;
  };
  await reached("all nodes have a session", async () => (await counts(workers)).connected === nodes);
  await reached("all nodes are Ready, and the API shows all tasks as running", () => isWhole(asked, killedId));
  await delay(restMs);
  const { connected, running } = await counts(workers);
  console.log(`  ${lines(elected) - electedBefore} elections, ${lines(down) - downBefore} other nodes went Down`);
  console.log(`  ${restMs / 1_000} s later ${connected} nodes have a session, and run ${running} tasks`);
  for (const each of others) {
    const { byTheClock, itsOwn } = each.lagSince(sinceMs);
    console.log(
      `  ${each.name}: peak ${each.use.peakMiB.toFixed(0)} MiB, loop late by at most ${byTheClock.toFixed(0)} ms by the clock, ${itsOwn.toFixed(0)} ms by its own doing`,
    );
  }
}

async function isWhole({ http }: LoopbackManager, killedId: string): Promise<boolean> {
  const listed = (await http.ok("GET", "/nodes")).json as readonly { ID: string; Status: { State: string } }[];
  if (listed.some(({ ID, Status }) => ID !== killedId && Status.State !== "ready")) return false;
  const { json } = await http.ok("GET", "/services?status=true");
  const all = json as readonly { ServiceStatus: { RunningTasks: number; DesiredTasks: number } }[];
  return all.every(({ ServiceStatus }) => ServiceStatus.RunningTasks === ServiceStatus.DesiredTasks);
}

/** Measures the processor time that the sessions alone take. */
async function atRest(processes: readonly Named[]): Promise<void> {
  const before = processes.map(({ use }) => use().cpuSeconds);
  const fromMs = performance.now();
  await new Promise((resolve) => setTimeout(resolve, restMs));
  const took = seconds(fromMs);
  const shares = processes.map(
    ({ name, use }, at) => `${name} ${(((use().cpuSeconds - (before[at] ?? 0)) / took) * 100).toFixed(1)} %`,
  );
  console.log(`of a processor at rest: ${shares.join(", ")}`);
}

/** Creates a small service now and then, until `end` is called. */
function probe({ http }: LoopbackManager): { end(): Promise<readonly number[]> } {
  const delaysMs: number[] = [];
  let isOver = false;
  const done = (async () => {
    while (!isOver) {
      const fromMs = performance.now();
      const { status, text } = await http.post("/services/create", service(`probe-${delaysMs.length}`, smallReplicas));
      if (status !== 201) console.log(`a create failed: ${text.trim()}`);
      delaysMs.push(performance.now() - fromMs);
      await new Promise((resolve) => setTimeout(resolve, probeEveryMs));
    }
  })();
  return {
    end: async () => {
      isOver = true;
      await done;
      return delaysMs;
    },
  };
}

async function untilShown({ http }: LoopbackManager, name: string): Promise<void> {
  const filters = encodeURIComponent(JSON.stringify({ name: [name] }));
  await eventually(
    async () => {
      const { json } = await http.ok("GET", `/services?status=true&filters=${filters}`);
      const list = json as readonly { Spec: { Name: string }; ServiceStatus: { RunningTasks: number } }[];
      return list.some(({ Spec, ServiceStatus }) => Spec.Name === name && ServiceStatus.RunningTasks === replicas);
    },
    { what: `the API shows ${replicas} running tasks of ${name}`, withinMs: formedMs },
  );
}

function service(Name: string, Replicas: number): unknown {
  return {
    Name,
    TaskTemplate: { ContainerSpec: { Image: "busybox:latest", Command: ["sleep", "1000000"] } },
    Mode: { Replicated: { Replicas } },
  };
}

function seconds(sinceMs: number): number {
  return (performance.now() - sinceMs) / 1_000;
}
