// Decides what a leader does after its event loop stalled, because another member may lead by then. It answers no reads
// until a majority confirms that it still leads. After a long stall it gives up the lead, unless it got it only
// recently. If all members are overloaded, or beginning to lead takes so long, the lead would otherwise change forever.

import type { Clock } from "../base/index.js";
import type { Ticks } from "./core/types.js";

/** A leader steps down for a stall only after it has led for this many election timeouts. */
export const settledTimeouts = 10;

export type Stall = "none" | "doubt" | "resign";

export class Doubt {
  readonly #clock: Clock;
  #timeoutMs: number;
  /** Undefined while this member does not lead, or has not begun to. */
  #leadsSinceMs: number | undefined;
  /** The confirmation that this member still leads, requested after the last stall. */
  #answer: Promise<unknown> | undefined;
  #isUnanswered = false;

  constructor(options: Ticks & { readonly tickMs: number }, clock: Clock) {
    this.#clock = clock;
    this.#timeoutMs = options.electionTicks * options.tickMs;
  }

  /** The election timeout has changed. */
  timeoutIs(timeoutMs: number): void {
    this.#timeoutMs = timeoutMs;
  }

  get isOpen(): boolean {
    return this.#answer !== undefined;
  }

  /** Whether nobody answered, so that the question must be repeated. */
  get isUnanswered(): boolean {
    return this.#isUnanswered;
  }

  /** not leading → leading. A doubt stays: the votes for this member may be older than a stall. */
  begin(): void {
    this.#leadsSinceMs = this.#clock.monotonic();
  }

  /** leading → not leading. */
  end(): void {
    this.#leadsSinceMs = undefined;
    this.#answer = undefined;
    this.#isUnanswered = false;
  }

  /**
   * What to do after a stall of `ms`. Nobody else can lead before half an election timeout has passed. After a whole
   * one, most members would stand.
   */
  judge(ms: number): Stall {
    if (ms <= this.#timeoutMs / 2) return "none";
    const ledMs = this.#leadsSinceMs === undefined ? 0 : this.#clock.monotonic() - this.#leadsSinceMs;
    return ms > this.#timeoutMs && ledMs > settledTimeouts * this.#timeoutMs ? "resign" : "doubt";
  }

  /** The doubt lasts until `answer` resolves, or that of a later doubt. Then `over` is called. */
  open(answer: Promise<unknown>, over: () => void): void {
    this.#answer = answer;
    this.#isUnanswered = false;
    const isLast = (): boolean => this.#answer === answer;
    answer.then(
      () => {
        if (!isLast()) return;
        this.#answer = undefined;
        over();
      },
      () => {
        if (isLast()) this.#isUnanswered = true;
      },
    );
  }
}
