// Warnings and hints for services with Traefik's labels. For example, Traefik polls a service's tasks only every 15 s,
// so it would send requests to tasks that an update has stopped.

import { listSome, plural, truncate } from "../../base/index.ts";
import { EndpointMode, type ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { httpRoutes } from "../labels/sites.ts";
import { defaultsLabel } from "../services/compose-defaults.ts";
import { isJob } from "../services/policy.ts";
import { drainMsOf } from "../tasks/connection-draining.ts";
import { siteGuards } from "./protection.ts";
import { routesMax } from "./routes.ts";
import { proxyPorts } from "./sites.ts";
import { translateRouters } from "./traefik-routes.ts";

type Labels = Readonly<Record<string, string>>;

/** Traefik's default `refreshSeconds`. */
const pollMs = 15_000;
/** The balancer spreads connections. So Traefik must open one for each request, or a few tasks get all requests. */
const noReuseFlag = "--serversTransport.maxIdleConnsPerHost=-1";
const drainRemedy = "the container label skep.drain=20s and a stop grace period of 20s";

/** The CLI takes this warning from the plan if a later service of the same deploy brings Traefik. */
export const traefikLossPhrase = "Traefik loses requests";

/** Warns if Traefik would send requests to the service's replaced tasks. `specs` returns the specs of all services. */
export function traefikWarning(spec: ServiceSpec, specs: () => readonly ServiceSpec[]): string | undefined {
  const labels = labelsOf(spec);
  // A task that drains its connections for longer than one poll is still serving when Traefik drops it.
  if (isJob(spec) || !isRouted(labels) || drainMsOf(spec.task?.container) > pollMs) return undefined;
  // The labels have no effect if Skep's own proxy serves the service, or no service looks like Traefik.
  if (httpRoutes.textIn(spec) !== undefined || ![spec, ...specs()].some(mayBeProxy)) return undefined;
  const hasVirtualAddress = spec.endpoint?.mode !== EndpointMode.DNSRR;
  if (hasVirtualAddress && usesVirtualAddress(labels)) return undefined;
  // A sticky session needs the address of its task.
  const isSticky = [...labels.keys()].some((key) => /^traefik\..*\.loadbalancer\.sticky/.test(key));
  const remedy =
    hasVirtualAddress && !isSticky
      ? `the service label traefik.swarm.lbswarm=true (Traefik 2: traefik.docker.lbswarm=true), and start Traefik with ${noReuseFlag}`
      : drainRemedy;
  return `${traefikLossPhrase} for up to 15 s when a task of ${spec.annotations?.name} is replaced. Add ${remedy}.`;
}

/** The CLI drops this hint if a later service of the same deploy brings a proxy. */
export const traefikHintPhrase = "Skep's proxy ignores the traefik.* labels";

/** Says what to do about labels that no Traefik reads. `specs` returns those of all services. */
export function unreadTraefikLabels(spec: ServiceSpec, specs: () => readonly ServiceSpec[]): string | undefined {
  const ofService = labelsOf(spec);
  const ofContainer = lowerKeys(spec.task?.container?.labels);
  const labels = new Map([...ofContainer, ...ofService].filter(([key]) => key.startsWith("traefik.")));
  if (labels.size === 0 || !isTrue(labels.get("traefik.enable") ?? "true")) return undefined;
  const proxies = [spec, ...specs()].filter(mayBeProxy);
  if (proxies.length === 0) return isJob(spec) || httpRoutes.textIn(spec) ? undefined : translationHint(spec, labels);
  const isMisplaced = [...labels.keys()].some((key) => !ofService.has(key));
  if (!isMisplaced || !readsServices(proxies, spec)) return undefined;
  return `The containers of ${spec.annotations?.name} have traefik.* labels, but Traefik's Swarm provider reads only the service's labels. Move them to deploy.labels, or use --label, unless Traefik uses its Docker provider.`;
}

function mayBeProxy({ endpoint, task }: ServiceSpec): boolean {
  const publishes = endpoint?.ports.some(({ publishedPort }) => proxyPorts.includes(publishedPort)) ?? false;
  const isTraefik = /(^|\/)traefik($|[:@])/.test(task?.container?.image ?? "");
  return publishes || isTraefik || /(--|traefik_)providers[._](docker|swarm)/i.test(settingsOf(task));
}

function settingsOf(task: ServiceSpec["task"]): string {
  return [task?.container?.command, task?.container?.args, task?.container?.env].flat().join(" ");
}

/**
 * Guesses whether Traefik uses its Swarm provider, which reads service labels, and not its Docker provider, which reads
 * container labels. If no flag or variable tells, a Compose project suggests the Docker provider.
 */
function readsServices(proxies: readonly ServiceSpec[], spec: ServiceSpec): boolean {
  const settings = proxies.map(({ task }) => settingsOf(task)).join(" ");
  if (/providers[._](swarm|docker[._]swarmmode(?!=false))/i.test(settings)) return true;
  return !/providers[._]docker/i.test(settings) && spec.annotations?.labels[defaultsLabel] === undefined;
}

function translationHint({ annotations }: ServiceSpec, labels: ReadonlyMap<string, string>): string {
  const { routes, middlewares, untranslated } = translateRouters(labels);
  const names = (all: readonly string[]): string =>
    listSome(
      all.map((each) => JSON.stringify(truncate(each, 64))),
      20,
    );
  return [
    `${traefikHintPhrase} of ${annotations?.name}.`,
    routes.length > 0
      ? `To serve it, add this under deploy.labels: 'skep.http: ${routes.slice(0, routesMax).join(", ")}'.`
      : "To serve it, add skep.http under deploy.labels.",
    routes.length > routesMax &&
      `That leaves out ${plural(routes.length - routesMax, "route")}, because a service can have ${routesMax}.`,
    middlewares.length > 0 && `First replace these middlewares: ${names(middlewares)}.`,
    untranslated.length > 0 && `These routers have no direct equivalent: ${names(untranslated)}.`,
    "Traefik's own files may restrict access too: see 'Switch from Traefik to sites' in docs/guides/traefik.md.",
  ]
    .filter(Boolean)
    .join(" ");
}

/** The middlewares that keep clients out, each with the guards that can take its place. */
const protecting = [
  { kinds: ["basicauth", "digestauth"], guards: ["password"] },
  { kinds: ["ipallowlist", "ipwhitelist"], guards: ["allow"] },
  { kinds: ["forwardauth"], guards: ["auth", "password", "allow"] },
] as const;

/** Says why a service with these labels must not get its first route. Skep's proxy would ignore Traefik's protection. */
export function traefikProtectionFault(labels: Labels = {}, containerLabels: Labels = {}): string | undefined {
  const keys = [...Object.keys(labels), ...Object.keys(containerLabels)];
  for (const { kinds, guards } of protecting) {
    const pattern = new RegExp(String.raw`^traefik\.http\.middlewares\.[^.]{1,100}\.(${kinds.join("|")})(?=\.|$)`, "i");
    const [found] = keys.flatMap((key) => pattern.exec(key)?.[0] ?? []);
    const fitting = siteGuards.filter(({ key }) => guards.some((each) => each === key));
    if (found === undefined || fitting.some(({ label }) => labels[label.name] !== undefined)) continue;
    const names = fitting.map(({ label }) => label.name).join(" or ");
    const opening = fitting.slice(-1).map(({ label, open }) => `${label.name}=${open}`);
    return `the site would be public, because Skep's proxy ignores the label ${found}: set ${names}, or confirm public access with ${opening.join()}`;
  }
  return undefined;
}

/** Starts the warning about a site that Traefik protected. The CLI prints such warnings last, before it changes anything. */
export const lostProtectionPhrase = "PROTECTION LOST:";

/** The likely reason why a new task gets no requests, as a sentence. */
export function pinnedConnectionsHint(spec: ServiceSpec): string {
  return usesVirtualAddress(labelsOf(spec))
    ? `Traefik keeps its connections to them unless it has the flag ${noReuseFlag}.`
    : "Clients or a proxy may keep their connections to them.";
}

/** The labels with lower-case keys. Traefik ignores the case of its labels. */
function labelsOf({ annotations }: ServiceSpec): ReadonlyMap<string, string> {
  return lowerKeys(annotations?.labels);
}

function lowerKeys(labels: Labels = {}): ReadonlyMap<string, string> {
  return new Map(Object.entries(labels).map(([key, value]) => [key.toLowerCase(), value]));
}

function usesVirtualAddress(labels: ReadonlyMap<string, string>): boolean {
  return isTrue(labels.get("traefik.swarm.lbswarm") ?? labels.get("traefik.docker.lbswarm"));
}

function isRouted(labels: ReadonlyMap<string, string>): boolean {
  const enable = labels.get("traefik.enable");
  if (enable !== undefined && !isTrue(enable)) return false;
  const keys = [...labels.keys()];
  const routers = keys.flatMap((key) => /^traefik\.(?:http|tcp|udp)\.routers\.[^.]+/.exec(key) ?? []);
  // The router of Traefik's own dashboard leads to `api@internal`.
  if (routers.length > 0) return routers.some((router) => !labels.get(`${router}.service`)?.endsWith("@internal"));
  return keys.some((key) => /^traefik\.(?:http|tcp|udp)\.services\./.test(key));
}

/** Go's words for true. */
function isTrue(value: string | undefined): boolean {
  return ["1", "t", "true"].includes(value?.toLowerCase() ?? "");
}
