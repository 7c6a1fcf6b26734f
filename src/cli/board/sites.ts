// Derives the state of each site that the dashboards show, and formats its request figures.

import type { SiteCertificate, SiteChangeMark, SiteRoute } from "../../docker/index.ts";
import { compareNatural, humanDuration, parseTimeMs } from "../words.ts";
import type { Board, Health } from "./board.ts";

/** Returns the routes of one service, or of all, by name and path. */
export function routesOf({ sites }: Board, serviceId?: string): readonly SiteRoute[] {
  return (sites ?? [])
    .filter(({ ServiceID }) => serviceId === undefined || serviceId === ServiceID)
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
  const works = Status === "valid" || Status === "expiring";
  if (NotAfter === undefined || !works) return Status;
  const leftMs = Math.max(0, parseTimeMs(NotAfter) - nowMs);
  const days = Math.floor(leftMs / 86_400_000);
  return `${days >= 2 ? `${days} days` : humanDuration(leftMs).toLowerCase()} left`;
}

export function perSecond(count: number): string {
  if (count >= 10_000) return `${Math.round(count / 1000)}k/s`;
  if (count >= 10) return `${rounded(count, 0)}/s`;
  return `${rounded(count, count < 1 ? 2 : 1)}/s`;
}

/** Rounds to at most this many decimals, so 1.50 is written as 1.5. */
const rounded = (value: number, decimals: number): number => Number(value.toFixed(decimals));

/** Writes a share of errors. Only a share without any error is 0%. */
export function errorPercent(share: number): string {
  if (share > 0 && share < 0.001) return "<0.1%";
  return `${rounded(100 * share, share < 0.1 ? 1 : 0)}%`;
}

export function responseTime(ms: number): string {
  if (ms >= 1000) return `${rounded(ms / 1000, 1)} s`;
  return `${rounded(ms, ms < 10 ? 1 : 0)} ms`;
}

export function changeName({ Release, Revision, RolledBack }: SiteChangeMark): string {
  if (RolledBack) return "rolled back";
  return Release === undefined ? `revision ${Revision}` : `release ${Release}`;
}
