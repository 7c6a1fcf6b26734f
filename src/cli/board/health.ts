// Colours the rows of a board, and says why a row is not as asked. The leader judges each row.
// Only the rows of an earlier release have no `Severity`, and are judged here. @compat 0.3

import type { NodeOverview, ProblemObject, ServiceOverview, TaskOverview, VolumeOverview } from "../../docker/index.js";
import { plain } from "../colour.js";
import {
  failureLine,
  headline,
  noteLine,
  shortageLine,
  updateLines,
  waitLines,
} from "../commands/service/explain-text.js";
import { type Health, severityHealth, type Tables } from "./board.js";
import { hasEnded, isDesired } from "./select.js";
import { volumeHealth, volumeState } from "./volumes.js";

/** A node that has been joining for longer gets a warning. */
const joinWaitMs = 60_000;

export function nodeHealth(node: NodeOverview, nowMs: number): Health {
  const { State, Manager, Availability, Message, Since, NetworkWarnings } = node;
  if (node.Severity !== undefined)
    return severityHealth(node) ?? (State !== "ready" ? "busy" : Availability === "active" ? "ok" : "idle");
  // A node is unknown from its join until its first session.
  if (State === "unknown" && nowMs - Since <= joinWaitMs) return "busy";
  if (State === "down") return "failed";
  if (State !== "ready" || Manager === "unreachable" || Message !== "" || NetworkWarnings) return "warning";
  return Availability === "active" ? "ok" : "idle";
}

export function taskHealth({ nodes }: Tables, task: TaskOverview): Health {
  if (task.State === "failed" || task.State === "rejected") return "failed";
  if (hasEnded(task)) return "idle";
  if (nodes.get(task.NodeID)?.State === "down") return "failed";
  if (!isDesired(task)) return "idle";
  if (task.State === "running") return task.Health ? "warning" : "ok";
  return task.Error === undefined ? "busy" : "warning";
}

/** The state of a task that is wanted. */
export function liveState({ State, Health }: TaskOverview): string {
  return Health === "unhealthy" ? Health : State;
}

export function serviceHealth(service: ServiceOverview): Health {
  if (service.Severity === undefined) return explainedHealth(service);
  return severityHealth(service) ?? progressHealth(service);
}

/** For a service without a problem. */
function progressHealth({ Explanation: { Verdict, Running, Desired, Waits, Update, Job } }: ServiceOverview): Health {
  if (Verdict?.Reason === "held" || (Verdict?.Reason === "tasks-missing" && Desired === 0)) return "idle";
  const isRolling = Update?.State === "updating" || Update?.State === "rollback_started";
  const isChanging = Verdict?.State === "waiting" || (Verdict?.State === "progressing" && !Job);
  return isRolling || isChanging || Waits.length > 0 ? "busy" : Running === 0 ? "idle" : "ok";
}

/** Judges a service by its explanation. A recent failure is a warning even after the service has converged again. */
function explainedHealth({ Explanation }: ServiceOverview): Health {
  const { Verdict, Running, Desired, Waits, Failures, Update, Job, Notes = [] } = Explanation;
  const problem = Running === 0 ? "failed" : "warning";
  const healthy = Notes.some(({ Kind }) => Kind === "warning") ? "warning" : Running === 0 ? "idle" : "ok";
  if (Failures.length > 0 || Explanation.Move?.Conflicts.length) return problem;
  if (Verdict?.Reason === "held") return "idle";
  // Without a verdict, all that the leader reports is a warning.
  if (Verdict === undefined) return Waits.length > 0 || Update || (!Job && Running < Desired) ? "warning" : healthy;
  const { State, Reason } = Verdict;
  if (Reason === "tasks-missing" && Desired === 0) return "idle";
  if (State === "stalled" || State === "failed" || Reason === "unschedulable" || Reason === "data-unavailable")
    return problem;
  if (State === "waiting" || Waits.length > 0 || Update?.State === "updating" || Update?.State === "rollback_started")
    return "busy";
  return State === "progressing" && !Job ? "warning" : healthy;
}

/** The card of an object that is not as asked. */
export interface Problem {
  readonly kind: ProblemObject["Type"];
  readonly id: string;
  readonly health: Health;
  /** `web: 2 of 3 tasks running, 1 waiting.` */
  readonly title: string;
  /** Whole sentences, the most important first. */
  readonly reasons: readonly string[];
  readonly wouldHelp: readonly string[];
}

export function nodeProblem(node: NodeOverview, nowMs: number): Problem {
  const { ID, Name, State, Message, Manager, Role } = node;
  const removal = `${Role === "manager" ? `'skep node demote ${Name}' and ` : ""}'skep node rm ${Name}'`;
  return {
    kind: "node",
    id: ID,
    health: nodeHealth(node, nowMs),
    title: State === "ready" ? `${Name} works only in part.` : `${Name} is ${State}.`,
    reasons: [
      ...(Message === "" ? [] : [`Status: ${Message}.`]),
      ...(node.NetworkWarnings ?? []).map((warning) => `Network: ${warning}.`),
      ...(Manager === "unreachable" ? ["The other managers cannot reach this manager."] : []),
    ],
    wouldHelp: [`'skep system status' on ${Name}`, ...(State === "down" ? [`${removal} if it is gone for good`] : [])],
  };
}

export function serviceProblem(service: ServiceOverview, nowMs: number): Problem {
  const { Update, Waits, Failures, Lacking, WouldHelp, Notes = [] } = service.Explanation;
  const isRolling = Update !== undefined && Update.State !== "rollback_completed";
  return {
    kind: "service",
    id: service.ID,
    health: serviceHealth(service),
    title: headline(service.Explanation),
    reasons: [
      ...(isRolling ? [updateLines(Update).join("").replace("  Next", " Next")] : []),
      ...Failures.map((failure) => failureLine(failure, service.Explanation, nowMs)),
      ...Waits.flatMap((wait) => waitLines(wait, nowMs, plain).slice(0, 1)),
      ...Lacking.map(shortageLine),
      ...Notes.filter(({ Kind }) => Kind === "warning").map((note) => noteLine(note, nowMs)),
    ],
    wouldHelp: WouldHelp,
  };
}

export function volumeProblem(volume: VolumeOverview): Problem {
  const { ID, Name, Problems } = volume;
  return {
    kind: "volume",
    id: ID,
    health: volumeHealth(volume),
    title: `${Name}: ${volume.State === "warning" ? "a task may lack its data" : volumeState(volume)}.`,
    reasons: Problems.map(({ Message }) => Message),
    wouldHelp: [...new Set(Problems.flatMap(({ WouldHelp }) => WouldHelp))],
  };
}
