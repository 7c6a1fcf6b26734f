// Unpacks the archive of sent files. A deployer chooses its bytes, so nothing may land outside the new folder.

import { createWriteStream } from "node:fs";
import { chmod, lchown, mkdir, open, symlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { PassThrough, type Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import tar from "tar-stream";
import { formatBytes, truncate } from "../../../base/index.js";
import { sentBytesMax, sentEntriesMax, sentRootName } from "../../../model/index.js";
import type { Owner } from "../project-files.js";

/** `folder` is new, and only this process can reach it. Resolves when all files survive a power cut. */
export async function unpack(archive: AsyncIterable<Uint8Array>, folder: string, owner: Owner): Promise<void> {
  const kinds = new Map<string, tar.Headers["type"]>();
  let bytes = 0;
  const take = async (entry: tar.Headers, content: Readable): Promise<void> => {
    const name = entry.type === "directory" ? entry.name.replace(/\/$/, "") : entry.name;
    bytes += entry.size ?? 0;
    const fault = boundsFault(kinds.size + 1, bytes) ?? entryFault({ ...entry, name }, kinds);
    if (fault) throw new Error(`the entry ${JSON.stringify(truncate(name, 200))} ${fault}`);
    kinds.set(name, entry.type);
    await create(join(folder, name), entry, content, owner);
  };
  const extract = tar.extract();
  let taken = Promise.resolve();
  let failure: { readonly error: unknown } | undefined;
  let current: PassThrough | undefined;
  const takeAndGoOn = async (entry: tar.Headers, content: Readable, goOn: () => void): Promise<void> => {
    try {
      await take(entry, content);
      goOn();
    } catch (error) {
      failure ??= { error };
      extract.destroy(error as Error);
    }
  };
  extract.on("entry", (entry, stream, goOn) => {
    current = stream.on("error", () => {}).pipe(new PassThrough().on("error", () => {}));
    taken = takeAndGoOn(entry, current, goOn);
  });
  await pipeline(archive, extract).catch((error: unknown) => {
    failure ??= { error };
    current?.destroy(new Error("the archive broke off"));
  });
  await taken;
  if (failure) throw failure.error;
  if (kinds.size === 0) throw new Error("the archive is empty");
  for (const [name, kind] of kinds) if (kind !== "symlink") await flush(join(folder, name));
  await flush(folder);
}

export async function flush(path: string): Promise<void> {
  await using file = await open(path);
  await file.sync();
}

function boundsFault(entries: number, bytes: number): string | undefined {
  if (entries > sentEntriesMax) return `exceeds the limit of ${sentEntriesMax} entries`;
  return bytes <= sentBytesMax ? undefined : `exceeds the limit of ${formatBytes(sentBytesMax, Math.round)}`;
}

/** Each entry lies in a folder that an earlier entry has made. So no path leads through a link. */
function entryFault({ name, type, size }: tar.Headers, kinds: ReadonlyMap<string, unknown>): string | undefined {
  const isRoot = name === sentRootName;
  // The engine would follow a link in the place of the mounted path.
  if (type !== "file" && type !== "directory" && (isRoot || type !== "symlink")) return "is no file or folder";
  if (!Number.isSafeInteger(size) || (size ?? 0) < 0 || (type !== "file" && size !== 0)) return "has a wrong size";
  if (kinds.has(name)) return "comes twice";
  const isPlain = name.split("/").every((part) => !["", ".", ".."].includes(part));
  return isRoot || (isPlain && kinds.get(dirname(name)) === "directory") ? undefined : "lies in none of its folders";
}

async function create(path: string, entry: tar.Headers, content: Readable, { uid, gid }: Owner): Promise<void> {
  if (entry.type === "file") await pipeline(content, createWriteStream(path, { flags: "wx", mode: 0o600 }));
  else await (entry.type === "directory" ? mkdir(path) : symlink(entry.linkname ?? "", path));
  // A daemon without root cannot give files away.
  if (process.getuid?.() === 0) await lchown(path, uid, gid);
  // No file of a deployer runs with the rights of its owner.
  const mode = (entry.mode ?? 0) & 0o777;
  if (entry.type !== "symlink") await chmod(path, mode | (entry.type === "directory" ? 0o700 : 0o400));
}
