// Asks Git which files belong to the project. Any other file may be this machine's own data.

import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from "node:fs";
import { hostname } from "node:os";
import { basename, dirname, join, relative } from "node:path";
import type { Io } from "../io.ts";
import { tryStat } from "./entries.ts";
import { isLfsPointer, lfsPointerBytesMax } from "./placeholders.ts";
import { wasModeSet } from "./times.ts";

/** What Git knows about one path. Names are relative to that path, and "" is the path itself. */
export interface GitPath {
  readonly tracked: ReadonlySet<string>;
  /** The submodules that are not checked out. "" also stands for one that contains the path. */
  readonly emptySubmodules: readonly string[];
  /** Differs for each clone, even at the same path. */
  readonly checkoutId: string;
  /** The umask under which Git wrote the checkout. */
  readonly umask: number;
  /** Whether a user has set this entry's mode, as opposed to a command that has touched the whole checkout. */
  wasModeSet(name: string): boolean;
  /** Whether the clone lacks older commits. */
  readonly isShallow: boolean;
  ignored(names: readonly string[]): Promise<ReadonlySet<string>>;
  /** The files that any commit of the clone has had. */
  everTracked(): Promise<ReadonlySet<string>>;
  /** The files that Git LFS manages, and whose content it has not fetched. */
  lfsPointers(): Promise<readonly string[]>;
}

interface Index {
  readonly files: readonly string[];
  readonly submodules: readonly string[];
}

/** The timeout for each Git command that a deploy runs to list the project's files. */
const gitMaxMs = 30_000;
const submoduleMode = "160000";

/** Reads the index of each repository once, however many paths a stack mounts. */
export class Git {
  readonly #io: Pick<Io, "runProgram">;
  readonly #pointers = new Map<string, Promise<readonly string[]>>();
  readonly #indexes = new Map<string, Promise<Index | undefined>>();

  constructor(io: Pick<Io, "runProgram">) {
    this.#io = io;
  }

