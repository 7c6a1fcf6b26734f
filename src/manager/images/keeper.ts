// The leader's loop for images. It asks the managers which images they have, and deletes the rows of unused images.

import { messageOf, readAll, SwarmError, within } from "../../base/index.ts";
import { type Image, ImageHoldings } from "../../gen/skep/v1/images.ts";
import { deepEqual } from "../../model/index.ts";
import { LeaderLoop, type LoopModules, neededImageIds, type View } from "../../store/index.ts";
import type { AskManager, ManagerAddress } from "./blobs.ts";
import type { ImageReplica } from "./replica.ts";
import { type Managers, surplusFilesOf, withHoldings, withUse } from "./rows.ts";

/** Time until the leader notices that a manager has lost an image. */
const askAllMs = 30_000;
/** A manager that lacks an image is asked often after a change, and less often later. */
const askAgainMs = { min: 40, max: 5_000 } as const;
const askedManagersMax = 32;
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

export class ImageKeeper extends LeaderLoop<KeeperModules> {
  readonly tables = ["image"] as const;
  /** The managers with an open question. A silent manager holds up no other. */
  readonly #asking = this.newJobs(askedManagersMax);
  /** By node id: when it last answered about all images. */
  readonly #askedAllAtMs = new Map<string, number>();
  #changedAtMs = this.modules.clock.monotonic();
  #askAtMs = 0;
  #askedAtMs = Number.NEGATIVE_INFINITY;
  #reapedAtMs = Number.NEGATIVE_INFINITY;

  override onChanges(): void {
    this.#changedAtMs = this.modules.clock.monotonic();
    // The images of one deploy share their questions and writes.
    this.#askAtMs = Math.max(this.#changedAtMs, this.#askedAtMs + askAgainMs.min);
    this.wakeup.notify();
  }

  async work(): Promise<number | void> {
    const { clock, store, managers } = this.modules;
    const nowMs = clock.monotonic();
    if (store.table("image").size === 0) return;
    if (nowMs >= this.#askAtMs) {
      this.#askedAtMs = nowMs;
      this.#askAtMs = nowMs + Math.min(askAgainMs.max, askAgainMs.min + (nowMs - this.#changedAtMs) / 8);
      for (const manager of managers()) this.#asking.start(manager.nodeId, (signal) => this.#ask(manager, signal));
    }
    if (nowMs - this.#reapedAtMs >= askAllMs) await this.#reap();
    return this.#askAtMs - clock.monotonic();
  }

  /** Never rejects. A manager that does not respond keeps what it said last. */
  async #ask(manager: ManagerAddress, signal: AbortSignal): Promise<void> {
    const { clock, store, log } = this.modules;
    const { nodeId } = manager;
    const nowMs = clock.monotonic();
    // Usually a manager is asked only about the images that it is not known to hold, or that no majority holds yet.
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
    }
  }

  async #holdings({ nodeId, addr }: ManagerAddress, imageIds: string[], signal: AbortSignal): Promise<ImageHoldings> {
    if (nodeId === this.modules.nodeId) return this.modules.replica.holdings(imageIds);
    const answer = this.modules.askManager(addr, { request: { $case: "holdings", value: { imageIds } } }, signal);
    const tooLong = (): SwarmError => new SwarmError("Unknown", "the response is too long");
    return ImageHoldings.decode(await readAll(answer, answerBytesMax, tooLong));
  }

  get #managers(): Managers {
    const all = this.modules.managers();
    return {
      all: all.map(({ nodeId }) => nodeId),
      voters: all.flatMap(({ nodeId, isLearner }) => (isLearner ? [] : nodeId)),
    };
  }

  async #reap(): Promise<void> {
    const { store, clock } = this.modules;
    this.#reapedAtMs = clock.monotonic();
    const needed = neededImageIds(store);
    const surplus = surplusFilesOf([...store.table("image").all()], needed);
    const usersIn = new WeakMap<View, ReadonlySet<string>>([[store, needed]]);
    // Notes since when an image has been unused. Undefined: that is long enough, so its row is deleted.
    const change = (image: Image, view: View): Image | undefined => {
      if (!usersIn.has(view)) usersIn.set(view, neededImageIds(view));
      return withUse(image, usersIn.get(view)?.has(image.id) === true, clock.now(), surplus.has(image.id));
    };
    const ids = [...store.table("image").all()].flatMap((image) => (change(image, store) === image ? [] : image.id));
    for (let at = 0; at < ids.length; at += batchSize) await this.#write(ids.slice(at, at + batchSize), change);
  }

  /** Decides again inside the transaction, where a new revision may name the image. */
  async #write(ids: readonly string[], change: (image: Image, view: View) => Image | undefined): Promise<void> {
    const { store, writer } = this.modules;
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
