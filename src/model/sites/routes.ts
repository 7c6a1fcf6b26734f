// The syntax of sites: names, and routes such as `shop.example.com/api:3000`. Only plain characters pass, because the
// proxy's configuration is made from them.

import { portMax, truncate } from "../../base/index.ts";

/** @limit Sites: routes, and redirecting domain names, per service */
export const routesMax = 100;
/** @limit Sites: characters in the path of a route */
const pathLengthMax = 200;
const nameLengthMax = 253;

export interface Route {
  /** In lower case and ASCII. `*.example.com` covers one label. */
  readonly name: string;
  /** Empty, or whole segments without a last slash. */
  readonly path: string;
  /** The container's port. */
  readonly port: number;
  readonly isH2c: boolean;
  /** The task speaks TLS on the port. */
  readonly speaksTls?: true;
  /** Served without TLS. */
  readonly isPlain: boolean;
}

/** Parses the routes. A string in place of the list says what is wrong. It follows the label's name. */
export function parseRoutes(text: string): readonly Route[] | string {
  return parseList(text, "route", parseRoute, routeKey);
}

/** As `parseRoutes`. */
export function parseSiteNames(text: string): readonly string[] | string {
  const parse = (item: string) => {
    const name = siteName(item);
    return name === undefined ? "write only a domain name, such as www.example.com" : { name };
  };
  const list = parseList(text, "name", parse, ({ name }) => name);
  return typeof list === "string" ? list : list.map(({ name }) => name);
}

/** Undefined: the text is no DNS name and no wildcard. Other scripts become Punycode, as in a browser. */
export function siteName(text: string): string | undefined {
  const prefix = text.startsWith("*.") ? "*." : "";
  const written = text.slice(prefix.length).replace(/\.$/, "");
  if (written.length > nameLengthMax || !/^[\p{L}\p{M}\p{N}.-]+$/u.test(written)) return undefined;
  if (!URL.canParse(`http://${written}`)) return undefined;
  const name = new URL(`http://${written}`).hostname;
  const labels = name.split(".");
  const isName = labels.every((label) => /^(?!-)[a-z0-9-]{1,63}(?<!-)$/.test(label));
  const isAddress = /^\d+$/.test(labels.at(-1) ?? "");
  return isName && !isAddress && prefix.length + name.length <= nameLengthMax ? prefix + name : undefined;
}

export const isWildcard = (name: string): boolean => name.startsWith("*.");

export const wildcardOver = (name: string): string => name.replace(/^[^.]+/, "*");

/** Whether one request could fit both names. */
export function namesOverlap(a: string, b: string): boolean {
  return a === b || a === wildcardOver(b) || b === wildcardOver(a);
}

/** Whether each request for `path` also fits `wider`. */
export function pathCovers(wider: string, path: string): boolean {
  return `${path}/`.startsWith(`${wider}/`);
}

/** `shop.example.com/api` */
export function routeKey({ name, path }: Pick<Route, "name" | "path">): string {
  return name + path;
}

/** Splits the result of `routeKey`. */
export function routeOfKey(key: string): Pick<Route, "name" | "path"> {
  const [name = ""] = key.split("/", 1);
  return { name, path: key.slice(name.length) };
}

/** `https://shop.example.com/api` */
export function routeUrl(route: Pick<Route, "name" | "path" | "isPlain">): string {
  return `${route.isPlain ? "http" : "https"}://${routeKey(route)}`;
}

function parseList<T extends object>(
  text: string,
  noun: string,
  parse: (item: string) => T | string,
  keyOf: (item: T) => string,
): readonly T[] | string {
  const written = text.split(/[,\s]+/).filter((item) => item !== "");
  if (written.length === 0) return `must have at least one ${noun}`;
  if (written.length > routesMax) return `has ${written.length} ${noun}s, but the limit is ${routesMax}`;
  const items = new Map<string, T>();
  for (const each of written) {
    const item = parse(each);
    if (typeof item === "string") return `has an invalid ${noun} ${JSON.stringify(truncate(each, 80))}: ${item}`;
    if (items.has(keyOf(item))) return `lists ${keyOf(item)} twice`;
    items.set(keyOf(item), item);
  }
  return [...items.values()];
}

function parseRoute(text: string): Route | string {
  const scheme = /^https?:\/\//i.exec(text)?.[0] ?? "";
  const rest = text.slice(scheme.length);
  if (rest.includes("://")) return "only http:// or https:// may come before the name";
  const [, host = "", directory = "", digits, suffix = ""] = /^([^/:]*)([^:]*):(\d+)(\/.*)?$/.exec(rest) ?? [];
  if (digits === undefined) return "write NAME[/PATH]:PORT with the container's port, such as shop.example.com:3000";
  if (!["", "/h2c", "/tls"].includes(suffix))
    return "only /h2c or /tls may follow the port, and a path comes before the port";
  const name = siteName(host);
  const path = directory.replace(/\/$/, "");
  const port = Number(digits);
  if (name === undefined) return "the name must be a DNS name, such as shop.example.com or *.example.com";
  if (port < 1 || port > portMax) return `the port must be from 1 to ${portMax}`;
  if (path.length > pathLengthMax) return `a path can have at most ${pathLengthMax} characters`;
  // Whole segments, as in `/api/v1`, none of which is `.` or `..`.
  if (!/^(?:\/(?!\.\.?(?:\/|$))[\w.~-]+)*$/.test(path))
    return "a path may contain only letters, digits and the characters - . _ ~ between its slashes, and covers all paths below it";
  const isPlain = scheme.toLowerCase() === "http://";
  return { name, path, port, isH2c: suffix === "/h2c", isPlain, ...(suffix === "/tls" && { speaksTls: true }) };
}
