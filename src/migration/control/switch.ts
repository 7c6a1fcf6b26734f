// Starts and stops the services that were imported from Docker's swarm, and switches their ports. A *staged* service
// (`isHeld`) has its containers created, but does not start them.
//
// `service.imported` is outside the spec, so no deploy changes it. The tasks of a staged service have the desired state
// READY. With the ports in the state `rules`, a node has the DNAT rule, which comes before Docker's rule, and leaves
// the socket to Docker.

import { SwarmError } from "../../base/index.ts";
import {
  ImportedPorts,
  type ImportedService,
  type Service,
  type SlotHome,
  type Task,
  TaskState,
} from "../../gen/skep/v1/objects.ts";
import { findService } from "../../manager/control/requests/find.ts";
import { createdAtMs, isOnNode, isTerminal, isWanted, stateOf } from "../../model/index.ts";
import { deleteTask, slotKeyOf, type Transaction } from "../../store/index.ts";

/** Further tasks keep their restart delay, so that the switch fits into one entry of the store. */
const retriedTasksMax = 500;

export interface SwitchRequest {
  /** Id, name or id prefix. */
  readonly service: string;
  readonly isStaged: boolean | undefined;
  readonly ports: ImportedPorts | undefined;
  readonly retries: boolean;
  /**
   * Whether the service must never run in both swarms. Giving it makes an ordinary service an imported one again, as
   * when a finished migration is reopened.
   */
  readonly isExclusive?: boolean | undefined;
}

export function switchServices(tx: Transaction, requests: readonly SwitchRequest[]): void {
  let budget = retriedTasksMax;
  for (const request of requests) {
    const service = findService(tx, request.service);
    const before = importedOf(service, request);
    const { isStaged = before.isHeld, ports = before.ports } = request;
    const tasks = [...tx.table("task").by("service", service.id)];
    // A service that is staged again remembers the node on which each slot runs at this moment (its *home*).
    const homes = isStaged && !before.isHeld ? presentHomes(before.homes, tasks) : before.homes;
    // This write also makes the orchestrator look at all slots.
    tx.put("service", { ...service, imported: { ...before, isHeld: isStaged, ports, homes } });
    // Failed tasks are retried at once on request, and whenever the service is told to start.
    if (!request.retries && request.isStaged !== false) continue;
    for (const slot of Map.groupBy(tasks, slotKeyOf).values()) if (budget > 0) budget -= retry(tx, slot);
  }
}

function importedOf({ name, imported }: Service, { isExclusive }: SwitchRequest): ImportedService {
  if (imported) return { ...imported, isExclusive: isExclusive ?? imported.isExclusive };
  if (isExclusive !== undefined) return { isHeld: false, ports: ImportedPorts.OPEN, isExclusive, homes: [] };
  throw new SwarmError("FailedPrecondition", `service ${name} was not imported from the Docker swarm`);
}

function presentHomes(homes: readonly SlotHome[], tasks: readonly Task[]): readonly SlotHome[] {
  const nodes = new Map(homes.map(({ slot, nodeId }) => [slot, nodeId]));
  for (const task of tasks)
    if (nodes.has(task.slot) && isWanted(task) && isOnNode(task)) nodes.set(task.slot, task.nodeId);
  return [...nodes].map(([slot, nodeId]) => ({ slot, nodeId }));
}

/** Ends the slot's restart delay. A slot that has failed for good loses its tasks, and so gets a new task. */
function retry(tx: Transaction, slot: readonly Task[]): number {
  const wanted = slot.filter(isWanted);
  if (wanted.length === 0 && hasFailedForGood(slot)) {
    for (const { id } of slot) deleteTask(tx, id);
    return slot.length;
  }
  let written = 0;
  for (const { restart, ...task } of wanted) {
    if (task.desiredState !== TaskState.READY || restart?.notBefore === undefined) continue;
    tx.put("task", { ...task, restart: { ...restart, notBefore: undefined, backoffMs: 0, starts: [] } });
    written += 1;
  }
  return written;
}

function hasFailedForGood(slot: readonly Task[]): boolean {
  const state = stateOf(slot.reduce((a, b) => (createdAtMs(b) > createdAtMs(a) ? b : a)));
  return (state === TaskState.FAILED || state === TaskState.REJECTED) && slot.map(stateOf).every(isTerminal);
}
