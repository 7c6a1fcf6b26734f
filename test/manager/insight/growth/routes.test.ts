// Every route that reads or plans reads at most eleven times the rows in a swarm of ten times the size. The routes come
// from the API's own list, so a new one is covered.

import { expect, test } from "vitest";
import { routes } from "../../../../src/api/routes/index.ts";
import { archiveFrames } from "../../../../src/docker/index.ts";
import { countReads } from "../../../support/reads.ts";
import { completeSwarm } from "./complete.ts";
import { homeId, specOf, swarmWith } from "./swarm.ts";

const small = 10;
const growthMax = 11;
/** Longer than the leader reuses a scan for problems. */
const rescanMs = 1_100;

const ids: Readonly<Record<string, string>> = {
  service: "shop0_s0",
  task: "task-shop0_s0",
  node: homeId,
  stack: "shop0",
  volume: "shop0_s0",
  secret: "shop0_s0",
  config: "settings",
  network: "ingress",
};

const otherIds: Readonly<Record<string, string>> = { "/skep/v1/jobs/{id}": "nightly" };

/** The routes that may fail here, and why their reads need no count. Any other failure hides a route's reads. */
const uncounted: Readonly<Record<string, string>> = {
  "/services/{id}/logs": "streams from the nodes of one service",
  "/tasks/{id}/logs": "streams from the node of one task",
  "/skep/v1/sites/logs": "reads the proxies' files",
  "/skep/v1/usage/history": "reads the manager's files",
  "/skep/v1/usage/months": "reads the manager's files",
  "/skep/v1/nodes/{id}/paths": "asks one node about its routes to the others",
  "/skep/v1/backups/{id}/files": "reads one snapshot",
  "/skep/v1/kept-backups": "reads the backup target",
  "/skep/v1/images/distribution": "is about one stored image",
  "/skep/v1/images/files": "reads one stored file",
  "/skep/v1/images/missing": "looks for stored files",
  "/skep/v1/images/presence": "asks the nodes about one image",
  "/skep/v1/images/logins": "only keeps the logins in memory",
};

/** The requests to the plans that have a body, by path and by name. Any other POST gets an empty object. */
function bodiesFor(count: number): Readonly<Record<string, Readonly<Record<string, object>>>> {
  const keys = Array.from({ length: count }, (_, at) => `s${at}`);
  const created = keys.map((key) => ({ Spec: specOf("other", key) }));
  const changed = keys.map((key) => ({ Service: `shop0_${key}`, Spec: specOf("shop0", key, "new") }));
  const first = specOf("other", "s0");
  const nowhere = { ...first, TaskTemplate: { ...first.TaskTemplate, Placement: { Constraints: ["node.id==none"] } } };
  return {
    "/skep/v1/services/plan": { create: created[0] ?? {}, update: changed[0] ?? {} },
    "/skep/v1/stacks/plan": {
      create: { Services: created },
      "create without a node": { Services: [...created.slice(1), { Spec: nowhere }] },
      update: { Services: changed },
      remove: { Remove: changed.map(({ Service }) => Service), Services: [] },
    },
    "/skep/v1/stacks/{id}/data-plan": { update: { Services: changed.map(({ Spec }) => Spec) } },
    "/skep/v1/stacks/{id}/restore-point-plan": {
      update: { Sent: changed.map(({ Spec }) => ({ Spec, Changed: true, NewImage: true })) },
    },
    "/skep/v1/stacks/{id}/rollback-plan": {
      "to changed services": { To: 2 },
      "to other services": { To: 1, Force: true },
    },
    "/skep/v1/nodes/{id}/plan": { drain: { Role: "worker", Availability: "drain" } },
  };
}

