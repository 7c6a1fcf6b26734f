// The syntax of a site's rules. A parser returns a string in place of its list to say what is wrong. The leader and each
// node both parse, because the proxy's files are made from the result.

import { parseRange, truncate } from "../../base/index.ts";
import { type ProxyRules } from "../../gen/skep/v1/sites.ts";

/** @limit Sites: addresses and subnets in `skep.http.allow` */
const allowedMax = 200;
/** @limit Sites: users in the secret of `skep.http.password` */
const usersMax = 100;
/**
 * Each step doubles the time, and HAProxy ends itself when one hash takes seconds.
 * The highest bcrypt cost of a password.
 */
const costMax = 12;
/**
 * HAProxy computes each hash when it starts, so costly users slow every change of the sites.
 * @limit Sites: users per secret at bcrypt cost 10; each increment of the cost halves it
 */
const costlyUsersMax = 16;
/** @limit Sites: headers in `skep.http.headers` */
const addedHeadersMax = 20;
/** @limit Sites: size of `skep.http.headers` */
export const addedHeaderBytesMax = 4 * 1024;
/** The largest maintenance page. */
const pageBytesMax = 32 * 1024;

/** A fixed value in one of these would damage the answers. */
const framingHeaders =
  /^(connection|content-(encoding|length|range)|keep-alive|proxy-connection|te|trailer|transfer-encoding|upgrade)$/;

const quoted = (text: string): string => JSON.stringify(truncate(text, 64));

/** Whether the rules keep some clients out. */
export function isGuarded(rules: ProxyRules | undefined): boolean {
  return (
    rules !== undefined && (rules.passwords !== undefined || rules.allowed.length > 0 || rules.signIn !== undefined)
  );
}

export function parseAllowed(text: string): readonly string[] | string {
  const ranges = text.split(/[,\s]+/).filter((each) => each !== "");
  if (ranges.length === 0 || ranges.length > allowedMax) return `must have 1 to ${allowedMax} addresses or subnets`;
  const wrong = ranges.find((each) => !/^[\da-f.:/]{2,50}$/i.test(each) || parseRange(each) === undefined);
  return wrong === undefined ? ranges : `must have addresses or subnets such as 192.0.2.0/24, not ${quoted(wrong)}`;
}

export interface ResponseHeader {
  /** In lower case. */
  readonly name: string;
  /** Empty: the header is removed. */
  readonly value: string;
}

export function parseHeaders(text: string): readonly ResponseHeader[] | string {
  if (text.length > addedHeaderBytesMax)
    return `has ${text.length} characters, but the limit is ${addedHeaderBytesMax}`;
  const headers: ResponseHeader[] = [];
  for (const line of linesOf(text).filter((each) => each !== "")) {
    const [, written, value = ""] = /^([A-Za-z][A-Za-z0-9-]{0,63}):([ -~]*)$/.exec(line) ?? [];
    const name = written?.toLowerCase();
    if (name === undefined) return `must have one "Name: value" in ASCII on each line, not ${quoted(line)}`;
    if (framingHeaders.test(name)) return `must not set ${written}, which controls how the response is transferred`;
    if (headers.some((each) => each.name === name)) return `has ${written} twice: join the values with a comma`;
    headers.push({ name, value: value.trim() });
  }
  return headers.length > addedHeadersMax ? `must have at most ${addedHeadersMax} headers` : headers;
}

export interface SiteUser {
  readonly name: string;
  readonly hash: string;
  readonly cost: number;
}

/** Parses a file of `htpasswd`. A fault quotes nothing, because the file may have a plain password. */
export function parsePasswords(text: string): readonly SiteUser[] | string {
  if (text.includes("\0")) return "it must be text in UTF-8";
  const users: SiteUser[] = [];
  for (const [at, line] of linesOf(text).entries()) {
    if (line === "" || line.startsWith("#")) continue;
    const [, name, hash = "", cost] = /^([^:]*):(\$2[aby]\$(\d\d)\$[./A-Za-z0-9]{53})$/.exec(line) ?? [];
    if (name === undefined)
      return `line ${at + 1} is not a user with a bcrypt hash: generate it with 'htpasswd -nB USER'`;
    if (!/^[\w.@+-]{1,64}$/.test(name))
      return `the username in line ${at + 1} must have 1 to 64 characters from a-z A-Z 0-9 . _ @ + -`;
    if (Number(cost) < 4 || Number(cost) > costMax)
      return `the bcrypt cost in line ${at + 1} must be from 4 to ${costMax}: generate it with 'htpasswd -nB -C 10 USER'`;
    if (users.some((each) => each.name === name)) return `line ${at + 1} repeats a user`;
    if (users.push({ name, hash, cost: Number(cost) }) > usersMax) return `it has more than ${usersMax} users`;
  }
  if (users.reduce((sum, { cost }) => sum + 2 ** (cost - 10), 0) > costlyUsersMax)
    return `its hashes take longer to verify than ${costlyUsersMax} hashes of cost 10: use fewer users, or a lower 'htpasswd -C'`;
  return users.length > 0 ? users : "it has no users: generate one with 'htpasswd -nB USER'";
}

/** Why the text cannot be a maintenance page; undefined: it can. */
export function pageFault(text: string): string | undefined {
  if (text.includes("\ufffd") || text.includes("\0")) return "it must be HTML in UTF-8";
  const bytes = Buffer.byteLength(text);
  return bytes > pageBytesMax ? `it has ${bytes} bytes, but the limit is ${pageBytesMax}` : undefined;
}

function linesOf(text: string): readonly string[] {
  return text.split(/\r\n|[\r\n]/).map((line) => line.trim());
}
