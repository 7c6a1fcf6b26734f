// Keeps the proxy of this node running with the leader's sites, and reports its state and its requests.

import { backoffMs, type Environment, messageOf, ProblemLog, sleep, truncate, Wake } from "../../base/index.ts";
import type { ReachedLimit, SiteChange, SiteReport, SiteRequests } from "../../gen/skep/v1/sites.ts";
import { deepEqual, reachedLimitMs, unsealRules, unsealSite } from "../../model/index.ts";
import type { IngressState } from "../network/index.ts";
import type { SiteFirewall } from "./firewall.ts";
import type { HalfClosed } from "./half-closed.ts";
import { type LiveState, noSites, type Proxy, type SiteFaults, type SiteSet } from "./proxy.ts";
import { Reach, type ReachModules } from "./reach.ts";
import { summed } from "./requests.ts";
import { PortSuccessors } from "./successors.ts";

/** Time between two reports of requests. */
const reportMs = 2_000;
/** Changes that come within this time share a reload. */
const gatherMs = 100;
/** Time between two tries after a fault. */
const retry = { firstMs: 500, maxMs: 5_000 };
/** An ingress network that is not set up after this time is a fault. */
const ingressMs = 30_000;
const ingressPollMs = 100;
/** A report must fit one message, but name every site that has failed. So all but the first faults get a short text. */
const longFaultsMax = 100;
const faultLengthMax = 400;
const shortFaultLength = 60;

export interface SitesModules
  extends Omit<Environment, "metrics">,
    Pick<ReachModules, "hasTasks" | "areTasksDown" | "warnings"> {
  /** Absent: the engine is on another host. */
  readonly proxy?: Proxy | undefined;
  /** Absent: the host has no real firewall. */
  readonly firewall?: Pick<SiteFirewall, "update"> | undefined;
  readonly halfClosed?: Pick<HalfClosed, "sweep"> | undefined;
  readonly ingress: () => IngressState;
  /** Undefined: the node does not know its networks yet. */
  readonly stickyTasks?: () => LiveState["tasks"] | undefined;
  /** Has the balancer lead each of these internal ports to the tasks of another, unless it has tasks of its own. */
  readonly setSuccessors?: (ports: ReadonlyMap<number, number>) => void;
  /** Without a session the report is dropped. */
  readonly report: (report: SiteReport) => void;
}

export class Sites {
  readonly #modules: SitesModules;
  readonly #wake = new Wake();
  readonly #faultLog: ProblemLog;
  readonly #reach: Reach;
  readonly #successors = new PortSuccessors();
  /** The parts of a change whose last message has not come yet. */
  #parts: SiteChange[] = [];
  #set = noSites;
  /** The numbers of the newest change, and of the newest that is served. */
  #session = { received: 0, applied: 0 };
  /** Whether the proxy may run. */
  #isStarted = false;
  #isRemoved = false;
  #isClosed = false;
  #fault = "";
  #siteFaults: SiteFaults = {};
  #failures = 0;
  #retryAtMs = 0;
  #countedAtMs = 0;
  #pendingSinceMs: number | undefined;
  #reached: { readonly limit: ReachedLimit; readonly untilMs: number } | undefined;
  #reported: object | undefined;
  #lastRound: Promise<unknown> = Promise.resolve();

