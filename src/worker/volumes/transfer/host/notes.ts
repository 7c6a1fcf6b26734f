// The folders with the listings of transfers. They are in the daemon's data folder, or in memory when that disk is
// full, because a move or a backup is the way out of a full disk.

import { createHash } from "node:crypto";
import { cp, open, readdir, readFile, rm, stat } from "node:fs/promises";
import { join, resolve } from "node:path";
import { makeFolders } from "../../../../base/host/index.js";
import { isNoSpace } from "../../../../base/index.js";
import type { TransferKey } from "../files.js";

/** The folder of the notes that outlive their transfer. */
const lastingName = "saved";

export class Notes {
  readonly #folder: string;
  readonly #memoryFolder: () => Promise<string>;

  /** Both folders are made when they are needed. */
  constructor(folder: string, memoryFolder: () => Promise<string>) {
    this.#folder = resolve(folder);
    this.#memoryFolder = memoryFolder;
  }

  /** The transfer's folder on the disk, which may not exist. */
  durablePath(key: TransferKey): string {
    return join(this.#folder, nameOf(key));
  }

  /** The folder on the disk for what a node keeps between two backups. It may not exist. */
  get lastingPath(): string {
    return join(this.#folder, lastingName);
  }

  /** Runs `work` with the transfer's folder. If the disk is full, it runs once more with a folder in memory. */
  async use<T>(key: TransferKey, work: (notes: string) => Promise<T>): Promise<T> {
    const onDisk = this.durablePath(key);
    const inMemory = await this.#memoryPath(key);
    if (inMemory !== undefined && (await stat(inMemory).catch(absent))) return work(inMemory);
    try {
      return await work(await made(onDisk));
    } catch (error) {
      if (inMemory === undefined || !isNoSpace(error)) throw error;
    }
    await cp(onDisk, await made(inMemory), { recursive: true }).catch(absent);
    return work(inMemory);
  }

  async remove(key: TransferKey): Promise<void> {
    for (const path of [this.durablePath(key), await this.#memoryPath(key)]) {
      if (path !== undefined) await rm(path, { recursive: true, force: true });
    }
  }

  async removeAllBut(isKept: (moveId: string) => boolean): Promise<void> {
    for (const folder of [this.#folder, await this.#memoryFolder().catch(() => undefined)]) {
      if (folder === undefined) continue;
      for (const name of (await readdir(folder).catch(absent)) ?? []) {
        if (name === lastingName || isKept(name.slice(0, name.indexOf("-")))) continue;
        await rm(join(folder, name), { recursive: true });
      }
    }
  }

  /** Undefined: the host has no usable file system in memory. */
  #memoryPath(key: TransferKey): Promise<string | undefined> {
    return this.#memoryFolder().then(
      (folder) => join(folder, nameOf(key)),
      () => undefined,
    );
  }
}

function nameOf({ moveId, volume }: TransferKey): string {
  return `${moveId}-${shortNameOf(volume)}`;
}

export function shortNameOf(volume: string): string {
  return createHash("sha256").update(volume).digest("hex").slice(0, 16);
}

export async function made(folder: string): Promise<string> {
  await makeFolders(folder, 0o700);
  return folder;
}

export function absent(error: unknown): undefined {
  if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  return undefined;
}

/** Undefined also for a note that a crash cut short. */
export async function readNote<Note>(path: string): Promise<Note | undefined> {
  const text = await readFile(path, "utf8").catch(absent);
  return text?.endsWith("\n") ? (JSON.parse(text) as Note) : undefined;
}

export async function writeNote<Note>(path: string, note: Note): Promise<void> {
  const file = await open(path, "w", 0o600);
  try {
    await file.writeFile(`${JSON.stringify(note)}\n`);
    await file.sync();
  } finally {
    await file.close();
  }
}

export async function flush(path: string): Promise<void> {
  const folder = await open(path, "r");
  try {
    await folder.sync();
  } finally {
    await folder.close();
  }
}
