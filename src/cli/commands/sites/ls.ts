// `skep site ls`
import { escapeControls } from "../../../base/index.ts";
import type { SiteRoute } from "../../../docker/index.ts";
import { pathRedirectsText } from "../../board/sites.ts";
import { noArguments, verb } from "../../command.ts";
import { toggle } from "../../flags/basic.ts";
import { listFormat } from "../../flags/shared.ts";
import { type Listing, renderListing } from "../../format.ts";
import { compareNatural, humanDuration, parseTimeMs } from "../../words.ts";
import { monthFlag, printMonth } from "../month-stats.ts";
import { pastFlags, pastQueryOf, printPast, siteTable } from "../past-stats.ts";

export const ls = verb({
  name: "ls",
  aliases: ["list"],
  use: "[OPTIONS]",
  about: "List the routes of all sites with their certificates, traffic and errors",
  examples: [
    { about: "Check the routes and TLS certificates of all sites", command: "skep site ls" },
    { about: "Find the hour in which a site was slow", command: "skep site ls --since 24h" },
  ],
  args: noArguments,
  flags: { format: listFormat, quiet: toggle("Only display URLs", { short: "q" }), month: monthFlag, ...pastFlags },
  async run({ flags: { format, quiet = false, month, ...past }, client, io }) {
    if (month !== undefined) return printMonth({ ...past, month, format }, { client, io });
    const query = pastQueryOf(past, io.now());
    const all = await client.get<readonly SiteRoute[]>("/skep/v1/sites");
    const sorted = all.toSorted((a, b) => compareNatural(a.Name, b.Name) || compareNatural(a.Path, b.Path));
    if (query && !quiet) return printPast(siteTable, { client, io, query, format, labels: labelsOf(sorted) });
    const hasGuards = all.some((route) => guardsText(route) !== "");
    io.stdout.write(renderListing(listing(io.now(), hasGuards), sorted, { format, quiet }));
  },
});

/** Requests are counted by service, so its routes share their rows. */
function labelsOf(routes: readonly SiteRoute[]): ReadonlyMap<string, string> {
  const served = routes.filter(({ RedirectTo }) => RedirectTo === undefined);
  return new Map(
    [...Map.groupBy(served, ({ ServiceName }) => ServiceName)].map(([name, [first, ...others]]) => [
      name,
      `${first?.Name}${first?.Path}${others.length > 0 ? ` +${others.length}` : ""} (${name})`,
    ]),
  );
}

/** A guard is what keeps clients out of a route, such as a password. The column appears only if a route has one. */
function listing(nowMs: number, hasGuards: boolean): Listing<SiteRoute> {
  return {
    typeName: "*site.siteContext",
    headers: {
      URL: "URL",
      Name: "NAME",
      Service: "SERVICE",
      Target: "TARGET",
      State: "STATE",
      Nodes: "NODES",
      Certificate: "CERTIFICATE",
      Requests: "REQUESTS",
      Guards: "GUARDS",
      Fault: "FAULT",
      Remedy: "REMEDY",
    },
    table: `{{.URL}}\t{{.Target}}\t{{.State}}\t{{.Nodes}}\t{{.Certificate}}\t{{.Requests}}\t${hasGuards ? "{{.Guards}}\t" : ""}{{.Fault}}`,
    quiet: "{{.URL}}",
    columns: ({ URL, Name, ServiceName, Port, RedirectTo, State, Nodes, Certificate, Requests, Fault, ...route }) => ({
      URL: () => URL,
      Name: () => Name,
      Service: () => ServiceName,
      Target: () =>
        RedirectTo ??
        [`${ServiceName}:${Port}${route.TLS ? "/tls" : ""}`, pathRedirectsText(route)].filter(Boolean).join(", "),
      State: () => State,
      Nodes: () => `${Nodes.Serving}/${Nodes.Wanted}`,
      Certificate: () => certificateText(Certificate, nowMs),
      Requests: () => requestsText(Requests),
      Guards: () => guardsText({ Name, ...route }),
      Fault: () => escapeControls(Fault?.Reason ?? ""),
      Remedy: () => escapeControls(Fault?.Remedy ?? ""),
    }),
  };
}

/** `password` is the route's own, `password of R` comes from the route R, and `password on R` covers only that part. */
function guardsText({
  Name,
  Path,
  Guards = [],
  Protection = [],
}: Pick<SiteRoute, "Name" | "Path" | "Guards" | "Protection">): string {
  const whole = Guards.map((word) => {
    const owner = Protection.find(({ Guard, IsPartial }) => Guard === word && !IsPartial)?.Route;
    return owner === undefined || owner === Name + Path ? word : `${word} of ${owner}`;
  });
  const parts = Protection.flatMap(({ Guard, Route, IsPartial }) => (IsPartial ? `${Guard} on ${Route}` : []));
  return [...whole, ...parts].join(", ");
}

function certificateText(certificate: SiteRoute["Certificate"], nowMs: number): string {
  if (certificate === undefined) return "none";
  const { Status, NotAfter, Secret, Wildcard } = certificate;
  const source = Secret ?? Wildcard;
  const left = NotAfter && Status !== "expired" && humanDuration(parseTimeMs(NotAfter) - nowMs).toLowerCase();
  return `${Status}${left ? `, ${left} left` : ""}${source ? ` (${source})` : ""}`;
}

function requestsText(requests: SiteRoute["Requests"]): string {
  if (requests === undefined) return "";
  const { PerSecond, ErrorShare } = requests;
  const rate = `${PerSecond.toFixed(PerSecond > 0 && PerSecond < 10 ? 1 : 0)}/s`;
  return ErrorShare > 0 ? `${rate}, ${Math.ceil(100 * ErrorShare)}% 5xx` : rate;
}
