// A *standby* node keeps a copy of another node's data, to take over its tasks. This fetches the images and project
// files that those tasks would need in advance, because their sources may be lost together with that node.

import type { StandbyOrder } from "../../../gen/skep/v1/transfer.ts";
import { deepEqual } from "../../../model/index.ts";
import type { EngineModules } from "../../engine-modules.ts";
import { type PullModules, pullIfMissing } from "../../images/missing.ts";
import type { ProjectFiles } from "../../project-files/project-files.ts";
import { Semaphore } from "../../tasks/semaphore.ts";
import type { PoolSnapshots, StandbyPools } from "./snapshots.ts";

export interface NeedsModules extends EngineModules, Pick<PullModules, "imageCollector"> {
  readonly projectFiles?: ProjectFiles | undefined;
}

export class StandbyNeeds {
  readonly #pools: StandbyPools;
  readonly #modules: NeedsModules;
  readonly #turn = new Semaphore(() => 1);

  constructor(pools: StandbyPools, modules: NeedsModules) {
    this.#pools = pools;
    this.#modules = modules;
    modules.projectFiles?.keep(() => needsOf(pools, "files"));
  }

  /** Records the needs in the pool's index first, so that no cleanup deletes them meanwhile, or after a restart. */
  async provide(pool: PoolSnapshots, { images, files }: StandbyOrder, signal: AbortSignal): Promise<void> {
    const { projectFiles } = this.#modules;
    const needs = { images: images.map(({ image }) => image), files };
    if (!deepEqual(needs, pool.index?.needs))
      await pool.exclusively(async () => pool.index && pool.store({ ...pool.index, needs }), signal);
    try {
      for (const needed of images) {
        await pullIfMissing(this.#modules, needed, signal);
        if (needed.mountedFiles.length > 0) await projectFiles?.fetch(needed.mountedFiles, needed, signal);
      }
      await projectFiles?.fetch(files, undefined, signal);
    } finally {
      await this.protect(signal);
    }
  }

  /** Protects the images of all standbys on this node, and no others. */
  protect(signal: AbortSignal): Promise<void> {
    return this.#turn.run(
      0,
      async () => this.#modules.engine.protectImages?.(needsOf(this.#pools, "images"), signal),
      signal,
    );
  }
}

export function needsOf(pools: StandbyPools, kind: "images" | "files"): readonly string[] {
  return [...new Set(pools.all.flatMap(({ index }) => index?.needs?.[kind] ?? []))];
}
