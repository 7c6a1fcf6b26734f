// The time by the CA's clock. A leader's wrong clock then neither repeats orders nor misses a renewal.

import type { Clock } from "../../base/index.ts";
import type { Authority } from "./acme.ts";

export class AuthorityClock {
  readonly #clock: Clock;
  /** The CA's time minus the monotonic time. */
  #offsetMs: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The leader's own time until a CA has told its time. */
  now(): number {
    return this.#offsetMs === undefined ? this.#clock.now() : this.#clock.monotonic() + this.#offsetMs;
  }

  async set(authority: Authority): Promise<void> {
    const timeMs = await authority.time();
    this.#offsetMs = timeMs === undefined ? undefined : timeMs - this.#clock.monotonic();
  }
}
