// What happened in the selected period: the swarm's events, and the requests that failed or were slow.

import { useEffect, useRef, useState } from "preact/hooks";
import { plural } from "../../../../base/index.ts";
import { responseTime } from "../../../board/sites.ts";
import type { FailedRequests, Period, RequestGroup } from "../../messages.ts";
import { readsLogs } from "../../rights.ts";
import { clockTime, dayText, periodText } from "../format.ts";
import { happenedMs } from "../marks.ts";
import { type ChartMark, marksIn, withOthers } from "../periods.ts";
import { type Session, useFetch } from "../server.ts";
import { Empty, Failure, Mark, Notices, Section, Status } from "./basics.tsx";
import { DatedEvents, useEventsOf } from "./event-list.tsx";
import { useLimit } from "./lists.tsx";

interface Props {
  session: Session;
  period: Period;
  marks: readonly ChartMark[];
  site: string | undefined;
  onZoom: (period: Period) => void;
  onClear: () => void;
}

/** Each read of requests asks every node, so quick presses of a key must not start one each. */
const settleMs = 200;
const zoomSecondsMin = 600;

/** Shows a bar with the period's worst chart mark, and the lists. The bar is sticky, as the lists may be far below. */
export function PeriodDetails({ session, period, marks, site, onZoom, onClear }: Props) {
  const [settled, setSettled] = useState(period);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(period), settleMs);
    return () => clearTimeout(timer);
  }, [period]);
  const lists = useRef<HTMLDivElement>(null);
  const margin = Math.max(Math.round((period.until - period.since) / 4), zoomSecondsMin / 2);
  const until = Math.min(period.until + margin, Math.ceil(session.board.atMs / 1000));
  // A new version reloads the lists: every 15 s, until a minute after the period's end.
  const version = Math.floor(Math.min(session.board.atMs / 1000, settled.until + 60) / 15);
  const [worst, ...others] = marksIn(marks, period);
  return (
    <>
      <div class="card period-bar">
        <b role="status">{periodText(period)}</b>
        {worst && (
          <p class="narrow">
            <Mark health={worst.health} />
            <span class="clamp">{withOthers(worst.text, others.length)}</span>
          </p>
        )}
        <button type="button" class="primary" onClick={() => lists.current?.scrollIntoView({ behavior: "smooth" })}>
          Details
        </button>
        <button type="button" onClick={() => onZoom({ since: period.since - margin, until })}>
          Zoom in
        </button>
        <button type="button" title="Key Esc" onClick={onClear}>
          Clear
        </button>
      </div>
      <div ref={lists} class="period" key={`${settled.since} ${settled.until}`}>
        <Events session={session} period={settled} version={version} />
        {session.board.sites?.length !== 0 && <Requests {...{ session, site, version }} period={settled} />}
      </div>
    </>
  );
}

type ListProps = Pick<Props, "session" | "period"> & { version: number };

function Events({ session: { board, identity }, period, version }: ListProps) {
  const { events, notes, error } = useEventsOf(board, period, version);
  const byStart = (events ?? []).map((event) => ({ ...event, atMs: happenedMs(event) }));
  const [shown, more] = useLimit(
    byStart.reverse().sort((a, b) => a.atMs - b.atMs),
    12,
  );
  const title = identity?.Stacks.length ? "Events of your stacks and the nodes" : "Events in the swarm";
  return (
    <Section title={title} aside={events && <span class="muted">{plural(events.length, "event")}</span>}>
      <Failure text={error} />
      {events && <DatedEvents board={board} events={shown} />}
      {more}
      <Notices texts={notes} />
    </Section>
  );
}

function Requests({ session, period, site, version }: ListProps & Pick<Props, "site">) {
  const { board, identity } = session;
  const stack = site === undefined ? undefined : board.services.get(site)?.Stack;
  if (!readsLogs(identity, stack)) {
    return (
      <Section title={requestsTitle}>
        <Empty>Your role cannot read these requests.</Empty>
      </Section>
    );
  }
  const path = `${site === undefined ? "" : `sites/${site}/`}failures?since=${period.since}&until=${period.until}`;
  const scope = site ? "this site" : identity?.Stacks.length ? "the sites of your stacks" : "all sites";
  return <RequestList {...{ path, scope, version }} />;
}

const requestsTitle = "Failed and slow requests";

function RequestList({ path, scope, version }: { path: string; scope: string; version: number }) {
  const { value, error } = useFetch<FailedRequests>(path, version);
  const [shown, more] = useLimit(value?.groups ?? [], 8);
  const count = value?.groups.reduce((sum, group) => sum + group.count, 0);
  return (
    <Section
      title={requestsTitle}
      aside={value && <span class="muted">{`${count?.toLocaleString("en")} to ${scope}`}</span>}
    >
      <Failure text={error} />
      {count === 0 && <Empty>{value?.notes.length ? "None was found." : "No request failed or took a second."}</Empty>}
      {shown.length > 0 && (
        <ol class="card list failures">
          {shown.map((group) => (
            <Request group={group} />
          ))}
        </ol>
      )}
      {more}
      <Notices texts={value?.notes ?? []} />
    </Section>
  );
}

function Request({ group }: { group: RequestGroup }) {
  const { Status: status, Method, Host, Path, Milliseconds, count, firstMs, lastMs } = group;
  const isSlow = status > 0 && status < 500;
  const when =
    lastMs - firstMs >= 1000
      ? periodText({ since: firstMs / 1000, until: lastMs / 1000 })
      : `${dayText(firstMs).slice(5)}, ${clockTime(firstMs)}`;
  return (
    <li>
      <Status health={isSlow ? "warning" : "failed"}>{status || "–"}</Status>
      <div class="grow">
        <p class="mono clamp">{`${Method} ${Host}${Path}`}</p>
        <p class="muted">
          {when} · {status === 0 && "no response · "}
          {count > 1 && "up to "}
          {responseTime(Milliseconds)}
        </p>
      </div>
      <b class="number">{count}×</b>
    </li>
  );
}
