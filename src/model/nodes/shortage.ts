// Decides what a node does with history that it alone has, when its disk is short of space. Pure.
//
// It deletes only if the shortage has lasted, and if the deletion ends it. For example, a disk lacks 100 MiB:
// - for ten seconds, during a build: nothing is deleted;
// - for two hours, because of a backup's scratch copy: nothing is deleted;
// - for good, and the history takes 1 MiB: nothing is deleted, because that would not help;
// - for good, and the history takes 300 MiB: 100 MiB of it are deleted, and the caller records that in the journal.

/** @limit History: time for which a disk must be short of space before usage or retained logs are deleted */
const shortageMinMs = 30 * 60_000;

export interface DiskRoom {
  /** The bytes needed to reach the minimum free space. Zero or negative if the disk has enough. */
  readonly lackingBytes: number;
  /** The most that a deletion would free. */
  readonly deletableBytes: number;
  /** Whether Skep has a scratch copy on the node, whose space will come back. */
  readonly isBorrowed: boolean;
}

export interface Shortage {
  /** When it began, on the monotonic clock. Undefined: there is none. */
  readonly sinceMs?: number;
  readonly mustDelete?: boolean;
}

/** Takes its own last result, or `{}`, and a new measurement. After a deletion, the next shortage must last again. */
export function shortageAfter(before: Shortage, room: DiskRoom, nowMs: number): Shortage {
  const { lackingBytes, deletableBytes, isBorrowed } = room;
  if (lackingBytes <= 0 || isBorrowed) return {};
  const { sinceMs = nowMs } = before;
  return nowMs - sinceMs >= shortageMinMs && deletableBytes >= lackingBytes ? { mustDelete: true } : { sinceMs };
}
