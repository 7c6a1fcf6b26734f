// Logs the same refusal of the same peer only once an hour, with the number of times: a removed node asks for days.

import type { Clock } from "./clock.js";
import type { Log, LogFields } from "./log.js";

const periodMs = 3_600_000;
/** The maximum number of different lines that are remembered. The oldest is dropped first. */
const knownMax = 1_000;

export class ToldOnce {
  readonly #log: Log;
  readonly #clock: Clock;
  readonly #known = new Map<string, { readonly toldMs: number; times: number }>();

  constructor({ log, clock }: { readonly log: Log; readonly clock: Clock }) {
    this.#log = log;
    this.#clock = clock;
  }

  /** Lines with different `fields` count as different. */
  warn(message: string, fields: LogFields): void {
    const key = JSON.stringify([message, fields]);
    const nowMs = this.#clock.monotonic();
    const known = this.#known.get(key);
    if (known && nowMs - known.toldMs < periodMs) {
      known.times += 1;
      return;
    }
    this.#known.delete(key);
    const [oldest] = this.#known.keys();
    if (oldest !== undefined && this.#known.size >= knownMax) this.#known.delete(oldest);
    this.#known.set(key, { toldMs: nowMs, times: 0 });
    this.#log.warn(message, known && known.times > 0 ? { ...fields, repeated: known.times } : fields);
  }
}
