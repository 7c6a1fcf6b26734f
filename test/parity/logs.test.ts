// The rules of logs (R-9xx). test/scenarios/logs.test.ts tests whole swarms, and
// test/e2e/daily-work/logs.long.test.ts real hosts.

import { afterEach, describe, expect, test } from "vitest";
import { decodeLogQuery } from "../../src/api/decode/log-query.ts";
import { Query } from "../../src/api/decode/query.ts";
import { encodeErrorFrame, encodeLogLine } from "../../src/api/encode/log-lines.ts";
import { SwarmError, silentLog } from "../../src/base/index.ts";
import { EmbeddedEngine, type Engine } from "../../src/engine/index.ts";
import type { LogBatch, LogReadOptions } from "../../src/gen/skep/v1/logs.ts";
import { ownLabels } from "../../src/worker/container/names.ts";
import { LogReaders } from "../../src/worker/logs/index.ts";
import { LogSwarm } from "../manager/logs/support.ts";
import { SeededRandom, VirtualClock } from "../simulator/index.ts";
import { aNode, aTask } from "../support/memory.ts";

const missing = (why: string) =>
  `warning: incomplete log stream. some logs could not be retrieved for the following reasons: ${why}`;
const states = ["PREPARING", "RUNNING", "FAILED", "SHUTDOWN", "ORPHANED"] as const;

describe("which tasks", () => {
  // `service logs` includes ended tasks. It skips orphaned tasks.†
  test.each([
    ["R-901 without following, of a service's tasks those that ran", {}, ["RUNNING", "FAILED", "SHUTDOWN"]],
    [
      "R-901 following, also those that have not begun",
      { follow: true },
      ["PREPARING", "RUNNING", "FAILED", "SHUTDOWN"],
    ],
  ])("%s are included", async (_, options, asked) => {
    const swarm = new LogSwarm();
    await swarm.service([]);
    await swarm.m.writer.update((tx) => {
      for (const state of states) {
        tx.put("node", aNode({ id: state }));
        tx.put("task", aTask({ serviceId: "web", nodeId: state, state }));
      }
    });
    swarm.subscribe(options);
    expect(states.filter((nodeId) => swarm.broker.of(nodeId).subscriptions.length > 0)).toEqual(asked);
  });
});

describe("missing logs", () => {
  // A final error names missing nodes and tasks, and the client exits with 1.
  test("R-905 end the stream with Docker's message: a node that is down, a node that disconnects, a task without a node", async () => {
    const swarm = new LogSwarm();
    await swarm.service(["a", "b"]);
    await swarm.down("a");
    const reader = swarm.subscribe();
    swarm.publish("b").lines(1).cut();
    await reader.over;
    expect(reader.content).toEqual(["b 1", missing("node a is not available, node b disconnected unexpectedly")]);
    const [frame, bare] = [true, false].map((framed) => encodeErrorFrame("Unknown", "…", framed));
    expect(frame?.[0]).toBe(3);
    expect(Buffer.from(bare ?? []).toString()).toBe("Error grabbing logs: rpc error: code = Unknown desc = …\r\n");
  });

  // R-906†: `--follow` reports a missing node at once, and resumes when the node returns. Lines in transit may be lost.
  test("R-906 are reported at once while following, and the node resumes at its last line when it returns", async () => {
    const swarm = new LogSwarm();
    await swarm.service(["a"]);
    const reader = swarm.subscribe({ follow: true });
    const a = swarm.publish("a").lines(1);
    await swarm.m.clock.advance(500);
    a.cut();
    await swarm.m.clock.advance(500);
    expect(reader.content).toEqual(["a 1", missing("node a disconnected unexpectedly")]);
    expect(swarm.subscriptionsOf("a").options?.since).toBe("1795132801.000000001");
  });

  // R-908†: Without `--follow`, a request skips nodes that are Down or silent for 5 s.
  test("R-908 a node that does not answer delays a request by 5 s", async () => {
    const swarm = new LogSwarm();
    await swarm.service(["a"]);
    const reader = swarm.subscribe();
    await swarm.m.clock.advance(5_000);
    await reader.over;
    expect(reader.content).toEqual([missing("node a is not available")]);
  });
});

