// Keeps this manager's copy of the stored images. It fetches missing blobs from other managers, verifies them, serves
// them to nodes, and deletes those that no image needs.

import {
  atMost,
  childController,
  type Environment,
  isKind,
  messageOf,
  ProblemLog,
  SwarmError,
  singleChunk,
  sleep,
  Wake,
} from "../../base/index.ts";
import {
  type BlobRequest,
  type Image,
  type ImageBlob,
  ImageHoldings,
  ImageManifests,
  type ImageRequest,
} from "../../gen/skep/v1/images.ts";
import type { Store } from "../../store/index.ts";
import { isManager, mayReadImage, otherVersionsOf } from "./access.ts";
import type { AskManager, Blobs, Bytes, ManagerAddress, StoredBlob } from "./blobs.ts";

const checkEveryMs = 30_000;
/** A pass reads the whole directory, so the images of one deploy share their passes. */
const pauseMs = 50;
const retryMs = 3_000;
/** The retention of an uploaded layer that no image references. */
const strayMs = 24 * 3_600_000;
/** For this long, the blobs that an upload relies on stay without a row. */
const leaseMs = 3_600_000;

export interface ReplicaModules extends Omit<Environment, "random"> {
  readonly nodeId: string;
  readonly store: Store;
  readonly blobs: Blobs;
  readonly askManager: AskManager;
  readonly managers: () => readonly ManagerAddress[];
  /** Resolves when the store has everything that was committed. */
  readonly readIndex: () => Promise<unknown>;
}

export class ImageReplica {
  readonly blobs: Blobs;
  readonly #modules: ReplicaModules;
  readonly #wake = new Wake();
  /** By digest: the monotonic time at which the lease ends. */
  readonly #leases = new Map<string, number>();
  /** The blobs that a row has named since this manager started. They go as soon as none does. */
  readonly #named = new Set<string>();
  /** By the image's id. */
  readonly #faults = new Map<string, string>();
  readonly #problemLog: ProblemLog;
  #storedBytes = 0;

