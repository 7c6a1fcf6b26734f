// The last 30 days of all services, nodes and sites, as the leader records and reads them. No read rejects.

import type { PastDisk, PastNodeUsage, PastPeriods, PastRequests, PastUsage } from "../../../docker/index.ts";
import { type PastRange, usagePeriodMs } from "../../../model/index.ts";
import { Copies, type CopiesModules } from "./copies.ts";
import { figuresIn, periodsOf, shortened, slotsFor } from "./periods.ts";
import { type RecorderModules, record } from "./recorder.ts";
import { keptMs } from "./rings.ts";
import {
  diskKey,
  diskOf,
  erasedKeyPrefix,
  figuresOf,
  type Kind,
  kindOf,
  pulseFigureOf,
  pulseKey,
  seriesName,
} from "./series.ts";

/** The most disks that are read for one node. A node whose data moves between directories can have had many. */
const disksMax = 20;
/** The order of the disks in a response, which is also the order in which a node reports them. */
const diskOrder: readonly PastDisk["Use"][] = ["skep", "engine", "data"];
/** A working leader has written all samples that are older. */
const lagMaxMs = 80_000;
/** A new leader has taken its first sample within this time. */
const settleMs = 30_000;
/** A margin at the start of the history, whose oldest samples are being overwritten while a request is under way. */
const edgeMs = 5 * 60_000;
/** The most node series that are read to confirm that a period has samples. */
const witnessesMax = 20;
/** This series gets a sample whenever a leader records, with the number of other samples taken at that moment. */
const pulse = seriesName("node", pulseKey);

export type PastUsageModules = CopiesModules & RecorderModules;

export class PastUsageReader {
  /** Each manager keeps a copy of the history. Gaps in this manager's copy are filled from the others. */
  readonly copies: Copies;
  readonly #modules: PastUsageModules;

  constructor(modules: PastUsageModules) {
    this.#modules = modules;
    this.copies = new Copies(modules);
  }

