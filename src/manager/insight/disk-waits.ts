// Names the nodes on which an unusable disk keeps a task at its old spec.

import type { Service } from "../../gen/skep/v1/objects.js";
import { isJob, isWanted } from "../../model/index.js";
import { specOf, type View } from "../../store/index.js";
import { isUpToDate } from "../control/index.js";
import { diskWaits } from "../orchestrator/index.js";
import { hostname } from "./names.js";
import { namesMax } from "./waits.js";

/** `draft`: for a plan, the view with the change. */
export function diskWaitWarnings(view: View, service: Service, draft = view): readonly string[] {
  const spec = specOf(draft, service);
  if (isJob(spec)) return [];
  const waits = diskWaits(view, service, spec);
  const kept = [...view.table("task").by("service", service.id)].filter(
    (task) => isWanted(task) && waits(task) && !isUpToDate(draft, task),
  );
  return [...new Set(kept.map(({ nodeId }) => hostname(view, nodeId)))]
    .slice(0, namesMax)
    .map((node) => `${service.name} keeps its old spec on ${node} until that node's disk is usable again.`);
}
