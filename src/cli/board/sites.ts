// Derives the state of each site that the dashboards show, and formats its request figures.

import type { SiteCertificate, SiteChangeMark, SiteRoute } from "../../docker/index.ts";
import { compareNatural, humanDuration, parseTimeMs } from "../words.ts";
import type { Board, Health } from "./board.ts";

/** Returns the routes of one service, or of all, by name and path. */
export function routesOf({ sites }: Board, serviceId?: string): readonly SiteRoute[] {
  return (sites ?? [])
    .filter(({ ServiceID }) => (serviceId ?? ServiceID) === ServiceID)
    .sort((a, b) => compareNatural(a.Name, b.Name) || compareNatural(a.Path, b.Path));
}

/** Such as `redirects / to /admin/`. Empty: the route redirects no path. */
export function pathRedirectsText({ PathRedirects = [] }: Pick<SiteRoute, "PathRedirects">): string {
  const [first] = PathRedirects;
  if (first === undefined) return "";
  return `redirects ${PathRedirects.length > 1 ? `${PathRedirects.length} paths` : `${first.From} to ${first.To}`}`;
}

export function noSitesText({ sites }: Board): string {
  return sites
    ? "No sites are configured. Add the label skep.http to a service to route a domain to it."
    : "The leader has not listed the sites yet.";
}

export function siteHealth({ State }: SiteRoute): Health {
  return ({ ready: "ok", pending: "busy", degraded: "warning", failed: "failed", stopped: "idle" } as const)[State];
}

export function siteState({ State, Fault }: SiteRoute): string {
  return Fault?.Kind === "maintenance" ? "maintenance" : State;
}

export function certificateHealth({ Status }: SiteCertificate): Health {
  return ({ valid: "ok", pending: "busy", expiring: "warning", expired: "failed", failed: "failed" } as const)[Status];
}

/** Returns the time until the certificate's end, or the status of a certificate that does not work. */
export function certificateLeft({ Status, NotAfter }: SiteCertificate, nowMs: number): string {
  if (NotAfter === undefined || (Status !== "valid" && Status !== "expiring")) return Status;
  const leftMs = Math.max(0, parseTimeMs(NotAfter) - nowMs);
  const days = Math.floor(leftMs / 86_400_000);
  return `${days >= 2 ? `${days} days` : humanDuration(leftMs).toLowerCase()} left`;
}

export function perSecond(count: number): string {
  return count >= 10_000
    ? `${Math.round(count / 1000)}k/s`
    : `${Number(count.toFixed(count < 1 ? 2 : count < 10 ? 1 : 0))}/s`;
}

/** Writes a share of errors. Only a share without any error is 0%. */
export function errorPercent(share: number): string {
  return share > 0 && share < 0.001 ? "<0.1%" : `${Number((100 * share).toFixed(share < 0.1 ? 1 : 0))}%`;
}

export function responseTime(ms: number): string {
  return ms >= 1000 ? `${Number((ms / 1000).toFixed(1))} s` : `${Number(ms.toFixed(ms < 10 ? 1 : 0))} ms`;
}

export function changeName({ Release, Revision, RolledBack }: SiteChangeMark): string {
  if (RolledBack) return "rolled back";
  return Release === undefined ? `revision ${Revision}` : `release ${Release}`;
}
