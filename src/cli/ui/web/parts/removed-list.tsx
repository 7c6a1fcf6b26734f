// The services, sites or nodes that are gone, and still have a history.

import type { PastObjects } from "../../../../docker/index.ts";
import type { Board } from "../../../board/board.ts";
import { byName } from "../../../board/select.ts";
import { linkTo } from "../route.ts";
import { useFetch } from "../server.ts";
import { Failure, Section } from "./basics.tsx";
import { useLimit } from "./lists.tsx";

export type PastType = "service" | "site" | "node";

/** Undefined: the leader has not answered yet. */
export function useRemoved(board: Board, type: PastType) {
  // The list does not depend on the period, and one before the history costs no read.
  const count = { service: board.services.size, site: board.sites?.length, node: board.nodes.size }[type];
  const path = board.stale ? undefined : `past/${type}/objects?since=1&until=2`;
  const { value, error } = useFetch<PastObjects>(path, `${count} ${Math.floor(board.atMs / 60_000)}`);
  return { removed: value && byName(value.Objects.filter(({ Removed }) => Removed)), error };
}

export function RemovedList(props: { board: Board; type: PastType; matches: (name: string) => boolean }) {
  const { board, type, matches } = props;
  const { removed = [], error } = useRemoved(board, type);
  const [shown, more] = useLimit(
    removed.filter(({ Name }) => matches(Name)),
    10,
  );
  if (shown.length === 0) return <Failure text={board.stale ? undefined : error} />;
  return (
    <Section title={`Removed ${type}s`}>
      <ul class="card list">
        {shown.map(({ ID, Name }) => (
          <li key={ID}>
            <a class="name clip" href={`${linkTo("removed", ID)}/${type}`}>
              {Name}
            </a>
          </li>
        ))}
      </ul>
      {more}
    </Section>
  );
}
