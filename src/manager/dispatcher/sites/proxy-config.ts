// What every proxy should serve, joined from the store's rows. Pure.

import type { Service } from "../../../gen/skep/v1/objects.js";
import {
  type ProxyCertificate,
  type ProxyRoute,
  type ProxyRules,
  type ProxySettings,
  type ProxySite,
} from "../../../gen/skep/v1/sites.js";
import { canaryWeight, deepEqual, isGuarded, wildcardOver } from "../../../model/index.js";
import {
  acmeThumbprintOf,
  certificateFor,
  closedRoutesOf,
  isInMaintenance,
  needsChallenges,
  type ServiceClaim,
  type Site,
  siteRulesOf,
  sitesOf,
  specOf,
  type View,
} from "../../../store/index.js";

export interface ProxyConfig {
  readonly sites: ReadonlyMap<string, ProxySite>;
  readonly certificates: ReadonlyMap<string, ProxyCertificate>;
  /** By service id. */
  readonly rules: ReadonlyMap<string, ProxyRules>;
  readonly settings: ProxySettings;
}

export const emptyConfig: ProxyConfig = {
  sites: new Map(),
  certificates: new Map(),
  rules: new Map(),
  settings: { trustedProxies: [], acmeThumbprint: "" },
};

/** Each part that equals its part of `before` is the same object, and so is the whole. */
export function proxyConfigOf(view: View, before: ProxyConfig): ProxyConfig {
  const [routed, certificates] = [new Map<string, ProxySite>(), new Map<string, ProxyCertificate>()];
  const all = sitesOf(view);
  const rules = rulesOf(view, all, before);
  for (const site of all) {
    const certificate = site.isTls ? certificateOf(view, site) : undefined;
    const redirectTo = site.claims[0]?.redirectTo ?? "";
    // A route stays as it was until the allocator has given its new target a port.
    const former = ({ path, service }: ServiceClaim) => {
      const route = before.sites.get(site.name)?.routes.find((each) => each.path === path);
      // Another service may have lost its rules, and never had those of the claim.
      const isRuled = needsRules(rules.get(service.id)) || needsRules(before.rules.get(route?.serviceId ?? ""));
      return isRuled && route?.serviceId !== service.id ? undefined : route;
    };
    const routes = redirectTo === "" ? site.claims.flatMap((claim) => routeOf(view, claim) ?? former(claim) ?? []) : [];
    if (redirectTo === "" && routes.length === 0) continue;
    const { name } = site;
    const tls = { certificateId: certificate?.id ?? "", passesChallenges: passesChallenges(view, site) };
    routed.set(name, { name, routes, redirectTo, ...tls, ...ruleFields(site, rules) });
    if (certificate) certificates.set(certificate.id, kept(certificate, before.certificates.get(certificate.id)));
  }
  if (routed.size === 0) return emptyConfig;
  const sites = new Map(
    withClosedPaths(view, routed).map((site) => [site.name, kept(site, before.sites.get(site.name))]),
  );
  const trustedProxies = view.cluster?.spec?.trustedProxies?.subnets ?? [];
  const proxyProtocol = view.cluster?.spec?.proxyProtocol;
  const settings = kept({ trustedProxies, proxyProtocol, acmeThumbprint: acmeThumbprintOf(view) }, before.settings);
  const isSame =
    settings === before.settings &&
    isSameMap(rules, before.rules) &&
    isSameMap(sites, before.sites) &&
    isSameMap(certificates, before.certificates);
  return isSame ? before : { sites, certificates, rules, settings };
}

/** Closes the removed protected routes. A name that only a wildcard serves becomes a copy of that site. */
function withClosedPaths(view: View, routed: ReadonlyMap<string, ProxySite>): readonly ProxySite[] {
  const sites = new Map(routed);
  for (const { name, path } of closedRoutesOf(view, (each) => routed.get(each)?.routes)) {
    const site = sites.get(name) ?? routed.get(wildcardOver(name));
    const paths = [...(site?.closed?.paths ?? []), path];
    if (site) sites.set(name, { ...site, name, closed: { paths }, sealed: { routes: [] } });
  }
  return [...sites.values()];
}

function rulesOf(view: View, sites: readonly Site[], before: ProxyConfig): ProxyConfig["rules"] {
  const services = new Set(sites.flatMap(({ claims }) => claims.map(({ service }) => service)));
  const all = [...services].map((service) => kept(siteRulesOf(view, service), before.rules.get(service.id)));
  const matters = (each: ProxyRules): boolean =>
    needsRules(each) || each.page !== "" || each.isStopped || each.compresses || each.isUnlogged;
  return new Map(all.filter(matters).map((each) => [each.serviceId, each]));
}

/** Whether the service would be open, or would not work, behind a proxy that ignores its rules. */
function needsRules(rules: ProxyRules | undefined): boolean {
  if (rules === undefined) return false;
  return isGuarded(rules) || rules.headers !== "" || rules.isSticky || rules.stripsPath;
}

function ruleFields(site: Site, rules: ProxyConfig["rules"]): Partial<ProxySite> {
  if (site.claims[0]?.redirectTo !== undefined) return { redirectServiceId: site.serviceId };
  if (isInMaintenance(site)) return { isInMaintenance: true, sealed: { routes: [] } };
  return site.claims.some(({ service }) => needsRules(rules.get(service.id))) ? { sealed: { routes: [] } } : {};
}

/** The canaries' share of the clients; 0: no canary serves. Without a weight it is their share of the tasks. */
function canaryShareOf(view: View, service: Service): number {
  const { canary, total = 0 } = service.updateStatus ?? {};
  if (!canary?.running) return 0;
  return canaryWeight.of(specOf(view, service)) ?? canary.wanted / (canary.wanted + Math.max(total, 1));
}

function passesChallenges(view: View, { name, isTls, secret }: Site): boolean {
  return !isTls || secret !== undefined || !needsChallenges(view, name);
}

function certificateOf(view: View, site: Site): ProxyCertificate | undefined {
  const bundle = certificateFor(view, site);
  return bundle && { id: site.secret ? `secret-${site.secret}` : `acme-${site.name}`, pem: bundle.chain + bundle.key };
}

/** Undefined: the service has no hidden port for the route yet. */
function routeOf(view: View, { service, path, port: target, isH2c, isPlain }: ServiceClaim): ProxyRoute | undefined {
  const hidden = service.hidden?.ports.find((each) => each.target === target);
  if (hidden === undefined) return undefined;
  const share = hidden.canaryPort ? canaryShareOf(view, service) : 0;
  const canary = share > 0 ? { port: hidden.canaryPort, share } : undefined;
  return { path, serviceId: service.id, port: hidden.port, isH2c, isPlain, canary };
}

function kept<T>(value: T, before: T | undefined): T {
  return before !== undefined && deepEqual(value, before) ? before : value;
}

function isSameMap<T>(a: ReadonlyMap<string, T>, b: ReadonlyMap<string, T>): boolean {
  return a.size === b.size && [...a].every(([key, value]) => b.get(key) === value);
}
