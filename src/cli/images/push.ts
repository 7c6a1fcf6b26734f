// Brings an image from an engine to the managers. Only the blobs that the leader lacks travel.

import { escapeControls, formatBytes, plural } from "../../base/index.js";
import type { StoredImage } from "../../docker/index.js";
import type { CommandContext } from "../command.js";
import { CliError, DaemonError } from "../errors.js";
import { bar, ProgressView } from "../progress/render.js";
import { isTemporary, retryDuringOutage } from "../progress/wait.js";
import type { DockerCli, LocalImage } from "./docker-cli.js";
import { SavedImage } from "./saved-image.js";
import { uploadBlob } from "./upload.js";

/** @limit Images: tries of a push, which begins again after a change of the leader */
const triesMax = 5;
/** @limit Images: wait of a push until a majority of the managers has the image */
const copyWaitMs = 30 * 60_000;
/** A manager's failure may be that of a moment. */
const faultWaitMs = 10_000;
/** Outside a terminal, a long upload prints a line after each such time. */
const progressLineMs = 10_000;

export interface PushRequest {
  /** "" for none. */
  readonly stack: string;
  readonly name: string;
  readonly tag: string;
  /** One for each platform. `config`: the digest of its config, if that is known. */
  readonly images: readonly (LocalImage & { readonly config: string | undefined })[];
  readonly isQuiet: boolean;
}

export class Push {
  readonly #request: PushRequest;
  readonly #docker: Pick<DockerCli, "save">;
  readonly #context: CommandContext;
  readonly #view: ProgressView;
  /** By the image's id. */
  readonly #saved = new Map<string, SavedImage>();
  readonly #sent = { blobs: 0, bytes: 0 };
  #shownAtMs: number;

  constructor(request: PushRequest, docker: Pick<DockerCli, "save">, context: CommandContext) {
    this.#request = request;
    this.#docker = docker;
    this.#context = context;
    this.#view = new ProgressView({ ...context.world.stderr, ...(request.isQuiet && { write: () => undefined }) });
    this.#shownAtMs = context.world.monotonic();
  }

