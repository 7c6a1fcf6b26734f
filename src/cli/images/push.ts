// Brings images to the managers. Only the blobs that the leader lacks travel.

import { randomUUID } from "node:crypto";
import { append, escapeControls, formatBytes, mapAtMost, plural } from "../../base/index.ts";
import type { StoredImage } from "../../docker/index.ts";
import type { CommandContext } from "../command.ts";
import { CliError, DaemonError } from "../errors.ts";
import { requestsAtOnce } from "../parallel.ts";
import { bar, ProgressView } from "../progress/render.ts";
import { isTemporary, retryDuringOutage } from "../progress/wait.ts";
import { Uploader } from "../upload.ts";
import type { ImageSource, OpenImage, SourceBlob } from "./source.ts";

/** The most attempts per push; a push restarts after a leader change. */
const triesMax = 5;
/** @limit Images: timeout for a pushed image to reach a majority of the managers */
const copyWaitMs = 30 * 60_000;
/** A manager's failure may be that of a moment. */
const faultWaitMs = 10_000;
/** Outside a terminal, a long upload prints a line after each such time. */
const progressLineMs = 10_000;
/** Layers that the CLI uploads at a time. */
const uploadsMax = 4;
/** The leader answers for at most 2,000 digests. */
const askedMax = 1_000;

interface PushRequest {
  /** "" for none. */
  readonly stack: string;
  readonly images: readonly PushedImage[];
  readonly isQuiet: boolean;
}

interface PushedImage {
  readonly name: string;
  readonly tag: string;
  /** For project files, which no engine has to export: their name in the output. */
  readonly title?: string;
  readonly platforms: readonly ImageSource[];
}

interface CreatedImage {
  readonly id: string;
  readonly image: PushedImage;
}

/** The blobs that travel, by digest. A blob of several images counts for the first. */
type Uploads = Map<string, { readonly blob: SourceBlob; readonly image: PushedImage }>;

export class Push {
  readonly #request: PushRequest;
  readonly #context: CommandContext;
  readonly #view: ProgressView;
  readonly #opened = new Map<ImageSource, OpenImage>();
  /** The lengths of the blobs that have travelled. */
  readonly #sent = new Map<PushedImage, number[]>();
  #shownAtMs: number;

  constructor(request: PushRequest, context: CommandContext) {
    this.#request = request;
    this.#context = context;
    this.#view = new ProgressView({ ...context.io.stderr, ...(request.isQuiet && { write: () => undefined }) });
    this.#shownAtMs = context.io.monotonic();
  }

  /** Resolves with the images in their order, when a majority of the managers has them. */
  async run(): Promise<readonly StoredImage[]> {
    for (let tries = 1; ; tries++) {
      try {
        await this.#upload(await this.#openMissing());
        // The managers copy all images while the CLI waits for the first.
        const created = await mapAtMost(this.#request.images, requestsAtOnce, (image) => this.#create(image));
        const copied = await this.#listCopied(created);
        return await mapAtMost(created, requestsAtOnce, async ({ id, image }) =>
          this.#report(copied.get(id) ?? (await this.#untilCopied(id, image)), image),
        );
      } catch (error) {
        if (tries >= triesMax || !mayPassLater(error)) throw error;
      } finally {
        this.#view.erase();
        for (const opened of this.#opened.values()) await opened.close();
        this.#opened.clear();
      }
    }
  }

  /** Opens only the sources of which the leader lacks something, because an engine exports the whole image. */
  async #openMissing(): Promise<Uploads> {
    const { images } = this.#request;
    const missing = await this.#missing(images.flatMap((image) => this.#digestsOf(image)));
    const uploads: Uploads = new Map();
    const isWanted = (digest: string): boolean => missing.has(digest) && !uploads.has(digest);
    for (const [image, source] of images.flatMap((each) => each.platforms.map((one) => [each, one] as const))) {
      if (![source.config, ...source.layers].some(isWanted)) continue;
      if (image.title === undefined) this.#show("reading the image");
      const opened = await source.open(new Set(source.layers.filter((digest) => !isWanted(digest))));
      this.#opened.set(source, opened);
      // The config's digest was only a guess until the image was opened, so the leader is asked again.
      if (opened.digests[0] !== source.config)
        for (const digest of await this.#missing(opened.digests)) missing.add(digest);
      for (const digest of opened.digests.filter(isWanted)) {
        const blob = await opened.blob(digest);
        if (blob === undefined)
          throw new LayerLost("a layer of the image is missing from the engine's archive or the leader's image store");
        uploads.set(digest, { blob, image });
      }
    }
    return uploads;
  }

  async #upload(uploads: Uploads): Promise<void> {
    const total = [...uploads.values()].reduce((sum, { blob }) => sum + blob.length, 0);
    const { client, io } = this.#context;
    const uploader = new Uploader(client, io);
    let done = 0;
    await mapAtMost([...uploads], uploadsMax, async ([digest, { blob, image }]) => {
      let read = 0;
      const path = `/skep/v1/uploads/${randomUUID()}`;
      const query = { stack: this.#request.stack, digest, size: blob.unpackedBytes };
      const packed = blob.gzip((bytes) => {
        [done, read] = [done + bytes - read, bytes];
        this.#showUpload(done, total);
      });
      let isStored = false;
      const onStored = (): void => {
        isStored = true;
      };
      const offset = await uploader.send(packed, { path: `${path}/input`, query, onStored });
      const close = () => client.post<{ Stored: boolean }>(`${path}/close`, { query: { ...query, offset } });
      while (!isStored) isStored = (await close()).Stored;
      append(this.#sent, image, offset);
    });
  }

  async #create(image: PushedImage): Promise<CreatedImage> {
    const { ID } = await this.#context.client.post<{ ID: string }>("/skep/v1/images/create", {
      query: { stack: this.#request.stack },
      body: { Name: image.name, Tag: image.tag, Configs: image.platforms.map((source) => this.#configOf(source)) },
    });
    return { id: ID, image };
  }

  /** For many images, one listing after the last of them replaces most of their single requests. */
  async #listCopied(created: readonly CreatedImage[]): Promise<ReadonlyMap<string, StoredImage>> {
    const last = created.at(-1);
    if (last === undefined || created.length <= 2 * requestsAtOnce) return new Map();
    await this.#untilCopied(last.id, last.image);
    const all = await this.#context.client.get<StoredImage[]>("/skep/v1/images");
    return new Map(all.filter(isCopied).map((image) => [image.ID, image]));
  }

  #report(stored: StoredImage, image: PushedImage): StoredImage {
    const parts = this.#sent.get(image) ?? [];
    const bytes = parts.reduce((sum, each) => sum + each, 0);
    const sent =
      bytes === 0 ? "the managers have it already" : `sent ${plural(parts.length, "part")}, ${formatBytes(bytes)}`;
    this.#view.erase();
    this.#view.note(`${titleOf(image)} (${formatBytes(stored.Size)}): ${sent}`);
    return stored;
  }

  #configOf(source: ImageSource): string {
    return this.#opened.get(source)?.digests[0] ?? source.config;
  }

