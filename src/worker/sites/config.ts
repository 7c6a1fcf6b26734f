// Generates the configuration and the map files of one HAProxy process. Site names and paths appear only in maps, and
// only after site-checks.ts has accepted them. test/worker/sites/example shows the whole result.

import type { ProxyRoute, ProxySite } from "../../gen/skep/v1/sites.ts";
import { holdSeconds } from "../../model/index.ts";
import { proxyUser } from "../network/uplink.ts";
import { logTarget, ringLines, ringName } from "./access-log.ts";
import { canaryBackend, stableBackend } from "./backends.ts";
import { avoidsHttp2, dropsTrailers, hasFilter, hasUnsafeZeroCopy, relaysUploads, reusesConnections } from "./build.ts";
import { admissionLines, type Capacity } from "./capacity.ts";
import { compressingLines, gzipLines, offerRules } from "./compression.ts";
import { directMark, directSites } from "./direct.ts";
import { streamedRequestLines, truncationLines } from "./downloads.ts";
import { filterLines } from "./filter.ts";
import { afterHopLines, directLines, drawMax, handoverLines, siteLines, unboundLine } from "./frontend.ts";
import { hopSilence, sizeLines, timeoutLines } from "./limits.ts";
import { liveFile } from "./live.ts";
import type { SiteSet } from "./proxy.ts";
import { outdatedHopLines, pooledHop, pooledMark, retriesLines, retryTuningLines, usesRetries } from "./retries.ts";
import { once } from "./reuse.ts";
import { guardLines, hasPasswords } from "./rules/checks.ts";
import { ruleParts } from "./rules/index.ts";
import { servicesWith } from "./rules/part.ts";
import { checker } from "./rules/passwords.ts";
import { signsIn } from "./rules/sign-in.ts";
import { scriptsOf } from "./scripts.ts";
import { backendsOf, isGrpcStatus, type ServerFacts } from "./servers.ts";
import { rangeLines, routeFields, section } from "./syntax.ts";
import { unfilteredLines } from "./unfiltered.ts";
import { relayLines, uploadLines } from "./uploads.ts";

/** Where the proxy listens, and where it sends requests. */
export interface ProxyAddresses {
  /** As `bind` takes them, such as `0.0.0.0` and `::`. A Unix socket gets no port. */
  readonly listen: readonly string[];
  readonly httpPort: number;
  readonly httpsPort: number;
  readonly balancer: string;
  /** The host's own address towards the balancer. While it is missing, no request leaves by the default route. */
  readonly source: string;
}

export interface ProxyFacts extends ProxyAddresses, ServerFacts, Capacity {
  /** Those that serve requests. If a site has passwords, one more checks them. */
  readonly threads: number;
  /** A self-signed certificate and its key, for names that wait for their first certificate. */
  readonly placeholder: string;
  /** The path of `jailDirectory`, in which the process locks itself. Absent: the daemon is not root. */
  readonly chroot?: string | undefined;
}

export const configFile = "haproxy.cfg";
export const placeholderFile = "placeholder.pem";
export const controlFile = "control.sock";
/** All processes share this directory. It has only the sockets of the inner frontends. */
export const jailDirectory = "jail";
/**
 * The *hop* is the Unix socket from the frontend `sites`, which accepts clients, to the frontend `routes`, which
 * applies the rules of the newest process. The requests of a *direct* site skip it.
 */
export const hopFile = "hop.sock";
const retriesFile = "retries.sock";
export const checkerFile = "check.sock";
/** Says which passwords and address lists the process enforces. */
export const guardsFile = "guards";
/** This variable of the environment has the name of the directory, so equal sites give equal files. */
export const directoryVariable = "SKEP_FOLDER";

