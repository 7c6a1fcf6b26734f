import { describe, expect, test } from "vitest";
import { SwarmError, sleep } from "../../../src/base/index.ts";
import type { EmbeddedEngine, Engine } from "../../../src/engine/index.ts";
import type { TaskAssignment } from "../../../src/gen/skep/v1/dispatcher.ts";
import { TaskState } from "../../../src/gen/skep/v1/objects.ts";
import { engineCrashedTwiceError } from "../../../src/model/index.ts";
import { type LocalState, MemoryState } from "../../../src/worker/state.ts";
import { Bench } from "../bench.ts";
import { anAssignment } from "../support.ts";

const { READY, RUNNING, COMPLETE, SHUTDOWN, FAILED, REJECTED, REMOVE } = TaskState;

/** A task with this id. Its container follows the `skep.sim` script. */
function task(id: string, sim = "", fields: Parameters<typeof anAssignment>[0] = {}): TaskAssignment {
  const labels = sim === "" ? {} : { "skep.sim": sim };
  return anAssignment({
    id,
    ...fields,
    spec: { ...fields.spec, container: { image: "busybox", labels, ...fields.spec?.container } },
  });
}

const stopped = (assignment: TaskAssignment, desiredState: TaskState = SHUTDOWN): TaskAssignment => ({
  ...assignment,
  desiredState,
  version: desiredState,
});

/** A wrapper of the engine that overrides some calls. */
const withOverrides =
  (overrides: (engine: EmbeddedEngine) => Partial<Engine>) =>
  (engine: EmbeddedEngine): Engine =>
    new Proxy<Engine>(engine, {
      get: (target, key: keyof Engine) => {
        const member = overrides(engine)[key] ?? target[key];
        return typeof member === "function" ? (member as (...args: unknown[]) => unknown).bind(target) : member;
      },
    });

