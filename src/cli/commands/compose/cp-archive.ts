// Streams a local tree into a tar archive, and back. A container or a snapshot chooses the names in its archive, so nothing
// may land outside the destination.
import { randomUUID } from "node:crypto";
import { createReadStream, createWriteStream } from "node:fs";
import { chmod, link, lstat, lutimes, mkdir, readdir, readlink, rename, rm, symlink } from "node:fs/promises";
import { dirname, join, posix, resolve } from "node:path";
import { PassThrough, type Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import tar from "tar-stream";
import { drained } from "../../../base/index.ts";

/** A larger size does not fit a plain tar header. */
const plainBytesMax = 8 ** 11 - 1;
const chunkBytes = 256 * 1024;

/** `name`: that of the tree in the archive. Empty: the archive has only its content. */
export async function* packTree(source: string, name: string): AsyncGenerator<Uint8Array> {
  const pack = tar.pack();
  const output = pack.on("error", () => {}).pipe(new PassThrough());
  // A failure of the archive also reaches the entries that still wait in it.
  const addEmpty = (header: Parameters<tar.Pack["entry"]>[0]): void =>
    void pack.entry(header, "").on("error", () => {});
  const add = async (path: string, entry: string): Promise<void> => {
    const stats = await lstat(path);
    const { uid, gid, mtime, size } = stats;
    const header = { name: entry, mode: stats.mode & 0o7777, uid, gid, mtime };
    if (output.writableNeedDrain) await drained(output);
    if (output.destroyed) return;
    if (stats.isSymbolicLink()) addEmpty({ ...header, type: "symlink", linkname: await readlink(path) });
    else if (stats.isDirectory()) {
      if (entry !== "") addEmpty({ ...header, type: "directory" });
      for (const child of await readdir(path)) await add(`${path}/${child}`, posix.join(entry, child));
    } else if (!stats.isFile()) throw Object.assign(new Error(`${path} is not a regular file`), { path });
    else if (size === 0) addEmpty(header);
    else await addFile(pack, path, { ...header, size, ...(size > plainBytesMax && { pax: { size: String(size) } }) });
  };
  add(source, name).then(
    () => pack.finalize(),
    (error: Error) => output.destroy(error),
  );
  try {
    yield* output;
  } finally {
    pack.destroy();
  }
}

function addFile(
  pack: tar.Pack,
  path: string,
  header: Partial<tar.Header> & Pick<tar.Header, "name" | "size">,
): Promise<void> {
  const file = createReadStream(path, { end: header.size - 1, highWaterMark: chunkBytes });
  return new Promise<void>((done, fail) => {
    const entry = pack.entry(header, (error) => (error ? fail(error) : done())).on("error", fail);
    // An entry that ends short would fail the archive with an error that names no file.
    file.on("end", () =>
      file.bytesRead < header.size ? fail(Object.assign(new Error(`${path} has shrunk`), { path })) : entry.end(null),
    );
    file.on("error", fail).pipe(entry, { end: false });
  }).finally(() => file.destroy());
}

/** The archive's first entry becomes `root`. Devices and pipes go to `onSkip`. */
export function extractTree(archive: Readable, root: string, onSkip: (name: string) => void): Promise<void> {
  return extractWith(new TreeWriter(resolve(root), onSkip), archive);
}

/**
 * Fills the empty directory `root`. The archive has no entry for that directory, but all its names start with one name
 * for it. It fails if two names would be one file here, as on a file system that ignores case.
 */
export function extractContent(archive: Readable, root: string, onSkip: (name: string) => void): Promise<void> {
  return extractWith(new TreeWriter(resolve(root), onSkip, true), archive);
}

async function extractWith(tree: TreeWriter, archive: Readable): Promise<void> {
  const extract = tar.extract();
  let writing = Promise.resolve();
  let content: PassThrough | undefined;
  let failure: unknown;
  extract.on("entry", (header, stream, goOn) => {
    content = stream.on("error", () => {}).pipe(new PassThrough().on("error", () => {}));
    writing = tree
      .add(header, content)
      .then(() => goOn())
      .catch((error: Error) => {
        failure ??= error;
        extract.destroy(error);
      });
  });
  await pipeline(archive, extract).catch((error: unknown) => {
    failure ??= error;
    content?.destroy(new Error("the archive is truncated"));
  });
  await writing;
  if (failure) throw failure;
  await tree.finish();
}

export class TreeWriter {
  readonly #root: string;
  readonly #onSkip: (name: string) => void;
  /** Real directories, which no later entry can replace. Only those that are new have a header. */
  readonly #directories = new Map<string, tar.Header | undefined>();
  readonly #isContent: boolean;
  #top: string | undefined;

  constructor(root: string, onSkip: (name: string) => void, isContent = false) {
    this.#root = root;
    this.#onSkip = onSkip;
    this.#isContent = isContent;
    if (isContent) this.#directories.set(root, undefined);
  }

  async add(header: tar.Header, content: Readable): Promise<void> {
    const { name, type, size } = header;
    if (this.#isContent) this.#top ??= posix.dirname(posix.resolve("/", name));
    const path = this.#top === undefined ? this.#root : this.#pathOf(name);
    this.#top ??= posix.resolve("/", name);
    if (type !== "file" && size !== 0) throw new Error(`the archive's entry ${name} has an invalid size`);
    if (!["file", "directory", "symlink", "link"].includes(type ?? "")) return this.#onSkip(name);
    const existing = await lstat(path).catch(() => undefined);
    if (existing && this.#isContent) throw new Error(`two names in the archive are both ${name} on this machine`);
    const fits = type === "directory" ? existing?.isDirectory() : existing?.isFile() || existing?.isSymbolicLink();
    if (existing && !fits) throw new Error(`cannot overwrite ${path} with a ${type}`);
    if (type !== "directory") return this.#replace(path, header, content);
    if (!existing) await mkdir(path, 0o700);
    this.#directories.set(path, existing ? undefined : header);
  }

  /** A read-only directory gets its mode only after its content. */
  async finish(): Promise<void> {
    for (const [path, header] of [...this.#directories].reverse()) if (header) await setAttributes(path, header);
  }

  /** The rename never follows a link, and a broken copy leaves the old file intact. */
  async #replace(path: string, header: tar.Header, content: Readable): Promise<void> {
    const partial = join(dirname(path), `.skep-${randomUUID()}.part`);
    try {
      if (header.type === "file") {
        await pipeline(content, createWriteStream(partial, { flags: "wx", mode: 0o600 }));
        await setAttributes(partial, header);
      } else if (header.type === "symlink") await symlink(header.linkname ?? "", partial);
      else {
        const original = this.#pathOf(header.linkname ?? "");
        // On macOS, link() follows a symbolic link.
        await ((await lstat(original)).isSymbolicLink()
          ? symlink(await readlink(original), partial)
          : link(original, partial));
      }
      await rename(partial, path);
    } finally {
      await rm(partial, { force: true });
    }
  }

  #pathOf(name: string): string {
    const path = join(this.#root, posix.relative(this.#top ?? "/", posix.resolve("/", name)));
    if (!this.#directories.has(dirname(path)))
      throw new Error(`the archive's entry ${name} is outside its directories`);
    return path;
  }
}

/** Drops setuid and setgid, because the files belong to the user who copies them. */
async function setAttributes(path: string, { mode, mtime }: tar.Header): Promise<void> {
  await chmod(path, mode & 0o777);
  if (mtime) await lutimes(path, mtime, mtime);
}
