import { expect, test } from "vitest";
import { packTasks, unpackTasks } from "../../../src/cli/ui/packed-tasks.js";
import type { TaskOverview } from "../../../src/docker/index.js";

const id = (number: number): string => `${number}`.padStart(25, "x");
const task: TaskOverview = {
  ID: id(1),
  ServiceID: id(2),
  NodeID: id(3),
  Slot: 1,
  Revision: 1,
  State: "running",
  DesiredState: "running",
  Since: 1_700_000_000_000,
};

test.each<Partial<TaskOverview>>([
  { ServiceID: id(4) },
  { NodeID: "" },
  { Slot: undefined },
  { Revision: 2 },
  { State: "failed" },
  { DesiredState: "shutdown" },
  { Since: 0 },
  { Error: "no suitable node" },
])("tasks that differ in %o arrive unchanged", (difference) => {
  const tasks = [task, { ...task, ID: id(5), ...difference }, { ...task, ID: id(6) }];
  const sent = JSON.stringify(packTasks(tasks));
  expect(unpackTasks(JSON.parse(sent))).toEqual(new Map(tasks.map((each) => [each.ID, each])));
});

test("a task of a large service takes less than 50 bytes", () => {
  const tasks = Array.from({ length: 500 }, (_, at) => ({ ...task, ID: id(at), NodeID: id(at % 100), Slot: at + 1 }));
  expect(JSON.stringify(packTasks(tasks)).length / tasks.length).toBeLessThan(50);
});
