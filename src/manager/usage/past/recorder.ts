// Takes a sample of every series at each tick, and hands the samples to the copies.

import { type Clock, sleep } from "../../../base/index.ts";
import type { Usage } from "../../../docker/index.ts";
import { type RequestSums, requestsSettleMs, usagePeriodMs } from "../../../model/index.ts";
import { noUsage } from "../totals.ts";
import type { Copies } from "./copies.ts";
import { diskKey, type FigureOf, figuresOf, type Kind, kindOf, pulseFigureOf, pulseKey, seriesName } from "./series.ts";
import type { SwarmTime } from "./time.ts";

/** With more series, the samples of several ticks are written together, so that the cost stops growing. */
const seriesPerTick = 50;
const ticksPerWriteMax = 6;

/** What was measured in one tick. Services are named, and nodes have their ids. */
export interface Measured extends Omit<Usage, "Tasks"> {
  readonly Sites: Readonly<Record<string, RequestSums>>;
}

export interface RecorderModules {
  readonly clock: Clock;
  readonly time: SwarmTime;
  /** `step` counts the ticks of the monotonic clock. */
  readonly measure: (step: number, signal: AbortSignal) => Promise<Measured>;
}

/** Rejects with the signal's reason. */
export async function record({ clock, time, measure }: RecorderModules, copies: Copies, signal: AbortSignal) {
  const pending = new Map<string, { series: string; ticks: number[]; values: number[] }>();
  let tick = 0;
  let ticksPending = 0;
  // Counts each tick's samples by kind, in the fields of a node's sample, so that lost ones can be detected.
  let pulse = { ...noUsage };
  const write = (): void => {
    copies.add(tick, [...pending.values()]);
    pending.clear();
    ticksPending = 0;
  };
  const add = <K extends Kind>(kind: K, key: string, sample: Readonly<Record<FigureOf<K>, number>>): void => {
    const series = seriesName(kind, key);
    const values = figuresOf[kind].map((figure: FigureOf<K>) => sample[figure]);
    if (!values.every((value) => value >= 0 && value < 1e30)) return;
    const samples = pending.getOrInsertComputed(series, () => ({ series, ticks: [], values: [] }));
    samples.ticks.push(tick);
    samples.values.push(...values);
    if (kindOf(series)) pulse[pulseFigureOf(kind)] += 1;
  };
  try {
    for (let step = -Infinity; ;) {
      step = Math.max(step + 1, Math.floor((clock.monotonic() - requestsSettleMs) / usagePeriodMs));
      // A step is measured shortly after its end, when all proxies have reported its requests.
      const dueMs = (step + 1) * usagePeriodMs + requestsSettleMs;
      await sleep(clock, Math.max(0, dueMs - clock.monotonic()), signal);
      time.check();
      // After a stall of this process, the newest samples say nothing about that step.
      if (!time.isCertain || clock.monotonic() - dueMs > usagePeriodMs) continue;
      // Converts the step of the monotonic clock into a tick since 1970, in the swarm's time.
      tick = Math.floor((time.nowMs - clock.monotonic()) / usagePeriodMs + 0.5) + step;
      const { Nodes, Services, Hosts = {}, Disks = {}, Sites } = await measure(step, signal);
      for (const [id, disks] of Object.entries(Disks))
        for (const disk of disks)
          add("disk", diskKey(id, disk), { ...disk, UsedBytes: disk.TotalBytes - disk.FreeBytes });
      for (const [id, shares] of Object.entries(Hosts)) add("host", id, shares);
      for (const [id, sum] of Object.entries(Nodes)) add("node", id, sum);
      for (const [name, sum] of Object.entries(Services)) add("service", name, sum);
      for (const [name, sums] of Object.entries(Sites)) add("site", name, siteSample(sums));
      add("node", pulseKey, pulse);
      pulse = { ...noUsage };
      if (++ticksPending >= Math.min(ticksPerWriteMax, pending.size / seriesPerTick)) write();
    }
  } finally {
    write();
  }
}

function siteSample({ requests, errors, timed, totalMs }: RequestSums): Record<FigureOf<"site">, number> {
  const seconds = usagePeriodMs / 1000;
  return {
    RequestsPerSecond: requests / seconds,
    ErrorsPerSecond: errors / seconds,
    ResponseMs: timed > 0 ? totalMs / timed : 0,
    TimedPerSecond: timed / seconds,
    WaitedMsPerSecond: totalMs / seconds,
  };
}