// `--follow` shows later tasks from their first line. It ends when the service and its tasks are gone.†
test("R-904 a request that follows includes later tasks, and ends when the service and its tasks are gone", async () => {
  const swarm = new LogSwarm();
  await swarm.service(["a"]);
  const reader = swarm.subscribe({ follow: true });
  await swarm.m.writer.update((tx) => {
    tx.put("node", aNode({ id: "b" }));
    tx.put("task", aTask({ serviceId: "web", id: "t-b", nodeId: "b", state: "ASSIGNED" }));
  });
  await swarm.m.clock.advance(500);
  swarm.publish("b").lines(1).end();
  await swarm.m.clock.advance(5_000);
  expect(reader.content).toContain("b 1");
  expect(reader.isOver).toBe(false);
  await swarm.m.writer.update((tx) => {
    for (const id of ["t-a", "t-b"]) tx.delete("task", id);
    tx.delete("service", "web");
  });
  await swarm.m.clock.advance(500);
  await reader.over;
});

// R-907†: Lines are sorted by time. They wait up to 1 s for silent nodes, or 250 ms with `--follow`.
test("R-907 the lines of all nodes are emitted in time order, and a late line is emitted late", async () => {
  const swarm = new LogSwarm();
  await swarm.service(["a", "b"]);
  const reader = swarm.subscribe({ follow: true });
  const a = swarm.publish("a").lines(3);
  const b = swarm.publish("b").lines(2);
  await swarm.m.clock.advance(1_500);
  b.lines(5);
  await swarm.m.clock.advance(100);
  a.lines(4);
  await swarm.m.clock.advance(500);
  a.lines(1);
  await swarm.m.clock.advance(500);
  expect(reader.content).toEqual(["b 2", "a 3", "a 4", "b 5", "a 1"]);
});

// R-911†: A slow client slows only its own request and loses no lines.
test("R-911 a node's lines are buffered up to a limit while the client does not read, and none is lost", async () => {
  const swarm = new LogSwarm();
  await swarm.service(["a"]);
  const gone = new AbortController();
  const read = { follow: false, since: "", stdout: true, stderr: true };
  const parts = swarm.broker.subscribe({ kind: "service", id: "web" }, read, gone.signal);
  const line = { taskId: "t-a", timestamp: "2026", isStderr: false, data: Buffer.alloc(30_000), details: "" };
  let taken = 0;
  async function* published(subscriptionId: string): AsyncGenerator<LogBatch, void, void> {
    for (taken = 0; taken < 500; taken += 1) yield { subscriptionId, lines: [line], failures: [] };
  }
  void swarm.broker.publish("a", published(swarm.subscriptionsOf("a").id), gone.signal);
  await swarm.m.clock.advance(60_000);
  expect(taken).toBeLessThan(100);
  let lines = 0;
  for await (const part of parts) lines += part.kind === "lines" ? part.lines.length : 0;
  expect(lines).toBe(500);
});

// R-912†: A leader change ends the stream with a message. A new request with `--since` continues it.
test("R-912 a change of leader ends the stream with an error", async () => {
  const swarm = new LogSwarm();
  await swarm.service(["a"]);
  const reader = swarm.subscribe({ follow: true });
  await swarm.stepDown();
  await reader.over;
  expect(reader.content).toEqual([expect.stringContaining("changed or lost its leader")]);
});

// R-909: A node can publish only its own tasks' lines.
test("R-909 a node publishes lines of its own tasks only", async () => {
  const swarm = new LogSwarm();
  await swarm.service(["a", "b"]);
  swarm.subscribe();
  expect(await swarm.publish("a").linesOf("t-b", 1).over).toMatchObject({ kind: "PermissionDenied" });
});

