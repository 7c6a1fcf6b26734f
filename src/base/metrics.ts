// The interface for metrics. The daemon connects it to Prometheus.

export interface Counter {
  add(amount?: number, labels?: Readonly<Record<string, string>>): void;
}

export interface Gauge {
  set(value: number, labels?: Readonly<Record<string, string>>): void;
}

export interface Histogram {
  /** Seconds, as Prometheus wants them. */
  observe(seconds: number, labels?: Readonly<Record<string, string>>): void;
}

/** Gives all current values of a metric. */
export type Collect = () => readonly { readonly labels: Readonly<Record<string, string>>; readonly value: number }[];

/**
 * Makes or finds an instrument. Names have the form `skep_<area>_<what>_<unit>`. The first call fixes the names of the
 * labels.
 */
export interface Metrics {
  counter(name: string, help: string, labels?: readonly string[]): Counter;
  gauge(name: string, help: string, labels?: readonly string[]): Gauge;
  histogram(name: string, help: string, labels?: readonly string[]): Histogram;
  /** For labels that come and go. A name that ends in `_total` is a counter. A later call replaces `collect`. */
  collected(name: string, help: string, collect: Collect): void;
}

const noopInstrument = { add() {}, set() {}, observe() {} };

/** Counts nothing. */
export const silentMetrics: Metrics = {
  counter: () => noopInstrument,
  gauge: () => noopInstrument,
  histogram: () => noopInstrument,
  collected() {},
};
