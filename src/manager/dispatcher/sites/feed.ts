// Provides the proxy configuration that the leader sends to the nodes, and tracks which version each proxy has
// confirmed. After a change, it is rebuilt only when a session needs it.

import type { Clock } from "../../../base/index.ts";
import { type Node, NodeState, type Service } from "../../../gen/skep/v1/objects.ts";
import type { ReachedLimit } from "../../../gen/skep/v1/sites.ts";
import {
  type AbsentProxy,
  deepEqual,
  diskFaultOf,
  internalPortsOf,
  isProxyOff,
  networkUnsupportedReason,
  type ProxyFacts,
  type ProxyState,
  reachedLimitMs,
  serviceOfAlias,
  settingOf,
} from "../../../model/index.ts";
import {
  ingressOf,
  needsChallenges,
  nodeLevel,
  type RowChange,
  revisionId,
  type Store,
  type TableName,
  type View,
} from "../../../store/index.ts";
import { emptyConfig, type ProxyConfig, proxyConfigOf } from "./proxy-config.ts";
import { SiteRequestCounts } from "./requests.ts";
import type { SiteSet } from "./site-set.ts";

/** A change of any of their rows can change the sites. */
export const siteTables: readonly TableName[] = ["secret", "config", "certificate", "acmeAccount", "protection"];

export class SiteFeed implements ProxyFacts {
  readonly requests: SiteRequestCounts;
  readonly #view: View;
  readonly #setOf: (nodeId: string) => SiteSet | undefined;
  /** Each configuration's variant for the nodes whose proxy does not limit its connections to fit their memory. */
  readonly #unlimited = new WeakMap<ProxyConfig, ProxyConfig>();
  #config = emptyConfig;
  #isStale = true;
  /** The commits that `note` may not have been called with yet. */
  #unnoted: ReturnType<Store["watch"]> | undefined;

  constructor(view: View, clock: Clock, setOf: (nodeId: string) => SiteSet | undefined) {
    this.#view = view;
    this.#setOf = setOf;
    this.requests = new SiteRequestCounts(view, clock);
  }

  /** Sees each commit before `note` does. Otherwise a writer that asks at once would take old confirmations for new. */
  follow(store: Store, signal: AbortSignal): void {
    this.#unnoted = store.watch({ tables: ["service", "cluster", ...siteTables] }, signal);
  }

