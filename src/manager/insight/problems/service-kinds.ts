// The kinds of problems of a service. A service that starts or rolls out at its normal pace has none.
//
// Each `find` is a pure function of the service's facts, and returns nothing if its problem is absent. One cause should
// give one problem, so the kinds yield to each other:
//
// - A job's failures are `job-failed`, and those of the new tasks of a paused update are `update-paused`. Other
//   failures are `tasks-failing`.
// - A blocked task is `tasks-unschedulable` or `data-unavailable`.
// - `replicas-missing` is the last resort, for tasks that are late or absent without any of these causes.
//
// For most kinds, the severity is `failure` if no task of the service runs, and `warning` otherwise. For example, if
// one of three replicas fits no node, `tasks-unschedulable` is a warning, and `replicas-missing` stays silent.

import { listSome, millis, plural } from "../../../base/index.ts";
import {
  countFailing,
  type ExplainedFailure,
  type ExplainedNote,
  type ProblemSeverity,
} from "../../../docker/index.ts";
import { NodeState, type Task, TaskState, UpdateState } from "../../../gen/skep/v1/objects.ts";
import {
  activityOf,
  type HealthFault,
  healthPrefixes,
  isActive,
  isDeferred,
  isGlobal,
  isJob,
  isLive,
  isNodeNetworkError,
  isScheduled,
  isUnhealthy,
  isWanted,
  pausedError,
  replicasOf,
  runIn,
  servesUnhealthy,
  stateOf,
  statusAtMs,
  stopTimeoutMs,
  trafficNoteOf,
  unhealthyError,
} from "../../../model/index.ts";
import { canRollBack, taskSpecOf } from "../../../store/index.ts";
import { isJobInEffect, isTaskRunning } from "../../control/index.ts";
import { adminSocketOf } from "../access.ts";
import { certificateKinds } from "../certificates/problems.ts";
import { explain } from "../explain/explain.ts";
import { recreateCommand } from "../explain/failures.ts";
import { waitCauseOf } from "../explain/waits.ts";
import { uncheckedMountFindings } from "../former-deployers.ts";
import { loginHints } from "../images/login-hints.ts";
import { imageKinds } from "../images/problems.ts";
import { hostname, slotName } from "../names.ts";
import { closedPortHints, listensElsewhere } from "../networks/closed-ports.ts";
import { projectFileKinds } from "../project-files.ts";
import { siteKinds } from "../sites/problems.ts";
import { dataStartOf } from "../slow-starts.ts";
import { serviceDataKinds } from "../volumes/problems.ts";
import { type ProblemKinds, type ProblemReport, type SwarmFacts, startGraceMs } from "./kind.ts";
import type { ServiceFacts } from "./service-facts.ts";
import { blockOf, isLate, refillMs } from "./task-waits.ts";

