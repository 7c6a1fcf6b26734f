// What happened in the swarm: the journal, and the smaller changes that the dashboard has seen.

import { useMemo } from "preact/hooks";
import type { Board } from "../../../board/board.ts";
import { Failure, Notices, PageHead } from "../parts/basics.tsx";
import { DatedEvents, useEventsOf } from "../parts/event-list.tsx";
import { useCheck, useFilter, useLimit } from "../parts/lists.tsx";
import { RangeControl, useRecent } from "../parts/timeline.tsx";
import { parseRange, ranges } from "../periods.ts";
import { setParams, useRoute } from "../route.ts";

export function EventsPage({ board }: { board: Board }) {
  const { matches, input } = useFilter("Filter events");
  const [onlyProblems, check] = useCheck("problems", "Only problems");
  const range = parseRange(useRoute().params.get("range")) ?? "Month";
  const recent = useRecent(board, range);
  // The end lies ahead, so that a new event appears at once.
  const period = useMemo(() => ({ since: recent.since, until: recent.until + ranges.Day }), [recent]);
  const { events, notes, error } = useEventsOf(board, period);
  const found = (events ?? []).filter(
    ({ name, text, health }) =>
      matches(`${name} ${text}`) && (!onlyProblems || health === "warning" || health === "failed"),
  );
  const [shown, more] = useLimit(found, 50);
  return (
    <>
      <PageHead title="Events">
        {check}
        <RangeControl range={range} onChange={(chosen) => setParams({ range: chosen }, "step")} />
        {input}
      </PageHead>
      <Failure text={error} />
      {events && <DatedEvents board={board} events={shown} />}
      {more}
      <Notices texts={notes} />
    </>
  );
}
