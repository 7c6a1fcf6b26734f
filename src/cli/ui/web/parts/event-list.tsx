// Lists of events: the newest with their age, or those of a period by day.

import { Fragment } from "preact";
import { useMemo } from "preact/hooks";
import type { Journal } from "../../../../docker/index.ts";
import type { Board, BoardEvent } from "../../../board/board.ts";
import type { Period } from "../../messages.ts";
import { clockTime, dayText, periodText } from "../format.ts";
import { coverageNotes, eventsIn, periodOf } from "../marks.ts";
import { linkTo } from "../route.ts";
import { useFetch } from "../server.ts";
import { Age, Empty, Mark, Sentence } from "./basics.tsx";

export function EventList({ board, events }: { board: Board; events: readonly BoardEvent[] }) {
  if (events.length === 0) return <Empty>No events.</Empty>;
  return (
    <ol class="card list events">
      {events.map((event) => (
        <li key={event}>
          <Mark health={event.health} />
          <p class="clamp">
            <Text board={board} event={event} />
          </p>
          <time class="muted">
            <Age of={event.atMs} nowMs={board.atMs} />
          </time>
        </li>
      ))}
    </ol>
  );
}

export function DatedEvents({ board, events }: { board: Board; events: readonly BoardEvent[] }) {
  if (events.length === 0) return <Empty>No events.</Empty>;
  return (
    <ol class="card list dated">
      {events.map((event, at) => {
        const { atMs, health } = event;
        const period = periodOf(event);
        return (
          <Fragment key={event.entry?.ID ?? event}>
            {dayText(atMs) !== dayText(events[at - 1]?.atMs ?? Number.NaN) && (
              <li class="day muted">{dayText(atMs)}</li>
            )}
            <li>
              <time class="muted" dateTime={new Date(atMs).toISOString()}>
                {clockTime(atMs)}
              </time>
              <Mark health={health} />
              <p class="long">
                <Text board={board} event={event} />
                {period.until - period.since >= 60 && <span class="muted"> {periodText(period)}</span>}
              </p>
            </li>
          </Fragment>
        );
      })}
    </ol>
  );
}

/**
 * An event's text, with its subject as a link. A journal entry has the subject's name somewhere in its text. Any other
 * event's text follows the name, after a colon if it is a sentence of its own.
 */
function Text({ board, event: { kind, id, name, text, entry } }: { board: Board; event: BoardEvent }) {
  const exists =
    kind === "volume" || (kind === "node" && board.nodes.has(id)) || (kind === "service" && board.services.has(id));
  const subject = exists ? (
    <a class="name" href={linkTo(kind, id)}>
      {name}
    </a>
  ) : (
    <b>{kind === "network" ? `Network ${name}` : name}</b>
  );
  if (entry === undefined)
    return (
      <>
        {subject}
        {/^[A-Z]/.test(text) ? ": " : " "}
        <Sentence text={text} />
      </>
    );
  const at = kind === "swarm" ? -1 : ` ${text}`.indexOf(` ${name}`);
  if (at < 0) return <Sentence text={text} />;
  return (
    <>
      {text.slice(0, at)}
      {subject}
      <Sentence text={text.slice(at + name.length)} />
    </>
  );
}

/** The events of a period, newest first. Undefined: the journal has not answered yet. */
export function useEventsOf(board: Board, period: Period, version?: unknown) {
  const { value, error } = useFetch<Journal>(`journal?since=${period.since}&until=${period.until}`, version);
  const events = useMemo(() => eventsIn(period, value?.Entries ?? [], board.events), [period, value, board.events]);
  const notes = value ? coverageNotes(value) : [];
  if (value?.Truncated) notes.push("Only the newest events are listed. 'skep system history' lists all of them.");
  return { events: value === undefined && error === undefined ? undefined : events, notes, error };
}