describe("a task's life", () => {
  test("goes through Docker's states with Docker's messages", async () => {
    const bench = await Bench.start({ embedded: { pullMs: 100, createMs: 50, startMs: 100 } });
    await bench.assign(task("t1"));
    await bench.until(RUNNING, "t1");
    expect(bench.told).toEqual([
      "t1 ACCEPTED accepted",
      "t1 PREPARING preparing",
      "t1 READY prepared",
      "t1 STARTING starting",
      "t1 RUNNING started",
    ]);
    const { container, ports } = bench.statuses.get("t1") ?? {};
    expect(container?.pid).toBeGreaterThan(0);
    expect(ports).toEqual([]);
    expect(bench.containers("running")).toEqual(["web.1.t1"]);
  });

  test.each([
    ["exit=0@1s", COMPLETE, "t1 COMPLETE finished"],
    ["exit=0", COMPLETE, "t1 COMPLETE finished"],
    ["exit=3@1s", FAILED, "t1 FAILED started task: non-zero exit (3)"],
    ["exit=oom@1s", FAILED, "t1 FAILED started task: non-zero exit (137): OOM killed"],
    ["health=bad", FAILED, "t1 FAILED starting task: non-zero exit (137): dockerexec: unhealthy container"],
    ["health=bad@9s", FAILED, "t1 FAILED started task: non-zero exit (137): dockerexec: unhealthy container"],
    ["fail=start", FAILED, "t1 FAILED starting starting container failed: skep.sim: the engine fails to start it"],
    ["fail=create", REJECTED, "t1 REJECTED preparing skep.sim: the engine fails to create it"],
  ])("%s ends in %s", async (sim, state, told) => {
    const bench = await Bench.start();
    await bench.assign(task("t1", `${sim} hang=stop`));
    await bench.until(state, "t1");
    expect(bench.told.at(-1)).toBe(told);
    await bench.clock.advance(60_000);
    expect(bench.told.at(-1)).toBe(told);
    expect(bench.containers("running")).toEqual([]);
  });

  test.each([
    ["exit=255", "exec /app: exec format error", /^starting container failed: exec format error: .*qemu-user-static/],
    [
      "exit=255@5s",
      "exec /app: exec format error",
      /^task: non-zero exit \(255\): exec format error: .*qemu-user-static/,
    ],
    ["exit=255@5s", "no database", /^task: non-zero exit \(255\)$/],
  ])("under emulation, %s after '%s' has the right cause", async (sim, lastLine, error) => {
    const logs = async function* () {
      yield { timestamp: "", stream: "stderr" as const, line: Buffer.from(lastLine) };
    };
    const bench = await Bench.start({ seenAs: withOverrides(() => ({ logs })) });
    await bench.assign(task("t1", sim, { spec: { container: { platform: "linux/arm64" } } }));
    await bench.until(FAILED, "t1");
    expect(bench.statuses.get("t1")?.err).toMatch(error);
  });

  test("is RUNNING only once healthy", async () => {
    const bench = await Bench.start();
    await bench.assign(task("t1", "health=good@1500ms"));
    await bench.clock.advance(1_400);
    expect(bench.told.at(-1)).toBe("t1 STARTING starting");
    await bench.until(RUNNING, "t1");
    expect(bench.clock.monotonic()).toBeLessThan(4_000);
  });

  test("waits at READY with its container created until it is released", async () => {
    const bench = await Bench.start();
    await bench.assign(task("t1", "", { desiredState: READY }));
    await bench.until(READY, "t1");
    await bench.clock.advance(10_000);
    expect(bench.containers("created")).toEqual(["web.1.t1"]);
    await bench.assign(task("t1"));
    await bench.until(RUNNING, "t1");
  });

  test("stops within its grace, keeps the container as history, and loses it with the assignment", async () => {
    const bench = await Bench.start();
    const running = task("t1", "hang=stop", {
      spec: {
        container: { image: "busybox", stopGracePeriod: { seconds: 3, nanos: 0 }, labels: { "skep.sim": "hang=stop" } },
      },
    });
    await bench.assign(running);
    await bench.until(RUNNING, "t1");
    const askedMs = bench.clock.monotonic();
    await bench.assign(stopped(running));
    await bench.until(SHUTDOWN, "t1");
    expect(bench.clock.monotonic() - askedMs).toBe(3_000);
    expect(bench.statuses.get("t1")?.container?.exitCode).toBe(137);
    await bench.clock.advance(60_000);
    expect(bench.containers("exited")).toEqual(["web.1.t1"]);
    await bench.remove("t1");
    await bench.clock.advance(100);
    expect(bench.engine.containers).toEqual([]);
    expect((await bench.state.load()).tasks).toEqual([]);
  });

  test("that is to be deleted loses its container once it has stopped, without a second message", async () => {
    const bench = await Bench.start();
    await bench.assign(task("t1"));
    await bench.until(RUNNING, "t1");
    await bench.assign(stopped(task("t1"), REMOVE));
    await bench.until(SHUTDOWN, "t1");
    await bench.clock.advance(100);
    expect(bench.engine.containers).toEqual([]);
  });

  test("that never started is shut down without a container", async () => {
    const bench = await Bench.start({ embedded: { pullMs: 60_000 } });
    await bench.assign(task("t1"));
    await bench.clock.advance(1_000);
    await bench.assign(stopped(task("t1")));
    await bench.until(SHUTDOWN, "t1");
    expect(bench.clock.monotonic()).toBeLessThan(1_100);
    await bench.clock.advance(120_000);
    expect(bench.engine.containers).toEqual([]);
  });

  test("whose start hangs is stopped all the same", async () => {
    const bench = await Bench.start();
    await bench.assign(task("t1", "hang=start"));
    await bench.clock.advance(1_000);
    expect(bench.told.at(-1)).toBe("t1 STARTING starting");
    await bench.assign(stopped(task("t1")));
    await bench.until(SHUTDOWN, "t1");
    expect(bench.clock.monotonic()).toBeLessThan(4_000);
  });

  test("that ended does not run again, even if somebody starts its container", async () => {
    const bench = await Bench.start();
    await bench.assign(task("t1", "exit=1@1s"));
    await bench.until(FAILED, "t1");
    const { id = "" } = bench.engine.containers[0] ?? {};
    await bench.engine.start(id, new AbortController().signal);
    await bench.clock.advance(15_000);
    expect(bench.containers("running")).toEqual([]);
  });

  test("reports its actual ports", async () => {
    const bench = await Bench.start();
    const ports = [{ targetPort: 80, publishMode: 1 as const }];
    await bench.assign(task("t1", "", { endpoint: { ports } }));
    await bench.until(RUNNING, "t1");
    expect(bench.statuses.get("t1")?.ports).toMatchObject([{ targetPort: 80, publishMode: 1 }]);
    expect(bench.statuses.get("t1")?.ports[0]?.publishedPort).toBeGreaterThan(0);
  });

  test("whose spec is broken is rejected with the reason", async () => {
    const bench = await Bench.start();
    await bench.assign(task("t1", "", { spec: { container: { mounts: [{ target: "x", source: "/a" }] } } }));
    await bench.until(REJECTED, "t1");
    expect(bench.told.at(-1)).toBe("t1 REJECTED preparing invalid mount target, must be an absolute path: x");
  });
});