  /** Resolves when a majority of the managers has the image. */
  async run(): Promise<StoredImage> {
    try {
      for (let tries = 1; ; tries++) {
        const image = await this.#try().catch((error: unknown) => {
          if (tries < triesMax && mayPassLater(error)) return undefined;
          throw error;
        });
        if (image) return image;
        await this.#closeSaved();
      }
    } finally {
      this.#view.erase();
      await this.#closeSaved();
    }
  }

  async #try(): Promise<StoredImage> {
    const { stack, name: Name, tag: Tag, images } = this.#request;
    const Configs: string[] = [];
    for (const image of images) Configs.push(await this.#sendMissing(image));
    const body = { Name, Tag, Configs };
    const { ID } = await this.#context.client.post<{ ID: string }>("/skep/v1/images/create", {
      query: { stack },
      body,
    });
    const image = await this.#untilCopied(ID, Configs);
    const { blobs, bytes } = this.#sent;
    this.#view.erase();
    const sent = blobs === 0 ? "the managers have it already" : `sent ${plural(blobs, "part")}, ${sizeText(bytes)}`;
    this.#view.note(`Image ${Name} (${sizeText(image.Size)}): ${sent}`);
    return image;
  }

  /** Resolves with the digest of the config. An export writes the whole image, so an unchanged image needs none. */
  async #sendMissing({ id, layers, config = id }: PushRequest["images"][number]): Promise<string> {
    const lacking = await this.#missing([config, ...layers]);
    if (lacking.length === 0) return config;
    this.#show("reading the image");
    const unwanted = new Set(layers.filter((digest) => !lacking.includes(digest)));
    const saved = await this.#docker.save(id, (archive) => SavedImage.read(archive, unwanted));
    this.#saved.set(id, saved);
    const missing = await this.#missing(saved.digests);
    const blobs = await Promise.all(missing.map(async (digest) => ({ digest, blob: await saved.blob(digest) })));
    const total = blobs.reduce((sum, { blob }) => sum + (blob?.length ?? 0), 0);
    let done = 0;
    for (const { digest, blob } of blobs) {
      if (blob === undefined) throw new LayerLost("the engine's archive or the leader lacks a layer of the image");
      const target = { client: this.#context.client, stack: this.#request.stack, digest };
      this.#sent.bytes += await uploadBlob(blob, target, (bytes) => this.#showUpload(done + bytes, total));
      this.#sent.blobs += 1;
      done += blob.length;
    }
    return saved.digests[0] ?? "";
  }

  async #missing(digests: readonly string[]): Promise<readonly string[]> {
    const { client, world } = this.#context;
    const call = { query: { stack: this.#request.stack }, body: { Digests: [...new Set(digests)] } };
    return (await retryDuringOutage(() => client.post<{ Digests: string[] }>("/skep/v1/images/missing", call), world))
      .Digests;
  }

  async #untilCopied(name: string, configs: readonly string[]): Promise<StoredImage> {
    const { client, world } = this.#context;
    const startMs = world.monotonic();
    let hopefulAtMs = startMs;
    for (;;) {
      const [image] = await retryDuringOutage(
        () => client.get<StoredImage[]>("/skep/v1/images", { query: { name } }),
        world,
      );
      if (image === undefined) throw new LayerLost(`the image ${name} was removed during its push`);
      const { Ready, Copies } = image;
      if (Ready && Copies.some(({ Complete }) => Complete)) return image;
      const nowMs = world.monotonic();
      if (Copies.filter(({ Error }) => Error === "").length > Copies.length / 2) hopefulAtMs = nowMs;
      if (nowMs - hopefulAtMs > faultWaitMs || nowMs - startMs > copyWaitMs)
        throw await this.#copyFailure(image, configs);
      const waiting = Copies.flatMap(({ Complete, Hostname }) => (Complete ? [] : Hostname));
      if (nowMs - startMs > 1_000) this.#show(`copying to the managers ${escapeControls(waiting.join(", "))}`);
      await world.sleep(Math.min(1_000, 30 + (nowMs - startMs) / 10));
    }
  }

  /** The error for incomplete copies. The only manager with the blobs may have died. Then the push begins again. */
  async #copyFailure({ Copies }: StoredImage, configs: readonly string[]): Promise<CliError> {
    const lines = Copies.flatMap(({ Complete, Hostname, Error }) =>
      Complete ? [] : `\n  ${escapeControls(`${Hostname}: ${Error || "it has not finished its copy"}`)}`,
    );
    const text = `the image ${this.#request.name} has not reached a majority of the managers:${lines.join("")}`;
    const missing = await this.#missing([...configs, ...this.#request.images.flatMap(({ layers }) => layers)]);
    return missing.length > 0 ? new LayerLost(text) : new CliError(text);
  }

  #showUpload(done: number, total: number): void {
    const { world } = this.#context;
    const { isTerminal } = world.stderr;
    if (!isTerminal && world.monotonic() - this.#shownAtMs < progressLineMs) return;
    this.#show(`sending ${sizeText(done)} of ${sizeText(total)}${isTerminal ? ` ${bar(done / total)}` : ""}`);
  }

  #show(step: string): void {
    this.#shownAtMs = this.#context.world.monotonic();
    this.#view.show([`Image ${this.#request.name}: ${step}`], [], []);
  }

  async #closeSaved(): Promise<void> {
    for (const saved of this.#saved.values()) await saved.close();
    this.#saved.clear();
  }
}

/** The leader has changed, or has lost a blob, since it was asked what it lacks. */
class LayerLost extends CliError {}

function mayPassLater(error: unknown): boolean {
  return error instanceof LayerLost || isTemporary(error) || (error instanceof DaemonError && error.status === 404);
}

function sizeText(bytes: number): string {
  return formatBytes(bytes, (value) => Math.round(value * 10) / 10);
}