  constructor(modules: SitesModules) {
    this.#modules = modules;
    const texts = {
      // @log Skep retries. If this recurs, fix the cause that the line gives.
      failureMessage: "cannot serve sites",
      recoveryMessage: "sites are served again",
    };
    this.#faultLog = new ProblemLog(texts, modules.log);
    this.#reach = new Reach({
      ...modules,
      connect: async (port) => (await modules.proxy?.connect(port)) ?? "refused",
      changed: () => this.#wake.notify(),
    });
  }

  get hasAny(): boolean {
    return this.#isStarted || this.#set.sites.length > 0;
  }

  /** Takes over the sites of an earlier daemon, so they need no leader. Call it before `run`. */
  async recall(): Promise<void> {
    const set = await this.#modules.proxy?.recall();
    this.#isStarted = set !== undefined;
    this.#set = set ?? noSites;
  }

  /** Resets the numbers. The numbers of changes count only within a session. */
  sessionOpened(): void {
    this.#parts = [];
    this.#session = { received: 0, applied: 0 };
    this.#reported = undefined;
  }

  apply(part: SiteChange): void {
    if (this.#isRemoved) return;
    this.#parts.push(part);
    if (part.isContinued) return;
    this.#set = changed(this.#set, this.#parts.splice(0));
    this.#session.received = part.number;
    this.#retryAtMs = 0;
    this.#wake.notify();
  }

  /** Call it when the tasks of a network have changed. */
  tasksChanged(): void {
    if (this.#set.rules?.some(({ isSticky }) => isSticky)) this.#wake.notify();
  }

  /** Runs until the signal is aborted. The proxy keeps running. */
  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([this.#loop(signal), this.#reach.run(signal)]);
  }

  async #loop(signal: AbortSignal): Promise<void> {
    const { clock, proxy } = this.#modules;
    proxy?.watch(() => this.#wake.notify(), signal);
    if (!this.hasAny) await this.#wake.wait(signal);
    for (;;) {
      await sleep(clock, gatherMs, signal);
      await this.#queueRound(signal);
      if (!this.hasAny) await this.#wake.wait(signal);
      else await this.#wake.waitAtMost(clock, this.#isPending ? ingressPollMs : reportMs - gatherMs, signal);
    }
  }

  /** Whether the proxy may answer requests. */
  get isServing(): boolean {
    return this.#isStarted && !this.#isClosed;
  }

  /** Ends the proxy because the node left the swarm. */
  async removeAll(signal: AbortSignal): Promise<void> {
    this.#isRemoved = true;
    this.#set = noSites;
    this.#retryAtMs = 0;
    await this.#queueRound(signal);
  }

  /** Lets the proxy finish its requests, because the host shuts down. This daemon never starts it again. */
  async close(signal: AbortSignal): Promise<void> {
    this.#isClosed = true;
    await this.#lastRound;
    if (this.#isStarted) await this.#modules.proxy?.close(signal);
  }

  /** Starts a round when the previous round has ended. */
  #queueRound(signal: AbortSignal): Promise<void> {
    const round = this.#lastRound.then(() => (this.#isClosed ? undefined : this.#round(signal)));
    this.#lastRound = round.catch(() => undefined);
    return round;
  }

  /** Brings the proxy up to date, and reports its state. When they are due, it also reports the request counts. */
  async #round(signal: AbortSignal): Promise<void> {
    const { clock, proxy } = this.#modules;
    const set = this.#set;
    const session = this.#session;
    const number = this.#session.received;
    if (!this.#isStarted) this.#countedAtMs = clock.monotonic();
    if (this.hasAny) await this.#modules.firewall?.update(set.sites.length > 0);
    if (set.sites.length > 0) await this.#modules.halfClosed?.sweep();
    if (set.sites.length > 0) await this.#setLive();
    if (clock.monotonic() >= this.#retryAtMs) await this.#serve(set, signal);
    const ingress = set.sites.length > 0 ? this.#ingress() : "ready";
    // A change counts as applied only once the ingress network, through which the proxy reaches the tasks, works too.
    if (this.#fault === "" && ingress === "ready") session.applied = number;
    const fault = this.#fault || (typeof ingress === "object" ? ingress.fault : "");
    if (this.#fault === "") this.#modules.setSuccessors?.(this.#successors.follow(set, clock.monotonic()));
    this.#reach.follow(this.#isStarted ? set : noSites);
    if (fault === "") this.#faultLog.recovered();
    else this.#faultLog.failed({ fault });
    this.#report(fault);
    if (!proxy || !this.#isStarted || clock.monotonic() - this.#countedAtMs < reportMs) return;
    const requests = summed(await proxy.takeRequests());
    const limit = await proxy.takeReachedLimit();
    if (limit) this.#reached = { limit, untilMs: clock.monotonic() + reachedLimitMs };
    const periodMs = Math.round(clock.monotonic() - this.#countedAtMs);
    this.#countedAtMs = clock.monotonic();
    this.#report(fault, { requests, periodMs });
  }

  /** Tells the proxy what the node knows. Without the tasks, the proxy keeps what the last daemon told it. */
  async #setLive(): Promise<void> {
    const { proxy, stickyTasks } = this.#modules;
    // The state of the ingress network is an object if that network has failed.
    const isCutOff = typeof this.#modules.ingress() === "object" || this.#reach.isCutOff;
    const tasks = stickyTasks?.();
    if (tasks || isCutOff) await proxy?.setLive({ isCutOff, tasks: tasks ?? new Map() });
  }

  async #serve(set: SiteSet, signal: AbortSignal): Promise<void> {
    const { proxy, clock, random } = this.#modules;
    try {
      if (set.sites.length === 0) {
        if (this.#isStarted) await proxy?.stop();
        this.#isStarted = false;
        this.#pendingSinceMs = undefined;
        this.#siteFaults = {};
      } else {
        if (!proxy) throw new Error(remoteEngineText);
        this.#isStarted = true;
        this.#siteFaults = await proxy.serve(set, signal);
      }
      this.#fault = "";
      this.#failures = 0;
    } catch (error) {
      signal.throwIfAborted();
      this.#fault = messageOf(error);
      this.#failures += 1;
      if (set === this.#set) this.#retryAtMs = clock.monotonic() + backoffMs(retry, this.#failures, random);
    }
  }

  #ingress(): IngressState {
    const { clock, ingress } = this.#modules;
    const state = ingress();
    this.#pendingSinceMs = state === "pending" ? (this.#pendingSinceMs ?? clock.monotonic()) : undefined;
    if (state === "ready" || this.#isPending) return state;
    const cause = state === "pending" ? "it is not set up" : state.fault;
    return { fault: `the ingress network does not work on this node: ${cause}` };
  }

  get #isPending(): boolean {
    return this.#pendingSinceMs !== undefined && this.#modules.clock.monotonic() - this.#pendingSinceMs < ingressMs;
  }

  #report(fault: string, counts?: { requests: readonly SiteRequests[]; periodMs: number }): void {
    const siteFaults = Object.entries(this.#siteFaults).map(
      ([name, text], at) => [name, truncate(text, at < longFaultsMax ? faultLengthMax : shortFaultLength)] as const,
    );
    const { limit, untilMs = 0 } = this.#reached ?? {};
    const state = {
      applied: this.#session.applied,
      fault: truncate(fault, faultLengthMax),
      siteFaults: Object.fromEntries(siteFaults),
      ...this.#reach.report,
      ...(this.#isStarted && this.#modules.clock.monotonic() < untilMs && { reachedLimit: limit }),
    };
    if (!counts && deepEqual(state, this.#reported)) return;
    this.#reported = state;
    this.#modules.report({ ...state, requests: [], periodMs: 0, ...counts });
  }
}

const remoteEngineText =
  "the engine is on another host: run the daemon there, or give the node the label skep.http=off";

/** Applies a change to the sites. The order is fixed, so that equal sets give equal files. */
function changed(before: SiteSet, parts: readonly SiteChange[]): SiteSet {
  const from = parts.some(({ whole }) => whole) ? noSites : before;
  const sites = new Map(from.sites.map((site) => [site.name, site]));
  const certificates = new Map(from.certificates.map((certificate) => [certificate.id, certificate]));
  const rules = new Map(from.rules?.map((each) => [each.serviceId, each]));
  for (const part of parts) {
    for (const id of part.rules?.removed ?? []) rules.delete(id);
    for (const each of part.rules?.changed ?? []) rules.set(each.serviceId, unsealRules(each));
    for (const name of part.removedSites) sites.delete(name);
    for (const id of part.removedCertificates) certificates.delete(id);
    for (const site of part.sites) sites.set(site.name, unsealSite(site));
    for (const certificate of part.certificates) certificates.set(certificate.id, certificate);
  }
  const settings = parts.findLast((part) => part.settings)?.settings ?? from.settings;
  return { sites: inOrder(sites), certificates: inOrder(certificates), rules: inOrder(rules), settings };
}

function inOrder<T>(map: ReadonlyMap<string, T>): readonly T[] {
  return [...map].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, value]) => value);
}