  /** Rejects with the signal's reason. */
  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([record(this.#modules, this.copies, signal), this.copies.run(signal)]);
  }

  /** The names of the services or the IDs of the nodes that have a history, also if they were removed. */
  async keys(kind: Kind): Promise<readonly string[]> {
    const names = await this.copies.names();
    const prefix = seriesName(kind, "");
    const keys = names.flatMap((name) => (name.startsWith(prefix) && name !== pulse ? name.slice(prefix.length) : []));
    return keys.filter((key) => !key.startsWith(erasedKeyPrefix));
  }

  /**
   * The parts of the range that are older than the history, or in which a whole minute or slot has no sample at all.
   * `isPartial`: the objects with these keys, or any of the type, may have lost samples.
   */
  async gaps(range: PastRange, type: Kind, keys?: readonly string[]) {
    const { nowMs } = this.#modules.time;
    const sinceMs = Math.max(range.sinceMs, nowMs - keptMs + edgeMs);
    const periods = this.#periodsOf({ sinceMs, untilMs: Math.min(range.untilMs, nowMs - settleMs), stepMs: 60_000 });
    const beats = await this.#read("node", pulseKey, range, periods);
    // For each period, the seconds in which a leader was recording.
    const led = beats.MeasuredSeconds;
    const names = await this.copies.names();
    // Data from before format level 11 has no pulse. There, a sample of any node shows that a leader was recording.
    const nodes = led.includes(0) ? names.filter((name) => kindOf(name) === "node") : [];
    const witnessed = await this.#secondsOf(nodes.slice(0, witnessesMax), periods, false);
    const damaged = await this.#damagedPeriods(beats, names, type, keys);
    const isTooOld = range.sinceMs < Math.min(range.untilMs, nowMs - keptMs - edgeMs);
    const gaps = isTooOld ? [{ ...range, untilMs: Math.min(range.untilMs, sinceMs), isPartial: false }] : [];
    for (const [at, time] of periods.Times.entries()) {
      const isPartial = damaged.has(at);
      if (!isPartial && (led[at] || witnessed[at])) continue;
      const last = gaps.at(-1);
      const untilMs = (time + periods.StepSeconds) * 1000;
      if (last?.isPartial === isPartial && last.untilMs >= time * 1000) last.untilMs = untilMs;
      else gaps.push({ sinceMs: time * 1000, untilMs, isPartial });
    }
    return gaps;
  }

  /**
   * Returns the indexes of the periods that have lost samples. Every recorded period starts as a suspect (`open`). It
   * is cleared if the series of `keys` cover all of it, or if all series together have as many samples as the pulse
   * counted.
   */
  async #damagedPeriods(beats: PastUsage, stored: readonly string[], type: Kind, keys?: readonly string[]) {
    const figure = pulseFigureOf(type);
    const { MeasuredSeconds: led, [figure]: counts } = beats;
    const all = stored.filter((name) => name !== pulse && pulseFigureOf(kindOf(name)) === figure);
    const own = all.filter((name) => keys?.includes(name.split(".")[1] ?? ""));
    let open = [...led.keys()].filter((at) => led[at]);
    const prove = async (names: readonly string[], isLocal: boolean, countAt: (at: number) => number) => {
      const seconds = await this.#secondsOf(open.length > 0 ? names : [], beats, isLocal);
      // A period stays suspect if it has fewer measured seconds than expected. Rounding may account for half a sample.
      open = open.filter((at) => (seconds[at] ?? 0) + usagePeriodMs / 2000 < countAt(at) * (led[at] ?? 0));
    };
    if (keys) await prove(own, false, () => Math.max(own.length, keys.length));
    // The local copy is tried first. The other managers are asked only if suspects remain.
    for (const isLocal of [true, false]) await prove(all, isLocal, (at) => counts[at] ?? 0);
    return new Set(open);
  }

  service(name: string, range: PastRange): Promise<PastUsage> {
    return this.#read("service", name, range);
  }

  host(nodeId: string, range: PastRange) {
    return this.#read("host", nodeId, range);
  }

  async disks(nodeId: string, range: PastRange, periods = this.#periodsOf(range)) {
    const names = await (range.isLocal ? this.#modules.own.names() : this.copies.names());
    // The series that were written last come last.
    const stored = names.filter((name) => name.startsWith(seriesName("disk", `${nodeId}.`))).slice(-disksMax);
    const Disks: PastDisk[] = [];
    for (const disk of stored.map(diskOf).sort((a, b) => diskOrder.indexOf(a.Use) - diskOrder.indexOf(b.Use))) {
      const figures = await this.#figures("disk", seriesName("disk", diskKey(nodeId, disk)), periods, range.isLocal);
      if (figures.MeasuredSeconds.some(Boolean)) Disks.push({ ...disk, ...figures });
    }
    return { ...periods, Disks };
  }

  async node(nodeId: string, range: PastRange): Promise<PastNodeUsage> {
    const periods = this.#periodsOf(range);
    const [tasks, Host, { Disks }] = await Promise.all([
      this.#read("node", nodeId, range, periods),
      this.#figures("host", seriesName("host", nodeId), periods, range.isLocal),
      this.disks(nodeId, range, periods),
    ]);
    return { ...tasks, Host, Disks };
  }

  async requests(serviceName: string, range: PastRange): Promise<PastRequests> {
    const { TimedPerSecond, WaitedMsPerSecond, Peaks, ...rates } = await this.#read("site", serviceName, range);
    return {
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

  async #read<K extends Kind>(kind: K, key: string, range: PastRange, periods = this.#periodsOf(range)) {
    return { ...periods, ...(await this.#figures(kind, seriesName(kind, key), periods, range.isLocal)) };
  }

  /** The seconds of each period that these series have together. */
  async #secondsOf(names: readonly string[], periods: PastPeriods, isLocal: boolean): Promise<readonly number[]> {
    let sums = periods.Times.map(() => 0);
    for (const name of names) {
      const { MeasuredSeconds } = await this.#figures(kindOf(name) ?? "node", name, periods, isLocal, []);
      sums = sums.map((sum, at) => sum + (MeasuredSeconds[at] ?? 0));
    }
    return sums;
  }

  async #figures<K extends Kind>(kind: K, name: string, periods: PastPeriods, isLocal = false, wanted?: readonly []) {
    const { nowMs } = this.#modules.time;
    // A comparison with the other copies needs the whole file.
    const file = await this.#modules.own.read(name, kind, isLocal ? slotsFor(periods, nowMs) : undefined);
    const read = () => figuresIn<K>(file, wanted ?? figuresOf[kind], periods, nowMs);
    const { figures, hasGap } = read();
    if (isLocal || !hasGap) return figures;
    await this.copies.fill(name, file);
    return read().figures;
  }
}
