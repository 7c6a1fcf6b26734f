// After a restart of the daemon, waits until this node knows its state in the swarm, and the leader.

import type { SwarmNodeState } from "../../api/index.js";
import { type Clock, sleep } from "../../base/index.js";

/** As in dockerd. After this time the API answers with what it knows. */
const placeMs = 20_000;
/** Elections take less. Without a quorum there is no leader to wait for. */
const leaderMs = 3_000;
const lookMs = 10;

export interface PlacedModules {
  readonly clock: Clock;
  readonly state: () => SwarmNodeState;
  /** Whether the node has a session that a leader accepted. */
  readonly isConnected: () => boolean;
}

/**
 * Resolves when the node knows both, or when waiting is pointless. Call it for a node that was a member when it
 * stopped.
 */
export async function untilPlaced({ clock, state, isConnected }: PlacedModules, signal: AbortSignal): Promise<void> {
  const startedMs = clock.monotonic();
  while (!isPlaced(state()) && clock.monotonic() - startedMs < placeMs) await sleep(clock, lookMs, signal);
  const placedMs = clock.monotonic();
  const isAlone = (): boolean => state().local === "active" && !isConnected();
  while (isAlone() && clock.monotonic() - placedMs < leaderMs) await sleep(clock, lookMs, signal);
}

function isPlaced(state: SwarmNodeState): boolean {
  if (state.local === "active") return state.manager !== "starting" || state.error !== undefined;
  return state.local === "locked" || state.local === "error";
}
