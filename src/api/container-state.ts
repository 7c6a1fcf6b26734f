// Serves `docker start` and `docker stop` for a task's container by starting or stopping its service. If only the
// engine stopped the container, the swarm would replace it. And after `compose create`, the engine has no container to
// start.
//
// One of several replicas, or a container that is named by its ID, is *held* instead: its node keeps the task, and does
// not restart the container (container-hold.ts).

import { type Clock, sleep } from "../base/index.ts";
import { type Service, type Task, TaskState } from "../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../gen/skep/v1/specs.ts";
import { specOf, taskSpecOf, type View } from "../manager/control/index.ts";
import {
  isJob,
  isOnNode,
  isStopped,
  isWanted,
  keepsContainers,
  manualStopError,
  replicasOf,
  stackOf,
  stateOf,
} from "../model/index.ts";
import { heldActions } from "./container-hold.ts";
import type { NamedContainer } from "./container-names.ts";
import { type ApiRequest, type ApiResponse, bytesOf, done, errorResponse } from "./http.ts";

/** @limit Stacks: time that `docker start` and `docker stop` wait for a service's container */
const waitMaxMs = 10 * 60_000;
const pollMs = 100;

interface Modules {
  readonly view: View;
  readonly clock: Clock;
  /** Handles an ordinary request of the same caller, so roles and the audit trail apply. */
  readonly ask: (request: ApiRequest, path: string) => Promise<ApiResponse>;
  /** Passes the request to the engine. Undefined: the container is on another node. */
  readonly relay: ((request: ApiRequest) => Promise<ApiResponse>) | undefined;
}

/**
 * An ID names only that container, so its node holds it and the service is not stopped. It is then replaced once it is
 * removed, and automatic deploys go on. Undefined: the request needs no manager.
 */
export function stateHandler(action: string, { task, serviceId = "", isById }: NamedContainer, modules: Modules) {
  const holds = action === "stop" && isById && task && canHold(modules.view, task);
  const forService = holds ? undefined : serviceHandler(action, serviceId, modules);
  return forService ?? (task && replicaHandler(action, task, modules));
}

/** Only the replicas of a Compose project keep their containers, and jobs do not. A wanted task is not told to stop. */
function canHold(view: View, task: Task): boolean {
  const hasProcess = stateOf(task) === TaskState.RUNNING || stateOf(task) === TaskState.STARTING;
  return hasProcess && isWanted(task) && keepsContainers(taskSpecOf(view, task));
}

/** Undefined: the request concerns only the container, as for one of several replicas. */
function serviceHandler(action: string, serviceId: string, { view, clock, ask }: Modules) {
  const service = view.table("service").get(serviceId);
  if (service === undefined) return undefined;
  const spec = specOf(view, service);
  const tasks = () => [...view.table("task").by("service", serviceId)];
  const change = serviceChangeFor(action, service, spec, tasks());
  if (!stackOf(spec) || change === undefined) return undefined;
  const earlier = new Set(tasks().map(({ id }) => id));
  const outcome = (): ApiResponse | undefined => {
    if (change === "stop") return tasks().some(isOnNode) ? undefined : done(204);
    if (isJob(spec) || replicasOf(spec) === 0) return done(204);
    return startOutcome(tasks().filter(({ id }) => !earlier.has(id)));
  };
  return async (request: ApiRequest): Promise<ApiResponse> => {
    const body = bytesOf(JSON.stringify({ Services: [service.name] }));
    const headers = { ...request.headers, "content-type": "application/json" };
    const sent =
      change === "rerun"
        ? await ask({ ...request, query: "inPlace=1", headers, body }, `/skep/v1/services/${serviceId}/restart`)
        : await ask({ ...request, headers, body }, `/skep/v1/stacks/${stackOf(spec)}/${change}`);
    if (sent.status !== 200) return sent;
    return (await waitFor(outcome, request, clock)) ?? timedOut(action, service.name);
  };
}

/** What Docker's action on a container means for its service. A rerun starts a container that has exited by itself. */
function serviceChangeFor(action: string, service: Service, spec: ServiceSpec, tasks: readonly Task[]) {
  if (action === "stop") return !isJob(spec) && replicasOf(spec) === 1 ? "stop" : undefined;
  if (action !== "start" && action !== "restart") return undefined;
  if (isStopped(service)) return "start";
  return hasFinished(spec, tasks) ? "rerun" : undefined;
}

/** Stops, starts or restarts one replica on another node, which holds its task meanwhile. */
function replicaHandler(action: string, task: Task, { view, clock, ask, relay }: Modules) {
  const spec = taskSpecOf(view, task);
  // The engine of this node handles its own containers.
  if (relay || !heldActions.includes(action)) return undefined;
  if (!keepsContainers(spec) || !isWanted(task)) return undefined;
  if (action === "start" && !isHeld(task)) return undefined;
  const change = async (step: "stop" | "start", request: ApiRequest): Promise<ApiResponse> => {
    const query = `action=${step}&task=${task.id}&${request.query}`;
    const sent = await ask({ ...request, query }, `/skep/v1/services/${task.serviceId}/signal`);
    if (sent.status !== 200) return sent;
    const outcome = (): ApiResponse | undefined => {
      const current = view.table("task").get(task.id);
      if (!current || !isWanted(current)) return errorResponse(409, `the container's task ended during the ${step}`);
      return isHeld(current) === (step === "stop") ? done(204) : undefined;
    };
    return (await waitFor(outcome, request, clock)) ?? timedOut(step, spec.annotations?.name ?? "");
  };
  return async (request: ApiRequest): Promise<ApiResponse> => {
    if (action !== "restart") return change(action === "start" ? "start" : "stop", request);
    // A client that gives up must not leave the container stopped.
    const lasting = { ...request, closed: () => new AbortController().signal };
    const stopped = await change("stop", lasting);
    return stopped.status === 204 ? change("start", lasting) : stopped;
  };
}

const isHeld = ({ status }: Task): boolean => status?.err === manualStopError;

async function waitFor(outcome: () => ApiResponse | undefined, request: ApiRequest, clock: Clock) {
  const endMs = clock.monotonic() + waitMaxMs;
  while (!outcome() && clock.monotonic() < endMs && !request.closed().aborted) await sleep(clock, pollMs);
  return outcome();
}

function timedOut(action: string, service: string): ApiResponse {
  return errorResponse(500, `the ${action} timed out: see 'skep service explain ${service}'`);
}

function hasFinished(spec: ServiceSpec, tasks: readonly Task[]): boolean {
  return keepsContainers(spec) && replicasOf(spec) === 1 && tasks.length > 0 && !tasks.some(isWanted);
}

/** As in Docker, a container that has started may be unhealthy, or have exited. */
function startOutcome(tasks: readonly Task[]): ApiResponse | undefined {
  const rejected = tasks.find((task) => stateOf(task) === TaskState.REJECTED);
  if (rejected) return errorResponse(500, rejected.status?.err ?? "");
  // The states after RUNNING are those of ended tasks. A container with a pid may still await its health check.
  const hasStarted = tasks.some((task) => stateOf(task) >= TaskState.RUNNING || task.status?.container?.pid);
  return hasStarted ? done(204) : undefined;
}
