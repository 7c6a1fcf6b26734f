// Finds the paths at which an image has files. The engine fills a new volume with them when it creates a container.

import type { Engine } from "../../../engine/index.js";
import type { AnonymousKeeper } from "./keeper.js";

/** Creates a container that never starts, and removes it. `taskId` makes its name unique. */
export async function pathsWithImageFiles(
  { image, paths, taskId }: { readonly image: string; readonly paths: readonly string[]; readonly taskId: string },
  { engine, anonymous }: { readonly engine: Engine; readonly anonymous: AnonymousKeeper },
  signal: AbortSignal,
): Promise<readonly string[]> {
  if (paths.length === 0) return [];
  const name = `skep-volume-check.${taskId}`;
  const Mounts = paths.map((Target) => ({ Type: "volume", Target }) as const);
  const config = { Image: image, Labels: {}, Entrypoint: ["true"], HostConfig: { NetworkMode: "none", Mounts } };
  // A daemon that ended here has left the container.
  await engine.remove(name, signal);
  try {
    const container = await engine.inspect(await engine.create(name, config, signal), signal);
    const found: string[] = [];
    for (const { path, folder } of container?.anonymous?.mounts ?? [])
      if (paths.includes(path) && (await anonymous.hasFiles(folder, signal))) found.push(path);
    return found;
  } finally {
    await engine.remove(name, new AbortController().signal);
  }
}
