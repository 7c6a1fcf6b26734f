// Removes old images that Skep pulled while their disk is above the swarm's limit. The leader says which images
// the services need, so a node without a leader removes nothing.

import { atMost, type Counter, type Environment, isKind, messageOf, sleep } from "../../base/index.ts";
import type { ImageStore, StoredImage } from "../../engine/index.ts";
import type { ImageQuestion, NeededImages } from "../../gen/skep/v1/dispatcher.ts";
import { askedImageKeysMax, type DiskBounds, diskBounds, imageKey, imageMatcher } from "../../model/index.ts";
import { ImageLedger, type LedgerFiles } from "./ledger.ts";
import { ImageTags } from "./tags.ts";

const checkEveryMs = 2_000;
/** Backoff after an image cleanup that left the disk above its limit, unless a pull follows. */
const restMs = 30_000;
const answerMs = 10_000;
/** An older answer of the leader does not count. */
const answerAgeMaxMs = 10_000;

export interface ImageCollectorModules extends Omit<Environment, "random"> {
  readonly images: ImageStore;
  readonly files: LedgerFiles;
  /** The used percent of the images' disk. Undefined: it is unknown. */
  readonly measure: () => Promise<number | undefined>;
  /** The images of this node's tasks, and those that it pulls ahead. */
  readonly wanted: () => readonly string[];
  /** False: there is no session. */
  readonly ask: (question: ImageQuestion) => boolean;
}

export class ImageCollector {
  readonly tags: ImageTags;
  readonly #modules: ImageCollectorModules;
  /** The record of the images that Skep has pulled. All other images are the user's, and are never removed. */
  readonly #ledger: ImageLedger;
  readonly #loaded: Promise<void>;
  readonly #removed: Counter;
  /** Undefined until a leader has sent the limit. */
  #bounds: DiskBounds | undefined;
  #question = { number: 0, answer: Promise.withResolvers<readonly string[]>() };
  #removal: Promise<unknown> | undefined;
  #restUntilMs = Number.NEGATIVE_INFINITY;

