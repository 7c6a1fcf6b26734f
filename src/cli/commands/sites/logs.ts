// `skep site logs`
import { escapeControls } from "../../../base/index.ts";
import { type SiteLog, siteLogLinesMax } from "../../../docker/index.ts";
import { verb } from "../../command.ts";
import { list, oneOf, toggle, uint } from "../../flags/basic.ts";
import { renderListing } from "../../format.ts";
import { untilInterrupted } from "../../interrupt.ts";
import { listingOf } from "../coverage.ts";
import { logQuery } from "../service/logs.ts";
import { logFlags } from "../service/shared-flags.ts";

const pollMs = 1_000;
const line =
  '{{.Time}} {{.Node}} {{.Client}} {{.Status}} {{.Method}} {{.Host}}{{.Path}} {{.Bytes}}B {{.Milliseconds}}ms "{{.UserAgent}}"';

const listing = { ...listingOf("*site.logContext", [], [], {}), table: line };

export const logs = verb({
  name: "logs",
  use: "[OPTIONS] [NAME]",
  about: "Show the HTTP access log of one or all sites, collected from every node",
  examples: [{ about: "Show the last day's server errors", command: "skep site logs --since 24h --status 5xx" }],
  args: { min: 0, max: 1 },
  offers: { names: ["site"] },
  flags: {
    follow: toggle("Follow log output", { short: "f" }),
    format: oneOf(["json"], "Format each request as 'json', or with a Go template"),
    since: logFlags.since,
    slow: toggle("Only show requests that took 1 s or more, and those that --status selects"),
    status: list('Only show requests with this status, such as "404" or "5xx" ("0": no response)'),
    tail: uint("Number of requests to show from the end of the log (5000 with --since)", { short: "n", shown: "100" }),
    until: logFlags.until,
  },
  async run({ args: [site], flags, client, io }) {
    const { format = line, slow, status, tail, ...period } = flags;
    const { follow } = period;
    const { since, until } = logQuery(period, io.now());
    const filter = { since, until, status: status?.flatMap((each) => each.split(",")), slow: slow || undefined };
    const wantsAll = since !== undefined && tail === undefined;
    let isIncomplete = false;
    await untilInterrupted(io, async (signal) => {
      for (let last: SiteLog | undefined; ; await io.sleep(pollMs, signal)) {
        const query = { ...filter, site, cursor: last?.Cursor, tail: last || wantsAll ? siteLogLinesMax : tail };
        const log: SiteLog = await client.get<SiteLog>("/skep/v1/sites/logs", { query, signal });
        const rows = log.Entries.map((entry) => ({ ...entry, Node: escapeControls(entry.Node) }));
        io.stdout.write(renderListing(listing, rows, { format, quiet: false }));
        const gaps = gapsOf(log, last, wantsAll);
        for (const gap of gaps) io.stderr.write(`${escapeControls(gap)}\n`);
        isIncomplete = gaps.length > 0 && since !== undefined && !follow;
        if (!follow) return;
        last = log;
      }
    });
    return Number(isIncomplete);
  },
});

/** Says what the output lacks. It names a silent node once. */
function gapsOf(log: SiteLog, last: SiteLog | undefined, wantsAll: boolean): readonly string[] {
  const { Entries, Missing, Incomplete = [], Truncated } = log;
  const fresh = Missing.filter(({ Node }) => !last?.Missing.some((each) => each.Node === Node));
  const earlier = `Only the last ${Entries.length} requests are shown. Add --until ${Entries[0]?.Time} for earlier ones.`;
  return [
    ...fresh.map(({ Node, Reason }) => `The access log of node ${Node} is unavailable: ${Reason}`),
    ...Incomplete.map(({ Node, Reason }) => `The access log of node ${Node} is incomplete: ${Reason}`),
    ...(last && Truncated ? ["Some requests are not shown, because the request rate is too high."] : []),
    ...(!last && Truncated && wantsAll ? [earlier] : []),
  ];
}
