// The steps that replace a volume's files, erase them or set them aside.
//
// INSTALL renames the old `_data` into the volume NAME.skep-aside-TIME, which only a user removes. Stopped containers
// can still name the volume. The engine cannot change labels, so the volume then keeps its older labels.

import type { EngineVolume } from "../../../engine/index.ts";
import { copyName, deepEqual, isDirectoryPath } from "../../../model/index.ts";
import type { Step, StepResult } from "./files.ts";
import { refuseRunning, refuseUnmovable, type StepVolumes, type StepVolumesModules } from "./step-volumes.ts";
import { keepSyncState, type SyncStateModules, syncStateLabel } from "./sync-state.ts";

type Modules = StepVolumesModules & SyncStateModules;

export class ReplacementSteps {
  readonly #modules: Modules;
  readonly #volumes: StepVolumes;

  constructor(volumes: StepVolumes, modules: Modules) {
    this.#modules = modules;
    this.#volumes = volumes;
  }

  async install(step: Step): Promise<StepResult> {
    const { engine, files, syncedDirectories, log } = this.#modules;
    const { order, signal } = step;
    const name = order.volume;
    const { [syncStateLabel]: syncState, ...labels } = order.labels;
    const old = await this.#volumes.find(name, signal);
    const installed = old && (await files.installed(old, order));
    // The step is a repeat, and an earlier try has installed the files.
    if (installed) return { aside: installed.aside };
    // The *staging* volume has the new files. If the old volume has files, they go into the set-aside volume `aside`.
    const staging = await this.#volumes.staging(step);
    if (old) refuseUnmovable(old);
    if (old) refuseRunning(old);
    const aside = old && !(await files.isEmpty(old)) ? await this.createAside(old, signal) : undefined;
    let isAside = false;
    // An engine cannot change labels, and cannot remove a volume that a stopped container names.
    if (old && !order.isRestore && !deepEqual(old.labels, labels)) {
      if (old.containers.length === 0) {
        if (aside) await files.setAside(old, aside);
        isAside = true;
        await engine.removeVolume(name, signal);
        // @log The data was transferred, but the engine cannot change the labels of the target volume.
      } else log.warn("volume keeps its old labels: a stopped container still uses it", { name });
    }
    const target = await this.#volumes.create(name, labels, signal);
    refuseRunning(target);
    if (syncState) await keepSyncState(syncState, staging, target, this.#modules);
    await files.install({ staging, target, aside: isAside ? undefined : aside }, step);
    log.info("volume installed", { name, ...(aside && { olderCopy: aside.name }) });
    // The data is in place, so the step must not fail any more. A sweep removes the empty rest.
    await this.#volumes.removeStaging(staging, signal).catch(() => undefined);
    if (isDirectoryPath(name)) await syncedDirectories?.made?.noteInstalled(target.mountpoint).catch(() => undefined);
    return { aside: aside?.name ?? "" };
  }

  async erase(step: Step): Promise<StepResult> {
    const { files, log } = this.#modules;
    const volume = await this.#volumes.find(step.order.volume, step.signal);
    if (volume === undefined) return {};
    refuseUnmovable(volume);
    refuseRunning(volume);
    await files.erase(volume, await this.#volumes.staging(step), step.signal);
    log.info("volume erased for a restore", { name: volume.name });
    return {};
  }

  async setAside({ order, signal }: Step): Promise<StepResult> {
    const directory = isDirectoryPath(order.volume) ? await this.#volumes.find(order.volume, signal) : undefined;
    if (directory === undefined) return {};
    refuseRunning(directory);
    signal.throwIfAborted();
    const aside = copyName(directory.mountpoint, "aside", order.moveId);
    await this.#modules.files.directories?.rename(directory.mountpoint, aside);
    this.#modules.log.info("directory set aside", { path: order.volume, aside });
    return { aside };
  }

  /** Creates the set-aside copy. Without Docker's own labels, so that the removal of a stack leaves the copy alone. */
  async createAside({ name, labels }: EngineVolume, signal: AbortSignal): Promise<EngineVolume> {
    const own = Object.entries(labels).filter(([key]) => !key.startsWith("com.docker."));
    for (let atMs = this.#modules.clock.now(); ; atMs += 1_000) {
      const asideName = copyName(name, "aside", new Date(atMs).toISOString().replace(/[-:]|\.\d+/g, ""));
      if (!(await this.#volumes.find(asideName, signal)))
        return this.#volumes.create(asideName, Object.fromEntries(own), signal);
    }
  }
}
