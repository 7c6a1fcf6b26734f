// Keeps the secrets and configs of tasks on a file system in memory. Only the daemon's user can enter the folder.

import {
  access,
  chmod,
  chown,
  constants,
  lstat,
  mkdir,
  readdir,
  rename,
  rm,
  statfs,
  writeFile,
} from "node:fs/promises";
import { join } from "node:path";
import { makeFolders } from "../../base/host/index.js";
import { messageOf, SwarmError } from "../../base/index.js";
import { payloadFolderPrefix } from "../../model/index.js";
import { execute } from "../network/host/programs.js";
import type { PayloadFolder, TaskFile } from "../payloads/folder.js";

/** In a container /run is usually on disk. */
const defaultLocations = ["/run", "/dev/shm"];
/** The numbers of tmpfs and ramfs in statfs(2). */
const memoryTypes: ReadonlySet<number> = new Set([0x01021994, 0x858458f6]);
const partialSuffix = ".part";

export interface TmpfsFolderOptions {
  /** Tells apart the daemons of one host. */
  readonly name: string;
  /** The value of `--secrets-dir`; undefined: the first usual place that is in memory. */
  readonly place: string | undefined;
}

export class TmpfsFolder implements PayloadFolder {
  readonly #options: TmpfsFolderOptions;
  #executable: Promise<void> | undefined;

  constructor(options: TmpfsFolderOptions) {
    this.#options = options;
  }

  /** A node without a usable folder still runs other tasks. `write` names the reason. */
  async tasks(): Promise<readonly string[]> {
    const root = await this.#root()
      .then(requirePrivate)
      .catch(() => undefined);
    if (root === undefined) return [];
    const names = await readdir(root);
    for (const name of names) if (name.endsWith(partialSuffix)) await removeFolder(join(root, name));
    return names.filter((name) => !name.endsWith(partialSuffix));
  }

  async write(taskId: string, files: readonly TaskFile[]): Promise<readonly string[]> {
    try {
      const root = await this.#root();
      await makeFolders(root, 0o700);
      const folder = join(await requirePrivate(root), taskId);
      await writeFolder(folder, files);
      const script = files.findIndex(({ mode }) => (mode & 0o111) !== 0);
      if (script >= 0) await (this.#executable ??= allowExecution(root, join(folder, String(script))));
      return files.map((_, at) => join(folder, String(at)));
    } catch (cause) {
      throw new SwarmError("FailedPrecondition", `secrets and configs cannot be written: ${messageOf(cause)}`, {
        cause,
      });
    }
  }

  async remove(taskId: string): Promise<void> {
    await removeFolder(join(await this.#root(), taskId));
  }

  #root(): Promise<string> {
    return memoryRoot(payloadFolderPrefix, this.#options);
  }
}

/** The path of one of this daemon's folders in memory. The folder may not exist yet. */
export async function memoryRoot(prefix: string, { name, place }: TmpfsFolderOptions): Promise<string> {
  const places = place === undefined ? defaultLocations : [place];
  for (const each of places) if (await isWritableMemory(each)) return join(each, `${prefix}${name}`);
  throw new Error(`no writable tmpfs at ${places.join(" or ")}: specify one with 'skep daemon --secrets-dir'`);
}

/** The same, but the folder exists, and only the daemon's user can enter it. */
export async function privateMemoryFolder(prefix: string, options: TmpfsFolderOptions): Promise<string> {
  const root = await memoryRoot(prefix, options);
  await makeFolders(root, 0o700);
  return requirePrivate(root);
}

export async function isWritableMemory(path: string): Promise<boolean> {
  try {
    await access(`${path}/`, constants.W_OK);
    return memoryTypes.has((await statfs(path)).type);
  } catch {
    return false;
  }
}

/** Refuses a folder that is not the daemon's own. Every user can make a folder or a link in /dev/shm. */
export async function requirePrivate(root: string): Promise<string> {
  const found = await lstat(root);
  if (found.isDirectory() && found.uid === process.geteuid?.() && (found.mode & 0o077) === 0) return root;
  throw new Error(`${root} is accessible to other users: remove it`);
}

/**
 * Lets a config be a script. Debian mounts /run with noexec, and newer engines pass this option on to the container.
 * Never rejects, because most tasks only read their files.
 */
async function allowExecution(root: string, script: string): Promise<void> {
  try {
    await access(script, constants.X_OK);
  } catch {
    const { code } = await execute({ command: ["mount", "--bind", root, root] });
    if (code === 0) await execute({ command: ["mount", "-o", "remount,bind,exec,nosuid,nodev", root] });
  }
}

async function writeFolder(folder: string, files: readonly TaskFile[]): Promise<void> {
  const beside = folder + partialSuffix;
  try {
    await mkdir(beside, { mode: 0o700 });
    for (const [at, { data, uid, gid, mode }] of files.entries()) {
      const path = join(beside, String(at));
      await writeFile(path, data);
      await chmod(path, mode);
      await chown(path, uid, gid);
    }
    await removeFolder(folder);
    await rename(beside, folder);
  } catch (error) {
    await removeFolder(beside);
    throw error;
  }
}

function removeFolder(path: string): Promise<void> {
  return rm(path, { recursive: true, force: true });
}
