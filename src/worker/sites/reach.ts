// Checks that the proxy can reach the tasks of each site, by connecting to the internal ports as the proxy does. The
// connections carry no request.

import { type Clock, listSome, sleep, Wake } from "../../base/index.ts";
import type { SiteReport } from "../../gen/skep/v1/sites.ts";
import { lostSitesText } from "../../model/index.ts";
import { uplinkSubnet } from "../network/uplink.ts";
import type { Warnings } from "../network/warnings.ts";
import type { ConnectOutcome, SiteSet } from "./proxy.ts";

const tickMs = 250;
/** Interval between a node's connectivity checks of a route, for up to 100 routes. */
const recheckMs = 20_000;
/** With more ports, the checks keep this distance on average. */
const gapMs = 200;
const retryMs = 500;
/** The time that a route's tasks can be unreachable before a node reports an error. */
const faultMs = 10_000;
/** After a failure, a check opens this many connections. So one bad task among good ones is no fault. */
const retryConnections = 3;
const openChecksMax = 16;

export interface ReachModules {
  readonly clock: Clock;
  /** Never rejects. */
  readonly connect: (port: number) => Promise<ConnectOutcome>;
  /** Whether the node's balancer has a task for the internal port. */
  readonly hasTasks: (port: number) => boolean;
  /** Whether those tasks are all on Down nodes. Their silence is then no fault of this node. */
  readonly areTasksDown?: (port: number) => boolean;
  readonly warnings: Pick<Warnings, "set">;
  /** Called when `report` may have changed. */
  readonly changed: () => void;
}

interface PortState {
  /** Of the first site with this port. */
  name: string;
  /** `unreached`: no check has succeeded yet. `unreachable`: the checks have failed for `faultMs`. */
  reachability: "unreached" | "reached" | "unreachable";
  /** The latest result. `lost`: the connection got no response. `empty`: the balancer has no task. */
  last: ConnectOutcome | "empty" | undefined;
  failingSinceMs: number | undefined;
  /** Infinite during a check. */
  dueMs: number;
}

export class Reach {
  readonly #modules: ReachModules;
  readonly #wake = new Wake();
  #set: SiteSet | undefined;
  #ports = new Map<number, PortState>();
  #openChecks = 0;
  #isChanged = false;

  constructor(modules: ReachModules) {
    this.#modules = modules;
  }

  get report(): Pick<SiteReport, "unreachedPorts" | "unreachablePorts"> {
    const portsThatAre = (wanted: PortState["reachability"]): number[] =>
      [...this.#ports].flatMap(([port, { reachability }]) => (reachability === wanted ? port : []));
    return { unreachedPorts: portsThatAre("unreached"), unreachablePorts: portsThatAre("unreachable") };
  }

  /** Whether the connections to all routes that have tasks get no answer. */
  get isCutOff(): boolean {
    const tried = [...this.#ports.values()].filter(({ last }) => last !== "empty");
    return (
      tried.length > 0 && tried.every(({ reachability, last }) => reachability === "unreachable" && last === "lost")
    );
  }

  follow(set: SiteSet): void {
    if (set === this.#set) return;
    const before = this.#ports;
    [this.#set, this.#ports] = [set, new Map()];
    for (const { name, routes } of set.sites) {
      for (const { port } of routes.filter((each) => !this.#ports.has(each.port))) {
        const fresh = { reachability: "unreached", last: undefined, failingSinceMs: undefined, dueMs: 0 } as const;
        this.#ports.set(port, Object.assign(before.get(port) ?? { ...fresh }, { name }));
      }
    }
    this.#warn();
    this.#wake.notify();
  }

  /** Runs until the signal is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, changed } = this.#modules;
    for (;;) {
      while (this.#ports.size === 0) await this.#wake.wait(signal);
      this.#startChecks();
      await sleep(clock, tickMs, signal);
      if (!this.#isChanged) continue;
      this.#isChanged = false;
      this.#warn();
      changed();
    }
  }

  #startChecks(): void {
    const { clock, hasTasks } = this.#modules;
    const due: [number, PortState][] = [];
    for (const [port, state] of this.#ports) {
      if (!hasTasks(port)) this.#note(state, "empty");
      else if (state.dueMs <= clock.monotonic()) due.push([port, state]);
    }
    due.sort(([, a], [, b]) => a.dueMs - b.dueMs);
    for (const [port, state] of due.slice(0, openChecksMax - this.#openChecks)) void this.#check(port, state);
  }

  async #check(port: number, state: PortState): Promise<void> {
    const { clock, connect, areTasksDown } = this.#modules;
    if (state.last === "empty") {
      // The new tasks get the whole time.
      state.failingSinceMs = undefined;
      if (state.reachability === "unreachable") this.#setReachability(state, "unreached");
    }
    const length = state.failingSinceMs === undefined ? 1 : retryConnections;
    state.dueMs = Number.POSITIVE_INFINITY;
    this.#openChecks += 1;
    const outcomes = await Promise.all(Array.from({ length }, () => connect(port)));
    this.#openChecks -= 1;
    const best = (["connected", "refused"] as const).find((each) => outcomes.includes(each)) ?? "lost";
    this.#note(state, best === "lost" && areTasksDown?.(port) ? "refused" : best);
    state.dueMs = clock.monotonic() + (best === "connected" ? Math.max(recheckMs, this.#ports.size * gapMs) : retryMs);
  }

  #note(state: PortState, outcome: ConnectOutcome | "empty"): void {
    const nowMs = this.#modules.clock.monotonic();
    this.#isChanged ||= state.reachability === "unreachable" && state.last !== outcome;
    state.last = outcome;
    // Check as soon as the port has a task again, unless a check is under way.
    if (outcome === "empty" && Number.isFinite(state.dueMs)) state.dueMs = 0;
    state.failingSinceMs = outcome === "connected" ? undefined : (state.failingSinceMs ?? nowMs);
    if (state.failingSinceMs === undefined) this.#setReachability(state, "reached");
    else if (nowMs - state.failingSinceMs >= faultMs) this.#setReachability(state, "unreachable");
  }

  #setReachability(state: PortState, reachability: PortState["reachability"]): void {
    this.#isChanged ||= state.reachability !== reachability;
    state.reachability = reachability;
  }

  /** Warns of unreachable ports. A refusal comes from a task, so it is no fault of this node. */
  #warn(): void {
    const lost = [...this.#ports.values()].filter(
      ({ reachability, last }) => reachability === "unreachable" && last === "lost",
    );
    const names = listSome([...new Set(lost.map(({ name }) => name))], 3);
    const text = `${lostSitesText}${names} get no response: check that the host's firewall lets packets out to ${uplinkSubnet}, and from skn* to skn*`;
    this.#modules.warnings.set("proxy", lost.length > 0 ? [text] : [], new Map([[text, { isProxyBlocked: true }]]));
  }
}
