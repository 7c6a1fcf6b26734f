// Placements per second by the scheduler alone, with its store transactions. `node bench/scheduler.ts`
// runs all cases, or the one whose name is given. The method is that of the original's benchmark. The scheduler runs
// and knows its nodes, and the PENDING tasks are in the store. The time ends when every task is ASSIGNED in the store.
// The time that the scheduler needed to read its nodes is shown, too. Smaller runs come first, so that the code is
// compiled.
// CPU is that of the whole process; the rate uses the wall clock.

import { spawnSync } from "node:child_process";
import { systemClock } from "../src/base/host/index.ts";
import { silentLog, silentMetrics, wallTime } from "../src/base/index.ts";
import { type Task, TaskState } from "../src/gen/skep/v1/objects.ts";
import { newTask } from "../src/model/index.ts";
import { nextTurn } from "../src/raft/host/index.ts";
import { Scheduler } from "../src/scheduler/index.ts";
import { encodeEntry, encodeTransaction } from "../src/store/entry.ts";
import { newestLevel, type Rows, Store, type TableName } from "../src/store/index.ts";
import { aNode, aService } from "../test/support/memory.ts";
import { type Turns, watchTurns } from "./support/turns.ts";

interface Case {
  readonly nodes: number;
  readonly services: number;
  readonly tasksEach: number;
  /**
   * With `half`, half of the nodes satisfy the constraint; with `few`, ten nodes. With `one`, each service has its own
   * node.
   */
  readonly constraint?: "half" | "few" | "one";
  /** Reservations of different sizes, so that nodes fill up. */
  readonly reserves?: boolean;
  /** The tasks are spread over racks. */
  readonly spread?: boolean;
  /**
   * The services come in fours. The first avoids itself, and the second runs with the first and away from the third. The
   * third wishes to be with the first, and the fourth wishes to avoid itself. The value is the rules' `@…` part.
   */
  readonly affinity?: "" | "@node.labels.few";
}

const cases: Readonly<Record<string, Case>> = {
  "1000x1000": { nodes: 1_000, services: 1_000, tasksEach: 1 },
  "1000x10000": { nodes: 1_000, services: 10_000, tasksEach: 1 },
  "1000x100000": { nodes: 1_000, services: 100_000, tasksEach: 1 },
  "1000x1000-half": { nodes: 1_000, services: 1_000, tasksEach: 1, constraint: "half" },
  "1000x10000-half": { nodes: 1_000, services: 10_000, tasksEach: 1, constraint: "half" },
  "1000x100000-half": { nodes: 1_000, services: 100_000, tasksEach: 1, constraint: "half" },
  "1000x10000-few": { nodes: 1_000, services: 10_000, tasksEach: 1, constraint: "few" },
  "1000x10000-one": { nodes: 1_000, services: 10_000, tasksEach: 1, constraint: "one" },
  "1000x10000-reserves": { nodes: 1_000, services: 10_000, tasksEach: 1, reserves: true },
  "1000x10000-spread": { nodes: 1_000, services: 10_000, tasksEach: 1, spread: true },
  "1000x100x100": { nodes: 1_000, services: 100, tasksEach: 100 },
  "1000x1x10000": { nodes: 1_000, services: 1, tasksEach: 10_000 },
  "1000x100x100-affinity": { nodes: 1_000, services: 100, tasksEach: 100, affinity: "" },
  "1000x200x50-affinity-racks": { nodes: 1_000, services: 200, tasksEach: 50, affinity: "@node.labels.few" },
  "1000x10000-affinity": { nodes: 1_000, services: 10_000, tasksEach: 1, affinity: "" },
  "40x8x2-affinity-racks": { nodes: 40, services: 8, tasksEach: 2, affinity: "@node.labels.few" },
  "10000x1000": { nodes: 10_000, services: 1_000, tasksEach: 1 },
  "10000x1000-few": { nodes: 10_000, services: 1_000, tasksEach: 1, constraint: "few" },
  "10000x1000000": { nodes: 10_000, services: 10_000, tasksEach: 100 },
};

/** Runs before the one that counts. Each has at most 5,000 tasks. */
const warmUps = 4;
/** The largest case ends well before this time. */
const placedWithinMs = 10 * 60_000;

