// A leader's doubt after it or its followers stalled, because another member may lead by then. The leader answers no
// reads until a majority confirms that it still leads.

import type { Ticks } from "./core/types.js";

export class Doubt {
  #timeoutMs: number;
  /** The confirmation that this member still leads, requested after the last stall. */
  #answer: Promise<unknown> | undefined;
  #isUnanswered = false;

  constructor(options: Ticks & { readonly tickMs: number }) {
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

  /** leading → not leading. */
  end(): void {
    this.#answer = undefined;
    this.#isUnanswered = false;
  }

  /** Whether a stall of `ms` causes a doubt. Nobody else can lead before half an election timeout has passed. */
  isLongStall(ms: number): boolean {
    return ms > this.#timeoutMs / 2;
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
