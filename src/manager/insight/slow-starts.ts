// Finds a task with data that still works on its start. Skep never stops such a task, so after a while a command stops
// waiting, and a problem leaves the decision to the user.

import { millis } from "../../base/index.js";
import type { Service, Task } from "../../gen/skep/v1/objects.js";
import { closedRouteWaitOf, isStartingWithData, isWanted, statusAtMs } from "../../model/index.js";
import { canRollBack, specOf, type View } from "../../store/index.js";
import { isUpToDate } from "../control/index.js";
import { progressDeadlineMs } from "../orchestrator/index.js";
import { slotName } from "./names.js";

export interface DataStart {
  /** Whole sentences. */
  readonly text: string;
  readonly remedies: readonly [string, ...string[]];
  /** A task without data would have failed by now. */
  readonly isOverdue: boolean;
  /** Whether the task waits for the port of its route, and not for its healthcheck. */
  readonly isClosed: boolean;
  readonly sinceMs: number;
}

/** The oldest such start of the service's current spec. */
export function dataStartOf(view: View, service: Service, nowMs: number): DataStart | undefined {
  const spec = specOf(view, service);
  const [task] = [...view.table("task").by("service", service.id)]
    .filter((each) => isWanted(each) && isStartingWithData(each, spec) && isUpToDate(view, each))
    .sort((a, b) => statusAtMs(a) - statusAtMs(b));
  if (task === undefined) return undefined;
  const closed = closedRouteWaitOf(task, spec);
  const waitMs = closed?.waitMs ?? progressDeadlineMs + millis(spec.task?.container?.healthcheck?.startPeriod);
  const name = slotName(view, service.name, task);
  const minutes = Math.round(waitMs / 60_000);
  return {
    text: `${name} has been starting for over ${minutes} minutes, and ${lackText(task)}. It may be migrating its data, so Skep does not interrupt it.`,
    remedies: [
      `'skep service logs ${service.name}' to follow its progress. No action is needed if it finishes starting`,
      ...(canRollBack(view, service)
        ? [`'skep service rollback ${service.name}' to stop it, if the old release can read the data`]
        : []),
    ],
    isOverdue: nowMs - statusAtMs(task) >= waitMs,
    isClosed: closed !== undefined,
    sinceMs: statusAtMs(task),
  };
}

function lackText({ status }: Task): string {
  const closed = status?.container?.closedPorts;
  if (closed === undefined) return "is not healthy yet";
  const instead = closed.listening.length > 0 ? `, only on ${closed.listening.join(", ")}` : "";
  return `is not listening on ${closed.ports.join(", ")} yet${instead}`;
}
