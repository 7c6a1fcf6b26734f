// Colours the rows of a dashboard, and says why a row differs from its desired state. The leader evaluates each row.

import type { NodeOverview, ProblemObject, ServiceOverview, TaskOverview, VolumeOverview } from "../../docker/index.ts";
import { plain } from "../colour.ts";
import { failureLine, headline, noteLine, shortageLine, updateLines, waitLines } from "../explain/explain-text.ts";
import { type Health, severityHealth, type Tables } from "./board.ts";
import { hasEnded, isDesired } from "./select.ts";
import { volumeHealth, volumeState } from "./volumes.ts";

export function nodeHealth(node: NodeOverview): Health {
  return severityHealth(node) ?? availabilityHealth(node);
}

/** For a node without a problem. */
function availabilityHealth({ State, Availability }: NodeOverview): Health {
  if (State !== "ready") return "busy";
  return Availability === "active" ? "ok" : "idle";
}

export function taskHealth({ nodes }: Tables, task: TaskOverview): Health {
  if (task.State === "failed" || task.State === "rejected") return "failed";
  if (hasEnded(task)) return "idle";
  if (nodes.get(task.NodeID)?.State === "down") return "failed";
  if (!isDesired(task)) return "idle";
  // `Health` is set only if the task is unhealthy, or its probes cannot run.
  if (task.State === "running") return task.Health ? "warning" : "ok";
  return task.Error === undefined ? "busy" : "warning";
}

/** The state of a task that is wanted. */
export function liveState({ State, Health }: TaskOverview): string {
  return Health === "unhealthy" ? Health : State;
}

export function serviceHealth(service: ServiceOverview): Health {
  return severityHealth(service) ?? progressHealth(service);
}

/** For a service without a problem. */
function progressHealth({ Explanation: { Verdict, Running, Desired, Waits, Update, Job } }: ServiceOverview): Health {
  const wantsNoTasks = Verdict?.Reason === "tasks-missing" && Desired === 0;
  // "held": the service is prepared, but not started yet.
  if (Verdict?.Reason === "held" || wantsNoTasks) return "idle";
  const isRolling = Update?.State === "updating" || Update?.State === "rollback_started";
  const isChanging = Verdict?.State === "waiting" || (Verdict?.State === "progressing" && !Job);
  if (isRolling || isChanging || Waits.length > 0) return "busy";
  return Running === 0 ? "idle" : "ok";
}

/** The card of an object that differs from its desired state. */
export interface Problem {
  readonly kind: ProblemObject["Type"];
  readonly id: string;
  readonly health: Health;
  /** The leader's kind of problem, such as `tasks-failing`. Absent: the leader does not list it. */
  readonly code?: string;
  /** `web: 2 of 3 tasks running, 1 waiting.` */
  readonly title: string;
  /** Whole sentences, the most important first. */
  readonly reasons: readonly string[];
  readonly wouldHelp: readonly string[];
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
    title: `${Name}: ${volume.State === "warning" ? "a task may be missing its data" : volumeState(volume)}.`,
    reasons: Problems.map(({ Message }) => Message),
    wouldHelp: [...new Set(Problems.flatMap(({ WouldHelp }) => WouldHelp))],
  };
}
