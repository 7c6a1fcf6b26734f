import type { Clock } from "./clock.js";
import type { Log } from "./log.js";
import type { Metrics } from "./metrics.js";
import type { Random } from "./random.js";

/** The injected services that most parts need. */
export interface Environment {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
}
