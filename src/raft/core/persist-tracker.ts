// Tracks the Raft log's write to disk: whether one is under way, for how long, and which commit index is on disk. The
// commit index normally rides along with the next batch of entries. After a change of the membership it is written even
// without entries, so that a restarted member finds the same members (RC1).

import { invariant } from "../../base/index.ts";

export class PersistTracker {
  #isRunning = false;
  #ticks = 0;
  /** The commit index in the last batch, and the one on disk. */
  #takenCommit: number;
  #durableCommit: number;
  /** The index of the last applied change of the membership. */
  #lastChange = 0;

  constructor(commit: number) {
    this.#takenCommit = this.#durableCommit = commit;
  }

  get isRunning(): boolean {
    return this.#isRunning;
  }

  /** Ticks since the current write began; 0 when there is none. */
  get ticks(): number {
    return this.#isRunning ? this.#ticks : 0;
  }

  /** Whether the commit index of the last change still has to be written. */
  get hasUnpersistedCommit(): boolean {
    return this.#takenCommit < this.#lastChange;
  }

  /** Whether a restart would find the same members. */
  get isMembershipDurable(): boolean {
    return this.#durableCommit >= this.#lastChange;
  }

  tick(): void {
    this.#ticks += 1;
  }

  /** idle → running */
  begin(commit: number): void {
    invariant(!this.#isRunning, "one write at a time");
    this.#isRunning = true;
    this.#ticks = 0;
    this.#takenCommit = commit;
  }

  /** running → idle: the batch is on disk. */
  end(): void {
    invariant(this.#isRunning, "something was being persisted");
    this.#isRunning = false;
    this.#durableCommit = this.#takenCommit;
  }

  membershipChanged(index: number): void {
    this.#lastChange = index;
  }

  /** Notes that a snapshot on disk has brought the membership. */
  membershipInstalled(): void {
    this.#lastChange = 0;
  }
}
