// Whether the embedded engine is up, frozen (connections stay open without a response) or crashed (no process). Every
// wait of a call belongs to one run of the engine. So a crash ends the wait, as a broken connection would.

import { type Clock, SwarmError } from "../../base/index.ts";

/** Starts a wait and calls `resolve` at its end. Returns a function that cancels it. */
export type WaitStarter<T> = (resolve: (value: T) => void) => () => void;

/** The time from a start of the engine to its crash, from the view of one call. */
export interface EngineRun {
  /** Waits while the engine is frozen. Unavailable if that takes longer than a response may, or the engine crashed. */
  untilResponsive(signal: AbortSignal): Promise<void>;
  /** Rejects with the signal's reason, or Unavailable at a crash. */
  wait<T>(begin: WaitStarter<T>, signal: AbortSignal): Promise<T>;
  sleep(ms: number, signal: AbortSignal): Promise<void>;
}

export class EngineProcess {
  readonly #clock: Clock;
  readonly #answerMs: () => number;
  #mode: "up" | "frozen" | "crashed" = "up";
  #generation = 0;
  readonly #crashWaiters = new Set<(error: Error) => void>();
  readonly #thawWaiters = new Set<() => void>();

  constructor(clock: Clock, answerMs: () => number) {
    this.#clock = clock;
    this.#answerMs = answerMs;
  }

  get isCrashed(): boolean {
    return this.#mode === "crashed";
  }

  crash(): void {
    this.#mode = "crashed";
    this.#generation += 1;
    for (const reject of [...this.#crashWaiters]) reject(notRunningError());
  }

  freeze(): void {
    if (this.#mode === "up") this.#mode = "frozen";
  }

  /** frozen, crashed → up. */
  up(): void {
    this.#mode = "up";
    for (const thaw of [...this.#thawWaiters]) thaw();
  }

  /** The start of a call. */
  async enter(signal: AbortSignal): Promise<EngineRun> {
    signal.throwIfAborted();
    const generation = this.#generation;
    const engineRun: EngineRun = {
      untilResponsive: (each) => this.#untilResponsive(generation, each),
      wait: (begin, each) => this.#wait(generation, begin, each),
      sleep: (ms, each) => this.#sleep(generation, ms, each),
    };
    await engineRun.untilResponsive(signal);
    return engineRun;
  }

  async #untilResponsive(generation: number, signal: AbortSignal): Promise<void> {
    this.#throwIfCrashed(generation);
    if (this.#mode !== "frozen") return;
    const answered = await this.#wait<boolean>(generation, (resolve) => this.#onThaw(resolve), signal);
    if (!answered) throw new SwarmError("Unavailable", `the embedded engine did not respond in ${this.#answerMs()} ms`);
  }

  #onThaw(resolve: (answered: boolean) => void): () => void {
    const thaw = (): void => resolve(true);
    const timer = this.#clock.after(this.#answerMs(), () => resolve(false));
    this.#thawWaiters.add(thaw);
    return () => {
      timer.cancel();
      this.#thawWaiters.delete(thaw);
    };
  }

  async #sleep(generation: number, ms: number, signal: AbortSignal): Promise<void> {
    if (ms <= 0) return;
    await this.#wait<void>(
      generation,
      (resolve) => {
        const timer = this.#clock.after(ms, () => resolve());
        return () => timer.cancel();
      },
      signal,
    );
  }

  #wait<T>(generation: number, begin: WaitStarter<T>, signal: AbortSignal): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      this.#throwIfCrashed(generation);
      signal.throwIfAborted();
      const cleanUp = (): void => {
        this.#crashWaiters.delete(fail);
        signal.removeEventListener("abort", onAbort);
        stop();
      };
      const fail = (error: Error): void => {
        cleanUp();
        reject(error);
      };
      const onAbort = (): void => fail(signal.reason as Error);
      const stop = begin((value) => {
        cleanUp();
        resolve(value);
      });
      this.#crashWaiters.add(fail);
      signal.addEventListener("abort", onAbort, { once: true });
    });
  }

  #throwIfCrashed(generation: number): void {
    if (this.#mode === "crashed" || generation !== this.#generation) throw notRunningError();
  }
}

function notRunningError(): SwarmError {
  return new SwarmError("Unavailable", "Cannot connect to the embedded engine. Is it running?");
}
