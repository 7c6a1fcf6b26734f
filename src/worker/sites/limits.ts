// The proxy's limits on a single request, such as the size of its headers. The application's own server should be the
// first to refuse.

import { addedHeaderBytesMax } from "../../model/index.ts";
import type { Build } from "./build.ts";
import type { Capacity } from "./capacity.ts";

/**
 * A Kerberos ticket or a set of OIDC cookies can have tens of kilobytes.
 * @limit Sites: size of a request's URL and headers together, or of a response's headers
 */
export const headBytesMax = 64 * 1024;
/** @limit Sites: headers of a request or a response, where HTTP/2 counts each cookie */
export const headersMax = 1_000;
/** @limit Sites: in-flight requests on one HTTP/2 connection */
const streamsMax = 250;
/**
 * HAProxy allocates a stream before any rule can refuse it, and all connections may open theirs at once.
 * @limit Sites: in-flight requests on one HTTP/2 connection, on a small host with `--site-connections auto`
 */
const smallHostStreamsMax = 32;
/** @limit Sites: time for a client to send the headers of a request */
const headMs = 60_000;
/** The inactivity timeout during a request; its size and total duration are unlimited. */
const silenceMs = 3_600_000;
/** How long HAProxy waits for one connection to a task. */
export const connectSeconds = 2;
/**
 * The inactivity timeout of the *hop*, the internal connection between HAProxy's two frontends. It exceeds `silenceMs`
 * so that the second frontend gives up first, because only its response is safe.
 */
export const hopSilence = "65m";
/** The inactivity timeout of a connection to a task after its client has closed; checked at this interval. */
export const halfClosedMs = 30_000;
/** The idle timeout of a WebSocket. */
const tunnelSilenceMs = 24 * 3_600_000;
/**
 * A load balancer or a CDN in front must close first, or its next request may meet a closed connection. Cloudflare
 * keeps a connection for 15 minutes.
 * @limit Sites: keep-alive timeout in a swarm with `--trusted-proxy`
 */
const idleBehindProxyMs = 16 * 60_000;
/** @limit Sites: keep-alive timeout */
const idleMs = 75_000;
/** @limit Sites: size of the identity headers, or of the cookies, that a sign-in service can always add */
const signInBytes = 12 * 1024;
/** A thread's cache holds this many of HAProxy's default buffers, but would hold only six of these larger ones. */
const cachedBuffers = 32;

/** HAProxy keeps this much of a buffer free for rewrites. */
export const reservedBytesOf = (signsIn: boolean): number => 2048 + addedHeaderBytesMax + (signsIn ? signInBytes : 0);

/**
 * Lines of the section `global`. HAProxy needs space for its index of the headers, and for the headers that it adds.
 */
export function sizeLines(signsIn: boolean, { requestsMax, version }: Capacity & Build): readonly string[] {
  const bufferBytes = headBytesMax + 14 * 1024 + reservedBytesOf(signsIn);
  return [
    `tune.bufsize ${bufferBytes}`,
    `tune.maxrewrite ${reservedBytesOf(signsIn)}`,
    `tune.http.maxhdr ${headersMax + 48}`,
    `tune.h2.max-concurrent-streams ${requestsMax === undefined ? streamsMax : smallHostStreamsMax}`,
    // 208 stands for HAProxy 2.8.
    ...(version >= 208 ? [`tune.memory.hot-size ${cachedBuffers * bufferBytes}`] : []),
  ];
}

/** Lines of the section `defaults`. */
export function timeoutLines(isBehindProxy: boolean): readonly string[] {
  return [
    `timeout connect ${connectSeconds}s`,
    `timeout http-request ${headMs}ms`,
    `timeout http-keep-alive ${isBehindProxy ? idleBehindProxyMs : idleMs}ms`,
    `timeout client ${silenceMs}ms`,
    "timeout client-fin 30s",
    `timeout server ${silenceMs}ms`,
    `timeout server-fin ${halfClosedMs / 1000}s`,
    `timeout tunnel ${tunnelSilenceMs}ms`,
  ];
}
