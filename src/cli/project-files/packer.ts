// Turns the files of one path into an image, in the format that their size needs.

import { escapeControls, storedRepository } from "../../base/index.ts";
import type { StoredImage } from "../../docker/index.ts";
import { archiveBytesMax, sentPlatform, tarBlockBytes } from "../../model/index.ts";
import type { CommandContext } from "../command.ts";
import { ProgressView } from "../progress/render.ts";
import { type Archive, type Contents, pack } from "./archive.ts";
import { LocalFile, newScratch } from "./content.ts";
import { type Entries, fitsArchive, requireWithinLimits, TooLarge, totalBytesOf } from "./entries.ts";
import { indexedTagOf, packIndexed } from "./indexed.ts";
import { layoutOf } from "./layout.ts";
import { type Downloaded, downloadContents, withStoredContent } from "./previous.ts";

export interface PackerOptions {
  readonly stack: string;
  /** The image's name within the stack. */
  readonly name: string;
  /** The path, as the Compose file writes it. */
  readonly shown: string;
  readonly isQuiet: boolean;
}

/** The size up to which a changed directory is sent whole. */
const wholeBytesMax = 1024 * 1024;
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
    const files = [...entries.values()].flatMap(({ content }) => (content instanceof LocalFile ? content : []));
    if (files.length === 0) return;
    const total = files.reduce((sum, { size }) => sum + size, 0);
    // Files that would fit into an archive by their size stay in memory, as an archive's do.
    const keeps = total <= archiveBytesMax;
    const space = keeps ? Buffer.allocUnsafe(total) : newScratch();
    await this.#withProgress("reading", total, async (onRead) => {
      let at = 0;
      for (const file of files) {
        if (keeps) file.keepIn(space.subarray(at, (at += file.size)));
        for (const { length } of file.chunks(space)) await onRead(length);
      }
    });
  }

  /** The same in both formats, so that an unchanged path keeps its image. */
  tagOf(contents: Contents): string {
    return fitsArchive(contents.entries) ? pack(contents).tag : indexedTagOf(contents.entries);
  }

  /** `previous`: the image that the tasks have now. @throws TooLarge */
  async pack(contents: Contents, previous?: Downloaded): Promise<Archive> {
    const { entries } = contents;
    // There are two formats. An archive is one tar layer, and is always sent whole. An indexed image adds layers with
    // only the changes. A path that is too large for an archive must be indexed, and one of medium size is if possible.
    if (!fitsArchive(entries)) {
      requireWithinLimits(entries.size, totalBytesOf(entries));
      const indexed = await this.#packChanges(contents, indexedTagOf(entries), previous);
      if (indexed === undefined) throw new TooLarge("the names of its files are too long");
      return indexed;
    }
    const complete = await this.#withContentOf(contents, [...entries.keys()], previous);
    const isSmall = totalBytesOf(entries) + entries.size * tarBlockBytes <= wholeBytesMax;
    const archive = pack(complete, { compressesAhead: isSmall });
    if (isSmall || entries.size === 1) return archive;
    return (await this.#packChanges(complete, archive.tag, previous)) ?? archive;
  }

  /** Undefined: the managers have these files as an archive, or their index would be too large. */
  async #packChanges(contents: Contents, tag: string, previous?: Downloaded): Promise<Archive | undefined> {
    const versions = await this.#storedVersions();
    // Another service may have these very files, and other layers would replace its tasks.
    const same = versions.find(({ Tags }) => Tags.includes(tag));
    if (same && !isIndexed(same)) return undefined;
    // After `compose down` no task has the files, but the managers still do.
    const closest = same ?? (previous?.base ? undefined : versions.find(isIndexed));
    const stored = closest && (await downloadContents({ name: closest.ID, stack: this.#options.stack }, this.#context));
    const layout = layoutOf(contents, (stored ?? previous)?.base);
    if (layout === undefined) return undefined;
    const changed = layout.packs.flatMap(({ names }) => names);
    const complete = await this.#withContentOf(contents, changed, previous);
    const total = layout.packs.reduce((sum, { bytes }) => sum + bytes, 0);
    return { ...(await this.#withProgress("packing", total, (onRead) => packIndexed(complete, layout, onRead))), tag };
  }

  async #withContentOf(contents: Contents, names: readonly string[], previous?: Downloaded): Promise<Contents> {
    return { ...contents, entries: await withStoredContent(contents.entries, names, previous, this.#context) };
  }

  /** The newest first. */
  async #storedVersions(): Promise<readonly StoredImage[]> {
    const prefix = `${storedRepository(this.#options.stack, this.#options.name)}@`;
    return (await this.#context.client.get<StoredImage[]>("/skep/v1/images"))
      .filter(({ ID, Ready }) => Ready && ID.startsWith(prefix))
      .sort((a, b) => Date.parse(b.CreatedAt) - Date.parse(a.CreatedAt));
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

const isIndexed = ({ Platforms }: StoredImage): boolean =>
  Platforms[0]?.Architecture === sentPlatform(true, true).architecture;
