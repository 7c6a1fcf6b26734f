// A follower of one leader in one term. It takes the leader's entries, and acknowledges them once they are on disk.
// There is one acknowledgement per sync, however many appends came meanwhile.

import { invariant } from "../../base/index.ts";
import type { Append, AppendAnswer } from "../../gen/skep/raft/v1/messages.ts";
import { LogLostError } from "./errors.ts";
import type { MemoryLog } from "./memory-log.ts";
import { none } from "./types.ts";

export class Follower {
  /** 0 while no leader is known. */
  readonly leader: number;
  readonly #log: MemoryLog;
  /** Up to here the log agrees with the leader's. These entries are never replaced in this term. */
  #matched = 0;
  #acknowledged = 0;
  #isAckPending = false;

  constructor(leader: number, log: MemoryLog) {
    this.leader = leader;
    this.#log = log;
  }

  /** §5.3. A rejection is answered at once. Success is answered when the entries are on disk, see `takeAnswer`. */
  append(append: Append): AppendAnswer | undefined {
    const { prevIndex, prevTerm, entries, commit } = append;
    const log = this.#log;
    // Committed entries are the same in the log of every future leader, so they need no comparison (raft-bugs 15, 21).
    if (prevIndex < log.committed) return this.#advanceMatch(log.committed);
    if (!log.matches(prevIndex, prevTerm)) return this.#rejection(prevIndex, prevTerm);
    for (const [at, { index }] of entries.entries()) {
      invariant(index === prevIndex + 1 + at, "entries of an append are consecutive", { index, prevIndex });
    }
    const last = prevIndex + entries.length;
    const firstConflict = entries.find(({ index, term }) => !log.matches(index, term))?.index;
    const keepsMatchedEntries = firstConflict === undefined || firstConflict > this.#matched;
    invariant(keepsMatchedEntries, "what a leader sent stays in its term", { firstConflict, matched: this.#matched });
    log.merge(entries);
    log.commit(Math.max(log.committed, Math.min(commit, last)));
    return this.#advanceMatch(last);
  }

  /** A heartbeat names no later entry than this member acknowledged to this leader. */
  commitThrough(commit: number): void {
    if (commit <= this.#log.committed) return;
    if (commit > this.#log.lastIndex) throw new LogLostError(this.#log.lastIndex, commit);
    this.#log.commit(commit);
  }

  /** The log agrees up to `index`: an append or a snapshot showed it, or the entry is committed. */
  #advanceMatch(index: number): undefined {
    this.#matched = Math.max(this.#matched, index);
    // Entries that were already on disk are not worth an acknowledgement of their own while later ones are being
    // written, so they count as acknowledged.
    if (!this.#isAckPending) this.#acknowledged = Math.max(this.#acknowledged, Math.min(index, this.#log.persisted));
    this.#isAckPending = true;
  }

  markMatched(index: number): void {
    this.#advanceMatch(index);
  }

  /** The acknowledgement to send now. Undefined if none is due, or it would say nothing new. */
  takeAnswer(): AppendAnswer | undefined {
    const index = Math.min(this.#matched, this.#log.persisted);
    // While entries are still being written, an acknowledgement is sent only if more of them are on disk than before.
    if (!this.#isAckPending || (index < this.#matched && index <= this.#acknowledged)) return undefined;
    this.#acknowledged = index;
    this.#isAckPending = index < this.#matched;
    return { index, isRejected: false, hintIndex: 0, hintTerm: 0 };
  }

  #rejection(prevIndex: number, prevTerm: number): AppendAnswer {
    const hint = this.#log.hintFor(prevIndex, prevTerm);
    invariant(this.leader !== none, "only a leader is answered");
    return { index: prevIndex, isRejected: true, hintIndex: hint.index, hintTerm: hint.term };
  }
}
