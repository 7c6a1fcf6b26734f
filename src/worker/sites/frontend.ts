// HAProxy's rules for a request, in their order. They look everything up in the maps that config.ts writes.
//
// The frontend `sites` routes most requests itself. It gives the others a connection of their own, the hop, to the
// frontend `routes` of the newest process. direct.ts says which, and why.

import { checkTokenPrefix } from "../../model/index.ts";
import { logLines, logRules } from "./access-log.ts";
import { directConditions } from "./direct.ts";
import { healthRules } from "./live.ts";
import { clientRules } from "./rules/addresses.ts";
import { isServiceIn, type RuledSites, type RulePart } from "./rules/part.ts";
import { trialRule } from "./rules/passwords.ts";
import { anyPunctuation, cookieLines, has, refuse, routeField } from "./syntax.ts";

export interface SiteOptions {
  /** Absent: challenges go to the site. */
  readonly thumbprint: string | undefined;
  readonly hasTrusted: boolean;
}

/** A client draws a number below this. It gets the canaries while its number is below their share of it. */
export const drawMax = 10_000;
const cookie = "skep_canary";
/** The fields of a value in sites.map, which commas separate. */
const siteFields = { name: 'field(1,",")', certificate: 'field(2,",")' };

/** Carries `tls:NAME:CLIENT` or `plain:NAME:CLIENT` between the frontends. In an upgrade, the next release reads it. */
const hopHeader = "skep-hop";

/** Lines of the backend that leads to the frontend `routes`, which logs the request. */
export const handoverLines = [
  `http-request set-header ${hopHeader} %[ssl_fc,iif(tls,plain)]:%[var(txn.host)]:%[var(txn.client)]`,
  "http-request set-log-level silent",
];

/** A line of a frontend. Otherwise a connection would stay with its client after the task has asked for NTLM. */
export const unboundLine = "max-session-srv-conns 0";

/** Writes the rules that need the client's connection. */
export function siteLines({ thumbprint, hasTrusted }: SiteOptions): readonly string[] {
  const rules = [
    ...healthRules,
    ...siteRules,
    ...(thumbprint === undefined ? [] : challengeRules(thumbprint)),
    ...connectionRules,
    ...clientRules(hasTrusted),
    ...forwardingRules(hasTrusted),
  ];
  return [
    hasTrusted ? "acl trusted src -f trusted.list" : "acl trusted always_false",
    ...rules.map((rule) => `http-request ${rule}`),
  ];
}

type Routing = Pick<RuledSites, "sites"> & Required<Pick<RulePart, "request" | "response">>;

/** Writes the rest of the frontend `sites`, which only the requests that skip the hop reach. */
export function directLines(routing: Routing, isFiltered: boolean): readonly string[] {
  if (routing.sites.length === 0) return [];
  const response = routing.response.map((rule) => `${rule} ${has("received")}`);
  return [
    unboundLine,
    ...directConditions.map((condition) => `http-request allow unless ${condition}`),
    // The filter replaces the status of a stream that it resets.
    ...logLines(isFiltered ? "%[var(txn.status)]" : "%ST"),
    ...routingLines({ ...routing, response }, "{ ssl_fc }"),
  ];
}

/** Writes the frontend `routes`. The newest process runs it, also for the clients of older processes. */
export function afterHopLines(routing: Routing, arrival: readonly string[], hasPasswords: boolean): readonly string[] {
  const rules = [
    `set-var(txn.host) req.fhdr(${hopHeader}),field(2,:)`,
    `set-var(txn.client) req.fhdr(${hopHeader}),field(3,:,0)`,
    ...(hasPasswords ? [trialRule] : []),
    ...arrival,
    ...siteOfHost,
  ];
  return [
    ...logLines("%ST"),
    ...rules.map((rule) => `http-request ${rule}`),
    ...routingLines(routing, `{ req.fhdr(${hopHeader}) -m beg tls: }`),
  ];
}

