// The interface through which the worker controls the reverse proxy that serves its sites.

import {
  type ProxyCertificate,
  type ProxyRules,
  type ProxySettings,
  type ProxySite,
  type ReachedLimit,
  type SiteRequests,
} from "../../gen/skep/v1/sites.ts";
import { type AccessLog } from "./access-log.ts";

/** Everything that a node serves. */
export interface SiteSet {
  readonly sites: readonly ProxySite[];
  readonly certificates: readonly ProxyCertificate[];
  readonly rules?: readonly ProxyRules[] | undefined;
  readonly settings?: ProxySettings | undefined;
}

export const noSites: SiteSet = { sites: [], certificates: [] };

/** What the proxy learns without a reload. */
export interface LiveState {
  /** The node reaches no task, so a load balancer should avoid it. */
  readonly isCutOff: boolean;
  /** The tasks of sticky services, by internal port. */
  readonly tasks: ReadonlyMap<
    number,
    readonly { readonly cookie: string; readonly port: number; readonly isDistant?: true }[]
  >;
}

/** Why single sites are not served, by name. */
export type SiteFaults = Readonly<Record<string, string>>;

/** `lost`: no answer came, or the host has refused to send. */
export type ConnectOutcome = "connected" | "refused" | "lost";

/** It outlives the daemon, but not the machine. Calls do not overlap. */
export interface Proxy {
  readonly accessLog: AccessLog;
  /** It also holds for the processes of later reloads. Never rejects. */
  setLive(state: LiveState): Promise<void>;
  /** The sites that an earlier daemon has left. Never rejects. */
  recall(): Promise<SiteSet | undefined>;
  /**
   * Starts, adopts or reloads the proxy, unless it serves this set already. Rejects with a fault and its remedy. The
   * sites of the last call that succeeded are then still served, if possible, except those whose guards have changed.
   */
  serve(set: SiteSet, signal: AbortSignal): Promise<SiteFaults>;
  /** The requests since the last call. It also ends a process that hangs. Never rejects. */
  takeRequests(): Promise<readonly SiteRequests[]>;
  /** The limit of a small host that clients have reached since the last call. Never rejects. */
  takeReachedLimit(): Promise<ReachedLimit | undefined>;
  /** Opens a connection to an internal port, and resets it. May overlap other calls. Never rejects. */
  connect(port: number): Promise<ConnectOutcome>;
  /**
   * Closes the ports, and ends the proxy once it has no open request or the signal is aborted. The sites stay known to
   * the next daemon.
   */
  close(signal: AbortSignal): Promise<void>;
  /** Ends the proxy, and forgets its sites and keys. */
  stop(): Promise<void>;
  /** Until the signal is aborted, `onEnd` is called when the proxy ends by itself. Aborting leaves the proxy running. */
  watch(onEnd: () => void, signal: AbortSignal): void;
}
