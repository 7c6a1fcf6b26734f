// The work for an event is proportional to the change. The store has 100,000 tasks. When a task, a service or a node
// changes, the leader's loops read only the rows of its slot, of that service or of that node.

import { afterEach, beforeAll, describe, expect, test } from "vitest";
import { wallTime } from "../../src/base/index.ts";
import { type Task, TaskState } from "../../src/gen/skep/v1/objects.ts";
import { MountType, NodeAvailability } from "../../src/gen/skep/v1/specs.ts";
import { Volume } from "../../src/gen/skep/v1/volume.ts";
import { Allocator } from "../../src/manager/allocator/index.ts";
import { Dispatcher } from "../../src/manager/dispatcher/index.ts";
import { Enforcer, Orchestrator, Reaper } from "../../src/manager/orchestrator/index.ts";
import { Mover } from "../../src/manager/volumes/mover/mover.ts";
import { newTask, optionalCopy } from "../../src/model/index.ts";
import { Scheduler } from "../../src/scheduler/index.ts";
import type { Transaction } from "../../src/store/index.ts";
import { aCluster, aNode, aService, aTask, type MemoryStore, memoryStore, putService } from "../support/memory.ts";
import { countReads } from "../support/reads.ts";

const services = 1_000;
const tasksOfEach = 100;
const nodes = 1_000;
/** A slot has one task, and a service or a node has 100. A reconcile may read them a few times. */
const slotReads = 60;
const hundredReads = 20 * tasksOfEach;

/**
 * Longer than a loop gathers changes. All of these together are shorter than the silence after which nodes are given
 * up.
 */
const eventMs = 1_100;

let m: MemoryStore;

beforeAll(async () => {
  m = memoryStore(undefined, 1, { freeze: false });
  await m.writer.update((tx) => {
    tx.put("cluster", aCluster());
    for (let at = 0; at < nodes; at += 1) tx.put("node", aNode({ id: `node-${at}` }));
  });
  for (let at = 0; at < services; at += 10) await m.writer.update((tx) => fill(tx, at, at + 10));
  expect(m.store.table("task").size).toBe(services * tasksOfEach);
});

function fill(tx: Transaction, from: number, to: number): void {
  for (let at = from; at < to; at += 1) {
    putService(tx, aService({ id: `service-${at}`, replicas: tasksOfEach }));
    for (let slot = 1; slot <= tasksOfEach; slot += 1) {
      const nodeId = `node-${(at * tasksOfEach + slot) % nodes}`;
      const id = `task-${at}-${slot}`;
      tx.put("task", aTask({ id, serviceId: `service-${at}`, slot, nodeId, state: "RUNNING" }));
    }
  }
}

const loops: Readonly<Record<string, (modules: MemoryStore) => { run(signal: AbortSignal): Promise<void> }>> = {
  orchestrator: (modules) => new Orchestrator({}, modules),
  allocator: (modules) => new Allocator(modules),
  scheduler: (modules) => new Scheduler(modules),
  dispatcher: (modules) => new Dispatcher({ ...modules, managers: () => [] }),
  enforcer: (modules) => new Enforcer(modules),
  reaper: (modules) => new Reaper(modules),
};

interface Event {
  readonly name: string;
  readonly mostReads: number;
  readonly happen: (tx: Transaction, number: number) => void;
}

const events: readonly Event[] = [
  {
    name: "a task reports a new status",
    mostReads: slotReads,
    happen: (tx, n) => setStatus(tx, `task-${n}-1`, TaskState.RUNNING, `said ${n}`),
  },
  {
    name: "a task fails",
    mostReads: slotReads,
    happen: (tx, n) => setStatus(tx, `task-${n}-2`, TaskState.FAILED, "failed"),
  },
  {
    name: "a task is made",
    mostReads: slotReads,
    happen: (tx, n) => tx.put("task", made(`new-${n}`, `service-${n}`, tasksOfEach + 1, TaskState.NEW)),
  },
  {
    name: "a task waits for a node",
    mostReads: slotReads,
    happen: (tx, n) => tx.put("task", made(`waits-${n}`, `service-${n}`, tasksOfEach + 2, TaskState.PENDING)),
  },
  { name: "a task is deleted", mostReads: hundredReads, happen: (tx, n) => tx.delete("task", `task-${n}-3`) },
  {
    name: "a service is created",
    mostReads: slotReads,
    happen: (tx, n) => putService(tx, aService({ id: `created-${n}`, replicas: 1 })),
  },
  {
    name: "a service is changed",
    mostReads: hundredReads,
    happen: (tx, n) => {
      const service = tx.table("service").get(`service-${n}`);
      if (service) tx.put("service", { ...service, specVersion: tx.version });
    },
  },
  {
    name: "a node reports its resources",
    mostReads: hundredReads,
    happen: (tx, n) => {
      const node = tx.table("node").get(`node-${n}`);
      if (node?.description) tx.put("node", { ...node, description: { ...node.description, hostname: `host-${n}` } });
    },
  },
  {
    name: "a node pauses",
    mostReads: hundredReads,
    happen: (tx, n) => {
      const node = tx.table("node").get(`node-${n}`);
      if (node?.spec) tx.put("node", { ...node, spec: { ...node.spec, availability: NodeAvailability.PAUSE } });
    },
  },
];

