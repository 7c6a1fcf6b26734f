// Reads the past for the pages: the series of a chart, the journal, the releases, and the failed requests of a period.

import {
  type Journal,
  type SiteLog,
  type SiteLogEntry,
  type StackHistory,
  type StackReleases,
  siteLogLinesMax,
} from "../../docker/index.ts";
import { type JournalQuery, readJournal } from "../board/journal.ts";
import type { Client } from "../client.ts";
import { CliError, hasCode } from "../errors.ts";
import { stackPath } from "../releases/path.ts";
import { parseTimeMs } from "../words.ts";
import type { FailedRequests, Period, RequestGroup, Timeline } from "./messages.ts";

/** A month then has a point for each hour, and a day one for every two minutes. */
const pointsMax = 750;
/** The most journal entries that `skep ui` reads for a chart or a period. */
const entriesMax = 1_000;
/** @limit Logs and dashboards: URLs with failed or slow requests that `skep ui` lists for a period */
const groupsMax = 200;

export function parsePeriod(query: URLSearchParams): Period {
  const [since, until] = ["since", "until"].map((name) => query.get(name)?.match(/^\d{1,11}$/)?.[0]);
  if (Number(since) < Number(until)) return { since: Number(since), until: Number(until) };
  throw new CliError("since and until must be seconds since 1970, and since must be the earlier time");
}

export function journalOf(client: Client, period: Period, filters: JournalQuery["filters"] = {}) {
  return readJournal(client, { ...period, tail: entriesMax, filters });
}

/** Reads a history route, with the entries that match `filters` and those of the swarm as a whole. */
export async function timelineOf<History>(
  client: Client,
  path: string,
  period: Period,
  filters: JournalQuery["filters"],
): Promise<Timeline<History>> {
  const [history, own, swarm] = await Promise.all([
    client.get<History>(`/skep/v1/${path}`, { query: { ...period, points: pointsMax } }),
    journalOf(client, period, filters),
    journalOf(client, period, { type: ["swarm"] }),
  ]);
  return { period, history, journal: merged(own, swarm) };
}

function merged(a: Journal, b: Journal): Timeline<unknown>["journal"] {
  return {
    Entries: [...new Map([...a.Entries, ...b.Entries].map((entry) => [entry.ID, entry])).values()],
    Truncated: a.Truncated || b.Truncated,
    Incomplete: [...new Set([...a.Incomplete, ...b.Incomplete])],
  };
}

/** Without names, it reads all stacks. */
export async function releasesOf(client: Client, stacks: readonly string[]): Promise<readonly StackReleases[]> {
  try {
    return await client.get<StackReleases[]>("/skep/v1/releases", { query: { stack: stacks } });
  } catch (error) {
    if (!hasCode(error, "unknown-route")) throw error;
    // @compat 0.10: its managers lack the route.
    const read = async (Name: string) => ({ Name, ...(await client.get<StackHistory>(stackPath(Name, "history"))) });
    return Promise.all(stacks.map(read));
  }
}

/**
 * Reads the failed and the slow requests separately, so that slow ones cannot crowd out a failure.
 * Without `service`, it reads all sites that the role may.
 */
export async function failedRequests(
  client: Client,
  period: Period,
  service?: { readonly ID: string },
): Promise<FailedRequests> {
  const read = (filter: object) =>
    client.get<SiteLog>("/skep/v1/sites/logs", {
      query: { ...period, ...filter, service: service?.ID, tail: siteLogLinesMax },
    });
  const [failed, slow] = await Promise.all([read({ status: ["5xx", "0"] }), read({ slow: true })]);
  const entries = [...failed.Entries, ...slow.Entries.filter((entry) => !hasFailed(entry))];
  const groups = [...Map.groupBy(entries, (each) => `${each.Status} ${each.Method} ${each.Host}${each.Path}`).values()]
    .flatMap(groupOf)
    .sort((a, b) => Number(hasFailed(b)) - Number(hasFailed(a)) || b.count - a.count);
  const cut = groups.length > groupsMax ? [`${groups.length - groupsMax} more URLs are not listed.`] : [];
  return { groups: groups.slice(0, groupsMax), notes: [...new Set([failed, slow].flatMap(notesOf)), ...cut] };
}

function hasFailed({ Status }: Pick<SiteLogEntry, "Status">): boolean {
  return Status === 0 || Status >= 500;
}

function groupOf(entries: readonly SiteLogEntry[]): RequestGroup[] {
  const times = entries.map(({ Time }) => parseTimeMs(Time));
  return entries.slice(0, 1).map(({ Status, Method, Host, Path }) => ({
    Status,
    Method,
    Host,
    Path,
    Milliseconds: Math.max(...entries.map((each) => each.Milliseconds)),
    count: entries.length,
    firstMs: Math.min(...times),
    lastMs: Math.max(...times),
  }));
}

function notesOf({ Missing, Incomplete = [], Truncated }: SiteLog): readonly string[] {
  return [
    ...Missing.map(({ Node, Reason }) => `The access log of node ${Node} is unavailable: ${Reason}`),
    ...Incomplete.map(({ Node, Reason }) => `${Node}: ${Reason}`),
    ...(Truncated ? [`Only the newest ${siteLogLinesMax} requests are counted. Select a shorter period.`] : []),
  ];
}
