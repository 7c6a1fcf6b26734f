// Lets a task finish its connections before it gets the stop signal. No balancer sends it new connections by now.

import { type Clock, exponentialMs, sleep } from "../../base/index.js";
import type { TaskAssignment } from "../../gen/skep/v1/dispatcher.js";
import { EndpointMode } from "../../gen/skep/v1/specs.js";
import { drainingSuffix, drainMsOf } from "../../model/index.js";

/** Time between two counts. It grows, because each count makes the kernel go through all sockets of the host. */
const pollBackoff = { firstMs: 25, maxMs: 250 };
/** Clients of a service without a virtual address may cache a task's address for 1 s, and connect a little later. */
const dnsCacheMs = 1_500;
/** A shorter wait is not reported, which saves the managers a write. */
const reportAfterMs = 200;

/** Counts the open connections from clients to the container with this process. Never rejects. */
export type CountConnections = (pid: number) => Promise<number>;

export interface DrainModules {
  readonly clock: Clock;
  readonly count: () => Promise<number>;
  /** Tells users what the task waits for. It is called at most once. */
  readonly report: (message: string) => void;
}

/** Returns the number of connections that are still open at the end. */
export async function drain(task: TaskAssignment, modules: DrainModules, signal: AbortSignal): Promise<number> {
  const { clock, count, report } = modules;
  const beganMs = clock.monotonic();
  const limitMs = drainMsOf(task.spec?.container);
  if (task.endpoint?.mode === EndpointMode.DNSRR) await sleep(clock, Math.min(dnsCacheMs, limitMs), signal);
  let isReported = false;
  for (let polls = 1; ; polls++) {
    const open = await count();
    const passedMs = clock.monotonic() - beganMs;
    if (open === 0 || passedMs >= limitMs) return open;
    if (!isReported && passedMs >= reportAfterMs) {
      report(`${open} ${open === 1 ? "connection is" : "connections are"}${drainingSuffix}`);
      isReported = true;
    }
    await sleep(clock, Math.ceil(Math.min(exponentialMs(pollBackoff, polls), limitMs - passedMs)), signal);
  }
}
