import { describe, expect, it, onTestFinished, vi } from "vitest";
import { sinceStamp } from "../../src/cli/commands/service/logs.ts";
import { runCli } from "../../src/cli/index.ts";
import { answer, chunks, daemon, fakeIo } from "./support/io.ts";
import { aService, aTask } from "./support/objects.ts";

const details = "com.docker.swarm.node.id=node1,com.docker.swarm.service.id=service1,com.docker.swarm.task.id=task1";

function frame(stream: number, text: string): Uint8Array {
  const payload = new TextEncoder().encode(text);
  const header = new Uint8Array(8);
  header[0] = stream;
  new DataView(header.buffer).setUint32(4, payload.length);
  return new Uint8Array([...header, ...payload]);
}

function logIo(parts: readonly Uint8Array[], tty = false) {
  const asked: string[] = [];
  const service = aService();
  const spec = {
    ...service.Spec,
    TaskTemplate: { ContainerSpec: { TTY: tty } },
    Mode: { Replicated: { Replicas: 10 } },
  };
  const io = fakeIo({
    transport: daemon((_, path) => {
      asked.push(path);
      if (path.includes("/logs")) return { status: 200, headers: {}, body: chunks(parts) };
      if (path.startsWith("/services/")) return answer(200, { ...service, Spec: spec });
      if (path.startsWith("/nodes/")) return answer(200, { Spec: {}, Description: { Hostname: "h1" } });
      return answer(200, aTask(1, "running"));
    }),
  });
  return { io, asked };
}