/** The files by name. Paths are relative to the directory of the files, in which the process starts. */
export function proxyFiles(set: SiteSet, facts: ProxyFacts): ReadonlyMap<string, string> {
  const { sites, certificates, settings } = set;
  const rules = new Map(set.rules?.map((each) => [each.serviceId, each]));
  const parts = ruleParts({ sites, rules });
  const used = new Set(sites.map(({ certificateId }) => certificateId));
  const pems = certificates.filter(({ id }) => used.has(id));
  const pemFiles = new Map(pems.map(({ id }, at) => [id, `${at}.pem`]));
  const routes = sites.flatMap((site) => site.routes);
  const trusted = rangeLines(settings?.trustedProxies);
  const thumbprint = /^[\w-]{1,128}$/.exec(settings?.acmeThumbprint ?? "")?.[0];
  const waiting = sites.filter(awaitsCertificate);
  const hasTls = pems.length + waiting.length > 0 || routes.some(({ isPlain }) => !isPlain);
  const compresses = set.rules?.some((each) => each.compresses) ?? false;
  const direct = directSites({ sites: hasFilter(facts) ? sites : [], rules });
  const directNames = new Set(direct.sites.map(({ name }) => name));
  const hopRequest = [...parts.request, ...(compresses ? offerRules : [])];
  // HAProxy 2.4 has no Lua filters, so its uploads need a backend of their own.
  const relays = relaysUploads(facts);
  const gzip = compresses ? gzipLines : [];
  const closing = hopClosingLines(compresses && facts.version >= 208);
  const hopOver = (options: string) => [...hopLines(facts, options), ...(compresses ? compressingLines : [])];
  const hop = [...hopOver(once), ...closing.hop];
  const retries = (route: ProxyRoute): boolean => usesRetries(route, rules.get(route.serviceId), facts);
  // These sites reuse the hop's connections for their GETs, because all their routes may repeat a lost request.
  const pooled = new Set(
    sites.filter(({ name, routes: own }) => !directNames.has(name) && own.length > 0 && own.every(retries)),
  );
  const markOf = (site: ProxySite) => (directNames.has(site.name) ? directMark : pooled.has(site) ? pooledMark : "");
  const hasSignIn = signsIn({ sites, rules });
  const retriesAddress = innerAddress(facts, retriesFile);
  const backends = routes.flatMap((route) => backendsOf(route, rules.get(route.serviceId), facts, retriesAddress));
  const truncation = truncationLines(facts, compresses);
  // Every release closes a reused client connection silently if its last connection attempt to a task times out. With
  // retries, that attempt is made by the proxy `retries`, whose client is never reused.
  const filtersSites = truncation.length > 0 || direct.sites.some((site) => !site.routes.every(retries));
  const scripts = scriptsOf(facts, hasSignIn, innerAddress(facts, hopFile));
  const lastThread = facts.threads + (hasPasswords(set) ? 1 : 0);
  const head = { isBehindProxy: trusted.length > 0, hasSignIn, hasRetries: routes.some(retries), lastThread };
  const config = [
    ...headLines(facts, head, scripts.loadLines),
    ...section("frontend sites", [
      ...bindLines(facts, facts.httpPort, ""),
      ...(hasTls
        ? bindLines(facts, facts.httpsPort, ` ssl crt-list certificates.list strict-sni ${alpnOf(facts)}`)
        : []),
      `maxconn ${facts.connectionsMax}`,
      "tcp-request connection expect-proxy layer4 if { src -f balancers.list }",
      ...siteLines({ thumbprint, hasTrusted: trusted.length > 0 }),
      ...admissionLines(facts),
      ...(relays ? [] : gzip),
      ...graceLines(facts, "0"),
      ...(filtersSites ? filterLines : []),
      ...truncation,
      ...unfilteredLines(facts),
      ...directLines({ ...direct, ...ruleParts(direct) }, filtersSites),
      ...(relays ? uploadLines : []),
      ...(pooled.size > 0 ? [...(directNames.size > 0 ? [] : [unboundLine]), pooledHop.choice] : []),
      "default_backend hop",
    ]),
    ...section("backend hop", [...hop, ...(relays ? gzip : [])]),
    ...(relays ? section("backend uploads", [...hop, ...relayLines]) : []),
    ...(pooled.size > 0 ? section(`backend ${pooledHop.backend}`, hopOver(pooledHop.options)) : []),
    ...section(`backend ${checker}`, onwardLines(facts, checkerFile)),
    ...section(`backend ${pooledHop.onward}`, onwardLines(facts, hopFile)),
    ...section("frontend routes", [
      `${innerBind(facts, hopFile)} ${onThreads(facts)}`,
      `${innerBind(facts, checkerFile)} ${onThreads(facts, String(lastThread))} name ${checker}`,
      ...graceLines(facts, "0"),
      // The client would get 502 from `sites`, but a failure on a reused connection would be neither counted nor logged.
      ...(reusesConnections(facts) && routes.some(({ isH2c }) => isH2c) ? filterLines : []),
      ...closing.routes,
      unboundLine,
      ...outdatedHopLines,
      ...afterHopLines({ sites, request: hopRequest, response: parts.response }, parts.arrival, hasPasswords(set)),
    ]),
    // Older processes use it too, whether or not this one does.
    ...section("listen retries", [
      `${innerBind(facts, retriesFile)} ${onThreads(facts)} accept-proxy`,
      ...graceLines(facts, "0"),
      ...retriesLines(facts.balancer, facts.source),
    ]),
    ...parts.sections,
    ...[...new Map(backends)].flatMap(([name, lines]) => section(`backend ${name}`, lines)),
  ];
  const lists = {
    [configFile]: config,
    // A certificate serves only the names that the leader gave it, whatever else it covers.
    "certificates.list": [
      ...sites.flatMap((site) => certificateLine(pemFiles.get(site.certificateId), site)),
      ...waiting.flatMap((site) => certificateLine(placeholderFile, site)),
    ],
    "challenges.list": sites.flatMap(({ name, passesChallenges }) => (passesChallenges ? [] : name)),
    "sites.map": sites.map(
      (site) => `${site.name} ${site.name},${pemFiles.get(site.certificateId) ?? "none"}${markOf(site)}`,
    ),
    "redirects.map": sites.flatMap(({ name, redirectTo, redirectServiceId = "" }) =>
      redirectTo === "" ? [] : `${name} ${redirectTo}|${redirectServiceId}`,
    ),
    "routes.map": sites.flatMap(routeLines),
    "trusted.list": trusted,
    "balancers.list": rangeLines(settings?.proxyProtocol?.subnets),
    "unlogged.list": servicesWith({ sites, rules }, ({ isUnlogged }) => isUnlogged),
    "hsts.list": servicesWith({ sites, rules }, ({ headers }) => /strict-transport-security:/i.test(headers)),
    [guardsFile]: guardLines(set),
    [liveFile]: [],
    ...scripts.files,
    ...parts.files,
  };
  return new Map([
    ...Object.entries(lists).map(([name, lines]) => [name, lines.map((line) => `${line}\n`).join("")] as const),
    ...pems.map(({ pem }, at) => [`${at}.pem`, pem] as const),
    ...(waiting.length > 0 ? [[placeholderFile, facts.placeholder] as const] : []),
  ]);
}

