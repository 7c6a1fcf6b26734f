// Saves volumes without a staging copy. restic reads the live files, and then their changes, until one pass shows a
// single moment: either nothing changed during the pass, or the writers were paused for it.
//
// restic skips a file whose ctime it knows from the pass before. That alone would lose this write:
// 1. A task writes to a clean page of a mapped file, which sets the ctime.
// 2. restic notes the ctime, and reads the file.
// 3. The task writes to that page again, which sets nothing.
// So each file that changed during a pass gets a new ctime afterwards. The last backup counts as the pass before the first.

import { type Clock, isKind, SwarmError } from "../../base/index.ts";
import type { EngineVolume } from "../../engine/index.ts";
import { type Draft, Quiesce, type Repository } from "../../gen/skep/v1/transfer.ts";
import { longPauseError, pauseMsMax, type Restic, type SavedDraft } from "../../model/index.ts";
import type { Step, StepResult, VolumeFiles } from "../volumes/transfer/files.ts";
import type { Quiescer } from "../volumes/transfer/quiescer.ts";
import { onParents } from "./incremental.ts";

/** Passes over the live files of a volume whose disk has no space for a copy. */
const passesMax = 5;
/** A container that starts or ends spoils a pause, and so does a slow target. */
const pausesMax = 2;
/** The listings before and after the passes that made the last drafts. */
export const lastPasses = { base: "before", pass: "after" } as const;

export interface InPlaceModules {
  readonly clock: Clock;
  readonly files: VolumeFiles;
  readonly quiescer: Quiescer;
  readonly restic: Restic;
  readonly attachmentOf?: (volume: EngineVolume) => Promise<string | undefined>;
}

export interface LiveVolume {
  readonly volume: EngineVolume;
  readonly repository: Repository;
}

type Drafts = (Draft & { readonly saved: SavedDraft })[];

export class InPlaceBackup {
  readonly #volumes: readonly LiveVolume[];
  readonly #step: Step;
  readonly #modules: InPlaceModules;
  readonly #startMs: number;
  /** Of the last live pass. */
  #parents: Drafts = [];
  /** By volume: its last backup, if the node knows its files. */
  readonly #lastIds = new Map<string, string | undefined>();

  constructor(volumes: readonly LiveVolume[], step: Step, modules: InPlaceModules) {
    this.#volumes = volumes;
    this.#step = step;
    this.#modules = modules;
    this.#startMs = modules.clock.monotonic();
  }

  async run(): Promise<StepResult> {
    const { restic, files } = this.#modules;
    for (const { volume } of this.#volumes) {
      const id = this.#step.order.parents[volume.name];
      if (await files.increments?.knows(volume.name, id)) this.#lastIds.set(volume.name, id);
    }
    // Nests one `withCache` for each volume, so that all passes share restic's caches.
    const cached = ([first, ...rest]: readonly LiveVolume[]): Promise<StepResult> =>
      first ? restic.withCache(first.repository, () => cached(rest)) : this.#passes();
    return onParents([...this.#lastIds.keys()], files, () => cached(this.#volumes));
  }

  async #passes(): Promise<StepResult> {
    let failure: unknown = longPauseError("the changes need");
    for (let pass = 1, pauses = 0; pass <= passesMax && pauses < pausesMax; pass++) {
      const { isStill, readMs } = await this.#livePass();
      if (isStill) return { drafts: this.#parents };
      // The writers are paused only after a live pass that was short enough for a pause. The first pass reads the most,
      // so it says less about the length of the pause, and must stay within a quarter of the limit.
      if (readMs >= (pass === 1 ? pauseMsMax / 4 : pauseMsMax)) continue;
      try {
        pauses += 1;
        return await this.#pausedPass();
      } catch (error) {
        if (this.#step.signal.aborted || !(isKind(error, "DeadlineExceeded") || isKind(error, "Aborted"))) throw error;
        failure = error;
      }
    }
    throw failure;
  }

  async #livePass(): Promise<{ readonly isStill: boolean; readonly readMs: number }> {
    const { files, clock } = this.#modules;
    const { signal } = this.#step;
    for (const { volume } of this.#volumes) await files.scan(volume, this.#stepOf(volume, signal, lastPasses.base));
    const startMs = clock.monotonic();
    this.#parents = await this.#read(true, signal);
    const readMs = clock.monotonic() - startMs;
    const hasChanged = await this.#touchChanged();
    return { isStill: !hasChanged && this.#parents.every(({ saved }) => saved.isComplete), readMs };
  }

  /** Returns whether anything has changed since the last live pass began. */
  async #touchChanged(): Promise<boolean> {
    const { files } = this.#modules;
    let hasChanged = false;
    for (const { volume } of this.#volumes) {
      const step = this.#stepOf(volume, this.#step.signal, lastPasses.pass, lastPasses.base);
      if ((await files.scan(volume, step)).runs?.length === 0) continue;
      hasChanged = true;
      await files.touchChanged(volume, step);
    }
    return hasChanged;
  }

  async #pausedPass(): Promise<StepResult> {
    const volumes = this.#volumes.map(({ volume }) => volume);
    const read = (signal: AbortSignal): Promise<Drafts> => this.#read(false, signal);
    const { value, ...outcome } = await this.#modules.quiescer.run(volumes, Quiesce.PAUSE, read, this.#step.signal);
    await this.#touchChanged();
    return { drafts: value, ...outcome };
  }

  /**
   * Makes a *draft* of each volume: a snapshot that is no backup until it is published. All calls have ended when this
   * settles.
   */
  async #read(isLive: boolean, signal: AbortSignal): Promise<Drafts> {
    const { files, restic, clock, attachmentOf } = this.#modules;
    const { timeMs: orderedMs = 0, hostname = "" } = this.#step.order.snapshot ?? {};
    const timeMs = orderedMs + Math.floor(clock.monotonic() - this.#startMs);
    const reads = this.#volumes.map(async ({ volume, repository }, at) => {
      const step = this.#stepOf(volume, signal);
      const pass = {
        timeMs,
        hostname,
        isLive,
        parentId: this.#parents[at]?.saved.id ?? this.#lastIds.get(volume.name),
        attachment: await attachmentOf?.(volume),
      };
      const tree = await files.describe(volume.mountpoint, step);
      const saved = await restic.saveDraft(repository, volume.mountpoint, pass, step);
      if (!isLive && (await files.describe(volume.mountpoint, step)).digest !== tree.digest)
        throw new SwarmError(
          "Aborted",
          `${volume.name} changed during the pause: a process may still be writing to it`,
        );
      return { saved, tree, timeMs };
    });
    await Promise.allSettled(reads);
    return Promise.all(reads);
  }

  #stepOf({ name }: EngineVolume, signal: AbortSignal, pass = "", base = ""): Step {
    return { ...this.#step, order: { ...this.#step.order, volume: name, pass, base, parents: {} }, signal };
  }
}
