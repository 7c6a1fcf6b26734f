// The files with this node's WireGuard key and with what it knows of its peers. So a boot needs no manager.

import { mkdir, readFile, rename, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { type Log, messageOf, ProblemLog } from "../../../base/index.ts";
import type { SavedPairs } from "../tunnel/pair.ts";
import type { PairFile } from "../tunnel/paths.ts";

const writeTexts = {
  // @log After a reboot, this node could fall back to unencrypted traffic. Free some space. Skep retries automatically.
  failureMessage: "cannot save the tunnel's state",
  recoveryMessage: "the tunnel's state is saved again",
};

/** Two files, so that the key is written only once. */
export class TunnelFiles implements PairFile {
  readonly #directory: string;
  readonly #log: Log;
  readonly #writeLogs = new Map<string, ProblemLog>();
  readonly #saved = new Map<string, string>();
  #key: string | undefined;
  #last: Promise<void> = Promise.resolve();

  constructor(directory: string, log: Log) {
    this.#log = log;
    this.#directory = directory;
  }

  /** "": there is none. */
  loadKey(): Promise<string> {
    this.#saved.clear();
    return this.#read("private.key", (text) => text, "");
  }

  saveKey(key: string): Promise<void> {
    this.#key = key;
    return this.#write("private.key", key);
  }

  load(): Promise<SavedPairs> {
    const parse = (text: string): SavedPairs => {
      const all = Object.entries(JSON.parse(text) as SavedPairs);
      return Object.fromEntries(all.filter(([, { worked }]) => Array.isArray(worked)));
    };
    return this.#read("peers.json", parse, {});
  }

  async save(pairs: SavedPairs): Promise<void> {
    // Retries a failed write of the key. Otherwise this does nothing.
    if (this.#key !== undefined) void this.saveKey(this.#key);
    await this.#write("peers.json", JSON.stringify(pairs));
  }

  async #read<T>(name: string, parse: (text: string) => T, empty: T): Promise<T> {
    const path = `${this.#directory}/${name}`;
    try {
      return parse(await readFile(path, "utf8"));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return empty;
      // @log The node sets up its paths as if it were new. Check the disk, and the paths in `node inspect --pretty`.
      this.#log.warn("cannot read the tunnel's state", { path, error: messageOf(error) });
      return empty;
    }
  }

  /** Never rejects, because a bad disk must not hold up the network. The next call retries a failed write. */
  #write(name: string, text: string): Promise<void> {
    if (text === this.#saved.get(name)) return this.#last;
    this.#saved.set(name, text);
    const path = `${this.#directory}/${name}`;
    const writeLog = this.#writeLogs.getOrInsertComputed(name, () => new ProblemLog(writeTexts, this.#log));
    this.#last = this.#last
      .then(async () => {
        if (text !== this.#saved.get(name)) return;
        await mkdir(dirname(path), { recursive: true, mode: 0o700 });
        await writeFile(`${path}.new`, text, { mode: 0o600, flush: true });
        await rename(`${path}.new`, path);
        writeLog.recovered({ path });
      })
      .catch((error: unknown) => {
        writeLog.failed({ path, error: messageOf(error) });
        if (text === this.#saved.get(name)) this.#saved.delete(name);
      });
    return this.#last;
  }
}
