// The requests of each service in the last hour, in steps of equal length. Only steps with requests take memory.

import { type Clock } from "../../../base/index.ts";
import type { SiteRequests } from "../../../gen/skep/v1/sites.ts";
import {
  plusRequests,
  type RequestPoint,
  type RequestSums,
  requestsSettleMs,
  usagePeriodMs,
} from "../../../model/index.ts";

const historyMs = 3_600_000;
const stepMs = usagePeriodMs;

const noSums: RequestSums = { requests: 0, errors: 0, timed: 0, totalMs: 0 };

export class RequestHistory {
  readonly #clock: Clock;
  /** By the number of the step on the monotonic clock, and then by service. */
  readonly #steps = new Map<number, Map<string, RequestSums>>();

  /** The step that `sumsIn` was last asked for. */
  #readStep = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Spreads one node's report over the steps that it covers, so that a steady load gives a flat line. */
  add(counts: readonly SiteRequests[], periodMs: number): void {
    const endMs = this.#clock.monotonic();
    const startMs = endMs - Math.min(periodMs, historyMs);
    for (let step = Math.floor(startMs / stepMs); step * stepMs < endMs; step++) {
      const share = (Math.min(endMs, (step + 1) * stepMs) - Math.max(startMs, step * stepMs)) / periodMs;
      // What a slow node reports too late counts in the next step.
      const services = this.#steps.getOrInsertComputed(step + Number(step === this.#readStep), () => new Map());
      for (const { serviceId, requests, errors, times } of counts) {
        const { count: timed = 0, totalMs = 0 } = times ?? {};
        const count = { requests, errors: Math.min(errors, requests), timed, totalMs };
        services.set(serviceId, plusRequests(count, services.get(serviceId), share));
      }
    }
    for (const step of this.#steps.keys()) if ((step + 2) * stepMs < endMs - historyMs) this.#steps.delete(step);
  }

  /**
   * The service's requests in one step. Undefined: this step has no reports, or the one before has none, which leaves
   * this one incomplete.
   */
  sumsIn(step: number, serviceId: string): RequestSums | undefined {
    this.#readStep = step;
    const services = this.#steps.has(step - 1) ? this.#steps.get(step) : undefined;
    return services && (services.get(serviceId) ?? noSums);
  }

  /** Leaves out the first and the last step, which are incomplete. */
  of(serviceId: string): readonly RequestPoint[] {
    const nowMs = this.#clock.monotonic();
    const wallMs = this.#clock.now();
    const end = Math.floor((nowMs - requestsSettleMs) / stepMs);
    const first = Math.max(Math.min(...this.#steps.keys()) + 1, end - historyMs / stepMs);
    return Array.from({ length: Math.max(0, end - first) }, (_, at) => {
      const services = this.#steps.get(first + at);
      const { requests, errors, timed, totalMs } = services?.get(serviceId) ?? noSums;
      return {
        atMs: wallMs - nowMs + (first + at + 1) * stepMs,
        rates: services && { requests: (1000 * requests) / stepMs, errors: (1000 * errors) / stepMs },
        responseMs: timed > 0 ? totalMs / timed : undefined,
      };
    });
  }
}
