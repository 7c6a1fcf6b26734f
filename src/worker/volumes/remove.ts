// Removes volumes of this node when the leader asks for it.

import { exponentialMs, messageOf, SwarmError, sleep } from "../../base/index.ts";
import type { VolumePrune, VolumesPruned } from "../../gen/skep/v1/dispatcher.ts";
import { taskLabel } from "../container/names.ts";
import type { RemovalModules } from "../engine-modules.ts";
import { toCopyUser } from "./copies.ts";

/** The container of a task that has just ended holds its volumes until it is removed. */
const inUseWaitMs = 10_000;
/** A removal usually takes some tens of milliseconds. */
const retry = { firstMs: 16, maxMs: 250, factor: 1.5 };
/**
 * Bounds the size of an answer.
 * @limit Volumes: volumes that one command removes per node
 */
const prunedVolumesMax = 1_000;

/** Never rejects: a failure is part of the answer. */
export async function pruneVolumes(
  request: VolumePrune,
  modules: RemovalModules,
  signal: AbortSignal,
): Promise<VolumesPruned> {
  const { clock, log } = modules;
  const answer = { number: request.number, removed: [] as string[], errors: [] as string[] };
  const recordError = (error: unknown): undefined => void answer.errors.push(messageOf(error));
  const untilMs = clock.monotonic() + inUseWaitMs;
  if (request.value !== "") await untilTasksAreGone(request, untilMs, modules, signal).catch(recordError);
  const names = (await resolveVolumes(request, modules, signal).catch(recordError)) ?? [];
  if (names.length > prunedVolumesMax) answer.errors.push(`one request removes at most ${prunedVolumesMax} volumes`);
  for (const name of names.toSorted().slice(0, prunedVolumesMax)) {
    await removeWhenFree(name, untilMs, modules, signal).then(() => {
      answer.removed.push(name);
      log.info("volume removed", { name });
    }, recordError);
  }
  return answer;
}

/**
 * Waits until no task's container has the label. The removal of such a container may still save its anonymous volume
 * under a new name (set it *aside*), and the leader looks for such copies next.
 */
async function untilTasksAreGone(
  { label, value }: VolumePrune,
  untilMs: number,
  { engine, clock }: RemovalModules,
  signal: AbortSignal,
): Promise<void> {
  const isAnyLeft = async () => (await engine.list({ [label]: value, [taskLabel]: "" }, signal)).length > 0;
  for (let tries = 1; (await isAnyLeft()) && clock.monotonic() < untilMs; tries++)
    await sleep(clock, exponentialMs(retry, tries), signal);
}

/** Returns the names of the volumes that the request means, and that exist. */
async function resolveVolumes(
  request: VolumePrune,
  { engine, anonymous }: RemovalModules,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { label, value, names } = request;
  // A request selects by label, or else by name. An empty value must not reach the engine, where it matches any value.
  if (value !== "") return engine.volumes({ [label]: value }, signal);
  const wanted = new Set(names);
  const volumes = (await engine.describeVolumes(signal)).filter(({ name }) => wanted.has(name));
  // The containers of ended tasks stay for their logs, and would hold the volume for as long as the history does.
  const free = volumes.filter(({ containers }) => containers.every((each) => toCopyUser(each).hasEnded));
  for (const id of new Set(free.flatMap(({ containers }) => containers.map(({ id }) => id)))) {
    await anonymous?.setAside(id, signal);
    await engine.remove(id, signal);
  }
  return volumes.map(({ name }) => name);
}

async function removeWhenFree(
  name: string,
  untilMs: number,
  modules: RemovalModules,
  signal: AbortSignal,
): Promise<void> {
  for (let tries = 1; ; tries++) {
    try {
      const remove = () => modules.engine.removeVolume(name, signal);
      return await (modules.pools?.whileRemovable(name, remove) ?? remove());
    } catch (error) {
      const isInUse = error instanceof SwarmError && error.kind === "FailedPrecondition";
      if (!isInUse || modules.clock.monotonic() >= untilMs) throw error;
    }
    await sleep(modules.clock, exponentialMs(retry, tries), signal);
  }
}
