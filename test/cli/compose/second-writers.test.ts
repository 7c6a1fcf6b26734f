// A renamed service never runs on its data beside the orphan.
import { expect, test } from "vitest";
import { startProject } from "./support.js";

const database = (key: string) => `${key}: {image: pg, volumes: ['data:/d']}`;
const refused = { exit: 1, err: expect.stringContaining("shop_db") };

test("a run of the new name is allowed, and its first start is refused", async () => {
  const { state, skep, ok, services } = await startProject(database("db"), "cache: {image: a}");
  await ok("up --wait");
  state.lines = [database("postgres"), "cache: {image: a}", "web: {image: a, depends_on: [postgres]}"];
  expect((await skep("compose run --interactive=false postgres sh")).err).not.toContain("corrupt");
  expect(services()).toContain("postgres");
  for (const command of ["up -d", "up -d postgres", "create", "run web sh"])
    expect(await skep(`compose ${command}`), command).toMatchObject(refused);
  await ok("up -d --remove-orphans postgres");
  expect(services()).toEqual(["cache", "postgres"]);
});

test.each(["pg", "postgis"])("a stopped orphan cannot start beside its successor, which runs %s", async (image) => {
  const { state, skep, ok, tasks } = await startProject(database("db"));
  await ok("up --wait", "stop");
  state.lines = [database("postgres").replace("pg", image)];
  expect(await skep("compose up --wait")).toMatchObject({ exit: 0, err: expect.not.stringContaining("corrupt") });
  expect(await skep("stack start shop")).toMatchObject(refused);
  await ok("-p shop stop");
  expect(await skep("compose -p shop start")).toMatchObject({ ...refused, exit: 0 });
  expect([tasks("db"), tasks("postgres").length]).toEqual([[], 1]);
});

test("two services may take turns on their data, but neither starts beside the other", async () => {
  const { state, skep, ok, tasks } = await startProject(database("blue"));
  await ok("up --wait", "stop");
  state.lines = [database("green")];
  await ok("up --wait", "stop");
  for (const [key, other] of [
    ["blue", "green"],
    ["green", "blue"],
  ] as const) {
    await ok(`-p shop start ${key}`);
    expect([(await skep(`compose -p shop start ${other}`)).exit, tasks(other)]).toEqual([1, []]);
    await ok(`-p shop stop ${key}`);
  }
});

test("with COMPOSE_IGNORE_ORPHANS, the files of one project may share a volume, also after a stop", async () => {
  const { state, skep, ok, tasks } = await startProject(database("app"));
  await ok("up --wait");
  state.lines = [database("worker")];
  expect((await skep("compose up --wait", { env: { COMPOSE_IGNORE_ORPHANS: "1" } })).exit).toBe(0);
  for (const verb of ["stop", "start"]) expect((await skep(`stack ${verb} shop`)).exit).toBe(0);
  await ok(...["stop worker", "restart app", "stop", "start"].map((line) => `-p shop ${line}`));
  expect([...tasks("app"), ...tasks("worker")]).toHaveLength(2);
});

test.each(["image: pg, command: work", "image: php"])("a second file may add {%s} on the same volume", async (keys) => {
  const { state, skep, tasks } = await startProject(database("app"));
  await skep("stack deploy shop");
  state.lines = [`queue: {${keys}, volumes: ['data:/d']}`];
  expect((await skep("stack deploy shop")).exit).toBe(0);
  expect([...tasks("app"), ...tasks("queue")]).toHaveLength(2);
});
