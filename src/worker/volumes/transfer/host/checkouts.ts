// Reads and writes the mounted paths of a project with tar, in its sandbox.

import { chmod, lchown, lstat, mkdir, opendir, readdir, realpath, rename, rm, rmdir } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { SwarmError } from "../../../../base/index.js";
import { copyName, isWithin, parseCopyName } from "../../../../model/index.js";
import { pathBytesMax, pathEntriesMax } from "../../../backups/checkouts.js";
import type { Bytes, CheckoutFiles, PathSurvey, Step } from "../files.js";
import { exitError, requirePrograms, run, runOnPipe, start } from "./programs.js";
import { changedCode, preserveFlags } from "./tar.js";

const literalNames = ["--anchored", "--no-wildcards", "--no-unquote"];

export const hostCheckouts: CheckoutFiles = { survey, pack, unpack };

async function survey(path: string, apart: readonly string[], signal: AbortSignal): Promise<PathSurvey> {
  if (process.geteuid?.() !== 0) throw new SwarmError("FailedPrecondition", "its daemon must run as root to read it");
  await requirePrograms();
  const realPath = await realpath(path).catch(absent);
  if (realPath === undefined) return { content: "none", realPath: path, skipped: [] };
  const root = await lstat(realPath);
  const skipped: string[] = [];
  const found = (content: PathSurvey["content"]) => ({ content, realPath, skipped });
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
      if (homed.has(join(path, name)) || parseCopyName(entry.name) || (stats?.isDirectory() && stats.dev !== root.dev))
        skipped.push(name);
      else if (stats?.isDirectory()) directories.push(name);
      else {
        files += 1;
        bytes += stats?.size ?? 0;
      }
      if (bytes > pathBytesMax || files + directories.length > pathEntriesMax) return found("too much");
    }
  }
  return found(files > 0 ? "files" : "none");
}

async function* pack(path: string, { realPath, skipped }: PathSurvey, signal: AbortSignal): Bytes {
  const isFile = (await lstat(realPath)).isFile();
  const rename = `--transform=s|^${isFile ? ".*" : "\\."}|${path.slice(1).replace(/[|&\\;]/g, "\\$&")}|S`;
  const flags = [
    "--format=posix",
    "--pax-option=delete=atime,delete=ctime",
    "--sort=name",
    "--warning=no-file-ignored",
  ];
  const names = [
    ...literalNames,
    ...skipped.map((name) => `--exclude=./${name}`),
    isFile ? `./${basename(realPath)}` : ".",
  ];
  const ended = new AbortController();
  const { input, output, exit } = start(["tar", "-c", "-f", "-", ...flags, ...preserveFlags, rename, ...names], {
    folders: { volume: isFile ? dirname(realPath) : realPath },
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

async function unpack(path: string, archives: Bytes, { order, signal }: Step): Promise<boolean> {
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
      { folders: { copy: staging }, signal },
      () => archives,
    );
    // tar also fails if the archives lack the path.
    if (exit.code > 0 && (await readdir(staging)).length === 0) return false;
    if (exit.code !== 0) throw exitError("tar", exit);
    await run(["sync", "-f", staging], { signal });
    await moveMissing(join(staging, path), target);
    return true;
  } finally {
    await rm(staging, { recursive: true, force: true });
  }
}

/** An existing directory keeps its inode, because a task may mount it already. */
async function moveMissing(from: string, to: string): Promise<void> {
  const saved = await lstat(from);
  const present = await lstat(to).catch(absent);
  if (present === undefined) return rename(from, to);
  if (!present.isDirectory()) return;
  // The engine creates a directory in place of a missing file.
  if (!saved.isDirectory()) return rmdir(to).then(() => rename(from, to));
  for (const name of await readdir(from)) await moveMissing(join(from, name), join(to, name));
  await lchown(to, saved.uid, saved.gid);
  await chmod(to, saved.mode & 0o7777);
}

function absent(error: unknown): undefined {
  const { code } = error as NodeJS.ErrnoException;
  if (code !== "ENOENT" && code !== "ENOTDIR") throw error;
  return undefined;
}