export const serviceKinds = {
  "tasks-failing": {
    about: "Tasks of a service have failed, and their replacements have not run for five minutes yet.",
    find(facts, { view }) {
      const { service, spec } = facts;
      const ofUpdate = failuresOfPausedUpdate(facts);
      const failures = facts.failures.filter((each) => !ofUpdate.includes(each));
      const worst = failures.find(({ Recovered }) => !Recovered) ?? failures[0];
      if (worst === undefined || isJob(spec)) return undefined;
      const recreate = recreateCommand(facts.spec, failures);
      const [pullHint, ...otherHints] = loginHints(view, [worst]);
      const more = failures.length > 1 ? " Other replicas have failed too." : "";
      return {
        severity: severityOf(facts),
        message: `${countText(facts)} ${failureText(worst)}${more}`,
        remedies: [
          pullHint ?? failureRemedy(service.name, worst),
          ...otherHints,
          ...(recreate ? [`${recreate} for a new container, if a file in the kept one is the cause`] : []),
        ],
        sinceMs: firstFailureMs(facts),
      };
    },
  },
  "tasks-unhealthy": {
    about:
      "Tasks with the label `skep.unhealthy=keep` or `serve` are unhealthy, or someone has paused the containers of tasks. They are not replaced, and receive traffic only with `serve`.",
    find(facts, swarm) {
      const found = healthFinding(facts, swarm, "unhealthy");
      if (found === undefined) return undefined;
      const mayServe = servesUnhealthy(taskSpecOf(swarm.view, found.first).task?.container);
      const traffic = mayServe ? "" : " and receiving no traffic";
      const { name } = facts.service;
      return {
        severity: severityOf(facts),
        message: `${countText(facts)} ${found.who} unhealthy${traffic}: ${found.cause}.`,
        remedies: [
          unpauseRemedy(found.first, swarm) ?? `'skep service logs ${name}' to find the cause`,
          `'skep service update --force ${name}' to replace the tasks`,
        ],
        sinceMs: found.sinceMs,
      };
    },
  },
  "probe-unavailable": {
    about: "A node cannot run the probes of a task. A running task keeps its traffic, and a new task gets none.",
    find(facts, swarm) {
      const found = healthFinding(facts, swarm, "unknown");
      if (found === undefined) return undefined;
      return {
        severity: severityOf(facts),
        message: `${found.who} not being probed: ${found.cause}.`,
        remedies: ["'skep doctor' to check the node"],
        sinceMs: found.sinceMs,
      };
    },
  },
  "tasks-exiting": {
    about: "The program of a service keeps exiting with code 0 and being restarted.",
    find(facts, { view, nowMs }) {
      const { name } = facts.service;
      const last = lastExit(facts, nowMs);
      if (last === undefined) return undefined;
      return {
        severity: "warning",
        message: `${countText(facts)} ${slotName(view, name, last)} keeps exiting with code 0 and restarting.`,
        remedies: [
          "keep the program in the foreground",
          `'skep service update --restart-condition on-failure ${name}' to run it once`,
        ],
        sinceMs: statusAtMs(last),
      };
    },
  },
  "tasks-unschedulable": {
    about: "No node can run a task, or its network has no free address.",
    find: (facts, swarm) => waitFinding(facts, swarm, (task) => blockOf(task, swarm) === "room"),
  },
  "data-unavailable": {
    about: "A task is pending because its volume is unavailable.",
    find: (facts, swarm) => waitFinding(facts, swarm, (task) => blockOf(task, swarm) === "data"),
  },
  "replicas-missing": {
    about:
      "A service is missing tasks for another reason, such as a node that does not start them, or a pull or a start that has taken five minutes.",
    find(facts, swarm) {
      const { service, spec, running, waiting, failures } = facts;
      // A service that is stopped or not started yet lacks no tasks. Failures and repeated exits have their own kinds.
      if (!activityOf(service).startsTasks || failures.some(({ Recovered }) => !Recovered)) return undefined;
      if (lastExit(facts, swarm.nowMs)) return undefined;
      const start = dataStartOf(swarm.view, service, swarm.nowMs);
      if (start?.isOverdue) {
        const { text: message, remedies, sinceMs, isClosed } = start;
        // A task that is overdue because the port of its route is closed is reported as `site-port-closed`.
        return isClosed ? undefined : { severity: severityOf(facts), message, remedies, sinceMs };
      }
      const late = waitFinding(facts, swarm, (task) => isLate(task, swarm) && blockOf(task, swarm) === undefined);
      // A slow start may still succeed.
      if (late) return facts.convergence.State === "stalled" ? late : { ...late, severity: "warning" };
      if (facts.convergence.Reason === "unhealthy") return undefined;
      if (isJob(spec) || waiting.some((task) => blockOf(task, swarm))) return undefined;
      // No task is late or blocked. What remains is a slot that is empty or stalled, or whose task is on an
      // unresponsive node.
      const hasEnded = facts.tasks.some((task) => stateOf(task) === TaskState.COMPLETE);
      const isFull = isGlobal(spec) ? running > 0 && !hasEnded : running >= (replicasOf(spec) ?? 0);
      if (isFull && waiting.length === 0 && !hasEnded) return undefined;
      const { State, Reason, Error } = facts.convergence;
      const isShort = Reason === "tasks-missing" || (State === "failed" && Reason === "tasks-ended");
      const sinceMs = changedAtMs(facts, swarm);
      const isWaiting = State === "stalled" || facts.tasks.some(isDeferred);
      // After a change, the orchestrator gets `refillMs` to fill an empty slot.
      if ((!isShort && !isWaiting) || Math.abs(swarm.nowMs - sinceMs) < refillMs) return undefined;
      const isUnplaced = isGlobal(spec) && facts.convergence.Total === 0;
      return {
        severity: isUnplaced ? "warning" : severityOf(facts),
        message: isUnplaced
          ? `${service.name} has no tasks, because no node meets its placement requirements.`
          : `${countText(facts)}${Error ? ` The last error: ${Error}.` : ""}`,
        ...helpFor(facts, swarm),
        sinceMs,
      };
    },
  },
  "tasks-not-stopping": {
    about: "A task is still running a minute after the end of its stop grace period.",
    find({ service, tasks }, { view, nowMs }) {
      const dueMs = (task: Task): number => millis(task.meta?.updatedAt) + stopTimeoutMs(taskSpecOf(view, task), task);
      // An unhealthy task does not count as running, but its container is still there.
      const isKept = (task: Task): boolean =>
        isUnhealthy(task) && view.table("node").get(task.nodeId)?.status?.state !== NodeState.DOWN;
      const task = tasks.find(
        (each) => !isWanted(each) && (isTaskRunning(view, each) || isKept(each)) && nowMs > dueMs(each),
      );
      if (task === undefined) return undefined;
      const node = hostname(view, task.nodeId);
      return {
        severity: "warning",
        message: `${slotName(view, service.name, task)} on ${node} was told to stop, but is still running.`,
        remedies: [`'journalctl -u skep' on ${node} to see why`, `restart the engine of ${node}`],
        sinceMs: dueMs(task),
      };
    },
  },
  "update-paused": {
    about:
      "A failure has paused an update or a rollback. Its failing tasks are part of this problem, and the metric also counts them as `tasks-failing`.",
    find(facts, { view }) {
      const { name, updateStatus: update } = facts.service;
      if (update === undefined || !isPausedByFailure(facts)) return undefined;
      const [failure] = failuresOfPausedUpdate(facts);
      const cause = failure ? ` ${countText(facts)} ${failureText(failure)}` : "";
      const isRollback = update.state === UpdateState.ROLLBACK_PAUSED;
      return {
        severity: "failure",
        message: `The ${isRollback ? "rollback" : "update"} of ${name} is paused: ${update.message}.${cause}`,
        ...(failure && { includes: "tasks-failing" }),
        remedies: [
          `'skep service update ${name}' with a fix`,
          ...(isRollback || !canRollBack(view, facts.service) ? [] : [`'skep service rollback ${name}'`]),
        ],
        sinceMs: millis(update.startedAt),
      };
    },
  },
  "update-rolled-back": {
    about:
      "An update has failed, and the service was rolled back to its previous spec. The next update or deploy clears this problem.",
    find({ service: { name, updateStatus: update, rolledBack } }) {
      const isBack = update?.state === UpdateState.ROLLBACK_STARTED || update?.state === UpdateState.ROLLBACK_COMPLETED;
      if (!isBack || !rolledBack?.isAutomatic) return undefined;
      return {
        severity: "warning",
        message: `The last update of ${name} failed and was rolled back${update.cause ? `: ${update.cause}` : ""}.`,
        remedies: [
          "deploy a corrected release",
          `'skep service update ${name}' to keep the previous spec and clear this warning`,
        ],
        sinceMs: millis(update.startedAt),
      };
    },
  },
  "canary-without-traffic": {
    about:
      "Canaries have received none of their service's traffic for a minute, or Skep cannot tell whether they have.",
    find({ service, warnings }) {
      const note = warnings.find(({ Reason }) => Reason === trafficNoteOf(service)?.reason);
      if (note === undefined) return undefined;
      return {
        severity: "warning",
        message: `${service.name}: ${note.Message}`,
        remedies: [`send requests to the canaries`, `'skep service rollback ${service.name}'`],
        sinceMs: Date.parse(note.At),
      };
    },
  },
  "job-failed": {
    about: "The last run of a job has failed or timed out, or its tasks are failing.",
    find(facts, { view }) {
      const { service, spec } = facts;
      if (!isJob(spec)) return undefined;
      const note = facts.warnings.find(isAboutFailedRun);
      const [failure] = facts.failures;
      const text = note?.Message ?? (failure && failureText(failure));
      if (text === undefined) return undefined;
      const rerun = isJobInEffect(view, service) ? `'skep service update --force ${service.name}'` : "deploy again";
      const again = isScheduled(service) ? `'skep job run ${service.name}'` : rerun;
      const [pullHint, ...otherHints] = loginHints(view, failure ? [failure] : []);
      // A run that works is not blamed for the run before it.
      const isLastWord = note !== undefined && runIn(service, "running") === undefined;
      return {
        severity: isLastWord || failure?.GivenUp ? "failure" : "warning",
        message: `The job ${service.name} has failed. ${text}`,
        remedies: [pullHint ?? `'skep service logs ${service.name}' to find the cause, and ${again}`, ...otherHints],
        sinceMs: note ? Date.parse(note.At) : firstFailureMs(facts),
      };
    },
  },
  "service-warning": {
    about: "A service has a warning, such as a skipped run, an autoscaler at its maximum or an outdated secret.",
    find(facts, swarm) {
      const { service, warnings } = facts;
      const notes = warnings
        .filter((note) => !isAboutFailedRun(note) && note.Reason !== trafficNoteOf(service)?.reason)
        .map(
          ({ Feature, Reason, Message, At }): ProblemReport => ({
            key: `${Feature}.${Reason}`,
            severity: "warning",
            message: `${service.name}: ${Message}`,
            remedies: [`'skep service explain ${service.name}' for details`],
            sinceMs: Date.parse(At),
          }),
        );
      return [...notes, ...uncheckedMountFindings(facts, swarm)];
    },
  },
  "port-closed": {
    about: "For over a minute, a task has listened on none of its published ports, but on another port or on loopback.",
    find({ service, tasks }, { view, nowMs }) {
      const deaf = tasks.filter((task) => listensElsewhere(view, task) && nowMs - statusAtMs(task) > startGraceMs);
      const [message] = closedPortHints(view, service, deaf);
      if (message === undefined) return undefined;
      return {
        severity: "warning",
        message,
        remedies: ["correct the target port, or the address on which the program listens"],
        sinceMs: deaf.reduce((first, task) => Math.min(first, statusAtMs(task)), nowMs),
      };
    },
  },
  "admin-socket": {
    about: "Tasks mount the engine's or Skep's API socket, but the label `skep.socket` does not declare that access.",
    find({ service }, { view }) {
      const socket = adminSocketOf(view, service);
      if (socket === undefined || socket.IsIntended) return undefined;
      const { Tasks, TaskCount, Sources, Remedy } = socket;
      const who = `${listSome(Tasks, Tasks.length, TaskCount)} ${TaskCount === 1 ? "holds" : "hold"}`;
      return {
        severity: "warning",
        message: `${who} an admin socket through ${Sources.join(" and ")}.`,
        remedies: [Remedy],
        sinceMs: millis(service.meta?.updatedAt),
      };
    },
  },
  ...certificateKinds,
  ...serviceDataKinds,
  ...projectFileKinds,
  ...siteKinds,
  ...imageKinds,
} satisfies ProblemKinds<ServiceFacts>;

