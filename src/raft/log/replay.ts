// Combines the batches of a log, oldest first, into the member's last state.

import { invariant } from "../../base/index.ts";
import type { Entry, HardState, Position } from "../../gen/skep/raft/v1/raft.ts";
import type { Batch } from "./records.ts";

export interface Replayed {
  /** All zeros when the log does not contain it. */
  readonly hardState: HardState;
  /** The entry before the first of `entries`. */
  readonly base: Position;
  readonly entries: readonly Entry[];
  /**
   * True when the log ends before the snapshot, so that the next batch must record where it starts again. This happens
   * after a crash between a snapshot's installation and that batch.
   */
  readonly needsReset: boolean;
}

/** Thrown for batches that no member can have written in this order. The caller adds file and offset. */
export class ReplayError extends Error {}

export class Replay {
  #hardState: HardState = { term: 0, vote: 0, commit: 0 };
  /** Known if the log was read from its first entry, or was started again. */
  #start: Position | undefined;
  #entries: Entry[] = [];

  add(batch: Batch): void {
    if (batch.start) this.#startAfter(batch.start);
    for (const entry of batch.entries) this.#append(entry);
    if (batch.hardState) this.#setHardState(batch.hardState);
  }

  /** The state after the last batch, combined with the newest snapshot (index 0: none). */
  finish(snapshot: Position): Replayed {
    const hardState = this.#committedAtLeast(snapshot.index);
    const known = this.#knownFromBase(snapshot);
    const last = known.entries.at(-1)?.index ?? known.base.index;
    if (known.base.index > snapshot.index) throw new ReplayError(gapMessage(known.base.index + 1, snapshot.index));
    const atSnapshot = known.base.index === snapshot.index ? known.base : entryAt(known.entries, snapshot.index);
    // The snapshot was installed over a log that ends before it or contradicts it. The snapshot wins (raft-bugs 26).
    if (atSnapshot?.term !== snapshot.term) return { hardState, base: snapshot, entries: [], needsReset: true };
    if (hardState.commit > last) {
      throw new ReplayError(`entries up to ${hardState.commit} were committed, but the log ends at ${last}`);
    }
    return { hardState, ...known, needsReset: false };
  }

  #startAfter(start: Position): void {
    // If the log already has the snapshot's last entry, the entries that follow it remain valid.
    if (entryAt(this.#entries, start.index)?.term === start.term) return;
    this.#start = start;
    this.#entries = [];
  }

  #append(entry: Entry): void {
    // The oldest segments were deleted, and a later leader overwrote the log from before the first remaining entry. So
    // all entries read so far are void.
    if (!this.#start && entry.index < (this.#entries[0]?.index ?? 0)) this.#entries = [];
    const first = this.#entries[0]?.index ?? (this.#start ? this.#start.index + 1 : entry.index);
    const at = entry.index - first;
    const before = this.#entries[at - 1];
    if (at < 0 || at > this.#entries.length) {
      throw new ReplayError(`entry ${entry.index} follows entry ${first + this.#entries.length - 1}`);
    }
    if (before && before.term > entry.term)
      throw new ReplayError(`entry ${entry.index} has a lower term than the previous entry`);
    if (entry.index <= this.#hardState.commit && at < this.#entries.length) {
      throw new ReplayError(`committed entry ${entry.index} is replaced`);
    }
    this.#entries.length = at;
    this.#entries.push(entry);
  }

  #setHardState(next: HardState): void {
    const now = this.#hardState;
    if (next.term < now.term || next.commit < now.commit) throw new ReplayError("the term or commit index decreases");
    if (next.term === now.term && now.vote !== 0 && next.vote !== now.vote) throw new ReplayError("the vote changes");
    this.#hardState = next;
  }

  #committedAtLeast(index: number): HardState {
    return { ...this.#hardState, commit: Math.max(this.#hardState.commit, index) };
  }

  /**
   * Returns the entries, and the position before the first of them (`base`), whose term must be known. If old segments
   * were deleted and the snapshot does not supply that position, the first remaining entry serves as the base.
   */
  #knownFromBase(snapshot: Position): { base: Position; entries: readonly Entry[] } {
    const first = this.#entries[0];
    if (this.#start) return { base: this.#start, entries: this.#entries };
    if (first?.index === snapshot.index + 1) return { base: snapshot, entries: this.#entries };
    if (!first || first.index === 1) return { base: { index: 0, term: 0 }, entries: this.#entries };
    return { base: { index: first.index, term: first.term }, entries: this.#entries.slice(1) };
  }
}

function entryAt(entries: readonly Entry[], index: number): Entry | undefined {
  const first = entries[0];
  if (!first) return undefined;
  const entry = entries[index - first.index];
  invariant(!entry || entry.index === index, "consecutive entries", { index });
  return entry;
}

function gapMessage(first: number, snapshot: number): string {
  return `the log begins at entry ${first}, but the snapshot ends at ${snapshot}`;
}
