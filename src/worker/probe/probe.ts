// One probe of a container, and what a series of results says about its health. Pure.

import type { Probe, ProbeTarget } from "../../model/index.ts";

export interface ProbeRequest extends ProbeTarget {
  readonly containerId: string;
  readonly pid: number;
  /** The container's own addresses. The first one that does not refuse the connection decides. */
  readonly addresses: readonly string[];
  readonly timeoutMs: number;
  /** The header Host. Absent: localhost. */
  readonly host?: string | undefined;
  /** In place of a path: the probe passes if a TLS greeting gets an answer in TLS. */
  readonly expectsTls?: boolean;
  /** The container is in the host's network, where another program can have the port. */
  readonly sharesNetwork?: boolean;
}

/**
 * `unknown`: the node could not ask the container. A reason never quotes the container's answer. `refusesHttp`: the
 * server reacted as a TLS server does to a plain request.
 */
export type ProbeResult =
  | { readonly kind: "passed" }
  | { readonly kind: "failed" | "unknown"; readonly reason: string; readonly refusesHttp?: true };

/** Never rejects. */
export type RunProbe = (request: ProbeRequest) => Promise<ProbeResult>;

export interface ProbeState {
  readonly health: "starting" | "healthy" | "unhealthy";
  /** The counted failures in a row. */
  readonly failures: number;
  /** The probes in a row that had no result. */
  readonly unknowns: number;
  /** When the last failure was counted, since the watch began. */
  readonly countedAtMs: number;
  /** Why the last probe did not pass. */
  readonly reason?: string;
}

/** A container that is ending may give a probe or two no result. That is no news for users. */
export const unknownsMax = 3;

/**
 * `atMs` counts from the beginning of the watch. A starting container is probed often, so that it serves soon. Only one
 * failure in each interval counts, so it has as much time as with a healthcheck.
 */
export function afterResult(probe: Probe, state: ProbeState, result: ProbeResult, atMs: number): ProbeState {
  if (result.kind === "passed") return { health: "healthy", failures: 0, unknowns: 0, countedAtMs: atMs };
  const { reason } = result;
  if (result.kind === "unknown") return { ...state, unknowns: state.unknowns + 1, reason };
  const isEarly = atMs < probe.startPeriodMs || atMs - state.countedAtMs < probe.intervalMs;
  if (state.health === "starting" && isEarly) return { ...state, unknowns: 0, reason };
  const failures = state.failures + 1;
  const health = failures >= probe.retries ? "unhealthy" : state.health;
  return { health, failures, unknowns: 0, countedAtMs: atMs, reason };
}
