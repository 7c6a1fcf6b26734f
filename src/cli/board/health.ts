// Colours the rows of a board, and says why a row is not as asked.

import { plural } from "../../base/index.js";
import type { NodeOverview, ServiceOverview, TaskOverview, VolumeOverview } from "../../docker/index.js";
import { plain } from "../colour.js";
import {
  failureLine,
  headline,
  noteLine,
  shortageLine,
  updateLines,
  waitLines,
} from "../commands/service/explain-text.js";
import type { Board, Health, Tables } from "./board.js";
import { byName, hasEnded, isDesired } from "./select.js";
import { volumeHealth, volumeState } from "./volumes.js";

/** A node that has been joining for longer gets a warning. */
const joinWaitMs = 60_000;

export function nodeHealth(node: NodeOverview, nowMs: number): Health {
  const { State, Manager, Availability, Message, Since, NetworkWarnings } = node;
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
  if (task.State === "running") return "ok";
  return task.Error === undefined ? "busy" : "warning";
}

/** The colour of the leader's verdict. A recent failure is a warning even after the service has converged again. */
export function serviceHealth({ Explanation }: ServiceOverview): Health {
  const { Verdict, Running, Desired, Waits, Failures, Update, Job, Notes = [] } = Explanation;
  const problem = Running === 0 ? "failed" : "warning";
  const healthy = Notes.some(({ Kind }) => Kind === "warning") ? "warning" : Running === 0 ? "idle" : "ok";
  if (Failures.length > 0 || Explanation.Move?.Conflicts.length) return problem;
  if (Verdict?.Reason === "held") return "idle";
  // A leader of an older release gives no verdict, so all that it reports is a warning.
  if (Verdict === undefined) return Waits.length > 0 || Update || (!Job && Running < Desired) ? "warning" : healthy;
  const { State, Reason } = Verdict;
  if (Reason === "tasks-missing" && Desired === 0) return "idle";
  if (State === "stalled" || State === "failed" || Reason === "unschedulable" || Reason === "data-unavailable")
    return problem;
  if (State === "waiting" || Waits.length > 0 || Update?.State === "updating" || Update?.State === "rollback_started")
    return "busy";
  return State === "progressing" && !Job ? "warning" : healthy;
}

/** A node, service or volume that is not as asked. */
export interface Problem {
  readonly kind: "node" | "service" | "volume";
  readonly id: string;
  readonly health: Health;
  /** `web: 2 of 3 tasks running, 1 waiting.` */
  readonly title: string;
  /** Whole sentences, the most important first. */
  readonly reasons: readonly string[];
  readonly wouldHelp: readonly string[];
}

/** The worst problems come first. Services that only start or roll out come last, as `busy`. A joining node is no problem. */
export function listProblems({ nodes, services, volumes, atMs }: Board): readonly Problem[] {
  const isProblem = (health: Health): boolean => health !== "ok" && health !== "idle";
  const all = [
    ...byName([...nodes.values()].filter((node) => ["failed", "warning"].includes(nodeHealth(node, atMs)))).map(
      (node) => nodeProblem(node, atMs),
    ),
    ...byName([...services.values()].filter((service) => isProblem(serviceHealth(service)))).map((service) =>
      serviceProblem(service, atMs),
    ),
    ...byName([...volumes.values()].filter((volume) => isProblem(volumeHealth(volume)))).map(volumeProblem),
  ];
  return ["failed", "warning", "busy"].flatMap((wanted) => all.filter(({ health }) => health === wanted));
}

/** `2 services`, or `1 service and 1 volume`. */
export function changingText(problems: readonly Problem[]): string {
  const countOf = (wanted: string): number => problems.filter(({ kind }) => kind === wanted).length;
  return ["service", "volume"]
    .flatMap((kind) => (countOf(kind) === 0 ? [] : plural(countOf(kind), kind)))
    .join(" and ");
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
