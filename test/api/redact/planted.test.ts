// No route shows a secret value to a caller that does not manage it.

import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { type IncomingMessage, request } from "node:http";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { routes } from "../../../src/api/routes/index.ts";
import { AccessRole } from "../../../src/gen/skep/v1/access.ts";
import { hiddenValue } from "../../../src/model/index.ts";
import { roleSocket } from "../access/role-socket.ts";
import { apiFixture, ask, type Fixture } from "../fixture.ts";
import { plantedEngine } from "./planted-engine.ts";
import { names, plant, taskId } from "./planted-swarm.ts";

const directory = mkdtempSync(join(tmpdir(), "skep-planted-"));
const sockets = { admin: "", viewer: "", stranger: "", owner: "" };
let fixture: Fixture;
let engine: Awaited<ReturnType<typeof plantedEngine>>;

beforeAll(async () => {
  const path = join(directory, "engine.sock");
  engine = await plantedEngine(path);
  fixture = await apiFixture({ engine: { kind: "socket", path } });
  await plant(fixture);
  sockets.admin = fixture.socketPath;
  sockets.viewer = await roleSocket(fixture, "viewer", { role: AccessRole.VIEWER });
  sockets.stranger = await roleSocket(fixture, "stranger", { role: AccessRole.DEPLOYER, stacks: ["blog"] });
  sockets.owner = await roleSocket(fixture, "owner", { role: AccessRole.DEPLOYER, stacks: ["shop"] });
});
afterAll(async () => {
  await fixture.close();
  engine.server.close();
  rmSync(directory, { recursive: true, force: true });
});

const viewRoutes = routes.filter(({ permission }) => permission === "view");
const filters = (given: object): string => `filters=${encodeURIComponent(JSON.stringify(given))}`;
const queries = ["", "status=1&insertDefaults=1&verbose=1&size=1&all=1&output=1", filters({ "is-task": ["false"] })];

/** The answers to a route with every name and query. `until` ends the events. */
function answersOf(socketPath: string, { method, path }: (typeof routes)[number]) {
  const paths = new Set(names.map((name) => path.replace("{id}", name)));
  const period = `since=0&until=${Date.now() / 1000}`;
  return Promise.all(
    [...paths].flatMap((each) => queries.map((query) => read(socketPath, method, `${each}?${period}&${query}`))),
  );
}

/** Reads the overview up to the end of its first batch. */
async function read(socketPath: string, method: string, path: string): Promise<{ status: number; text: string }> {
  const [incoming] = (await once(request({ socketPath, method, path, agent: false }).end(), "response")) as [
    IncomingMessage,
  ];
  let text = JSON.stringify(incoming.headers);
  for await (const chunk of incoming) {
    text += String(chunk);
    if (text.includes('\n{"At":')) break;
  }
  return { status: incoming.statusCode ?? 0, text };
}

/** Also finds the texts in base64, at any offset. */
function plantedIn(text: string): readonly string[] {
  const decoded = (text.match(/[\w+/-]{12,}/g) ?? []).flatMap((run) =>
    [0, 1, 2, 3].map((skipped) => Buffer.from(run.slice(skipped), "base64").toString("latin1")),
  );
  return [...new Set([text, ...decoded].join("\n").match(/PLANTED[a-z-]*/g))].sort();
}

async function plantedFor(socketPath: string): Promise<readonly string[]> {
  const texts: string[] = [];
  for (const route of viewRoutes) texts.push(...(await answersOf(socketPath, route)).map(({ text }) => text));
  return plantedIn(texts.join("\n"));
}

test("an admin reads every planted text, except secrets, logins and keys", async () => {
  const all = plantedIn(`${engine.planted}${readFileSync(new URL("planted-swarm.ts", import.meta.url), "utf8")}`);
  const seen = await plantedFor(sockets.admin);
  expect(all.filter((text) => !seen.includes(text))).toEqual(
    ["ca-key", "export", "registry", "secret"].map((name) => `PLANTED-${name}`),
  );
});

test.each(viewRoutes)("$method $path shows no planted text to a viewer or another stack's deployer", async (route) => {
  const ofAdmin = await answersOf(sockets.admin, route);
  for (const socketPath of [sockets.viewer, sockets.stranger]) {
    const answers = await answersOf(socketPath, route);
    expect(plantedIn(answers.map(({ text }) => text).join("\n"))).toEqual([]);
    // The objects of `shop` do not exist for the deployer of another stack.
    if (socketPath === sockets.viewer)
      expect(answers.map(({ status }) => status)).toEqual(ofAdmin.map(({ status }) => status));
  }
});

test("a deployer reads the values of its own stack, and none of the engine or the swarm's settings", async () => {
  expect((await plantedFor(sockets.owner)).map((text) => text.replace("PLANTED-", "")).join(" ")).toBe(
    "args attachment canary command config credential-spec env healthcheck log-driver mount network note old-env " +
      "rebalance run task-error volume",
  );
});

