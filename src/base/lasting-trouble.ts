// Logs a problem that may last for hours in two lines, at its start and at its end. The attempts in between go to the
// debug log.

import type { Log, LogFields } from "./log.js";

export interface TroubleTexts {
  readonly level?: "info" | "error";
  /** Constant text, as in any log line. */
  readonly began: string;
  readonly over: string;
}

export class LastingTrouble {
  readonly #texts: TroubleTexts;
  readonly #log: Log;
  #times = 0;

  constructor(texts: TroubleTexts, log: Log) {
    this.#texts = texts;
    this.#log = log;
  }

  /** The problem started, or persists. */
  happened(fields: LogFields): void {
    this.#times += 1;
    const { level = "warn", began } = this.#texts;
    this.#log[this.#times === 1 ? level : "debug"](began, fields);
  }

  /** The problem is over. Logs nothing if there was none. */
  over(fields: LogFields = {}): void {
    if (this.#times > 0) this.#log.info(this.#texts.over, { ...fields, times: this.#times });
    this.#times = 0;
  }
}
