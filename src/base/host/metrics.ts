// Instruments, with one registry per daemon. They only store numbers, which are read when Prometheus asks. Passing each
// value to prom-client took microseconds, and a write makes a dozen. Only its text format is used.

import type { Metric, Registry as PromRegistry } from "prom-client";
// @ts-expect-error This file has no types. The package's index would load 40 more files and several of Node's modules.
import Registry from "prom-client/lib/registry.js";
import type { Counter, Gauge, Histogram, Metrics } from "../metrics.js";

export interface MetricsRegistry extends Metrics {
  /** Everything in Prometheus' text format. */
  render(): Promise<string>;
  readonly contentType: string;
}

/** From a tenth of a millisecond to a minute. */
const buckets = [0.0001, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60];

export function openMetrics(): MetricsRegistry {
  const registry = new (Registry as typeof PromRegistry)();
  const counters = new Map<string, Counter>();
  const gauges = new Map<string, Gauge>();
  const histograms = new Map<string, Histogram>();
  return {
    counter: (name, help, labels = []) =>
      madeOnce(counters, name, () => {
        const cells = new Cells(labels, () => ({ value: 0 }));
        register(registry, { name, help, type: "counter", values: () => cells.all(valueOf) });
        return {
          add: (amount = 1, values = {}) => {
            cells.of(values).value += amount;
          },
        };
      }),
    gauge: (name, help, labels = []) =>
      madeOnce(gauges, name, () => {
        const cells = new Cells(labels, () => ({ value: 0 }));
        register(registry, { name, help, type: "gauge", values: () => cells.all(valueOf) });
        return {
          set: (value, values = {}) => {
            cells.of(values).value = value;
          },
        };
      }),
    histogram: (name, help, labels = []) =>
      madeOnce(histograms, name, () => {
        const cells = new Cells(labels, newDistribution);
        const values = () => cells.all((cell, of) => distributionOf(name, cell, of));
        register(registry, { name, help, type: "histogram", values });
        return { observe: (seconds, values = {}) => observe(cells.of(values), seconds) };
      }),
    collected(name, help, values) {
      registry.removeSingleMetric(name);
      register(registry, { name, help, type: name.endsWith("_total") ? "counter" : "gauge", values });
    },
    render: () => registry.metrics(),
    contentType: registry.contentType,
  };
}

type Labels = Readonly<Record<string, string>>;

/** A line of the text format. */
interface Line {
  readonly labels: Readonly<Record<string, string | number>>;
  readonly value: number;
  /** Set if it differs from the metric's own name. */
  readonly metricName?: string;
}

/** The values of an instrument, by the values of its labels. */
class Cells<Cell> {
  readonly #names: readonly string[];
  readonly #newCell: () => Cell;
  readonly #cells = new Map<string, { readonly labels: Labels; readonly cell: Cell }>();

  constructor(names: readonly string[], newCell: () => Cell) {
    this.#names = names;
    this.#newCell = newCell;
    // Without labels there is one value, which exists from the start.
    if (names.length === 0) this.of({});
  }

  of(labels: Labels): Cell {
    const key = this.#keyOf(labels);
    const known = this.#cells.get(key);
    if (known !== undefined) return known.cell;
    const cell = this.#newCell();
    this.#cells.set(key, { labels: { ...labels }, cell });
    return cell;
  }

  all(lines: (cell: Cell, labels: Labels) => readonly Line[]): readonly Line[] {
    return [...this.#cells.values()].flatMap(({ cell, labels }) => lines(cell, labels));
  }

  #keyOf(labels: Labels): string {
    let key = "";
    for (const name of this.#names) key += `${labels[name] ?? ""}\n`;
    return key;
  }
}

function valueOf({ value }: { readonly value: number }, labels: Labels): readonly Line[] {
  return [{ labels, value }];
}

interface Distribution {
  /** Counts by the first bucket that a value fits into. The last is for values that fit into none. */
  readonly counts: number[];
  sum: number;
}

function newDistribution(): Distribution {
  return { counts: [...buckets, 0].map(() => 0), sum: 0 };
}

function observe(distribution: Distribution, seconds: number): void {
  let at = 0;
  while (at < buckets.length && seconds > (buckets[at] ?? 0)) at += 1;
  distribution.counts[at] = (distribution.counts[at] ?? 0) + 1;
  distribution.sum += seconds;
}

function distributionOf(name: string, { counts, sum }: Distribution, labels: Labels): readonly Line[] {
  let total = 0;
  const lines: Line[] = counts.map((count, at) => {
    total += count;
    return { metricName: `${name}_bucket`, labels: { le: buckets[at] ?? "+Inf", ...labels }, value: total };
  });
  return [
    ...lines,
    { metricName: `${name}_sum`, labels, value: sum },
    { metricName: `${name}_count`, labels, value: total },
  ];
}

interface Described {
  readonly name: string;
  readonly help: string;
  readonly type: "counter" | "gauge" | "histogram";
  readonly values: () => readonly Line[];
}

/** The registry needs only a metric's name and `get`. */
function register(registry: PromRegistry, { values, ...described }: Described): void {
  const metric = { ...described, get: () => Promise.resolve({ ...described, values: values() }) };
  registry.registerMetric(metric as unknown as Metric);
}

function madeOnce<T>(known: Map<string, T>, name: string, make: () => T): T {
  const found = known.get(name);
  if (found !== undefined) return found;
  const made = make();
  known.set(name, made);
  return made;
}