/** The server's order decides among the protocols that a client offers. */
function alpnOf(facts: ProxyFacts): string {
  return avoidsHttp2(facts) ? "alpn http/1.1,h2" : "alpn h2,http/1.1";
}

function certificateLine(file: string | undefined, { name }: ProxySite): readonly string[] {
  return file === undefined ? [] : [`${file} ${name}`];
}

/**
 * HAProxy 2.4 hides the counters of a backend once it has stopped. After a reload, only the frontends therefore stop at
 * once. The process still exits with its last connection.
 */
function graceLines({ version }: ProxyFacts, time: "0" | "24d"): readonly string[] {
  return version < 205 ? [`grace ${time}`] : [];
}

function awaitsCertificate({ certificateId, passesChallenges, routes, redirectTo }: ProxySite): boolean {
  const isTls = routes.some(({ isPlain }) => !isPlain) || redirectTo.startsWith("https:");
  return isTls && certificateId === "" && !passesChallenges;
}

interface HeadOptions {
  readonly isBehindProxy: boolean;
  readonly hasSignIn: boolean;
  readonly hasRetries: boolean;
  readonly lastThread: number;
}

function headLines(
  facts: ProxyFacts,
  { isBehindProxy, hasSignIn, hasRetries, lastThread }: HeadOptions,
  loadLines: readonly string[],
): readonly string[] {
  const { connectionsMax, chroot } = facts;
  return [
    ...section("global", [
      ...(chroot === undefined ? [] : [`chroot '${chroot}'`, `uid ${proxyUser}`, `gid ${proxyUser}`]),
      `nbthread ${lastThread}`,
      // Each open request also has a connection to the second frontend, and one more while it waits for a task or
      // asks a sign-in service.
      `maxconn ${3 * connectionsMax}`,
      // Otherwise another HAProxy on the same port would silently get half of the clients.
      "noreuseport",
      // The thread that accepts a connection keeps it. Otherwise most requests would wake a second thread at the hop.
      "tune.listener.multi-queue off",
      // With the path of the process before it, a process would take over that socket and open none in its own
      // directory. From version 3.3 on, a command for a map needs the level admin.
      `stats socket "unix@../\${${directoryVariable}}/${controlFile}" mode 600 level admin expose-fd listeners ${onThreads(facts)}`,
      "stats timeout 1m",
      "ssl-load-extra-files none",
      "ssl-default-bind-options ssl-min-ver TLSv1.2",
      ...sizeLines(hasSignIn, facts),
      ...(hasUnsafeZeroCopy(facts) ? ["tune.disable-zero-copy-forwarding"] : []),
      ...(hasRetries ? retryTuningLines(facts) : []),
      logTarget,
      ...loadLines,
    ]),
    ...section(`ring ${ringName}`, ringLines),
    ...section("defaults", [
      "mode http",
      // A reload would otherwise close idle connections while their clients send.
      "option idle-close-on-response",
      "option abortonclose",
      "option http-no-delay",
      "option clitcpka",
      // No rule sees a trailer, and some servers merge them into the headers that name the client and its user.
      ...(dropsTrailers(facts) ? ["option http-drop-request-trailers"] : []),
      "http-reuse always",
      // Only a connection that failed is tried again, once a second. retries.ts has the one exception.
      `retries ${holdSeconds}`,
      "option redispatch 1",
      ...timeoutLines(isBehindProxy),
      ...graceLines(facts, "24d"),
    ]),
  ];
}

