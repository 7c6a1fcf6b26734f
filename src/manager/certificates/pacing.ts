// Times the steps of each certificate order: how long it waits for the nodes to serve the name, and how often it polls
// the CA. These waits are only in memory, because a new leader can start them again.

import { type Clock, exponentialMs } from "../../base/index.ts";
import type { SiteCertificate } from "../../gen/skep/v1/certificates.ts";
import type { Outcome } from "./steps.ts";

/** Counts the ready nodes with a proxy. */
export interface Confirmations {
  /** Those that answer the challenges of the name. */
  readonly serving: number;
  /** Those that have neither confirmed the name nor reported a fault. */
  readonly waiting: number;
}

/** The time that a first certificate order waits for all nodes to serve the name. */
const firstConfirmationWaitMs = 2 * 60_000;
/** A renewal waits less, because a silent node still serves the name. */
const renewalConfirmationWaitMs = 20_000;
/** The timeout for the CA to complete an order. */
const orderTimeoutMs = 10 * 60_000;
const confirmationPollMs = 250;
const orderPoll = { firstMs: 250, maxMs: 10_000 };
const unansweredPoll = { firstMs: 250, maxMs: 1_000 };
/** A CA may ask for a longer wait than an order has. */
const askedPollMaxMs = 60_000;
/** The lost write may have been the order, so the name pauses before it orders again. */
const afterLostWriteMs = 30_000;

interface Pace {
  notBeforeMs: number;
  /** When the name first waited for nodes. */
  dueSinceMs?: number;
  /** Present if this leader has placed the order. */
  isOwnOrder?: boolean;
  /** Present if this leader has accepted the challenge. */
  isAnswered?: boolean;
  polledSinceMs?: number;
  polls: number;
}

export class Pacing {
  readonly #clock: Clock;
  readonly #paces = new Map<string, Pace>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  keepOnly(names: ReadonlySet<string>): void {
    for (const name of this.#paces.keys()) if (!names.has(name)) this.#paces.delete(name);
  }

  /** How long a step that is due must still wait. A node that hangs delays a new order, but does not stop it. */
  waitMs({ id: name, issued, order }: SiteCertificate, confirmations: (name: string) => Confirmations): number {
    const nowMs = this.#clock.monotonic();
    const pace = this.#paceOf(name);
    if (pace.notBeforeMs > nowMs) return pace.notBeforeMs - nowMs;
    // A renewal (`issued`) whose order is placed is polled at once: its challenge may have ended under another leader.
    if (order && issued) return 0;
    pace.dueSinceMs ??= nowMs;
    const isLate = nowMs - pace.dueSinceMs >= (issued ? renewalConfirmationWaitMs : firstConfirmationWaitMs);
    const { serving, waiting } = confirmations(name);
    const awaitsNodes = waiting > 0 && !isLate && !order;
    // At least one node must serve the challenge. The others are awaited only before the order, and only for a while.
    if (serving > 0 && !awaitsNodes) return 0;
    return isLate ? 4 * confirmationPollMs : confirmationPollMs;
  }

  /**
   * Whether the next step tells the CA to validate the challenge. A first order has waited for the nodes already. For a
   * renewal, they serve the challenge only once the order exists, so that wait happens here.
   */
  answers({ id: name, issued }: SiteCertificate, confirmations: (name: string) => Confirmations): boolean {
    const nowMs = this.#clock.monotonic();
    const { isAnswered, polledSinceMs = nowMs } = this.#paceOf(name);
    if (isAnswered) return false;
    if (!issued) return true;
    const { serving, waiting } = confirmations(name);
    const awaitsNodes = waiting > 0 && nowMs - polledSinceMs < renewalConfirmationWaitMs;
    return serving > 0 && !awaitsNodes;
  }

  /** Notes the outcome of a step. An order that never ends, or that the CA loses at once, becomes a failure. */
  evaluate(name: string, outcome: Outcome): Outcome {
    const nowMs = this.#clock.monotonic();
    const pace = this.#paceOf(name);
    if (outcome.kind === "ordered") {
      this.#paces.set(name, { notBeforeMs: 0, polls: 0, isOwnOrder: true });
      return outcome;
    }
    if (outcome.kind === "waiting" && nowMs - (pace.polledSinceMs ??= nowMs) < orderTimeoutMs) {
      if (outcome.isAnswered) Object.assign(pace, { isAnswered: true, polls: 0 });
      const askedMs = Math.min(outcome.retryAfterMs ?? 0, askedPollMaxMs);
      const awaitsNodes = !pace.isAnswered && nowMs - pace.polledSinceMs < renewalConfirmationWaitMs;
      const pollMs = exponentialMs(awaitsNodes ? unansweredPoll : orderPoll, ++pace.polls);
      pace.notBeforeMs = nowMs + Math.max(askedMs, pollMs);
      return outcome;
    }
    this.#paces.delete(name);
    if (outcome.kind === "waiting") return unanswered("the certificate authority did not finish the order in time");
    // An earlier leader's order may simply have expired. It is placed again without counting as a failure.
    if (outcome.kind === "gone" && pace.isOwnOrder) return unanswered("the certificate authority has lost the order");
    return outcome;
  }

  noteLostWrite(name: string): void {
    this.#paceOf(name).notBeforeMs = this.#clock.monotonic() + afterLostWriteMs;
  }

  #paceOf(name: string): Pace {
    return this.#paces.getOrInsertComputed(name, () => ({ notBeforeMs: 0, polls: 0 }));
  }
}

function unanswered(message: string): Outcome {
  return { kind: "failed", fault: { fault: "unreachable", message } };
}
