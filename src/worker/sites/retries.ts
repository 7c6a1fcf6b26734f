// Lets the GETs of a service with `skep.http.retry` reuse connections.
//
// - Only a GET or HEAD without a body is repeated, at most once, on a new connection. No other request gets a reused one.
// - Some servers send a body where HTTP allows none, and the next request would read it as its response. So no connection
//   to a task is reused after a HEAD, a 204 or a 304. A GET that reads other stray bytes is repeated.
// - HAProxy has one retry limit for failed connections and lost requests, but a failed connection is tried for as long as
//   a request is held. So a backend retries once, at the proxy `retries`. That opens a new connection, waits for a task
//   if it must, and repeats nothing.

import type { ProxyRoute, ProxyRules } from "../../gen/skep/v1/sites.ts";
import { holdSeconds } from "../../model/index.ts";
import { type Build, canRetry, hasSmallBuffers } from "./build.ts";
import { connectSeconds } from "./limits.ts";
import { keepOptions, once, type PoolTimes, poolOptions } from "./reuse.ts";
import { has, isBuffered } from "./syntax.ts";

/** The time for which a connection to a task takes further GET requests, with `skep.http.retry`. */
const reuseMs = 1_000;
const times: PoolTimes = { reuseMs, purgeMs: 150 };
/**
 * The pools take turns, so each is unused for long enough to be emptied. In a single pool, HAProxy 2.6 purges by the hash
 * of a connection's name. An expired connection could outlast many newer ones, and delay the drain of its task.
 */
const pools = [0, 1, 2];
/** Enough for the copy of a browser's usual GET. A larger request gets a full buffer. */
const smallBufferBytes = 4_096;

/**
 * The proxy `retries` speaks plain HTTP/1, and knows neither a session's task nor a service's page. Canaries are judged by
 * their errors, so no retry may hide theirs, or those of the tasks that they are compared with.
 */
export function usesRetries(route: ProxyRoute, rules: ProxyRules | undefined, build: Build): boolean {
  const { retriesGets = false, isH2c, speaksTls, canary } = route;
  return retriesGets && canRetry(build) && !isH2c && !speaksTls && !canary && !rules?.isSticky && !rules?.isStopped;
}

const isRepeatable = [
  // METH_GET includes HEAD.
  `METH_GET ${isBuffered} { req.body_len eq 0 } !{ req.fhdr(upgrade) -m found }`,
  // These schemes authenticate the connection, whose next client would inherit the login.
  "!{ req.fhdr(authorization) -m beg -i ntlm negotiate }",
].join(" ");

/** A conditional GET often gets 304, which would spoil the pool. */
const expectsBody = "!METH_HEAD !{ req.fhdr(if-none-match) -m found } !{ req.fhdr(if-modified-since) -m found }";

/** The number of the pools' current turn. */
const turn = `date(0,ms),div(${reuseMs})`;

/** Returns the lines of a backend. `server` writes the line of a server at the route's port. */
export function retryLines(
  port: number,
  server: (name: string, options: string) => string,
  retriesAddress: string,
  build: Build,
): readonly string[] {
  // A task whose host has died acknowledges nothing. The request then moves on as soon as it would on a new connection.
  const options = `${poolOptions(build.version, times)} tcp-ut ${connectSeconds}s`;
  // No rule can close a connection safely once its response has come. So the pool is unused for the rest of that turn.
  const spoiled = `proc.spoiled_${port}`;
  return [
    "retries 1",
    "retry-on conn-failure empty-response junk-response",
    ...(hasSmallBuffers(build) ? ["option use-small-buffers l7-retries"] : []),
    `http-request set-var(txn.pool) ${turn},mod(${pools.length}) if ${expectsBody} ${isRepeatable} !{ ${turn},sub(${spoiled}) eq 0 }`,
    `http-request disable-l7-retry unless ${has("pool")} || ${isRepeatable}`,
    `http-response set-var(${spoiled}) ${turn} if { status 204 304 } ${has("pool")}`,
    // The PROXY protocol carries the port. It needs an IP address as the source, which a request from the hop lacks.
    "http-request set-src-port int(1)",
    `http-request set-dst-port int(${port})`,
    // The failures of the proxy `retries` are no responses of a task, so the later rules must not time them.
    "http-response allow if { status 502 503 } { srv_name -m str retries }",
    `use-server once unless ${has("pool")}`,
    ...pools.map((at) => `use-server reused${at} if { var(txn.pool) -m int ${at} }`),
    ...pools.map((at) => server(`reused${at}`, options)),
    server("once", `weight 0 ${once}`),
    // A second try goes to the only server with a weight.
    `server retries ${retriesAddress} send-proxy-v2 ${once}`,
  ];
}

/** Returns lines of the section `global`. */
export function retryTuningLines(build: Build): readonly string[] {
  return hasSmallBuffers(build) ? [`tune.bufsize.small ${smallBufferBytes}`] : [];
}

/** Returns the lines of the proxy `retries`. The backend has already made the first attempt. */
export function retriesLines(balancer: string, source: string): readonly string[] {
  return [`retries ${holdSeconds - 1}`, `server once ${balancer}:+0 source ${source} ${once}`];
}

/** Ends the value in sites.map of a site that takes the hop, if all its routes use retries. */
export const pooledMark = ",pooled";

/** The backends and the rules with which the GETs of such sites reuse the connections of the hop. */
export const pooledHop = {
  backend: "pooled",
  options: keepOptions(times.purgeMs),
  /** A line of the frontend `sites`. Only the newest process has the current rules. */
  choice: `use_backend pooled if { var(txn.entry) -m end ${pooledMark} } !{ stopping } ${isRepeatable}`,
  /** The backend through which an old process passes a request on to the newest. */
  onward: "newest",
} as const;

/**
 * The first lines of the frontend `routes`. During a reload both processes accept connections, so the pool of the new one
 * may lead to the old one, whatever the sites of that were.
 */
export const outdatedHopLines = ["set-log-level silent", `set-var(txn.backend) str(${pooledHop.onward})`, "allow"].map(
  (action) => `http-request ${action} if { stopping } !{ http_first_req }`,
);
