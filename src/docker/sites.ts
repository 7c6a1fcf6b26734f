// GET /skep/v1/sites. Docker has no such call.

import type { PastRequests } from "./usage.ts";

/** One route of a site, or one name that redirects. */
export interface SiteRoute {
  readonly Name: string;
  /** Empty: the whole site. */
  readonly Path: string;
  readonly URL: string;
  readonly ServiceID: string;
  readonly ServiceName: string;
  /** The container's port. */
  readonly Port: number;
  /** Present if the proxy connects to that port with TLS. */
  readonly TLS?: boolean;
  /** Present for a name that redirects. */
  readonly RedirectTo?: string;
  /** The exact paths of this route that redirect. Absent: there is none. */
  readonly PathRedirects?: readonly { readonly From: string; readonly To: string }[];
  /** Up to 10 parts of this route whose requests go elsewhere. Without a service, they get 404. Absent: there is none. */
  readonly Exceptions?: readonly { readonly URL: string; readonly ServiceName?: string }[];
  /** How many further parts go elsewhere. Absent: `Exceptions` has them all. */
  readonly ExceptionsLeftOut?: number;
  /** `degraded`: some nodes or some requests fail. `stopped`: clients get the maintenance page. */
  readonly State: "ready" | "pending" | "degraded" | "failed" | "stopped";
  /** What keeps clients out. Absent: nothing does. */
  readonly Guards?: readonly ("password" | "addresses" | "sign-in" | "maintenance")[];
  /** The routes whose access rule holds for requests of this route. Absent: there is none. */
  readonly Protection?: readonly RouteGuard[];
  /** Why the route is not ready. */
  readonly Fault?: SiteFault;
  /** Absent: the route has no TLS. */
  readonly Certificate?: SiteCertificate;
  /** The nodes that serve the route as it is now, and those that should, also if they are down. */
  readonly Nodes: { readonly Serving: number; readonly Wanted: number };
  /** Of all routes of the service, in the last 20 s. Absent: no proxy has reported. */
  readonly Requests?: { readonly PerSecond: number; readonly ErrorShare: number };
}

export interface RouteGuard {
  readonly Guard: "password" | "addresses" | "sign-in";
  /** The name and the path: those of this route, of a wider route, or of a removed route. */
  readonly Route: string;
  /** It holds only for a part of this route. */
  readonly IsPartial: boolean;
}

export interface SiteFault {
  /**
   * `answers`: the last requests all failed. `errors`: most of the recent requests failed. `unreachable`: a proxy cannot
   * connect to the tasks. `unconfirmed`: the route works, but some nodes are down, suspended or unable to serve or protect it.
   * `closed`: what an access rule of the route needs is gone. `sign-in`: its sign-in service has no task.
   */
  readonly Kind:
    | "conflict"
    | "closed"
    | "sign-in"
    | "no-proxy"
    | "proxy"
    | "certificate"
    | "tasks"
    | "maintenance"
    | "unreachable"
    | "unconfirmed"
    | "answers"
    | "errors"
    | "target"
    | "wait";
  /** It follows the URL and a colon. */
  readonly Reason: string;
  /** Absent: the fault ends by itself. */
  readonly Remedy?: string;
}

/** The requests to all routes of a service, in columns of equal length, oldest first. Null marks a time without data. */
export interface SiteHistory {
  /** Seconds since 1970. */
  readonly Times: readonly number[];
  readonly RequestsPerSecond: readonly (number | null)[];
  /** The requests that got a 5xx, or no response. */
  readonly ErrorsPerSecond: readonly (number | null)[];
  /** The mean time until the head of a task's response. */
  readonly ResponseMs: readonly (number | null)[];
  /** The changes of the service in the last hour, oldest first. */
  readonly Changes: readonly SiteChangeMark[];
}

/** The response with `since`. `Changes` has those of the periods, as far as the service's revisions are kept. */
export type PastSiteHistory = PastRequests & Pick<SiteHistory, "Changes">;

export interface SiteChangeMark {
  /** Seconds since 1970. */
  readonly Time: number;
  readonly Revision: number;
  /** Absent: the change was not part of a stack's release. */
  readonly Release?: number;
  /** The last rollback of the service alone ended at this time. */
  readonly RolledBack?: boolean;
}

export interface SiteCertificate {
  readonly Status: "pending" | "failed" | "valid" | "expiring" | "expired";
  readonly NotAfter?: string;
  /** Absent: Skep orders the certificate. */
  readonly Secret?: string;
  /** The wildcard certificate that Skep orders for this site and its siblings, such as `*.example.com`. */
  readonly Wildcard?: string;
}

/** @limit Sites: lines of one `skep site logs`, and of each second with `--follow` */
export const siteLogLinesMax = 5_000;

export interface SiteLog {
  /** The oldest comes first. */
  readonly Entries: readonly SiteLogEntry[];
  /** With this, the next request gets only newer entries. */
  readonly Cursor: string;
  /** Older entries are left out. */
  readonly Truncated: boolean;
  /** The nodes that gave no entries. */
  readonly Missing: readonly { readonly Node: string; readonly Reason: string }[];
  /** The nodes that lack a part of the period after `since`. Present whenever the request had a filter. */
  readonly Incomplete?: readonly { readonly Node: string; readonly Reason: string }[];
}

/** One request. The client's texts are ASCII, with `%XX` for other bytes. */
export interface SiteLogEntry {
  readonly Time: string;
  readonly Node: string;
  readonly Service: string;
  /** The address behind the trusted proxies. */
  readonly Client: string;
  readonly Method: string;
  readonly Host: string;
  /** Without the query. */
  readonly Path: string;
  /** 0: the request ended without a response. */
  readonly Status: number;
  /** Of the response, with its headers. */
  readonly Bytes: number;
  readonly Milliseconds: number;
  readonly UserAgent: string;
}