describe("many tasks", () => {
  const ids = ["t1", "t2", "t3", "t4", "t5", "t6"];

  test("start in parallel up to the bound, the oldest first", async () => {
    const bench = await Bench.start({ embedded: { startMs: 1_000 }, tasks: { startsMax: 2 } });
    await bench.assign(...ids.map((id) => task(id)));
    await bench.clock.advance(1_100);
    expect(bench.containers("running").sort()).toEqual(["web.1.t1", "web.1.t2"]);
    await bench.until(RUNNING, ...ids);
    expect(bench.clock.monotonic()).toBe(3_000);
  });

  test("stop while others start", async () => {
    const bench = await Bench.start({ embedded: { startMs: 1_000, stopMs: 100 }, tasks: { startsMax: 1 } });
    await bench.assign(task("t0"));
    await bench.until(RUNNING, "t0");
    await bench.assign(...ids.map((id) => task(id)), stopped(task("t0")));
    await bench.until(SHUTDOWN, "t0");
    expect(bench.clock.monotonic()).toBeLessThan(1_200);
  });

  test("stop all at once, though each takes its whole grace", async () => {
    const bench = await Bench.start();
    await bench.assign(...ids.map((id) => task(id, "hang=stop")));
    await bench.until(RUNNING, ...ids);
    const askedMs = bench.clock.monotonic();
    await bench.assign(...ids.map((id) => stopped(task(id, "hang=stop"), REMOVE)));
    await bench.until(SHUTDOWN, ...ids);
    expect(bench.clock.monotonic() - askedMs).toBe(10_000);
  });
});

