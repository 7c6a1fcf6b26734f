// Translates the HTTP routers in Traefik's labels into a value for `skep.http`. It is only ever a hint: the labels do not
// show what protects a site, because Traefik's own files can attach middlewares too.

import { parseRoutes } from "./routes.ts";

/** Longer rules, and rules with more alternatives, are not translated. */
const ruleLengthMax = 2_000;
const alternativesMax = 20;
const suffixes: Readonly<Record<string, string>> = { https: "/tls", h2c: "/h2c" };

export interface Translation {
  /** Without a port label, a route ends in `:PORT`. */
  readonly routes: readonly string[];
  readonly middlewares: readonly string[];
  /** The routers that have no equivalent. */
  readonly untranslated: readonly string[];
}

/** The keys are in lower case. */
export function translateRouters(labels: ReadonlyMap<string, string>): Translation {
  const namesOf = (pattern: RegExp) => [...new Set([...labels.keys()].flatMap((key) => pattern.exec(key)?.[1] ?? []))];
  const services = namesOf(/^traefik\.http\.services\.([^.]+)\./);
  const routers = namesOf(/^traefik\.http\.routers\.([^.]+)\./).map((name) => {
    const field = (key: string) => labels.get(`traefik.http.routers.${name}.${key}`);
    const service =
      field("service")
        ?.toLowerCase()
        .replace(/@(docker|swarm)$/, "") ?? (services.length === 1 ? services[0] : "");
    const server = (key: string) => labels.get(`traefik.http.services.${service}.loadbalancer.server.${key}`);
    // A service of another provider, such as `api@internal`, is not this container.
    const routes = service?.includes("@") ? undefined : routesOf(field("rule") ?? "", server("port"), server("scheme"));
    return { name, routes, middlewares: field("middlewares")?.split(",") ?? [] };
  });
  return {
    routes: [...new Set(routers.flatMap(({ routes }) => routes ?? []))],
    middlewares: [...new Set(routers.flatMap(({ middlewares }) => middlewares.flatMap((each) => each.trim() || [])))],
    untranslated: [
      ...routers.flatMap(({ name, routes }) => (routes ? [] : name)),
      ...namesOf(/^traefik\.(?:tcp|udp)\.routers\.([^.]+)\./),
    ],
  };
}

function routesOf(rule: string, port: string | undefined, scheme = ""): readonly string[] | undefined {
  // A token is a whole matcher such as Host(`example.com`), an operator, or any other single character.
  const tokens = rule.length <= ruleLengthMax ? [...(rule.match(/\w+\s*\([^()]*\)|&&|\|\||\S/g) ?? [])] : [];
  const alternatives = anyOf(tokens);
  if (alternatives === undefined || tokens.length > 0) return undefined;
  const suffix = Object.hasOwn(suffixes, scheme) ? suffixes[scheme] : "";
  const routes = alternatives.map(({ host = "", path = "" }) => {
    const place = host + path.replace(/\/$/, "");
    const parsed = /[,\s]/.test(place + (port ?? "")) ? "" : parseRoutes(`${place}:${port ?? 80}`);
    return typeof parsed === "string" ? "" : `${place}:${port ?? "PORT"}${suffix}`;
  });
  return routes.includes("") ? undefined : routes;
}

interface Match {
  readonly host?: string;
  readonly path?: string;
}

/**
 * A recursive descent parser: `anyOf` reads `||`, `allOf` reads `&&`, and `matcher` one term. Each consumes its tokens,
 * and returns the alternative pairs of host and path. Undefined: routes cannot express the rule.
 */
function anyOf(tokens: string[]): readonly Match[] | undefined {
  let all = allOf(tokens);
  while (all && take(tokens, "||")) {
    const next = allOf(tokens);
    all = next && bounded([...all, ...next]);
  }
  return all;
}

function allOf(tokens: string[]): readonly Match[] | undefined {
  let all = matcher(tokens);
  while (all && take(tokens, "&&")) {
    const next = matcher(tokens);
    const pairs = all.flatMap((a) => next?.map((b) => [a, b] as const) ?? []);
    // A route has one host and one path, so it cannot express `Host(a) && Host(b)`.
    const repeats = pairs.some(([a, b]) => Object.keys(a).some((key) => key in b));
    all = next && !repeats ? bounded(pairs.map(([a, b]) => ({ ...a, ...b }))) : undefined;
  }
  return all;
}

function matcher(tokens: string[]): readonly Match[] | undefined {
  if (take(tokens, "(")) {
    const inner = anyOf(tokens);
    return take(tokens, ")") ? inner : undefined;
  }
  const [, kind, list = ""] = /^(host|pathprefix)\s*\((.*)\)$/is.exec(tokens.shift() ?? "") ?? [];
  // Traefik 2 allows several values.
  const values = list.split(",").map((each) => /^\s*([`"])([^`"]+)\1\s*$/.exec(each)?.[2] ?? "");
  if (kind === undefined || values.includes("")) return undefined;
  const isHost = kind.toLowerCase() === "host";
  if (values.some((value) => (isHost ? value.includes("/") : !value.startsWith("/")))) return undefined;
  return bounded(values.map((value) => (isHost ? { host: value } : { path: value })));
}

const take = (tokens: string[], token: string): boolean => tokens[0] === token && tokens.shift() !== undefined;
const bounded = (all: readonly Match[]) => (all.length <= alternativesMax ? all : undefined);
