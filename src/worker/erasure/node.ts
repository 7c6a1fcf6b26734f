// Lists or deletes what this node has of a stack, for `skep stack erase`. Each request finds what is left on the disk.

import { engineNameOf, messageOf, storedRepository } from "../../base/index.ts";
import { EraseAnswer, type EraseRequest } from "../../gen/skep/v1/erasure.ts";
import { imageKey, imageMatcher, sparingSource, stackIn, stackLabel } from "../../model/index.ts";
import { taskLabel } from "../container/names.ts";
import { keysOf } from "../images/collector.ts";
import { repositoryOf } from "../images/ledger.ts";
import { needsOf } from "../volumes/standby/needs.ts";
import { dropCopiesOf } from "../volumes/standby/steps.ts";
import { findPaths, findVolumes } from "./data.ts";
import type { EraseModules, Findings } from "./findings.ts";

/** Never rejects: a failure is part of the answer. */
export async function eraseStack(
  request: EraseRequest,
  modules: EraseModules,
  signal: AbortSignal,
): Promise<EraseAnswer> {
  const found: Findings = { data: new Map(), images: new Map(), traces: [], kept: {}, foreignVolumes: [] };
  const errors: string[] = [];
  const noteError = (error: unknown): void => void errors.push(messageOf(error));
  // A request without a key only asks for the list.
  const deletes = request.erasureKey !== "";
  try {
    if (deletes) await requireNoTasks(request.stack, modules, signal);
    for (const find of [findVolumes, findPaths, findImages, findTraces]) await find(request, found, modules, signal);
    notePools(found, modules);
    if (deletes) await dropStandbys(erasedIdsOf(request, found), modules, signal);
    for (const erase of deletes ? [...found.data.values(), ...found.images.values()] : [])
      await erase()?.catch(noteError);
    // A volume that a container still uses must keep its files in its pool.
    for (const erase of deletes && errors.length === 0 ? found.traces : []) await erase()?.catch(noteError);
  } catch (error) {
    noteError(error);
  }
  const names = { data: [...found.data.keys()], images: [...found.images.keys()] };
  return EraseAnswer.fromPartial({ ...found, ...names, number: request.number, errors });
}

/**
 * Throws while a task is being removed, because that still renames volumes and copies logs, which would stay behind.
 */
async function requireNoTasks(stack: string, { tasks, engine }: EraseModules, signal: AbortSignal): Promise<void> {
  const hasTasks = tasks.assignments.some(({ serviceLabels }) => stackIn(serviceLabels) === stack);
  if (hasTasks || (await engine.list({ [stackLabel]: stack, [taskLabel]: "" }, signal)).length > 0)
    throw new Error("it is still removing the stack's containers");
}

/**
 * Reports the Btrfs pools in which erased data may remain, because they also hold a volume that stays. A snapshot
 * covers its whole pool, and Btrfs does not overwrite what it frees.
 */
function notePools({ data, kept }: Findings, { pools }: EraseModules): void {
  for (const [pool, members] of Map.groupBy(pools?.members ?? [], (each) => each.pool)) {
    const staying = members.find(({ id }) => !data.has(id));
    if (staying && members.some(({ id }) => data.has(id)))
      kept[`restore points and free space of pool ${pool}`] = `the pool also has ${staying.id}`;
  }
}

async function findImages(request: EraseRequest, found: Findings, modules: EraseModules, signal: AbortSignal) {
  const { stack, parts, sparedImages } = request;
  const { imageCollector, engine } = modules;
  const store = engine.imageStore;
  if (store === undefined) return;
  // A build has the first form of the name, and a pull from the managers the second.
  const namespace = storedRepository(stack, "x").slice(0, -1);
  const pulledNamespace = engineNameOf(`${namespace}x@sha256:${"0".repeat(64)}`).replace(/x:0+$/, "");
  const names = (await store.list(signal)).flatMap((image) => image.names);
  const byRepository = Map.groupBy(names, (name) => repositoryOf(name).replace(pulledNamespace, namespace));
  for (const [repository, own] of byRepository) {
    if (!repository.startsWith(namespace) || sparedImages.includes(repository)) continue;
    found.images.set(repository, async () => {
      for (const name of own) await store.remove(name, signal);
    });
  }
  const isSpared = imageMatcher(new Set(sparedImages.map(imageKey)));
  for (const image of (await imageCollector?.pulledFor(stack, parts?.images ?? [], signal)) ?? []) {
    const [name = image.id] = image.names;
    if (!keysOf(image).some(isSpared) && !name.startsWith(pulledNamespace))
      found.images.set(name, () => imageCollector?.removeUnlessWanted(image, signal));
  }
}

/**
 * Deletes the standbys, this node's replicas of the volumes. They protect their tasks' images and files, so go first.
 */
async function dropStandbys(
  ids: readonly string[],
  { pools, engine }: EraseModules,
  signal: AbortSignal,
): Promise<void> {
  if (pools === undefined) return;
  await dropCopiesOf(pools.standbys, ids, signal);
  await engine.protectImages?.(needsOf(pools.standbys, "images"), signal);
}

/** The erased volumes and paths, with those of which the node may have only a standby copy or a listing. */
function erasedIdsOf({ parts, sparedData }: EraseRequest, found: Findings): readonly string[] {
  const isOwn = (id: string) => !sparingSource(sparedData, id) && !found.foreignVolumes.includes(id) && !found.kept[id];
  return [...[...(parts?.data ?? []), ...(parts?.backups ?? [])].filter(isOwn), ...found.data.keys()];
}

/** Queues the deletion of the *traces*: what the node has beside data and images, such as logs and resource usage. */
function findTraces(request: EraseRequest, found: Findings, modules: EraseModules): Promise<void> {
  const { parts, erasureKey } = request;
  const { tasks, state, pools, projectFiles, failedLogs, retainedLogs, volumeFiles, usageCopy } = modules;
  const serviceIds = new Set(parts?.serviceIds);
  const ids = erasedIdsOf(request, found);
  found.traces.push(
    () => projectFiles?.removeUnused(),
    ...ids.flatMap((id) => [() => pools?.erase(id), () => volumeFiles?.increments?.forget(id)]),
    () => failedLogs?.erase(serviceIds),
    () => retainedLogs?.files.erase(serviceIds),
    () => tasks.flushed().then(() => state.compact?.()),
    async () => {
      if ((await usageCopy?.()?.erase(parts?.serviceNames ?? [], erasureKey)) === false)
        throw new Error("its usage history is not writable");
    },
  );
  return Promise.resolve();
}
