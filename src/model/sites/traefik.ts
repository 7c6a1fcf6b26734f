// What the labels of Traefik mean for a service. Traefik asks for the addresses of a service's tasks only every 15 s.
// Until then it sends requests to tasks that an update has stopped.

import { truncate } from "../../base/index.js";
import { EndpointMode, type ServiceSpec } from "../../gen/skep/v1/specs.js";
import { httpRoutes } from "../labels/sites.js";
import { isJob } from "../services/policy.js";
import { drainMsOf } from "../tasks/connection-draining.js";
import { siteGuards } from "./protection.js";

type Labels = Readonly<Record<string, string>>;

/** Traefik's default `refreshSeconds`. */
const pollMs = 15_000;
/** The balancer spreads connections. So Traefik must open one for each request, or a few tasks get all requests. */
const noReuseFlag = "--serversTransport.maxIdleConnsPerHost=-1";
const drainRemedy = "the container label skep.drain=20s and a stop grace period of 20s";

/** Undefined if Traefik does not route to the service's tasks, or the service has a remedy. */
export function traefikWarning(spec: ServiceSpec): string | undefined {
  const labels = labelsOf(spec);
  if (isJob(spec) || !isRouted(labels) || drainMsOf(spec.task?.container) > pollMs) return undefined;
  const hasVirtualAddress = spec.endpoint?.mode !== EndpointMode.DNSRR;
  if (hasVirtualAddress && usesVirtualAddress(labels)) return undefined;
  // A sticky session needs the address of its task.
  const isSticky = [...labels.keys()].some((key) => /^traefik\..*\.loadbalancer\.sticky/.test(key));
  const remedy =
    hasVirtualAddress && !isSticky
      ? `the service label traefik.swarm.lbswarm=true (Traefik 2: traefik.docker.lbswarm=true), and start Traefik with ${noReuseFlag}`
      : drainRemedy;
  return `Traefik loses requests for up to 15 s when a task of ${spec.annotations?.name} is replaced. Add ${remedy}.`;
}

/** Undefined unless the container has labels for Traefik that the service lacks. */
export function misplacedTraefikLabels({ annotations, task }: ServiceSpec): string | undefined {
  const ofService = new Set(Object.keys(annotations?.labels ?? {}).map((key) => key.toLowerCase()));
  const [first] = Object.entries(task?.container?.labels ?? {})
    .map(([key, value]) => [key.toLowerCase(), value] as const)
    .filter(
      ([key, value]) =>
        key.startsWith("traefik.") && !ofService.has(key) && (key !== "traefik.enable" || isTrue(value)),
    );
  if (first === undefined) return undefined;
  return `The containers of ${annotations?.name} have traefik.* labels, but in a swarm Traefik reads only the service's labels. Move them to deploy.labels, or use --label.`;
}

/** The middlewares that keep visitors out, each with the guards that can take its place. */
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

/** Warns of a first route whose router uses a middleware from elsewhere. Only Traefik knows what that middleware does. */
export function foreignMiddlewareWarning(spec: ServiceSpec, before: ServiceSpec | undefined): string | undefined {
  const isNew = httpRoutes.textIn(spec) !== undefined && !(before && httpRoutes.textIn(before));
  if (!isNew || siteGuards.some(({ label }) => label.textIn(spec) !== undefined)) return undefined;
  const labels = [...labelsOf(spec)];
  const isOwn = (name: string): boolean =>
    labels.some(([key]) => key.startsWith(`traefik.http.middlewares.${name.toLowerCase().split("@")[0]}.`));
  const [foreign] = labels
    .flatMap(([key, value]) => (/^traefik\.http\.routers\.[^.]+\.middlewares$/.test(key) ? value.split(",") : []))
    .map((name) => name.trim())
    .filter((name) => name !== "" && !isOwn(name));
  if (foreign === undefined) return undefined;
  return `Skep's proxy ignores Traefik's middleware ${JSON.stringify(truncate(foreign, 64))}. If it restricted access to ${spec.annotations?.name}, set skep.http.password, skep.http.allow or skep.http.auth.`;
}

/** The likely reason why a new task gets no requests, as a sentence. */
export function pinnedConnectionsHint(spec: ServiceSpec): string {
  return usesVirtualAddress(labelsOf(spec))
    ? `Traefik keeps its connections to them unless it has the flag ${noReuseFlag}.`
    : "Clients or a proxy may keep their connections to them.";
}

/** The labels with lower-case keys. Traefik ignores the case of its labels. */
function labelsOf({ annotations }: ServiceSpec): ReadonlyMap<string, string> {
  return new Map(Object.entries(annotations?.labels ?? {}).map(([key, value]) => [key.toLowerCase(), value]));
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
