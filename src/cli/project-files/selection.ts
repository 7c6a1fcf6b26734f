// Selects what a deploy sends of one path: the checkout's files, and the untracked files of earlier deploys.

import { basename, dirname, join } from "node:path";
import { listSome } from "../../base/index.js";
import { folderPlaceholders, isWithin } from "../../model/index.js";
import type { Contents } from "./archive.js";
import {
  addEntry,
  type Entries,
  type Entry,
  emptyDirectory,
  leavesOf,
  parentsOf,
  readEntries,
  tryStat,
} from "./entries.js";
import { checkoutIdOf, type GitPath } from "./git.js";
import { sentModeOf } from "./modes.js";
import { emptySubmoduleText, isLfsPointer, lfsPointerText } from "./placeholders.js";
import { type Checkout, ciSender, type MissingFiles, sortMissing } from "./untracked.js";

export interface SelectionOptions {
  readonly path: string;
  readonly isReadOnly: boolean;
  readonly isCi: boolean;
  readonly isRequested: boolean;
  /** The absolute paths whose untracked files are sent too. */
  readonly untrackedPaths: readonly string[];
  /** The targets of mounts inside this one. An engine cannot create them in a read-only mount. */
  readonly mountPoints: ReadonlyMap<string, "file" | "directory">;
}

export interface Selected extends Contents, MissingFiles {
  /** The checkout's files that the tasks do not get. */
  readonly leftBehind: readonly string[];
}

/** The checkout has placeholders instead of some of its content. */
export class IncompleteCheckout extends Error {}

export class Selection implements Checkout {
  readonly git: GitPath | undefined;
  readonly sender: string;
  readonly isRequested: boolean;
  readonly entries: Entries;
  readonly #options: SelectionOptions;
  /** With their directories. */
  readonly #tracked: ReadonlySet<string>;
  readonly #skipped: readonly string[];

  /** @throws TooLarge */
  constructor(options: SelectionOptions, git: GitPath | undefined) {
    const { path, isCi, untrackedPaths } = options;
    this.#options = options;
    this.git = git;
    this.isRequested = options.isRequested;
    this.sender = isCi ? ciSender : (git?.checkoutId ?? checkoutIdOf(path));
    const files = [...(git?.tracked ?? [])];
    // A directory with only a tracked .gitkeep is for data, and this user may be unable to read it.
    const isData = files.every((name) => folderPlaceholders.has(name)) && !this.sendsUntracked("");
    this.#tracked = new Set(isData ? [] : files.flatMap((name) => [...parentsOf(name), name]));
    const leadsToUntracked = (name: string) => untrackedPaths.some((each) => isWithin(each, join(path, name)));
    const found = readEntries(
      path,
      (name) => this.#tracked.has(name) || this.sendsUntracked(name) || leadsToUntracked(name),
    );
    this.entries = found.entries;
    this.#skipped = found.skipped.filter((name) => !folderPlaceholders.has(basename(name)));
  }

  sendsUntracked(name: string): boolean {
    return this.#options.untrackedPaths.some((each) => isWithin(join(this.#options.path, name), each));
  }

  /** `previous`: what the tasks have now. */
  async mergedWith(previous: Contents | undefined): Promise<Selected> {
    const entries = this.#withSentModes(previous);
    const isUntracked = (name: string) =>
      this.git || !this.#options.isReadOnly ? !this.#tracked.has(name) : previous?.senders?.has(name);
    const senders = new Map(
      leavesOf(entries)
        .filter(isUntracked)
        .map((name) => [name, this.sender]),
    );
    for (const [name, type] of this.#options.mountPoints)
      addEntry(entries, name, (each) => (each === name ? { ...emptyDirectory, type } : undefined));
    const lacking = leavesOf(previous?.entries ?? new Map()).filter((name) => !entries.has(name));
    // Without Git, a writable mount cannot tell which files have left the project.
    const isBlind = (name: string) => this.git === undefined && !this.sendsUntracked(name);
    for (const name of lacking.filter(isBlind)) addEntry(entries, name, (each) => previous?.entries.get(each));
    const missing = await sortMissing(lacking, previous?.senders, this);
    for (const name of missing.kept) {
      addEntry(entries, name, (each) => previous?.entries.get(each));
      senders.set(name, previous?.senders?.get(name) ?? "");
    }
    return {
      entries,
      senders: this.git || senders.size > 0 ? senders : undefined,
      kept: missing.kept.filter((name) => entries.has(name)),
      dropped: missing.dropped,
      leftBehind: this.#skipped.filter((name) => !this.#isAlreadyIn(entries, name)),
    };
  }

  /** Accepts a placeholder only if the tasks have the same one already. @throws IncompleteCheckout */
  requireComplete(previous: Contents | undefined, shown: string): void {
    const list = (names: readonly string[]) =>
      listSome(
        names.map((name) => (name ? `${shown}/${name}` : shown)),
        3,
      );
    const filled = new Set(
      [...(previous?.entries ?? [])].flatMap(([name, { type }]) =>
        type === "directory" ? [] : [...parentsOf(name), name],
      ),
    );
    const submodules = this.git?.emptySubmodules.filter((name) => !previous || filled.has(name)) ?? [];
    if (submodules.length > 0) throw new IncompleteCheckout(emptySubmoduleText(list(submodules)));
    // Git tracks no empty directory, so an export of a commit has one only in place of a submodule.
    const emptied =
      !this.git && previous?.senders
        ? leavesOf(this.entries).filter((name) => this.#hadTrackedFiles(name, previous))
        : [];
    if (emptied.length > 0)
      throw new IncompleteCheckout(
        `${list(emptied)} is empty, but the last deploy sent files from Git there. Check out the submodule ('submodules: recursive' for actions/checkout), or delete the empty directory`,
      );
    const pointers = [...this.entries].flatMap(([name, entry]) =>
      entry.type === "file" &&
      isLfsPointer(entry.content) &&
      !previous?.entries.get(name)?.content.equals(entry.content)
        ? name
        : [],
    );
    if (pointers.length > 0) throw new IncompleteCheckout(lfsPointerText(list(pointers)));
  }

  #hadTrackedFiles(name: string, { entries, senders }: Contents): boolean {
    if (this.entries.get(name)?.type !== "directory") return false;
    return [...entries].some(
      ([each, { type }]) => type === "file" && each.startsWith(`${name}/`) && !senders?.has(each),
    );
  }

  #withSentModes(previous: Contents | undefined): Map<string, Entry> {
    const { path, isReadOnly } = this.#options;
    const umask = this.git?.umask ?? ~(tryStat(dirname(path))?.mode ?? 0) & 0o022;
    const entries = new Map([["", emptyDirectory]]);
    for (const [name, entry] of this.entries) {
      const context = {
        umask,
        isReadOnly,
        isTracked: this.#tracked.has(name),
        previous: previous?.entries.get(name)?.mode,
      };
      entries.set(name, { ...entry, mode: sentModeOf(entry, context) });
    }
    return entries;
  }

  /** Whether an earlier deploy has sent this skipped file or directory as it is now. */
  #isAlreadyIn(entries: Entries, skipped: string): boolean {
    const name = skipped.replace(/\/$/, "");
    try {
      const found = readEntries(join(this.#options.path, name), (each) => entries.has(childOf(name, each)));
      return (
        found.skipped.length === 0 &&
        [...found.entries].every(([each, { content }]) => entries.get(childOf(name, each))?.content.equals(content))
      );
    } catch {
      return false;
    }
  }
}

const childOf = (parent: string, name: string): string => [parent, name].filter(Boolean).join("/");
