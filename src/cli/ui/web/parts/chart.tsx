// One figure over time. Its caption sums up the point below the cursor, else the selection, else the whole chart.

import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Period } from "../../messages.ts";
import { type Figure, gapsOf, summaryOf } from "../figures.ts";
import { periodText, tickText } from "../format.ts";
import {
  type Axis,
  afterKey,
  between,
  type ChartMark,
  type Cursor,
  marksIn,
  overlaps,
  type PlacedMark,
  periodAround,
  placeMarks,
  reachPx,
  shareOf,
} from "../periods.ts";
import type { Plot } from "./plot.ts";

/** What the charts of a page share. */
export interface Frame {
  readonly axis: Axis;
  readonly times: readonly number[];
  readonly marks: readonly ChartMark[];
  readonly cursor: Cursor | undefined;
  readonly selected: Period | undefined;
  readonly point: (cursor: Cursor | undefined) => void;
  readonly select: (period: Period | undefined) => void;
}

export function Chart({ figure, frame, hasLabels }: { figure: Figure; frame: Frame; hasLabels: boolean }) {
  const { axis, times, cursor, selected } = frame;
  const element = useRef<HTMLDivElement>(null);
  const [plot, setPlot] = useState<Plot>();
  useLayoutEffect(() => {
    void import("./plot.ts").then(
      ({ createPlot }) => element.current && setPlot(createPlot(element.current, figure, tickText)),
    );
  }, []);
  useEffect(() => plot?.destroy, [plot]);
  useLayoutEffect(() => plot?.draw(figure, times, axis), [plot, times]);
  const pointed = cursor && cursor.anchor === undefined ? between(axis, cursor.at, cursor.at) : undefined;
  const summed =
    pointed ?? (selected && overlaps(selected, axis) ? selected : undefined) ?? between(axis, axis.since, axis.until);
  const summaries = figure.lines.map((line) => summaryOf(line, times, summed));
  return (
    <figure class="card chart">
      <figcaption>
        <h3 class="clip">
          {figure.title}
          {pointed && ` · ${periodText(pointed)}`}
        </h3>
        {figure.lines.map(({ name }, at) => (
          <span class="row muted">
            {name && <i class={`swatch line-${at % 4}`} />}
            {name || "mean"}
            <b>{summaries[at] ? figure.show(summaries[at].mean) : "–"}</b>
            {summaries[at] && `peak ${figure.show(summaries[at].peak)}`}
          </span>
        ))}
      </figcaption>
      <div class="plot">
        <div ref={element} />
        <Area figure={figure} frame={frame} hasLabels={hasLabels} />
      </div>
    </figure>
  );
}

/** Lies over the lines. It has the gaps, the marks and the selection, and takes the pointer and the keys. */
function Area({ figure, frame, hasLabels }: Parameters<typeof Chart>[0]) {
  const { axis, times, marks, cursor, selected, point, select } = frame;
  const element = useRef<HTMLDivElement>(null);
  const [widthPx, setWidth] = useState(0);
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => setWidth(entry?.contentRect.width ?? 0));
    if (element.current) observer.observe(element.current);
    return () => observer.disconnect();
  }, []);
  const secondsPerPx = (axis.until - axis.since) / widthPx;
  const timeOf = ({ clientX }: PointerEvent): number =>
    axis.since + secondsPerPx * (clientX - (element.current?.getBoundingClientRect().left ?? 0));
  const placed = placeMarks(marks, axis, widthPx);
  const [chosen] = selected ? marksIn(marks, selected) : [];
  const pressedAt = useRef<number | undefined>(undefined);
  const onPointerDown = (event: PointerEvent): void => {
    if (event.button !== 0) return;
    element.current?.setPointerCapture(event.pointerId);
    pressedAt.current = timeOf(event);
  };
  const onPointerMove = (event: PointerEvent): void =>
    point({ at: timeOf(event), ...(pressedAt.current !== undefined && { anchor: pressedAt.current }) });
  const leave = (): void => {
    pressedAt.current = undefined;
    point(undefined);
  };
  const onPointerUp = (event: PointerEvent): void => {
    const from = pressedAt.current;
    const to = timeOf(event);
    if (from === undefined) return;
    const isClick = Math.abs(to - from) < reachPx * secondsPerPx;
    select(isClick ? periodAround(axis, to, placed, widthPx) : between(axis, from, to));
    element.current?.scrollIntoView({ block: "nearest" });
    leave();
  };
  // A key that is held down selects only at its release, because browsers limit the changes of the address.
  const keyed = useRef<Period | undefined>(undefined);
  const onKeyUp = (): void => {
    if (keyed.current) select(keyed.current);
    keyed.current = undefined;
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.altKey || event.ctrlKey || event.metaKey) return;
    const after = afterKey(axis, cursor ?? { at: axis.until - 1 }, event);
    if (after === undefined) return;
    event.preventDefault();
    point(after.cursor);
    keyed.current = after.period ?? keyed.current;
  };
  const span = ({ since, until }: Period) => ({
    left: `${100 * shareOf(axis, since)}%`,
    right: `${100 - 100 * shareOf(axis, until)}%`,
  });
  const showsLabel = ({ hasRoom }: PlacedMark): boolean => hasLabels && hasRoom;
  const band = cursor?.anchor === undefined ? selected : between(axis, cursor.anchor, cursor.at);
  const at = cursor?.at ?? axis.until;
  return (
    <div
      ref={element}
      class="plot-area"
      role="slider"
      tabIndex={0}
      aria-label={`${figure.title}: time. Shift and the arrow keys select a period.`}
      aria-valuenow={Math.round(100 * shareOf(axis, at))}
      aria-valuetext={periodText(between(axis, cursor?.anchor ?? at, at))}
      {...{ onPointerDown, onPointerMove, onPointerUp, onKeyDown, onKeyUp }}
      onPointerLeave={leave}
      onPointerCancel={leave}
      onBlur={() => point(undefined)}
    >
      {gapsOf(figure, times, axis.step, axis).map((gap) => (
        <i class="gap" style={span(gap)} title={`Not measured: ${periodText(gap)}`} />
      ))}
      {band && overlaps(band, axis) && <i class="band" style={span(band)} />}
      {placed.map((mark) => (
        <span class={`flag ${mark.health}`} style={span(mark)} title={mark.text}>
          <i class={`mark ${mark.health}`} />
          {showsLabel(mark) && mark.label}
        </span>
      ))}
      {chosen && overlaps(chosen, axis) && !placed.some((mark) => mark.since === chosen.since && showsLabel(mark)) && (
        <span class={`tag chosen ${chosen.health}`} style={{ "--at": span(chosen).left }}>
          {chosen.label}
        </span>
      )}
      {cursor && <i class="cursor" style={span({ since: at, until: at })} />}
    </div>
  );
}
