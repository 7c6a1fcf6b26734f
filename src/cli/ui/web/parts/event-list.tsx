// A list of events, newest first.

import type { Board, BoardEvent } from "../../../board/board.js";
import { ago } from "../format.js";
import { linkTo } from "../route.js";
import { Empty, Mark } from "./basics.js";

export function EventList({ board, events }: { board: Board; events: readonly BoardEvent[] }) {
  if (events.length === 0) return <Empty>No events.</Empty>;
  return (
    <ol class="card list events">
      {events.map((event) => {
        const { atMs, kind, id, name, health, text } = event;
        const time = new Date(atMs).toISOString();
        return (
          <li key={event}>
            <Mark health={health} />
            <p class="clamp">
              {kind === "network" ? (
                <b>Network {name}</b>
              ) : kind === "swarm" || kind === "stack" ? (
                <b>{name}</b>
              ) : (
                <a class="name" href={linkTo(kind, id)}>
                  {name}
                </a>
              )}
              {/* A note is a whole sentence. Other texts continue after the name. */}
              {/^[A-Z]/.test(text) ? ": " : " "}
              {text}
            </p>
            <time class="muted" dateTime={time} title={time}>
              {ago(atMs, board.atMs)}
            </time>
          </li>
        );
      })}
    </ol>
  );
}
