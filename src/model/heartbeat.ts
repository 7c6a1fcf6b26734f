// The time between two heartbeats of a node (R-1003).

import { millis } from "../base/index.js";
import type { ClusterSpec } from "../gen/skep/v1/specs.js";
import { heartbeatMaxMs, heartbeatMinMs } from "./validation/cluster.js";

/** The heartbeat period while no user has set one. */
const defaultPeriodMs = 1_000;
/** The default period is multiplied in larger swarms. Otherwise heartbeats alone would fill the leader's processor. */
const nodesPerPeriod = 1_000;

/** @limit Nodes: extra time for an engine or a daemon's restart under a long `--dispatcher-heartbeat` */
const slackMaxMs = 120_000;

/** The period in a swarm with this many nodes. An earlier release stored any period, so the bounds apply here too. */
export function heartbeatMsOf(spec: ClusterSpec | undefined, nodes: number): number {
  const askedMs = millis(spec?.dispatcher?.heartbeatPeriod);
  if (askedMs > 0) return Math.min(heartbeatMaxMs, Math.max(heartbeatMinMs, askedMs));
  return defaultPeriodMs * Math.max(1, Math.round(nodes / nodesPerPeriod));
}

/**
 * A longer period says that the nodes are slow. Their engines and their restarts then get as much extra time as their
 * three heartbeats do.
 */
export function slackMsOf(periodMs: number): number {
  return Math.min(slackMaxMs, 3 * Math.max(0, periodMs - defaultPeriodMs));
}
