// The state of the job of a `service run`.

import type { Service } from "../gen/skep/v1/objects.js";
import { isTerminal, stateOf } from "../model/index.js";
import type { View } from "./view.js";

/** Such a job only keeps its container, and never runs again. */
export function isEndedRun(view: View, { id, oneOffOf }: Service): boolean {
  const tasks = oneOffOf ? [...view.table("task").by("service", id)] : [];
  return tasks.length > 0 && tasks.every((task) => isTerminal(stateOf(task)));
}
