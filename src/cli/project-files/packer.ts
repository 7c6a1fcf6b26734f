// Turns the files of one path into an image, in the format that their size needs.

import { escapeControls, storedRepository } from "../../base/index.js";
import type { StoredImage } from "../../docker/index.js";
import { sentPlatform } from "../../model/index.js";
import type { CommandContext } from "../command.js";
import { ProgressView } from "../progress/render.js";
import { type Archive, type Contents, pack } from "./archive.js";
import { LocalFile } from "./content.js";
import { type Entries, fitsArchive, requireWithinLimits, totalBytesOf } from "./entries.js";
import { indexedTagOf, packIndexed } from "./indexed.js";
import { layoutOf } from "./layout.js";
import { type Downloaded, downloadContents, withStoredContent } from "./previous.js";

export interface PackerOptions {
  readonly stack: string;
  /** The image's name within the stack. */
  readonly name: string;
  /** The path, as the Compose file writes it. */
  readonly shown: string;
  readonly isQuiet: boolean;
  /** Rejects if the path may not be sent as an indexed image. */
  readonly requireIndexed: () => Promise<void>;
}

/** Reading blocks the process, which must go on renewing the stack's lock. */
const turnMs = 200;
const progressMs = { terminal: 1_000, log: 10_000 };

export class Packer {
  readonly #options: PackerOptions;
  readonly #context: CommandContext;

  constructor(options: PackerOptions, context: CommandContext) {
    this.#options = options;
    this.#context = context;
  }

  /** Hashes the files of a large path. Call it before anything compares them. */
  async scan(entries: Entries): Promise<void> {
    await this.#withProgress("reading", totalBytesOf(entries), async (onRead) => {
      for (const { content } of entries.values())
        if (content instanceof LocalFile) for (const { length } of content.chunks()) await onRead(length);
    });
  }

  async tagOf(contents: Contents): Promise<string> {
    return fitsArchive(contents.entries) ? (await pack(contents)).tag : indexedTagOf(contents.entries);
  }

  /** `previous`: the image that the tasks have now. @throws TooLarge */
  async pack(contents: Contents, previous?: Downloaded): Promise<Archive> {
    const { entries } = contents;
    const withContentOf = async (names: readonly string[]): Promise<Contents> => ({
      ...contents,
      entries: await withStoredContent(entries, names, previous, this.#context),
    });
    if (fitsArchive(entries)) return pack(await withContentOf([...entries.keys()]));
    requireWithinLimits(entries.size, totalBytesOf(entries));
    await this.#options.requireIndexed();
    const layout = layoutOf(contents, previous?.base ?? (await this.#newestStored())?.base);
    const complete = await withContentOf(layout.packs.flatMap(({ names }) => names));
    const total = layout.packs.reduce((sum, { bytes }) => sum + bytes, 0);
    return this.#withProgress("packing", total, (onRead) => packIndexed(complete, layout, onRead));
  }

  /** After `compose down` no task has the files, but the managers still do. */
  async #newestStored(): Promise<Downloaded | undefined> {
    const { stack, name } = this.#options;
    const isVersion = ({ ID, Ready, Platforms }: StoredImage): boolean =>
      Ready &&
      ID.startsWith(`${storedRepository(stack, name)}@`) &&
      Platforms[0]?.Architecture === sentPlatform(true, true).architecture;
    const images = await this.#context.client.get<StoredImage[]>("/skep/v1/images");
    const [newest] = images.filter(isVersion).sort((a, b) => Date.parse(b.CreatedAt) - Date.parse(a.CreatedAt));
    return newest && downloadContents({ name: newest.ID, stack }, this.#context);
  }

  async #withProgress<T>(step: string, total: number, work: (onRead: (bytes: number) => Promise<void>) => Promise<T>) {
    const { io } = this.#context;
    const { shown, isQuiet } = this.#options;
    const view = new ProgressView(io.stderr);
    let done = 0;
    let turnAtMs = io.monotonic();
    let shownAtMs = turnAtMs;
    const onRead = async (bytes: number): Promise<void> => {
      done += bytes;
      if (io.monotonic() - turnAtMs < turnMs) return;
      await io.sleep(0);
      turnAtMs = io.monotonic();
      if (isQuiet || turnAtMs - shownAtMs < progressMs[io.stderr.isTerminal ? "terminal" : "log"]) return;
      shownAtMs = turnAtMs;
      view.show(
        [`Files ${escapeControls(shown)}: ${step}, ${Math.min(100, Math.floor((100 * done) / total))} %`],
        [],
        [],
      );
    };
    return work(onRead).finally(() => view.erase());
  }
}
