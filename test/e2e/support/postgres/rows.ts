// Evaluates the rows that the writers have logged as confirmed. Pure.

export interface Row {
  readonly writer: string;
  /** The service's name, or the address of one proxy. */
  readonly server: string;
  readonly id: string;
  readonly sentMs: number;
  readonly confirmedMs: number;
  /** Each promotion begins a new timeline, so it names the primary that confirmed the row. */
  readonly timeline: number;
}

export function parseRows(log: string): Row[] {
  return [...log.matchAll(/^(\S+) (\S+) (\S+) (\d+) (\d+) (\d+)\n/gm)].map(
    ([, writer = "", server = "", id = "", sent, confirmed, timeline]) => ({
      writer,
      server,
      id,
      sentMs: Number(sent),
      confirmedMs: Number(confirmed),
      timeline: Number(timeline),
    }),
  );
}

/** Returns the rows that a primary confirmed, although its successor had confirmed a row before they were sent. */
export function splitBrainRows(rows: readonly Row[]): readonly Row[] {
  const firstMs = new Map<number, number>();
  for (const { timeline, confirmedMs } of rows)
    firstMs.set(timeline, Math.min(confirmedMs, firstMs.get(timeline) ?? confirmedMs));
  const begins = [...firstMs];
  return rows.filter((row) => begins.some(([timeline, ms]) => timeline > row.timeline && ms < row.sentMs));
}

/** Returns the longest time without a confirmed row. */
export function longestPauseMs(rows: readonly Row[], fromMs: number, toMs: number): number {
  const within = rows.map(({ confirmedMs }) => confirmedMs).filter((ms) => ms > fromMs && ms < toMs);
  const ends = [...within.toSorted((a, b) => a - b), toMs];
  return Math.max(...ends.map((ms, at) => ms - (ends[at - 1] ?? fromMs)));
}
