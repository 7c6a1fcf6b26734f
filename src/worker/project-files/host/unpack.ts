// Unpacks the archive of sent files. A deployer chooses its bytes, so nothing may land outside the new directory.

import { chmod, lchown, lstat, mkdir, symlink, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { PassThrough, type Readable } from "node:stream";
import { finished, pipeline } from "node:stream/promises";
import tar from "tar-stream";
import { formatBytes, truncate } from "../../../base/index.js";
import { sentBytesMax, sentEntriesMax, sentRootName } from "../../../model/index.js";
import type { Owner } from "../ownership.js";
import { ignoring } from "./entries.js";
import { flush, flushAll } from "./flush.js";

type Archive = AsyncIterable<Uint8Array>;
type Visit = (path: string, entry: tar.Headers, content: Readable) => Promise<void>;

/** `directory` is new, and only this process can reach it. */
export function unpack(archive: Archive, directory: string, owner: Owner | undefined): Promise<void> {
  return writeEach(archive, directory, async (path, entry, content) => {
    if (entry.type === "file") await writeFile(path, content, { flag: "wx", mode: 0o600 });
    else await (entry.type === "directory" ? mkdir(path) : symlink(entry.linkname ?? "", path));
    // A daemon without root cannot give files away.
    if (owner && process.getuid?.() === 0) await lchown(path, owner.uid, owner.gid);
    if (entry.type !== "symlink") await chmod(path, modeOf(entry));
  });
}

/** Gives a copy of the archive its original modes. */
export function restoreModes(archive: Archive, directory: string): Promise<void> {
  return writeEach(archive, directory, async (path, entry, content) => {
    await finished(content.resume());
    if ((await lstat(path).catch(ignoring("ENOENT")))?.isSymbolicLink() === false) await chmod(path, modeOf(entry));
  });
}

/** Drops setuid and setgid, so that no file of a deployer runs with the rights of its owner. */
const modeOf = ({ mode = 0, type }: tar.Headers): number => (mode & 0o777) | (type === "directory" ? 0o700 : 0o400);

/** Validates and visits each entry. Resolves when the writes survive a power failure. */
async function writeEach(archive: Archive, directory: string, visit: Visit): Promise<void> {
  const kinds = new Map<string, tar.Headers["type"]>();
  let bytes = 0;
  const take = async (entry: tar.Headers, content: Readable): Promise<void> => {
    const name = entry.type === "directory" ? entry.name.replace(/\/$/, "") : entry.name;
    bytes += entry.size ?? 0;
    const fault = boundsFault(kinds.size + 1, bytes) ?? entryFault({ ...entry, name }, kinds);
    if (fault) throw new Error(`the entry ${JSON.stringify(truncate(name, 200))} ${fault}`);
    kinds.set(name, entry.type);
    await visit(join(directory, name), entry, content);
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
    current?.destroy(new Error("the archive is truncated"));
  });
  await taken;
  if (failure) throw failure.error;
  if (kinds.size === 0) throw new Error("the archive is empty");
  const paths = [...kinds].flatMap(([name, kind]) => (kind === "symlink" ? [] : join(directory, name)));
  await flushAll(directory, [...paths, directory], (path) => flush(path).catch(ignoring("ENOENT")));
}

function boundsFault(entries: number, bytes: number): string | undefined {
  if (entries > sentEntriesMax) return `exceeds the limit of ${sentEntriesMax} entries`;
  return bytes <= sentBytesMax ? undefined : `exceeds the limit of ${formatBytes(sentBytesMax, Math.round)}`;
}

/** Each entry is in a directory that an earlier entry has created, so no path goes through a symlink. */
function entryFault({ name, type, size }: tar.Headers, kinds: ReadonlyMap<string, unknown>): string | undefined {
  const isRoot = name === sentRootName;
  // The engine would follow a link in the place of the mounted path.
  if (type !== "file" && type !== "directory" && (isRoot || type !== "symlink")) return "is not a file or directory";
  if (!Number.isSafeInteger(size) || (size ?? 0) < 0 || (type !== "file" && size !== 0)) return "has an invalid size";
  if (kinds.has(name)) return "appears twice";
  const isPlain = name.split("/").every((part) => !["", ".", ".."].includes(part));
  return isRoot || (isPlain && kinds.get(dirname(name)) === "directory")
    ? undefined
    : "is outside the directories of the archive";
}