describe("service logs", () => {
  it("warns of a regular expression, and sends the filters", async () => {
    const { io, asked } = logIo([frame(1, `${details} one\n`)]);
    expect(await runCli("service logs --grep a|b --grep c -i --until 5 web".split(" "), io)).toBe(0);
    expect(asked.find((path) => path.includes("/logs"))).toMatch(/grep=a%7Cb&grep=c&ignoreCase=1.*until=5/);
    expect([io.out(), io.err()]).toEqual([expect.stringContaining("one"), expect.stringContaining("plain text")]);
  });

  it("takes an empty time for none", async () => {
    const { io, asked } = logIo([frame(1, `${details} one\n`)]);
    expect(await runCli(["service", "logs", "--since", "", "--until", "", "web"], io)).toBe(0);
    expect(asked.filter((path) => /since|until|removed/.test(path))).toEqual([]);
  });

  it.each([
    ["--until 5 -f", "--until and --follow cannot be used together"],
    ["--since 1h --until 2h", "--until must not be before --since"],
    ["--until yesterday", 'invalid value for "until"'],
  ])("refuses %s", async (flags, text) => {
    const { io } = logIo([]);
    expect(await runCli(`service logs ${flags} web`.split(" "), io)).toBe(1);
    expect(io.err()).toContain(text);
  });

  it("puts the task before each line, asks for each name once, and keeps both streams apart", async () => {
    const whole = Buffer.concat([
      frame(1, `${details} one\n`),
      frame(2, `${details} two three\n`),
      frame(1, `${details} \n`),
    ]);
    const { io, asked } = logIo([whole.subarray(0, 5), whole.subarray(5, 120), whole.subarray(120)]);
    expect(await runCli(["service", "logs", "web"], io)).toBe(0);
    expect(io.out()).toBe("web.1.task1@h1     | one\nweb.1.task1@h1     | \n");
    expect(io.err()).toBe("web.1.task1@h1     | two three\n");
    expect(asked).toEqual([
      "/services/web?insertDefaults=false",
      "/services/web/logs?details=1&stderr=1&stdout=1&tail=all",
      "/tasks/task1",
      "/nodes/node1",
    ]);
  });

  it.each([
    [["--timestamps"], "2026-11-20T12:00:00.000000000Z ", "2026-11-20T12:00:00.000000000Z web.1.task1@h1     | x\n"],
    [["--no-task-ids"], "", "web.1@h1     | x\n"],
    [["--no-resolve"], "", "service1.1.task1@node1     | x\n"],
  ])("%j", async (flags, before, line) => {
    const { io } = logIo([frame(1, `${before}${details} x\n`)]);
    expect(await runCli(["service", "logs", ...flags, "web"], io)).toBe(0);
    expect(io.out()).toBe(line);
  });

  it("shows the log driver's details with --details, without the ids", async () => {
    const { io } = logIo([frame(1, `${details},tag=a%20b x\n`)]);
    expect(await runCli(["service", "logs", "--details", "web"], io)).toBe(0);
    expect(io.out()).toBe("web.1.task1@h1     | tag=a b x\n");
  });

  it.each([
    [
      "an error frame",
      [frame(3, "Error grabbing logs: gone\n")],
      "error from daemon in stream: Error grabbing logs: gone\n",
    ],
    ["a malformed stream", [new TextEncoder().encode("hello, this is text")], /^the log stream is corrupt/],
    ["a line without its ids", [frame(1, "plain text\n")], /^missing context in log line/],
  ])("fails at %s", async (_, parts, text) => {
    const { io } = logIo(parts);
    expect(await runCli(["service", "logs", "web"], io)).toBe(1);
    expect(io.err()).toMatch(text);
  });

  it("continues when a task was deleted meanwhile, and closes the stream when it fails", async () => {
    let stream: AbortSignal | undefined;
    const broken = [frame(1, `${details} one\n`), new TextEncoder().encode("no frame, no ids at all")];
    const io = fakeIo({
      transport: async (_, { path, signal }) => {
        if (path === "/_ping")
          return { status: 200, headers: { "api-version": "1.50", "skep-version": "1" }, body: chunks([]) };
        if (path.includes("/logs")) stream = signal;
        if (path.includes("/logs")) return { status: 200, headers: {}, body: chunks(broken) };
        if (path.includes("/tasks/")) return answer(404, { message: "task task1 not found" });
        if (path.includes("/nodes/")) return answer(200, { Spec: {}, Description: { Hostname: "h1" } });
        return answer(200, aService());
      },
    });
    expect(await runCli(["service", "logs", "-f", "web"], io)).toBe(1);
    expect(io.out()).toMatch(/^web\.\?\.task1@h1 +\| one\n$/);
    expect(io.err()).toMatch(/the log stream is corrupt/);
    expect(stream?.aborted).toBe(true);
  });

  it("refuses to format a terminal's output, and copies it with --raw", async () => {
    const { io } = logIo([new TextEncoder().encode("raw\r\n")], true);
    expect(await runCli(["service", "logs", "web"], io)).toBe(1);
    expect(io.err()).toBe("tty service logs only supported with --raw\n");
    expect(await runCli(["service", "logs", "--raw", "web"], io)).toBe(0);
    expect(io.out()).toBe("raw\r\n");
  });
});

it.each([
  ["1763640000", "1763640000"],
  ["10m", "1795175400.000000000"],
  ["1d12h", "1795046400.000000000"],
  ["2026-11-20T12:00:00Z", "1795176000.000000000"],
  ["2026-11-20T14+02:00", "1795176000.000000000"],
  ["2026-11-20+01:00", "1795129200.000000000"],
  ["2026-11-20 12:00:00.25 +0000 UTC", "1795176000.250000000"],
])("--since %s is asked as %s", (since, stamp) => {
  expect(sinceStamp(since, Date.UTC(2026, 10, 20, 12))).toBe(stamp);
});

it.each(["2026-02-30", "monday 1", "11/12/2026", "1 2"])("--since %s is refused", (since) => {
  expect(() => sinceStamp(since, 0)).toThrow("failed to parse value as time or duration");
});

it("--since takes a date for local midnight, as Docker does", () => {
  vi.stubEnv("TZ", "Asia/Tokyo");
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(sinceStamp("2026-11-20", 0)).toBe(sinceStamp("2026-11-19T15:00:00Z", 0));
});
