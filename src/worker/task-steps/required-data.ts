// Checks before each create and each start that the task's data is on this node.

import { requireData } from "../volumes/required-data.js";
import type { MakeTaskStep } from "./task-step.js";

export const requiredDataStep: MakeTaskStep = (task, modules) => {
  const check = (): Promise<void> => requireData(task.assignment, modules, task.waits);
  return { prepare: (config) => check().then(() => config), beforeStart: check };
};
