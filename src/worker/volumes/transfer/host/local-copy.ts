// Brings a staging copy up to date with a volume on the same node. cp carries the content, because it is cheaper than
// rsync and clones files where the file system can. rsync does the rest: directories, links, removals and hard links.

import { rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { isKind, shellQuote } from "../../../../base/index.ts";
import { inside, type JailDirectories } from "./jail.ts";
import { type Changes, compare, type NameList } from "./listing.ts";
import { addOtherNames, makePlaceholders } from "./placeholders.ts";
import { type Command, run } from "./programs.ts";
import { exitCodes, preserveFlags } from "./rsync.ts";

export interface LocalPass {
  readonly directories: Required<JailDirectories>;
  /** The name of the pass's listing among the notes. */
  readonly listing: string;
  /** Tasks may change the files meanwhile. */
  readonly isLive: boolean;
  readonly signal: AbortSignal;
}

export const cp = ["cp", "--archive", "--reflink=auto"] as const;
/**
 * Lets rsync correct what cp has made: since coreutils 9.7, a copy keeps the ACL that it inherits from its directory.
 * Of a file that has changed again, rsync reads only a new end. The next pass copies that file.
 */
const attributesOnly = ["--existing", "--append"] as const;

/**
 * Whether cp can clone the files of `source` into `directory`. Tries it with a file of its own, and from one
 * mount of the jail to another, which Linux refuses before 5.18.
 */
export async function canClone(source: string, directory: string, signal: AbortSignal): Promise<boolean> {
  const original = join(directory, "original");
  const clone = join(directory, "clone");
  try {
    await writeFile(original, "x");
    const directories = { volume: directory, copy: directory };
    await run(["cp", "--reflink=always", "original", `${inside.copy}/clone`], { directories, signal });
    return (await stat(source)).dev === (await stat(directory)).dev;
  } catch {
    return false;
  } finally {
    for (const path of [original, clone]) await rm(path, { force: true });
  }
}

export async function copyAll(pass: LocalPass): Promise<void> {
  const isCopied = await succeeds([...cp, ".", inside.copy], pass);
  await rsync(["--recursive", "--delete", ...(isCopied ? attributesOnly : [])], pass);
}

/** Fills an empty copy. Each file that is still as in the listing `trusted` gets a placeholder, and is not read. */
export async function copySparse(trusted: string, pass: LocalPass): Promise<void> {
  const { directories, signal } = pass;
  const listing = join(directories.notes, pass.listing);
  const { files, hasHardLinks } = await compare(trusted, listing, signal);
  await makePlaceholders([trusted, listing], directories.copy, signal);
  if (hasHardLinks) await addOtherNames(trusted, listing, signal);
  if (files > 0) await copyFiles(pass);
  await rsync(["--recursive", "--delete", "--size-only", "--append"], pass);
}

export async function copyChanges({ files, others, hasHardLinks }: Changes, pass: LocalPass): Promise<void> {
  if (hasHardLinks) {
    await rsync([...named("files", pass), "--ignore-times"], pass);
    return rsync(["--recursive", "--delete"], pass);
  }
  // The directories come first, so that cp finds a real directory wherever the volume has one.
  const structure = [...named("others", pass), "--dirs", "--max-size=1", "--delete"];
  // cp also changes the times of the files' directories.
  const attributes = [...named("filesAndParents", pass), "--dirs", ...attributesOnly];
  if (files > 0 && !pass.isLive) {
    // Setting up a sandbox takes longer than a small copy, and the members of a group compete for the CPU.
    const commands = [...(others > 0 ? [rsyncCommand(structure)] : []), cpCommand(pass), rsyncCommand(attributes)];
    const script = commands.map((words) => words.map((word) => shellQuote(word)).join(" ")).join(" && ");
    // The jail sets this umask only for a command that starts with rsync.
    if (await succeeds(["sh", "-c", `umask 0 && ${script}`], pass)) return;
  }
  if (others > 0) await rsync(structure, pass);
  if (files === 0) return;
  await copyFiles(pass);
  await rsync(attributes, pass);
}

async function copyFiles(pass: LocalPass): Promise<void> {
  // cp fails on a file that has vanished, or that took a directory's name.
  if (!(await succeeds(cpCommand(pass), pass))) await rsync([...named("files", pass), "--ignore-times"], pass);
}

function cpCommand(pass: LocalPass): Command {
  const each = [...cp, "--parents", "--remove-destination", "--target-directory", inside.copy];
  return ["xargs", "--null", "--arg-file", pathOf("files", pass), ...each];
}

function named(list: NameList, pass: LocalPass): string[] {
  return ["--from0", `--files-from=${pathOf(list, pass)}`, "--ignore-missing-args"];
}

function pathOf(list: NameList, { listing }: LocalPass): string {
  return `${inside.notes}/${listing}.${list}`;
}

function succeeds(command: Command, pass: LocalPass): Promise<boolean> {
  return run(command, pass).then(
    () => true,
    (error: unknown) => {
      if (pass.signal.aborted || isKind(error, "ResourceExhausted")) throw error;
      return false;
    },
  );
}

function rsync(options: readonly string[], pass: LocalPass): Promise<void> {
  return run(rsyncCommand(options), { ...pass, tolerated: exitCodes.vanished });
}

function rsyncCommand(options: readonly string[]): Command {
  const flags = [...preserveFlags, "--sparse", "--force", "--modify-window=-1", ...options];
  return ["rsync", ...flags, "./", `${inside.copy}/`];
}
