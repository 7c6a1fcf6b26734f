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
import { diskKey, diskOf, type FigureOf, type Kind, seriesName } from "./series.ts";

/** A node whose data moves between directories can have had many. */
const disksMax = 20;
/** A working leader has written all samples that are older. */
const lagMaxMs = 80_000;

export interface PastUsageModules extends CopiesModules, Pick<RecorderModules, "measure"> {
  /** The disks that the node has now. */
  readonly disksOf: (nodeId: string) => readonly Pick<PastDisk, "Use" | "Path">[];
}

export class PastUsageReader {
  readonly #modules: PastUsageModules;
  readonly #copies: Copies;

  constructor(modules: PastUsageModules) {
    this.#modules = modules;
    this.#copies = new Copies(modules);
  }

  /** Rejects with the signal's reason. */
  async run(signal: AbortSignal): Promise<void> {
    const copies = this.#copies;
    await Promise.all([record({ ...this.#modules, copies }, signal), copies.run(signal)]);
  }

  /** Whether there is a history under this name, also if the service was removed. */
  async hasService(name: string): Promise<boolean> {
    const names = await this.#modules.own.names();
    return names.includes(seriesName("service", name)) || names.includes(seriesName("site", name));
  }

  async service(name: string, range: PastRange, periods = this.#periodsOf(range)): Promise<PastUsage> {
    return { ...periods, ...(await this.#read("service", name, periods, range)) };
  }

  async host(nodeId: string, range: PastRange, periods = this.#periodsOf(range)) {
    return { ...periods, ...(await this.#read("host", nodeId, periods, range)) };
  }

  async disks(nodeId: string, range: PastRange, periods = this.#periodsOf(range)) {
    const { own, disksOf } = this.#modules;
    const stored = (await own.names()).filter((name) => name.startsWith(seriesName("disk", `${nodeId}.`)));
    const disks = new Map<string, Pick<PastDisk, "Use" | "Path">>();
    for (const { Use, Path } of [...disksOf(nodeId), ...stored.reverse().map(diskOf)]) {
      const key = diskKey(nodeId, { Use, Path });
      if (!disks.has(key) && disks.size < disksMax) disks.set(key, { Use, Path });
    }
    const all: readonly PastDisk[] = await Promise.all(
      [...disks].map(async ([key, disk]) => ({ ...disk, ...(await this.#read("disk", key, periods, range)) })),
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
    const endMs = Math.max(nowMs - lagMaxMs, ((this.#copies.addedTick ?? Infinity) + 1) * usagePeriodMs);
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
    if (isLocal || !hasGap || !(await this.#copies.fill(name, file, Math.floor(nowMs / usagePeriodMs)))) return figures;
    return figuresIn(file, kind, periods, nowMs).figures;
  }
}
