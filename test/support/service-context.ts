// A service's context for the orchestrator's pure decisions, built from values.

import { wallTime } from "../../src/base/index.ts";
import type { Node, Service, Task, UpdateStatus } from "../../src/gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../src/gen/skep/v1/specs.ts";
import type { Action, Step } from "../../src/manager/orchestrator/action.ts";
import type { ServiceContext } from "../../src/manager/orchestrator/service-context.ts";
import { evaluateReadiness, placementConstraints, satisfiesAll } from "../../src/model/index.ts";
import { aService, type ServiceOptions, stateName } from "./memory.ts";

/** When the tests take place, in milliseconds. */
export const nowMs = 1_000_000;

export interface ContextOptions extends ServiceOptions {
  readonly nodes?: readonly Node[];
  /** Specs of older revisions, by number. */
  readonly older?: Readonly<Record<number, ServiceSpec>>;
  readonly updateStatus?: UpdateStatus;
  readonly previousRevision?: number;
  readonly atMs?: number;
  /** How long the orchestrator has already waited for stopping tasks. */
  readonly stopWaitedMs?: number;
}

export function aServiceContext(options: ContextOptions = {}): ServiceContext {
  const { service, spec } = aService({ id: "service", ...options });
  const nodes = new Map((options.nodes ?? []).map((node) => [node.id, node]));
  const atMs = options.atMs ?? nowMs;
  const extra: Partial<Service> = {
    ...(options.updateStatus ? { updateStatus: options.updateStatus } : {}),
    ...(options.previousRevision === undefined ? {} : { previousRevision: options.previousRevision }),
  };
  let ids = 0;
  return {
    service: { ...service, ...extra },
    spec,
    nowMs: atMs,
    isLastGood: (task) => task.revision === service.lastGoodRevision,
    canRun: () => true,
    rollbackBlocker: () => undefined,
    isDown: () => false,
    readiness: (task, isSiteDown = false) => evaluateReadiness(task, { spec, provenPorts: [], isSiteDown }),
    dataZones: () => new Set(),
    losesVisitor: () => false,
    needsRoomOf: () => false,
    now: wallTime(atMs),
    network: () => undefined,
    waitsForPull: () => false,
    waitsForDisk: () => false,
    pullState: () => ({ kind: "done" }),
    isDryRun: false,
    hasSingleWriter: () => false,
    runsOtherSlots: () => true,
    keptSlot: () => undefined,
    specOfTask: (task) => options.older?.[task.revision] ?? spec,
    node: (id) => nodes.get(id),
    nodes: () => nodes.values(),
    fits: (node) => satisfiesAll(node, placementConstraints(spec)),
    volumesLeftBehind: () => [],
    volumesToMove: () => [],
    awaitsCopy: () => false,
    switchingVolume: () => undefined,
    ageMs: (_, sinceMs) => Math.max(0, atMs - sinceMs),
    waitLeftMs: (_, maxMs) => Math.max(0, maxMs - (options.stopWaitedMs ?? 0)),
    newId: () => `new-${++ids}`,
  };
}

/** Describes steps in readable lines, one for each step. The actions of a step are joined by " + ". */
export function lines(steps: Iterable<Step>): readonly string[] {
  return [...steps].map((step) => step.map(line).join(" + "));
}

function line(action: Action): string {
  switch (action.kind) {
    case "create":
      return `create ${action.task.slot || action.task.nodeId} ${stateName(action.task.desiredState)} r${action.task.revision}`;
    case "desire":
      return `${action.taskId} ${stateName(action.desired)}`;
    case "outage":
      return `${action.taskId} ${action.outage.endedAt ? "is back" : "is stranded"}`;
    case "reject":
      return `reject ${action.taskId}`;
    case "record":
      return `record ${action.taskId}`;
    case "delete":
      return `delete ${action.taskId}`;
    case "countFailure":
      return "count failure";
    case "updateStatus":
    case "rollback":
      return `${action.kind} ${action.status.message} ${action.status.done}/${action.status.total}`;
    case "replicas":
    case "lastGood":
    case "promote":
    case "promoteTask":
    case "rebalancing":
    case "canaryNote":
      return action.kind;
    default:
      return action satisfies never;
  }
}

/** The tasks a decision creates. */
export function created(steps: Iterable<Step>): readonly Task[] {
  return [...steps].flat().flatMap((action) => (action.kind === "create" ? [action.task] : []));
}
