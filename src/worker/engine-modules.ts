import type { Clock, Log } from "../base/index.js";
import type { Engine } from "../engine/index.js";

/** What every part of the worker needs that calls the engine. */
export interface EngineModules {
  readonly engine: Engine;
  readonly clock: Clock;
  readonly log: Log;
}
