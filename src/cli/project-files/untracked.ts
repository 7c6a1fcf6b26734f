// Decides whether a file that the tasks have, and this checkout lacks, was deleted or has just never been here.

import { type Entries, parentsOf } from "./entries.js";
import type { GitPath } from "./git.js";

/** Who sent each untracked file: the ID of a checkout, `ci`, or "" if that is unknown. */
export type Senders = ReadonlyMap<string, string>;

/** All CI jobs count as one sender, because each has a new checkout. */
export const ciSender = "ci";

export interface Checkout {
  readonly git: GitPath | undefined;
  readonly sender: string;
  readonly entries: Entries;
  /** Whether `--send-untracked` names the path. This checkout then decides on files whose sender is unknown. */
  readonly isRequested: boolean;
  /** Whether this deploy would send an untracked file of that name. */
  sendsUntracked(name: string): boolean;
}

export interface MissingFiles {
  readonly kept: readonly string[];
  /** Files that are dropped although they are, or may be, untracked. */
  readonly dropped: readonly string[];
}

/** `senders`: undefined if nobody has recorded which files were untracked. */
export async function sortMissing(
  names: readonly string[],
  senders: Senders | undefined,
  checkout: Checkout,
): Promise<MissingFiles> {
  const { git } = checkout;
  const missing = names.filter((name) => !git?.tracked.has(name));
  const ignored = missing.length > 0 ? await git?.ignored(missing) : undefined;
  const doubtful = missing.filter((name) => !ignored?.has(name) && (senders?.has(name) ?? git !== undefined));
  const committed = doubtful.length > 0 ? await git?.everTracked() : undefined;
  const untracked = [...(ignored ?? []), ...doubtful.filter((name) => !committed?.has(name))].sort();
  const isRebuilt = rebuiltTest(checkout);
  const isDeleted = (name: string): boolean => {
    // A shallow clone cannot tell such a file from one that a commit has deleted.
    if (senders === undefined && git?.isShallow && !ignored?.has(name)) return true;
    // The last deploy found it tracked, although an ignore rule matches it.
    if (senders?.has(name) === false) return true;
    if (!checkout.sendsUntracked(name)) return false;
    const sender = senders?.get(name) ?? "";
    if (sender === "") return checkout.isRequested;
    return sender === checkout.sender && (sender !== ciSender || isRebuilt(name));
  };
  return { kept: untracked.filter((name) => !isDeleted(name)), dropped: untracked.filter(isDeleted) };
}

/** Tests whether the checkout has other files in a wholly untracked directory above the name, as in a build's output. */
function rebuiltTest({ git, entries }: Checkout): (name: string) => boolean {
  const tracked = new Set([...(git?.tracked ?? [])].flatMap(parentsOf));
  const filled = new Set([...entries].flatMap(([name, { type }]) => (type === "directory" ? [] : parentsOf(name))));
  return (name) => git !== undefined && parentsOf(name).some((each) => filled.has(each) && !tracked.has(each));
}
