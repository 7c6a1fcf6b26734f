// The messages between the daemon and the name server's process. Both always have the same release.

/** The daemon's changes since its last update on this connection. */
export interface NameUpdate {
  /** All networks that have names. An empty list ends the process. */
  readonly zones: readonly ZoneUpdate[];
  /** The tasks whose engine has name servers for outside names. */
  readonly tasks: Readonly<Record<string, OutsideNames>>;
  /** The same for standalone containers. Absent: the engine has not listed them yet, so the last list stays. */
  readonly containers?: Readonly<Record<string, OutsideNames>> | undefined;
  readonly upstreams: Upstreams;
}

/**
 * When the name server leaves outside names to a container's other servers. `always`: the user chose these servers.
 * `if internal`: the container has a network of the engine, which may be its only way out. `never`: that
 * network is not internal, so the name server forwards even if all overlay networks are internal.
 */
export type OutsideNames = "always" | "if internal" | "never";

export interface Upstreams {
  /** The servers of the engine or the host, in order. Empty: only containers can reach them. */
  readonly servers: readonly string[];
  /** Old engines ask the next server after an NXDOMAIN that is not authoritative. */
  readonly doubtsNxDomain: boolean;
}

export interface ZoneUpdate {
  readonly id: string;
  readonly name: string;
  readonly isInternal: boolean;
  /** Whether the update replaces all endpoints. */
  readonly isWhole: boolean;
  /** Absent: unchanged. */
  readonly services?: readonly ZoneService[] | undefined;
  readonly put: readonly ZoneEndpoint[];
  /** Addresses. */
  readonly removed: readonly string[];
}

export interface ZoneService {
  readonly id: string;
  /** Its name and its aliases. */
  readonly names: readonly string[];
  /** "": the names lead to the addresses of its tasks. */
  readonly vip: string;
  /** "": none. */
  readonly stack: string;
  readonly isPreview?: true;
}

export interface ZoneEndpoint {
  readonly ip: string;
  /** 32 hexadecimal digits. */
  readonly ip6?: string | undefined;
  /** A task's id, or a standalone container's id. */
  readonly owner: string;
  /** "": a standalone container. */
  readonly serviceId: string;
  readonly names: readonly string[];
  /** `gone`: its task has ended, or its node is down. */
  readonly state: "serving" | "idle" | "gone";
}

export type QueryResult = "answered" | "foreign" | "refused" | "malformed" | "failed";

/** The answer to each update. */
export interface NameReport {
  /** The queries since the last report. */
  readonly queries: Readonly<Partial<Record<QueryResult, number>>>;
  /** Why a socket is not open. */
  readonly error?: string | undefined;
}