const [wanted] = process.argv.slice(2);
const chosen = wanted === undefined ? undefined : cases[wanted];
if (wanted === undefined) for (const name of Object.keys(cases)) runAlone(name);
else if (chosen === undefined) console.error(`cases: ${Object.keys(cases).join(" ")}`);
else {
  // Node compiles the code in these runs. The original's benchmark is compiled before it starts, and a leader has run
  // for a while.
  for (let n = 0; n < warmUps; n++) await measure(wanted, small(chosen));
  console.log(await measure(wanted, chosen));
}

function small({ nodes, services, tasksEach, ...rest }: Case): Case {
  const few = Math.min(services, Math.ceil(5_000 / tasksEach));
  return { ...rest, nodes: Math.min(nodes, 1_000), services: few, tasksEach: Math.min(tasksEach, 5_000) };
}

/** Runs a case in its own process, so that the peak memory is that of this case. */
function runAlone(name: string): void {
  spawnSync(process.execPath, [process.argv[1] ?? "", name], { stdio: "inherit" });
}

async function measure(name: string, each: Case): Promise<string> {
  const { store, fill } = openStore();
  const { services, tasksEach } = each;
  const total = services * tasksEach;
  const stop = new AbortController();
  const modules = {
    store,
    writer: store.lead(1),
    clock: systemClock,
    log: silentLog,
    metrics: silentMetrics,
    nextTurn,
  };
  fillNodes(fill, each);
  // One task comes before all others. Once it is placed, the scheduler knows its nodes.
  fill("revision", [aService({ id: "probe" }).revision]);
  fill("task", [pending("probe", "probe", 1, wallTime(systemClock.now()))]);
  const gaps = watchTurns();
  const loading = startWatch(gaps);
  const scheduler = new Scheduler({ ...modules, volumes: { list: async () => [] } });
  const run = scheduler.run(stop.signal).catch(() => undefined);
  await allAssigned(store, 1, stop.signal);
  const loaded = loading();
  fillTasks(fill, each);
  const placing = startWatch(gaps);
  await allAssigned(store, total, stop.signal);
  const placed = placing();
  stop.abort(new Error("measured"));
  gaps.stop();
  await run;
  const rate = Math.round(total / placed.seconds).toLocaleString("en");
  const byCpu = Math.round(total / placed.cpu).toLocaleString("en");
  const micros = ((placed.cpu / total) * 1e6).toFixed(1);
  const peak = Math.round(process.resourceUsage().maxRSS / 1024);
  return (
    `${name.padEnd(20)} ${placed.seconds.toFixed(2)} s ${rate.padStart(8)}/s  by CPU ${byCpu.padStart(8)}/s (${micros} µs)  longest turn ${placed.gap.toFixed(0).padStart(3)} ms  ` +
    `nodes known in ${loaded.seconds.toFixed(2)} s, longest turn ${loaded.gap.toFixed(0)} ms  peak ${peak} MiB`
  );
}

function startWatch(turns: Turns): () => { readonly seconds: number; readonly cpu: number; readonly gap: number } {
  const startedAt = performance.now();
  const cpuAt = process.cpuUsage();
  turns.restart();
  return () => {
    const { user, system } = process.cpuUsage(cpuAt);
    return { seconds: (performance.now() - startedAt) / 1000, cpu: (user + system) / 1e6, gap: turns.longestMs };
  };
}

type Fill = <T extends TableName>(table: T, rows: readonly Rows[T][]) => void;

/**
 * A store whose log commits in the next turn of the event loop. `fill` adds rows at once, like entries of another
 * leader.
 */
function openStore(): { store: Store; fill: Fill } {
  const log = {
    propose: async (data: Uint8Array, term: number): Promise<void> => {
      await new Promise<void>((resolve) => setImmediate(resolve));
      store.apply({ term, data });
    },
  };
  const store: Store = new Store({}, { clock: systemClock, log, metrics: silentMetrics, nextTurn });
  const fill: Fill = (table, rows) => {
    for (let at = 0; at < rows.length; at += 1_000) {
      const meta = { version: store.version + 1, createdAt: undefined, updatedAt: undefined };
      const changes = rows.slice(at, at + 1_000).map((row) => ({ kind: "put", table, row: { ...row, meta } }) as never);
      store.apply({
        term: 0,
        data: encodeEntry(newestLevel, store.version, [encodeTransaction(changes, newestLevel)]),
      });
    }
  };
  return { store, fill };
}

