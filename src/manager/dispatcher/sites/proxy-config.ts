// Derives the sites that every node's proxy should serve from the store. Pure.

import type { Service } from "../../../gen/skep/v1/objects.ts";
import {
  type ProxyCertificate,
  type ProxyRoute,
  type ProxyRules,
  type ProxySettings,
  type ProxySite,
} from "../../../gen/skep/v1/sites.ts";
import {
  awaitsSafeguards,
  canaryWeight,
  deepEqual,
  httpRetry,
  internalPortsOf,
  settingOf,
} from "../../../model/index.ts";
import {
  acmeThumbprintOf,
  certificateFor,
  issuedNameOf,
  needsChallenges,
  type ServiceClaim,
  type Site,
  siteRulesOf,
  sitesOf,
  specOf,
  type View,
} from "../../../store/index.ts";
import { needsRules, withRules } from "./ruled-sites.ts";

export interface ProxyConfig {
  /** The sites before access rules and other settings are attached. Only the next rebuild reads them, and no node. */
  readonly routed: ReadonlyMap<string, ProxySite>;
  readonly sites: ReadonlyMap<string, ProxySite>;
  readonly certificates: ReadonlyMap<string, ProxyCertificate>;
  /** By service id or alias. */
  readonly rules: ReadonlyMap<string, ProxyRules>;
  readonly settings: ProxySettings;
  /** A route has passed to a service that has no internal port yet. */
  readonly awaitsPort?: boolean;
}

export const emptyConfig: ProxyConfig = {
  routed: new Map(),
  sites: new Map(),
  certificates: new Map(),
  rules: new Map(),
  settings: { trustedProxies: [], acmeThumbprint: "" },
};

/** Each part that equals its part of `before` is the same object, and so is the whole. */
export function proxyConfigOf(view: View, before: ProxyConfig): ProxyConfig {
  const routed = new Map<string, ProxySite>();
  const certificates = new Map<string, ProxyCertificate>();
  let awaitsPort = false;
  for (const site of sitesOf(view)) {
    const certificate = site.isTls ? certificateOf(view, site) : undefined;
    const { name } = site;
    const redirectTo = site.claims[0]?.redirectTo ?? "";
    // A route stays as it was until the allocator has given its new target a port.
    const former = ({ path, service }: ServiceClaim) => {
      const route = before.routed.get(name)?.routes.find((each) => each.path === path);
      awaitsPort ||= route !== undefined && route.serviceId !== service.id;
      // If the route passes to another service and either has rules, such as a password, it is dropped instead: the old
      // service may have lost its rules, and never had those of the new one.
      const isRuled = needsRules(siteRulesOf(view, service)) || needsRules(before.rules.get(route?.serviceId ?? ""));
      return isRuled && route?.serviceId !== service.id ? undefined : route;
    };
    const routes = redirectTo === "" ? site.claims.flatMap((claim) => routeOf(view, claim) ?? former(claim) ?? []) : [];
    if (redirectTo === "" && routes.length === 0) continue;
    const tls = { certificateId: certificate?.id ?? "", passesChallenges: passesChallenges(view, site) };
    routed.set(name, { name, routes, redirectTo, ...tls, ...(redirectTo && { redirectServiceId: site.serviceId }) });
    if (certificate) certificates.set(certificate.id, kept(certificate, before.certificates.get(certificate.id)));
  }
  if (routed.size === 0) return awaitsPort ? { ...emptyConfig, awaitsPort } : emptyConfig;
  const ruled = withRules(view, routed);
  const sites = new Map(ruled.sites.map((site) => [site.name, kept(site, before.sites.get(site.name))]));
  const rules = new Map(ruled.rules.map((each) => [each.serviceId, kept(each, before.rules.get(each.serviceId))]));
  const trustedProxies = view.cluster?.spec?.trustedProxies?.subnets ?? [];
  const proxyProtocol = view.cluster?.spec?.proxyProtocol;
  const fitsMemory = settingOf("site-connections", view.cluster) === "auto" || undefined;
  const acmeThumbprint = acmeThumbprintOf(view);
  const settings = kept({ trustedProxies, proxyProtocol, fitsMemory, acmeThumbprint }, before.settings);
  const isSame =
    awaitsPort === (before.awaitsPort ?? false) &&
    settings === before.settings &&
    isSameMap(rules, before.rules) &&
    isSameMap(sites, before.sites) &&
    isSameMap(certificates, before.certificates);
  return isSame ? before : { routed, sites, certificates, rules, settings, ...(awaitsPort ? { awaitsPort } : {}) };
}

/** The canaries' share of the clients; 0: no canary serves. Without a weight it is their share of the tasks. */
function canaryShareOf(view: View, service: Service): number {
  const { canary, total = 0 } = service.updateStatus ?? {};
  if (!canary?.running) return 0;
  return canaryWeight.of(specOf(view, service)) ?? canary.wanted / (canary.wanted + Math.max(total, 1));
}

/** Whether the proxy forwards ACME challenges to the application, because Skep needs none for this site. */
function passesChallenges(view: View, { name, isTls, secret }: Site): boolean {
  return !isTls || secret !== undefined || !needsChallenges(view, name);
}

function certificateOf(view: View, site: Site): ProxyCertificate | undefined {
  const bundle = certificateFor(view, site);
  const id = site.secret ? `secret-${site.secret}` : `acme-${issuedNameOf(view, site.name)}`;
  return bundle && { id, pem: bundle.chain + bundle.key };
}

/** Undefined: the service has no internal port for the route yet. */
function routeOf(view: View, claim: ServiceClaim): ProxyRoute | undefined {
  const { service, path, port: target, isH2c, isPlain, speaksTls } = claim;
  const internal = internalPortsOf(service)?.find((each) => each.target === target);
  if (internal === undefined) return undefined;
  const share = internal.canaryPort ? canaryShareOf(view, service) : 0;
  const canary = share > 0 ? { port: internal.canaryPort, share } : undefined;
  const options = { ...(speaksTls && { speaksTls }), ...(retriesGets(view, service) && { retriesGets: true }) };
  return { path, serviceId: service.id, port: internal.port, isH2c, isPlain, canary, ...options };
}

function retriesGets(view: View, service: Service): boolean {
  const label = httpRetry.of(specOf(view, service));
  // Otherwise each election during an upgrade would reload all proxies. @compat 0.10
  return label ? label === "true" : !awaitsSafeguards(view.cluster);
}

/** Returns `before` if it is equal, so that an unchanged part keeps its identity. */
function kept<T>(value: T, before: T | undefined): T {
  return before !== undefined && deepEqual(value, before) ? before : value;
}

function isSameMap<T>(a: ReadonlyMap<string, T>, b: ReadonlyMap<string, T>): boolean {
  return a.size === b.size && [...a].every(([key, value]) => b.get(key) === value);
}