/** A stopped service needs no task, but its next start needs its data, its image and its certificates. */
export const stoppedServiceKinds: ProblemKinds<ServiceFacts> = {
  "tasks-not-stopping": serviceKinds["tasks-not-stopping"],
  ...certificateKinds,
  ...serviceDataKinds,
  ...imageKinds,
};

function isPausedByFailure(facts: ServiceFacts): boolean {
  const update = facts.service.updateStatus;
  const isPaused = update?.state === UpdateState.PAUSED || update?.state === UpdateState.ROLLBACK_PAUSED;
  // An update counts a task that exits with 0 as a failure, even if the service is meant to run once.
  return isPaused && !update.isPausedByUser && !update.canary && facts.convergence.Outcome !== "completed";
}

/** A task of an older spec fails for a cause of its own. */
function failuresOfPausedUpdate(facts: ServiceFacts): readonly ExplainedFailure[] {
  if (!isPausedByFailure(facts)) return [];
  const updated = new Set(facts.tasks.flatMap(({ id, revision }) => (revision === facts.service.revision ? id : [])));
  return facts.failures.filter(({ TaskID = "" }) => updated.has(TaskID));
}

/** Reports faults of health. The task with the oldest fault stands for all. `who`: `web.1 on h2 is` */
function healthFinding({ service, tasks }: ServiceFacts, { view }: SwarmFacts, fault: HealthFault) {
  const faulty = tasks.filter((task) => isActive(task) && isLive(task) && task.status?.container?.health === fault);
  const [first, ...others] = faulty.sort((a, b) => statusAtMs(a) - statusAtMs(b));
  if (first === undefined) return undefined;
  const verb = others.length === 0 ? "is" : `and ${others.length} more are`;
  return {
    first,
    who: `${slotName(view, service.name, first)} on ${hostname(view, first.nodeId)} ${verb}`,
    cause: first.status?.err.slice(healthPrefixes[fault].length),
    sinceMs: statusAtMs(first),
  };
}