  /** The sites for one node. A node without a proxy gets nothing, and so no key. */
  configFor(nodeId: string): ProxyConfig {
    const config = this.#current();
    const node = this.#view.table("node").get(nodeId);
    if (!node || !runsProxy(this.#view, node)) return emptyConfig;
    // `fitsMemory` limits the proxy's connections by the node's memory. A node may be exempt from that setting.
    if (!config.settings.fitsMemory || settingOf("site-connections", this.#view.cluster, nodeId) === "auto")
      return config;
    // A session sends nothing while it gets the same object.
    return this.#unlimited.getOrInsertComputed(config, () => ({
      ...config,
      settings: { ...config.settings, fitsMemory: undefined },
    }));
  }

  /** Notes what was committed. True: the sites may have changed. */
  note(changes: readonly RowChange[]): boolean {
    this.#catchUp();
    for (const { table, id, row } of changes)
      if (row === undefined && ["service", "node"].includes(table)) this.requests.forget(id);
    const isTouched = changes.some((change) => this.#concernsSites(change));
    this.#isStale ||= isTouched;
    return isTouched;
  }

  /** Has the sites read again, after events were lost. */
  clear(): void {
    this.#isStale = true;
  }

  proxyNodes(): readonly Node[] {
    return [...this.#view.table("node").all()].filter((node) => isUp(node) && runsProxy(this.#view, node));
  }

  absentNodes(): readonly AbsentProxy[] {
    return [...this.#view.table("node").all()].flatMap((node): AbsentProxy | [] => {
      if (runsProxy(this.#view, node)) return isUp(node) ? [] : { node, cause: "silent" };
      const shouldServe = !isProxyOff(node) && node.status?.state === NodeState.READY;
      return shouldServe ? { node, cause: "unable" } : [];
    });
  }

  /** The extra IDs under which services have a second set of rules, as for one path with a password. */
  aliases(): readonly string[] {
    return [...this.#current().rules.keys()].filter((id) => serviceOfAlias(id) !== id);
  }

  faultOf(nodeId: string): string {
    return this.#setOf(nodeId)?.report?.fault ?? "";
  }

  reachedLimitOf(nodeId: string): ReachedLimit | undefined {
    return this.#setOf(nodeId)?.report?.reachedLimit;
  }

  /** Whether the node's proxy has run for a whole window of its report, in which its clients have reached no limit. */
  clientsHaveFitted(nodeId: string): boolean {
    const { report, countedMs = 0 } = this.#setOf(nodeId) ?? {};
    return countedMs >= reachedLimitMs && report?.fault === "" && report.reachedLimit === undefined;
  }

  /**
   * Each proxy's state for one site. It is `waiting` until it has the site and can answer ACME challenges, `stale`
   * while it serves an older configuration, and `serving` once it has the newest.
   */
  statesOf(name: string, nodes = this.proxyNodes(), path?: string): readonly ProxyState[] {
    const config = this.#current();
    const site = config.sites.get(name);
    return nodes.map((node) => {
      const set = this.#setOf(node.id);
      const { served, report } = set ?? {};
      const siteFault = report && Object.hasOwn(report.siteFaults, name) ? report.siteFaults[name] : undefined;
      const fault = report?.fault || siteFault;
      if (fault) return { node, state: "failed", fault };
      const servedSite = served?.sites.get(name);
      const answersChallenges =
        served !== undefined && served.settings.acmeThumbprint === config.settings.acmeThumbprint;
      if (!answersChallenges || !servedSite || !site) return { node, state: "waiting", fault: "" };
      const { certificateId: id } = site;
      const hasRules = site.routes.every(({ serviceId }) =>
        deepEqual(served.rules.get(serviceId), config.rules.get(serviceId)),
      );
      const isNewest =
        hasRules && deepEqual(servedSite, site) && deepEqual(served.certificates.get(id), config.certificates.get(id));
      const route = servedSite.routes.find((each) => each.path === path);
      return { node, state: isNewest ? "serving" : "stale", fault: "", reach: route && set?.reachOf(route.port) };
    });
  }

  /** The nodes that answer challenges for the name, and those that have neither confirmed it nor reported a fault. */
  confirmations(name: string): { readonly serving: number; readonly waiting: number } {
    const working = this.statesOf(name).filter(({ node }) => this.faultOf(node.id) === "");
    const isNeeded = needsChallenges(this.#view, name);
    // A proxy that still forwards the challenges to the application counts as waiting.
    const forwards = (node: Node) => isNeeded && this.#setOf(node.id)?.served?.sites.get(name)?.passesChallenges;
    const waiting = working.filter(({ node, state }) => state === "waiting" || forwards(node)).length;
    return { serving: working.length - waiting, waiting };
  }

  #catchUp(): void {
    const batch = this.#unnoted?.take();
    if (batch) this.#isStale ||= batch.resync || batch.changes.some((change) => this.#concernsSites(change));
  }

  #current(): ProxyConfig {
    this.#catchUp();
    if (this.#isStale) this.#config = proxyConfigOf(this.#view, this.#config);
    this.#isStale = false;
    return this.#config;
  }

  #concernsSites(change: RowChange): boolean {
    if (change.table === "service") return this.#serviceChanged(change.row, change.previous);
    if (this.#config === emptyConfig) return false;
    if (change.table === "cluster") {
      const parts = (row: typeof change.row) => [row?.spec, row?.level, row?.exceptions?.unlimitedNodeIds];
      return !deepEqual(parts(change.row), parts(change.previous));
    }
    return siteTables.includes(change.table);
  }

  #serviceChanged(row: Service | undefined, previous: Service | undefined): boolean {
    const hasSites = (service: Service | undefined): boolean => {
      if (service === undefined) return false;
      const revision = this.#view.table("revision").get(revisionId(service.id, service.revision));
      return (internalPortsOf(service) ?? revision?.spec?.sites) !== undefined;
    };
    // A deleted service may have had sites, which its revision can no longer tell if that is deleted too.
    if (!hasSites(row) && !hasSites(previous)) return row === undefined && this.#config !== emptyConfig;
    const parts = (service: Service | undefined) => {
      const { revision, rolledBack, updateStatus, stoppedAt, autoscaledReplicas } = service ?? {};
      return [
        revision,
        internalPortsOf(service),
        rolledBack,
        stoppedAt,
        autoscaledReplicas === 0,
        updateStatus?.canary && [updateStatus.canary, updateStatus.total],
      ];
    };
    return !deepEqual(parts(row), parts(previous));
  }
}

/** A node with an unusable disk takes no new tasks, but its proxy has all its files in memory. */
function isUp(node: Node): boolean {
  if (node.status?.state === NodeState.DOWN) return false;
  return !node.status?.suspended || diskFaultOf(node) !== undefined;
}

function runsProxy(view: View, node: Node): boolean {
  const ingress = ingressOf(view);
  // The level is 0 until the node has announced which version of the stored format it supports.
  if (isProxyOff(node) || nodeLevel(node) <= 0) return false;
  return !ingress || !networkUnsupportedReason(node, ingress);
}
