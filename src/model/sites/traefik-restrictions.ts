// Finds what kept clients away from a service behind Traefik. Skep's proxy obeys none of it. Pure.
//
// - Labels count on the service and on its containers, in any case, and in the forms of Traefik 1 to 3.
// - Only a middleware that is known to be harmless is left out. One from a file or a plugin may restrict access.
// - Another service's definition can show what a router's middleware is, but never clears it. That service may be gone
//   in the middle of a deploy, which must not be refused after its first change.

import { truncate } from "../../base/index.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import type { SiteGuard } from "./protection.ts";
import { namesOverlap, pathCovers, type Route } from "./routes.ts";

export interface Restriction {
  /** Such as `middleware "auth@file"`. It has no value of a label that could be secret. */
  readonly name: string;
  /** The equivalent access rule. If undefined, any access rule can replace it. */
  readonly guard?: SiteGuard["key"] | undefined;
  /** False: only Traefik knows whether it restricted access. */
  readonly isCertain: boolean;
}

export interface TraefikSetup {
  /** The specs of the service whose labels count. */
  readonly own: readonly ServiceSpec[];
  /** The other services. Their routers count if they led to this service. */
  readonly others: readonly ServiceSpec[];
  /** The services whose entry points count, if they have any. */
  readonly proxies: readonly ServiceSpec[];
  readonly routes: readonly Route[];
}

/** A key in lower case and without `traefik.`, and its value. A key may occur in several places. */
type Labels = readonly (readonly [key: string, value: string])[];

interface Router {
  readonly protocol: string;
  readonly name: string;
  /** The keys start below the router's name. */
  readonly fields: Labels;
  /** All labels of its service. */
  readonly labels: Labels;
}

/** The types of middlewares that keep clients out. `passtlsclientcert` goes with client certificates. */
const restricting = new Map<string, Restriction["guard"]>([
  ["basicauth", "password"],
  ["digestauth", "password"],
  ["ipallowlist", "allow"],
  ["ipwhitelist", "allow"],
  ["forwardauth", undefined],
  ["passtlsclientcert", undefined],
]);

const harmless = new Set(
  `addprefix buffering circuitbreaker compress contenttype encodedcharacters errors grpcweb headers inflightconn
  inflightreq ratelimit redirectregex redirectscheme replacepath replacepathregex retry stripprefix
  stripprefixregex`.split(/\s+/),
);

/** The options of Traefik 1 that keep clients out, on a frontend or an entry point. */
const firstVersionOptions: readonly (readonly [RegExp, Restriction["guard"]])[] = [
  [/^auth\.(basic|digest)(\.users(file)?)?$/, "password"],
  [/^whitelist\.?sourcerange$/, "allow"],
  [/^(auth\.forward\.address|ca|passtlscert|passtlsclientcert\..*)$/, undefined],
];

export function traefikRestrictions({ own, others, proxies, routes }: TraefikSetup): readonly Restriction[] {
  const ownLabels = own.map(labelsOf);
  const otherLabels = others.map(labelsOf);
  const all = [...ownLabels, ...otherLabels];
  const mine = ownLabels.flatMap(routersOf).filter((router) => reachesPort(router, routes));
  // Another service's router counts if it points at this service, or matches a route that no own router matches.
  const unrouted = routes.filter((route) => !mine.some((router) => matches(router, route)));
  const services = new Set(ownLabels.flat().flatMap(([key]) => /^http\.services\.([^.]+)\./.exec(key)?.[1] ?? []));
  const foreign = otherLabels.flatMap(routersOf).filter((router) => {
    const leadsHere = listOf(router.fields, "service").some((name) => services.has(localName(name) ?? ""));
    return leadsHere || unrouted.some((route) => matches(router, route));
  });
  const routers = [...mine, ...foreign];
  if (routers.length === 0 && ownLabels.flat().length === 0) return [];
  const definitions = [...all, ...proxies.map(labelsOf)].flat();
  const onServices = ownLabels.flatMap((labels) =>
    [...services].flatMap((name) =>
      middlewareRestrictions(listOf(labels, `http.services.${name}.middlewares`), "http", labels, definitions),
    ),
  );
  const found = [
    ...routers.flatMap((router) => routerRestrictions(router, definitions)),
    ...onServices,
    ...proxies.flatMap((proxy) => entryPointRestrictions(proxy, routers, definitions)),
  ];
  return [...new Map(found.map((each) => [`${each.name} ${each.guard}`, each])).values()];
}

export function hasTraefikLabels(spec: ServiceSpec): boolean {
  return labelsOf(spec).length > 0;
}

