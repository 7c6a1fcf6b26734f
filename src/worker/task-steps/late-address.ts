// Delays a start while the host lacks its address in the swarm, as when a VPN comes up after the daemon. Such a start
// would fail, through no fault of the task.

import { SwarmError } from "../../base/index.ts";
import { noAddressError } from "../../model/index.ts";
import type { MakeTaskStep } from "./task-step.ts";

/**
 * The time that a task waits for its host's address, while a manager is reachable. After this time the task fails, so
 * that another node can run it. Without a leader no other node would.
 */
const waitMaxMs = 30_000;
const pollMs = 1_000;

export const lateAddressStep: MakeTaskStep = (task, { lateAddress, contact, clock, log }) => {
  if (!lateAddress || task.assignment.addresses.length === 0) return undefined;
  let waiting: { readonly address: string; readonly untilMs: number } | undefined;

  return {
    async guardStart(start, signal) {
      // The address that the host still lacks, or undefined if it has it.
      const address = await lateAddress();
      const earlier = waiting;
      waiting = undefined;
      if (address === undefined) return start();
      if (!earlier) log.info("task is waiting for its host's address", { task: task.name, address });
      waiting = earlier ?? { address, untilMs: clock.monotonic() + waitMaxMs };
      // While no manager is reachable, the timeout starts again.
      if (contact && !(await contact.isReachable(0, task.waits)))
        waiting = { address, untilMs: clock.monotonic() + waitMaxMs };
      if (clock.monotonic() >= waiting.untilMs) throw new SwarmError("FailedPrecondition", noAddressError(address));
      // Returns without a start, so the task tries again after the pause.
      return task.wake.waitAtMost(clock, pollMs, signal);
    },
    whyNotRunning: () => waiting && `waiting until this host has the address ${waiting.address}`,
  };
};
