// Removes the containers that a killed daemon has left. They were created to examine an image, and hold its volumes.

import { sleep } from "../../base/index.ts";
import type { Engine } from "../../engine/index.ts";
import type { EngineModules } from "../engine-modules.ts";

export const checkName = /^skep-(image|log|user|volume)-check\./;
const sweepMs = 10 * 60_000;
/** The time between two tries while the engine does not respond after the daemon's start. */
const retryMs = 5_000;

/**
 * The first sweep removes all such containers. A check that it disturbs starts again, as after a prune. The later sweeps
 * find what the engine has created for a daemon that was already dead.
 */
export async function sweepCheckContainers({ engine, clock }: EngineModules, signal: AbortSignal): Promise<never> {
  for (let seen: readonly string[] | undefined; ; await sleep(clock, seen ? sweepMs : retryMs, signal))
    seen = await sweep(engine, seen, signal).catch(() => seen);
}

/** A later sweep removes only the containers that the previous one has `seen`. Resolves with the next `seen`. */
async function sweep(engine: Engine, seen: readonly string[] | undefined, signal: AbortSignal) {
  const containers = await engine.list({}, signal);
  const ids = containers.filter(({ name, state }) => state === "created" && checkName.test(name)).map(({ id }) => id);
  for (const id of ids) if (seen?.includes(id) ?? true) await engine.remove(id, signal);
  return ids;
}