  constructor(modules: ReplicaModules) {
    this.#modules = modules;
    this.blobs = modules.blobs;
    const texts = {
      level: "error",
      // @log Skep retries. If this recurs, fix the cause that the line gives.
      failureMessage: "copying an image to this manager failed",
      recoveryMessage: "this manager has all images again",
    } as const;
    this.#problemLog = new ProblemLog(texts, modules.log);
    modules.metrics.collected("skep_image_stored_bytes", "The unpacked size of the layers on this manager.", () => [
      { labels: {}, value: this.#storedBytes },
    ]);
  }

  async run(signal: AbortSignal): Promise<void> {
    const stop = childController(signal);
    const loops = [this.#follow(stop.signal), this.#reconcile(stop.signal), this.#scrub(stop.signal)];
    try {
      await Promise.race(loops);
    } finally {
      stop.abort();
      await Promise.allSettled(loops);
    }
  }

  /** Keeps blobs that an upload relies on. */
  lease(digests: readonly string[]): void {
    for (const digest of digests) this.#leases.set(digest, this.#modules.clock.monotonic() + leaseMs);
  }

  async holdings(imageIds: readonly string[]): Promise<ImageHoldings> {
    const images = imageIds.flatMap((id) => this.#modules.store.table("image").get(id) ?? []);
    const files = await this.blobs.list(images.flatMap(({ blobs }) => blobs.map(({ digest }) => digest)));
    const lacking = new Set(images.filter((image) => missingOf(image, files).length > 0));
    return {
      imageIds: images.flatMap((image) => (lacking.has(image) ? [] : image.id)),
      faults: Object.fromEntries(
        [...lacking].flatMap(({ id }) => (this.#faults.has(id) ? [[id, this.#faults.get(id) ?? ""]] : [])),
      ),
    };
  }

  /** Answers a node or another manager. */
  async *answer(nodeId: string, { request }: ImageRequest): Bytes {
    if (request?.$case === "manifests") {
      const { manifests, blobs } = this.#readable(nodeId, request.value);
      const otherVersions = otherVersionsOf(this.#modules.store, request.value);
      yield* singleChunk(ImageManifests.encode({ manifests, blobs, otherVersions }).finish());
    } else if (request?.$case === "blob") yield* this.#blob(nodeId, request.value);
    else if (request?.$case === "holdings" && isManager(this.#modules.store, nodeId))
      yield* singleChunk(ImageHoldings.encode(await this.holdings(request.value.imageIds)).finish());
    else throw new SwarmError("PermissionDenied", "this image request is unknown, or restricted to managers");
  }

  async *#blob(nodeId: string, { imageId, digest, isSuspect }: BlobRequest): Bytes {
    if (!this.#readable(nodeId, imageId).blobs.some((blob) => blob.digest === digest))
      throw new SwarmError("NotFound", "the image has no such layer");
    // The caller has received damaged bytes before, so the file is checked again before it is sent.
    if (isSuspect) await this.blobs.verify(digest, true);
    try {
      yield* this.blobs.read(digest);
    } catch (error) {
      if (isKind(error, "NotFound")) this.#wake.notify();
      throw error;
    }
  }

  #readable(nodeId: string, imageId: string): Image {
    const { store } = this.#modules;
    if (!mayReadImage(store, nodeId, imageId))
      throw new SwarmError("PermissionDenied", "no task of this node uses the image");
    const image = store.table("image").get(imageId);
    if (image === undefined) throw new SwarmError("NotFound", "this manager does not know the image");
    return image;
  }

  async #follow(signal: AbortSignal): Promise<void> {
    for await (const { changes } of this.#modules.store.watch({ tables: ["image"] }, signal)) {
      for (const change of changes) if (change.table === "image" && change.row) this.#noteRow(change.row);
      this.#wake.notify();
    }
  }

  /** Ends the leases of a push that has reached its row, and forgets a fault that its user has fixed. */
  #noteRow({ id, blobs, faults }: Image): void {
    if (Object.keys(faults).length === 0) this.#faults.delete(id);
    for (const { digest } of blobs) {
      this.#leases.delete(digest);
      this.#named.add(digest);
    }
  }

  async #reconcile(signal: AbortSignal): Promise<void> {
    for (;;) {
      const failure = await this.#pass(signal).catch((error: unknown) => messageOf(error));
      signal.throwIfAborted();
      if (failure === undefined) this.#problemLog.recovered();
      else this.#problemLog.failed({ error: failure });
      await sleep(this.#modules.clock, pauseMs, signal);
      await this.#wake.waitAtMost(this.#modules.clock, failure === undefined ? checkEveryMs : retryMs, signal);
    }
  }

  /** Resolves with the last failure, if there was one. */
  async #pass(signal: AbortSignal): Promise<string | undefined> {
    const { store } = this.#modules;
    await this.#sweep();
    // A deploy waits for an image that is not ready.
    const urgency = ({ isReady, meta }: Image): number =>
      (isReady ? 0 : Number.MAX_SAFE_INTEGER / 2) + (meta?.version ?? 0);
    const images = [...store.table("image").all()].sort((a, b) => urgency(b) - urgency(a));
    const known = new Set(images.map(({ id }) => id));
    let files = await this.blobs.list();
    const failed = new Map<string, string>();
    for (const image of images) {
      // A ready image without `holders` is lost: no manager has it, until it is pushed again or restored.
      const missing = image.isReady && image.holders.length === 0 ? [] : missingOf(image, files);
      const fault = missing.length === 0 ? undefined : await this.#fetchAll(image, missing, failed, signal);
      if (fault === undefined) this.#faults.delete(image.id);
      else this.#faults.set(image.id, fault);
      if (missing.length === 0) continue;
      files = await this.blobs.list();
      // The new image has woken the loop, and comes first in the next pass.
      if ([...store.table("image").all()].some(({ id }) => !known.has(id))) break;
    }
    for (const id of this.#faults.keys()) if (!known.has(id)) this.#faults.delete(id);
    this.#storedBytes = [...files.values()].reduce((sum, { bytes }) => sum + bytes, 0);
    return [...failed.values()].at(-1);
  }

  /** Resolves with the first failure. `failed` has those of this pass by digest, because images share blobs. */
  async #fetchAll(
    image: Image,
    blobs: readonly ImageBlob[],
    failed: Map<string, string>,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    for (const blob of blobs) {
      const fault = failed.get(blob.digest) ?? (await this.#fetch(image, blob, signal));
      if (fault === undefined) continue;
      failed.set(blob.digest, fault);
      return fault;
    }
    return undefined;
  }

  /** Resolves with the reason of a failure. */
  async #fetch({ id, holders }: Image, { digest, bytes }: ImageBlob, signal: AbortSignal): Promise<string | undefined> {
    const { nodeId, managers, askManager } = this.#modules;
    const isHolder = (manager: ManagerAddress): number => Number(holders.includes(manager.nodeId));
    const others = managers().filter((manager) => manager.nodeId !== nodeId);
    for (const { addr } of others.sort((a, b) => isHolder(b) - isHolder(a))) {
      const request = { request: { $case: "blob", value: { imageId: id, digest, isSuspect: false } } } as const;
      try {
        await this.blobs.put(digest, askManager(addr, request, signal), bytes);
        return undefined;
      } catch (error) {
        signal.throwIfAborted();
        // Another manager does not help against this manager's own disk.
        if (!(error instanceof SwarmError) || error.kind === "FailedPrecondition")
          return withoutHashes(messageOf(error));
      }
    }
    return "no other reachable manager has its layers";
  }

  /** Removes unused blobs. */
  async #sweep(): Promise<void> {
    // A store that is behind may lack the row of a blob, so nothing goes without a leader (IM3).
    const { store, clock, readIndex } = this.#modules;
    for (const [digest, untilMs] of this.#leases) if (untilMs <= clock.monotonic()) this.#leases.delete(digest);
    const files = await this.blobs.list();
    if (this.#unneeded(files).length === 0) return;
    const read = readIndex().then(
      () => true,
      () => false,
    );
    if (!(await atMost(clock, retryMs, read))) return;
    const { version } = store;
    for (const digest of this.#unneeded(files)) {
      // An upload or a new image may have claimed the blob while earlier ones were being removed.
      if (this.#leases.has(digest) || (store.version !== version && isNamed(store, digest))) continue;
      this.#named.delete(digest);
      await this.blobs.remove(digest);
    }
  }

  #unneeded(files: ReadonlyMap<string, StoredBlob>): readonly string[] {
    const { store, clock } = this.#modules;
    const unnamed = new Map(files);
    for (const { blobs } of store.table("image").all())
      for (const { digest } of blobs) {
        unnamed.delete(digest);
        this.#named.add(digest);
      }
    return [...unnamed].flatMap(([digest, { writtenAtMs }]) => {
      const isOld = this.#named.has(digest) || clock.now() - writtenAtMs > strayMs;
      return isOld && !this.#leases.has(digest) ? digest : [];
    });
  }

  /** Reads each file once a day, so that damage shows while other managers still have the blob. */
  async #scrub(signal: AbortSignal): Promise<void> {
    for (;;) {
      await sleep(this.#modules.clock, checkEveryMs, signal);
      // `#reconcile` logs a directory that cannot be read.
      const files = await this.blobs.list().catch(() => new Map<string, StoredBlob>());
      for (const digest of files.keys()) {
        signal.throwIfAborted();
        if (!(await this.blobs.verify(digest).catch(() => true))) this.#wake.notify();
      }
    }
  }
}

/** Viewers read the faults, and must not learn the digest of a blob from a file's name (IM4). */
function withoutHashes(text: string): string {
  return text.replace(/[0-9a-f]{64}/g, "…");
}

function missingOf({ blobs }: Image, files: ReadonlyMap<string, StoredBlob>): readonly ImageBlob[] {
  return blobs.filter(({ digest }) => !files.has(digest));
}

function isNamed(store: Store, digest: string): boolean {
  return [...store.table("image").all()].some(({ blobs }) => blobs.some((blob) => blob.digest === digest));
}
