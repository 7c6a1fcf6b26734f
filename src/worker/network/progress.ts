// Lets callers wait until the reconciler has applied a change to the kernel. Each change of the desired state starts a
// new generation.

import { type Clock, SwarmError } from "../../base/index.ts";

/** A task whose network is not ready after this time is rejected. */
const readyMs = 30_000;

/** `programmed`: the kernel has the changes. `attempted`: a whole round has run, with or without success. */
export type Stage = "programmed" | "attempted";

export class Progress {
  readonly #clock: Clock;
  /** The daemon's start is the first generation. */
  #generation = 1;
  readonly #reached: Record<Stage, number> = { programmed: 0, attempted: 0 };
  readonly #waiters = new Set<() => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get generation(): number {
    return this.#generation;
  }

  nextGeneration(): void {
    this.#generation += 1;
  }

  reached(stage: Stage): number {
    return this.#reached[stage];
  }

  record(stage: Stage, generation: number): void {
    this.#reached[stage] = generation;
    for (const check of [...this.#waiters]) check();
  }

  /** Resolves once the present generation has reached the stage. */
  waitFor(stage: Stage, signal: AbortSignal): Promise<void> {
    const generation = this.#generation;
    if (this.#reached[stage] >= generation) return Promise.resolve();
    return new Promise((resolve, reject) => {
      const end = (settle: () => void): void => {
        this.#waiters.delete(check);
        signal.removeEventListener("abort", onAbort);
        timer.cancel();
        settle();
      };
      const check = (): void => {
        if (this.#reached[stage] >= generation) end(resolve);
      };
      const onAbort = (): void => end(() => reject(signal.reason as Error));
      const late = `the overlay networks of this node did not become ready within ${readyMs / 1000} s`;
      const timer = this.#clock.after(readyMs, () => end(() => reject(new SwarmError("Unavailable", late))));
      this.#waiters.add(check);
      signal.addEventListener("abort", onAbort, { once: true });
      if (signal.aborted) onAbort();
    });
  }
}
