// Logs one line for each mass failure, however many nodes it has.

import type { Clock, Log } from "../../base/index.ts";
import { deferralMs, isInMassFailure } from "../../model/index.ts";
import type { RowChange } from "../../store/index.ts";

export class MassFailureLog {
  readonly #clock: Clock;
  readonly #log: Log;
  #loggedAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, log: Log) {
    this.#clock = clock;
    this.#log = log;
  }

  note(changes: readonly RowChange[]): void {
    const hasBegun = ({ table, row, previous }: RowChange): boolean =>
      table === "node" && isInMassFailure(row) && !previous?.status?.isMassFailure;
    if (!changes.some(hasBegun) || this.#clock.monotonic() - this.#loggedAtMs < deferralMs) return;
    this.#loggedAtMs = this.#clock.monotonic();
    // @log Check the network and the load on the managers. Skep replaces these nodes' tasks gradually.
    this.#log.warn("most nodes fell silent together");
  }
}
