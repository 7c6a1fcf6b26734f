// Lets a task that served in an overlay network finish its connections, once, before its container is stopped.

import { TaskState } from "../../gen/skep/v1/objects.ts";
import { drain } from "../drain/drain.ts";
import type { MakeTaskStep } from "./task-step.ts";

export const connectionDrainingStep: MakeTaskStep = (task, { connections, isServed, neighbours, clock, log }) => {
  // A sidecar shares the network of another task, its *owner*. A job's task (desired state COMPLETE) does not count.
  const isSidecar = task.assignment.ties?.ownerTaskId && task.assignment.desiredState !== TaskState.COMPLETE;
  const mayServe = task.assignment.addresses.length > 0 || isSidecar;
  if (!connections || !mayServe) return undefined;
  let hasWaited = false;
  return {
    async beforeStop(cause, signal) {
      const isUnhealthy = cause === "unhealthy" || task.wasUnhealthy;
      if (hasWaited || isUnhealthy) return;
      if (task.isRemoved || task.status.state !== TaskState.RUNNING) return;
      hasWaited = true;
      // A sidecar serves at the addresses of its owner.
      const { assignment } = neighbours.networkOwnerOf(task);
      if (assignment.addresses.length === 0) return;
      const { observed } = task.container;
      // `observed` has a `kind` in place of a container if the container is missing or not known yet.
      if ("kind" in observed || observed.state.kind !== "running") return;
      const { pid } = observed.state;
      const report = (message: string): void => task.announce({ message });
      const count = (ports?: readonly number[]) => connections(pid, ports);
      const hasOtherTasks = (): boolean => isServed?.(assignment.serviceId) === true;
      const open = await drain(assignment, { clock, count, hasOtherTasks, report }, signal);
      if (open > 0) log.info("stopping task with open connections", { task: task.name, connections: open });
    },
  };
};
