// Creates a service that migrates from Docker's swarm. It is *staged*: its tasks are prepared, but do not start. It
// keeps what no spec contains: each slot's node (its *home*), the ports that Docker assigned, and whether it has
// finished.

import { invariant, SwarmError, type WallTime } from "../../base/index.ts";
import { ImportedPorts, type Service, type SlotHome, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import { NodeAvailability, type PortConfig, type ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { findNode } from "../../manager/control/requests/find.ts";
import { createService } from "../../manager/control/services/services.ts";
import {
  checkPortConflicts,
  ingressPortsOf,
  isGlobal,
  isJob,
  localDataOf,
  managerStatus,
  mayRestart,
  newTask,
  placementConstraints,
  portKey,
  replicasOf,
  satisfiesAll,
  serviceRestartPolicy,
} from "../../model/index.ts";
import { portHolders, type Transaction, type View } from "../../store/index.ts";

/**
 * One transaction writes the tasks of a finished service.
 * @limit Migration: completions of a finished job that migrates
 */
const finishedTasksMax = 1_500;

export interface ImportRequest {
  readonly spec: ServiceSpec;
  readonly isExclusive: boolean;
  /** Slots as Docker numbers them, and nodes by id or hostname. */
  readonly homes: readonly SlotHome[];
  /** The ports that Docker has published. */
  readonly ports: readonly PortConfig[];
  readonly isFinished: boolean;
}

interface Inputs {
  readonly now: WallTime;
  readonly newId: () => string;
}

export function importService(tx: Transaction, id: string, request: ImportRequest, inputs: Inputs): void {
  const { spec, isExclusive } = request;
  if (!spec.annotations?.name) throw invalid("Spec.Name is required");
  const homes = homesOf(tx, request);
  const ports = assignedPorts(request);
  createService(tx, id, spec, inputs.now, { running: spec });
  checkPortConflicts(ports, portHolders(tx, id, ports));
  const service = tx.table("service").get(id);
  invariant(service !== undefined, "a service exists after it was created", { id });
  tx.put("service", {
    ...service,
    imported: { isHeld: true, ports: ImportedPorts.HELD, isExclusive, homes },
    // The allocator keeps the numbers that a service has.
    ...(ports.length > 0 && { endpoint: { spec: undefined, ports, virtualIps: [] } }),
  });
  for (const home of homes) dropOutdatedVolumes(tx, service, spec, home);
  if (request.isFinished) for (const task of completedTasks(tx, id, spec, inputs)) tx.put("task", task);
}

/** Checks the homes of the slots. A global service needs none. Rows number the slots of a job from 1. */
function homesOf(view: View, { spec, homes }: ImportRequest): readonly SlotHome[] {
  if (isGlobal(spec)) return [];
  const given = homes.map(({ slot, nodeId }) => {
    if (slot === 0 && !isJob(spec)) throw invalid("Homes: the slots of a replicated service begin with 1");
    if (nodeId === "") throw invalid(`Homes: slot ${slot} needs a NodeID`);
    return { slot: isJob(spec) ? slot + 1 : slot, nodeId: findNode(view, nodeId).id };
  });
  if (new Set(given.map(({ slot }) => slot)).size < given.length) throw invalid("Homes: a slot is listed twice");
  return given.sort((a, b) => a.slot - b.slot);
}

/** The ingress ports whose numbers Docker has chosen. */
function assignedPorts({ spec, ports }: ImportRequest): readonly PortConfig[] {
  const asked = ingressPortsOf(spec);
  const named = new Set(asked.map(portKey));
  // Each port that the spec leaves unnumbered takes the number that Docker gave the same target, protocol and mode.
  const spare = ports.filter((port) => port.publishedPort > 0 && !named.has(portKey(port)));
  return asked.flatMap((port) => {
    const at = spare.findIndex(
      ({ protocol, targetPort, publishMode }) =>
        protocol === port.protocol && targetPort === port.targetPort && publishMode === port.publishMode,
    );
    if (port.publishedPort > 0 || at < 0) return [];
    return spare.splice(at, 1).map(({ publishedPort }) => ({ ...port, publishedPort }));
  });
}

/**
 * Forgets on which node an earlier import found the slot's volume, if Docker has run the slot elsewhere since. The
 * scheduler then records the new node.
 */
function dropOutdatedVolumes(tx: Transaction, service: Service, spec: ServiceSpec, { slot, nodeId }: SlotHome): void {
  for (const { id, isOnlyCopy } of localDataOf(spec, service.id, slot)) {
    const row = tx.table("volume").get(id);
    if (isOnlyCopy && row?.service === service.name && row.home !== nodeId && !row.move) tx.delete("volume", id);
  }
}

/** The orchestrator and all counts then treat the service like a service that has finished in this swarm. */
function completedTasks(view: View, serviceId: string, spec: ServiceSpec, { now, newId }: Inputs): readonly Task[] {
  const tasks = slotsOf(view, spec).map((place) => {
    const kind = isJob(spec) ? { jobIteration: 0, desired: TaskState.COMPLETE } : { desired: TaskState.SHUTDOWN };
    const task = newTask({ id: newId(), serviceId, revision: 1, now, ...place, ...kind });
    const status = managerStatus(task, now, { state: TaskState.COMPLETE, message: "finished in Docker's swarm" });
    return { ...task, status };
  });
  if (!isJob(spec) && tasks.some((task) => mayRestart(serviceRestartPolicy(spec), task)))
    throw invalid("Finished: the service's restart policy starts a completed task again");
  return tasks;
}

function slotsOf(view: View, spec: ServiceSpec): readonly SlotHome[] {
  const constraints = placementConstraints(spec);
  const nodes = [...(isGlobal(spec) ? view.table("node").all() : [])].filter(
    (node) => node.spec?.availability !== NodeAvailability.DRAIN && satisfiesAll(node, constraints),
  );
  const slots = spec.mode?.$case === "replicatedJob" ? spec.mode.value.totalCompletions : (replicasOf(spec) ?? 1);
  const length = isGlobal(spec) ? nodes.length : slots;
  if (length > finishedTasksMax) throw invalid(`Finished: at most ${finishedTasksMax} tasks, not ${length}`);
  return Array.from({ length }, (_, at) => ({ slot: isGlobal(spec) ? 0 : at + 1, nodeId: nodes[at]?.id ?? "" }));
}

function invalid(message: string): SwarmError {
  return new SwarmError("InvalidArgument", message);
}
