// Measures the latency to another node for the leader, which assigns zones. The result is a pair of bounds, because a
// slow response can also mean that either host is busy.

import { type Clock, isAddress, sleep, splitHostPort } from "../../base/index.ts";
import { EndpointState, type Latency, type LatencyRequest } from "../../gen/skep/v1/dispatcher.ts";
import { nearMs } from "../../model/index.ts";
import type { Batch } from "./batch.ts";
import type { PathProbeTarget, SendProbes } from "./path-probe.ts";
import type { KnownNetwork } from "./rows.ts";

/** Probes per measurement. Fewer are needed to cross-check a figure from the kernel. */
const probeCounts = { alone: 15, crossCheck: 2 };
const probeGapMs = 100;
/** Small packets measure distance rather than bandwidth. */
const probeBytes = 64;

export interface LatencyModules {
  readonly clock: Clock;
  readonly networks: () => Iterable<KnownNetwork>;
  readonly sendProbes: SendProbes | undefined;
  readonly call: ((batch: Batch) => Promise<string | undefined>) | undefined;
  /** The alternate addresses at which this node has reached a manager. */
  readonly managerHosts?: ((nodeId: string) => readonly string[]) | undefined;
}

/** Returns undefined if the peer cannot be measured now. Never rejects. */
export async function measureLatency(
  request: LatencyRequest,
  modules: LatencyModules,
  signal: AbortSignal,
): Promise<Latency | undefined> {
  const tcpMs = await tcpRoundTripMs(request, modules).catch(() => undefined);
  const sample = (count: number) => probe(request.host, count, modules, signal).catch(() => []);
  if (tcpMs === undefined) return boundsOf(await sample(probeCounts.alone));
  // Overlay traffic may take a shorter route than the connection to the manager.
  const samples = tcpMs <= nearMs ? [] : await sample(probeCounts.crossCheck);
  const ms = Math.min(tcpMs, ...samples.map(({ atMostMs }) => atMostMs));
  return { atLeastMs: ms, atMostMs: ms };
}

/** Returns the kernel's minimum round-trip time on the connections to a manager. Busy processes do not affect it. */
async function tcpRoundTripMs(
  { nodeId, managerAddr }: LatencyRequest,
  { call, managerHosts }: LatencyModules,
): Promise<number | undefined> {
  const { host = "", port = 0 } = splitHostPort(managerAddr, 0) ?? {};
  const hosts = [host, ...(managerHosts?.(nodeId) ?? [])].filter((each) => isAddress(each));
  if (port === 0 || hosts.length === 0) return undefined;
  const filter = hosts.map((each) => `dst [${each}]:${port}`).join(" or ");
  const listing = await call?.({ command: ["ss", "-Htni", "state", "established", filter], mayFail: true });
  const times = Array.from(listing?.matchAll(/ minrtt:(\d+(?:\.\d+)?)/g) ?? [], ([, ms]) => Number(ms));
  return times.length > 0 ? Math.min(...times) : undefined;
}

/** Stops early at a lost probe, or at a fast response, which proves that the peer is near. */
async function probe(
  host: string,
  count: number,
  { networks, sendProbes, clock }: LatencyModules,
  signal: AbortSignal,
): Promise<readonly Latency[]> {
  const target = targetOn(host, networks());
  const samples: Latency[] = [];
  if (!target || !sendProbes) return samples;
  for (let at = 0; at < count; at++) {
    if (at > 0) await sleep(clock, probeGapMs, signal);
    await sendProbes([target], (_, atMostMs, atLeastMs = 0) => samples.push({ atLeastMs, atMostMs }));
    // A lost probe adds no sample, and so counts as 0 here.
    if ((samples[at]?.atMostMs ?? 0) <= nearMs) break;
  }
  return samples;
}

function targetOn(host: string, networks: Iterable<KnownNetwork>): PathProbeTarget | undefined {
  for (const { head, index } of networks) {
    // An endpoint without a task is the peer's load balancer, whose kernel answers the probes.
    for (const { ip, taskId, state } of index.on(host))
      if (taskId === "" && state === EndpointState.SERVING)
        return { ip, vni: head.vni, mtu: probeBytes, isTimed: true };
  }
  return undefined;
}

/**
 * Distance delays every probe by the same time, whereas load scatters them. The lower bound is therefore the fastest
 * probe minus a multiple of the scatter, and needs a complete series.
 */
function boundsOf(samples: readonly Latency[]): Latency | undefined {
  if (samples.length === 0) return undefined;
  const times = samples.map(({ atMostMs }) => atMostMs);
  const atMostMs = Math.min(...times);
  if (samples.length < probeCounts.alone) return { atLeastMs: 0, atMostMs };
  const steadyMs = atMostMs - 3 * (median(times) - atMostMs);
  return { atLeastMs: Math.max(0, Math.min(steadyMs, median(samples.map(({ atLeastMs }) => atLeastMs)))), atMostMs };
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0;
}
