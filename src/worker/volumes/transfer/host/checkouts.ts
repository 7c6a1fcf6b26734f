// Reads and writes the mounted paths of a project with tar, in its sandbox.

import { chmod, lchown, lstat, mkdir, opendir, readdir, realpath, rename, rm, rmdir } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { SwarmError } from "../../../../base/index.ts";
import { copyName, isWithin, parseCopyName, withPlainSlashes } from "../../../../model/index.ts";
import { pathBytesMax, pathEntriesMax } from "../../../backups/checkouts.ts";
import type { Bytes, CheckoutFiles, ForeignDirectory, PathSurvey, Step } from "../files.ts";
import { inside } from "./jail.ts";
import { exitError, requirePrograms, run, runOnPipe, start } from "./programs.ts";
import { changedCode, preserveFlags } from "./tar.ts";

const literalNames = ["--anchored", "--no-wildcards", "--no-unquote"];

export const hostCheckouts: CheckoutFiles = { survey, pack, roots, unpack };

/**
 * Tells whether a path has files to back up, and which entries its archive must skip: the directories in `apart`, which
 * have backups of their own, Skep's own copies, and mount points of other file systems (`foreign`).
 */
async function survey(path: string, apart: readonly string[], signal: AbortSignal): Promise<PathSurvey> {
  if (process.geteuid?.() !== 0) throw new SwarmError("FailedPrecondition", "its daemon must run as root to read it");
  await requirePrograms();
  const realPath = await realpath(path).catch(absent);
  if (realPath === undefined) return { content: "none", realPath: path, skipped: [], foreign: [] };
  const root = await lstat(realPath);
  const skipped: string[] = [];
  const foreign: ForeignDirectory[] = [];
  const found = (content: PathSurvey["content"]) => ({ content, realPath, skipped, foreign });
  if (!root.isDirectory()) return found(!root.isFile() ? "none" : root.size > pathBytesMax ? "too much" : "files");
  const homed = new Set(apart.filter((each) => isWithin(each, path)));
  const directories = [""];
  let files = 0;
  let bytes = 0;
  for (const directory of directories) {
    signal.throwIfAborted();
    for await (const entry of (await opendir(join(realPath, directory)).catch(absent)) ?? []) {
      const name = join(directory, entry.name);
      const stats = await lstat(join(realPath, name)).catch(absent);
      if (homed.has(join(path, name)) || parseCopyName(entry.name)) skipped.push(name);
      else if (stats?.isDirectory() && stats.dev !== root.dev) {
        skipped.push(name);
        foreign.push({ name, ...(await lookInto(join(realPath, name))) });
      } else if (stats?.isDirectory()) directories.push(name);
      else {
        files += 1;
        bytes += stats?.size ?? 0;
      }
      if (bytes > pathBytesMax || files + directories.length > pathEntriesMax) return found("too much");
    }
  }
  return found(files > 0 ? "files" : "none");
}

async function lookInto(mountPoint: string): Promise<Omit<ForeignDirectory, "name">> {
  try {
    for await (const { name } of await opendir(mountPoint)) if (name !== "lost+found") return { isEmpty: false };
    return { isEmpty: true };
  } catch {
    return { isEmpty: false, isUnreadable: true };
  }
}

async function* pack(path: string, { realPath, skipped, foreign }: PathSurvey, signal: AbortSignal): Bytes {
  const isFile = (await lstat(realPath)).isFile();
  // Names the members after the mounted path: `./a` in /srv/shop becomes `srv/shop/a`.
  const rename = `--transform=s|^${isFile ? ".*" : "\\."}|${path.slice(1).replace(/[|&\\;]/g, "\\$&")}|S`;
  const flags = [
    "--format=posix",
    "--pax-option=delete=atime,delete=ctime",
    "--sort=name",
    "--one-file-system",
    "--warning=no-xdev",
    "--warning=no-file-ignored",
  ];
  // tar opens a mount point although it does not enter it, and fails if it cannot.
  const mountPoints = foreign.flatMap(({ name, isUnreadable }) => (isUnreadable ? [] : name));
  const names = [
    ...literalNames,
    ...skipped.filter((name) => !mountPoints.includes(name)).map((name) => `--exclude=./${name}`),
    isFile ? `./${basename(realPath)}` : ".",
  ];
  const ended = new AbortController();
  const { input, output, exit } = start(["tar", "-c", "-f", "-", ...flags, ...preserveFlags, rename, ...names], {
    directories: { volume: isFile ? dirname(realPath) : realPath },
    signal: AbortSignal.any([signal, ended.signal]),
  });
  input.end();
  try {
    yield* output;
    const result = await exit;
    if (result.code !== 0 && result.code !== changedCode) throw exitError("tar", result);
  } finally {
    ended.abort();
  }
}

