// Watches long calls. While one is under way the engine is pinged, with one ping for all calls. If a ping gets no
// answer, every watched call ends with Unavailable. So an engine that hangs holds up nobody.

import type { Clock, Timer } from "../../base/index.ts";
import { bounds } from "../bounds.ts";

export class Liveness {
  readonly #clock: Clock;
  readonly #ping: () => Promise<void>;
  readonly #watched = new Set<AbortController>();
  #timer: Timer | undefined;

  /** `ping` rejects with Unavailable when the engine does not respond within its own bound. */
  constructor(modules: { readonly clock: Clock; readonly ping: () => Promise<void> }) {
    this.#clock = modules.clock;
    this.#ping = modules.ping;
  }

  watch(end: AbortController): () => void {
    this.#watched.add(end);
    if (this.#watched.size === 1) this.#arm();
    return () => {
      this.#watched.delete(end);
      if (this.#watched.size === 0) this.#disarm();
    };
  }

  /** Delays the next ping. The engine answered another caller's check, so the next ping can wait. */
  answered(): void {
    if (this.#watched.size > 0) this.#arm();
  }

  #arm(): void {
    this.#disarm();
    this.#timer = this.#clock.after(bounds.livenessPeriodMs, () => {
      const watchedCalls = [...this.#watched];
      this.#ping().then(
        () => {
          if (this.#watched.size > 0) this.#arm();
        },
        (error: unknown) => {
          for (const end of watchedCalls) end.abort(error);
          if (this.#watched.size > 0) this.#arm();
        },
      );
    });
  }

  #disarm(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}
