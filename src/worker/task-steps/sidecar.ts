// Runs a sidecar's container only while the container of its *owner*, whose namespaces it shares, is running. Each
// start of the owner creates new namespaces, so the sidecar restarts with it. This needs no leader.

import { SwarmError } from "../../base/index.ts";
import { TaskState } from "../../gen/skep/v1/objects.ts";
import { isTerminal, sidecarIn } from "../../model/index.ts";
import { inNamespacesOf } from "../container/namespaces.ts";
import { type Neighbour } from "../tasks/neighbours.ts";
import { isAbsent, isRunning, toFailure } from "../tasks/step.ts";
import { endTask, startOf } from "../tasks/stop-once.ts";
import type { MakeTaskStep } from "./task-step.ts";

export const sidecarStep: MakeTaskStep = (task, { neighbours, engine, clock }) => {
  const sidecar = sidecarIn(task.assignment.spec?.container);
  if (sidecar === undefined) return undefined;
  const isJob = task.assignment.desiredState === TaskState.COMPLETE;
  const ownerEnded = `its owner ${sidecar.owner} has stopped`;
  let waitReason: string | undefined;

  /** Whether the process whose namespaces the container has joined is known to have ended, or is about to. */
  const hasLostOwner = (): boolean => {
    const owner = neighbours.ownerOf(task);
    if (owner === undefined || owner.isStopping || isTerminal(owner.task.status.state)) return true;
    const { observed } = owner.task.container;
    if ("kind" in observed) return observed.kind === "absent";
    return !isRunning(observed) || startOf(owner.task) !== (task.memo.ownerStartedAt ?? startOf(owner.task));
  };

  /** The leader stops the other sidecars of an owner that has ended. */
  const currentOwner = () => {
    const owner = neighbours.ownerOf(task);
    if (!task.assignment.ties?.ownerTaskId || (isJob && isGone(owner)))
      throw new SwarmError("FailedPrecondition", ownerEnded);
    return isGone(owner) || owner?.isStopping ? undefined : owner;
  };

  const mustWaitFor = (owner: Neighbour | undefined): boolean => {
    const needsHealth = sidecar.options.includes("healthy");
    const isDue = owner && startOf(owner.task) !== undefined && (owner.isHealthy || !needsHealth);
    const message = isDue ? undefined : `waiting for ${sidecar.owner} to ${needsHealth ? "be healthy" : "start"}`;
    if (message && !waitReason && task.status.state === TaskState.READY) task.announce({ message });
    waitReason = message;
    return !isDue;
  };

  return {
    follow(signal) {
      const mustEnd =
        isJob &&
        task.isWanted &&
        !isTerminal(task.status.state) &&
        isRunning(task.container.observed) &&
        hasLostOwner();
      return mustEnd ? endTask(task, toFailure(task.status, ownerEnded), clock, signal) : undefined;
    },
    async prepare(config) {
      for (; ; await task.wake.wait(task.waits)) {
        const owner = currentOwner()?.task;
        // After a prune, the owner creates its container again too.
        if (owner && owner.status.state >= TaskState.READY && !isAbsent(owner.container.observed))
          return inNamespacesOf(owner.memo.adoption?.containerId ?? owner.name, sidecar.options, config);
      }
    },
    /** Managers assume that a STARTING task may have changed its data, so the first wait comes before that state. */
    holdsReport(state) {
      const owner = neighbours.ownerOf(task);
      if (state !== TaskState.STARTING || (isJob && isGone(owner))) return false;
      return mustWaitFor(isGone(owner) ? undefined : owner);
    },
    async guardStart(start, signal) {
      const owner = currentOwner();
      if (mustWaitFor(owner) || !owner) return task.wake.wait(signal);
      const ownerStartedAt = startOf(owner.task);
      if (ownerStartedAt !== task.memo.ownerStartedAt) task.note({ ownerStartedAt });
      task.isJoining = true;
      await start().finally(() => {
        task.isJoining = false;
        neighbours.changed(task);
      });
    },
    mustStop: () => hasLostOwner() && "owner",
    /** The kernel kills all processes in the PID namespace of an owner that ends, which is not their failure. */
    async restartsAfter() {
      const owner = neighbours.ownerOf(task)?.task;
      if (isJob || !owner || !sidecar.options.includes("pid")) return false;
      if (!hasLostOwner() && isRunning((await engine.inspect(owner.name, task.waits)) ?? { kind: "absent" }))
        return false;
      task.markInterrupted();
      owner.container.invalidate();
      owner.wake.notify();
      return true;
    },
    whyNotRunning: () => waitReason,
  };
};

function isGone(owner: Neighbour | undefined): boolean {
  return owner !== undefined && (!owner.task.isWanted || isTerminal(owner.task.status.state));
}