describe.each(Object.keys(loops))("the %s", (name) => {
  const stop: (() => Promise<void>)[] = [];
  afterEach(async () => {
    for (const each of stop.splice(0)) await each();
  });

  test("a loop reads only the rows that an event concerns", async () => {
    const loop = loops[name]?.(m);
    const life = new AbortController();
    const over = loop?.run(life.signal).catch(() => undefined);
    stop.push(async () => {
      life.abort(new Error("the test is over"));
      await over;
    });
    await m.clock.advance(2_000);
    const read: Record<string, number> = {};
    for (const [at, { name: event, happen }] of events.entries()) {
      const number = Object.keys(loops).indexOf(name) * events.length + at;
      read[event] = await countReads(m.store, async () => {
        await m.writer.update((tx) => happen(tx, number));
        await m.clock.advance(eventMs);
      });
    }
    for (const { name: event, mostReads } of events) expect.soft(read[event], event).toBeLessThanOrEqual(mostReads);
  });
});

test.each([
  ["scheduler", (modules: MemoryStore) => new Scheduler(modules)],
  ["mover", (modules: MemoryStore) => new Mover(modules as never)],
])("the %s reads no other volumes when a service with a volume comes and goes", async (_, loopOf) => {
  const add = (tx: Transaction, id: string): void => {
    const mounts = [{ type: MountType.VOLUME, source: id, target: "/data" }];
    putService(tx, aService({ id, replicas: 0, spec: { task: { container: { image: "app", mounts } } } }));
    tx.put("volume", Volume.fromPartial({ id, home: "home", service: id, slot: 1, copy: optionalCopy }));
  };
  const readsAmong = async (others: number): Promise<number> => {
    const own = memoryStore();
    const change = async (write: (tx: Transaction) => void): Promise<void> => {
      await own.writer.update(write);
      await own.clock.advance(eventMs);
    };
    const life = new AbortController();
    const over = loopOf(own)
      .run(life.signal)
      .catch(() => undefined);
    await change((tx) => {
      tx.put("cluster", aCluster());
      tx.put("node", aNode({ id: "home" }));
      for (let at = 0; at < others; at += 1) add(tx, `other-${at}`);
    });
    await own.clock.advance(2 * eventMs);
    const read = await countReads(own.store, async () => {
      await change((tx) => add(tx, "db"));
      await change((tx) => tx.delete("service", "db"));
    });
    life.abort(new Error("the test is over"));
    await over;
    return read;
  };
  expect(await readsAmong(50)).toBe(await readsAmong(5));
});

test("the check detects a loop that reads every row", async () => {
  const read = await countReads(m.store, async () => {
    for (const task of m.store.table("task").all()) if (task.id === "") throw new Error("no id");
  });
  expect(read).toBeGreaterThanOrEqual(services * tasksOfEach);
});

function setStatus(tx: Transaction, id: string, state: TaskState, message: string): void {
  const now = wallTime(m.clock.now());
  tx.setStatus(id, { state, message, err: "", container: undefined, ports: [], timestamp: now, appliedAt: now });
}

function made(id: string, serviceId: string, slot: number, state: TaskState): Task {
  const task = newTask({ id, serviceId, revision: 1, slot, now: wallTime(m.clock.now()) });
  return { ...task, status: task.status && { ...task.status, state } };
}

test("the check counts a transaction's own rows, but not those of another store", async () => {
  const own = memoryStore();
  const writeAndRead = () =>
    own.writer.update((tx) => {
      for (let slot = 1; slot <= 10; slot += 1) tx.put("task", aTask({ serviceId: "web", slot }));
      for (let round = 0; round < 100; round += 1) tx.table("task").by("service", "web");
    });
  expect(await countReads(own.store, writeAndRead)).toBeGreaterThanOrEqual(1_000);
  expect(await countReads(m.store, writeAndRead)).toBe(0);
});
