// Turns the clock into ticks and measures their delay. If the process was stopped or its event loop was held up, a tick
// comes late. Then another member may lead by now. A member at rest sleeps through ticks that would only count time.

import type { Clock, Timer } from "../base/index.js";

export class Ticker {
  readonly #tickMs: number;
  readonly #clock: Clock;
  #tick = (): void => {};
  #timer: Timer | undefined;
  /** When the next tick is due. */
  #dueMs = Number.POSITIVE_INFINITY;
  /** The number of ticks before the tick that has the timer. */
  #deferred = 0;

  constructor(tickMs: number, clock: Clock) {
    this.#tickMs = tickMs;
    this.#clock = clock;
  }

  /** Milliseconds since the next tick was due; 0 when it is not. */
  get lateMs(): number {
    return Math.max(0, this.#clock.monotonic() - this.#dueMs);
  }

  /** The delay was handled: it is measured from now on. */
  noticed(): void {
    this.#dueMs = this.#clock.monotonic();
  }

  start(tick: () => void): void {
    this.#tick = tick;
    this.#dueMs = this.#clock.monotonic() + this.#tickMs;
    this.#setTimer(this.#tickMs);
  }

  /** Lets the next `count` ticks wait for the tick after them, or for `catchUp`. A tick that is late does not wait. */
  defer(count: number): void {
    if (count === this.#deferred || !this.#timer) return;
    const leftMs = this.#dueMs - this.#clock.monotonic();
    if (leftMs <= 0 && count > this.#deferred) return;
    this.#deferred = count;
    this.#timer.cancel();
    this.#setTimer(Math.max(0, leftMs + count * this.#tickMs));
  }

  /** Runs the deferred ticks that are due. Call it before an input, so that earlier time is not counted after it. */
  catchUp(): void {
    while (this.#deferred > 0 && this.#clock.monotonic() >= this.#dueMs) {
      this.#deferred -= 1;
      this.#tick();
      this.#dueMs += this.#tickMs;
    }
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#dueMs = Number.POSITIVE_INFINITY;
  }

  #setTimer(delayMs: number): void {
    this.#timer = this.#clock.after(delayMs, () => {
      const count = this.#deferred + 1;
      this.#deferred = 0;
      for (let done = 0; done < count; done++) this.#tick();
      if (this.#timer) this.start(this.#tick);
    });
  }
}
