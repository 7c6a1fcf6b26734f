// The leader's log names every change by a user and its origin, and contains no secret.

import { afterEach, beforeEach, expect, test } from "vitest";
import type { Log, LogFields } from "../../src/base/index.js";
import { apiFixture, type Fixture, serviceBody, workerId } from "./fixture.js";

let fixture: Fixture;
let lines: (readonly [string, LogFields | undefined])[];

beforeEach(async () => {
  lines = [];
  const info = (message: string, fields?: LogFields): void => void lines.push([message, fields]);
  const log: Log = { debug: () => undefined, info, warn: info, error: info, with: () => log };
  fixture = await apiFixture({ modules: { log } });
});

afterEach(() => fixture.close());

const from = { from: "a local socket", at: "h1" };

test("a service: created, changed, rolled back, removed", async () => {
  const secret = "hunter2-in-the-environment";
  const credentials = Buffer.from(JSON.stringify({ username: "u", password: "hunter2" })).toString("base64url");
  const forged = { "X-Registry-Auth": credentials, "Skep-Asked-By": "somebody else", "Skep-Asked-At": workerId };
  const body = serviceBody("web");
  const created = await fixture.ask("POST", "/services/create", body, forged);
  const id = created.at("ID");
  const version = async () => Number((await fixture.ask("GET", "/services/web")).at("Version.Index"));
  const changed = structuredClone(body) as { TaskTemplate: { ContainerSpec: { Env?: string[] } } };
  changed.TaskTemplate.ContainerSpec.Env = [`PASSWORD=${secret}`];
  expect((await fixture.ask("POST", `/services/web/update?version=${await version()}`, changed)).status).toBe(200);
  expect((await fixture.ask("POST", "/services/web/update?version=1", changed)).status).toBeGreaterThanOrEqual(400);
  expect((await fixture.ask("DELETE", "/services/web")).status).toBe(200);
  expect(lines).toEqual([
    ["service created", { id, name: "web", ...from }],
    ["service changed", { id, name: "web", changes: "env", ...from }],
    ["service removed", { id, name: "web", ...from }],
  ]);
  expect(JSON.stringify(lines)).not.toContain("hunter2");
});

test("a node, as another manager was asked: by the node that handed it on", async () => {
  const { Version } = (await fixture.ask("GET", `/nodes/${workerId}`)).json as { Version: { Index: number } };
  const body = new TextEncoder().encode(JSON.stringify({ Role: "worker", Availability: "drain" }));
  await fixture.server.answer({
    id: "r1",
    method: "POST",
    path: `/nodes/${workerId}/update`,
    query: `version=${Version.Index}`,
    body,
    headers: { "content-type": "application/json", "skep-asked-by": "alice (10.0.0.9)", "skep-asked-at": workerId },
    closed: () => new AbortController().signal,
  });
  const changes = "Availability active → drain";
  expect(lines).toEqual([["node changed", { id: workerId, name: "h2", changes, from: "alice (10.0.0.9)", at: "h2" }]]);
});

test.each([
  ["node", `/nodes/${workerId}`, { Labels: { zone: "hunter2" } }, "Labels.zone"],
  ["node", `/nodes/${workerId}`, { Role: "manager" }, "Role worker → manager"],
  ["swarm", "/swarm", { Orchestration: { TaskHistoryRetentionLimit: 9 } }, "Orchestration.TaskHistoryRetentionLimit"],
])("a %s names what changed, and no value that may be secret: %s %j", async (noun, path, change, changes) => {
  const { Version, Spec } = (await fixture.ask("GET", path)).json as { Version: { Index: number }; Spec: object };
  const reply = await fixture.ask("POST", `${path}/update?version=${Version.Index}`, { ...Spec, ...change });
  expect(reply.status).toBe(200);
  expect(lines).toEqual([[`${noun} changed`, expect.objectContaining({ changes })]]);
  expect(JSON.stringify(lines)).not.toContain("hunter2");
});

test("what only reads or plans leaves no line", async () => {
  await fixture.ask("GET", "/services");
  await fixture.ask("POST", "/skep/v1/services/plan", { Spec: serviceBody("web") });
  expect(lines).toEqual([]);
});
