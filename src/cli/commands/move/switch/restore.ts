// Gives a parked service its spec back in Docker, and brings each slot to the node that has its data.
import type { Task } from "../../../../docker/index.js";
import { filtersParam } from "../../../client.js";
import { CliError } from "../../../errors.js";
import { pollMs } from "../../../progress/wait.js";
import type { ServiceRecord } from "../journal.js";
import { dataNodes, isUnplaced, pinnedSpec, replicasOf, scaledSpec } from "./docker-specs.js";
import { overwriteService } from "./docker-writes.js";
import type { Move } from "./move.js";
import { isWanted, type ServiceView } from "./steps.js";

/** Docker's scheduler needs a fraction of a second. All other nodes are paused meanwhile. */
const placeMaxMs = 30_000;

export function restore(move: Move, { record, docker }: ServiceView): Promise<void> {
  const { engine } = move.hosts.first;
  const nodes = dataNodes(record);
  const [first] = nodes;
  const isActive = move.swarm.nodes.some((node) => node.dockerId === first && node.availability === "active");
  return move.inTurn(async () => {
    // The turn before may have failed with a slot that still waits. It would start on the next node that is active.
    await move.restoreNodes();
    if (record.spec.Mode.Global && move.swarm.nodes.some(({ availability }) => availability === "pause"))
      return restoreOnPausedNodes(move, record);
    if (first === undefined) return overwriteService(engine, record.id, record.spec);
    if (isActive && nodes.length === replicasOf(record.spec) && nodes.every((node) => node === first))
      return overwriteService(engine, record.id, pinnedSpec(record.spec, first));
    const begun = docker && isUnplaced(docker.Spec) ? replicasOf(docker.Spec) : 1;
    try {
      for (const [at, node] of nodes.entries()) if (at + 1 >= begun) await placeSlot(move, record, at + 1, node);
    } finally {
      await move.restoreNodes();
    }
    await overwriteService(engine, record.id, record.spec);
  });
}

/** A paused node had kept its task of a global service, but would not get a new one. */
async function restoreOnPausedNodes(move: Move, record: ServiceRecord): Promise<void> {
  const { hosts, world } = move;
  await move.changeNodes((_, original) => (original === "pause" ? "active" : original));
  try {
    await overwriteService(hosts.first.engine, record.id, record.spec);
    const endMs = world.monotonic() + placeMaxMs;
    const isPlaced = (task: Task) => task.NodeID && task.Status.State !== "new" && task.Status.State !== "pending";
    while ((await wantedTasks(move, record)).filter(isPlaced).length < record.running && world.monotonic() < endMs)
      await world.sleep(pollMs / 2);
  } finally {
    await move.restoreNodes();
  }
}

async function wantedTasks({ hosts }: Move, { id }: ServiceRecord): Promise<readonly Task[]> {
  const query = { filters: filtersParam({ service: [id] }) };
  return (await hosts.first.engine.get<Task[]>("/tasks", { query })).filter(isWanted);
}

/** A constraint holds for all slots of a service. So the other nodes are paused, and the service grows by one slot. */
async function placeSlot(move: Move, record: ServiceRecord, slot: number, nodeId: string): Promise<void> {
  const { hosts, world } = move;
  const { engine } = hosts.first;
  await move.journal.check();
  await move.changeNodes((id, original) => (id === nodeId ? "active" : original === "drain" ? original : "pause"));
  await overwriteService(engine, record.id, scaledSpec(record.spec, slot));
  for (const endMs = world.monotonic() + placeMaxMs; ; await world.sleep(pollMs / 2)) {
    const task = (await wantedTasks(move, record)).find((each) => each.Slot === slot);
    if (task?.NodeID === nodeId) return;
    if (!task?.NodeID && world.monotonic() < endMs) continue;
    if (task?.NodeID) await overwriteService(engine, record.id, scaledSpec(record.spec, slot - 1));
    const hostname = move.swarm.nodes.find(({ dockerId }) => dockerId === nodeId)?.hostname;
    const why = task?.Status.Err ? `: ${task.Status.Err}` : "";
    throw new CliError(`Docker did not place ${record.name}.${slot} on ${hostname}, which has its data${why}`);
  }
}
