// Loads the manager's code on demand, so that a worker never loads it.

import { setFlagsFromString } from "node:v8";
import type * as ManagerCode from "./on-demand/manager.ts";

/**
 * Loads the manager's code, and compiles all of it at once. V8 would otherwise compile the leader's functions at their
 * first call, which is in the middle of a failover. The code then stays: V8 would drop it after some major collections,
 * because a follower never runs it.
 *
 * A swarm's only manager leads at once, and so compiles what a leader needs by running it. That takes less memory.
 */
export async function loadManager({ isOnlyManager = false } = {}): Promise<typeof ManagerCode> {
  setFlagsFromString("--no-flush-bytecode");
  if (!isOnlyManager) setFlagsFromString("--no-lazy");
  try {
    return await import("./on-demand/manager.ts");
  } finally {
    setFlagsFromString("--lazy");
  }
}
