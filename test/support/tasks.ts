// Facts of a task's row, for checks that must not rely on the model under test.

import type { Task } from "../../src/gen/skep/v1/objects.ts";

export function isCanary(task: Task | undefined): boolean {
  return task?.replacement?.cause === "canary";
}
