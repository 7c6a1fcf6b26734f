// Draws lines over time with uPlot. Only pages with a chart load this file.
// It imports no other file of the pages: shared code becomes a chunk, which costs the first page a round trip.

import uPlot from "uplot";

export interface PlotOptions {
  readonly lines: number;
  readonly show: (value: number) => string;
  readonly showTime: (seconds: number) => string;
  /** The possible distances between two grid lines, smallest first. */
  readonly steps: number[];
  readonly onPoint: (index: number | undefined) => void;
}

export interface Plot {
  readonly draw: (seconds: readonly number[], columns: readonly (readonly (number | null)[])[]) => void;
  readonly destroy: () => void;
}

const shortestSeconds = 120;

export function createPlot(element: HTMLElement, { lines, show, showTime, steps, onPoint }: PlotOptions): Plot {
  const style = getComputedStyle(element);
  const colour =
    (name: string, alpha = "") =>
    () =>
      style.getPropertyValue(`--${name}`) + alpha;
  const size = () => ({ width: element.clientWidth, height: element.clientHeight });
  const axis = { stroke: colour("muted"), font: `11px ${style.fontFamily}`, ticks: { show: false } };
  const options: uPlot.Options = {
    ...size(),
    padding: [8, 16, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false } },
    hooks: { setCursor: [({ cursor }) => onPoint(cursor.idx ?? undefined)] },
    scales: {
      x: { time: false, range: ({ data: [times] }) => timeRange(times[0] ?? 0, times[times.length - 1] ?? 0) },
      y: { range: (_plot, _min, max) => [0, Math.max(max * 1.2, 2 * (steps[0] ?? 1))] },
    },
    axes: [
      {
        ...axis,
        size: 22,
        grid: { show: false },
        incrs: [60, 120, 300, 600, 1200, 3600],
        values: (_, ticks) => ticks.map(showTime),
      },
      {
        ...axis,
        size: 62,
        space: 22,
        grid: { stroke: colour("border"), width: 1 },
        incrs: steps,
        values: (_, ticks) => ticks.map(show),
      },
    ],
    series: [
      {},
      ...Array.from({ length: lines }, (_, at) => ({
        stroke: colour(`line-${at}`),
        fill: colour(`line-${at}`, "1a"),
        width: 2,
        points: { show: ({ data: [times] }: uPlot) => times.length === 1 },
      })),
    ],
  };
  const plot = new uPlot(options, [], element);
  const observer = new ResizeObserver(() => plot.setSize(size()));
  observer.observe(element);
  const scheme = matchMedia("(prefers-color-scheme: dark)");
  scheme.onchange = () => plot.redraw();
  return {
    draw: (seconds, columns) => plot.setData([[...seconds], ...columns.map((column) => [...column])]),
    destroy() {
      scheme.onchange = null;
      observer.disconnect();
      plot.destroy();
    },
  };
}

function timeRange(first: number, last: number): [number, number] {
  return [Math.min(first, last - shortestSeconds), last];
}
