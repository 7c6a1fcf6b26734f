// One simulated process. Its timers end with it, and wait while it is paused (SIGSTOP). Its clock may run fast or slow.

import type { Clock, Timer } from "../../base/index.js";
import { OwnClock } from "../own-clock.js";

export class SimProcess implements Clock {
  readonly #clock: Clock;
  readonly #own: OwnClock;
  #waiting: (() => void)[] | undefined;
  #isStopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#own = new OwnClock(clock);
  }

  get isOver(): boolean {
    return this.#isStopped;
  }

  get isPaused(): boolean {
    return this.#waiting !== undefined;
  }

  now(): number {
    return this.#own.now();
  }

  monotonic(): number {
    return this.#own.monotonic();
  }

  after(delayMs: number, fn: () => void): Timer {
    return this.#own.after(delayMs, () => this.run(fn));
  }

  /** Runs `fn` now, after the pause or, if the process has ended, never. */
  run(fn: () => void): void {
    if (this.#isStopped) return;
    if (this.#waiting) this.#waiting.push(fn);
    else fn();
  }

  pause(): void {
    this.#waiting ??= [];
  }

  resume(): void {
    const waiting = this.#waiting ?? [];
    this.#waiting = undefined;
    for (const fn of waiting) this.#clock.after(0, () => this.run(fn));
  }

  end(): void {
    this.#isStopped = true;
    this.#waiting = undefined;
  }

  /** Changes its speed: a millisecond of its own takes `rate`; 1 is correct. */
  skew(rate: number): void {
    this.#own.skew(rate);
  }

  /** The wall time moves forward or back. The monotonic clock only moves forward, and programs find themselves late. */
  jump(byMs: number): void {
    this.#own.wallOffsetMs += byMs;
    this.#own.leap(Math.max(byMs, 0));
  }
}
