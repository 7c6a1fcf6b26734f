// The rebalancer's writes, which touch no task. Each is decided again inside its transaction, and commits together with its note.

import { plural } from "../../base/index.ts";
import { type Rebalance, type RequestedStep, type Service } from "../../gen/skep/v1/objects.ts";
import { type Note, withNote, withoutNote } from "../../model/index.ts";
import type { RebalanceStep } from "../../scheduler/index.ts";
import { nodeNameById, type Transaction, type View } from "../../store/index.ts";
import { type Outcome, outcomeOf, type StepAges } from "./step.ts";
import { blockerOf, replaceableTasks } from "./subjects.ts";

const feature = "rebalance";
/** The most nodes that a service remembers as failed targets. */
const failedNodesMax = 32;

const idle: Rebalance = {
  isRequested: false,
  moved: 0,
  error: "",
  move: undefined,
  failedNodeIds: [],
  failedRevision: 0,
};

/** Asks the orchestrator for the new task. False: the service has changed since the step was chosen. */
export function begin(tx: Transaction, chosen: RebalanceStep, revision: number, nowMs: number): boolean {
  const service = tx.table("service").get(chosen.subject.group.serviceId);
  if (service?.revision !== revision || service.rebalance?.move || blockerOf(tx, service)) return false;
  const old = replaceableTasks(tx, service).find((task) => task.id === chosen.taskId);
  if (old === undefined) return false;
  const { slot, nodeId: fromNodeId } = old;
  const step = { taskId: "", slot, revision, fromNodeId, toNodeId: chosen.to.id };
  const message = `Moving ${stepText(tx, service, step)}, ${causeTexts[chosen.cause]}.`;
  put(tx, service, { move: step }, { kind: "action", reason: "moving", message }, nowMs);
  return true;
}

const causeTexts: Readonly<Record<RebalanceStep["cause"], string>> = {
  affinity: "to satisfy its affinity rule",
  zone: "to be near the data of its stack",
  spread: "to spread the service",
  load: "because that node has fewer tasks",
};

/** Ends the service's step if it is over, and returns its outcome. */
export function advance(tx: Transaction, id: string, ages: StepAges, nowMs: number): Outcome["kind"] {
  const service = tx.table("service").get(id);
  const state = service?.rebalance;
  if (service === undefined || state?.move === undefined) return "wait";
  const outcome = outcomeOf(tx, service, state.move, ages);
  const what = stepText(tx, service, state.move);
  if (outcome.kind === "done") {
    const note = { kind: "action", reason: "moved", message: `Moved ${what}.` } as const;
    put(tx, service, { move: undefined, moved: state.moved + 1 }, note, nowMs);
  } else if (outcome.kind !== "wait") {
    const isFailure = outcome.kind === "failed";
    const verb = isFailure ? "Could not move" : "Stopped moving";
    const message = `${verb} ${what}: ${outcome.why}.${outcome.keepsOld ? " The old task keeps running." : ""}`;
    const failedNodeIds = [...failedNodesOf(service), state.move.toNodeId].slice(-failedNodesMax);
    const change = {
      move: undefined,
      // `isRequested`: a user has asked for this rebalance. That request ends with the first step that does not
      // succeed.
      ...(state.isRequested && { isRequested: false, error: message }),
      ...(isFailure && { failedNodeIds, failedRevision: service.revision }),
    };
    // The user of a request gets the error from the command.
    const kind = isFailure && !state.isRequested ? "warning" : "action";
    put(tx, service, change, { kind, reason: `move-${outcome.kind}`, message }, nowMs);
  }
  return outcome.kind;
}

/** Ends a request that has no further step. */
export function endRequest(tx: Transaction, id: string, nowMs: number): void {
  const service = tx.table("service").get(id);
  if (!service?.rebalance?.isRequested || service.rebalance.move) return;
  const blocker = blockerOf(tx, service);
  const steps = plural(service.rebalance.moved, "move");
  const message = blocker ? `Stopped after ${steps}, because ${blocker.text}.` : `Balanced after ${steps}.`;
  const note = { kind: "action", reason: blocker ? "stopped" : "balanced", message } as const;
  put(tx, service, { isRequested: false, error: blocker ? message : "" }, note, nowMs);
}

/**
 * Sets the service's note that the rebalancer waits for a node, or clears it if `message` is undefined. The warning
 * about a failed move is not replaced while the service has the spec with which that move failed.
 */
export function withWait(service: Service, message: string | undefined, nowMs: number): Service {
  const isWarned = service.notes.some((note) => note.feature === feature && note.kind === "warning");
  if (isWarned && failedNodesOf(service).length > 0) return service;
  if (message === undefined) return withoutNote(service, feature);
  return withNote(service, { feature, kind: "waiting", reason: "node-not-steady", message }, nowMs);
}

export function withoutFailures(service: Service): Service {
  return { ...withoutNote(service, feature), rebalance: { ...idle, ...service.rebalance, failedNodeIds: [] } };
}

/** The targets on which a step of the current spec has failed. */
export function failedNodesOf({ rebalance, revision }: Service): readonly string[] {
  return rebalance?.failedRevision === revision ? rebalance.failedNodeIds : [];
}

function put(
  tx: Transaction,
  service: Service,
  change: Partial<Rebalance>,
  note: Omit<Note, "feature">,
  nowMs: number,
): void {
  const rebalance = { ...idle, ...service.rebalance, ...change };
  tx.put("service", withNote({ ...service, rebalance }, { ...note, feature }, nowMs));
}

function stepText(view: View, { name }: Service, { slot, fromNodeId, toNodeId }: RequestedStep): string {
  return `${name}.${slot} from ${nodeNameById(view, fromNodeId)} to ${nodeNameById(view, toNodeId)}`;
}
