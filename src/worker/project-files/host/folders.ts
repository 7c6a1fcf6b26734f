// Remembers what this node has laid into each folder. The records outlive the node's membership, as the folders do.

import { lstat, open, opendir, readFile, realpath, rename } from "node:fs/promises";
import { join } from "node:path";
import { makeFolders } from "../../../base/host/index.js";
import { messageOf, SwarmError, tryParseJson } from "../../../base/index.js";
import type { LaidFiles } from "../../../gen/skep/v1/copies.js";
import { folderKey, sentRootName } from "../../../model/index.js";
import { Semaphore } from "../../tasks/semaphore.js";
import type { LaidFolders, LayRequest } from "../project-files.js";
import { type LaidEntries, type LaidEntry, lay } from "./lay.js";
import { folderContent, ignoring, stampOf } from "./tree.js";
import { flush } from "./unpack.js";

interface Ledger {
  /** Tells the folder from a later one at its path, such as a restored one. */
  readonly birth: string;
  readonly base: readonly (readonly [string, LaidEntry])[];
  readonly pending: readonly (readonly [string, LaidEntry])[];
}

export class HostLaidFolders implements LaidFolders {
  readonly #folder: string;
  /** Mounts may overlap. */
  readonly #turns = new Semaphore(() => 1);

  constructor(folder: string) {
    this.#folder = folder;
  }

  lay(request: LayRequest, signal: AbortSignal): Promise<readonly string[]> {
    const work = (): Promise<readonly string[]> =>
      this.#lay(request).catch((error: unknown) => {
        const reason = messageOf(error).replace(/\/proc\/self\/fd\/\d+\//g, "");
        throw new SwarmError("FailedPrecondition", `writing the project's files to ${request.path} failed: ${reason}`);
      });
    return this.#turns.run(0, work, signal);
  }

  async describe(path: string): Promise<LaidFiles | undefined> {
    const ledger = await this.#read(path);
    if (ledger === undefined) return undefined;
    const isUnchanged = await isAsLaid(path, sentRootName, new Map(ledger.base)).catch(() => false);
    return { isUnchanged };
  }

  async #lay({ source, path: given, owner, onlyIfEmpty }: LayRequest): Promise<readonly string[]> {
    const path = (await realpath(given).catch(ignoring("ENOENT"))) ?? given;
    const isEmpty = await isMissingOrEmpty(path);
    if (onlyIfEmpty && !isEmpty) return [];
    // Whoever empties the folder wants a new start.
    const ledger = isEmpty ? undefined : await this.#read(path);
    const save = async (base: LaidEntries, pending: LaidEntries): Promise<void> =>
      this.#write(path, { birth: await birthOf(path), base: [...base], pending: [...pending] });
    const [base, pending] = [new Map(ledger?.base), new Map(ledger?.pending)];
    const kept = await lay({ source, path, owner, base, pending, save });
    return kept.map((name) => given + name.slice(sentRootName.length));
  }

  /** Without a record, each file that differs counts as written by a task. */
  async #read(path: string): Promise<Ledger | undefined> {
    const text = await readFile(this.#fileOf(path), "utf8").catch(ignoring("ENOENT"));
    const ledger = tryParseJson(text ?? "") as Ledger | undefined;
    return ledger && ledger.birth === (await birthOf(path)) ? ledger : undefined;
  }

  async #write(path: string, ledger: Ledger): Promise<void> {
    const unfinished = join(this.#folder, "unfinished");
    await makeFolders(this.#folder, 0o700);
    await using file = await open(unfinished, "w", 0o600);
    await file.writeFile(JSON.stringify(ledger));
    await file.sync();
    await rename(unfinished, this.#fileOf(path));
    await flush(this.#folder);
  }

  #fileOf(path: string): string {
    return join(this.#folder, `${folderKey(path)}.json`);
  }
}

/** A file has none, because programs replace a file to change it. */
async function birthOf(path: string): Promise<string> {
  const stats = await lstat(path, { bigint: true }).catch(ignoring("ENOENT"));
  return stats?.isDirectory() ? String(stats.birthtimeNs || stats.ino) : "";
}

async function isMissingOrEmpty(path: string): Promise<boolean> {
  const folder = await opendir(path).catch((error: NodeJS.ErrnoException) => error.code);
  if (typeof folder !== "object") return folder === "ENOENT";
  // Leaving the loop closes the folder.
  for await (const _ of folder) return false;
  return true;
}

/** Whether the path holds nothing but laid files that nobody has written since. */
async function isAsLaid(path: string, name: string, base: LaidEntries): Promise<boolean> {
  const [laid, stats] = [base.get(name), await lstat(path, { bigint: true })];
  if (!stats.isDirectory()) return laid?.stamp === stampOf(stats);
  if (laid?.content !== folderContent) return false;
  for await (const { name: last } of await opendir(path))
    if (!(await isAsLaid(join(path, last), `${name}/${last}`, base))) return false;
  return true;
}
