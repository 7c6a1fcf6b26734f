// The requests that the proxies have counted for each service. Nothing is stored, so a new leader begins again.

import type { Clock } from "../../../base/index.ts";
import type { SiteReport } from "../../../gen/skep/v1/sites.ts";
import {
  internalPortsOf,
  type RecentRequests,
  type RequestCount,
  type RequestFacts,
  type RequestPoint,
  type RequestSums,
  type SideCounts,
  serviceOfAlias,
} from "../../../model/index.ts";
import type { View } from "../../../store/index.ts";
import { RequestHistory } from "./history.ts";

/** The window over which request and error rates are measured. */
const windowMs = 20_000;
/** A node reports every 2 s. */
const reportsMax = 30;
const failuresMax = 10;

interface Period {
  /** Monotonic. */
  readonly endMs: number;
  /** Wall time. */
  readonly fromMs: number;
  readonly lengthMs: number;
  readonly byService: ReadonlyMap<string, RequestCount>;
}

const none: RequestCount = { requests: 0, errors: 0 };
const noSides: SideCounts = { stable: none, canary: none };

export class SiteRequestCounts implements RequestFacts {
  readonly #view: View;
  readonly #clock: Clock;
  readonly #history: RequestHistory;
  readonly #totals = new Map<string, SideCounts>();
  readonly #times = new Map<string, Pick<RequestSums, "timed" | "totalMs">>();
  /** The recent reports, by node. The other maps are by service. */
  readonly #periods = new Map<string, readonly Period[]>();
  /** The newest reports of each service since its last success, with the wall time at which their period began. */
  readonly #failures = new Map<string, readonly { readonly fromMs: number; readonly errors: number }[]>();

  constructor(view: View, clock: Clock) {
    this.#view = view;
    this.#clock = clock;
    this.#history = new RequestHistory(clock);
  }

  add(nodeId: string, { requests, periodMs }: SiteReport): void {
    if (periodMs === 0) return;
    const byService = new Map<string, RequestCount>();
    const routed = requests
      .map((each) => ({ ...each, serviceId: serviceOfAlias(each.serviceId) }))
      .filter(({ serviceId }) => internalPortsOf(this.#view.table("service").get(serviceId)) !== undefined);
    this.#history.add(routed, periodMs);
    for (const { serviceId, isCanary, ...reported } of routed) {
      const count = { requests: reported.requests, errors: Math.min(reported.errors, reported.requests) };
      const totals = this.totalOf(serviceId);
      const side = isCanary ? "canary" : "stable";
      this.#totals.set(serviceId, { ...totals, [side]: sum(totals[side], count) });
      const { timed, totalMs } = this.timesOf(serviceId);
      const { times = { count: 0, totalMs: 0 } } = reported;
      this.#times.set(serviceId, { timed: timed + times.count, totalMs: totalMs + times.totalMs });
      byService.set(serviceId, sum(byService.get(serviceId) ?? none, count));
    }
    const fromMs = this.#clock.now() - periodMs;
    for (const [id, { requests: all, errors }] of byService) {
      const failure = { fromMs, errors };
      // One successful request ends the run of failures.
      if (errors < all) this.#failures.delete(id);
      else if (errors > 0) this.#failures.set(id, [...(this.#failures.get(id) ?? []), failure].slice(-failuresMax));
    }
    const period = { endMs: this.#clock.monotonic(), fromMs, lengthMs: periodMs, byService };
    this.#periods.set(nodeId, [...this.#within(nodeId, windowMs), period].slice(-reportsMax));
  }

  totalOf(serviceId: string): SideCounts {
    return this.#totals.get(serviceId) ?? noSides;
  }

  recentOf(serviceId: string, withinMs = windowMs, sinceMs = -Infinity): RecentRequests | undefined {
    let recent: RecentRequests | undefined;
    for (const nodeId of this.#periods.keys()) {
      const periods = this.#within(nodeId, withinMs).filter(({ fromMs }) => fromMs >= sinceMs);
      if (periods.length === 0) continue;
      const count = periods.reduce((all, { byService }) => sum(all, byService.get(serviceId) ?? none), none);
      const lengthMs = periods.reduce((all, each) => all + each.lengthMs, 0);
      const perSecond = (recent?.perSecond ?? 0) + (1000 * count.requests) / lengthMs;
      recent = { ...sum(recent ?? none, count), perSecond };
    }
    return recent;
  }

  historyOf(serviceId: string): readonly RequestPoint[] {
    return this.#history.of(serviceId);
  }

  sumsIn(step: number, serviceId: string): RequestSums | undefined {
    return this.#history.sumsIn(step, serviceId);
  }

  timesOf(serviceId: string): Pick<RequestSums, "timed" | "totalMs"> {
    return this.#times.get(serviceId) ?? { timed: 0, totalMs: 0 };
  }

  failedInARow(serviceId: string, sinceMs: number): number {
    const failures = this.#failures.get(serviceId) ?? [];
    return failures.reduce((all, { fromMs, errors }) => all + (fromMs >= sinceMs ? errors : 0), 0);
  }

  isCounting(nodeId: string, withinMs: number): boolean {
    return this.#within(nodeId, withinMs).length > 0;
  }

  /** Drops the counts of a service or a node that is gone. */
  forget(id: string): void {
    this.#totals.delete(id);
    this.#times.delete(id);
    this.#failures.delete(id);
    this.#periods.delete(id);
  }

  #within(nodeId: string, withinMs: number): readonly Period[] {
    const sinceMs = this.#clock.monotonic() - withinMs;
    return this.#periods.get(nodeId)?.filter(({ endMs }) => endMs > sinceMs) ?? [];
  }
}

function sum(a: RequestCount, b: RequestCount): RequestCount {
  return { requests: a.requests + b.requests, errors: a.errors + b.errors };
}