/** Lists the outermost paths that the archives hold. */
async function roots(archives: Bytes, signal: AbortSignal): Promise<readonly string[]> {
  const found: string[] = [];
  const read = async (listing: Bytes): Promise<void> => {
    for await (const line of createInterface({ input: Readable.from(listing) })) {
      const path = withPlainSlashes(`/${unescapeName(line)}`);
      if (!found.some((root) => isWithin(path, root))) found.push(path);
    }
  };
  let reading: Promise<void> | undefined;
  const exit = await runOnPipe(
    ["tar", "-t", "-f", "-", "--ignore-zeros", "--quoting-style=escape"],
    { directories: {}, signal },
    (listing) => {
      reading = read(listing);
      return archives;
    },
  );
  await reading;
  if (exit.code !== 0) throw exitError("tar", exit);
  return found;
}

/** tar lists each byte outside ASCII in octal. A control character stays escaped, since no mounted path has one. */
function unescapeName(line: string): string {
  const byteOf = (_: string, code: string) => (code === "\\" ? code : String.fromCharCode(Number.parseInt(code, 8)));
  return Buffer.from(line.replace(/\\([23][0-7]{2}|\\)/g, byteOf), "latin1").toString();
}

/**
 * Adds the archives' files below `path`, and replaces none. It adds nothing to the directories in `spared`, and returns
 * those of them for which the archives have files. Undefined: the archives lack the path.
 */
async function unpack(path: string, spared: readonly string[], archives: Bytes, step: Step) {
  const { order, signal } = step;
  const target = (await realpath(path).catch(absent)) ?? path;
  const staging = copyName(target, "staging", order.moveId);
  await mkdir(dirname(target), { recursive: true });
  await mkdir(staging, { mode: 0o700 });
  try {
    const keeps = [
      ...preserveFlags,
      "--same-owner",
      "--same-permissions",
      "--delay-directory-restore",
      "--warning=no-timestamp",
    ];
    const exit = await runOnPipe(
      ["tar", "-x", "-f", "-", "--ignore-zeros", ...keeps, ...literalNames, "--", path.slice(1)],
      { directories: { copy: staging }, signal },
      () => archives,
    );
    // tar also fails if the archives lack the path.
    if (exit.code > 0 && (await readdir(staging)).length === 0) return undefined;
    if (exit.code !== 0) throw exitError("tar", exit);
    await run(["sync", "-f", staging], { signal });
    const kept: string[] = [];
    const root = await realpath(staging);
    for (const each of spared) {
      const from = join(root, each);
      // A saved symlink on the way could lead out of the staging copy.
      if ((await realpath(from).catch(() => undefined)) !== from) continue;
      if ((await readdir(from).catch(absent))?.length !== 0) kept.push(each);
      await rm(from, { recursive: true });
    }
    await moveMissing(join(staging, path), target, step);
    return kept;
  } finally {
    await rm(staging, { recursive: true, force: true });
  }
}

/** An existing directory keeps its inode, because a task may mount it already. */
async function moveMissing(from: string, to: string, step: Step): Promise<void> {
  const saved = await lstat(from);
  const present = await lstat(to).catch(absent);
  if (present === undefined) return move(from, to, step);
  if (!present.isDirectory()) return;
  // The engine creates a directory in place of a missing file.
  if (!saved.isDirectory()) return rmdir(to).then(() => move(from, to, step));
  for (const name of await readdir(from)) await moveMissing(join(from, name), join(to, name), step);
  // A mount point may refuse any change.
  if (present.uid === saved.uid && present.gid === saved.gid && present.mode === saved.mode) return;
  await lchown(to, saved.uid, saved.gid);
  await chmod(to, saved.mode & 0o7777);
}

/** The entry appears whole or not at all, also below a mount point, where it must be copied. */
async function move(from: string, to: string, { order, signal }: Step): Promise<void> {
  try {
    return await rename(from, to);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EXDEV") throw error;
  }
  const copy = copyName(join(dirname(to), "restore"), "staging", order.moveId);
  const directories = { volume: dirname(from), copy: dirname(to) };
  try {
    await run(["cp", "-aT", `./${basename(from)}`, join(inside.copy, basename(copy))], { directories, signal });
    await run(["sync", "-f", dirname(to)], { signal });
    await rename(copy, to);
  } finally {
    await rm(copy, { recursive: true, force: true });
  }
}

function absent(error: unknown): undefined {
  const { code } = error as NodeJS.ErrnoException;
  if (code !== "ENOENT" && code !== "ENOTDIR") throw error;
  return undefined;
}