  /** Undefined: Git is not installed, or the path is outside any checkout that it accepts. */
  async inspect(given: string): Promise<GitPath | undefined> {
    const path = realPathOf(given);
    const root = rootOf(path);
    const index = root === undefined ? undefined : await this.#indexBelow(root, path);
    if (root === undefined || index === undefined) return undefined;
    // Git wrote this file under the checkout's umask, so the permissions that it lacks reveal the umask.
    const gitFile = statSync(join(root, existsSync(join(root, ".git/HEAD")) ? ".git/HEAD" : ".git"));
    const unset = ~gitFile.mode & 0o066;
    // If even Git's own directory has had its mode set, a command such as `chmod -R` has touched every file.
    const isRetouched = wasModeSet(join(root, existsSync(join(root, ".git/refs")) ? ".git/refs" : ".git"));
    const inRoot = (names: readonly string[] = []) =>
      new Set(
        below(
          path,
          names.map((name) => join(root, name)),
        ),
      );
    const log = ["--literal-pathspecs", "log", "--all", "-z", "--format=", "--name-only", "--no-renames"];
    return {
      tracked: new Set(index.files),
      emptySubmodules: index.submodules,
      checkoutId: checkoutIdOf(join(root, ".git")),
      // A umask that takes away reading also takes away executing.
      umask: unset | ((unset & 0o044) >> 2),
      wasModeSet: (name) => !isRetouched && wasModeSet(join(path, name), gitFile.uid),
      isShallow: existsSync(join(root, ".git/shallow")),
      ignored: async (names) => {
        const input = names.map((name) => `./${relative(root, join(path, name))}\0`).join("");
        return inRoot(await this.#run(root, ["check-ignore", "-z", "--stdin", "--no-index"], input));
      },
      lfsPointers: async () =>
        below(path, await this.#pointers.getOrInsertComputed(root, () => this.#findPointers(root))),
      everTracked: async () => inRoot(await this.#run(root, [...log, "--", relative(root, path) || "."])),
    };
  }

  /** The tracked files and the empty submodules, relative to `path`. */
  async #indexBelow(root: string, path: string): Promise<Index | undefined> {
    const index = await this.#indexes.getOrInsertComputed(root, () => this.#readIndex(root));
    if (index === undefined) return undefined;
    const parts = [{ files: below(path, withPrefix(index.files, path)), submodules: [] as readonly string[] }];
    for (const submodule of index.submodules) {
      // The submodule's name within the path, "" if the path is inside the submodule, and undefined if they are
      // unrelated.
      const [name = path.startsWith(`${submodule}/`) ? "" : undefined] = below(path, [submodule]);
      if (name === undefined) continue;
      if (!existsSync(submodule) || readdirSync(submodule).every((each) => each === ".git"))
        parts.push({ files: [], submodules: [name] });
      else {
        const inner = existsSync(join(submodule, ".git")) ? await this.#indexBelow(submodule, path) : undefined;
        if (inner) parts.push(inner);
      }
    }
    return { files: parts.flatMap(({ files }) => files), submodules: parts.flatMap(({ submodules }) => submodules) };
  }

  /** With absolute paths, including those in submodules. */
  async #findPointers(root: string): Promise<readonly string[]> {
    const { files = [], submodules = [] } =
      (await this.#indexes.getOrInsertComputed(root, () => this.#readIndex(root))) ?? {};
    const hasAttributes = files.some((file) => file.endsWith("/.gitattributes"));
    const managed = hasAttributes ? await this.#run(root, ["ls-files", "-z", ":(attr:filter=lfs)"]) : [];
    const isPointer = (file: string): boolean => {
      const stats = tryStat(file);
      return stats?.isFile() === true && stats.size < lfsPointerBytesMax && isLfsPointer(readFileSync(file));
    };
    const inner = submodules.filter((each) => existsSync(join(each, ".git"))).map((each) => this.#findPointers(each));
    return [(managed ?? []).map((name) => join(root, name)).filter(isPointer), ...(await Promise.all(inner))].flat();
  }

  /** With absolute paths, and the files sorted. */
  async #readIndex(root: string): Promise<Index | undefined> {
    const lines = await this.#run(root, ["ls-files", "-z", "--stage"]);
    const prefix = join(root, "/");
    const pathOf = (line: string) => prefix + line.slice(line.indexOf("\t") + 1);
    return (
      lines && {
        files: lines
          .filter((line) => !line.startsWith(submoduleMode))
          .map(pathOf)
          .sort(),
        submodules: lines.filter((line) => line.startsWith(submoduleMode)).map(pathOf),
      }
    );
  }

  async #run(root: string, words: readonly string[], input = ""): Promise<readonly string[] | undefined> {
    const command = ["git", "--no-optional-locks", "-c", "core.fsmonitor=false", "-C", root, ...words];
    const result = await this.#io.runProgram(undefined, command, { timeoutMs: gitMaxMs, input }).catch(() => undefined);
    return result?.code === 0 ? (result.stdout.match(/[^\0]+/g) ?? []) : undefined;
  }
}

/** Identifies a directory on this machine, without revealing the machine or the path. */
export function checkoutIdOf(path: string): string {
  const stats = tryStat(path);
  return createHash("sha256").update(`${hostname()}\0${stats?.ino}\0${stats?.birthtimeMs}`).digest("hex").slice(0, 12);
}

function below(path: string, paths: readonly string[]): readonly string[] {
  const prefix = `${path}/`;
  return paths.filter((each) => each === path || each.startsWith(prefix)).map((each) => each.slice(prefix.length));
}

/** A binary search, because each mount asks for its part of the whole index. */
function withPrefix(sorted: readonly string[], prefix: string): readonly string[] {
  let start = 0;
  for (let end = sorted.length; start < end;) {
    const middle = (start + end) >> 1;
    if ((sorted[middle] ?? "") < prefix) start = middle + 1;
    else end = middle;
  }
  let end = start;
  while (sorted[end]?.startsWith(prefix)) end++;
  return sorted.slice(start, end);
}

function rootOf(path: string): string | undefined {
  if (existsSync(join(path, ".git"))) return path;
  return dirname(path) === path ? undefined : rootOf(dirname(path));
}

function realPathOf(path: string): string {
  return existsSync(path) ? realpathSync(path) : join(realPathOf(dirname(path)), basename(path));
}
