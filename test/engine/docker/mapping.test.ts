import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { frameOf } from "../../../src/base/index.ts";
import { parseContainer, parseContainerSummary, parseEvent } from "../../../src/engine/docker/container.ts";
import { parseInfo } from "../../../src/engine/docker/info.ts";
import { framedLines, rawLines } from "../../../src/engine/docker/logs.ts";
import type { LogLine } from "../../../src/engine/index.ts";

describe("container states", () => {
  const ended = { ExitCode: 0, OOMKilled: false, Error: "", FinishedAt: "f" };
  const running = { Pid: 7, StartedAt: "s" };
  for (const [title, state, expected] of [
    ["created", { Status: "created" }, { kind: "created" }],
    ["running", { Status: "running", ...running }, { kind: "running", pid: 7, startedAt: "s", health: "none" }],
    [
      "running, without a result of its healthcheck yet",
      { Status: "running", ...running, Health: { Status: "starting" } },
      { kind: "running", pid: 7, startedAt: "s", health: "starting" },
    ],
    [
      "running, with a healthcheck switched off",
      { Status: "running", ...running, Health: { Status: "none" } },
      { kind: "running", pid: 7, startedAt: "s", health: "none" },
    ],
    [
      "resumed, and called unhealthy before its checks have failed often enough",
      { Status: "running", ...running, Health: { Status: "unhealthy", FailingStreak: 2 } },
      { kind: "running", pid: 7, startedAt: "s", health: "unchecked" },
    ],
    [
      "paused and unhealthy",
      { Status: "paused", ...running, Health: { Status: "unhealthy" } },
      { kind: "paused", pid: 7, startedAt: "s", health: "unhealthy" },
    ],
    ["restarting", { Status: "restarting", ...running }, { kind: "restarting" }],
    ["removing", { Status: "removing" }, { kind: "removing" }],
    [
      "exited",
      { Status: "exited", ...ended, ExitCode: 3 },
      { kind: "exited", exitCode: 3, oomKilled: false, error: "" },
    ],
    [
      "killed for its memory",
      { Status: "exited", ...ended, ExitCode: 137, OOMKilled: true },
      { kind: "exited", exitCode: 137, oomKilled: true, error: "" },
    ],
    [
      "dead, in the engine's words",
      { Status: "dead", ...ended, ExitCode: 128, Error: "no such device" },
      { kind: "dead", exitCode: 128, oomKilled: false, error: "no such device" },
    ],
    ["with an unknown status", { Status: "dreaming" }, { kind: "created" }],
    ["absent", undefined, { kind: "created" }],
  ] as const) {
    test(title, () => {
      expect(parseContainer({ Id: "x", Name: "/web", State: state }).state).toEqual(expected);
    });
  }
});

describe("published ports", () => {
  const v4 = (HostPort: string): object => ({ HostIp: "0.0.0.0", HostPort });
  const v6 = (HostPort: string): object => ({ HostIp: "::", HostPort });
  for (const [title, json, expected] of [
    ["IPv4 and IPv6 bindings count as one port", { "80/tcp": [v4("8080"), v6("8080")] }, [["tcp", 80, 8080]]],
    ["the IPv4 port wins if the families differ", { "80/tcp": [v4("32768"), v6("32769")] }, [["tcp", 80, 32768]]],
    ["IPv6 alone", { "80/tcp": [v6("8080")] }, [["tcp", 80, 8080]]],
    [
      "one target published twice",
      { "53/udp": [v4("53"), v4("54")] },
      [
        ["udp", 53, 53],
        ["udp", 53, 54],
      ],
    ],
    ["exposed only", { "80/tcp": null, "81/tcp": [] }, []],
    ["nonsense", { x: [v4("1")], "80/tcp": [v4("")], "81/tcp": "?" }, []],
    ["none", null, []],
  ] as const) {
    test(title, () => {
      const { ports } = parseContainer({ NetworkSettings: { Ports: json } });
      expect(ports.map((port) => [port.protocol, port.targetPort, port.publishedPort])).toEqual(expected);
    });
  }
});