/** Writes the rules that choose a backend. */
function routingLines({ sites, request, response }: Routing, isTls: string): readonly string[] {
  const hasCanaries = sites.some(({ routes }) => routes.some(({ canary }) => canary));
  const rules = [
    ...routeRules(sites, isTls),
    ...request,
    ...(hasCanaries ? canaryRules : []),
    `del-header ${hopHeader}`,
  ];
  return [
    ...rules.map((rule) => `http-request ${rule}`),
    ...(hasCanaries ? cookieLines(cookie, "new_draw") : []),
    ...response.map((rule) => `http-after-response ${rule}`),
    `use_backend %[var(txn.backend)] if ${has("backend")}`,
  ];
}

/** Finds the entry of the name in one variable, or else the entry of its wildcard. */
function lookUp(name: string, entry: string): readonly string[] {
  return [
    `set-var(txn.${entry}) var(txn.${name}),map_str(sites.map)`,
    `set-var(txn.${entry}) 'var(txn.${name}),regsub("^[^.]+","*"),map_str(sites.map)' if !${has(entry)}`,
  ];
}

const siteOfHost = [
  ...lookUp("host", "entry"),
  `${refuse(404, "No site has this name.")} if !${has("entry")}`,
  `set-var(txn.site) 'var(txn.entry),${siteFields.name}'`,
];

const siteRules = [
  // Case, a port and a last dot do not make another name.
  "set-var(txn.host) req.fhdr(host),field(1,:),lower,rtrim(.) if { req.fhdr(host) -m reg '^[A-Za-z0-9_.-]{1,254}(:[0-9]*)?$' }",
  ...siteOfHost,
  // A browser may use a connection for all names of its certificate, but not for a site with another certificate.
  "set-var(txn.sni) ssl_fc_sni,lower if { ssl_fc_has_sni } !{ ssl_fc_sni,lower,strcmp(txn.host) eq 0 } !trusted",
  ...lookUp("sni", "sni_entry"),
  `set-var(txn.certificate) 'var(txn.sni_entry),${siteFields.certificate}' if ${has("sni")}`,
  `${refuse(421, "This connection belongs to another site.")} if ${has("sni")} !{ 'var(txn.entry),${siteFields.certificate},strcmp(txn.certificate)' eq 0 }`,
];

/** Answers the challenges of Skep. The answer follows from the token and the account, so every node knows it. */
function challengeRules(thumbprint: string): readonly string[] {
  const isChallenge = "{ path_beg /.well-known/acme-challenge/ } { path_reg '^/[^/]+/[^/]+/[A-Za-z0-9_-]{1,256}$' }";
  const answer = `content-type text/plain lf-string "%[path,field(4,/)].${thumbprint}"`;
  const ours = ["{ var(txn.site) -m str -f challenges.list }", `{ path,field(4,/) -m beg ${checkTokenPrefix} }`];
  return ours.map((isOurs) => `return status 200 ${answer} if ${isChallenge} ${isOurs} !{ var(txn.site) -m beg * }`);
}

const namesOwnHeaders = "{ req.fhdr(connection) -m sub -i x- remote- }";
const connectionRules = [
  // After an upgrade to HTTP/2, no rule would see the client's further requests. It continues with HTTP/1.1 instead.
  "del-header upgrade if { req.fhdr(upgrade) -m sub -i h2 }",
  // A proxy in the task would remove the headers that `Connection` names, such as the client's address or groups.
  `set-header connection upgrade if ${namesOwnHeaders} { req.fhdr(upgrade) -m found }`,
  `del-header connection if ${namesOwnHeaders}`,
];

/** The names that some server reads as `X-Forwarded-…`, but that a trusted proxy would not have replaced. */
const forwardedAliases = "^x[^a-z0-9-]forwarded[^a-z0-9]|^x-forwarded[^a-z0-9-]";

