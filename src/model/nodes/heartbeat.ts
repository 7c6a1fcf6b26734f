// The pace of the nodes' sessions, which slows down as a swarm grows: heartbeats (R-1003) and reconnects.

import { millis } from "../../base/index.ts";
import type { ClusterSpec } from "../../gen/skep/v1/specs.ts";
import { heartbeatMaxMs, heartbeatMinMs } from "../validation/cluster.ts";

/** The bounds of the period while no user has set one. */
const defaultPeriodSeconds = { min: 1, max: 10 };
/** The default period grows to keep this rate. A heartbeat and its answer cost the leader about 0.2 ms. */
const heartbeatsPerSecond = 200;
/** The rate at which nodes come to a new leader. Each costs it a handshake, and a comparison of all its tasks. */
const reconnectsPerSecond = 100;
/** The extra time for an engine or a daemon's restart under a long `--dispatcher-heartbeat`. */
const slackMaxMs = 120_000;

/** The period in a swarm with this many nodes. An earlier release stored any period, so the bounds apply here too. */
export function heartbeatMsOf(spec: ClusterSpec | undefined, nodes: number): number {
  const askedMs = millis(spec?.dispatcher?.heartbeatPeriod);
  if (askedMs > 0) return Math.min(heartbeatMaxMs, Math.max(heartbeatMinMs, askedMs));
  const { min, max } = defaultPeriodSeconds;
  return 1_000 * Math.min(max, Math.max(min, Math.round(nodes / heartbeatsPerSecond)));
}

/**
 * The time over which the nodes of a swarm spread their search for a new leader; 0 in a small swarm. Both sides add it
 * to their waits. It has whole seconds, because every node is told of each change.
 */
export function reconnectSpreadMsOf(nodes: number): number {
  return 1_000 * Math.floor(nodes / reconnectsPerSecond);
}

/**
 * The extra time that a heartbeat period gives. A longer period says that the nodes are slow. Their engines and their
 * restarts then get as much extra time as their three heartbeats do.
 */
export function slackMsOf(periodMs: number): number {
  return Math.min(slackMaxMs, 3 * Math.max(0, periodMs - 1_000 * defaultPeriodSeconds.min));
}
