// The loop for the canaries of sites. It rolls back canaries that answer worse than the old tasks, and carries out
// `promote-after` once they have answered enough requests.

import { Ages } from "../../base/index.ts";
import type { Service } from "../../gen/skep/v1/objects.ts";
import {
  canaryPromoteAfter,
  canaryTraffic,
  type RequestCount,
  type RequestFacts,
  type SideCounts,
  statusAtMs,
} from "../../model/index.ts";
import { LeaderLoop, type RowChange, specOf, type View, type WriterModules } from "../../store/index.ts";
import { blocksPromotion, type TrafficObservation } from "./decide.ts";
import { canaryRequestsMin, type ErrorRateAssessment, evaluateAnswers, shareOf } from "./error-test.ts";
import type { TrafficAssessment } from "./evaluate.ts";
import { changed, servingTasks, youngestCanary } from "./rows.ts";

/** The nodes report as often. */
const periodMs = 2_000;
/** The first reports may still have the requests of earlier canaries. */
const settleMs = 3_000;
/**
 * Errors are tested twice: since the canaries started, and over a *span* that starts anew after this time. Otherwise
 * hours of good responses would hide errors that have only just begun.
 */
const spanMs = 5 * 60_000;

export interface AnswerWatcherModules extends WriterModules {
  readonly proxies: { readonly requests: RequestFacts };
}

/** Times are monotonic. */
interface Watch {
  readonly revision: number;
  readonly beganMs: number;
  /** The totals when the count began, and when its latest span began. */
  first?: SideCounts;
  span?: { readonly atMs: number; readonly totals: SideCounts };
  /** Whether too little evidence keeps the canaries from being promoted, and when that last changed. */
  blocked?: { readonly is: boolean; readonly sinceMs: number };
}

export class AnswerWatcher extends LeaderLoop<AnswerWatcherModules> {
  readonly tables = ["service"] as const;
  readonly #watches = new Map<string, Watch>();
  /** The age of each service's youngest canary. */
  readonly #ages = new Ages(this.modules.clock);

  override *rebuild(): Iterable<unknown> {
    for (const { id } of this.modules.store.table("service").all()) yield this.#track(id);
  }

  override onChanges(changes: readonly RowChange[]): void {
    for (const { id } of changes) this.#track(id);
  }

  async work(): Promise<number | void> {
    for (const id of [...this.#watches.keys()]) await this.#round(id);
    if (this.#watches.size > 0) return periodMs;
  }

  #track(id: string): void {
    const { store, clock } = this.modules;
    const service = store.table("service").get(id);
    if (!hasServingCanaries(store, service)) {
      this.#watches.delete(id);
      this.#ages.forget(id);
    } else if (this.#watches.get(id)?.revision !== service.revision) {
      this.#watches.set(id, { revision: service.revision, beganMs: clock.monotonic() });
      this.wakeWithin(periodMs);
    }
  }

  async #round(id: string): Promise<void> {
    const { store, clock, proxies } = this.modules;
    this.#track(id);
    const watch = this.#watches.get(id);
    const nowMs = clock.monotonic();
    const totals = proxies.requests.totalOf(id);
    if (watch === undefined || nowMs - watch.beganMs < settleMs) return;
    watch.first ??= totals;
    watch.span ??= { atMs: nowMs, totals };
    const all = since(watch.first, totals);
    const latest = since(watch.span.totals, totals);
    if (nowMs - watch.span.atMs >= spanMs) watch.span = { atMs: nowMs, totals };
    const worse = [all, latest].find((counts) => evaluateAnswers(counts) === "worse");
    if (worse) return this.#write((view) => condemned(view, id, watch.revision, worse));
    const service = store.table("service").get(id);
    const youngest = youngestCanary(servingTasks(store, id));
    if (service === undefined || youngest === undefined) return;
    const spec = specOf(store, service);
    // A user who promotes needs no count, and the orchestrator promotes canaries whose traffic is optional.
    if (canaryPromoteAfter.of(spec) === undefined || canaryTraffic.of(spec) === "optional") return;
    const assessment = assessmentOf(evaluateAnswers(all));
    if (watch.blocked?.is !== blocksPromotion(assessment))
      watch.blocked = { is: blocksPromotion(assessment), sinceMs: nowMs };
    const ageMs = this.#ages.of(id, statusAtMs(youngest));
    const observation: TrafficObservation = {
      assessment,
      ageMs,
      forMs: nowMs - watch.blocked.sinceMs,
      wasBlocked: false,
    };
    // `changed` promotes the canaries if they are due, or else updates the service's note on why they wait.
    await this.#write((view) => changed(view, youngest, observation, clock.now()));
  }

  async #write(rowIn: (view: View) => Service | undefined): Promise<void> {
    if (rowIn(this.modules.store) === undefined) return;
    await this.modules.writer.update((tx) => {
      const row = rowIn(tx);
      if (row) tx.put("service", row);
    });
  }
}

function hasServingCanaries(view: View, service: Service | undefined): service is Service {
  const status = service?.updateStatus;
  if (service === undefined || !status?.canary?.running || status.cause !== undefined) return false;
  return specOf(view, service).sites !== undefined;
}

/** Gives the update a cause, so that the orchestrator rolls it back. Undefined: the counted canaries are gone. */
function condemned(view: View, id: string, revision: number, { canary, stable }: SideCounts): Service | undefined {
  const service = view.table("service").get(id);
  if (!hasServingCanaries(view, service) || service.revision !== revision || !service.updateStatus) return undefined;
  const text = (count: RequestCount): string => `${(100 * shareOf(count)).toFixed(1)}% of ${count.requests} requests`;
  const cause = `the canaries returned 5xx for ${text(canary)}, and the old tasks for ${text(stable)}`;
  return { ...service, updateStatus: { ...service.updateStatus, cause } };
}

/** Puts an assessment into words. The texts have no figure that changes, because each new text is a write. */
function assessmentOf(assessment: ErrorRateAssessment): TrafficAssessment {
  if (assessment === "sound") return { kind: "served" };
  const why =
    assessment === "few"
      ? `they must serve ${canaryRequestsMin} requests, unless ${canaryTraffic.name} is optional`
      : "their 5xx rate looks higher than that of the old tasks, but more requests are needed to be sure";
  return { kind: "unproven", why };
}

function since(before: SideCounts, now: SideCounts): SideCounts {
  const added = (side: keyof SideCounts): RequestCount => ({
    requests: now[side].requests - before[side].requests,
    errors: now[side].errors - before[side].errors,
  });
  return { stable: added("stable"), canary: added("canary") };
}
