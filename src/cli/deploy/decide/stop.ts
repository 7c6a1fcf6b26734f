// The planner of `stop`, for `skep compose` and `skep stack`. Pure.

import type { ServiceRelease, StackHistory } from "../../../docker/index.ts";
import { stopWaves } from "./waves.ts";

/** The services that stop at the same time. */
export interface StopWave {
  readonly services: readonly ServiceRelease[];
  /**
   * Set for the last wave of a full stop. It stops the whole stack, because a deploy may have added services meanwhile.
   */
  readonly isWhole: boolean;
}

/** A service stops before its dependencies. `only`: the names of the services to stop, by default all. */
export function planStop({ Services }: StackHistory, only?: readonly string[]): readonly StopWave[] {
  const waves = stopWaves(Services.filter(({ Name }) => only?.includes(Name) ?? true));
  return waves
    .filter(({ length }) => length > 0 || !only)
    .map((services) => ({ services, isWhole: !only && services === waves.at(-1) }));
}
