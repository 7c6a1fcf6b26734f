// Compares the sites that one agent has with those that it should have, and makes the difference part by part.
// Synchronous; it does not touch the stream.

import {
  type ProxyRoute,
  ProxyRules,
  ProxySite,
  type SiteChange,
  type SiteReport,
} from "../../../gen/skep/v1/sites.ts";
import { type ProxyState, sealSite } from "../../../model/index.ts";
import { emptyConfig, type ProxyConfig } from "./proxy-config.ts";

/** As for assignments, a message has at most 64 kB, including its frame. */
const partBytesMax = 60_000;
const frameBytes = 8;
/** The changes whose confirmation is awaited. The confirmation of a later change makes up for a forgotten one. */
const unconfirmedMax = 20;
/** A report with a longer period is from a daemon that did not run all that time. */
const periodMaxMs = 10_000;

export class SiteSet {
  /** Undefined: the agent has sites that this session did not send. */
  #sent: ProxyConfig | undefined;
  #number = 0;
  #parts: SiteChange[] = [];
  #unconfirmed: readonly { readonly number: number; readonly config: ProxyConfig; readonly movesRoute: boolean }[] = [];
  #served: ProxyConfig | undefined;
  #report: SiteReport | undefined;
  #countedMs = 0;
  #reach = new Map<number, ProxyState["reach"]>();

  constructor(hasSites: boolean) {
    this.#sent = hasSites ? undefined : emptyConfig;
  }

  /** What the node's proxy serves. Undefined: it has confirmed no change of this session. */
  get served(): ProxyConfig | undefined {
    return this.#served;
  }

  get report(): SiteReport | undefined {
    return this.#report;
  }

  /** The time for which the proxy has reported its clients in this session. */
  get countedMs(): number {
    return this.#countedMs;
  }

  /** Whether a working proxy may still send the requests of a route to a port that the route has left. */
  get isSwitching(): boolean {
    return !this.#report?.fault && this.#unconfirmed.some(({ movesRoute }) => movesRoute);
  }

  reachOf(internalPort: number): ProxyState["reach"] {
    return this.#reach.get(internalPort);
  }

  reported(report: SiteReport): void {
    this.#report = { ...report, requests: [], unreachedPorts: [], unreachablePorts: [] };
    this.#countedMs += Math.min(report.periodMs, periodMaxMs);
    this.#reach = new Map();
    for (const port of report.unreachedPorts) this.#reach.set(port, "unreached");
    for (const port of report.unreachablePorts) this.#reach.set(port, "unreachable");
    const settled = this.#unconfirmed.filter(({ number }) => number <= report.applied);
    this.#unconfirmed = this.#unconfirmed.slice(settled.length);
    this.#served = settled.at(-1)?.config ?? this.#served;
  }

  /** The next part of the difference; undefined when the agent knows everything. */
  next(wanted: () => ProxyConfig): SiteChange | undefined {
    if (this.#parts.length > 0) return this.#parts.shift();
    const config = wanted();
    if (config === this.#sent) return undefined;
    this.#number += 1;
    this.#parts = partsOf(this.#number, this.#number === 1 ? undefined : this.#sent, config);
    const movesRoute = this.#sent !== undefined && hasMovedRoute(this.#sent, config);
    this.#sent = config;
    this.#unconfirmed = [...this.#unconfirmed, { number: this.#number, config, movesRoute }].slice(-unconfirmedMax);
    return this.#parts.shift();
  }
}

function hasMovedRoute(from: ProxyConfig, to: ProxyConfig): boolean {
  return from.sites.values().some((before) => {
    const after = to.sites.get(before.name);
    const stays = ({ path, port }: ProxyRoute) =>
      after?.routes.some((each) => each.path === path && each.port === port);
    return before !== after && !before.routes.every(stays);
  });
}

/** Splits a change into messages. Without `from` the change is whole. */
function partsOf(number: number, from: ProxyConfig | undefined, to: ProxyConfig): SiteChange[] {
  const newPart = () => ({
    number,
    whole: from === undefined,
    isContinued: true,
    sites: [] as ProxySite[],
    removedSites: [] as string[],
    certificates: [] as SiteChange["certificates"][number][],
    removedCertificates: [] as string[],
    rules: { changed: [] as ProxyRules[], removed: [] as string[] },
  });
  let part = newPart();
  let bytes = 0;
  const parts: SiteChange[] = [];
  const withRoom = (size: number): typeof part => {
    if (bytes > 0 && bytes + size > partBytesMax) {
      parts.push(part);
      [part, bytes] = [newPart(), 0];
    }
    bytes += size + frameBytes;
    return part;
  };
  for (const [id, each] of to.certificates)
    if (from?.certificates.get(id) !== each) withRoom(id.length + each.pem.length).certificates.push(each);
  for (const [name, site] of to.sites)
    if (from?.sites.get(name) !== site) withRoom(ProxySite.encode(site).finish().length).sites.push(sealSite(site));
  for (const [id, each] of to.rules)
    if (from?.rules.get(id) !== each) withRoom(ProxyRules.encode(each).finish().length).rules.changed.push(each);
  for (const id of from?.rules.keys() ?? []) if (!to.rules.has(id)) withRoom(id.length).rules.removed.push(id);
  for (const name of from?.sites.keys() ?? []) if (!to.sites.has(name)) withRoom(name.length).removedSites.push(name);
  for (const id of from?.certificates.keys() ?? [])
    if (!to.certificates.has(id)) withRoom(id.length).removedCertificates.push(id);
  const settings = from?.settings === to.settings ? undefined : to.settings;
  const last = withRoom(settings ? JSON.stringify(settings).length : 0);
  return [...parts, { ...last, isContinued: false, settings }];
}