describe("whose container", () => {
  test("an existing container with the task's name and id is adopted (W1)", async () => {
    const bench = await Bench.start();
    bench.engine.addImage("busybox");
    bench.engine.loseAnswers(1);
    await bench.assign(task("t1"));
    await bench.until(RUNNING, "t1");
    expect(bench.engine.containers).toHaveLength(1);
  });

  test("a plain container that has a task's labels from a committed image outlives the task", async () => {
    const bench = await Bench.start();
    bench.engine.addImage("busybox");
    await bench.assign(task("t1"));
    await bench.until(RUNNING, "t1");
    const { signal } = new AbortController();
    const Labels = (await bench.engine.inspect("web.1.t1", signal))?.labels ?? {};
    await bench.engine.create("committed", { Image: "busybox", Labels, HostConfig: {} }, signal);
    await bench.remove("t1");
    await bench.clock.advance(120_000);
    expect(bench.engine.containers.map(({ name }) => name)).toEqual(["committed"]);
  });

  test("a name that a foreign container holds rejects the task with the engine's message", async () => {
    const bench = await Bench.start();
    bench.engine.addImage("busybox");
    await bench.engine.create(
      "web.1.t1",
      { Image: "busybox", Labels: {}, HostConfig: {} },
      new AbortController().signal,
    );
    await bench.assign(task("t1"));
    await bench.until(REJECTED, "t1");
    expect(bench.told.at(-1)).toContain("already in use");
    await bench.remove("t1");
    await bench.clock.advance(60_000);
    expect(bench.engine.containers).toHaveLength(1);
  });

  test("a conflict about something else than the name is reported in the engine's words", async () => {
    const bench = await Bench.start();
    bench.engine.addImage("busybox");
    bench.engine.create = () => Promise.reject(new SwarmError("AlreadyExists", "volume name must be unique"));
    await bench.assign(task("t1"));
    await bench.until(REJECTED, "t1");
    expect(bench.told.at(-1)).toContain("volume name must be unique");
  });

  test("a daemon that comes back adopts its containers with their real state, and restarts none", async () => {
    const first = await Bench.start();
    const tasks = [task("t1"), task("t2", "exit=7@30s"), task("t3", "exit=0@30s")];
    await first.assign(...tasks);
    await first.until(RUNNING, "t1", "t2", "t3");
    await first.end();
    const { clock, engine, state } = first;
    const before = engine.containers.map(({ id }) => id);
    await clock.advance(60_000);
    const second = await Bench.start({ clock, engine, state });
    await clock.advance(10_000);
    expect(second.statuses.get("t1")?.state).toBe(RUNNING);
    expect(second.told).toContain("t2 FAILED started task: non-zero exit (7)");
    expect(second.told).toContain("t3 COMPLETE finished");
    expect(engine.containers.map(({ id }) => id)).toEqual(before);
    expect(second.containers("running")).toEqual(["web.1.t1"]);
  });

  test.each([
    ["stopped cleanly", (engine: EmbeddedEngine) => engine.shutDown(), {}, 2],
    ["killed, and its containers when it is back", (engine: EmbeddedEngine) => engine.crash(), { killed: true }, 1],
  ])("containers that end with their engine are started again: %s", async (_, goAway, back, rounds) => {
    const bench = await Bench.start();
    await bench.assign(task("t1"), task("t2", "exit=0@30s"));
    await bench.until(RUNNING, "t1", "t2");
    const before = bench.engine.containers.map(({ id }) => id);
    for (let round = 0; round < rounds; round++) {
      goAway(bench.engine);
      await bench.clock.advance(4_000);
      bench.engine.recover(back);
      await bench.clock.advance(10_000);
      expect(bench.containers("running").sort()).toEqual(["web.1.t1", "web.1.t2"]);
    }
    expect(bench.told.filter((line) => /COMPLETE|FAILED/.test(line))).toEqual([]);
    await bench.until(TaskState.COMPLETE, "t2");
    expect(bench.engine.containers.map(({ id }) => id)).toEqual(before);
  });

  test("a task is not restarted if the engine died twice right after its start, unless it had run for long", async () => {
    const bench = await Bench.start();
    await bench.assign(task("old"));
    await bench.until(RUNNING, "old");
    await bench.clock.advance(120_000);
    await bench.assign(task("old"), task("bad"));
    await bench.until(RUNNING, "bad");
    for (let round = 0; round < 2; round++) {
      await bench.clock.advance(30_000);
      bench.engine.crash();
      await bench.clock.advance(3_000);
      bench.engine.recover({ killed: true });
      await bench.clock.advance(3_000);
    }
    expect(bench.containers("running")).toEqual(["web.1.old"]);
    expect(bench.statuses.get("bad")).toMatchObject({ state: FAILED, err: engineCrashedTwiceError });
  });

  test("a container that exits by itself while the engine is away counts as ended", async () => {
    const bench = await Bench.start();
    await bench.assign(task("t1", "exit=0@5s"), task("t2", "exit=3@5s"));
    await bench.until(RUNNING, "t1", "t2");
    bench.engine.crash();
    await bench.clock.advance(8_000);
    bench.engine.recover();
    await bench.clock.advance(10_000);
    expect(bench.told).toContain("t1 COMPLETE finished");
    expect(bench.told).toContain("t2 FAILED started task: non-zero exit (3)");
  });

  test("without a leader no container is started, stopped or removed (W3)", async () => {
    const first = await Bench.start({ embedded: { startMs: 5_000 } });
    await first.assign(task("t1"), task("t2"));
    await first.clock.advance(1_000);
    await first.end();
    const { clock, engine, state } = first;
    const second = await Bench.start({ clock, engine, state });
    await clock.advance(120_000);
    expect(second.containers("created").sort()).toEqual(["web.1.t1", "web.1.t2"]);
    await second.assign(task("t1"), task("t2"));
    await second.until(RUNNING, "t1", "t2");
  });

  test("unknown containers are kept until a leader's full set, and then stopped and removed (W4)", async () => {
    const first = await Bench.start();
    await first.assign(task("t1"), task("t2"));
    await first.until(RUNNING, "t1", "t2");
    await first.end();
    const { clock, engine } = first;
    const second = await Bench.start({ clock, engine, state: new MemoryState() });
    await clock.advance(120_000);
    expect(second.containers("running")).toHaveLength(2);
    await second.assign(task("t1", "", { status: { state: RUNNING, message: "started" } }));
    await clock.advance(30_000);
    expect(second.containers("running")).toEqual(["web.1.t1"]);
    expect(engine.containers).toHaveLength(1);
    expect(second.told).toEqual([]);
  });

  test("containers of other nodes and clusters are never touched", async () => {
    const other = await Bench.start({ tasks: { nodeId: "node2" } });
    await other.assign(task("x1"));
    await other.until(RUNNING, "x1");
    const { clock, engine } = other;
    const mine = await Bench.start({ clock, engine, tasks: { clusterId: "cluster2", nodeId: "node2" } });
    await mine.assign();
    await clock.advance(120_000);
    expect(mine.containers("running")).toEqual(["web.1.x1"]);
  });

  test("after a reboot tasks restart at once on a leader's assignment, or else by themselves after a while", async () => {
    for (const hasLeader of [true, false]) {
      const first = await Bench.start();
      await first.assign(task("t1"), task("t2"));
      await first.until(RUNNING, "t1", "t2");
      await first.end();
      const { clock, engine, state } = first;
      engine.crash();
      engine.recover({ killed: true });
      const second = await Bench.start({ clock, engine, state, tasks: { bootId: "boot2" } });
      const bootedMs = clock.monotonic();
      await clock.settle();
      expect(second.containers("running")).toEqual([]);
      if (hasLeader) await second.assign(task("t1"), stopped(task("t2")));
      await clock.runUntil(() => second.containers("running").includes("web.1.t1"), 10_000);
      expect(clock.monotonic() - bootedMs).toBe(hasLeader ? 0 : 5_000);
      await clock.advance(5_000);
      expect(second.containers("running").sort()).toEqual(hasLeader ? ["web.1.t1"] : ["web.1.t1", "web.1.t2"]);
      expect(second.statuses.get("t1")?.state).toBe(RUNNING);
      expect(engine.containers).toHaveLength(2);
    }
  });

  test.each([false, true])("the next daemon finishes a restart after a reboot, once (it runs: %s)", async (runs) => {
    const first = await Bench.start();
    const slow = task("t1", "start=1s");
    await first.assign(slow);
    await first.until(RUNNING, "t1");
    await first.end();
    const { clock, engine, state } = first;
    // With live restore, the engine cannot tell that a reboot ended the container.
    engine.killProcess("web.1.t1");
    const second = await Bench.start({ clock, engine, state, tasks: { bootId: "boot2" } });
    await second.assign(slow);
    await clock.advance(500);
    await second.end();
    if (runs) await clock.finish(engine.start("web.1.t1", new AbortController().signal), 2_000);
    const third = await Bench.start({ clock, engine, state, tasks: { bootId: "boot2" } });
    await third.assign(slow);
    await clock.advance(2_000);
    expect([third.containers("running"), third.statuses.get("t1")?.state]).toEqual([["web.1.t1"], RUNNING]);
    engine.killProcess("web.1.t1");
    await third.until(FAILED, "t1");
  });

  test("the next daemon finishes the restart of a task that ended with its engine", async () => {
    const first = await Bench.start();
    const { clock, engine, state } = first;
    const slow = task("t1", "start=20s");
    await first.assign(slow);
    await clock.advance(25_000);
    engine.crash();
    engine.recover({ killed: true });
    await clock.advance(10_000);
    await first.end();
    expect(first.containers("running")).toEqual([]);
    // The engine no longer knows what ended the container.
    engine.outageOf = () => Promise.resolve(undefined);
    const second = await Bench.start({ clock, engine, state });
    await second.assign(slow);
    await clock.advance(25_000);
    expect([second.containers("running"), second.statuses.get("t1")?.state]).toEqual([["web.1.t1"], RUNNING]);
  });

  test("a node that was removed stops and removes all of its containers", async () => {
    const bench = await Bench.start();
    await bench.assign(task("t1"), task("t2", "hang=stop"));
    await bench.until(RUNNING, "t1", "t2");
    await bench.clock.finish(bench.tasks.removeAll(new AbortController().signal), 60_000);
    expect(bench.engine.containers).toEqual([]);
  });

  test("a node that is leaving starts nothing, even if an uninformed leader assigns tasks", async () => {
    const bench = await Bench.start();
    await bench.assign(task("t1"));
    await bench.until(RUNNING, "t1");
    const leaving = bench.tasks.removeAll(new AbortController().signal);
    await bench.assign(task("t1"), task("t2"));
    await bench.clock.finish(leaving, 60_000);
    expect(bench.engine.containers).toEqual([]);
  });

  test("a node that dies while leaving, and is still a member, starts no task a second time", async () => {
    const bench = await Bench.start();
    await bench.assign(task("t1"));
    await bench.until(RUNNING, "t1");
    await bench.clock.finish(bench.tasks.removeAll(new AbortController().signal), 60_000);
    await bench.end();
    const { clock, engine, state } = bench;
    const next = await Bench.start({ clock, engine, state });
    await next.assign(task("t1"));
    await clock.advance(10_000);
    expect(engine.containers).toEqual([]);
    expect(next.statuses.get("t1")?.state).toBeGreaterThanOrEqual(COMPLETE);
  });
});