test("a list entry is parsed, and garbage in its place is tolerated", () => {
  expect(parseContainerSummary({ Id: "x", Names: ["/web"], Labels: { a: "1", b: 2 }, State: "running" })).toEqual({
    id: "x",
    name: "web",
    labels: { a: "1" },
    state: "running",
    writable: [],
  });
  for (const garbage of [null, 7, "x", [], { Names: 3, Mounts: [7, null], Labels: [] }]) {
    expect(parseContainerSummary(garbage)).toEqual({ id: "", name: "", labels: {}, state: "", writable: [] });
  }
});

describe("events", () => {
  for (const [action, expected] of [
    ["create", "create"],
    ["start", "start"],
    ["kill", "kill"],
    ["die", "die"],
    ["destroy", "destroy"],
    ["oom", "oom"],
    ["health_status: unhealthy", "health"],
    ["unpause", "health"],
    ["pause", "other"],
    ["rename", "other"],
  ] as const) {
    test(`${action} is ${expected}`, () => {
      expect(parseEvent({ Type: "container", Action: action, Actor: { ID: "x" } })?.action).toBe(expected);
    });
  }
});

describe("info", () => {
  for (const [state, inSwarm] of [
    [undefined, false],
    ["", false],
    ["inactive", false],
    ["active", true],
    ["pending", true],
    ["error", true],
    ["locked", true],
  ] as const) {
    test(`an engine whose swarm is ${state} is ${inSwarm ? "" : "not "}in a swarm`, () => {
      expect(parseInfo({ Swarm: { LocalNodeState: state } }, "1.41").inSwarm).toBe(inSwarm);
    });
  }

  test("the other fields are mapped", () => {
    const json = {
      ID: "i",
      Name: "host",
      ServerVersion: "28.2.2",
      Architecture: "x86_64",
      OSType: "linux",
      NCPU: 2,
      MemTotal: 1024,
      Labels: ["a=1=2", "flag"],
      Plugins: { Volume: ["local", "local"], Authorization: null },
      GenericResources: [
        { NamedResourceSpec: { Kind: "GPU", Value: "uuid-1" } },
        { DiscreteResourceSpec: { Kind: "SSD", Value: 3 } },
        {},
      ],
    };
    expect(parseInfo(json, "1.50")).toEqual({
      id: "i",
      hasLiveRestore: false,
      hostname: "host",
      version: "28.2.2",
      apiVersion: "1.50",
      architecture: "x86_64",
      os: "linux",
      nanoCpus: 2e9,
      memoryBytes: 1024,
      labels: { a: "1=2", flag: "" },
      plugins: [{ type: "Volume", name: "local" }],
      genericResources: [
        { kind: "GPU", named: "uuid-1" },
        { kind: "SSD", discrete: 3 },
      ],
      inSwarm: false,
      dataRoot: "",
    });
  });

  test.each([
    [["name=seccomp,profile=default", "name=userns"], { uid: 100_000, gid: 200_000 }],
    [["name=seccomp,profile=default"], undefined],
  ])("with the options %j, the remapped root is %j", (SecurityOptions, root) => {
    expect(parseInfo({ SecurityOptions, DockerRootDir: "/data/100000.200000" }, "1.50").remappedRoot).toEqual(root);
  });
});

