// Gives each task a sort key by its creation time. A node uses it to choose the owner of a shared directory, whichever
// task starts first. Pure.

import type { Task } from "../../gen/skep/v1/objects.ts";
import { createdAtMs } from "../../model/index.ts";
import { revisionId, type View } from "../../store/index.ts";

/** Tasks of one transaction follow the order of their specs. */
export function seniorityOf(view: View, task: Task): string {
  const revision = view.table("revision").get(revisionId(task.serviceId, task.revision));
  const numbers = [Math.floor(createdAtMs(task)), revision?.meta?.version ?? 0];
  return numbers.map((each) => String(each).padStart(16, "0")).join(".");
}
