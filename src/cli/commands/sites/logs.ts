// `skep site logs`
import { escapeControls } from "../../../base/index.js";
import { type SiteLog, type SiteLogEntry, siteLogLinesMax } from "../../../docker/index.js";
import { verb } from "../../command.js";
import { needsNewerManagers } from "../../errors.js";
import { oneOf, toggle, uint } from "../../flags/basic.js";
import { type Listing, renderListing } from "../../format.js";
import { untilInterrupted } from "../../interrupt.js";

const pollMs = 1_000;
const line =
  '{{.Time}} {{.Node}} {{.Client}} {{.Status}} {{.Method}} {{.Host}}{{.Path}} {{.Bytes}}B {{.Milliseconds}}ms "{{.UserAgent}}"';

const listing: Listing<SiteLogEntry> = {
  typeName: "*site.logContext",
  headers: {},
  table: line,
  quiet: line,
  columns: (entry) => ({
    ...Object.fromEntries(Object.entries(entry).map(([name, value]) => [name, (): unknown => value])),
    Node: () => escapeControls(entry.Node),
  }),
};

export const logs = verb({
  name: "logs",
  use: "[OPTIONS] [NAME]",
  about: "Show the HTTP access log of one or all sites, collected from every node",
  args: { min: 0, max: 1 },
  offers: { names: ["site"] },
  flags: {
    follow: toggle("Follow log output", { short: "f" }),
    format: oneOf(["json"], "Format each request as 'json', or with a Go template"),
    tail: uint("Number of requests to show from the end of the log", { short: "n", shown: "100" }),
  },
  async run({ args: [site], flags: { follow, format = line, tail }, client, io }) {
    await untilInterrupted(io, async (signal) => {
      for (let last: SiteLog | undefined; ; await io.sleep(pollMs, signal)) {
        const query = { site, cursor: last?.Cursor, tail: last ? siteLogLinesMax : tail };
        const log: SiteLog = await client
          .get<SiteLog>("/skep/v1/sites/logs", { query, signal })
          .catch(needsNewerManagers("site logs"));
        for (const gap of gapsOf(log, last)) io.stderr.write(`${escapeControls(gap)}\n`);
        io.stdout.write(renderListing(listing, log.Entries, { format, quiet: false }));
        if (!follow) return;
        last = log;
      }
    });
  },
});

/** Says what the output lacks. It names a silent node once. */
function gapsOf({ Missing, Truncated }: SiteLog, last: SiteLog | undefined): readonly string[] {
  const fresh = Missing.filter(({ Node }) => !last?.Missing.some((each) => each.Node === Node));
  return [
    ...fresh.map(({ Node, Reason }) => `The access log of node ${Node} is unavailable: ${Reason}`),
    ...(last && Truncated ? ["Some requests are not shown, because the request rate is too high."] : []),
  ];
}
