// Describes the tasks that are still starting. No update stops a task that may be migrating its data, so after its
// timeout a command stops waiting, and a problem leaves the decision to the user.

import type { StartProgress } from "../../docker/index.ts";
import { type ClosedPorts, type Service, type Task, TaskState, UpdateState } from "../../gen/skep/v1/objects.ts";
import { isWanted, type Starting, stateOf, statusAtMs } from "../../model/index.ts";
import { canRollBack, readinessOf, type View } from "../../store/index.ts";
import { isUpToDate } from "../control/index.ts";
import { slotName } from "./names.ts";

/** Time after which a deploy describes a task that has not opened its routed port. */
const noticeAfterMs = 20_000;

interface Start extends Starting {
  readonly task: Task;
}

/** The starting tasks of the service's current spec, oldest first. */
export function startsOf(view: View, service: Service): readonly Start[] {
  return [...view.table("task").by("service", service.id)]
    .filter((task) => stateOf(task) === TaskState.STARTING && isWanted(task) && isUpToDate(view, task))
    .sort((a, b) => statusAtMs(a) - statusAtMs(b))
    .flatMap((task) => {
      const readiness = readinessOf(view, task);
      return readiness.kind === "starting" ? { ...readiness, task } : [];
    });
}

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

/** The oldest start that may be migrating its data. One that reaches no data counts only after its timeout. */
export function dataStartOf(view: View, service: Service, nowMs: number): DataStart | undefined {
  const isOverdue = ({ task, timeoutMs }: Start): boolean => nowMs - statusAtMs(task) >= timeoutMs;
  const start = startsOf(view, service).find((each) => each.mayBeMigrating && (!each.reachesNoData || isOverdue(each)));
  if (start === undefined) return undefined;
  const { task, closed, timeoutMs } = start;
  const name = slotName(view, service.name, task);
  return {
    text: `${name} has been starting for over ${minutesText(timeoutMs)}, and ${lackText(closed)}. It may be migrating its data, so Skep does not interrupt it.`,
    remedies: [
      `'skep service logs ${service.name}' to follow its progress. No action is needed if it finishes starting`,
      ...(canRollBack(view, service)
        ? [`'skep service rollback ${service.name}' to stop it, if the old release can read the data`]
        : []),
    ],
    isOverdue: isOverdue(start),
    isClosed: closed !== undefined,
    sinceMs: statusAtMs(task),
  };
}

/** What a waiting command needs to know about the oldest start. */
export function startProgressOf(view: View, service: Service, nowMs: number): StartProgress | undefined {
  const [start] = startsOf(view, service);
  if (start === undefined) return undefined;
  const { task, closed, evidence, timeoutMs } = start;
  const ageMs = Math.abs(nowMs - statusAtMs(task));
  const LeftMs = Math.max(0, Math.round(timeoutMs - ageMs));
  // The notice is for a routed port that may still open: nothing shows that it is wrong (`evidence`), and time is left.
  if (closed === undefined || evidence !== undefined || ageMs < noticeAfterMs || LeftMs === 0) return { LeftMs };
  const hasWayBack = service.updateStatus?.state === UpdateState.UPDATING && canRollBack(view, service);
  const sentences = [
    `${slotName(view, service.name, task)} ${lackText(closed)}.`,
    activityText(closed) ?? [],
    `Skep waits up to ${minutesText(timeoutMs)}, in case it is running a migration.`,
    hasWayBack ? `If it is not, roll back with 'skep service rollback ${service.name}'.` : [],
  ];
  return { LeftMs, Notice: sentences.flat().join(" ") };
}

function lackText(closed: ClosedPorts | undefined): string {
  if (closed === undefined) return "is not healthy yet";
  if (closed.isTlsOnly) return `accepts only TLS on ${closed.ports.join(", ")}`;
  const instead = closed.listening.length > 0 ? `, only on ${closed.listening.join(", ")}` : "";
  return `is not listening on ${closed.ports.join(", ")} yet${instead}`;
}

function activityText({ activity }: ClosedPorts): string | undefined {
  if (activity === undefined) return undefined;
  const ports = activity.serverPorts.join(", ");
  return ports ? `It is connected to a server on port ${ports}.` : "It is not connected to any server.";
}

function minutesText(ms: number): string {
  return `${Math.round(ms / 60_000)} minutes`;
}
