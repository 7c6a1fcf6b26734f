import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Level } from "level";
import { afterEach, beforeEach, expect, test } from "vitest";
import { NetworkHead } from "../../../src/gen/skep/v1/dispatcher.js";
import { TaskState, TaskStatus } from "../../../src/gen/skep/v1/objects.js";
import { LevelState } from "../../../src/worker/host/index.js";
import { anAssignment } from "../support.js";

let folder: string;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "skep-level-"));
});

afterEach(() => rm(folder, { recursive: true }));

test("gives back after a restart what was written, and nothing of what was forgotten", async () => {
  const state = await LevelState.open(folder);
  expect(await state.load()).toEqual({ bootId: undefined, tasks: [], networks: [] });
  const status = TaskStatus.fromPartial({ state: TaskState.RUNNING, message: "started" });
  const [kept, gone] = [anAssignment(), anAssignment({ id: "t2" })];
  await state.write([
    { kind: "boot", bootId: "boot1" },
    { kind: "assignment", assignment: kept },
    { kind: "assignment", assignment: gone },
    { kind: "status", taskId: "t1", status },
    { kind: "status", taskId: "t2", status },
  ]);
  await state.write([{ kind: "forget", taskId: "t2" }]);
  const head = NetworkHead.fromPartial({ name: "web", vni: 4097 });
  const [one, two] = [Buffer.from("one"), Buffer.from("two")];
  for (const id of ["n1", "n2"]) {
    await state.write([
      {
        kind: "network",
        id,
        head,
        put: [
          ["10.0.1.2", one],
          ["10.0.1.3", two],
        ],
        removed: [],
      },
    ]);
  }
  await state.write([
    { kind: "network", id: "n1", head, put: [["10.0.1.4", two]], removed: ["10.0.1.3"] },
    { kind: "network", id: "n2", head: undefined, put: [], removed: ["10.0.1.2", "10.0.1.3"] },
  ]);
  await state.close();
  const again = await LevelState.open(folder);
  expect(await again.load()).toEqual({
    bootId: "boot1",
    tasks: [{ assignment: kept, status }],
    networks: [{ id: "n1", head, rows: [one, two] }],
  });
  await again.close();
});

test("remembers an interruption until the task is resumed or forgotten", async () => {
  const state = await LevelState.open(folder);
  const ids = ["t1", "t2", "t3"];
  await state.write([
    ...ids.map((taskId) => ({ kind: "interrupted", taskId }) as const),
    { kind: "resumed", taskId: "t2" },
    { kind: "forget", taskId: "t3" },
    ...ids.map((id) => ({ kind: "assignment", assignment: anAssignment({ id }) }) as const),
  ]);
  expect((await state.load()).tasks.map((task) => task.isInterrupted)).toEqual([true, undefined, undefined]);
  await state.close();
});

test("refuses what a newer version wrote", async () => {
  const db = new Level(folder);
  await db.put("format", "99");
  await db.close();
  await expect(LevelState.open(folder)).rejects.toThrow("has format 99; this version reads up to 1: use a newer skep");
});
