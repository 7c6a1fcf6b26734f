// Decides what happens to a file that an earlier deploy uploaded, and that this checkout lacks. The user may have
// deleted it, or it may be an untracked file that only another checkout has ever had.
//
// For example, `conf/signing.key` is ignored by Git:
//
// 1. Ana deploys `./conf` from her laptop. The release records her checkout as the file's *sender*.
// 2. Ben deploys from a fresh clone. He is not the sender, so the file is `kept`.
// 3. Ana deletes the file and deploys. She is the sender, so it is `dropped`.
//
// A CI job has a new checkout in each run. It drops a file of its own only if it has generated others beside it.

import { hash } from "node:crypto";
import { directoriesAbove, type Entries, parentsOf } from "./entries.ts";
import type { GitPath } from "./git.ts";

/** Who sent each untracked file: the ID of a checkout, that of a CI job, or "" if that is unknown. */
export type Senders = ReadonlyMap<string, string>;

/** Stands for a checkout in CI, because each run has a new one. */
export const ciSender = "ci";
export const isCiSender = (sender = ""): boolean => sender === ciSender || sender.startsWith(`${ciSender}:`);

/** A CI job is known by its files: a run that generates one of a job's files again is that job. */
export function ciJobOf(generated: readonly string[], senders: Senders = new Map()): string {
  const known = generated.map((name) => senders.get(name)).find(isCiSender);
  if (known !== undefined) return known;
  const isFirstJob = !senders.values().some(isCiSender);
  if (isFirstJob) return ciSender;
  return `${ciSender}:${hash("sha256", generated.join("\0")).slice(0, 12)}`;
}

export interface Checkout {
  readonly git: GitPath | undefined;
  readonly sender: string;
  readonly entries: Entries;
  /** Whether `--send-untracked` names the path. This checkout then decides on files whose sender is unknown. */
  readonly isRequested: boolean;
  /** Whether `--send-untracked` names this very file. */
  isNamed(name: string): boolean;
  /** Whether `--send-untracked` names this file, or a directory above it. */
  isCovered(name: string): boolean;
  /** Whether this deploy would send an untracked file of that name. */
  sendsUntracked(name: string): boolean;
}

export interface MissingFiles {
  readonly kept: readonly string[];
  /** Files that are dropped although they are, or may be, untracked. */
  readonly dropped: readonly string[];
  /** The kept files of another CI job, beside which this one has its own. The user may want either. */
  readonly contested: readonly string[];
}

/**
 * `names`: the files that the last deploy sent and this checkout lacks. `sent`: all files of that deploy. `senders`:
 * undefined if nobody has recorded which files were untracked.
 */
export async function sortMissing(
  names: readonly string[],
  senders: Senders | undefined,
  checkout: Checkout,
  sent: readonly string[] = [],
  ownSender = checkout.sender,
): Promise<MissingFiles> {
  const { git } = checkout;
  const missing = names.filter((name) => !git?.tracked.has(name));
  if (missing.length === 0) return { kept: [], dropped: [], contested: [] };
  const ignored = await git?.ignored(missing);
  const mayBeUntracked = (name: string): boolean => (senders ? senders.has(name) : git !== undefined);
  // Git neither tracks nor ignores these. They count as untracked unless an earlier commit had them.
  const doubtful = missing.filter((name) => !ignored?.has(name) && mayBeUntracked(name));
  const committed = doubtful.length > 0 ? await git?.everTracked() : undefined;
  const untracked = [...(ignored ?? []), ...doubtful.filter((name) => !committed?.has(name))].sort();
  const isRegenerated = regeneratedTest(checkout);
  const senderOf = (name: string): string => senders?.get(name) ?? "";
  // Files without a sender have all come in one upload, and a fresh clone has none of them. So a checkout that still
  // has some of them, `hasOthers`, is taken to be their sender.
  const isFileHere = (name: string): boolean => (checkout.entries.get(name)?.type ?? "directory") !== "directory";
  const lacksSender = (name: string): boolean => senders === undefined || senders.get(name) === "";
  const hasOthers = sent.some((name) => isFileHere(name) && !git?.tracked.has(name) && lacksSender(name));
  const isBetweenCiJobs = (name: string): boolean => isCiSender(ownSender) && isCiSender(senderOf(name));
  const isReplacedInCi = (name: string): boolean =>
    isBetweenCiJobs(name) && checkout.sendsUntracked(name) && isRegenerated(name);
  const isDeleted = (name: string): boolean => {
    // A shallow clone cannot tell such a file from one that a commit has deleted.
    if (senders === undefined && git?.isShallow && !ignored?.has(name)) return true;
    // The last deploy found it tracked, although an ignore rule matches it.
    if (senders?.has(name) === false) return true;
    if (!checkout.sendsUntracked(name)) return false;
    const sender = senderOf(name);
    if (sender === "") return checkout.isRequested || hasOthers;
    if (!isBetweenCiJobs(name)) return sender === ownSender;
    // Between CI jobs, a file is dropped if the flag names it. Otherwise this job must have generated others beside it,
    // and must either be its sender or cover it with the flag.
    if (checkout.isNamed(name)) return true;
    const mayDecide = sender === ownSender || checkout.isCovered(name);
    return mayDecide && isReplacedInCi(name);
  };
  const kept = untracked.filter((name) => !isDeleted(name));
  return { kept, dropped: untracked.filter(isDeleted), contested: kept.filter(isReplacedInCi) };
}

/**
 * Tests whether the checkout has other untracked files in the same untracked tree, or else beside the file. A CI job
 * without any has skipped the step that generates them, or builds another part of the mount.
 */
function regeneratedTest({ git, entries }: Checkout): (name: string) => boolean {
  if (git === undefined) return () => false;
  const tracked = directoriesAbove(git.tracked);
  const trackedParentOf = (name: string): string => parentsOf(name).findLast((each) => tracked.has(each)) ?? "";
  const treeOf = (name: string): string =>
    parentsOf(name).find((each) => each && !tracked.has(each)) ?? trackedParentOf(name);
  const generated = [...entries].filter(([name, { type }]) => type !== "directory" && !git.tracked.has(name));
  const trees = new Set(generated.map(([name]) => treeOf(name)));
  return (name) => trees.has(treeOf(name));
}
