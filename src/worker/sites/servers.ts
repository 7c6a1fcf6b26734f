// Writes the backends that lead to the tasks of a route.

import type { ProxyRoute, ProxyRules } from "../../gen/skep/v1/sites.js";
import { canaryBackend, fallbackServer, stableBackend } from "./backends.js";
import { type Build, hasFilter, hidesReuseFailures, stallsDuplexStreams } from "./build.js";
import { markingLines } from "./compression.js";
import { grpcErrorLines } from "./grpc-errors.js";
import { stickyLines } from "./live.js";
import { heldPageLine } from "./rules/maintenance.js";
import { timingLines } from "./timing.js";

export interface ServerFacts extends Build {
  readonly balancer: string;
  readonly source: string;
  /** Absent: `reuseRequestsPerSecond`. */
  readonly reuseRate?: number | undefined;
}

/** A busier backend reuses its connections. Below this rate, each request goes to the next task. */
const reuseRequestsPerSecond = 200;
/** A connection takes requests for at most this long, so a task that left the balancer soon gets none. */
const reuseMs = 250;
/**
 * HAProxy pools only as many connections as it expects to need, plus these. Expired connections count until they are
 * purged, so without a margin they would fill the pool, and most requests would connect again.
 */
const spareConnections = 1_000;
/**
 * With the usual 2 s, the retries would keep an overloaded task from finishing any handshake.
 * @limit Sites: timeout for connecting to a task with `/tls`, including the handshake
 */
const handshakeMs = 30_000;
export const once = "pool-max-conn 0 max-reuse 0";

export const isGrpcStatus =
  "{ res.hdr(grpc-status) -m found } { res.hdr(content-type) -m reg '^application/grpc($|[+;])' }";
/**
 * Keeps gRPC's answers whole over the HTTP/1 between the frontends. Trailers need chunks, which only a compression
 * enforces. An answer that has only a status must stay one frame, so it travels as 204.
 */
const grpcLines = [
  "compression algo identity",
  "compression type application/grpc",
  `http-response set-status 204 if { status 200 } ${isGrpcStatus}`,
];

/** Gives the request the same filter as the response. */
const grpcRequestLines = [
  "compression direction both",
  "compression algo-req identity",
  "compression type-req application/grpc",
];

type Backend = readonly [name: string, lines: readonly string[]];

export function backendsOf(route: ProxyRoute, rules: ProxyRules | undefined, facts: ServerFacts): readonly Backend[] {
  // Such tasks have self-signed certificates, so there is nothing to verify.
  const protocol = route.isH2c ? " proto h2" : route.speaksTls ? " ssl verify none sni var(txn.host)" : "";
  const server = (name: string, port: number | "+0", options: string): string =>
    `server ${name} ${facts.balancer}:${port} source ${facts.source}${protocol} ${options}`;
  // HAProxy reuses only connections with the same name, and this name changes with the time. Before version 3 the name
  // is the SNI, also without TLS.
  const poolName = `${facts.version >= 300 ? "pool-conn-name" : "sni"} date(0,ms),div(${reuseMs})`;
  const reuseLines = (port: number): readonly string[] => [
    `use-server reused if { be_sess_rate gt ${facts.reuseRate ?? reuseRequestsPerSecond} }`,
    server("reused", port, `weight 0 pool-purge-delay 100ms pool-low-conn ${spareConnections} ${poolName}`),
  ];
  const common = (port: number): readonly string[] => [
    ...(route.isH2c ? grpcLines : rules?.compresses ? markingLines(facts.version) : []),
    ...(route.isH2c && stallsDuplexStreams(facts) ? grpcRequestLines : []),
    ...(rules?.isStopped ? [heldPageLine] : []),
    ...(rules?.isSticky ? [...stickyLines(route.serviceId, port), server("chosen", "+0", `weight 0 ${once}`)] : []),
    ...(route.speaksTls ? [`timeout connect ${handshakeMs}ms`] : []),
    // The name of a reused connection would take the place of the SNI.
    ...(!route.speaksTls && (hasFilter(facts) || !hidesReuseFailures(facts)) ? reuseLines(port) : []),
  ];
  // The port of a task or of the canaries closes when they leave. A second try goes to the only server with a weight.
  const stable: Backend = [stableBackend(route), [...common(route.port), server("once", route.port, once)]];
  if (!route.canary) return [measured(stable, route)];
  const ofCanary = [
    ...common(route.canary.port),
    "use-server once if TRUE",
    server("once", route.canary.port, `weight 0 ${once}`),
    server(fallbackServer, route.port, once),
  ];
  return [measured(stable, route), measured([canaryBackend(route) ?? "", ofCanary], route)];
}

function measured([name, lines]: Backend, { isH2c }: ProxyRoute): Backend {
  return [name, [...(isH2c ? grpcErrorLines(name) : []), ...lines, ...timingLines(name)]];
}
