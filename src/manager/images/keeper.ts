// The leader's loop for images. It asks the managers which images they have, and deletes the rows of unused images.

import { childController, messageOf, readAll, SwarmError, Wake, within } from "../../base/index.js";
import { type Image, ImageHoldings } from "../../gen/skep/v1/images.js";
import { deepEqual } from "../../model/index.js";
import { type LoopModules, revisionsByImage, type View } from "../../store/index.js";
import type { AskManager, ManagerAddress } from "./blobs.js";
import type { ImageReplica } from "./replica.js";
import { type Managers, withHoldings, withUse } from "./rows.js";

/** @limit Images: time until the leader notices that a manager has lost an image */
const askAllMs = 30_000;
/** A manager that lacks an image is asked often after a change, and less often later. */
const askAgainMs = { min: 40, max: 5_000 } as const;
const answerMs = 10_000;
const answerBytesMax = 4 * 1024 * 1024;
/** The images in one question, and the rows in one write. */
const batchSize = 50;

export interface KeeperModules extends LoopModules {
  readonly nodeId: string;
  readonly replica: Pick<ImageReplica, "holdings">;
  readonly askManager: AskManager;
  readonly managers: () => readonly (ManagerAddress & { readonly isLearner?: boolean })[];
}

export class ImageKeeper {
  readonly #modules: KeeperModules;
  readonly #wake = new Wake();
  /** The managers with an open question. A silent manager holds up no other. */
  readonly #asking = new Set<string>();
  /** By node id: when it last answered about all images. */
  readonly #askedAllAtMs = new Map<string, number>();
  #changedAtMs: number;
  #reapedAtMs = Number.NEGATIVE_INFINITY;

  constructor(modules: KeeperModules) {
    this.#modules = modules;
    this.#changedAtMs = modules.clock.monotonic();
  }

  async run(signal: AbortSignal): Promise<void> {
    const stop = childController(signal);
    await Promise.race([this.#follow(stop.signal), this.#work(stop.signal)]).finally(() => stop.abort());
  }

  async #follow(signal: AbortSignal): Promise<void> {
    for await (const _ of this.#modules.store.watch({ tables: ["image"] }, signal)) {
      this.#changedAtMs = this.#modules.clock.monotonic();
      this.#wake.notify();
    }
  }

  async #work(signal: AbortSignal): Promise<void> {
    const { clock, store, managers } = this.#modules;
    for (;;) {
      if (store.table("image").size === 0) await this.#wake.wait(signal);
      for (const manager of managers()) void this.#ask(manager, signal);
      if (clock.monotonic() - this.#reapedAtMs >= askAllMs) await this.#reap();
      const waitMs = Math.min(askAgainMs.max, askAgainMs.min + (clock.monotonic() - this.#changedAtMs) / 8);
      await this.#wake.waitAtMost(clock, waitMs, signal);
    }
  }

  /** Never rejects. A manager that does not answer keeps what it said last. */
  async #ask(manager: ManagerAddress, signal: AbortSignal): Promise<void> {
    const { clock, store, log } = this.#modules;
    const { nodeId } = manager;
    if (this.#asking.has(nodeId)) return;
    this.#asking.add(nodeId);
    const nowMs = clock.monotonic();
    const isAll = nowMs - (this.#askedAllAtMs.get(nodeId) ?? Number.NEGATIVE_INFINITY) >= askAllMs;
    const ids = [...store.table("image").all()].flatMap(({ id, holders, isReady }) =>
      isAll || !isReady || !holders.includes(nodeId) ? id : [],
    );
    try {
      for (let at = 0; at < ids.length; at += batchSize) {
        const asked = ids.slice(at, at + batchSize);
        const answer = await within(clock, answerMs, (each) => this.#holdings(manager, asked, each), signal);
        await this.#write(asked, (image) => withHoldings(image, nodeId, answer, this.#managers));
      }
      if (isAll) this.#askedAllAtMs.set(nodeId, nowMs);
    } catch (error) {
      log.debug("a manager did not tell its images", { nodeId, error: messageOf(error) });
    } finally {
      this.#asking.delete(nodeId);
    }
  }

  async #holdings({ nodeId, addr }: ManagerAddress, imageIds: string[], signal: AbortSignal): Promise<ImageHoldings> {
    if (nodeId === this.#modules.nodeId) return this.#modules.replica.holdings(imageIds);
    const answer = this.#modules.askManager(addr, { request: { $case: "holdings", value: { imageIds } } }, signal);
    const tooLong = (): SwarmError => new SwarmError("Unknown", "the answer is too long");
    return ImageHoldings.decode(await readAll(answer, answerBytesMax, tooLong));
  }

  get #managers(): Managers {
    const all = this.#modules.managers();
    return {
      all: all.map(({ nodeId }) => nodeId),
      voters: all.flatMap(({ nodeId, isLearner }) => (isLearner ? [] : nodeId)),
    };
  }

  async #reap(): Promise<void> {
    const { store, clock } = this.#modules;
    this.#reapedAtMs = clock.monotonic();
    const usersIn = new WeakMap<View, ReturnType<typeof revisionsByImage>>();
    const change = (image: Image, view: View): Image | undefined => {
      if (!usersIn.has(view)) usersIn.set(view, revisionsByImage(view));
      return withUse(image, usersIn.get(view)?.has(image.id) === true, clock.now());
    };
    const ids = [...store.table("image").all()].flatMap((image) => (change(image, store) === image ? [] : image.id));
    for (let at = 0; at < ids.length; at += batchSize) await this.#write(ids.slice(at, at + batchSize), change);
  }

  /** Decides again inside the transaction, where a new revision may name the image. */
  async #write(ids: readonly string[], change: (image: Image, view: View) => Image | undefined): Promise<void> {
    const { store, writer } = this.#modules;
    const changed = (view: View): readonly (readonly [string, Image | undefined])[] =>
      ids.flatMap((id) => {
        const before = view.table("image").get(id);
        const after = before && change(before, view);
        return deepEqual(before, after) ? [] : [[id, after] as const];
      });
    if (changed(store).length === 0) return;
    await writer.update((tx) => {
      for (const [id, row] of changed(tx)) {
        if (row) tx.put("image", row);
        else tx.delete("image", id);
      }
    });
  }
}
