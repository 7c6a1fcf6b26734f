// The past of a service, a node or a site: the range, the charts, and what happened in the selected period.

import { useEffect, useLayoutEffect, useMemo, useState } from "preact/hooks";
import type { Coverage, PastPeriods } from "../../../../docker/index.ts";
import type { Board } from "../../../board/board.ts";
import type { Timeline as Answer, Period } from "../../messages.ts";
import type { Figure } from "../figures.ts";
import { periodText } from "../format.ts";
import { coverageNotes, frameOf } from "../marks.ts";
import { type Cursor, parsePeriodParam, parseRange, periodParam, type Range, ranges } from "../periods.ts";
import { setParams, useRoute } from "../route.ts";
import { type Session, useFetch } from "../server.ts";
import { Empty, Failure, Notices, Section } from "./basics.tsx";
import { Chart, type Frame } from "./chart.tsx";
import { PeriodDetails } from "./period.tsx";

interface Props<History> {
  session: Session;
  title: string;
  /** Such as `nodes/ID`. */
  path: string;
  /** The service whose requests a period lists. Absent: those of all sites. */
  site?: string | undefined;
  /** Each chart takes the whole width. */
  isStacked?: boolean;
  groups: (history: History) => readonly { readonly title?: string; readonly figures: readonly Figure[] }[];
}

export function Timeline<History extends PastPeriods>(props: Props<History>) {
  const { session, title, path, site, isStacked, groups } = props;
  const view = useView();
  const [cursor, point] = useState<Cursor>();
  useEffect(() => {
    const onKey = ({ key }: KeyboardEvent) =>
      key === "Escape" && !document.querySelector("dialog[open]") && select(undefined);
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  }, []);
  const recent = useRecent(session.board, view.range);
  const { since, until } = view.zoom ?? recent;
  const { value, error } = useFetch<Answer<History>>(`${path}/timeline?since=${since}&until=${until}`, recent);
  // A separate request says which parts of the period have no history. It is slow, because the leader looks at each
  // minute, so the charts do not wait for it. `nodes/ID` is split into `node` and the ID.
  const [type, name] = path.split(/s\/(.*)/);
  const coverage = useFetch<Coverage>(`past/${type}/objects?since=${since}&until=${until}&name=${name}`, recent).value;
  const shown = useMemo(() => value && { ...frameOf(value), groups: groups(value.history) }, [value]);
  const frame: Frame | undefined = shown && { ...shown, cursor, point, selected: view.selected, select };
  const aside = (
    <div class="row">
      {view.zoom && <span class="muted">{periodText(view.zoom)}</span>}
      <RangeControl
        range={view.zoom ? undefined : view.range}
        onChange={(range) => setParams({ range, zoom: "" }, "step")}
      />
    </div>
  );
  return (
    <Section title={title} aside={aside}>
      <Failure text={error} />
      {frame === undefined && error === undefined && <Empty>Loading…</Empty>}
      {frame && (
        <div class={isStacked ? "timeline stacked" : "timeline"}>
          {shown?.groups.map(({ title, figures }) => (
            <div class="charts" key={title}>
              {title && <h3>{title}</h3>}
              {figures.map((figure, at) => (
                <Chart key={`${figure.title} ${figure.lines.length}`} {...{ figure, frame }} hasLabels={at === 0} />
              ))}
            </div>
          ))}
        </div>
      )}
      {frame && <Legend step={frame.axis.step} />}
      <Notices texts={[...(coverage ? coverageNotes(coverage) : []), ...(shown?.notes ?? [])]} />
      {frame && view.selected && (
        <PeriodDetails
          {...{ session, site }}
          marks={frame.marks}
          period={view.selected}
          onZoom={(zoom) => setParams({ zoom: periodParam(zoom) }, "step")}
          onClear={() => select(undefined)}
        />
      )}
    </Section>
  );
}

/** Stays from page to page, so that one can follow a period from a site to its service and its node. */
let lastParams = { range: "Hour", zoom: "", period: "" };

/** `zoom` is shown instead of the range. An address without a range comes from a link, and gets the last view. */
function useView() {
  const { params } = useRoute();
  const range = params.get("range");
  if (range) lastParams = { range, zoom: params.get("zoom") ?? "", period: params.get("period") ?? "" };
  const { zoom, period } = lastParams;
  useLayoutEffect(() => {
    if (!range) setParams(lastParams);
  }, [range]);
  return {
    range: parseRange(lastParams.range) ?? "Hour",
    zoom: parsePeriodParam(zoom),
    selected: useMemo(() => parsePeriodParam(period), [period]),
  };
}

function select(period: Period | undefined): void {
  setParams({ period: periodParam(period) });
}

/** The range up to the leader's present, whatever the browser's clock says. It moves on from time to time. */
export function useRecent({ atMs }: Board, range: Range): Period {
  const until = Math.ceil(atMs / 1000);
  return useMemo(
    () => ({ since: until - ranges[range], until }),
    [range, Math.floor(until / (range === "Hour" ? 5 : 60))],
  );
}

export function RangeControl({ range, onChange }: { range: Range | undefined; onChange: (range: Range) => void }) {
  return (
    <fieldset class="ranges" aria-label="Range">
      {(Object.keys(ranges) as Range[]).map((each) => (
        <button type="button" aria-pressed={each === range} onClick={() => onChange(each)}>
          {each}
        </button>
      ))}
    </fieldset>
  );
}

function Legend({ step }: { step: number }) {
  const length = step < 60 ? `${step} s` : step < 3_600 ? `${step / 60} min` : `${step / 3_600} h`;
  return (
    <div class="legend muted">
      <span>
        <i class="swatch line-0" /> mean of {length}
      </span>
      <span>
        <i class="swatch peak" /> peak
      </span>
      <span>
        <i class="swatch gap" /> not measured
      </span>
      <p class="wide">Drag across a chart, or use Shift and the arrow keys, to see what happened</p>
      <p class="narrow">Drag across a chart to see what happened</p>
    </div>
  );
}