function unpauseRemedy({ status, nodeId }: Task, { view }: SwarmFacts): string | undefined {
  if (status?.err !== pausedError) return undefined;
  return `'docker unpause ${status.container?.containerId.slice(0, 12)}' on ${hostname(view, nodeId)}`;
}

function severityOf({ running }: ServiceFacts): ProblemSeverity {
  return running === 0 ? "failure" : "warning";
}

/** `web: 1 of 3 tasks running, 2 waiting.` */
function countText(facts: ServiceFacts): string {
  const { service, spec, running, waiting, failures } = facts;
  const restarted = failures.filter(({ Recovered }) => Recovered).length;
  const others = Object.entries({
    waiting: waiting.length,
    failing: countFailing(failures, facts.failuresLeftOut),
    restarted,
    "on unresponsive nodes": facts.tasks.filter(isDeferred).length,
  });
  const tasks = isJob(spec)
    ? plural(running, "task")
    : `${running} of ${plural(replicasOf(spec) ?? facts.convergence.Total, "task")}`;
  return `${service.name}: ${tasks} running${others.map(([word, count]) => (count === 0 ? "" : `, ${count} ${word}`)).join("")}.`;
}

/** The newest task that exited with 0, while its service starts it again and again. */
function lastExit({ tasks, spec }: ServiceFacts, nowMs: number): Task | undefined {
  const exits = isJob(spec) ? [] : tasks.filter((task) => stateOf(task) === TaskState.COMPLETE);
  if (exits.length < 2) return undefined;
  const last = exits.reduce((a, b) => (statusAtMs(b) > statusAtMs(a) ? b : a));
  const isRetry = (task: Task): boolean =>
    isActive(task) &&
    task.revision === last.revision &&
    (task.restart?.backoffMs ?? 0) > 0 &&
    (stateOf(task) < TaskState.RUNNING || Math.abs(nowMs - statusAtMs(task)) < startGraceMs);
  return tasks.some(isRetry) ? last : undefined;
}

