import type { Clock, Log } from "../base/index.ts";
import type { Engine } from "../engine/index.ts";

/** What every part of the worker needs that calls the engine. */
export interface EngineModules {
  readonly engine: Engine;
  readonly clock: Clock;
  readonly log: Log;
}

/** What the parts need that remove the containers of tasks. */
export interface RemovalModules extends EngineModules {
  readonly pools?: { whileRemovable<T>(volume: string, remove: () => Promise<T>): Promise<T> } | undefined;
  /** `setAside` runs before each removal. Absent: the engine's volumes are out of reach. */
  readonly anonymous?: { setAside(containerId: string, signal: AbortSignal): Promise<void> } | undefined;
}
