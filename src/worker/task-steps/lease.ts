// Starts a task on data with `skep.snapshots=failover` only while its node has the lease, and stops it at a shutdown.

import { isTerminal } from "../../model/index.ts";
import { mayRun } from "../tasks/step.ts";
import type { LeaseUser } from "../volumes/lease/leases.ts";
import { sourcesOf } from "./pools.ts";
import type { MakeTaskStep } from "./task-step.ts";

const retryMs = 500;
const waitText = "waiting for the lease of its data, because a standby may have taken over";

/**
 * The *lease* is a node's time-limited right to write data that a standby node may take over. This step is the last
 * guard of a start, so that nothing waits between its check and the engine's call.
 */
export const leaseStep: MakeTaskStep = (task, modules) => {
  const { leases, clock } = modules;
  if (!leases || !task.assignment.spec?.container?.mounts.length) return undefined;
  let isStarting = false;
  let isWaiting = false;
  // This is the task as the node's leases see it: which data it uses, and which containers may still write that data.
  const user: LeaseUser = {
    get sources() {
      return sourcesOf(task, modules);
    },
    get containerIds() {
      const { observed } = task.container;
      return [...new Set(["id" in observed ? observed.id : "", task.status.container?.containerId ?? ""])].filter(
        Boolean,
      );
    },
    get mayRun() {
      return isStarting || mayRun(task.status, task.container.observed, task.isWanted);
    },
    get hasEnded() {
      return isTerminal(task.status.state) && !this.mayRun;
    },
    wake: () => task.wake.notify(),
  };
  leases.users.add(user);
  // The engine knows nothing of a freeze, so its checks fail. Only one that ends after the thaw says anything.
  task.container.addHealthEvaluator(({ health }, { lastCheck }) =>
    health === "unhealthy" && (lastCheck?.endMs ?? clock.now()) <= leases.frozenUntilMs(user) ? "unchecked" : health,
  );
  return {
    async guardStart(start, signal) {
      const mustWait = leases.isNeededBy(user) && !(await leases.admits(user));
      if (mustWait !== isWaiting) task.announce(mustWait ? { message: waitText } : {});
      isWaiting = mustWait;
      if (mustWait) return task.wake.waitAtMost(clock, retryMs, signal);
      isStarting = true;
      await start().finally(() => (isStarting = false));
    },
    mustStop: () => leases.mustStop(user) && "shutdown",
    whyNotRunning: () => (isWaiting ? `is ${waitText}` : undefined),
    release: () => void leases.users.delete(user),
  };
};