describe("logs", () => {
  const frame = (stream: number, text: string): number[] => [
    stream,
    0,
    0,
    0,
    0,
    0,
    text.length >> 8,
    text.length & 255,
    ...Buffer.from(text),
  ];
  /** A piece of this size is continued. */
  const long = "x".repeat(16_384);
  const both = [
    ...frame(1, "t1 one\n"),
    ...frame(2, "t2 oops\n"),
    ...frame(1, `t3 ${long}`),
    ...frame(2, "t4 between\n"),
    ...frame(1, "t5 line\n"),
    ...frame(1, "t6 \n"),
    ...frame(1, "t7 no end"),
  ];
  const expected = [
    "stdout t1 one",
    "stderr t2 oops",
    "stderr t4 between",
    `stdout t3 ${long}line`,
    "stdout t6 ",
    "stdout t7 no end",
  ];

  for (const size of [3, 8, 9, 1000]) {
    test(`frames in chunks of ${size} bytes`, async () => {
      expect(await shown(framedLines(chunks(Uint8Array.from(both), size)))).toEqual(expected);
    });
    test(`a terminal's bytes in chunks of ${size}`, async () => {
      const bytes = Buffer.from("t1 one\r\nt2 two\r\nt3 rest");
      expect(await shown(rawLines(chunks(bytes, size)))).toEqual(["stdout t1 one", "stdout t2 two", "stdout t3 rest"]);
    });
  }

  test("the driver's details stand between the time and the text of each chunk, and only a terminal has carriage returns", async () => {
    const bytes = Uint8Array.from([
      ...frame(1, `t1 a=1,b=x+y ${long}`),
      ...frame(1, "t2 a=1,b=x+y more\r\n"),
      ...frame(2, "t3  none\n"),
    ]);
    const lines: LogLine[] = [];
    for await (const line of framedLines(chunks(bytes, 7), true)) lines.push(line);
    expect(lines.map(({ details, line }) => [details, Buffer.from(line).toString()])).toEqual([
      ["a=1,b=x+y", `${long}more\r`],
      ["", "none"],
    ]);
  });

  test("every line comes whole and in its place, however long it is, and also without a line break", async () => {
    const timeOf = (at: number) => `2027-01-01T00:00:${10 + at}.000000000Z`;
    const anyLine = fc.record({
      length: fc.constantFrom(1, 100, 16_382, 16_383, 16_385, 40_000),
      // A program may print times too.
      filler: fc.constantFrom("x", "ä", "2026-12-31T23:59:59.000000000Z  ", "2030-01-01T00:00:00.000000000Z x"),
      stream: fc.constantFrom(1, 2),
      isEnded: fc.boolean(),
    });
    const lists = fc.array(anyLine, { maxLength: 5 });
    const property = fc.asyncProperty(
      lists,
      fc.boolean(),
      fc.constantFrom("", "tag=a"),
      async (lines, isTty, details) => {
        const stored: Buffer[] = [];
        const expected = lines.map(({ length, filler, stream, isEnded }, at) => {
          const text = Buffer.alloc(length, filler);
          const written = Buffer.concat([text, Buffer.from(isEnded ? (isTty ? "\r\n" : "\n") : "")]);
          for (let from = 0; from < written.length; from += 16_384) {
            const piece = Buffer.concat([
              Buffer.from(`${timeOf(at)} ${details} `),
              written.subarray(from, from + 16_384),
            ]);
            stored.push(isTty ? piece : Buffer.from(frameOf(stream, piece)));
          }
          return `${timeOf(at)} ${details} ${text.toString("latin1")}`;
        });
        const read = await Array.fromAsync(
          (isTty ? rawLines : framedLines)(chunks(Buffer.concat(stored), 5_000), true),
        );
        const found = read.map(
          (each) => `${each.timestamp} ${each.details} ${Buffer.from(each.line).toString("latin1")}`,
        );
        expect(found).toEqual(expected);
      },
    );
    await fc.assert(property, { numRuns: 40 });
  });

  test("the engine's own error follows the lines, with and without frames", async () => {
    const words = "invalid character '\\x00' looking for beginning of value";
    const framed = [...frame(1, "t1 one\n"), ...frame(3, `Error grabbing logs: ${words}\n`)];
    const raw = Buffer.from(`t1 Error grabbing logs: a line\r\nError grabbing logs: ${words}\n`);
    for (const size of [1, 9, 1000]) {
      const seen: string[] = [];
      const read = async (lines: AsyncIterable<LogLine>): Promise<void> => {
        for await (const { line } of lines) seen.push(Buffer.from(line).toString());
      };
      const failure = { kind: "Unknown", message: words };
      await expect(read(framedLines(chunks(Uint8Array.from(framed), size)))).rejects.toMatchObject(failure);
      await expect(read(rawLines(chunks(raw, size)))).rejects.toMatchObject(failure);
      expect(seen).toEqual(["one", "Error grabbing logs: a line"]);
    }
  });

  test("a missing frame header is a broken stream", async () => {
    const bytes = Uint8Array.from([...frame(1, "t1 one\n"), ...Buffer.from("<html>...")]);
    await expect(shown(framedLines(chunks(bytes, 100)))).rejects.toMatchObject({ kind: "Unavailable" });
  });
});

async function* chunks(bytes: Uint8Array, size: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

async function shown(lines: AsyncIterable<LogLine>): Promise<string[]> {
  const all: string[] = [];
  for await (const { stream, timestamp, line } of lines)
    all.push(`${stream} ${timestamp} ${Buffer.from(line).toString()}`);
  return all;
}
