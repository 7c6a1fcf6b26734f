// Lets a task finish its connections before it gets the stop signal. No balancer sends it new connections by now.

import { type Clock, exponentialMs, sleep } from "../../base/index.ts";
import type { TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import { EndpointMode } from "../../gen/skep/v1/specs.ts";
import { drainingSuffix, drainMsOf, lastTaskDrainMs, requestedDrainMs, siteDrainMs } from "../../model/index.ts";

/** Time between two counts. It grows, because each count makes the kernel go through all sockets of the host. */
const pollBackoff = { firstMs: 25, maxMs: 250 };
/** Clients of a service without a virtual address may cache a task's address for 1 s, and connect a little later. */
const dnsCacheMs = 1_500;
/** A shorter wait is not reported, which saves the managers a write. */
const reportAfterMs = 200;

/** Counts the open connections from clients to the container with this process. Never rejects. */
export type CountConnections = (pid: number, ports?: readonly number[]) => Promise<number>;

export interface DrainModules {
  readonly clock: Clock;
  /** Without `ports`, the connections to all ports count. */
  readonly count: (ports?: readonly number[]) => Promise<number>;
  /** Whether another task takes the new requests of the service's sites. */
  readonly hasOtherTasks: () => boolean;
  /** Tells users what the task waits for. It is called at most once. */
  readonly report: (message: string) => void;
}

/** Returns the number of connections that are still open at the end. */
export async function drain(task: TaskAssignment, modules: DrainModules, signal: AbortSignal): Promise<number> {
  const { clock, count, hasOtherTasks, report } = modules;
  const beganMs = clock.monotonic();
  const drainMs = drainMsOf(task.spec?.container);
  // The ports to which the proxy sends a site's requests. They get a longer limit, unless `skep.drain` sets one for
  // all.
  const sitePorts = requestedDrainMs(task.spec?.container) === undefined ? task.routed?.ports : undefined;
  if (task.endpoint?.mode === EndpointMode.DNSRR) await sleep(clock, Math.min(dnsCacheMs, drainMs), signal);
  const siteLimitMs = (): number => (hasOtherTasks() ? siteDrainMs : lastTaskDrainMs);
  let isReported = false;
  for (let polls = 1; ; polls++) {
    // All ports count during `drainMs`, and after that only the site's. The proxy soon closes its idle connections, so
    // those that remain carry requests.
    const open = await count(clock.monotonic() - beganMs < drainMs ? undefined : sitePorts);
    const limitMs = sitePorts ? siteLimitMs() : drainMs;
    const passedMs = clock.monotonic() - beganMs;
    if (open === 0 || passedMs >= limitMs) return open;
    if (!isReported && passedMs >= reportAfterMs) {
      report(`${open} ${open === 1 ? "connection is" : "connections are"}${drainingSuffix}`);
      isReported = true;
    }
    await sleep(clock, Math.ceil(Math.min(exponentialMs(pollBackoff, polls), limitMs - passedMs)), signal);
  }
}