// Each line is one frame with time, details and text. Terminal output has no frames.
test.each([
  ["R-903 a line of a task", { framed: true, timestamps: false, details: false }, "\x01\0\0\0\0\0\0\x03hi\n"],
  ["R-903 of a terminal", { framed: false, timestamps: false, details: false }, "hi\r\n"],
  [
    "R-903 with the time first, then whose it is",
    { framed: false, timestamps: true, details: true },
    /^2026 com\S+ hi/,
  ],
])("%s", (_, format, text) => {
  const line = { timestamp: "2026", data: Buffer.from("hi"), details: "", isStderr: false };
  const bytes = encodeLogLine({ ...line, nodeId: "n", serviceId: "s", taskId: "t" }, format);
  const content = Buffer.from(bytes).toString();
  if (typeof text === "string") expect(content).toBe(text);
  else expect(content).toMatch(text);
});

// `tail` applies to each task, before `since` and the choice of streams.
test("R-902 an invalid request is refused with Docker's message", () => {
  for (const [query, text] of [
    ["follow=1", "Bad parameters: you must choose at least one stream"],
    ["stdout=1&tail=-1", "negative tail values not supported"],
    ["stdout=1&tail=few", 'tail value must be a positive integer or "all"'],
  ] as const) {
    expect(() => decodeLogQuery(new Query(query))).toThrow(text);
  }
});

describe("a node reads logs", () => {
  const ended: (() => void)[] = [];
  afterEach(() => {
    for (const end of ended.splice(0)) end();
  });

  test.each<[string, Partial<LogReadOptions>, string[]]>([
    ["R-902 all lines of both streams", {}, ["one", "two", "three"]],
    ["R-902 so many from the end, over both streams", { tail: 2 }, ["two", "three"]],
    ["R-902 of the last ones, those of one stream", { tail: 2, stdout: false }, ["two"]],
    ["R-902 none of the past", { tail: 0 }, []],
    ["R-902 those since a time", { since: "2 s ago" }, ["three"]],
  ])("%s", async (_, options, texts) => {
    const { clock, engine } = await aHost("echo one; sleep 1; echo two >&2; sleep 2; echo three; sleep 600");
    await clock.advance(4_000);
    const since = options.since === undefined ? "" : String(clock.now() / 1000 - 2);
    const lines = (await read(engine, clock, { ...options, since })).flatMap((batch) => batch.lines);
    expect(lines.map(({ data }) => data.toString())).toEqual(texts);
  });

  // An unreadable log driver yields the engine's error.
  test("R-910 a log driver that cannot be read is reported with the engine's message", async () => {
    const { clock, engine } = await aHost("sleep 600");
    const why = "configured logging driver does not support reading";
    const mute: Engine = Object.create(engine) as Engine;
    mute.list = engine.list.bind(engine);
    mute.logs = () => ({
      [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(new SwarmError("Unimplemented", why)) }),
    });
    expect((await read(mute, clock, {})).flatMap(({ failures }) => failures)).toEqual([{ taskId: "t1", message: why }]);
  });

  async function aHost(script: string) {
    const clock = new VirtualClock();
    const engine = new EmbeddedEngine({}, { clock, random: new SeededRandom(1) });
    engine.addImage("busybox:latest");
    ended.push(() => engine.close());
    const labels = { "com.docker.swarm.service.id": "web", "com.docker.swarm.task.id": "t1" };
    const { signal } = new AbortController();
    const own = ownLabels({ nodeId: "n1", clusterId: "c1" });
    const command = { Image: "busybox:latest", Cmd: ["sh", "-c", script], HostConfig: {} };
    const made = engine.create("web.1.t1", { ...command, Labels: { ...labels, ...own } }, signal);
    await clock.finish(engine.start(await clock.finish(made, 5_000), signal), 5_000);
    return { clock, engine };
  }

  async function read(engine: Engine, clock: VirtualClock, options: Partial<LogReadOptions>): Promise<LogBatch[]> {
    const batches: LogBatch[] = [];
    const readings = new LogReaders(
      { nodeId: "n1", clusterId: "c1" },
      { engine, clock, random: new SeededRandom(2), log: silentLog },
    );
    const all = { follow: false, since: "", stdout: true, stderr: true, ...options };
    const done = new Promise<void>((resolve) => {
      readings.setSubscriptions(
        [{ id: "s", serviceId: "web", taskId: "", namesakeIds: [], options: all }],
        async (published) => {
          for await (const batch of published) batches.push(batch);
          resolve();
        },
      );
    });
    await clock.finish(done, 30_000);
    return batches;
  }
});
