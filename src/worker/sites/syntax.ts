// Helpers that write small parts of HAProxy's configuration language.

import { parseRange } from "../../base/index.ts";

export const has = (name: string): string => `{ var(txn.${name}) -m found }`;

/** Whether HAProxy has received the whole request or response. */
export const isBuffered = "{ internal.htx.has_eom }";

/** Widens a pattern for the names of headers. Many servers read any punctuation in a name as `-`. */
export const anyPunctuation = (pattern: string): string => pattern.replaceAll("-", "[^a-z0-9]");

export function refuse(status: number, text: string): string {
  return String.raw`return status ${status} content-type text/plain string "${text}\n"`;
}

/**
 * Writes the rules of a cookie that keeps a browser on its tasks. It must also come in a POST from another site, as after
 * a login or a payment. Browsers allow `SameSite=None` only over HTTPS.
 */
export function cookieLines(name: string, variable: string): readonly string[] {
  return [
    `http-request set-var(txn.cross_site) 'str(; Secure; SameSite=None)' if ${has(variable)} { req.hdr(x-forwarded-proto,1) -i https }`,
    `http-response add-header set-cookie "${name}=%[var(txn.${variable})]; Path=/; HttpOnly%[var(txn.cross_site)]" if ${has(variable)}`,
  ];
}

export function section(head: string, lines: readonly string[]): readonly string[] {
  return [head, ...lines.map((line) => `  ${line}`)];
}

/** Writes addresses and subnets in the one form that HAProxy reads as Skep does. It leaves out what is neither. */
export function rangeLines(texts: readonly string[] = []): readonly string[] {
  return texts.flatMap((text) => {
    const range = parseRange(text);
    if (range === undefined) return [];
    const digits = range.first.toString(16).padStart(range.bits / 4, "0");
    const address = range.bits === 32 ? Buffer.from(digits, "hex").join(".") : digits.match(/.{4}/g)?.join(":");
    return `${address}/${range.prefix}`;
  });
}

/** The fields of a value in routes.map, which commas separate. */
export const routeFields = ["backend", "scheme", "pathLength", "canaryShare", "canaryBackend"] as const;

export function routeField(name: (typeof routeFields)[number]): string {
  return `'var(txn.route),field(${routeFields.indexOf(name) + 1},",")'`;
}
