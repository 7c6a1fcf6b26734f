// Runs a sidecar's container only while the container of its *owner*, whose namespaces it shares, is running. Each
// start of the owner creates new namespaces, so the sidecar restarts with it. This needs no leader.
//
// For example, `proxy` has `network_mode: service:app`:
//
// 1. `prepare` waits until the container of `app` exists, and configures that of `proxy` to join its network.
// 2. `guardStart` waits until `app` runs, and notes when it started.
// 3. `app` restarts. Its start time now differs from the noted one, so `mustStop` stops `proxy`, and step 2 repeats.
//
// A sidecar that is a job must not run twice, so it fails in step 3 instead.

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
    const joinedStart = task.memo.ownerStartedAt ?? startOf(owner.task);
    const hasRestarted = startOf(owner.task) !== joinedStart;
    return !isRunning(observed) || hasRestarted;
  };

  /** The leader stops the other sidecars of an owner that has ended. */
  const currentOwner = () => {
    const owner = neighbours.ownerOf(task);
    const isOrphanedJob = isJob && isGone(owner);
    if (!task.assignment.ties?.ownerTaskId || isOrphanedJob) throw new SwarmError("FailedPrecondition", ownerEnded);
    if (isGone(owner) || owner?.isStopping) return undefined;
    return owner;
  };

  const mustWaitFor = (owner: Neighbour | undefined): boolean => {
    const needsHealth = sidecar.options.includes("healthy");
    const hasStarted = owner !== undefined && startOf(owner.task) !== undefined;
    if (hasStarted && (owner.isHealthy || !needsHealth)) {
      waitReason = undefined;
      return false;
    }
    const message = `waiting for ${sidecar.owner} to ${needsHealth ? "be healthy" : "start"}`;
    if (!waitReason && task.status.state === TaskState.READY) task.announce({ message });
    waitReason = message;
    return true;
  };

  return {
    follow(signal) {
      if (!isJob || !task.isWanted || isTerminal(task.status.state)) return undefined;
      if (!isRunning(task.container.observed) || !hasLostOwner()) return undefined;
      return endTask(task, toFailure(task.status, ownerEnded), clock, signal);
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
      if (state !== TaskState.STARTING) return false;
      if (!isGone(owner)) return mustWaitFor(owner);
      // A job goes on, and fails in `guardStart`.
      return !isJob && mustWaitFor(undefined);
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
      if (!hasLostOwner()) {
        // The owner's end may not have been observed yet.
        const inspected = await engine.inspect(owner.name, task.waits);
        if (isRunning(inspected ?? { kind: "absent" })) return false;
      }
      task.markInterrupted();
      owner.container.invalidate();
      owner.wake.notify();
      return true;
    },
    whyNotRunning: () => waitReason,
  };
};

/** Whether the owner's task is known, and will not run again. */
function isGone(owner: Neighbour | undefined): boolean {
  return owner !== undefined && (!owner.task.isWanted || isTerminal(owner.task.status.state));
}