describe("the node's stored state", () => {
  test("gets a status before any leader does (W2)", async () => {
    const memory = new MemoryState();
    let release = (): void => {};
    const state: LocalState = {
      load: () => memory.load(),
      async write(changes) {
        if (changes.some(({ kind }) => kind === "status")) {
          await new Promise<void>((resolve) => {
            release = resolve;
          });
        }
        await memory.write(changes);
      },
    };
    const bench = await Bench.start({ state });
    await bench.assign(task("t1"));
    await bench.clock.advance(10_000);
    expect(bench.told).toEqual([]);
    expect(bench.containers("running")).toEqual(["web.1.t1"]);
    release();
    await bench.clock.settle();
    expect(bench.told).toEqual(["t1 ACCEPTED accepted"]);
  });

  test("can be unwritable for an hour: tasks still run and are reported, and are stored once it is writable", async () => {
    const memory = new MemoryState();
    let isFull = false;
    const state: LocalState = {
      load: () => memory.load(),
      write: (changes) => (isFull ? Promise.reject(new Error("disk full")) : memory.write(changes)),
    };
    const bench = await Bench.start({ state });
    isFull = true;
    await bench.assign(task("t1"));
    await bench.clock.advance(3_600_000);
    expect(bench.containers("running")).toEqual(["web.1.t1"]);
    expect(bench.statuses.get("t1")?.state).toBe(RUNNING);
    isFull = false;
    await bench.clock.advance(2_000);
    expect((await memory.load()).tasks.map(({ status }) => status?.state)).toEqual([RUNNING]);
  });
});

