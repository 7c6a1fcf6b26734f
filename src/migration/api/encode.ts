// The state of a migration from Docker's swarm mode, as JSON.

import { timeText } from "../../docker/index.ts";
import { ImportedPorts, type ImportedService, type Service, TaskState } from "../../gen/skep/v1/objects.ts";
import { countTasks, isTaskRunning, specOf, type View } from "../../manager/control/index.ts";
import { isJob, isOnNode, isTerminal, isWanted, nodeName, stateOf } from "../../model/index.ts";
import { type MigrationService, type MigrationStatus, type PortStateName, portStateNames } from "../docker/index.ts";
import { conflictText, dockerConflictsOf } from "../model/index.ts";

/**
 * `held`: the service's published ports are closed in Skep. `rules`: firewall rules send clients to Skep's tasks, while
 * Docker still has the sockets. `open`: Skep has the sockets too.
 */
export const portStates: Readonly<Record<PortStateName, ImportedPorts>> = {
  held: ImportedPorts.HELD,
  rules: ImportedPorts.RULES,
  open: ImportedPorts.OPEN,
};

export function encodeMigration(view: View): MigrationStatus {
  const migration = view.cluster?.moveIn;
  return {
    Active: migration !== undefined,
    DockerClusterID: migration?.dockerClusterId ?? "",
    ...(migration && { StartedAt: timeText(migration.startedAt) }),
    Services: [...view.table("service").all()].flatMap((service) =>
      service.imported ? [encodeImported(view, service, service.imported)] : [],
    ),
    Nodes: [...view.table("node").all()].map((node) => ({
      ID: node.id,
      Hostname: nodeName(node),
      InDockerSwarm: node.description?.dockerSwarm?.isMember ?? false,
      Conflicts: dockerConflictsOf(node).map((conflict) => conflictText(node, conflict)),
    })),
  };
}

function encodeImported(
  view: View,
  service: Service,
  { isHeld, ports, isExclusive }: ImportedService,
): MigrationService {
  const tasks = [...view.table("task").by("service", service.id)];
  const live = tasks.filter((task) => isWanted(task) && !isTerminal(stateOf(task)));
  // A *held* service may not start yet. Its tasks have the desired state READY: their containers are only created.
  const waiting = live.filter(({ desiredState }) => desiredState === TaskState.READY);
  return {
    ID: service.id,
    Name: service.name,
    Held: isHeld,
    Ports: portStateNames.find((state) => portStates[state] === ports) ?? "held",
    Exclusive: isExclusive,
    Desired: Math.max(live.length, openSlots(view, service)),
    Prepared: waiting.filter((task) => stateOf(task) === TaskState.READY).length,
    Running: live.filter((task) => isTaskRunning(view, task)).length,
    // In a held service, every task that was ever allowed to start counts until its node reports that it has ended.
    Stopping: tasks.filter((task) => isOnNode(task) && (isHeld ? task.desiredState > TaskState.READY : !isWanted(task)))
      .length,
  };
}

/** The slots that need a task, even if the orchestrator has not made it yet. */
function openSlots(view: View, service: Service): number {
  const spec = specOf(view, service);
  const { desired, completed } = countTasks(view, service);
  if (spec.mode?.$case === "replicatedJob") return Math.min(desired, spec.mode.value.totalCompletions - completed);
  if (isJob(spec)) return desired;
  const tasks = [...view.table("task").by("service", service.id)];
  // A service whose tasks have all exited with code 0, and are not restarted, needs no further task.
  const isFinished = tasks.length > 0 && tasks.every((task) => stateOf(task) === TaskState.COMPLETE && !isWanted(task));
  return isFinished ? 0 : desired;
}
