// `skep system history`: lists what happened in the swarm.

import { escapeControls } from "../../../base/index.ts";
import type { JournalEntry } from "../../../docker/index.ts";
import { readJournal } from "../../board/journal.ts";
import { noArguments, verb } from "../../command.ts";
import { text } from "../../flags/basic.ts";
import { filter } from "../../flags/filter.ts";
import { listFormat } from "../../flags/shared.ts";
import { renderListing } from "../../format.ts";
import { listingOf, reportCoverage } from "../coverage.ts";
import { periodQuery } from "../service/logs.ts";

export const history = verb({
  name: "history",
  use: "[OPTIONS]",
  about: "Show what happened: problems, deploys, crashes, reboots, elections, moves and backups",
  details: [
    "A viewer sees all entries, and a deployer those of its stacks, the nodes and the swarm.",
    "For the same period, 'service stats', 'node stats', 'site ls', 'service logs' and",
    "'site logs' take --since too. 'skep audit' shows who made each change.",
  ].join("\n"),
  examples: [
    { about: "What happened last night", command: "skep system history --since 12h" },
    { about: "One service's week", command: "skep system history --since 7d --filter service=shop_web" },
    { about: "Only crashes and OOM kills", command: "skep system history --filter kind=crash --filter kind=oom" },
  ],
  args: noArguments,
  flags: {
    filter: filter("Filter entries by kind, severity, type, service, stack, node or volume", {}),
    format: listFormat,
    since: text('Show entries since a timestamp (e.g. "2026-01-02T13:23:37Z") or relative (e.g. "12h")'),
    until: text('Show entries until a timestamp (e.g. "2026-01-02T13:23:37Z") or relative (e.g. "12h")'),
  },
  async run({ flags, client, io }) {
    const query = { ...periodQuery(flags, io.now()), filters: flags.filter ?? {} };
    const { Entries, ...coverage } = await readJournal(client, query);
    const { format } = flags;
    if (format === "json") io.stdout.write(Entries.map((entry) => `${JSON.stringify(entry)}\n`).join(""));
    else io.stdout.write(renderListing(listing, Entries.map(rowOf), { format, quiet: false }));
    reportCoverage(coverage, io);
  },
});

const toSecond = (time: string): string => time.replace(/\.\d+/, "");

const fields = "ID Time LastTime Count Kind Action Severity Type Stack Node Message Details".split(" ");
const shown = ["Time", "Kind", "Action", "Name", "Details"];
const listing = listingOf("*system.historyContext", fields, shown, { Name: "OBJECT" });

const rowOf = (entry: JournalEntry) => ({
  ...entry,
  Time: toSecond(entry.Time),
  LastTime: toSecond(entry.LastTime),
  Type: entry.Object.Type,
  Name: escapeControls(entry.Object.Name),
  Node: escapeControls(entry.Node),
  Message: escapeControls(entry.Message),
  Details: escapeControls(`${entry.Message}${spanText(entry)}`),
});

/** ` (3 times, last at 02:40:11)`, or ` (until 02:40:11)`. The date is shown if it differs. */
function spanText({ Time, LastTime, Count, Action }: JournalEntry): string {
  const last = toSecond(LastTime).slice(LastTime.slice(0, 11) === Time.slice(0, 11) ? 11 : 0);
  if (Count > 1) return ` (${Count} times, last at ${last})`;
  return toSecond(LastTime) === toSecond(Time) || Action === "deploying" ? "" : ` (until ${last})`;
}