function forwardingRules(hasTrusted: boolean): readonly string[] {
  const count = (header: string): string => `req.fhdr_cnt(${header})`;
  const unlessSent = (header: string, value: string): string =>
    `add-header ${header} ${value}${hasTrusted ? ` if { ${count(header)} eq 0 }` : ""}`;
  return [
    `del-header '${anyPunctuation("^(forwarded$|x-forwarded-|x-real-ip$)")}' -m reg if !trusted`,
    ...(hasTrusted
      ? [
          // A CDN passes on the client's own headers, except for the few that it sets itself.
          `del-header '${anyPunctuation("^(forwarded$|x-real-ip$|x-forwarded-host$)")}|${forwardedAliases}' -m reg`,
          `add-header x-forwarded-for %[src] if { ${count("x-forwarded-for")} gt 1 }`,
          `set-header x-forwarded-for "%[req.fhdr(x-forwarded-for)], %[src]" if { ${count("x-forwarded-for")} eq 1 }`,
          `add-header x-forwarded-port 443 if { ${count("x-forwarded-port")} eq 0 } { req.hdr(x-forwarded-proto,1) -i https }`,
        ]
      : []),
    unlessSent("x-forwarded-for", "%[src]"),
    "add-header x-real-ip %[var(txn.client)]",
    "add-header x-forwarded-host %[req.fhdr(host)]",
    unlessSent("x-forwarded-port", "%[dst_port]"),
    unlessSent("x-forwarded-proto", "%[ssl_fc,iif(https,http)]"),
  ];
}

const slash = String.raw`/|\\|%2f|%5c`;

function routeRules(sites: Routing["sites"], isTls: string): readonly string[] {
  // Only a trusted proxy can have set the header.
  const toHttps = `redirect prefix https://%[var(txn.host)] code 308 if !${isTls} !{ req.hdr(x-forwarded-proto,1) -i https }`;
  const hasRedirects = sites.some(({ redirectTo }) => redirectTo !== "");
  const hasPaths = sites.some(({ routes }) => routes.some(({ path }) => path !== ""));
  const redirectLookup = [
    "set-var(txn.redirect) var(txn.site),map_str(redirects.map)",
    "set-var(txn.service) var(txn.redirect),field(2,|)",
  ];
  const redirects = [
    // A browser learns HSTS for a name only from that name, over HTTPS.
    `${toHttps} { var(txn.redirect) -m beg https: } ${isServiceIn("hsts.list")}`,
    `redirect prefix %[var(txn.redirect),field(1,|)] code 308 if ${has("redirect")}`,
  ];
  // The service of /api may resolve /api/../admin, and would then serve a path that has no route to it.
  const traversal = `${refuse(400, "The path leaves its route.")} if !{ ${routeField("pathLength")} -m str 0 } { path_reg -i '(${slash})([.]|%2e){2}($|${slash}|[;#]|%3b)' }`;
  return [
    "set-var(txn.path) path",
    "set-var(txn.route) var(txn.site),concat(,txn.path,/),map_beg(routes.map)",
    "set-var(txn.service) var(txn.route),field(2,:)",
    ...(hasRedirects ? redirectLookup : []),
    ...logRules,
    ...(hasRedirects ? redirects : []),
    `${refuse(404, "No service has this path.")} if !${has("route")}`,
    ...(hasPaths ? [traversal] : []),
    `${toHttps} { ${routeField("scheme")} -m str tls }`,
    `set-var(txn.backend) ${routeField("backend")}`,
  ];
}

const canaryRules = [
  `set-var(txn.share) ${routeField("canaryShare")} if { var(txn.route) -m sub ,canary: }`,
  `set-var(txn.draw) req.cook_val(${cookie}) if ${has("share")} { req.cook(${cookie}) -m reg '^[0-9]{1,4}$' }`,
  `set-var(txn.new_draw) rand(${drawMax}) if ${has("share")} !${has("draw")}`,
  `set-var(txn.draw) var(txn.new_draw) if ${has("new_draw")}`,
  `set-var(txn.backend) ${routeField("canaryBackend")} if ${has("share")} { var(txn.draw),sub(txn.share) -m int lt 0 }`,
];
