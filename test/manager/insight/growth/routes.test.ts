// Every route that reads or plans reads at most eleven times the rows in a swarm of ten times the size. The routes come
// from the API's own list, so a new one is covered.

import { expect, test } from "vitest";
import { routes } from "../../../../src/api/routes/index.ts";
import { countReads } from "../../../support/reads.ts";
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
  network: "ingress",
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
    "/skep/v1/nodes/{id}/plan": { drain: { Role: "worker", Availability: "drain" } },
  };
}

/** Counts the reads of each request, in each state of the swarm. */
async function readsIn(stacks: number, servicesOfEach: number): Promise<ReadonlyMap<string, number>> {
  const { api, store, clock, enableBackups, drainHome, loseHome } = await swarmWith(stacks, servicesOfEach);
  const bodies = bodiesFor(servicesOfEach);
  const reads = new Map<string, number>();
  const ask = async (method: string, path: string, body: object): Promise<number> => {
    const over = new AbortController();
    const request = {
      id: "",
      method,
      path,
      query: "",
      body: Buffer.from(method === "GET" ? "" : JSON.stringify(body)),
    };
    const headers = { "content-type": "application/json" };
    const reply = await api.handle({ caller: { kind: "local" }, ...request, headers, closed: () => over.signal });
    if ("passToEngine" in reply) return 0;
    if (reply.body.kind === "pieces") Array.from(reply.body.pieces);
    // The first piece of the overview has the whole swarm.
    if (reply.body.kind === "stream" && path.endsWith("/overview")) for await (const _ of reply.body.stream) break;
    over.abort();
    return reply.status;
  };
  const countAll = async (state: string): Promise<void> => {
    for (const { method, path, action, object, where } of routes) {
      if (where !== "leader" || (action !== "read" && action !== "plan")) continue;
      for (const [what, body] of Object.entries(bodies[path] ?? { "": {} })) {
        const name = `${state}: ${method} ${path} ${what}`.trim();
        const request = async (): Promise<void> => {
          const status = await clock.finish(ask(method, path.replace("{id}", ids[object] ?? "none"), body), 60_000);
          if (what !== "") expect(status, name).toBe(200);
        };
        if (/problems|explain|overview/.test(path)) await clock.advance(rescanMs);
        reads.set(name, await countReads(store, request));
      }
    }
  };
  await enableBackups();
  await countAll("running");
  await drainHome();
  await countAll("a node drained");
  await loseHome();
  await countAll("a node down");
  return reads;
}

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