function hopLines(facts: ProxyFacts, options: string): readonly string[] {
  return [
    ...handoverLines,
    ...streamedRequestLines(facts),
    `timeout server ${hopSilence}`,
    `http-response set-status 200 if { status 204 } ${isGrpcStatus}`,
    innerServer(facts, hopFile, options),
  ];
}

/** Returns the lines of a backend through which a request enters the frontend `routes` again. */
function onwardLines(facts: ProxyFacts, file: string): readonly string[] {
  return ["timeout server 62m", innerServer(facts, file, once)];
}

/**
 * Without these lines, the hop's connection would stay with its client after a task has asked for NTLM. But if it closes
 * while the compression waits for buffer space, a newer HAProxy may drop the rest of the response.
 */
function hopClosingLines(mustStayOpen: boolean): Readonly<Record<"hop" | "routes", readonly string[]>> {
  return mustStayOpen
    ? { hop: [], routes: ["http-after-response set-header connection close if { status 401 407 }"] }
    : { hop: ["option http-server-close"], routes: [] };
}

function innerServer(facts: ProxyFacts, file: string, options: string): string {
  return `server routes ${innerAddress(facts, file)} ${options}`;
}

function innerAddress({ chroot }: ProxyFacts, file: string): string {
  return `unix@${chroot === undefined ? `../${jailDirectory}` : ""}/${file}`;
}

function innerBind({ chroot }: ProxyFacts, file: string): string {
  return `bind unix@../${jailDirectory}/${file} mode 600${chroot === undefined ? "" : ` uid ${proxyUser}`}`;
}

function onThreads({ version, threads }: ProxyFacts, range = `1-${threads}`): string {
  return version >= 205 ? `thread ${range}` : `process 1/${range}`;
}

function bindLines(facts: ProxyFacts, port: number, options: string): readonly string[] {
  const withPort = (address: string): string =>
    address.startsWith("unix@") ? address : `${address}:${port}${address.includes(":") ? " v6only" : ""}`;
  return facts.listen.map((address) => `bind ${withPort(address)} ${onThreads(facts)}${options}`);
}

/** Writes a site's lines of routes.map. The longest path comes first. */
function routeLines({ name, routes }: ProxySite): readonly string[] {
  return routes.toSorted((a, b) => b.path.length - a.path.length).map((each) => `${name}${each.path}/ ${packed(each)}`);
}

/** A route's value in routes.map: its fields, separated by commas. */
function packed(route: ProxyRoute): string {
  const scheme = route.isPlain ? "plain" : "tls";
  const pathLength = route.path.length;
  const canaryShare = route.canary && Math.ceil(route.canary.share * drawMax);
  const fields = {
    backend: stableBackend(route),
    scheme,
    pathLength,
    canaryShare,
    canaryBackend: canaryBackend(route),
  };
  return routeFields.flatMap((name) => fields[name] ?? []).join(",");
}
