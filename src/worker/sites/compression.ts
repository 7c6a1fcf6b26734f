// Compresses text responses. HAProxy decides about a compression before any rule sees the response, and compares only
// the start of its type. So the frontend `routes` marks the type of each response that is safe to compress, and the
// frontend `sites` compresses the marked responses.

import { headBytesMax } from "./limits.ts";
import { has } from "./syntax.ts";

/** Tells the frontend `routes` that the client takes gzip. Its value is the client's version of HTTP. */
const offer = "skep-gzip";
const typeMark = "skep/gzip";
/** A compressed response gets its own ETag. The task never sees this suffix. */
const tagMark = "-skepgz";

const pageTypes = "text/(html|css|javascript|xml)|image/svg[+]xml|application/(javascript|xml|rss[+]xml|wasm)";
/** Without a length, these may be streams of lines. */
const dataTypes = "text/(plain|csv)|application/json(-patch[+]json)?";

/** Lines of the frontend `sites`, or of its backend `hop`. */
export const gzipLines = ["filter compression", "compression algo gzip", `compression type ${typeMark}`];

/**
 * Lines of the backends that lead to the *hop*, the Unix socket from the frontend `sites` to the frontend `routes`.
 * They pass on the client's offer of gzip, and remove both marks where they must not appear: the ETag's suffix from a
 * request, and the type's prefix from a response. A compressed response's `"abc"` becomes `W/"abc-skepgz"`.
 */
export const compressingLines = [
  `http-request del-header ${offer}`,
  `http-request set-header ${offer} %[fc_http_major] if { req.hdr(accept-encoding) -m sub -i gzip }`,
  `http-request set-var(txn.has_tag) bool(1) if { req.fhdr(if-none-match) -m sub -- ${tagMark} }`,
  ...["if-match", "if-none-match"].map((name) => `http-request replace-value ${name} '^(W/)?(".*)${tagMark}"$' '\\2"'`),
  `http-response replace-header content-type '^${typeMark} (.*)' '\\1'`,
  `http-response replace-header etag '^(".*)"$' 'W/\\1${tagMark}"' if { res.comp } || { status 304 } ${has("has_tag")}`,
];

/** Rules for `http-request` in the frontend `routes`. */
export const offerRules = [`set-var(txn.gzip) req.fhdr(${offer})`, `del-header ${offer}`];

/** Returns the lines of a backend whose responses may be compressed. `version` is 300 for HAProxy 3.0. */
export function markingLines(version: number): readonly string[] {
  const isOf = (types: string): string => `{ res.fhdr(content-type) -m reg -i '^(${types}) *(;|$)' }`;
  const length = "res.hdr_val(content-length)";
  const isMarked = has("is_text");
  const hasLength = `{ ${length} -m found }`;
  const rules = [
    `set-var(txn.is_text) bool(1) if ${has("gzip")} { status 200:203 } ${isOf(`${pageTypes}|${dataTypes}`)}`,
    // With this header, an application says that it streams.
    `unset-var(txn.is_text) if { res.hdr(x-accel-buffering) -i no }`,
    ...(version >= 300
      ? []
      : [
          // An older HAProxy holds back the end of each compressed piece until the next piece comes.
          `unset-var(txn.is_text) if ${isMarked} !${hasLength} ${isOf(dataTypes)}`,
          // Over HTTP/2 it ends a cut response as if that were whole. Only the length shows the cut, and a compression
          // removes it.
          `unset-var(txn.is_text) if { var(txn.gzip) -m str 2 } { ${length} gt ${headBytesMax} }`,
          `set-var(txn.length) ${length} if ${isMarked} { var(txn.gzip) -m str 2 } ${hasLength}`,
          `wait-for-body time 1h if ${has("length")}`,
          `unset-var(txn.is_text) if ${has("length")} { res.body_len,sub(txn.length) -m int lt 0 }`,
        ]),
    `replace-header content-type (.*) '${typeMark} \\1' if ${isMarked}`,
  ];
  return rules.map((rule) => `http-response ${rule}`);
}
