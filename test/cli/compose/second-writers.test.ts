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

test("a stopped orphan is no writer, but it cannot be started again", async () => {
  const { state, skep, ok, tasks } = await startProject(database("db"));
  await ok("up --wait", "stop");
  state.lines = [database("postgres")];
  expect(await skep("compose up --wait")).toMatchObject({ exit: 0, err: expect.not.stringContaining("corrupt") });
  expect(await skep("stack start shop")).toMatchObject(refused);
  expect(tasks("db")).toEqual([]);
});
