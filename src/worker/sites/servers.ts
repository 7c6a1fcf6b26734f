// Writes the backends that lead to the tasks of a route.

import type { ProxyRoute, ProxyRules } from "../../gen/skep/v1/sites.ts";
import { canaryBackend, fallbackServer, stableBackend } from "./backends.ts";
import { type Build, holds, reusesConnections, stallsDuplexStreams } from "./build.ts";
import { markingLines } from "./compression.ts";
import { grpcErrorLines } from "./grpc-errors.ts";
import { stickyLines } from "./live.ts";
import { retryLines, usesRetries } from "./retries.ts";
import { h2cTimes, isBusy, once, poolOptions } from "./reuse.ts";
import { heldPageLine } from "./rules/maintenance.ts";
import { timingLines } from "./timing.ts";

export interface ServerFacts extends Build {
  readonly balancer: string;
  readonly source: string;
  /** Requests per second above which an `h2c` backend reuses connections, if not the default. */
  readonly reuseRate?: number | undefined;
}

/**
 * With the usual 2 s, the retries would keep an overloaded task from finishing any handshake.
 * @limit Sites: timeout for connecting to a task with `/tls`, including the handshake
 */
const handshakeMs = 30_000;

export const isGrpcStatus =
  "{ res.hdr(grpc-status) -m found } { res.hdr(content-type) -m reg '^application/grpc($|[+;])' }";

/**
 * Keeps gRPC's responses whole over the HTTP/1 between the frontends. A response that has only a status must stay one
 * frame, so it travels as 204. Trailers need chunks, which only a compression enforces for a response with a length.
 */
function grpcLines(build: Build): readonly string[] {
  const chunks = ["compression algo identity", "compression type application/grpc"];
  const sameForRequest = [
    "compression direction both",
    "compression algo-req identity",
    "compression type-req application/grpc",
  ];
  return [
    ...(holds(build, "grpc") ? [...chunks, ...(stallsDuplexStreams(build) ? sameForRequest : [])] : []),
    `http-response set-status 204 if { status 200 } ${isGrpcStatus}`,
  ];
}

type Backend = readonly [name: string, lines: readonly string[]];

export function backendsOf(
  route: ProxyRoute,
  rules: ProxyRules | undefined,
  facts: ServerFacts,
  retriesAddress: string,
): readonly Backend[] {
  const protocol = protocolOptions(route);
  // Every HAProxy server is a port of this node's load balancer. One with `weight 0` is used only when a rule picks it.
  const server = (name: string, port: number | "+0", options: string): string =>
    `server ${name} ${facts.balancer}:${port} source ${facts.source}${protocol} ${options}`;
  const pool = (port: number): string => server("reused", port, poolOptions(facts.version, h2cTimes));
  // HTTP/2 announces the end of a connection, so no request is lost on a reused one.
  const sharesStreams = route.isH2c && reusesConnections(facts);
  const common = (port: number): readonly string[] => [
    ...(route.isH2c ? grpcLines(facts) : []),
    ...(!route.isH2c && rules?.compresses ? markingLines(facts.version) : []),
    ...(rules?.isStopped ? [heldPageLine] : []),
    ...(rules?.isSticky ? [...stickyLines(route.serviceId, port), server("chosen", "+0", `weight 0 ${once}`)] : []),
    ...(route.speaksTls ? [`timeout connect ${handshakeMs}ms`] : []),
    ...(sharesStreams ? [`use-server reused if ${isBusy(facts.reuseRate)}`, pool(port)] : []),
  ];
  const servers = usesRetries(route, rules, facts)
    ? retryLines(route.port, (name, options) => server(name, route.port, options), retriesAddress, facts)
    : [server("once", route.port, once)];
  // The balancer closes the port of a sticky task, or of the canaries, when they leave. A refused request is then tried
  // again on the only server with a weight, which leads to the stable tasks.
  const stable: Backend = [stableBackend(route), [...common(route.port), ...servers]];
  if (!route.canary) return [measured(stable, route)];
  const ofCanary = [
    ...common(route.canary.port),
    "use-server once if TRUE",
    server("once", route.canary.port, `weight 0 ${once}`),
    server(fallbackServer, route.port, once),
  ];
  return [measured(stable, route), measured([canaryBackend(route) ?? "", ofCanary], route)];
}

function protocolOptions({ isH2c, speaksTls }: ProxyRoute): string {
  if (isH2c) return " proto h2";
  // Such tasks have self-signed certificates, so there is nothing to verify.
  return speaksTls ? " ssl verify none sni var(txn.host)" : "";
}

/** Adds the lines that count the backend's errors and time its responses. */
function measured([name, lines]: Backend, { isH2c }: ProxyRoute): Backend {
  const all = [...(isH2c ? grpcErrorLines(name) : []), ...lines, ...timingLines(name)];
  // HAProxy chooses the server last, and warns of each request rule that is written below a choice.
  const isChoice = (line: string): boolean => line.startsWith("use-server ");
  return [name, [...all.filter((line) => !isChoice(line)), ...all.filter(isChoice)]];
}
