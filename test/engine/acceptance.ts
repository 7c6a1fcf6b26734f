// The rules for every engine. They run for the embedded one on virtual time (embedded/acceptance.test.ts), and for a
// real Docker Engine (e2e/nodes/engine.test.ts).

import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { type Clock, SwarmError, sleep } from "../../src/base/index.ts";
import type {
  Container,
  ContainerEvent,
  CreateContainer,
  CreateNetwork,
  EndpointConfig,
  Engine,
  LogLine,
  LogOptions,
} from "../../src/engine/index.ts";

/** An engine to test, and its clock. */
export interface Subject {
  readonly engine: Engine;
  readonly clock: Clock;
  /** An image that is present and has the programs of busybox. */
  readonly image: string;
  /** An image that no registry has. The engine finds that out at once. */
  readonly absentImage: string;
  /** Runs a test's body to its end while time passes. */
  run(body: () => Promise<void>): Promise<void>;
  /** Kills the engine's process. Containers keep running. */
  crash(): Promise<void>;
  /** Starts the engine again. */
  recover(): Promise<void>;
  close(): Promise<void>;
}

/** How many milliseconds an engine may take until a change is visible. */
const waitTimeoutMs = 15_000;
const pollMs = 50;
const second = 1e9;

export function engineAcceptance(name: string, open: () => Promise<Subject>): void {
  describe(`${name}: engine acceptance`, () => {
    let subject: Subject;
    let engine: Engine;
    let run = 0;
    const signal = new AbortController().signal;
    const label = { "skep.test": "acceptance" };

    beforeAll(async () => {
      subject = await open();
      engine = subject.engine;
    });
    afterAll(() => subject?.close());
    beforeEach(() => {
      run += 1;
    });

    const acceptanceTest = (title: string, body: () => Promise<void>): void => test(title, () => subject.run(body));
    const nameOf = (what: string): string => `skep-${what}-${run}`;
    const aContainer = (command: readonly string[], more: Partial<CreateContainer> = {}): CreateContainer => ({
      Image: subject.image,
      Labels: label,
      Cmd: command,
      HostConfig: {},
      ...more,
    });
    const create = (what: string, config: CreateContainer): Promise<string> =>
      engine.create(nameOf(what), config, signal);
    const started = async (what: string, config: CreateContainer): Promise<string> => {
      const id = await create(what, config);
      await engine.start(id, signal);
      return id;
    };
    const inspected = async (id: string): Promise<Container> => {
      const container = await engine.inspect(id, signal);
      if (!container) throw new Error(`no container ${id}`);
      return container;
    };
    const seen = async (id: string, holds: (container: Container) => boolean): Promise<Container> => {
      const endMs = subject.clock.monotonic() + waitTimeoutMs;
      for (;;) {
        const container = await inspected(id);
        if (holds(container)) return container;
        if (subject.clock.monotonic() > endMs) throw new Error(`not seen in time: ${JSON.stringify(container.state)}`);
        await sleep(subject.clock, pollMs);
      }
    };
    const ended = async (id: string): Promise<{ exitCode: number; oomKilled: boolean; error: string }> => {
      const { state } = await seen(id, (each) => each.state.kind === "exited");
      if (state.kind !== "exited") throw new Error("unreachable");
      return { exitCode: state.exitCode, oomKilled: state.oomKilled, error: state.error };
    };
    const health = async (id: string): Promise<string> => {
      const { state } = await inspected(id);
      return state.kind === "running" ? state.health : state.kind;
    };
    const took = async (act: () => Promise<unknown>): Promise<number> => {
      const startMs = subject.clock.monotonic();
      await act();
      return subject.clock.monotonic() - startMs;
    };

    acceptanceTest("info describes the engine", async () => {
      const info = await engine.info(signal);
      expect(info).toMatchObject({ os: "linux", inSwarm: false });
      expect(Number(info.apiVersion.split(".")[1])).toBeGreaterThanOrEqual(41);
      expect(info.nanoCpus).toBeGreaterThanOrEqual(1e9);
      expect(info.memoryBytes).toBeGreaterThan(1024 ** 3);
      expect(info.plugins).toContainEqual({ type: "Network", name: "bridge" });
      expect([info.id, info.hostname, info.version, info.architecture]).not.toContain("");
    });

    acceptanceTest("finds an image by each form of its name, and does not find a missing one", async () => {
      const has = (image: string): Promise<boolean> => engine.hasImage(image, signal);
      expect(await has(subject.image)).toBe(true);
      expect(await has(`docker.io/library/${subject.image}`)).toBe(true);
      expect(await has("skep/not-here:1")).toBe(false);
      expect(await has(`${subject.image}@sha256:${"a".repeat(64)}`)).toBe(false);
    });

    acceptanceTest("a failed pull reports the registry's message, and is not Unavailable", async () => {
      const pull = engine.pull(subject.absentImage, "", () => {}, signal);
      await expect(pull).rejects.toThrow(/connection refused|manifest unknown/);
      await expect(pull).rejects.not.toMatchObject({ kind: "Unavailable" });
    });

    acceptanceTest("a pull of an invalid reference is refused", async () => {
      await expect(engine.pull("Not/A Reference", "", () => {}, signal)).rejects.toMatchObject({
        kind: "InvalidArgument",
      });
    });

    acceptanceTest("creating from a missing image fails and names the image", async () => {
      const config = aContainer(["true"], { Image: "skep/not-here:1" });
      await expect(create("absent", config)).rejects.toEqual(
        new SwarmError("NotFound", "No such image: skep/not-here:1"),
      );
    });

    acceptanceTest("inspecting a new container shows its configuration", async () => {
      const beforeMs = Date.now();
      const id = await create("made", aContainer(["sleep", "60"]));
      // Only Docker reports the creation time, and each engine has its own default network mode.
      const { createdMs, ...container } = await inspected(id);
      if (createdMs !== undefined) expect(createdMs).toSatisfy((ms) => beforeMs <= ms && ms <= Date.now());
      expect({ ...container, networkMode: undefined }).toEqual({
        id,
        name: nameOf("made"),
        image: subject.image,
        labels: label,
        state: { kind: "created" },
        ports: [],
        endpoints: [],
        networks: expect.any(Array),
        volumes: [],
      });
      expect(await engine.inspect(nameOf("made"), signal)).toMatchObject({ id });
    });

    acceptanceTest("a container name must be unique", async () => {
      const id = await create("twin", aContainer(["true"]));
      const again = create("twin", aContainer(["true"]));
      await expect(again).rejects.toMatchObject({ kind: "AlreadyExists" });
      await expect(again).rejects.toThrow(
        `The container name "/${nameOf("twin")}" is already in use by container "${id}"`,
      );
    });

    acceptanceTest("for a missing container, inspect returns nothing, start fails and remove succeeds", async () => {
      expect(await engine.inspect("skep-nowhere", signal)).toBeUndefined();
      await expect(engine.start("skep-nowhere", signal)).rejects.toMatchObject({ kind: "NotFound" });
      await expect(engine.stop("skep-nowhere", 1, signal)).rejects.toMatchObject({ kind: "NotFound" });
      await engine.remove("skep-nowhere", signal);
    });

    acceptanceTest("an id prefix does not match a container", async () => {
      const id = await create("digits", aContainer(["true"]));
      expect(await engine.inspect(id.slice(0, 12), signal)).toBeUndefined();
    });

    for (const [command, exitCode] of [
      [["true"], 0],
      [["false"], 1],
      [["sh", "-c", "exit 7"], 7],
      [["sleep", "1"], 0],
      [["sh", "-c", "sleep 1; exit 255"], 255],
    ] as const) {
      acceptanceTest(`exit code of ${command.join(" ")} is ${exitCode}`, async () => {
        const id = await started("exit", aContainer(command));
        expect(await ended(id)).toEqual({ exitCode, oomKilled: false, error: "" });
      });
    }

    acceptanceTest("a running container has a pid, and a second start changes nothing", async () => {
      const id = await started("runs", aContainer(["sleep", "600"]));
      await engine.start(id, signal);
      const { state } = await inspected(id);
      expect(state).toMatchObject({ kind: "running", health: "none" });
      if (state.kind === "running") {
        expect(state.pid).toBeGreaterThan(1);
        expect(Math.abs(Date.parse(state.startedAt) - subject.clock.now())).toBeLessThan(60_000);
      }
    });

    acceptanceTest("an exited container can be started again", async () => {
      const id = await started("again", aContainer(["sleep", "1"]));
      await ended(id);
      await engine.start(id, signal);
      expect((await inspected(id)).state.kind).toBe("running");
    });

    acceptanceTest("a process that handles the stop signal exits at once with its own code", async () => {
      const script = "trap 'exit 5' TERM; echo ready; sleep 600 & wait";
      const id = await started("polite", aContainer(["sh", "-c", script]));
      await firstLine(id);
      expect(await took(() => engine.stop(id, 30, signal))).toBeLessThan(10_000);
      expect((await ended(id)).exitCode).toBe(5);
    });

    acceptanceTest(
      "a process that ignores the stop signal is killed after the grace period, and a second stop changes nothing",
      async () => {
        const id = await started("deaf", aContainer(["sleep", "600"]));
        const ms = await took(() => engine.stop(id, 1, signal));
        expect(ms).toBeGreaterThanOrEqual(900);
        expect(ms).toBeLessThan(10_000);
        expect((await ended(id)).exitCode).toBe(137);
        await engine.stop(id, 1, signal);
      },
    );

    acceptanceTest("a stop without a grace period uses the container's own", async () => {
      const id = await started("own", aContainer(["sleep", "600"], { StopTimeout: 1 }));
      expect(await took(() => engine.stop(id, undefined, signal))).toBeLessThan(9_000);
    });

    acceptanceTest("a stop sends the container's configured stop signal", async () => {
      const script = "trap 'exit 9' USR1; echo ready; sleep 600 & wait";
      const id = await started("signal", aContainer(["sh", "-c", script], { StopSignal: "SIGUSR1" }));
      await firstLine(id);
      await engine.stop(id, 30, signal);
      expect((await ended(id)).exitCode).toBe(9);
    });

    acceptanceTest("with an init, a signal ends a process that has no handler", async () => {
      const id = await started("init", aContainer(["sleep", "600"], { HostConfig: { Init: true } }));
      await engine.stop(id, 30, signal);
      expect((await ended(id)).exitCode).toBe(143);
    });

    acceptanceTest("a kill is immediate, and fails for a container that does not run", async () => {
      const id = await started("kill", aContainer(["sleep", "600"]));
      await engine.kill(id, "SIGKILL", signal);
      expect((await ended(id)).exitCode).toBe(137);
      await expect(engine.kill(id, "SIGKILL", signal)).rejects.toMatchObject({ kind: "FailedPrecondition" });
      await expect(engine.kill(id, "SIGKILL", signal)).rejects.toThrow("is not running");
    });

    acceptanceTest("removing a running container ends it before the call returns", async () => {
      const id = await started("remove", aContainer(["sleep", "600"]));
      await engine.remove(id, signal);
      expect(await engine.inspect(id, signal)).toBeUndefined();
      await engine.remove(id, signal);
      // The name can be used again.
      await engine.remove(await create("remove", aContainer(["true"])), signal);
    });

    acceptanceTest("health: starting, then healthy", async () => {
      const id = await started("healthy", aContainer(["sleep", "600"], { Healthcheck: everySecond("true") }));
      expect(await health(id)).toBe("starting");
      await seen(id, ({ state }) => state.kind === "running" && state.health === "healthy");
    });

    acceptanceTest("health: a container that fails its probes is unhealthy and keeps running", async () => {
      const id = await started("unhealthy", aContainer(["sleep", "600"], { Healthcheck: everySecond("exit 1") }));
      await seen(id, ({ state }) => state.kind === "running" && state.health === "unhealthy");
    });

    acceptanceTest("health: failures within the start period do not count", async () => {
      const check = { ...everySecond("exit 1"), StartPeriod: 600 * second, StartInterval: 1 * second };
      const id = await started("slow", aContainer(["sleep", "600"], { Healthcheck: check }));
      await sleep(subject.clock, 5_000);
      expect(await health(id)).toBe("starting");
    });

    acceptanceTest("health: NONE disables the healthcheck", async () => {
      const id = await started("none", aContainer(["sleep", "600"], { Healthcheck: { Test: ["NONE"] } }));
      expect(await health(id)).toBe("none");
    });

    acceptanceTest("inspect shows published ports, including those that the engine chose", async () => {
      const bindings = {
        "80/tcp": [{ HostPort: "18080" }],
        "81/tcp": [{ HostPort: "" }],
        "53/udp": [{ HostPort: "15353" }],
      };
      const id = await started("ports", publishing(bindings));
      const { ports } = await inspected(id);
      expect(ports).toHaveLength(3);
      expect(ports).toContainEqual({ protocol: "tcp", targetPort: 80, publishedPort: 18_080 });
      expect(ports).toContainEqual({ protocol: "udp", targetPort: 53, publishedPort: 15_353 });
      expect(ports.find((each) => each.targetPort === 81)?.publishedPort).toBeGreaterThan(1024);
      await engine.kill(id, "SIGKILL", signal);
      await ended(id);
      expect((await inspected(id)).ports).toEqual([]);
    });

    acceptanceTest("a container publishes one number for both TCP and UDP", async () => {
      const bindings = { "53/tcp": [{ HostPort: "18053" }], "53/udp": [{ HostPort: "18053" }] };
      const { ports } = await inspected(await started("both", publishing(bindings)));
      for (const protocol of ["tcp", "udp"])
        expect(ports).toContainEqual({ protocol, targetPort: 53, publishedPort: 18_053 });
    });

    acceptanceTest("a port in use fails the start, and is free again after its container exits", async () => {
      const bindings = { "80/tcp": [{ HostPort: "18081" }] };
      const holder = await started("holder", publishing(bindings));
      const waiting = await create("waiting", publishing(bindings));
      // Engine 28 names either of the two addresses.
      await expect(engine.start(waiting, signal)).rejects.toThrow(
        /Bind for (0\.0\.0\.0|::):18081 failed: port is already allocated/,
      );
      await engine.remove(holder, signal);
      await engine.start(waiting, signal);
    });

    const aNetwork = (number: number): CreateNetwork => ({
      Name: nameOf(`net${number}`),
      Driver: "bridge",
      Internal: number === 2,
      Labels: { "skep.test.network": String(run) },
      Options: {
        "com.docker.network.bridge.name": `skn${run}-${number}`,
        "com.docker.network.driver.mtu": "1450",
      },
      IPAM: {
        Config: [{ Subnet: `10.77.${number}.0/24`, Gateway: `10.77.${number}.1`, IPRange: `10.77.${number}.1/32` }],
      },
    });
    const at = (number: number, mac = `02:42:0a:4d:0${number}:0b`): EndpointConfig => ({
      IPAMConfig: { IPv4Address: `10.77.${number}.11` },
      MacAddress: mac,
    });

    acceptanceTest("a container joins local networks with the requested addresses", async () => {
      const labels = { "skep.test.network": String(run) };
      const stop = new AbortController();
      const removed = engine.removedNetworks(stop.signal)[Symbol.asyncIterator]();
      const firstRemoved = removed.next();
      const ids = await Promise.all([1, 2, 3].map((number) => engine.createNetwork(aNetwork(number), signal)));
      const [one = "", two = "", three = ""] = ids;
      await expect(engine.createNetwork(aNetwork(1), signal)).rejects.toMatchObject({ kind: "AlreadyExists" });
      const networks = await engine.networks(labels, signal);
      expect(networks.map(({ id }) => id).sort()).toEqual([...ids].sort());
      expect(networks.find(({ id }) => id === one)).toMatchObject({ name: nameOf("net1"), labels });

      const id = await create(
        "joined",
        aContainer(["sleep", "60"], {
          HostConfig: { NetworkMode: one },
          NetworkingConfig: { EndpointsConfig: { [one]: at(1), [two]: at(2) } },
        }),
      );
      await engine.connect(id, three, at(3), signal);
      const addresses = async (): Promise<string[]> => (await inspected(id)).endpoints.map(({ ip }) => ip).sort();
      expect(await addresses()).toEqual(["10.77.1.11", "10.77.2.11", "10.77.3.11"]);
      await engine.start(id, signal);
      // Newer engines choose the MAC address of a network that is joined later.
      const macs = new Map((await inspected(id)).endpoints.map(({ ip, mac }) => [ip, mac]));
      expect([macs.get("10.77.1.11"), macs.get("10.77.2.11")]).toEqual([at(1).MacAddress, at(2).MacAddress]);

      await expect(engine.removeNetwork(one, signal)).rejects.toThrow("has active endpoints");
      await engine.remove(id, signal);
      for (const each of [one, one, two, three]) await engine.removeNetwork(each, signal);
      expect(await engine.networks(labels, signal)).toEqual([]);
      expect((await firstRemoved).value).toBe(one);
      stop.abort(new Error("enough"));
      await expect(collect({ [Symbol.asyncIterator]: () => removed })).rejects.toThrow("enough");
    });

    acceptanceTest("a list shows containers in every state that have all given labels", async () => {
      const one = { "skep.list": "1", [`run-${run}`]: "x" };
      const a = await create("list-a", aContainer(["true"], { Labels: one }));
      const b = await started("list-b", aContainer(["sleep", "600"], { Labels: one }));
      const c = await started("list-c", aContainer(["true"], { Labels: { ...one, "skep.list": "2" } }));
      await ended(c);
      const states = async (labels: Record<string, string>): Promise<Record<string, string>> =>
        Object.fromEntries((await engine.list(labels, signal)).map((each) => [each.id, each.state]));
      expect(await states({ [`run-${run}`]: "" })).toEqual({ [a]: "created", [b]: "running", [c]: "exited" });
      expect(await states({ [`run-${run}`]: "x", "skep.list": "2" })).toEqual({ [c]: "exited" });
      expect(await states({ [`run-${run}`]: "y" })).toEqual({});
      const [summary] = await engine.list({ [`run-${run}`]: "", "skep.list": "2" }, signal);
      expect(summary).toEqual({
        id: c,
        name: nameOf("list-c"),
        labels: { ...one, "skep.list": "2" },
        state: "exited",
        writable: [],
      });
    });

    acceptanceTest("a list names the volumes and folders that a container can write", async () => {
      const Labels = { "skep.writable": String(run) };
      const Mounts = [
        { Type: "volume", Source: nameOf("written"), Target: "/a" },
        { Type: "volume", Source: nameOf("read"), Target: "/b", ReadOnly: true },
        { Type: "bind", Source: "/tmp", Target: "/c" },
        { Type: "tmpfs", Target: "/d" },
      ] as const;
      await started("writable", aContainer(["sleep", "600"], { Labels, HostConfig: { NetworkMode: "none", Mounts } }));
      const [summary] = await engine.list(Labels, signal);
      expect(summary?.writable.toSorted()).toEqual(["/tmp", nameOf("written")].sort());
    });

    acceptanceTest("events report a container's lifecycle from the call on, filtered by labels", async () => {
      const labels = { "skep.events": String(run) };
      const stop = new AbortController();
      const stream = engine.events(labels, stop.signal);
      const id = await started("events", aContainer(["true"], { Labels: labels }));
      await started("others", aContainer(["true"]));
      await ended(id);
      await engine.remove(id, signal);
      const got: ContainerEvent[] = [];
      for await (const event of stream) {
        got.push(event);
        if (event.action === "destroy") break;
      }
      expect(got.map((event) => event.action)).toEqual(["create", "start", "die", "destroy"]);
      expect(new Set(got.map((event) => event.containerId))).toEqual(new Set([id]));
      expect(got[0]?.labels).toMatchObject(labels);
      stop.abort();
    });

    acceptanceTest("an event reports a change of health", async () => {
      const labels = { "skep.events": String(run) };
      const stream = engine.events(labels, signal);
      await started("health-event", aContainer(["sleep", "600"], { Labels: labels, Healthcheck: everySecond("true") }));
      const actions: string[] = [];
      for await (const event of stream) {
        actions.push(event.action);
        if (event.action === "health") break;
      }
      expect(actions).toEqual(["create", "start", "health"]);
    });

    acceptanceTest("the caller's abort ends a stream of events, with its reason", async () => {
      const stop = new AbortController();
      const reading = collect(engine.events(label, stop.signal));
      await sleep(subject.clock, 100);
      stop.abort(new Error("enough"));
      await expect(reading).rejects.toThrow("enough");
    });

    acceptanceTest("logs: both streams come as whole lines with timestamps", async () => {
      const id = await started("logs", aContainer(["sh", "-c", "echo one; sleep 1; echo two >&2; echo three"]));
      await ended(id);
      const lines = await log(id, { follow: false });
      // The engine keeps the order only within a stream.
      expect(lines.filter((each) => each.stream === "stdout").map(textOf)).toEqual(["one", "three"]);
      expect(lines.filter((each) => each.stream === "stderr").map(textOf)).toEqual(["two"]);
      for (const line of lines) expect(line.timestamp).toMatch(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}Z$/);
      expect((await log(id, { follow: false, tail: 1 })).length).toBe(1);
    });

    acceptanceTest("logs: following ends with the container", async () => {
      const id = await started("follow", aContainer(["sh", "-c", "echo one; sleep 2; echo two"]));
      expect((await log(id, { follow: true })).map(textOf)).toEqual(["one", "two"]);
    });

    acceptanceTest("logs: with a terminal everything is standard output, without its line ends", async () => {
      const id = await started("tty", aContainer(["sh", "-c", "echo one; echo two"], { Tty: true }));
      await ended(id);
      expect((await log(id, { follow: false })).map((each) => [each.stream, textOf(each)])).toEqual([
        ["stdout", "one"],
        ["stdout", "two"],
      ]);
    });

    acceptanceTest("logs: a missing container is an error", async () => {
      await expect(log("skep-nowhere", { follow: false })).rejects.toMatchObject({ kind: "NotFound" });
    });

    acceptanceTest("an aborted call ends with the caller's reason", async () => {
      const id = await started("abort", aContainer(["sleep", "600"]));
      const stop = new AbortController();
      const stopping = engine.stop(id, 60, stop.signal);
      const failed = expect(stopping).rejects.toThrow("changed my mind");
      await sleep(subject.clock, 200);
      stop.abort(new Error("changed my mind"));
      await failed;
      await expect(engine.info(AbortSignal.abort(new Error("before")))).rejects.toThrow("before");
    });

    acceptanceTest("an engine crash fails pending calls, and the containers exist after its restart", async () => {
      const id = await started("outlives", aContainer(["sleep", "600"]));
      const before = await inspected(id);
      const streaming = collect(engine.events(label, signal));
      const following = log(id, { follow: true });
      const stopping = engine.stop(id, 60, signal);
      const failing = [streaming, following, stopping].map((each) =>
        expect(each).rejects.toMatchObject({ kind: "Unavailable" }),
      );
      await sleep(subject.clock, 500);
      await subject.crash();
      await Promise.all(failing);
      await expect(engine.info(signal)).rejects.toMatchObject({ kind: "Unavailable" });
      await expect(engine.start(id, signal)).rejects.toMatchObject({ kind: "Unavailable" });
      await subject.recover();
      const after = await inspected(id);
      expect([after.id, after.labels]).toEqual([before.id, before.labels]);
      await engine.info(signal);
      await engine.remove(id, signal);
    });

    acceptanceTest("a container that exited during an engine outage shows as exited afterwards", async () => {
      const id = await started("meanwhile", aContainer(["sh", "-c", "sleep 2; exit 4"]));
      await subject.crash();
      await sleep(subject.clock, 3_000);
      await subject.recover();
      expect((await inspected(id)).state.kind).toBe("exited");
    });

    function publishing(bindings: Record<string, { HostPort: string }[]>): CreateContainer {
      const exposed = Object.fromEntries(Object.keys(bindings).map((key) => [key, {}]));
      return aContainer(["sleep", "600"], { ExposedPorts: exposed, HostConfig: { PortBindings: bindings } });
    }

    async function firstLine(id: string): Promise<void> {
      for await (const _ of engine.logs(id, { follow: true }, signal)) return;
    }

    async function log(id: string, options: LogOptions): Promise<LogLine[]> {
      return await collect(engine.logs(id, options, signal));
    }
  });
}

function everySecond(command: string): NonNullable<CreateContainer["Healthcheck"]> {
  return { Test: ["CMD-SHELL", command], Interval: 1 * second, Timeout: 5 * second, Retries: 2 };
}

function textOf(line: LogLine): string {
  return new TextDecoder().decode(line.line);
}

async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}