/** When the service, one of its tasks or the state of their nodes last changed. */
function changedAtMs({ service, tasks }: ServiceFacts, { view }: SwarmFacts): number {
  const nodeChange = ({ nodeId }: Task) => millis(view.table("node").get(nodeId)?.status?.since);
  return tasks.reduce(
    (most, task) => Math.max(most, statusAtMs(task), nodeChange(task)),
    millis(service.meta?.updatedAt),
  );
}

function failureText({ Task, State, Node, Error }: ExplainedFailure): string {
  return `${Task} ${State === "rejected" ? "was rejected" : State} on ${Node}: ${Error}.`;
}

function firstFailureMs({ failures }: ServiceFacts): number {
  return Math.min(...failures.map(({ At }) => Date.parse(At)));
}

function isAboutFailedRun({ Feature, Reason }: ExplainedNote): boolean {
  return Feature === "cron" && (Reason === "failed" || Reason === "timed-out");
}

function waitFinding(
  facts: ServiceFacts,
  swarm: SwarmFacts,
  isMeant: (task: Task) => boolean,
): ProblemReport | undefined {
  const { service, waiting } = facts;
  const waits = (activityOf(service).startsTasks ? waiting.filter(isMeant) : []).map((task) => ({
    task,
    ...waitCauseOf(swarm.view, task),
  }));
  if (waits.length === 0) return undefined;
  const { task, reason, sinceMs } = waits.reduce((a, b) => (b.sinceMs < a.sinceMs ? b : a));
  const who = waits.length === 1 ? "has been waiting" : `and ${waits.length - 1} more have been waiting`;
  return {
    severity: severityOf(facts),
    message: `${countText(facts)} ${slotName(swarm.view, service.name, task)} ${who}: ${reason}.`,
    ...helpFor(facts, swarm),
    sinceMs,
  };
}

function helpFor({ service }: ServiceFacts, { view, nowMs }: SwarmFacts): Pick<ProblemReport, "remedies" | "hints"> {
  return {
    remedies: [`'skep service explain ${service.name}' for details`],
    hints: () => explain(view, service.id, nowMs).WouldHelp,
  };
}

function failureRemedy(service: string, { GivenUp, Error, Node }: ExplainedFailure): string {
  if (GivenUp) return `'skep service update --force ${service}' to start it again`;
  if (isNodeNetworkError(Error)) return `'skep doctor' on ${Node} to check its network`;
  if (Error.endsWith(unhealthyError)) return `'skep service explain ${service}' to see the output of the health check`;
  return `'skep service logs ${service}' to find the cause`;
}