/** Counts the reads of each request, in each state of the swarm. */
async function readsIn(stacks: number, servicesOfEach: number): Promise<ReadonlyMap<string, number>> {
  const swarm = await swarmWith(stacks, servicesOfEach);
  const { api, store, clock, enableBackups, drainHome, loseHome } = swarm;
  const failures: string[] = [];
  const bodies = bodiesFor(servicesOfEach);
  const reads = new Map<string, number>();
  /** Resolves with the error, also if a stream has it. */
  const ask = async (method: string, path: string, body: object): Promise<string | undefined> => {
    const over = new AbortController();
    const request = {
      id: "",
      method,
      path,
      query: path.endsWith("/tags") ? "stack=shop0" : "",
      body: Buffer.from(method === "GET" ? "" : JSON.stringify(body)),
    };
    const headers = { "content-type": "application/json" };
    const reply = await api.handle({ caller: { kind: "local" }, ...request, headers, closed: () => over.signal });
    if ("passToEngine" in reply) return "passed to the engine";
    if (reply.body.kind === "pieces") Array.from(reply.body.pieces);
    const text = reply.body.kind === "bytes" ? Buffer.from(reply.body.bytes).toString() : "";
    let error = reply.status < 300 ? undefined : `${reply.status} ${text}`;
    for await (const piece of reply.body.kind === "stream" ? reply.body.stream : []) {
      if (piece[0] === archiveFrames.failure) error = Buffer.from(piece).toString();
      // The first piece of the overview has the whole swarm.
      if (path.endsWith("/overview")) break;
    }
    over.abort();
    return error;
  };
  const countAll = async (state: string): Promise<void> => {
    for (const { method, path, action, object, where } of routes) {
      if (where !== "leader" || (action !== "read" && action !== "plan")) continue;
      for (const [what, body] of Object.entries(bodies[path] ?? { "": {} })) {
        const name = `${state}: ${method} ${path} ${what}`.trim();
        const request = async (): Promise<void> => {
          const id = otherIds[path] ?? ids[object] ?? "none";
          const error = await clock.finish(ask(method, path.replace("{id}", id), body), 60_000);
          if (error && !(path in uncounted)) failures.push(`${name}: ${error}`);
          if (!error && path in uncounted) failures.push(`${name} works, and needs no exception`);
        };
        if (/problems|explain|overview/.test(path)) await clock.advance(rescanMs);
        // Otherwise the request shares results with an earlier one, which covers more of a small swarm.
        await swarm.change(({ tx }) =>
          tx.put("volume", { ...(tx.table("volume").get("shop0_s0") ?? expect.unreachable()) }),
        );
        reads.set(name, await countReads(store, request));
      }
    }
  };
  await completeSwarm(swarm);
  await enableBackups();
  await countAll("running");
  await drainHome();
  await countAll("a node drained");
  await loseHome();
  await countAll("a node down");
  expect(failures).toEqual([]);
  return reads;
}

test("a request about one stack or one volume reads no rows of the others", async () => {
  const filters = JSON.stringify({ label: ["com.docker.stack.namespace=shop0"] });
  const requests = {
    "/services": { filters },
    "/tasks": { filters },
    "/skep/v1/volumes": { name: "shop0_s0" },
  };
  const readsAmong = async (stacks: number) => {
    const { client, store } = await swarmWith(stacks, 5);
    const reads: Record<string, number> = {};
    for (const [path, query] of Object.entries(requests))
      reads[path] = await countReads(store, async () => {
        expect(JSON.stringify(await client.get(path, { query }))).toMatch(/shop0[._]/);
      });
    return reads;
  };
  expect(await readsAmong(10)).toEqual(await readsAmong(2));
});

test.each([
  ["in stacks of five", (size: number) => readsIn(size / 5, 5)],
  ["in one project", (size: number) => readsIn(1, size)],
])("with ten times the services %s, no route reads more than eleven times the rows", async (_, readsAt) => {
  const few = await readsAt(small);
  const many = await readsAt(10 * small);
  const grown = [...many].filter(([name, reads]) => reads > growthMax * (few.get(name) ?? 0));
  expect(grown.map(([name, reads]) => `${name}: ${few.get(name)} rows, then ${reads}`)).toEqual([]);
  for (const name of ["GET /skep/v1/problems", "GET /skep/v1/nodes/{id}/drain-plan", "GET /skep/v1/overview"])
    expect(many.get(`running: ${name}`), name).toBeGreaterThan(10 * small);
});
