import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { SwarmError } from "../../src/base/index.ts";
import type { LogReadOptions } from "../../src/gen/skep/v1/logs.ts";
import { TaskState } from "../../src/gen/skep/v1/objects.ts";
import { type LogPart, type LogSelector, newTask, type SwarmLine } from "../../src/model/index.ts";
import { apiFixture, type Fixture, serviceBody } from "./fixture.ts";

const ids = "com.docker.swarm.node.id=n1,com.docker.swarm.service.id=s1,com.docker.swarm.task.id=t1";
const timestamp = "2026-11-20T14:43:29.777974851Z";

let fixture: Fixture;
let webId: string;
let subscriptions: { readonly selector: LogSelector; readonly read: LogReadOptions }[];
let parts: readonly LogPart[];

beforeAll(async () => {
  fixture = await apiFixture();
  webId = String((await fixture.ask("POST", "/services/create", serviceBody("web"))).at("ID"));
  const tty = serviceBody("shell", {
    TaskTemplate: { ContainerSpec: { Image: "busybox:latest", TTY: true } },
  });
  const shellId = String((await fixture.ask("POST", "/services/create", tty)).at("ID"));
  await fixture.writer.update((tx) => {
    const now = { seconds: 1, nanos: 0 };
    for (const [id, serviceId] of [["taskofweb", webId] as const, ["taskofshell", shellId] as const]) {
      const task = newTask({ id, serviceId, revision: 1, slot: 1, now });
      tx.put("task", { ...task, desiredState: TaskState.RUNNING });
    }
  });
});
afterAll(() => fixture.close());
beforeEach(() => {
  subscriptions = [];
  parts = [];
  fixture.node.parts.logs = {
    async *subscribe(selector, read) {
      subscriptions.push({ selector, read });
      yield* parts;
    },
  };
});

const get = (path: string) => fixture.ask("GET", path);
function aLine(text: string, options: Partial<SwarmLine> = {}): LogPart {
  const line = { nodeId: "n1", serviceId: "s1", taskId: "t1", timestamp, isStderr: false, details: "" };
  return { kind: "lines", lines: [{ ...line, ...options, data: Buffer.from(text) }] };
}
const warning = aLine("n2 is gone", { timestamp: "", isStderr: true });

/** The stream and the payload of each frame. */
function framesOf(text: string): (readonly [number, string])[] {
  const bytes = Buffer.from(text);
  const frames: (readonly [number, string])[] = [];
  for (let at = 0; at < bytes.length;) {
    const end = at + 8 + bytes.readUInt32BE(at + 4);
    expect(bytes.subarray(at + 1, at + 4)).toEqual(Buffer.alloc(3));
    frames.push([bytes[at] ?? 0, bytes.subarray(at + 8, end).toString()]);
    at = end;
  }
  return frames;
}

describe("log requests", () => {
  test.each([
    ["stdout=1", { stdout: true, stderr: false, follow: false, since: "", tail: undefined }],
    ["stderr=true&tail=all&since=0", { stdout: false, stderr: true, follow: false, since: "", tail: undefined }],
    ["stdout=1&stderr=1&follow=1&tail=10", { stdout: true, stderr: true, follow: true, since: "", tail: 10 }],
    ["stdout=1&tail=0", { stdout: true, stderr: false, follow: false, since: "", tail: 0 }],
    [
      "stdout=1&since=1763640000.123456789",
      { stdout: true, stderr: false, follow: false, since: "1763640000.123456789", tail: undefined, retained: true },
    ],
  ])("%s", async (query, read) => {
    expect((await get(`/services/web/logs?${query}`)).status).toBe(200);
    expect(subscriptions).toEqual([{ selector: expect.objectContaining({ kind: "service", id: webId }), read }]);
  });

  test.each([
    ["failed=1&follow=1", "failed and follow are mutually exclusive"],
    ["grep=", "1 to 200 characters"],
    ["grep=a%0Ab", "one line"],
    [`grep=${"a".repeat(201)}`, "1 to 200 characters"],
    ["grep=a&".repeat(11), "at most 10"],
  ])("refuse the filter %s", async (query, text) => {
    const answer = await get(`/services/web/logs?stdout=1&${query}`);
    expect([answer.status, answer.at("message")]).toEqual([400, expect.stringContaining(text)]);
  });

  test.each(["until=yesterday", "until=-62135596800", "until=8&follow=1"])(
    "ignore %s, as Docker does",
    async (query) => {
      expect((await get(`/services/web/logs?stdout=1&${query}`)).status).toBe(200);
      expect(subscriptions.map(({ read }) => read.filter)).toEqual([undefined]);
    },
  );

  test("can ask for the logs of one task", async () => {
    await get("/tasks/taskofw/logs?stdout=1");
    expect(subscriptions[0]?.selector).toEqual({ kind: "task", id: "taskofweb" });
  });

  test.each([
    ["/services/web/logs", 500, "Bad parameters: you must choose at least one stream"],
    ["/services/web/logs?stdout=0&stderr=no", 500, "Bad parameters: you must choose at least one stream"],
    ["/services/web/logs?stdout=1&tail=-1", 500, "negative tail values not supported"],
    ["/services/web/logs?stdout=1&tail=x", 500, 'tail value must be a positive integer or "all"'],
    ["/services/web/logs?stdout=1&since=yesterday", 500, /^could not parse since timestamp/],
    ["/services/nope/logs?stdout=1", 404, "service nope not found"],
    ["/tasks/nope/logs?stdout=1", 404, "task nope not found"],
  ])("%s is refused", async (path, status, message) => {
    const reply = await get(path);
    expect(reply.status).toBe(status);
    expect(reply.at("message")).toMatch(message);
    expect(subscriptions).toEqual([]);
  });

  test("fail before the first byte when there are too many readers or there is no leader", async () => {
    fixture.node.parts.logs = {
      subscribe() {
        throw new SwarmError("ResourceExhausted", "too many");
      },
    };
    expect(await get("/services/web/logs?stdout=1")).toMatchObject({ status: 500, json: { message: "too many" } });
    fixture.node.parts = {};
    expect((await get("/services/web/logs?stdout=1")).status).toBe(503);
  });
});

