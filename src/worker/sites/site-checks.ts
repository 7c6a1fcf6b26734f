// Keeps text that could mean something to HAProxy out of its files. The leader has checked it too, but it may run
// another release.

import { goQuote } from "../../base/index.ts";
import type { ProxyRoute, ProxySite } from "../../gen/skep/v1/sites.ts";
import type { SiteFaults } from "./proxy.ts";

const labels = String.raw`[a-z0-9_-]+(\.[a-z0-9_-]+)*`;
const segments = String.raw`(/(?!\.\.?(/|$))[\w.~-]+)*`;
const namePattern = new RegExp(String.raw`^(\*\.)?${labels}$`);
const pathPattern = new RegExp(`^${segments}$`);
const originPattern = new RegExp(`^https?://${labels}${segments}$`);
/** Longer texts would not fit the lines and buffers of HAProxy. */
const lengthMax = 1_024;

/** Leaves out each site with a bad route as a whole, or another of its routes would get that route's requests. */
export function checkedSites(all: readonly ProxySite[]): { sites: readonly ProxySite[]; faults: SiteFaults } {
  const sites: ProxySite[] = [];
  const faults: [string, string][] = [];
  for (const site of all) {
    const fault = faultOf(site);
    if (fault === undefined) sites.push(site);
    else faults.push([site.name, `this node cannot serve ${fault}`]);
  }
  return { sites, faults: Object.fromEntries(faults) };
}

function faultOf({ name, routes, closed, redirectTo, redirectServiceId = "" }: ProxySite): string | undefined {
  if (!fits(name, namePattern)) return `the name ${goQuote(name)}`;
  const isSoundRedirect = fits(redirectTo, originPattern) && fits(redirectServiceId, /^[\w-]*$/);
  if (redirectTo !== "" && !isSoundRedirect) return `a redirect to ${goQuote(redirectTo)}`;
  const bad = routes.find((route) => !isSound(route))?.path ?? closed?.paths.find((path) => !fits(path, pathPattern));
  return bad === undefined ? undefined : `the route ${goQuote(bad)}`;
}

function isSound({ path, serviceId, port, canary }: ProxyRoute): boolean {
  if (!fits(path, pathPattern) || !fits(serviceId, /^[\w-]{1,64}$/) || !isPort(port)) return false;
  return !canary || isSoundCanary(canary);
}

function isSoundCanary({ port, share }: NonNullable<ProxyRoute["canary"]>): boolean {
  return isPort(port) && share >= 0 && share <= 1;
}

function fits(text: string, pattern: RegExp): boolean {
  return text.length <= lengthMax && pattern.test(text);
}

function isPort(port: number): boolean {
  return port >= 1 && port <= 65_535;
}
