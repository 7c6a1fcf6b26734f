// The usage of a service or a node in the last hour.

import { useEffect, useRef, useState } from "preact/hooks";
import type { UsageHistory, UsageSample } from "../../../../docker/index.js";
import type { Board } from "../../../board/board.js";
import { bytes, clockTime, cpuPercent, rate } from "../format.js";
import { useFetch } from "../server.js";
import type { Plot, PlotOptions } from "./plot.js";

interface Measure extends Pick<PlotOptions, "show" | "steps"> {
  readonly title: string;
  readonly lines: readonly (readonly [key: keyof UsageSample, name: string])[];
}

const byteSteps = Array.from({ length: 45 }, (_, at) => 256 * 2 ** at);
const cpuSteps = [1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13].flatMap((step) => [step, 2 * step, 5 * step]);
const measures: readonly Measure[] = [
  { title: "CPU", show: cpuPercent, steps: cpuSteps, lines: [["NanoCPUs", ""]] },
  { title: "Memory", show: bytes, steps: byteSteps, lines: [["MemoryBytes", ""]] },
  {
    title: "Network",
    show: rate,
    steps: byteSteps,
    lines: [
      ["RxBytesPerSecond", "in"],
      ["TxBytesPerSecond", "out"],
    ],
  },
];

/** Shows nothing until there is a sample. */
export function UsageCharts({ board, path }: { board: Board; path: string }) {
  const { value: history } = useFetch<UsageHistory>(`${path}/usage`, board.usage);
  if (!history?.MemoryBytes.some((value) => value !== null)) return null;
  return (
    <div class="charts">
      {measures.map((measure) => (
        <Chart measure={measure} history={history} />
      ))}
    </div>
  );
}

function Chart({ measure, history }: { measure: Measure; history: UsageHistory }) {
  const { title, lines, show, steps } = measure;
  const element = useRef<HTMLDivElement>(null);
  const [plot, setPlot] = useState<Plot>();
  const [pointed, onPoint] = useState<number>();
  useEffect(() => {
    const showTime = (seconds: number): string => clockTime(seconds * 1000).slice(0, 5);
    const options = { lines: lines.length, show, showTime, steps, onPoint };
    void import("./plot.js").then(({ createPlot }) => element.current && setPlot(createPlot(element.current, options)));
  }, []);
  useEffect(() => plot?.destroy, [plot]);
  useEffect(
    () =>
      plot?.draw(
        history.Times,
        lines.map(([key]) => history[key]),
      ),
    [plot, history],
  );
  const at = pointed ?? history.Times.length - 1;
  return (
    <figure class="card chart">
      <figcaption class="row">
        <h3>{pointed === undefined ? title : clockTime(1000 * (history.Times[at] ?? 0))}</h3>
        {lines.map(([key, name], line) => {
          const value = history[key][at];
          return (
            <span class="row">
              {name && <i class={`swatch line-${line}`} />}
              <b>{typeof value === "number" ? show(value) : "–"}</b>
              {name}
            </span>
          );
        })}
      </figcaption>
      <div ref={element} class="plot" />
    </figure>
  );
}
