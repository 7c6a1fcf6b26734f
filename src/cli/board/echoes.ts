// Leaves out the events that only repeat another one. This file also runs in the browser.
//
// One change can reach a dashboard in three ways: as an entry of the journal, as the entry of the problem that it
// causes, and as a change of a row. For example, `Node w3 is down: heartbeat failure.` stays, and the entry of the
// problem `node-not-ready` goes. An echo without its original stays too.

import type { JournalEntry } from "../../docker/index.ts";

/** The parts of a dashboard's event that count here. */
interface Told {
  readonly atMs: number;
  readonly id: string;
  readonly text: string;
  readonly isProvisional?: true;
  readonly entry?: JournalEntry;
}

/** The journal finds a problem by looking, so it dates it less exactly than the change itself. */
const nearMs = 60_000;

/** By a problem and its action: the kinds and actions of the entries that say the same. */
const originals: Readonly<Record<string, readonly string[]>> = {
  "node-not-ready began": ["node down"],
  "node-not-ready ended": ["node ready", "node rebooted", "node removed"],
  "update-rolled-back began": ["rollback automatic"],
};

export function withoutEchoes<Event extends Told>(events: readonly Event[]): Event[] {
  const entries = Map.groupBy(
    events.filter(({ entry }) => entry),
    ({ id }) => id,
  );
  return events.filter((event) => !entries.get(event.id)?.some((other) => repeats(event, other)));
}

function repeats(event: Told, { entry: original, atMs }: Told): boolean {
  if (original === undefined || Math.abs(event.atMs - atMs) > nearMs) return false;
  const { entry, text } = event;
  if (entry)
    return originals[`${entry.Problem} ${entry.Action}`]?.includes(`${original.Kind} ${original.Action}`) ?? false;
  // What follows a colon is the reason, as in `task web.1 is pending: no suitable node`.
  return !event.isProvisional && original.Message.includes(text.replace(/^.*?: /, ""));
}
