// Keeps repeated warnings from flooding the log: a removed node asks for days, and a full disk stays full for hours.

import type { Clock } from "./clock.js";
import type { Log, LogFields } from "./log.js";

const hourMs = 3_600_000;
/** The maximum number of different lines that are remembered. The oldest is dropped first. */
const knownMax = 1_000;

/** Logs the same warning once an hour, with the number of times in between. */
export class ThrottledLog {
  readonly #modules: { readonly log: Log; readonly clock: Clock };
  readonly #sharedMs: number | undefined;
  readonly #known = new Map<string, { readonly loggedMs: number; times: number }>();

  /** With `sharedMs`, all warnings share one line in that time. That suits warnings that peers can vary at will. */
  constructor(modules: { readonly log: Log; readonly clock: Clock }, sharedMs?: number) {
    this.#modules = modules;
    this.#sharedMs = sharedMs;
  }

  /** Returns whether the line was written. Lines with different `fields` count as different. */
  warn(message: string, fields: LogFields): boolean {
    const [key, counted] = this.#sharedMs ? ["", "suppressed"] : [JSON.stringify([message, fields]), "repeated"];
    const nowMs = this.#modules.clock.monotonic();
    const known = this.#known.get(key);
    if (known && nowMs - known.loggedMs < (this.#sharedMs ?? hourMs)) {
      known.times += 1;
      return false;
    }
    this.#known.delete(key);
    const [oldest] = this.#known.keys();
    if (oldest !== undefined && this.#known.size >= knownMax) this.#known.delete(oldest);
    this.#known.set(key, { loggedMs: nowMs, times: 0 });
    this.#modules.log.warn(message, known?.times ? { ...fields, [counted]: known.times } : fields);
    return true;
  }
}

/** The `sharedMs` of warnings about peers that have not authenticated. */
export const peerWarningMs = 10_000;

export interface ProblemTexts {
  readonly level?: "info" | "error";
  /** Constant text, as in any log line. */
  readonly failureMessage: string;
  readonly recoveryMessage: string;
}

/** Logs a problem in two lines, at its start and at its end. The attempts in between go to the debug log. */
export class ProblemLog {
  readonly #texts: ProblemTexts;
  readonly #log: Log;
  #times = 0;

  constructor(texts: ProblemTexts, log: Log) {
    this.#texts = texts;
    this.#log = log;
  }

  /** The problem started, or persists. */
  failed(fields: LogFields): void {
    this.#times += 1;
    const { level = "warn", failureMessage } = this.#texts;
    this.#log[this.#times === 1 ? level : "debug"](failureMessage, fields);
  }

  /** The problem is over. Logs nothing if there was none. */
  recovered(fields: LogFields = {}): void {
    if (this.#times > 0) this.#log.info(this.#texts.recoveryMessage, { ...fields, times: this.#times });
    this.#times = 0;
  }
}
