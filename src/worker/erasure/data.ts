// Finds the volumes and directories of a stack on this node, with their copies.

import type { EngineVolume } from "../../engine/index.ts";
import type { EraseRequest } from "../../gen/skep/v1/erasure.ts";
import {
  anonymousCopyLabels,
  isAnonymousCopy,
  isBindDirectory,
  isPlainVolume,
  isWithin,
  parseCopyName,
  sparingSource,
  stackIn,
} from "../../model/index.ts";
import { taskLabel } from "../container/names.ts";
import { resolveLinks } from "../volumes/copies.ts";
import { pruneVolumes } from "../volumes/remove.ts";
import { stagingBaseOf } from "../volumes/transfer/directories.ts";
import type { EraseModules, Findings } from "./findings.ts";

const originalOf = (name: string): string => parseCopyName(name)?.volume ?? name;

/**
 * Deletes nothing: `found.data` gets a function that erases each volume, and `found.kept` the reasons for what stays.
 */
export async function findVolumes(request: EraseRequest, found: Findings, modules: EraseModules, signal: AbortSignal) {
  const { stack, parts, sparedData } = request;
  const all = await modules.engine.describeVolumes(signal);
  const labelled = all.flatMap((each) => (ownerOf(each) === stack ? each.name : []));
  const sources = new Set([...(parts?.data ?? []).map(stagingBaseOf), ...labelled]);
  const isNamed = (name: string) => sources.has(name) || sources.has(originalOf(name));
  const isSpared = (name: string) => [name, originalOf(name)].some((it) => sparingSource(sparedData, it));
  const named = all.filter(({ name }) => isNamed(name));
  found.foreignVolumes.push(...named.flatMap((each) => ((ownerOf(each) ?? stack) === stack ? [] : each.name)));
  const foreign = new Set([...found.foreignVolumes, ...(parts?.foreignVolumes ?? [])]);
  // Copies, whose names are longer, are deleted first, because only the original's label may tell whose they are.
  for (const { name, driver, options } of named.sort((a, b) => b.name.length - a.name.length)) {
    if (isSpared(name) || foreign.has(name) || foreign.has(originalOf(name))) continue;
    if (!isPlainVolume(driver, options))
      found.kept[`files of volume ${name}`] = "its driver or its options keep them elsewhere";
    found.data.set(name, async () => {
      const [error] = (await pruneVolumes({ number: 0, label: "", value: "", names: [name] }, modules, signal)).errors;
      if (error) throw new Error(error);
    });
  }
  // The engine may have pruned the name of a volume whose files are in a pool.
  for (const { id, labels = {} } of modules.pools?.members ?? []) {
    const isOwn = (stackIn(labels) === stack || isNamed(id)) && !isSpared(id) && !foreign.has(originalOf(id));
    if (isOwn && !isBindDirectory(id) && !found.data.has(id)) found.data.set(id, () => modules.pools?.erase(id));
  }
}

export async function findPaths(request: EraseRequest, found: Findings, modules: EraseModules, signal: AbortSignal) {
  const { pools, files, syncedDirectories } = modules;
  const { data = [], serviceNames = [] } = request.parts ?? {};
  // `made` is the node's record of the directories that Skep has created, since only those may be erased.
  const made = syncedDirectories?.made;
  if (made === undefined) return;
  const withRealPaths = async (paths: readonly string[]) => {
    const real = await Promise.all(paths.map((path) => resolveLinks(path, files).catch(() => undefined)));
    return [...new Set([...paths, ...real.flatMap((each) => each?.realPath || [])])];
  };
  const spared = await withRealPaths(request.sparedData.filter(isBindDirectory));
  const pooled = (pools?.members ?? []).map(({ id }) => id).filter(isBindDirectory);
  const inPools = (await withRealPaths(pooled)).filter((path) => !pooled.includes(path));
  const own = [...data.filter(isBindDirectory), ...(await made.pathsOf(new Set(serviceNames)))];
  const standalone = (await modules.engine.list({}, signal)).filter(({ labels }) => !(taskLabel in labels));
  for (const path of [...new Set(own)].sort()) {
    // The record of a pooled directory has its path inside the pool, whose files only the pool may delete.
    if (inPools.some((each) => isWithin(path, each))) continue;
    // A parent directory is erased already, with all that is in it.
    if ([...found.data.keys()].some((each) => isWithin(path, each))) continue;
    const names = await withRealPaths([path]);
    const user = standalone.find(({ writable, readable = [] }) =>
      names.some((each) => sparingSource([...writable, ...readable], each)),
    );
    if (user) {
      found.kept[path] = `container ${user.name} uses it`;
      continue;
    }
    if (names.some((each) => sparingSource(spared, each))) {
      if (!sparingSource(request.sparedData, path)) found.kept[path] = "another stack mounts it through a symlink";
      continue;
    }
    for (const each of [...(await made.copiesOf(path)), path]) {
      const obstacle = pooled.includes(each) ? "" : await made.obstacleOf(each);
      const erase = async () => {
        const recorded = await withRealPaths([each]);
        await pools?.erase(each);
        for (const name of recorded) await made.erase(name, signal);
      };
      // A text says why the path must stay, and "" that it can be erased. Undefined means that the path is gone, so
      // only the records about it, its *traces*, are left to erase.
      if (obstacle) found.kept[each] = obstacle;
      else if (obstacle === "") found.data.set(each, erase);
      else found.traces.push(erase);
    }
  }
}

function ownerOf({ name, labels }: EngineVolume): string | undefined {
  return isAnonymousCopy(name, labels) ? labels[anonymousCopyLabels.stack] : stackIn(labels);
}
