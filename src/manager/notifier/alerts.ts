// Decides when a problem becomes a webhook alert, and when that alert is resolved. Synchronous; the caller passes in
// the monotonic time.
//
// For example, the node h3 goes down:
//
// 1. After 60 s, its problem becomes an alert. If another problem will be due within 20 s, both are sent together.
// 2. h3 returns. After 30 s without the problem, the alert is resolved.
// 3. h3 goes down again for long enough to raise a new alert. This time it must be back for 60 s, because each recent
//    resolution doubles that wait.

import { millis } from "../../base/index.ts";
import type { Alert } from "../../gen/skep/v1/notifications.ts";

/** The time that a problem must persist before its alert is sent. */
const lastingMs = 60_000;
/**
 * The time that a problem must be absent before it is reported as resolved (an *all-clear*). Each return after an
 * all-clear doubles the time.
 */
const clearMs = 30_000;
/** The longest delay before a flapping problem is reported as resolved. */
const clearMaxMs = 3_600_000;
/** The delay for grouping a burst of problems into one notification. */
const gatherMs = 20_000;
/** A new leader counts this much of a problem's age. Its first view may be wrong, so it watches for the rest. */
const inheritedMaxMs = 40_000;
/** @limit Notifications: problems that are tracked individually */
const alertsMax = 200;
const overflowId = "more-problems";

interface Sighting {
  readonly firstMs: number;
  /** Undefined: the last look found the problem. */
  goneMs: number | undefined;
}

export class AlertTimer {
  readonly #sightings = new Map<string, Sighting>();
  /** The recent all-clears of each problem. */
  readonly #clears = new Map<string, { readonly count: number; readonly atMs: number }>();
  #isFirstLook = true;

  /** The alerts after one look at the open problems, which come with the most urgent first. */
  next(stored: readonly Alert[], open: readonly Alert[], nowMs: number, wallMs: number): readonly Alert[] {
    const problems = new Map(bounded(stored, open).map((problem) => [problem.id, problem]));
    this.#look(stored, problems, nowMs, wallMs);
    const known = new Set(stored.map(({ id }) => id));
    const fresh = [...problems.values()].filter(({ id }) => !known.has(id));
    const beginning = due(fresh, ({ id }) => (this.#sightings.get(id)?.firstMs ?? nowMs) + lastingMs, nowMs);
    const gone = stored.filter(({ id, hasEnded }) => !hasEnded && !problems.has(id));
    const ending = new Set(
      due(gone, ({ id }) => (this.#sightings.get(id)?.goneMs ?? nowMs) + this.#clearMsOf(id), nowMs),
    );
    for (const { id } of ending) {
      this.#clears.set(id, { count: (this.#clears.get(id)?.count ?? 0) + 1, atMs: nowMs });
      this.#sightings.delete(id);
    }
    const kept = stored.map((alert) =>
      ending.has(alert) ? { ...alert, hasEnded: true } : revised(alert, problems.get(alert.id)),
    );
    return withoutOldEnds([...kept, ...beginning]);
  }

  #look(stored: readonly Alert[], problems: ReadonlyMap<string, Alert>, nowMs: number, wallMs: number): void {
    const alerted = new Set(stored.flatMap(({ id, hasEnded }) => (hasEnded ? [] : id)));
    for (const { id, since } of problems.values()) {
      const ageMs = this.#isFirstLook ? Math.min(inheritedMaxMs, Math.max(0, wallMs - millis(since))) : 0;
      this.#sightings.set(id, { firstMs: this.#sightings.get(id)?.firstMs ?? nowMs - ageMs, goneMs: undefined });
    }
    this.#isFirstLook = false;
    for (const id of alerted) if (!this.#sightings.has(id)) this.#sightings.set(id, { firstMs: nowMs, goneMs: nowMs });
    for (const [id, sighting] of this.#sightings) {
      if (problems.has(id)) continue;
      sighting.goneMs ??= nowMs;
      if (!alerted.has(id) && nowMs - sighting.goneMs >= clearMs) this.#sightings.delete(id);
    }
    for (const [id, { atMs }] of this.#clears)
      if (!alerted.has(id) && nowMs - atMs > clearMaxMs) this.#clears.delete(id);
  }

  #clearMsOf(id: string): number {
    return Math.min(clearMaxMs, clearMs * 2 ** (this.#clears.get(id)?.count ?? 0));
  }
}

/** The alerts that the webhook has yet to hear of. */
export function unsent(alerts: readonly Alert[]): readonly Alert[] {
  return alerts.filter(({ isSent, hasEnded }) => hasEnded || !isSent);
}

export function afterDelivery(alerts: readonly Alert[], delivered = alerts): readonly Alert[] {
  return alerts.flatMap((alert) => {
    if (!delivered.includes(alert)) return alert;
    return alert.hasEnded ? [] : { ...alert, isSent: true };
  });
}

/** The alerts that are due. They all wait while another will be due within `gatherMs` of the first, to go together. */
function due(alerts: readonly Alert[], dueMsOf: (alert: Alert) => number, nowMs: number): readonly Alert[] {
  const times = alerts.map(dueMsOf);
  const lastMs = Math.min(...times) + gatherMs;
  return times.some((ms) => ms > nowMs && ms <= lastMs) ? [] : alerts.filter((alert) => dueMsOf(alert) <= nowMs);
}

/** A warning that becomes a failure is news. A problem that returns before its all-clear was sent is still open. */
function revised(alert: Alert, problem: Alert | undefined): Alert {
  if (problem === undefined) return alert;
  if (problem.severity === "failure" && alert.severity !== "failure") return problem;
  return alert.hasEnded ? { ...alert, hasEnded: false } : alert;
}

/** The problems that have an alert, as many others as fit, and one that stands for the rest. */
function bounded(stored: readonly Alert[], open: readonly Alert[]): readonly Alert[] {
  const alerted = new Set(stored.flatMap(({ id, hasEnded }) => (hasEnded || id === overflowId ? [] : id)));
  const others = open.filter(({ id }) => !alerted.has(id));
  const room = Math.max(0, alertsMax - alerted.size);
  const left = others[room];
  if (left === undefined) return open;
  const message = `The swarm has more than ${alertsMax} problems, so no notifications are sent for the rest.`;
  const overflow = { ...left, id: overflowId, kind: overflowId, message, remedy: "'skep system status'" };
  return [...open.filter(({ id }) => alerted.has(id)), ...others.slice(0, room), overflow];
}

/** Drops the oldest ended alerts. Ended alerts pile up while the webhook is down. */
function withoutOldEnds(alerts: readonly Alert[]): readonly Alert[] {
  const dropped = new Set(alerts.filter(({ hasEnded }) => hasEnded).slice(0, -alertsMax - 1));
  return alerts.filter((alert) => !dropped.has(alert));
}