test("a viewer reads names, labels and the kind of an error", async () => {
  const service = await ask(sockets.viewer, "GET", "/services/shop_web");
  expect(service.at("Spec.TaskTemplate.ContainerSpec")).toMatchObject({
    Image: "busybox:latest",
    Env: [`PASSWORD=${hiddenValue}`],
    Args: [hiddenValue],
    Healthcheck: { Test: ["CMD-SHELL", hiddenValue] },
  });
  expect((await ask(sockets.viewer, "GET", `/tasks/${taskId}`)).at("Status.Err")).toBe(
    `starting container failed: executable file not found: ${hiddenValue}`,
  );
  expect((await ask(sockets.viewer, "GET", "/containers/plain/json")).json).toMatchObject({
    Name: "/plain",
    State: { Running: true, Health: { Status: "healthy" } },
    HostConfig: { NetworkMode: "plain" },
    Config: { Env: [`TOKEN=${hiddenValue}`], Labels: { "traefik.enable": "true" } },
    NetworkSettings: { Networks: { plain: { IPAddress: "172.18.0.2" } } },
  });
  expect((await ask(sockets.viewer, "GET", "/info")).at("HttpProxy")).toBe(`http://${hiddenValue}@proxy:3128`);
});

describe("a viewer's request does not reach another handler of the engine", () => {
  test.each([
    "/containers/plain/export",
    "/containers/plain%2Fexport%3F/json",
    "/containers/plain%2Fexport%23/stats",
    "/containers/../json",
    "/containers/%2e%2e/json",
    "/containers/plain/json/../export",
    "/containers//plain/json",
    "/volumes/..%2Fcontainers%2Fplain%2Fexport",
    "/networks/..%2Fcontainers%2Fplain%2Fjson",
    "/v1.41/v1.41/containers/plain/json",
    "/system/df",
  ])("GET %s", async (path) => {
    const { status, text } = await ask(sockets.viewer, "GET", path);
    expect({ status, planted: plantedIn(text) }).toEqual({ status: 403, planted: [] });
  });

  test.each(["/containers/plain/json", "/containers/json", "/networks/plain"])(
    "GET %s with an upgrade",
    async (path) => {
      const { text } = await ask(sockets.viewer, "GET", path, undefined, { Connection: "Upgrade", Upgrade: "tcp" });
      expect(plantedIn(text)).toEqual([]);
    },
  );
});

describe("a filter does not confirm a guess", () => {
  const events = (socketPath: string, query: string) =>
    ask(socketPath, "GET", `/events?since=0&until=${Date.now() / 1000}&${query}`);

  test("of the command in an event", async () => {
    const guess = filters({ event: ["exec_start", "exec_start: sh -c P"] });
    expect((await events(sockets.viewer, guess)).status).toBe(403);
    expect((await events(sockets.viewer, `${filters({ event: ["health_status: healthy"] })}&${guess}`)).status).toBe(
      200,
    );
    expect(engine.requests.at(-1)).not.toContain("exec_start");
  });

  test("of the error in a note", async () => {
    const message = 'Run 1 failed: starting container failed: exec: "PLANTED-note": executable file not found.';
    const guess = filters({ scope: ["swarm"], label: [`message=${message}`] });
    expect((await events(sockets.owner, guess)).text).toContain("shop_job");
    expect((await events(sockets.viewer, guess)).text).toBe("");
  });
});

test.each([
  ["/services/shop_web", "/services/shop_web/update", "TaskTemplate.ContainerSpec.Command.0"],
  ["/configs/shop_conf", "/configs/create", "Data"],
  ["/configs/shop_conf", "/skep/v1/configs/shop_conf/rotate", "Data"],
  ["/swarm", "/swarm/update", "CAConfig.ExternalCAs.0.URL"],
])("an admin cannot write a viewer's copy of %s to %s", async (from, to, field) => {
  const copy = await ask(sockets.viewer, "GET", from);
  const { version } = fixture.store;
  const reply = await fixture.ask("POST", `${to}?version=${Number(copy.at("Version.Index"))}`, copy.at("Spec"));
  expect(reply.status).toBe(400);
  expect(reply.at("message")).toContain(`${field} is "${hiddenValue}", not a real value`);
  expect(fixture.store.version).toBe(version);
});

test.each(["exec", "restores"])("the input of /%s may contain the placeholder", async (kind) => {
  const send = async (text: string) => (await fixture.ask("POST", `/skep/v1/${kind}/none/input?offset=0`, text)).text;
  const usual = await send("a line");
  expect(await send(`a line with ${hiddenValue}`)).toBe(usual);
  expect(await send(JSON.stringify({ Env: hiddenValue }))).toBe(usual);
});

describe("a viewer sends requests without waiting for their answers", () => {
  const slow = { timeout: 20_000 };
  function pipeline(count: number) {
    const connection = connect(sockets.viewer).on("error", () => {});
    connection.resume().write("GET /containers/endless/stats HTTP/1.1\r\nHost: a\r\n\r\n".repeat(count));
    return connection;
  }

  test("all streams end with the connection", async () => {
    const connection = pipeline(3);
    await vi.waitFor(() => expect(engine.streams.open).toBe(3), slow);
    connection.destroy();
    await vi.waitFor(() => expect(engine.streams.open).toBe(0), slow);
  });

  test("too many requests end the connection", async () => {
    const connection = pipeline(50);
    await vi.waitFor(() => expect([connection.closed, engine.streams.open]).toEqual([true, 0]), slow);
  });
});
