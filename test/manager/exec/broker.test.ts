import { beforeEach, expect, test } from "vitest";
import { Queue, silentLog, silentMetrics } from "../../../src/base/index.js";
import { ExecCommand, type ExecReport } from "../../../src/gen/skep/v1/exec.js";
import { Node, NodeState, Service, Task, TaskState } from "../../../src/gen/skep/v1/objects.js";
import { ExecBroker } from "../../../src/manager/exec/index.js";
import { SeededRandom, VirtualClock } from "../../../src/sim/index.js";
import { memoryStore } from "../../support/memory.js";

const { signal } = new AbortController();
const { RUNNING, STARTING, SHUTDOWN, FAILED } = TaskState;

let clock: VirtualClock;
let broker: ExecBroker;
let isConnected: boolean;

beforeEach(async () => {
  isConnected = true;
  clock = new VirtualClock();
  const { store, writer } = memoryStore(clock);
  await writer.update((tx) => {
    tx.put("service", Service.fromPartial({ id: "s", name: "web" }));
    for (const [id, level, state] of [
      ["new", 2, NodeState.READY],
      ["down", 2, NodeState.DOWN],
    ] as const) {
      tx.put("node", Node.fromPartial({ id, description: { hostname: `${id}.lan`, level }, status: { state } }));
    }
    for (const [id, slot, nodeId, state, desiredState] of [
      ["b", 2, "down", RUNNING, RUNNING],
      ["starting", 3, "new", STARTING, RUNNING],
      ["stopping", 4, "new", RUNNING, SHUTDOWN],
      ["best", 4, "new", RUNNING, RUNNING],
      ["c", 5, "new", FAILED, RUNNING],
    ] as const) {
      tx.put(
        "task",
        Task.fromPartial({
          id,
          serviceId: "s",
          slot,
          nodeId,
          desiredState,
          status: { state, container: { containerId: id } },
        }),
      );
    }
  });
  broker = new ExecBroker({
    store,
    clock,
    random: new SeededRandom(1),
    log: silentLog,
    metrics: silentMetrics,
    offer: () => isConnected,
  });
});

const create = (slot = "") =>
  broker.create({
    serviceId: "s",
    slot,
    command: { ...ExecCommand.fromPartial({ hasInput: true }), argv: ["sh"] },
    caller: {},
  });

function attach(nodeId: string, execId: string) {
  const reports = new Queue<ExecReport>("reports", 100);
  reports.push({ report: { $case: "execId", value: execId } });
  reports.push({ report: { $case: "started", value: true } });
  return { reports, orders: broker.attach(nodeId, reports) };
}

async function running() {
  const exec = create();
  const started = exec.start(signal);
  const node = attach("new", exec.id);
  await node.orders.next();
  return { exec, output: (await started)[Symbol.asyncIterator](), ...node };
}

test.each([
  ["", "best"],
  ["4", "best"],
  ["new.lan", "best"],
  ["3", "starting"],
  ["4.stopping", "stopping"],
])("web.%s is the task %s", (slot, taskId) => {
  expect(create(slot).taskId).toBe(taskId);
});

test.each([
  ["2", "down.lan, which is down"],
  ["5", "web.5 has no running task"],
])("web.%s is refused: %s", (slot, text) => {
  expect(() => create(slot)).toThrow(text);
});

test("repeated requests start nothing twice, and pass no byte twice (X1)", async () => {
  const { exec, reports, orders } = await running();
  await expect(exec.start(signal)).rejects.toThrow("already started");
  expect(await exec.write(0, Buffer.from("ab"), signal)).toBe(2);
  reports.push({ report: { $case: "inputTaken", value: true } });
  await expect(exec.write(3, Buffer.from("d"), signal)).rejects.toThrow("next byte of input is 2");
  expect(await exec.write(0, Buffer.from("abc"), signal)).toBe(3);
  for (const piece of ["ab", "c"])
    expect((await orders.next()).value).toEqual({ order: { $case: "input", value: Buffer.from(piece) } });
});

test("another node does not get the command, and a silent node ends it (X3)", async () => {
  const exec = create();
  const failure = exec.start(signal).catch(String);
  await expect(attach("old", exec.id).orders.next()).rejects.toThrow("Permission denied");
  await clock.advance(20_000);
  expect(await failure).toContain("new.lan did not start the command");
});

test("a node without a session is unavailable", async () => {
  isConnected = false;
  await expect(create().start(signal)).rejects.toMatchObject({
    kind: "Unavailable",
    message: "node new.lan is not connected to the leader: try again",
  });
});

test("input is not taken while the command does not read (X4)", async () => {
  const { exec } = await running();
  await exec.write(0, Buffer.from("a"), signal);
  const second = exec.write(1, Buffer.from("b"), signal);
  await clock.advance(10_000);
  expect(await second).toBe(1);
});

test("commands that are never started release their slots", async () => {
  for (let count = 0; count < 100; count++) create();
  expect(create).toThrow("100 commands are already running");
  await clock.advance(20_000);
  expect(create).not.toThrow();
});

test("the end of the leadership ends both sides", async () => {
  const { output, orders } = await running();
  await expect(broker.run(AbortSignal.abort())).rejects.toThrow();
  await expect(output.next()).rejects.toThrow("changed its leader");
  expect((await orders.next()).done).toBe(true);
});
