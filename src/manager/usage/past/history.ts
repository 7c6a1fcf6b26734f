// The last 30 days of all services, nodes and sites, as the leader records and reads them. No read rejects.

import type {
  PastDisk,
  PastFigures,
  PastNodeUsage,
  PastPeriods,
  PastRequests,
  PastUsage,
} from "../../../docker/index.ts";
import { type PastRange, usagePeriodMs } from "../../../model/index.ts";
import { Copies, type CopiesModules } from "./copies.ts";
import { figuresIn, periodsOf, shortened, slotsFor } from "./periods.ts";
import { type RecorderModules, record } from "./recorder.ts";
import { keptMs } from "./rings.ts";
import { diskKey, diskOf, type FigureOf, type Kind, pulseKey, seriesName } from "./series.ts";

/** A node whose data moves between directories can have had many. */
const disksMax = 20;
/** As a node reports them. */
const diskOrder: readonly PastDisk["Use"][] = ["skep", "engine", "data"];
/** A working leader has written all samples that are older. */
const lagMaxMs = 80_000;
/** A new leader has taken its first sample within this time. */
const settleMs = 30_000;
/** The oldest slot is overwritten while it is read, and `--since 30d` takes a moment to arrive. */
const edgeMs = 5 * 60_000;
const witnessesMax = 20;
const pulse = seriesName("node", pulseKey);

export type PastUsageModules = CopiesModules & Pick<RecorderModules, "measure">;

export class PastUsageReader {
  readonly copies: Copies;
  readonly #modules: PastUsageModules;

  constructor(modules: PastUsageModules) {
    this.#modules = modules;
    this.copies = new Copies(modules);
  }

  /** Rejects with the signal's reason. */
  async run(signal: AbortSignal): Promise<void> {
    const { copies } = this;
    await Promise.all([record({ ...this.#modules, copies }, signal), copies.run(signal)]);
  }

  /** The names of the services or the IDs of the nodes that have a history, also if they were removed. */
  async keys(kind: "service" | "site" | "node"): Promise<readonly string[]> {
    const names = await this.copies.names();
    const prefix = seriesName(kind, "");
    return names.flatMap((name) => (name.startsWith(prefix) && name !== pulse ? name.slice(prefix.length) : []));
  }

  /** The parts of the range that are older than the history, or in which a whole minute or slot has no sample at all. */
  async gaps(range: PastRange): Promise<readonly PastRange[]> {
    const { nowMs } = this.#modules.time;
    const sinceMs = Math.max(range.sinceMs, nowMs - keptMs + edgeMs);
    const periods = this.#periodsOf({ sinceMs, untilMs: Math.min(range.untilMs, nowMs - settleMs), stepMs: 60_000 });
    const read = async (key: string) => (await this.#read("node", key, periods, range)).MeasuredSeconds;
    const measured = [await read(pulseKey)];
    // A history below format 11 has no pulse, so its nodes stand in.
    const others = measured[0]?.includes(0) ? (await this.keys("node")).slice(0, witnessesMax) : [];
    measured.push(...(await Promise.all(others.map(read))));
    const isTooOld = range.sinceMs < Math.min(range.untilMs, nowMs - keptMs - edgeMs);
    const gaps = isTooOld ? [{ ...range, untilMs: Math.min(range.untilMs, sinceMs) }] : [];
    for (const [at, time] of periods.Times.entries()) {
      if (measured.some((seconds) => seconds[at])) continue;
      const continued = (gaps.at(-1)?.untilMs ?? 0) >= time * 1000 ? gaps.pop() : undefined;
      gaps.push({ sinceMs: continued?.sinceMs ?? time * 1000, untilMs: (time + periods.StepSeconds) * 1000 });
    }
    return gaps;
  }

  async service(name: string, range: PastRange, periods = this.#periodsOf(range)): Promise<PastUsage> {
    return { ...periods, ...(await this.#read("service", name, periods, range)) };
  }

  async host(nodeId: string, range: PastRange, periods = this.#periodsOf(range)) {
    return { ...periods, ...(await this.#read("host", nodeId, periods, range)) };
  }

  async disks(nodeId: string, range: PastRange, periods = this.#periodsOf(range)) {
    const names = await (range.isLocal ? this.#modules.own.names() : this.copies.names());
    // The series that were written last come last.
    const stored = names.filter((name) => name.startsWith(seriesName("disk", `${nodeId}.`))).slice(-disksMax);
    const all: readonly PastDisk[] = await Promise.all(
      stored
        .map(diskOf)
        .sort((a, b) => diskOrder.indexOf(a.Use) - diskOrder.indexOf(b.Use))
        .map(async (disk) => ({ ...disk, ...(await this.#read("disk", diskKey(nodeId, disk), periods, range)) })),
    );
    return { ...periods, Disks: all.filter(({ MeasuredSeconds }) => MeasuredSeconds.some(Boolean)) };
  }

  async node(nodeId: string, range: PastRange, periods = this.#periodsOf(range)): Promise<PastNodeUsage> {
    const [tasks, Host, { Disks }] = await Promise.all([
      this.#read("node", nodeId, periods, range),
      this.#read("host", nodeId, periods, range),
      this.disks(nodeId, range, periods),
    ]);
    return { ...periods, ...tasks, Host, Disks };
  }

  async requests(serviceName: string, range: PastRange, periods = this.#periodsOf(range)): Promise<PastRequests> {
    const { TimedPerSecond, WaitedMsPerSecond, Peaks, ...rates } = await this.#read(
      "site",
      serviceName,
      periods,
      range,
    );
    return {
      ...periods,
      ...rates,
      ResponseMs: TimedPerSecond.map((timed, at) => (timed ? shortened((WaitedMsPerSecond[at] ?? 0) / timed) : null)),
      Peaks: {
        RequestsPerSecond: Peaks.RequestsPerSecond,
        ErrorsPerSecond: Peaks.ErrorsPerSecond,
        ResponseMs: Peaks.ResponseMs.map((ms, at) => (TimedPerSecond[at] ? ms : null)),
      },
    };
  }

  #periodsOf(range: PastRange): PastPeriods {
    const { nowMs } = this.#modules.time;
    // A period whose first sample is still to come would look like an outage.
    const endMs = Math.max(nowMs - lagMaxMs, ((this.copies.addedTick ?? Infinity) + 1) * usagePeriodMs);
    return periodsOf({ ...range, untilMs: Math.min(range.untilMs, endMs) }, nowMs);
  }

  async #read<K extends Kind>(
    kind: K,
    key: string,
    periods: PastPeriods,
    { isLocal = false }: PastRange,
  ): Promise<PastFigures<FigureOf<K>>> {
    const name = seriesName(kind, key);
    const { nowMs } = this.#modules.time;
    // A comparison with the other copies needs the whole file.
    const file = await this.#modules.own.read(name, kind, isLocal ? slotsFor(periods, nowMs) : undefined);
    const { figures, hasGap } = figuresIn(file, kind, periods, nowMs);
    if (isLocal || !hasGap) return figures;
    await this.copies.fill(name, file);
    return figuresIn(file, kind, periods, nowMs).figures;
  }
}
