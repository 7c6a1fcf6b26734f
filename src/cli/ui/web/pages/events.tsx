// The recent events of the swarm.

import { useState } from "preact/hooks";
import type { Board } from "../../../board/board.js";
import { PageHead } from "../parts/basics.js";
import { EventList } from "../parts/event-list.js";
import { useFilter, useLimit } from "../parts/lists.js";

export function EventsPage({ board }: { board: Board }) {
  const { matches, input } = useFilter("Filter events");
  const [onlyProblems, setOnlyProblems] = useState(false);
  const found = board.events.filter(
    ({ name, text, health }) =>
      matches(`${name} ${text}`) && (!onlyProblems || health === "warning" || health === "failed"),
  );
  const [events, more] = useLimit(found, 50);
  return (
    <>
      <PageHead title="Events">
        <label class="check">
          <input type="checkbox" checked={onlyProblems} onChange={() => setOnlyProblems(!onlyProblems)} /> Only problems
        </label>
        {input}
      </PageHead>
      <EventList board={board} events={events} />
      {more}
    </>
  );
}