function labelsOf({ annotations, task }: ServiceSpec): Labels {
  return [annotations?.labels, task?.container?.labels]
    .flatMap((labels) => Object.entries(labels ?? {}))
    .flatMap(([key, value]) => (/^traefik\./i.test(key) ? [[key.slice(8).toLowerCase(), value] as const] : []));
}

/** Traefik 1 has a frontend in place of a router, with an optional segment name before it. */
function routersOf(labels: Labels): readonly Router[] {
  const routers = new Map<string, Router & { readonly fields: [string, string][] }>();
  for (const [key, value] of labels) {
    const [, protocol = "", name = "", field] =
      /^(http|tcp)\.routers\.([^.]+)\.(.+)$/.exec(key) ?? /^()((?:[^.]+\.)?frontend)\.(.+)$/.exec(key) ?? [];
    if (field === undefined) continue;
    const router = routers.get(`${protocol} ${name}`) ?? { protocol, name, fields: [], labels };
    routers.set(`${protocol} ${name}`, router);
    router.fields.push([field, value]);
  }
  return [...routers.values()];
}

/** A TCP router may be for another port of the service, such as SSH. */
function reachesPort({ protocol, labels }: Router, routes: readonly Route[]): boolean {
  const ports = labels.flatMap(([key, value]) => (/^tcp\.services\..*\.server\.port$/.test(key) ? Number(value) : []));
  return protocol !== "tcp" || ports.length === 0 || routes.some(({ port }) => ports.includes(port));
}

const rulesOf = ({ fields }: Router): string => valuesOf(fields, "rule").join(" ");

