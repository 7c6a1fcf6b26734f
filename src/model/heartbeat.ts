// The time between two heartbeats of a node (R-1003).

import { millis } from "../base/index.js";
import type { ClusterSpec } from "../gen/skep/v1/specs.js";
import { heartbeatMaxMs, heartbeatMinMs } from "./validation/cluster.js";

/** The heartbeat period while no user has set one. */
const defaultPeriodMs = 1_000;
/** The default period is multiplied in larger swarms. Otherwise heartbeats alone would fill the leader's processor. */
const nodesPerPeriod = 1_000;

/** The period in a swarm with this many nodes. An earlier release stored any period, so the bounds apply here too. */
export function heartbeatMsOf(spec: ClusterSpec | undefined, nodes: number): number {
  const askedMs = millis(spec?.dispatcher?.heartbeatPeriod);
  if (askedMs > 0) return Math.min(heartbeatMaxMs, Math.max(heartbeatMinMs, askedMs));
  return defaultPeriodMs * Math.max(1, Math.round(nodes / nodesPerPeriod));
}
