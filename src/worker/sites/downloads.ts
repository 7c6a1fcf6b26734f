// Lets an HTTP/2 client notice that a task has died during a response. An older HAProxy ends such a stream as if it
// were complete, and has no action that resets it. So the filter appends a second response with an invalid status,
// which HAProxy cannot encode and turns into a reset.

import { type Build, hasFilter, resetsTruncatedStreams, stallsDuplexStreams } from "./build.ts";
import { isBuffered } from "./syntax.ts";

/** lua/filters.lua counts in variables with this prefix. */
const resetsPrefix = "proc.resets_";

/**
 * Returns how many responses below 500 the filter has reset since the process began. HAProxy counts them as invalid, but
 * they are no errors of the service, because the filter also resets each stream that its client has cancelled.
 */
export async function resetsOf(backend: string, ask: (command: string) => Promise<string>): Promise<number> {
  return Number(/value=<(\d+)>/.exec(await ask(`get var ${resetsPrefix}${backend.replace(/\W/g, "_")}`))?.[1] ?? 0);
}

/** A gRPC client notices the missing trailers by itself. */
const needsWatch = (message: "req" | "res"): string =>
  `{ fc_http_major eq 2 } !{ ${message}.hdr(content-type) -m beg application/grpc }`;
const watch = "set-var(txn.watched) str(),lua.watch";
const isChunked = "{ res.hdr(transfer-encoding) -m found }";
/** A length is no protection: over HTTP/2, browsers accept a body that is shorter. */
const isPartial = `{ res.hdr(content-length) -m found } !${isBuffered}`;

/**
 * Returns the lines of the frontend `sites` that give a response the filter. No release of 3.0 is known to reset the
 * stream when its compression loses data, as it may during a reload. In 3.4, which has not lost any, the filter would
 * keep an old process from ending.
 */
export function truncationLines(build: Build, compresses: boolean): readonly string[] {
  const watchIf = (...cases: readonly string[]) => [
    `http-response ${watch} if ${cases.map((each) => `${needsWatch("res")} ${each}`).join(" || ")}`,
  ];
  if (!hasFilter(build)) return [];
  if (!resetsTruncatedStreams(build)) return watchIf(isChunked, isPartial);
  return compresses && build.version === 300 ? watchIf("{ res.comp }") : [];
}

/** Gives a streamed request the filter that its response may get. The lines follow every rule that can refuse it. */
export function streamedRequestLines(build: Build): readonly string[] {
  if (!hasFilter(build) || resetsTruncatedStreams(build) || !stallsDuplexStreams(build)) return [];
  return [`http-request ${watch} if ${needsWatch("req")} !{ req.hdr(content-length) -m found } !${isBuffered}`];
}