/** Whether the rule may match a request of the route. It looks only at the names and paths in the rule. */
function matches(router: Router, { name, path }: Route): boolean {
  const words = rulesOf(router).split(/[\s`"(),;:]+/);
  const paths = words.filter((word) => word.startsWith("/")).map((word) => word.replace(/\/$/, ""));
  return (
    words.some((word) => namesOverlap(word.toLowerCase(), name)) &&
    (paths.length === 0 || paths.some((each) => pathCovers(each, path) || pathCovers(path, each)))
  );
}

function routerRestrictions(router: Router, definitions: Labels): readonly Restriction[] {
  const { protocol, name, fields, labels } = router;
  // A router without a protocol is a frontend of Traefik 1.
  if (protocol === "")
    return fields.flatMap(([key, value]) => firstVersionOption(key, value, `label ${quote(`traefik.${name}.${key}`)}`));
  const middlewares = listOf(fields, "middlewares");
  const rule = rulesOf(router);
  const isBlock = middlewares.length === 0 && listOf(fields, "service").includes("noop@internal");
  const own = `router ${quote(name)}`;
  return [
    ...middlewareRestrictions(middlewares, protocol, labels, definitions),
    ...tlsRestrictions(listOf(fields, "tls.options")),
    ...(/\bclientip\s*\(/i.test(rule)
      ? [{ name: `ClientIP rule of the ${own}`, guard: "allow", isCertain: true } as const]
      : []),
    ...(isBlock ? [{ name: `blocking ${own}`, isCertain: true }] : []),
    ...(hidesPath(router) ? [{ name: `excluded path of the ${own}`, isCertain: false }] : []),
  ];
}

/** The paths that the routers of a service match, by its labels. */
const routedPaths = new WeakMap<Labels, ReadonlySet<string>>();

/** Whether the rule leaves out a path, as in `!PathPrefix("/admin")`, which no other router of the service has. */
function hidesPath(router: Router): boolean {
  const routed = () => new Set(routersOf(router.labels).flatMap((each) => pathsOf(each, "")));
  return pathsOf(router, "!").some((path) => !routedPaths.getOrInsertComputed(router.labels, routed).has(path));
}

function pathsOf(router: Router, sign: "" | "!"): readonly string[] {
  const found = [...rulesOf(router).matchAll(/(!?)[ (]{0,9}path\w{0,9} ?\(([^()]*)\)/gi)];
  return found.flatMap(([, not, path = ""]) => (not === sign ? path : []));
}

/**
 * A middleware counts as harmless (*cleared*) only if the `trusted` labels define it, with harmless types alone.
 * `definitions` has the labels of all services, and can only show that a middleware does restrict access.
 */
function middlewareRestrictions(
  references: readonly string[],
  protocol: string,
  trusted: Labels,
  definitions: Labels,
): readonly Restriction[] {
  const found: Restriction[] = [];
  // The set grows with the members of chains, and ends a chain that contains itself.
  const reached = new Set(references);
  for (const reference of reached) {
    if (reference.endsWith("@internal")) continue;
    const prefix = `${protocol}.middlewares.${localName(reference) ?? "."}.`;
    const fields = below(definitions, prefix);
    const types = [...new Set(fields.map(([key]) => key.split(".")[0] ?? ""))];
    const name = `middleware ${quote(reference)}`;
    const known = types.filter((type) => restricting.has(type));
    const isCleared =
      below(trusted, prefix).length > 0 && types.every((type) => type === "chain" || harmless.has(type));
    found.push(...known.map((type) => ({ name, guard: restricting.get(type), isCertain: true })));
    if (known.length === 0 && !isCleared) found.push({ name, isCertain: false });
    for (const member of listOf(fields, "chain.middlewares")) reached.add(member);
  }
  return found;
}

/** Only Traefik's files define TLS options, which may require a client certificate. */
function tlsRestrictions(names: readonly string[]): readonly Restriction[] {
  return names.flatMap((name) => (name === "default" ? [] : { name: `TLS options ${quote(name)}`, isCertain: false }));
}

/** Reads the flags and variables of Traefik's own service. A router without entry points is on all of them. */
function entryPointRestrictions(
  { task }: ServiceSpec,
  routers: readonly Router[],
  definitions: Labels,
): readonly Restriction[] {
  const { command = [], args = [], env = [] } = task?.container ?? {};
  const text = [...command, ...args, ...env].join("\n");
  const lists = routers.map(({ fields }) => listOf(fields, "entrypoints").map((name) => name.toLowerCase()));
  const isUsed = (name: string): boolean =>
    lists.length === 0 || lists.some((list) => list.length === 0 || list.includes(name.toLowerCase()));
  const onEntryPoint = (name: string, found: readonly Restriction[]) =>
    isUsed(name) ? found.map((each) => ({ ...each, name: `${each.name} of the entry point ${quote(name)}` })) : [];
  // Matches `--entrypoints.web.http.middlewares=auth` and `TRAEFIK_ENTRYPOINTS_WEB_HTTP_TLS_OPTIONS=mtls`.
  const flags =
    /(?:--|traefik_)entrypoints[._]([\w-]{1,100}?)[._]http[._](middlewares|tls[._]options)[=\s]['"]?([\w@,. -]+?)(?= -|[^\w@,. -]|$)/gi;
  return [
    ...[...text.matchAll(flags)].flatMap(([, name = "", kind = "", value = ""]) => {
      const names = split(value);
      const isTls = /^tls/i.test(kind);
      return onEntryPoint(
        name,
        isTls ? tlsRestrictions(names) : middlewareRestrictions(names, "http", definitions, definitions),
      );
    }),
    // Traefik 1 has the form `--entrypoints=Name:web Address::80 Auth.Basic.Users:…`.
    ...[...text.matchAll(/--entrypoints[=\s]['"]?name:(\S+)(.*?)(?= --|$)/gim)].flatMap(([, name = "", options = ""]) =>
      onEntryPoint(
        name,
        options.split(" ").flatMap((option) => {
          const [key = "", value = ""] = option.split(":");
          return firstVersionOption(key.toLowerCase(), value, `option ${quote(key)}`);
        }),
      ),
    ),
  ];
}

function firstVersionOption(key: string, value: string, name: string): readonly Restriction[] {
  const found = firstVersionOptions.find(([pattern]) => pattern.test(key));
  return found && !["", "false"].includes(value.trim().toLowerCase())
    ? [{ name, guard: found[1], isCertain: true }]
    : [];
}

/** Undefined: the reference is to another provider, such as `auth@file`, so no label defines it. */
function localName(reference: string): string | undefined {
  const name = reference.toLowerCase().replace(/@(docker|swarm)$/, "");
  return name.includes("@") ? undefined : name;
}

function below(labels: Labels, prefix: string): Labels {
  return labels.flatMap(([key, value]) => (key.startsWith(prefix) ? [[key.slice(prefix.length), value] as const] : []));
}

/** Includes the keys with an index, such as `middlewares[0]`. */
function valuesOf(labels: Labels, name: string): readonly string[] {
  return labels.flatMap(([key, value]) => (key === name || key.startsWith(`${name}[`) ? value : []));
}

const listOf = (labels: Labels, name: string): readonly string[] => valuesOf(labels, name).flatMap(split);
const split = (text: string): string[] => text.split(",").flatMap((each) => each.trim() || []);
const quote = (name: string): string => JSON.stringify(truncate(name, 64));
