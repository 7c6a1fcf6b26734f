// Splits long synchronous work into time slices of a few milliseconds, called *turns*, so that it does not block the
// event loop. The slices of all callers share one budget for each pass of the loop (`nextTurn`), which matters when a
// new leader's loops all read the store at once.

import type { Clock } from "../base/index.ts";

/**
 * Time one turn may take. With the other work due then, it stays far below 20 ms, the longest that anything may block
 * the loop.
 */
const turnMs = 3;
/** Steps one turn may take, however quick they are. A step reads one row, or costs as much. */
const turnSteps = 2_000;
/** The clock is read once in this many steps. */
const clockSteps = 16;

export interface TurnsModules {
  readonly clock: Clock;
  /** Runs `fn` once the event loop has done its other due work. Absent: nothing yields. */
  readonly nextTurn?: ((fn: () => void) => void) | undefined;
}

/** Options for tests: turns that end after fewer steps. */
export interface TurnsOptions {
  readonly turnSteps?: number;
}

export class Turns {
  readonly #steps: number;
  readonly #clock: Clock;
  readonly #nextTurn: (fn: () => void) => void;

  constructor(options: TurnsOptions, { clock, nextTurn = queueMicrotask }: TurnsModules) {
    this.#steps = options.turnSteps ?? turnSteps;
    this.#clock = clock;
    this.#nextTurn = nextTurn;
  }

  /** Resolves once other work had its turn. If the signal was aborted by then, rejects with its reason. */
  async next(signal: AbortSignal): Promise<Turn> {
    await new Promise<void>((resolve) => this.#nextTurn(resolve));
    signal.throwIfAborted();
    return new Turn(this.#clock, this.#steps);
  }

  /**
   * Takes all `steps`, some in each turn, beginning with the next turn. Rejects with the signal's reason between two
   * turns.
   */
  async run(steps: Iterable<unknown>, signal: AbortSignal): Promise<void> {
    let turn = await this.next(signal);
    for (const _ of steps) if (turn.isOver()) turn = await this.next(signal);
  }

  /** The same for steps that each handle a whole object, and have a result. The first turn begins at once. */
  async finish<T>(steps: Generator<void, T>, signal = new AbortController().signal): Promise<T> {
    for (let turn = new Turn(this.#clock, this.#steps); ;) {
      const { done, value } = steps.next();
      if (done) return value;
      if (turn.isOver(clockSteps)) turn = await this.next(signal);
    }
  }
}

/** Takes all steps without a pause, and returns their result. */
export function atOnce<T>(steps: Generator<void, T>): T {
  for (;;) {
    const { done, value } = steps.next();
    if (done) return value;
  }
}

/** As `map`, with one item a step. */
export function* mapInSteps<T, U>(items: Iterable<T>, map: (item: T) => U): Generator<void, U[]> {
  const results: U[] = [];
  for (const item of items) {
    results.push(map(item));
    yield;
  }
  return results;
}

/** One turn. Its owner asks after each step whether it is over, and then asks for the next turn. */
export class Turn {
  readonly #clock: Clock;
  readonly #endMs: number;
  #stepsLeft: number;
  #stepsUntilClockCheck = clockSteps;

  constructor(clock: Clock, steps: number) {
    this.#clock = clock;
    this.#endMs = clock.monotonic() + turnMs;
    this.#stepsLeft = steps;
  }

  /** Counts `steps`. */
  isOver(steps = 1): boolean {
    this.#stepsLeft -= steps;
    this.#stepsUntilClockCheck -= steps;
    if (this.#stepsLeft <= 0) return true;
    if (this.#stepsUntilClockCheck > 0) return false;
    this.#stepsUntilClockCheck = clockSteps;
    return this.#clock.monotonic() >= this.#endMs;
  }
}
