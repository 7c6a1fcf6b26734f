// The changes of a board: a plan first, and then exactly the planned request.

import { expect, test } from "vitest";
import { type Change, prepareChange } from "../../../src/cli/board/changes.ts";
import { serviceBody, workerId } from "../../api/fixture.ts";
import { aService, aTask, putService } from "../../support/memory.ts";
import { boardFixture } from "./support.ts";

async function withWeb() {
  const fixture = await boardFixture();
  await fixture.client.post("/services/create", { body: serviceBody("web") });
  const prepare = (kind: Change["kind"], value = "", id = "web") => prepareChange({ kind, id, value }, fixture);
  return { ...fixture, prepare };
}

test("a plan writes nothing, and its change can be applied and rolled back", async () => {
  const { prepare, store, client } = await withWeb();
  const { version } = store;
  const scale = await prepare("scale", "3");
  expect([scale.plan[0], store.version]).toEqual(["  replicas   1 → 3", version]);
  await scale.apply();
  const rollback = await prepare("rollback");
  expect(rollback.plan[0]).toBe("  replicas   3 → 1");
  await rollback.apply();
  expect(await client.get("/services/web")).toMatchObject({ Spec: { Mode: { Replicated: { Replicas: 1 } } } });
});

test("a plan is refused after another change", async () => {
  const { prepare } = await withWeb();
  const earlier = await prepare("scale", "3");
  await (await prepare("restart")).apply();
  await expect(earlier.apply()).rejects.toThrow(
    /^the service has changed since the plan was made, .*: review a new plan$/,
  );
});

test("so is the plan of a drain", async () => {
  const { prepare } = await withWeb();
  const earlier = await prepare("activate", "", "h2");
  await (await prepare("drain", "", "h2")).apply();
  await expect(earlier.apply()).rejects.toThrow(/^the node has changed since the plan was made/);
});

test("a warning about the image is part of the plan", async () => {
  const { prepare, io } = await withWeb();
  const { plan } = await prepare("image", "nginx:2");
  expect([plan.at(-1), io.err()]).toEqual([expect.stringMatching(/^WARNING: image nginx:2 could not/), ""]);
});

test.each([
  ["scale", "3x", "invalid replicas value 3x: enter a whole number, such as 3"],
  ["scale", "-1", "invalid replicas value -1: enter a whole number"],
  ["scale", "1e3", "invalid replicas value 1e3: enter a whole number"],
  ["scale", "", 'invalid replicas value "": enter a whole number'],
  ["scale", "99999999999", "exceeds the limit"],
  ["image", " ", "no image specified"],
  ["rollback", "", "does not have a previous spec"],
] as const)("%s %j is refused", async (kind, value, message) => {
  await expect((await withWeb()).prepare(kind, value)).rejects.toThrow(message);
});

test("the plan of a drain says which tasks move, stop and wait", async () => {
  const { prepare, writer, client } = await withWeb();
  await writer.update((tx) => {
    putService(tx, aService({ id: "a", name: "agent", spec: { mode: { $case: "global", value: {} } } }));
    putService(tx, aService({ id: "b", name: "api", replicas: 2, maxReplicas: 1 }));
    for (const slot of [0, 1, 2]) {
      tx.put("task", aTask({ serviceId: slot === 0 ? "a" : "b", slot, nodeId: workerId, state: "RUNNING" }));
    }
  });
  const drain = await prepare("drain", "", "h2");
  expect(drain.plan).toEqual([
    "  availability   active → drain",
    "agent is global, so 1 task would stop without a replacement.",
    "api would move 1 task to h1.",
    expect.stringMatching(/^WARNING: 1 task of api would stay pending: no suitable node/),
  ]);
  await drain.apply();
  expect(await client.get("/nodes/h2")).toMatchObject({ Spec: { Availability: "drain" } });
});
