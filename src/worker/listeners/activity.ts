// Observes a container that has not opened its routed port yet: whether it uses the CPU or the disk, and which servers
// it is connected to. Activity only ever gives a task more time (model/tasks/readiness.ts).

import type { ContainerStats } from "../../engine/index.ts";
import type { StartActivity } from "../../gen/skep/v1/objects.ts";
import { idleAfterMs } from "../../model/index.ts";

const windowMs = 10_000;
/**
 * CPU time per 10 s at which a starting task counts as busy.
 * A program that only waits, retries or responds to health checks stays below both amounts.
 */
const busyCpuMs = 100;
/** Disk I/O per 10 s at which a starting task counts as busy. */
const busyBytes = 64 * 1024;
/** Activity stays in the report for this long, which bridges the gap between two steps of a migration. */
const recentMs = 20_000;

export interface Observation {
  /** The time since the container started. */
  readonly ageMs: number;
  readonly stats: Pick<ContainerStats, "cpuNanos" | "diskBytes"> | undefined;
  readonly serverPorts: readonly number[];
  readonly isPaused: boolean;
}

interface Sample {
  readonly ageMs: number;
  readonly cpuMs: number;
  readonly bytes: number;
}

export class ActivityWatch {
  /** The samples since the container was last busy, within the window. */
  #samples: readonly Sample[] = [];
  #busyAtMs = Number.NEGATIVE_INFINITY;
  #activeAtMs = 0;
  #connected: Observation | undefined;

  observe(observation: Observation): StartActivity {
    const { ageMs, stats, serverPorts, isPaused } = observation;
    const sample = stats?.cpuNanos ? { ageMs, cpuMs: stats.cpuNanos / 1e6, bytes: stats.diskBytes ?? 0 } : undefined;
    const hasWorked = sample !== undefined && this.#add(sample);
    const isBusy = hasWorked || isPaused;
    if (isBusy) this.#busyAtMs = ageMs;
    if (serverPorts.length > 0) this.#connected = observation;
    // Without counters, nothing shows that the container is idle.
    if (isBusy || serverPorts.length > 0 || this.#samples.length === 0) this.#activeAtMs = ageMs;
    const connected = this.#connected;
    const wasJustConnected = connected !== undefined && ageMs - connected.ageMs < recentMs;
    const isIdle = sample !== undefined && ageMs - this.#activeAtMs >= idleAfterMs;
    return {
      isBusy: ageMs - this.#busyAtMs < recentMs,
      serverPorts: wasJustConnected ? connected.serverPorts : [],
      ...(isIdle && { idleFromSeconds: Math.floor(this.#activeAtMs / 1000) }),
    };
  }

  /** Returns whether the container was busy. The first sample has nothing to compare with, so it counts as busy. */
  #add(sample: Sample): boolean {
    const [first] = this.#samples;
    const isBusy = !first || sample.cpuMs - first.cpuMs >= busyCpuMs || sample.bytes - first.bytes >= busyBytes;
    const earlier = isBusy ? [] : this.#samples.filter(({ ageMs }) => sample.ageMs - ageMs < windowMs);
    this.#samples = [...earlier, sample];
    return isBusy;
  }
}
