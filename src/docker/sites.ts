// GET /skep/v1/sites. Docker has no such call.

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
  /** Present for a name that redirects. */
  readonly RedirectTo?: string;
  /** `degraded`: some nodes or some requests fail. `stopped`: the service is scaled to 0. */
  readonly State: "ready" | "pending" | "degraded" | "failed" | "stopped";
  /** Why the route is not ready. */
  readonly Fault?: SiteFault;
  /** Absent: the route has no TLS. */
  readonly Certificate?: SiteCertificate;
  /** The nodes that serve the route as it is now, and those that should, also if they are down. */
  readonly Nodes: { readonly Serving: number; readonly Wanted: number };
  /** Of all routes of the service, in the last 20 s. Absent: no proxy has reported. */
  readonly Requests?: { readonly PerSecond: number; readonly ErrorShare: number };
}

export interface SiteFault {
  /**
   * `answers`: the last requests all failed. `errors`: most of the recent requests failed. `unreachable`: a proxy cannot
   * connect to the tasks. `unconfirmed`: the route works, but some nodes are down, suspended or unable to serve it.
   */
  readonly Kind:
    | "conflict"
    | "no-proxy"
    | "proxy"
    | "certificate"
    | "tasks"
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

export interface SiteCertificate {
  readonly Status: "pending" | "failed" | "valid" | "expiring" | "expired";
  readonly NotAfter?: string;
  /** Absent: Skep orders the certificate. */
  readonly Secret?: string;
}