  constructor(modules: ImageCollectorModules) {
    this.#modules = modules;
    this.#ledger = new ImageLedger(modules.files);
    this.#loaded = this.#ledger.load();
    this.tags = new ImageTags(this.#ledger, this.#loaded, modules);
    this.#removed = modules.metrics.counter("skep_worker_images_removed_total", "Old images that this node removed.");
  }

  /** The removal that is under way; it never rejects. A task waits for it before it asks for its image. */
  get removal(): Promise<unknown> | undefined {
    return this.#removal;
  }

  setLimit(limit: string | undefined): void {
    this.#bounds = diskBounds(limit);
  }

  answered({ number, keys }: NeededImages): void {
    if (number === this.#question.number) this.#question.answer.resolve(keys);
  }

  /** Runs a pull, and notes the image if the host did not have it. If the engine cannot tell, the image stays for good. */
  async recording(name: string, pull: () => Promise<void>, signal: AbortSignal): Promise<void> {
    const { images, clock } = this.#modules;
    await this.#loaded;
    const before = await this.#ledger.reconcile(() => images.list(signal)).catch(() => undefined);
    await pull();
    // If Skep had set this tag itself, it counts as a pulled tag from here on.
    await this.tags.handOver(name);
    const id = before && (await images.idOf(name, signal).catch(() => undefined));
    if (!before || !id) return;
    this.#ledger.noteUse(this.#isWanted(), clock.now());
    this.#ledger.notePull(
      id,
      name,
      before.find((image) => image.id === id),
      clock.now(),
    );
    this.#restUntilMs = Number.NEGATIVE_INFINITY;
    void this.#ledger.save();
  }

  /** The images that Skep has pulled for this stack alone, or under one of these names. */
  async pulledFor(stack: string, names: readonly string[], signal: AbortSignal): Promise<readonly StoredImage[]> {
    await this.#loaded;
    const isNamed = imageMatcher(new Set(names.map(imageKey)));
    const all = await this.#ledger.reconcile(() => this.#modules.images.list(signal));
    await this.#ledger.save();
    return this.#ledger.own(all).filter((each) => this.#ledger.isOnlyOf(each.id, stack) || keysOf(each).some(isNamed));
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#modules;
    await this.#loaded;
    for (;;) {
      await sleep(clock, checkEveryMs, signal);
      if (clock.monotonic() >= this.#restUntilMs && (await this.#isAbove("removeAbove"))) {
        this.#restUntilMs = clock.monotonic() + restMs;
        await this.#collect(signal).catch((error: unknown) => {
          signal.throwIfAborted();
          // @log Skep retries. If this recurs, fix the cause that the line gives.
          log.warn("removing old images failed", { error });
        });
      }
      await this.#ledger.save();
    }
  }

  async #collect(signal: AbortSignal): Promise<void> {
    const { images, clock } = this.#modules;
    const all = await this.#ledger.reconcile(() => images.list(signal));
    const used = new Set(await images.usedIds(signal));
    const queue = this.#ledger.own(all).filter(({ id }) => !used.has(id));
    let answer: { readonly mayGo: ReadonlyMap<string, boolean>; readonly atMs: number } | undefined;
    for (const [at, image] of queue.entries()) {
      if (!answer?.mayGo.has(image.id) || clock.monotonic() - answer.atMs > answerAgeMaxMs) {
        const atMs = clock.monotonic();
        const mayGo = await this.#askLeader(queue.slice(at));
        if (mayGo === undefined) return;
        answer = { mayGo, atMs };
      }
      if (!answer.mayGo.get(image.id)) continue;
      if (!(await this.#isAbove("removeDownTo"))) break;
      await this.removeUnlessWanted(image, signal);
    }
    if (!(await this.#isAbove("removeAbove"))) this.#restUntilMs = Number.NEGATIVE_INFINITY;
  }

  /** By id, whether no service needs the image, for as many images as fit into a question. */
  async #askLeader(images: readonly StoredImage[]): Promise<ReadonlyMap<string, boolean> | undefined> {
    const { ask, clock } = this.#modules;
    let room = askedImageKeysMax;
    const asked = images.filter((image) => {
      room -= keysOf(image).length;
      return room >= 0;
    });
    const question = { number: this.#question.number + 1, answer: Promise.withResolvers<readonly string[]>() };
    this.#question = question;
    if (!ask({ number: question.number, keys: asked.flatMap(keysOf) })) return undefined;
    const needed = await atMost(clock, answerMs, question.answer.promise);
    return needed && new Map(asked.map((image) => [image.id, !keysOf(image).some((key) => needed.includes(key))]));
  }

  /** Nothing waits between the check and the start of the removal. So a task either keeps the image or pulls it again. */
  async removeUnlessWanted(image: StoredImage, signal: AbortSignal): Promise<void> {
    if (keysOf(image).some(this.#isWanted())) return;
    const removal = this.#remove(image, signal);
    this.#removal = Promise.allSettled([removal]);
    await removal.finally(() => {
      this.#removal = undefined;
    });
  }

  async #remove(listed: StoredImage, signal: AbortSignal): Promise<void> {
    const { images, log } = this.#modules;
    // A user may have tagged the image meanwhile, and the engine removes an id together with its only tag.
    const [image] = this.#ledger.own((await images.list(signal)).filter(({ id }) => id === listed.id));
    if (image === undefined || !image.names.every((name) => listed.names.includes(name))) return;
    try {
      await images.remove(image.id, signal).catch(async (error: unknown) => {
        // Without force, an image with several names goes only name by name. That would also untag an image in use.
        if (!/multiple repositories/.test(messageOf(error)) || (await images.usedIds(signal)).includes(image.id))
          throw error;
        for (const name of image.names) await images.remove(name, signal);
      });
    } catch (error) {
      if (signal.aborted || isKind(error, "Unavailable")) throw error;
      // A container or an image that a user built still needs it.
      if (isKind(error, "FailedPrecondition")) return;
      // @log The engine returned an error. The node continues with the next image.
      log.warn("old image not removed", { image: image.names[0] ?? image.id, error });
      return;
    }
    this.#ledger.forget(image.id);
    this.#removed.add();
    log.info("old image removed", { image: image.names[0] ?? image.id });
  }

  #isWanted(): (key: string) => boolean {
    return imageMatcher(new Set([...new Set(this.#modules.wanted())].map(imageKey)));
  }

  async #isAbove(bound: "removeAbove" | "removeDownTo"): Promise<boolean> {
    const percent = this.#bounds && (await this.#modules.measure());
    return percent !== undefined && this.#bounds !== undefined && percent > this.#bounds[bound];
  }
}

/** The image's ID and its normalised names, by which the leader and the tasks refer to it. */
export function keysOf({ id, names }: StoredImage): readonly string[] {
  return [...new Set([id, ...names.map(imageKey)])];
}