  #digestsOf({ platforms }: PushedImage): readonly string[] {
    return platforms.flatMap((source) => [this.#configOf(source), ...source.layers]);
  }

  #missing(digests: readonly string[]): Promise<Set<string>> {
    return missingBlobs(this.#request.stack, digests, this.#context);
  }

  async #untilCopied(name: string, pushed: PushedImage): Promise<StoredImage> {
    const { client, io } = this.#context;
    const startMs = io.monotonic();
    let hopefulAtMs = startMs;
    for (;;) {
      const [image] = await retryDuringOutage(
        () => client.get<StoredImage[]>("/skep/v1/images", { query: { name } }),
        io,
      );
      if (image === undefined) throw new LayerLost(`the image ${name} was removed during its push`);
      if (isCopied(image)) return image;
      const { Copies } = image;
      const nowMs = io.monotonic();
      // The wait goes on while a majority of the managers report no error, and for a short time after that.
      if (Copies.filter(({ Error }) => Error === "").length > Copies.length / 2) hopefulAtMs = nowMs;
      if (nowMs - hopefulAtMs > faultWaitMs || nowMs - startMs > copyWaitMs)
        throw await this.#copyFailure(image, pushed);
      const waiting = Copies.flatMap(({ Complete, Hostname }) => (Complete ? [] : Hostname));
      if (nowMs - startMs > 1_000) this.#show(`copying to the managers ${escapeControls(waiting.join(", "))}`);
      await io.sleep(Math.min(1_000, 30 + (nowMs - startMs) / 10));
    }
  }

  /** The error for incomplete copies. The only manager with the blobs may have died. Then the push begins again. */
  async #copyFailure({ Copies }: StoredImage, pushed: PushedImage): Promise<CliError> {
    const lines = Copies.flatMap(({ Complete, Hostname, Error }) =>
      Complete ? [] : `\n  ${escapeControls(`${Hostname}: ${Error || "replication has not finished"}`)}`,
    );
    const text = `the image ${pushed.name} has not been replicated to a majority of the managers:${lines.join("")}`;
    const missing = await this.#missing(this.#digestsOf(pushed));
    return missing.size > 0 ? new LayerLost(text) : new CliError(text);
  }

  #showUpload(done: number, total: number): void {
    const { io } = this.#context;
    const { isTerminal } = io.stderr;
    if (!isTerminal && io.monotonic() - this.#shownAtMs < progressLineMs) return;
    this.#show(`sending ${formatBytes(done)} of ${formatBytes(total)}${isTerminal ? ` ${bar(done / total)}` : ""}`);
  }

  #show(step: string): void {
    this.#shownAtMs = this.#context.io.monotonic();
    const names = this.#request.images.map(titleOf);
    this.#view.show([`${names.length === 1 ? names[0] : plural(names.length, "image")}: ${step}`], [], []);
  }
}

/** Asks the leader which of these blobs it lacks. It then keeps the others for a while. */
export async function missingBlobs(
  stack: string,
  digests: readonly string[],
  { client, io }: CommandContext,
): Promise<Set<string>> {
  const asked = [...new Set(digests)];
  const missing = new Set<string>();
  while (asked.length > 0) {
    const call = { query: { stack }, body: { Digests: asked.splice(0, askedMax) } };
    const ask = () => client.post<{ Digests: string[] }>("/skep/v1/images/missing", call);
    for (const digest of (await retryDuringOutage(ask, io)).Digests) missing.add(digest);
  }
  return missing;
}

/** The leader has changed, or has lost a blob, since it was asked what it lacks. */
class LayerLost extends CliError {}

function mayPassLater(error: unknown): boolean {
  return error instanceof LayerLost || isTemporary(error) || (error instanceof DaemonError && error.status === 404);
}

const isCopied = ({ Ready, Copies }: StoredImage): boolean => Ready && Copies.some(({ Complete }) => Complete);

function titleOf({ name, title }: PushedImage): string {
  return title ?? `Image ${name}`;
}
