// One result of the network benchmark, with its target.

export interface Figure {
  readonly what: string;
  readonly value: number;
  readonly unit: string;
  /** The measurements of which the value is the median. */
  readonly rounds?: readonly number[];
  readonly atLeast?: number | undefined;
  readonly atMost?: number | undefined;
}

export function isMissed({ value, atLeast = 0, atMost = Number.POSITIVE_INFINITY }: Figure): boolean {
  return !(value >= atLeast && value <= atMost);
}

export function figureRow(figure: Figure): readonly string[] {
  const { what, value, unit, rounds, atLeast, atMost } = figure;
  const target = (atLeast && `≥ ${atLeast}`) ?? (atMost !== undefined && `≤ ${atMost}`);
  const outcome = target ? `${target} ${isMissed(figure) ? "MISSED" : "met"}` : "";
  const show = (each: number): string => each.toFixed(value < 20 ? 2 : 0);
  const range = rounds ? `${show(Math.min(...rounds))} to ${show(Math.max(...rounds))}` : "";
  return [what, `${show(value)} ${unit}`, range, outcome];
}