function fillNodes(fill: Fill, { nodes, reserves = false }: Case): void {
  const few = Math.max(1, nodes / 10);
  const row = (n: number) =>
    aNode({
      id: nodeId(n),
      hostname: `node-${n}`,
      labels: { half: String(n % 2), few: String(n % few), rack: String(n % 20) },
      nanoCpus: reserves ? 40e9 : 4e9,
    });
  fill(
    "node",
    Array.from({ length: nodes }, (_, n) => row(n)),
  );
}

/** An id that is as random as Skep's own, but the same in each run. */
function nodeId(n: number): string {
  return [1, 2, 3, 4]
    .map((k) => (((n + k) * 2_654_435_761) % 2 ** 32).toString(36).padStart(7, "0"))
    .join("")
    .slice(0, 25);
}

function fillTasks(fill: Fill, each: Case): void {
  const { services, tasksEach, nodes, constraint, reserves = false, spread = false, affinity } = each;
  const now = wallTime(systemClock.now());
  const constraints = { half: () => "node.labels.half==1", few: () => "node.labels.few==7", one: pinned };
  function pinned(s: number): string {
    return `node.hostname==node-${s % nodes}`;
  }
  const preferences = spread ? [{ spread: "node.labels.rack" }] : [];
  for (let from = 0; from < services; from += 1_000) {
    const some = Array.from({ length: Math.min(1_000, services - from) }, (_, n) => from + n);
    const built = some.map((s) => {
      const placement = { constraints: constraint ? [constraints[constraint](s)] : [], preferences };
      const resources = { reservations: { nanoCpus: reserves ? 1e9 * (1 + (s % 5)) : 0 } };
      const annotations = { name: `service-${s}`, labels: affinity === undefined ? {} : rulesOf(s, affinity) };
      return aService({ id: `service-${s}`, spec: { annotations, task: { placement, resources } } });
    });
    fill(
      "revision",
      built.map(({ revision }) => revision),
    );
    if (affinity !== undefined)
      fill(
        "service",
        built.map(({ service }) => service),
      );
    for (const s of some.filter((_, n) => n % 10 === 0)) {
      const group = some.slice(s - from, s - from + 10);
      const slots = Array.from({ length: tasksEach }, (_, n) => n + 1);
      fill(
        "task",
        group.flatMap((service) =>
          slots.map((slot) => pending(`task-${service}-${slot}`, `service-${service}`, slot, now)),
        ),
      );
    }
  }
}

/** The rules of four services have a solution in every order of placement. Otherwise a case would never end. */
function rulesOf(service: number, by: string): Record<string, string> {
  const term = (at: number): string => `service-${service - (service % 4) + at}${by}`;
  const rules: Record<string, string>[] = [
    { "skep.anti-affinity": term(0) },
    { "skep.affinity": term(0), "skep.anti-affinity": term(3) },
    { "skep.affinity.preferred": term(0) },
    { "skep.anti-affinity": term(0), "skep.anti-affinity.preferred": term(3) },
  ];
  return rules[service % 4] ?? {};
}

function pending(id: string, serviceId: string, slot: number, now: ReturnType<typeof wallTime>): Task {
  const task = newTask({ id, serviceId, revision: 1, slot, now });
  const status = task.status && { ...task.status, state: TaskState.PENDING };
  return { ...task, status };
}

async function allAssigned(store: Store, total: number, signal: AbortSignal): Promise<void> {
  let assigned = 0;
  const deadline = setTimeout(() => {
    throw new Error(`only ${assigned} of ${total} tasks got a node`);
  }, placedWithinMs);
  for await (const batch of store.watch({ tables: ["task"], max: total * 2 }, signal)) {
    for (const { row } of batch.changes) if (row && "nodeId" in row && row.nodeId !== "") assigned += 1;
    if (assigned >= total) break;
  }
  clearTimeout(deadline);
}