describe("lines", () => {
  test.each([
    ["", "hello\n"],
    ["&timestamps=1", `${timestamp} hello\n`],
    ["&details=1", `${ids} hello\n`],
    ["&details=1&timestamps=1", `${timestamp} ${ids} hello\n`],
  ])("with %j", async (query, payload) => {
    parts = [aLine("hello")];
    const { text } = await get(`/services/web/logs?stdout=1${query}`);
    expect(framesOf(text)).toEqual([[1, payload]]);
  });

  test("keep stdout and stderr apart, and list the driver's details beside the ids, sorted by key", async () => {
    parts = [aLine("one", { details: "a=1%2C2,tag=x+y" }), aLine("two", { isStderr: true })];
    const { text } = await get("/services/web/logs?stdout=1&stderr=1&details=1");
    expect(framesOf(text)).toEqual([
      [1, `a=1%2C2,${ids},tag=x+y one\n`],
      [2, `${ids} two\n`],
    ]);
  });

  test.each([
    ["/v1.41/services/web", "raw"],
    ["/v1.42/services/web", "multiplexed"],
    ["/services/web", "multiplexed"],
    ["/services/shell", "raw"],
    ["/tasks/taskofweb", "multiplexed"],
    ["/tasks/taskofshell", "raw"],
  ])("of %s have the content type of a %s stream", async (path, kind) => {
    const { headers } = await get(`${path}/logs?stdout=1`);
    expect(headers["content-type"]).toBe(`application/vnd.docker.${kind}-stream`);
  });

  test("of a terminal have no frame headers", async () => {
    parts = [aLine("one"), aLine("two")];
    expect((await get("/services/shell/logs?stdout=1")).text).toBe("one\r\ntwo\r\n");
  });

  test("missing logs end the stream with a system error, at which a client stops", async () => {
    parts = [aLine("one"), { kind: "incomplete", text: "warning: incomplete log stream" }];
    const { text } = await get("/services/web/logs?stdout=1");
    expect(framesOf(text)[1]).toEqual([
      3,
      "Error grabbing logs: rpc error: code = Unknown desc = warning: incomplete log stream\n",
    ]);
  });

  test("an interrupted stream also ends with a system error, whatever its cause", async () => {
    const leading = fixture.node.ownControl;
    fixture.node.ownControl = undefined;
    fixture.node.following = {
      forward: async () => ({
        status: 200,
        headers: { "content-type": "application/vnd.docker.multiplexed-stream", "skep-log-framed": "true" },
        body: {
          kind: "stream",
          stream: (async function* () {
            yield Buffer.from("\x01\0\0\0\0\0\0\x02a\n");
            throw new SwarmError("Unavailable", "the connection broke off");
          })(),
        },
      }),
    };
    const { text } = await get("/services/web/logs?stdout=1");
    [fixture.node.ownControl, fixture.node.following] = [leading, undefined];
    expect(text.startsWith("\x01\0\0\0\0\0\0\x02a\n\x03\0")).toBe(true);
    expect(text).toMatch(/Error grabbing logs: .* the connection to the leader was lost: request the logs again/);
  });

  test("a gap is reported on stderr so that the stream continues, and gets the present time", async () => {
    parts = [warning, aLine("one")];
    const { text } = await get("/services/web/logs?stdout=1&stderr=1&follow=1&details=1");
    expect(framesOf(text)).toEqual([
      [2, `${ids} n2 is gone\n`],
      [1, `${ids} one\n`],
    ]);
    const timed = await get("/services/web/logs?stdout=1&stderr=1&follow=1&timestamps=1");
    expect(framesOf(timed.text)[0]).toEqual([2, expect.stringMatching(/^\d{4}-\S+Z n2 is gone\n$/)]);
  });
});