describe("an engine that is away", () => {
  test("fails no task; when it is back each has its real state", async () => {
    const bench = await Bench.start();
    await bench.assign(task("t1"), task("t2", "exit=5@10s"));
    await bench.until(RUNNING, "t1", "t2");
    bench.engine.crash();
    await bench.clock.advance(60_000);
    expect(bench.statuses.get("t2")?.state).toBe(RUNNING);
    await bench.assign(task("t3"));
    await bench.clock.advance(60_000);
    bench.engine.recover();
    await bench.until(RUNNING, "t1", "t3");
    await bench.until(FAILED, "t2");
    expect(bench.engine.containers).toHaveLength(3);
  });

  test("and lost any of its answers leaves one container for each task", async () => {
    const bench = await Bench.start();
    bench.engine.addImage("busybox");
    bench.engine.loseAnswers(9);
    await bench.assign(task("t1"), task("t2"), task("t3"));
    await bench.until(RUNNING, "t1", "t2", "t3");
    expect(bench.engine.containers).toHaveLength(3);
  });

  test.each([
    { lateMs: 30, err: "task: non-zero exit (137): OOM killed" },
    { lateMs: 5_000, err: "task: non-zero exit (137)" },
  ])("a kill whose oom event comes $lateMs ms after the exit reads $err", async ({ lateMs, err }) => {
    const late = withOverrides((engine) => ({
      async *events(labels, signal) {
        for await (const event of engine.events(labels, signal)) {
          yield event;
          if (event.action !== "die") continue;
          await sleep(bench.clock, lateMs, signal);
          yield { ...event, action: "oom" };
        }
      },
    }));
    const bench = await Bench.start({ seenAs: late });
    await bench.assign(task("t1", "", { spec: { resources: { limits: { memoryBytes: 2 ** 24 } } } }));
    await bench.until(RUNNING, "t1");
    bench.engine.killProcess("web.1.t1");
    await bench.clock.advance(300);
    expect(bench.told.at(-1)).toBe(`t1 FAILED started ${err}`);
  });

  // https://github.com/aws/amazon-ecs-agent/issues/2467, https://github.com/kubernetes/kubernetes/issues/104454
  test.each([
    { script: "exit=3@70s", killAtMs: 1_000, err: "(3)" },
    { script: "exit=137@70s", killAtMs: 1_000, err: "(137)" },
    { script: "exit=3@70s", killAtMs: 69_000, err: "(3): OOM killed" },
    { script: "exit=oom@70s", killAtMs: 1_000, err: "(137): OOM killed" },
  ])("$script after the OOM kill of a child at $killAtMs ms reads $err", async ({ script, killAtMs, err }) => {
    const bench = await Bench.start();
    await bench.assign(task("t1", script));
    await bench.until(RUNNING, "t1");
    await bench.clock.advance(killAtMs);
    bench.engine.killProcess("web.1.t1", { oom: "child" });
    await bench.clock.advance(75_000 - killAtMs);
    expect(bench.told.at(-1)).toBe(`t1 FAILED started task: non-zero exit ${err}`);
  });

  test("an exit whose event was lost is found by the sweep", async () => {
    const silent = withOverrides((engine) => ({
      events: (labels, signal) => {
        const events = engine.events(labels, signal);
        return (async function* () {
          for await (const event of events) if (event.action === "oom") yield event;
        })();
      },
    }));
    const bench = await Bench.start({ seenAs: silent });
    await bench.assign(task("t1"));
    await bench.until(RUNNING, "t1");
    await bench.clock.advance(5_000);
    bench.engine.killProcess("web.1.t1");
    const killedMs = bench.clock.monotonic();
    await bench.until(FAILED, "t1");
    expect(bench.clock.monotonic() - killedMs).toBeLessThanOrEqual(30_000);
  });
});

