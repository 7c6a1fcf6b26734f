// Gives a parked service its spec back in Docker, and brings each slot to the node that has its data. A service is
// *parked* while it runs in Skep, and has no replicas in Docker.
//
// If all its data is on one active node, a constraint sends the tasks there. Otherwise, for data on h1 and h2:
//
// 1. All nodes but h1 are paused, and the service is scaled to 1, so slot 1 can only start on h1.
// 2. All nodes but h2 are paused, and it is scaled to 2.
// 3. The nodes get their availability back, and the service its own spec.

import { filtersParam } from "../../../cli/client.ts";
import { CliError } from "../../../cli/errors.ts";
import { pollMs } from "../../../cli/progress/wait.ts";
import type { Task } from "../../../docker/index.ts";
import type { ServiceRecord } from "../journal.ts";
import { pollUntil } from "../poll.ts";
import { dataNodes, isUnplaced, pinnedSpec, replicasOf, scaledSpec } from "./docker-specs.ts";
import { overwriteService } from "./docker-writes.ts";
import type { Migration } from "./migration.ts";
import { isWanted, type ServiceView } from "./steps.ts";

/** Docker's scheduler needs a fraction of a second. All other nodes are paused meanwhile. */
const placeMaxMs = 30_000;

export function restore(migration: Migration, { record, docker }: ServiceView): Promise<void> {
  const { engine } = migration.hosts.first;
  const nodes = dataNodes(record);
  const [first] = nodes;
  const isActive = migration.swarm.nodes.some((node) => node.dockerId === first && node.availability === "active");
  return migration.inTurn(async () => {
    // The turn before may have failed with a slot that still waits. It would start on the next node that is active.
    await migration.restoreNodes();
    if (record.spec.Mode.Global && migration.swarm.nodes.some(({ availability }) => availability === "pause"))
      return restoreOnPausedNodes(migration, record);
    // No node has data of this service, so Docker may place its tasks anywhere.
    if (first === undefined) return overwriteService(engine, record.id, record.spec);
    const isAllOnFirst = nodes.length === replicasOf(record.spec) && nodes.every((node) => node === first);
    if (isActive && isAllOnFirst) return overwriteService(engine, record.id, pinnedSpec(record.spec, first));
    // An interrupted command may have placed some slots already.
    const firstSlot = docker && isUnplaced(docker.Spec) ? replicasOf(docker.Spec) : 1;
    try {
      for (const [at, node] of nodes.entries())
        if (at + 1 >= firstSlot) await placeSlot(migration, record, at + 1, node);
    } finally {
      await migration.restoreNodes();
    }
    await overwriteService(engine, record.id, record.spec);
  });
}

/** Restores global tasks. A paused node had kept its task of a global service, but would not get a new one. */
async function restoreOnPausedNodes(migration: Migration, record: ServiceRecord): Promise<void> {
  const { hosts, io } = migration;
  await migration.changeNodes((_, original) => (original === "pause" ? "active" : original));
  try {
    await overwriteService(hosts.first.engine, record.id, record.spec);
    const isPlaced = (task: Task) => task.NodeID && task.Status.State !== "new" && task.Status.State !== "pending";
    const arePlaced = (tasks: readonly Task[]) => tasks.filter(isPlaced).length >= record.running;
    await pollUntil(() => wantedTasks(migration, record), arePlaced, {
      io,
      timeoutMs: placeMaxMs,
      everyMs: pollMs / 2,
    });
  } finally {
    await migration.restoreNodes();
  }
}

async function wantedTasks({ hosts }: Migration, { id }: ServiceRecord): Promise<readonly Task[]> {
  const query = { filters: filtersParam({ service: [id] }) };
  return (await hosts.first.engine.get<Task[]>("/tasks", { query })).filter(isWanted);
}

/** A constraint holds for all slots of a service. So the other nodes are paused, and the service grows by one slot. */
async function placeSlot(migration: Migration, record: ServiceRecord, slot: number, nodeId: string): Promise<void> {
  const { hosts, io } = migration;
  const { engine } = hosts.first;
  await migration.journal.check();
  await migration.changeNodes((id, original) => {
    if (id === nodeId) return "active";
    return original === "drain" ? "drain" : "pause";
  });
  await overwriteService(engine, record.id, scaledSpec(record.spec, slot));
  const findTask = async () => (await wantedTasks(migration, record)).find((each) => each.Slot === slot);
  const task = await pollUntil(findTask, (found) => !!found?.NodeID, {
    io,
    timeoutMs: placeMaxMs,
    everyMs: pollMs / 2,
  });
  if (task?.NodeID === nodeId) return;
  // The task got a node without its data, so it is removed again.
  if (task?.NodeID) await overwriteService(engine, record.id, scaledSpec(record.spec, slot - 1));
  const hostname = migration.swarm.nodes.find(({ dockerId }) => dockerId === nodeId)?.hostname;
  const why = task?.Status.Err ? `: ${task.Status.Err}` : "";
  throw new CliError(`Docker did not place ${record.name}.${slot} on ${hostname}, which has its data${why}`);
}
