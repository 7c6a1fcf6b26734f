// The labels that give all routes of a service a rule. Only the proxies obey them, so a change restarts no task.

import { PortProtocol, type ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { parsePathRedirects, pathRedirectFault } from "../sites/path-redirects.ts";
import { type Route } from "../sites/routes.ts";
import { parseAllowed, parseHeaders } from "../sites/rules.ts";
import { parseSignIn } from "../sites/sign-in.ts";
import { defineLabel, type SkepLabel } from "./label.ts";
import { httpRoutes } from "./sites.ts";
import { faultOf, listOf, oneOfWords } from "./values.ts";

/** The control API validates the secret or config that a name leads to. */
const rule = { grant: "none", needs: httpRoutes, placeholder: "string" } as const;
const toggle = { ...rule, ...oneOfWords(["true", "false"]), default: "`false`" };
const payloadName = (text: string) => (/^[a-zA-Z0-9][\w.-]{0,254}$/.test(text) ? text : undefined);

export const noPassword = "none";
export const noSignIn = "none";
export const allClients = "all";

export const httpPassword = defineLabel({
  ...rule,
  name: "skep.http.password",
  values: "the name of a secret, or none",
  parse: (text) => (text === noPassword ? "" : payloadName(text)),
  // The text may be a password, so the error does not quote it.
  explain: () => "must be the name of a secret that holds the output of 'htpasswd -nB USER', or none",
  default: "none",
  help: "Secret with the basic auth users for the service's sites (htpasswd, bcrypt)",
  check: (name, spec) => (name ? publishedFault(spec) : undefined),
});

export const httpAllow = defineLabel({
  ...rule,
  name: "skep.http.allow",
  values: "addresses and subnets, separated by commas, or all",
  parse: (text) => (text === allClients ? [] : listOf(parseAllowed(text))),
  explain: (text) => faultOf(parseAllowed(text)),
  default: "all clients",
  help: "Allowlist of client IP addresses and subnets for the service's sites",
  check: (ranges, spec) => (ranges.length > 0 ? publishedFault(spec) : undefined),
});

export const httpAuth = defineLabel({
  ...rule,
  name: "skep.http.auth",
  values: "an address on one of the swarm's sites, without a port, such as login.example.com/verify, or none",
  parse: (text) => (text === noSignIn ? "" : parseSignIn(text)?.text),
  default: "none",
  help: "Single sign-on: address of the forward auth service that admits requests to the service's sites",
  check(address, spec) {
    if (address === "") return undefined;
    if (httpPassword.of(spec)) return `cannot be combined with ${httpPassword.name}: set that to ${noPassword}`;
    return publishedFault(spec);
  },
});

export const httpHeaders = defineLabel({
  ...rule,
  name: "skep.http.headers",
  values: "one `Name: value` on each line",
  parse: (text) => listOf(parseHeaders(text)) && text,
  explain: (text) => faultOf(parseHeaders(text)),
  default: "none",
  help: "Response headers to set on the service's sites; a header without a value is removed",
});

export const httpRedirectPaths = defineLabel({
  ...rule,
  name: "skep.http.redirect-paths",
  values: "an exact path and a target path or HTTPS URL on each line",
  parse: (text) => listOf(parsePathRedirects(text)),
  explain: (text) => faultOf(parsePathRedirects(text)),
  default: "none",
  help: "Exact paths of the service's sites that redirect elsewhere",
  check: (redirects, spec) => pathRedirectFault(redirects, httpRoutes.of(spec) ?? []),
});

export const httpPage = defineLabel({
  ...rule,
  name: "skep.http.maintenance-page",
  values: "the name of a config",
  parse: payloadName,
  default: "a plain page",
  help: "Config with the HTML page to serve during maintenance, or while the service is stopped",
});

export const httpSticky = defineLabel({
  ...toggle,
  name: "skep.http.sticky",
  help: "Sticky sessions: route each client to the same task, using a cookie",
});

export const httpCompress = defineLabel({
  ...toggle,
  name: "skep.http.compress",
  help: "Compress text responses with gzip",
  check: (value, spec) =>
    value === "true" && httpRoutes.of(spec)?.every(({ isH2c }) => isH2c) ? "needs a route without /h2c" : undefined,
});

export const httpRetry = defineLabel({
  ...toggle,
  name: "skep.http.retry",
  default: "true",
  help: "Reuse connections to tasks for GET requests, and repeat a GET or HEAD once if it gets no response",
  check(value, spec) {
    if (value === "false") return undefined;
    if (httpSticky.of(spec) === "true") return `cannot be combined with ${httpSticky.name}`;
    const isUnused = httpRoutes.of(spec)?.every(({ isH2c, speaksTls }) => isH2c || speaksTls);
    return isUnused ? "needs a route without /h2c or /tls" : undefined;
  },
});

export const httpStripPath = defineLabel({
  ...toggle,
  name: "skep.http.strip-path",
  help: "Strip the route's path prefix from each request",
});

export const httpLog = defineLabel({
  ...toggle,
  name: "skep.http.log",
  default: "`true`",
  help: "Keep an access log of recent requests for 'skep site logs'",
});

export const siteRuleLabels: readonly SkepLabel<unknown>[] = [
  httpPassword,
  httpAllow,
  httpAuth,
  httpHeaders,
  httpRedirectPaths,
  httpPage,
  httpSticky,
  httpCompress,
  httpRetry,
  httpStripPath,
  httpLog,
];

/** The labels that name a secret or config. `field` has its whole name in `spec.sites`. */
export const sitePayloads = [
  { label: httpPassword, kind: "secret", field: "password" },
  { label: httpPage, kind: "config", field: "page" },
] as const;

/** Refuses a routed port that is also published, because its clients would pass no proxy. */
export function openPortFault(routes: readonly Route[] = [], tcpTargets: readonly number[] = []): string | undefined {
  const open = routes.find(({ port }) => tcpTargets.includes(port));
  return open && `cannot protect port ${open.port} while the service publishes it: remove it from the ports`;
}

function publishedFault(spec: ServiceSpec): string | undefined {
  const ports = spec.endpoint?.ports.filter(({ protocol }) => protocol === PortProtocol.TCP);
  return openPortFault(
    httpRoutes.of(spec),
    ports?.map(({ targetPort }) => targetPort),
  );
}
