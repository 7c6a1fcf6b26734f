// The last hour of one kind of object, in memory, up to a maximum number. Time is counted in ticks of `usagePeriodMs`.

import type { UsageHistory, UsageSample } from "../../docker/index.ts";
import { usagePeriodMs } from "../../model/index.ts";
import { positionOf, type Ring, Slots } from "./past/rings.ts";
import { taskFigures } from "./past/series.ts";

const historyTicks = (60 * 60_000) / usagePeriodMs;

interface Series {
  readonly slots: Slots;
  readonly firstTick: number;
  lastTick: number;
}

export class Histories {
  readonly #seriesMax: number;
  readonly #ring: Ring;
  readonly #onFull: (count: number) => void;
  readonly #series = new Map<string, Series>();
  #hasSurplus = false;

  /**
   * A point of a chart is the mean of `ticksPerPoint` samples. `onFull` gets the number of objects beyond `seriesMax`,
   * each time that the limit is first exceeded.
   */
  constructor(seriesMax: number, ticksPerPoint: number, onFull: (count: number) => void) {
    this.#seriesMax = seriesMax;
    this.#ring = { first: 0, slots: historyTicks / ticksPerPoint, ticksPerSlot: ticksPerPoint };
    this.#onFull = onFull;
  }

  get isEmpty(): boolean {
    return this.#series.size === 0;
  }

  /** The hour up to `tick`. `originMs` is the wall time of tick 0. */
  read(id: string, tick: number, originMs: number): UsageHistory {
    const { slots: count, ticksPerSlot } = this.#ring;
    const { slots, firstTick = Infinity, lastTick = 0 } = this.#series.get(id) ?? {};
    const end = Math.floor(Math.max(tick, lastTick) / ticksPerSlot) + 1;
    const start = Math.max(Math.floor(firstTick / ticksPerSlot), end - count);
    const points = Array.from({ length: end - start }, (_, at) => start + at);
    const meanOf = (point: number, figure: number) => {
      const ticks = slots?.ticksAt(point % count, point);
      return slots && ticks ? Math.round(slots.sumAt(point % count, figure) / ticks) : null;
    };
    const columns = taskFigures.map((name, figure) => [name, points.map((point) => meanOf(point, figure))]);
    const Times = points.map((point) => Math.round((originMs + point * ticksPerSlot * usagePeriodMs) / 1000));
    return { Times, ...Object.fromEntries(columns) };
  }

  /** Adds the samples of a tick, one in each step. At the maximum, objects without a sample lose their series. */
  *record(tick: number, samples: ReadonlyMap<string, UsageSample>, exists: (id: string) => boolean): Iterable<void> {
    const isFull = this.#series.size >= this.#seriesMax;
    for (const [id, { lastTick }] of this.#series) {
      if (!samples.has(id) && (isFull || tick - lastTick >= historyTicks || !exists(id))) this.#series.delete(id);
      yield;
    }
    for (const [id, sample] of samples) {
      if (!this.#series.has(id) && this.#series.size >= this.#seriesMax) continue;
      // This reuses the ring buffer of the stored history. It needs no file name, and tasks and nodes have the same
      // figures as the kind "service".
      const first = () => ({ slots: new Slots("", "service", this.#ring.slots), firstTick: tick, lastTick: tick });
      const series = this.#series.getOrInsertComputed(id, first);
      const values = taskFigures.map((figure) => sample[figure]);
      series.slots.add(this.#ring, tick, values, positionOf(this.#ring, tick));
      series.lastTick = tick;
      yield;
    }
    const surplus = samples.size - this.#seriesMax;
    if (surplus > 0 && !this.#hasSurplus) this.#onFull(surplus);
    this.#hasSurplus = surplus > 0;
  }
}
