// Resolves a conflict in favour of the project, and keeps the replaced file on the node until it expires.

import { constants } from "node:fs";
import { mkdir, open, readdir, rename, rm, symlink, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { Log } from "../../../base/index.ts";
import { copyName, isWithin, replacedKeptDays, sentRootName } from "../../../model/index.ts";
import { directoryContent, type Entries, type Entry, ignoring, isFileContent } from "./entries.ts";
import type { Tree } from "./tree.ts";

interface Replacement {
  readonly tree: Tree;
  readonly path: string;
  /** Relative to the path, which is ".". */
  readonly names: readonly string[];
  readonly wanted: Entries;
}

export class ReplacedFiles {
  readonly #directory: string;
  readonly #log: Log;

  constructor(directory: string, log: Log) {
    this.#directory = directory;
    this.#log = log;
  }

  /**
   * Saves a copy of each named entry that is in conflict. It then enters the entry into `base`, the record of what the
   * last sync wrote, so that the sync takes it for unmodified and replaces it.
   */
  async makeWay({ tree, path, names, wanted }: Replacement, base: Map<string, Entry>): Promise<void> {
    const roots = names.map((name) => join(sentRootName, name));
    const time = new Date().toISOString().replace(/[-:]|\.\d+/g, "");
    for (const [name, { content }] of roots.length > 0 ? wanted : []) {
      const known = base.get(name)?.content;
      // A file that the project has not changed since the last sync is no conflict.
      if (known === content || !roots.some((root) => isWithin(name, root))) continue;
      const found = await tree.find(name);
      const at = await tree.locate(name);
      if (!found || !at || found.content === content) continue;
      const shown = path + name.slice(sentRootName.length);
      if (found.content === directoryContent) {
        // A directory may hold any amount of data. So it must be named itself, and stays until a user deletes it.
        if (!roots.includes(name)) continue;
        await rename(at, copyName(at, "aside", time));
        this.#log.info("changed project file replaced", { path: shown, kept: copyName(shown, "aside", time) });
      } else if (found.content !== known) {
        const kept = join(this.#directory, time, shown);
        await keep(at, found, kept);
        base.set(name, { content: found.content, mode: found.mode });
        this.#log.info("changed project file replaced", { path: shown, kept });
      }
    }
    await this.prune();
  }

  /** Deletes the files that were kept at and below a path. */
  async erase(path: string): Promise<void> {
    for (const time of (await readdir(this.#directory).catch(ignoring("ENOENT"))) ?? [])
      await rm(join(this.#directory, time, path), { recursive: true, force: true });
  }

  async prune(): Promise<void> {
    const oldest = new Date(Date.now() - replacedKeptDays * 86_400_000).toISOString().replace(/[-:]/g, "");
    for (const name of (await readdir(this.#directory).catch(ignoring("ENOENT"))) ?? [])
      if (name < oldest) await rm(join(this.#directory, name), { recursive: true, force: true });
  }
}

/** A task may swap the file for a symlink at any moment. */
async function keep(from: string, { content }: Entry, to: string): Promise<void> {
  await mkdir(dirname(to), { recursive: true, mode: 0o700 });
  await rm(to, { force: true });
  if (content.startsWith("link:")) return symlink(content.slice("link:".length), to);
  if (!isFileContent(content)) return;
  await using file = await open(from, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  await writeFile(to, file.createReadStream({ autoClose: false }), { mode: 0o600, flush: true });
}