describe("images", () => {
  test("a task whose image exists nowhere is rejected with the registry's message", async () => {
    const bench = await Bench.start();
    await bench.assign(task("t1", "", { spec: { container: { image: "missing/app:1" } } }));
    await bench.until(REJECTED, "t1");
    expect(bench.told.at(-1)).toBe(
      "t1 REJECTED preparing manifest for missing/app:1 not found: manifest unknown: manifest unknown",
    );
  });

  test("a failed pull does not matter if the image is local", async () => {
    const bench = await Bench.start();
    bench.engine.addImage("busybox");
    bench.engine.failPull("busybox", { message: "no such host" });
    await bench.assign(task("t1"));
    await bench.until(RUNNING, "t1");
    expect(bench.clock.monotonic()).toBe(0);
  });

  test("tasks of one update share one pull, and its progress is reported", async () => {
    let pullsTotal = 0;
    const counting = withOverrides((engine) => ({
      pull: (...args) => {
        pullsTotal += 1;
        return engine.pull(...args);
      },
    }));
    const bench = await Bench.start({ seenAs: counting, embedded: { pullMs: 30_000 } });
    await bench.assign(task("t1"), task("t2"), task("t3"));
    await bench.until(RUNNING, "t1", "t2", "t3");
    await bench.assign(task("t4"));
    await bench.until(RUNNING, "t4");
    expect(pullsTotal).toBe(1);
    expect(bench.told).toContain("t1 PREPARING preparing: pulling busybox: Downloading 40.0 of 80.0 MB, 50 %");
    await bench.clock.advance(20_000);
    await bench.assign(task("t5"));
    await bench.until(RUNNING, "t5");
    expect(pullsTotal).toBe(2);
  });

  test("a pull that no task waits for is cancelled, and frees its slot", async () => {
    const bench = await Bench.start();
    const stuck = ["a", "b", "c"].map((name) => `stuck/${name}`);
    for (const image of stuck) bench.engine.failPull(image, { hangs: true });
    const tasks = stuck.map((image, at) => task(`t${at}`, "", { serviceId: image, spec: { container: { image } } }));
    await bench.assign(...tasks);
    await bench.assign(task("t9"));
    await bench.clock.advance(5_000);
    expect(bench.told.at(-1)).toContain("PREPARING");
    await bench.remove("t0");
    await bench.until(RUNNING, "t9");
    expect(bench.clock.monotonic()).toBeLessThan(20_000);
  });

  test("a registry that does not answer is waited for 2 s, and not again for a while", async () => {
    const hanging = withOverrides(() => ({ pull: () => new Promise<never>(() => {}) }));
    const bench = await Bench.start({ seenAs: hanging });
    bench.engine.addImage("busybox");
    await bench.assign(task("t1"));
    await bench.until(RUNNING, "t1");
    expect(bench.clock.monotonic()).toBe(2_000);
    await bench.clock.advance(20_000);
    await bench.assign(task("t2", "", { serviceId: "s2" }));
    await bench.until(RUNNING, "t2");
    expect(bench.clock.monotonic()).toBe(22_000);
  });

  test("a local digest and an image id are never pulled", async () => {
    const refusing = withOverrides(() => ({ pull: () => Promise.reject(new SwarmError("Internal", "pulled")) }));
    const bench = await Bench.start({ seenAs: refusing });
    const pinned = `busybox@sha256:${"a".repeat(64)}`;
    bench.engine.addImage(pinned);
    await bench.assign(task("t1", "", { spec: { container: { image: pinned } } }));
    await bench.until(RUNNING, "t1");
  });
});

test("a container that another caller started is stopped before its task reports SHUTDOWN", async () => {
  const bench = await Bench.start({ embedded: { stopMs: 5_000 } });
  const { signal } = new AbortController();
  const task = anAssignment({ id: "t", desiredState: TaskState.READY });
  await bench.assign(task);
  await bench.until(TaskState.READY, "t");
  const [container] = await bench.engine.list({}, signal);
  await Promise.all([bench.engine.start(container?.id ?? "", signal), bench.clock.advance(200)]);
  await bench.assign({ ...task, desiredState: TaskState.SHUTDOWN });
  await bench.until(TaskState.SHUTDOWN, "t");
  expect(await bench.engine.list({}, signal)).toMatchObject([{ state: "exited" }]);
});

test.each([
  ["sends no second stop signal", true, 1],
  ["stops the container in the end if the engine never got the first stop", false, 2],
])("a daemon that starts during a grace period %s", async (_, hasArrived, expected) => {
  const first = await Bench.start({ embedded: { stopMs: 8_000 } });
  const { clock, engine, state } = first;
  const stop = engine.stop.bind(engine);
  let stops = 0;
  engine.stop = (id, grace, signal) =>
    stops++ > 0 || hasArrived ? stop(id, grace, signal) : sleep(clock, 60_000, signal);
  await first.assign(task("t1"));
  await first.until(RUNNING, "t1");
  await first.assign(stopped(task("t1")));
  await clock.advance(1_000);
  await first.end();
  const second = await Bench.start({ clock, engine, state });
  await second.assign(stopped(task("t1")));
  await clock.advance(30_000);
  expect([stops, second.statuses.get("t1")?.state]).toEqual([expected, SHUTDOWN]);
});

test("a task that waits for its secret after a reboot does not fail when it is told to stop", async () => {
  const first = await Bench.start();
  const { clock, engine, state } = first;
  await first.assign(task("t1"));
  await first.until(RUNNING, "t1");
  await first.end();
  const secrets = [{ id: "key", name: "key", file: { name: "key" } }];
  const assignment = task("t1", "", { spec: { container: { secrets } } });
  await state.write([{ kind: "assignment", assignment }]);
  engine.killProcess("web.1.t1");
  const second = await Bench.start({ clock, engine, state, tasks: { bootId: "boot2" } });
  await clock.advance(60_000);
  await second.assign(stopped(assignment));
  await clock.advance(5_000);
  expect(second.statuses.get("t1")).toMatchObject({ state: SHUTDOWN, err: "" });
});

test("a long pause is no fault while a backup holds a volume", async () => {
  const bench = await Bench.start({});
  await bench.assign(task("t1"));
  await bench.until(RUNNING, "t1");
  const container = () => bench.statuses.get("t1")?.container;
  bench.tasks.quiesced.close("data");
  void bench.engine.pause(container()?.containerId ?? "", new AbortController().signal);
  await bench.clock.advance(120_000);
  expect(container()?.health).toBeUndefined();
  bench.tasks.quiesced.open("data");
  await bench.clock.advance(31_000);
  expect(container()?.health).toBe("unhealthy");
});

describe("a prune", () => {
  test("of a prepared container is repaired while the task still waits", async () => {
    const bench = await Bench.start();
    await bench.assign(task("t1", "", { desiredState: READY }));
    await bench.until(READY, "t1");
    bench.engine.prune("containers");
    bench.engine.prune("images");
    await bench.clock.advance(1_000);
    expect(bench.containers("created")).toEqual(["web.1.t1"]);
    await bench.assign(task("t1"));
    await bench.until(RUNNING, "t1");
    expect(bench.statuses.get("t1")?.container?.containerId).toBe(bench.engine.containers[0]?.id);
  });

  test("while the daemon is down is repaired by the next one", async () => {
    const first = await Bench.start();
    await first.assign(task("t1", "", { desiredState: READY }));
    await first.until(READY, "t1");
    await first.end();
    first.engine.prune("containers");
    const bench = await Bench.start({ clock: first.clock, engine: first.engine, state: first.state });
    await bench.assign(task("t1"));
    await bench.until(RUNNING, "t1");
  });

  test("that is still removing the container when it should start is repaired too", async () => {
    let starts = 0;
    const seenAs = withOverrides((engine) => ({
      start(...args) {
        if (++starts > 1) return engine.start(...args);
        engine.prune("containers");
        return Promise.reject(new SwarmError("FailedPrecondition", "container is marked for removal"));
      },
    }));
    const bench = await Bench.start({ seenAs });
    await bench.assign(task("t1"));
    await bench.until(RUNNING, "t1");
  });

  test.each([
    [true, RUNNING],
    [false, FAILED],
  ])("explains an internal error of the start only if a network is gone: %s", async (isGone, state) => {
    let starts = 0;
    const seenAs = withOverrides((engine) => ({
      networks: async () => (isGone ? [] : [{ id: "1", name: "lan", labels: {}, device: undefined }]),
      start: (...args) =>
        ++starts > 1 ? engine.start(...args) : Promise.reject(new SwarmError("Unknown", "no bridge")),
    }));
    const joining = async () => ({ places: [], nameservers: [], localNames: new Map([["lan", "lan"]]) });
    const bench = await Bench.start({ seenAs, joining });
    await bench.assign(task("t1"));
    await bench.until(state, "t1");
  });

  test("of a container that has run unseen does not run the job again", async () => {
    let starts = 0;
    const seenAs = withOverrides((engine) => ({
      async start(id, signal) {
        starts += 1;
        await engine.start(id, signal);
        await sleep(engine.clock, 100);
        engine.prune("containers");
        throw new SwarmError("Unavailable", "the response was lost");
      },
    }));
    const bench = await Bench.start({ seenAs });
    await bench.assign(task("t1", "exit=0", { desiredState: COMPLETE }));
    await bench.until(FAILED, "t1");
    expect([starts, bench.statuses.get("t1")?.err]).toEqual([1, "dockerexec: container destroyed"]);
  });

  test("does not explain a start that never finds its network", async () => {
    const start = () => Promise.reject(new SwarmError("NotFound", "network lan not found"));
    const bench = await Bench.start({ seenAs: withOverrides(() => ({ start })) });
    await bench.assign(task("t1"));
    await bench.until(FAILED, "t1");
    expect(bench.statuses.get("t1")?.err).toContain("network lan not found");
  });
});
