// What a leader knows of one other member, and what it may send to it:
//   probe      it is not known where the logs agree: one message at a time, then a wait for its answer or a heartbeat's
//   replicate  this is known: appends follow one another within the limits for unacknowledged ones
//   snapshot   the entries it needs are gone: only heartbeats until the snapshot was taken or lost

import { invariant } from "../../base/index.ts";
import { type InflightLimits, Inflights } from "./inflights.ts";
import { PeerActivity } from "./peer-activity.ts";
import type { ProgressStatus } from "./types.ts";

type State =
  | { readonly kind: "probe"; isWaiting: boolean }
  | { readonly kind: "replicate"; readonly inFlight: Inflights }
  | { readonly kind: "snapshot"; readonly index: number };

export interface ProgressLimits extends InflightLimits {
  readonly electionTicks: number;
}

export class Progress {
  readonly #limits: ProgressLimits;
  #state: State = { kind: "probe", isWaiting: false };
  #match = 0;
  #next: number;
  #hasResponded = false;
  readonly activity = new PeerActivity();
  /** The last commit index that was sent to the member. */
  sentCommit = 0;
  /** The last round of heartbeats that it answered. */
  round = 0;

  /** `next`: the first entry to send. */
  constructor(limits: ProgressLimits, next: number) {
    this.#limits = limits;
    this.#next = next;
  }

  /** Up to here the member has the leader's entries on disk. */
  get match(): number {
    return this.#match;
  }

  /** The next entry to send. */
  get next(): number {
    return this.#next;
  }

  get kind(): State["kind"] {
    return this.#state.kind;
  }

  /** Whether it was heard within the last election timeout. */
  get isActive(): boolean {
    return this.#hasResponded && !this.isSilent;
  }

  /**
   * Whether it was silent for an election timeout. Members from before this leader's term have the same time for their
   * first message.
   */
  get isSilent(): boolean {
    return this.activity.ticks >= this.#limits.electionTicks;
  }

  /** Whether it is silent, and has used up the additional time for a busy member. */
  get isLost(): boolean {
    const { electionTicks } = this.#limits;
    return this.activity.ticks >= electionTicks + this.activity.graceTicks(electionTicks);
  }

  markActive(): void {
    this.#hasResponded = true;
    this.activity.markActive();
  }

  status(member: number): ProgressStatus {
    const { kind: state, isActive } = this;
    return { member, state, match: this.#match, next: this.#next, isActive, lastHeardTicks: this.activity.ticks };
  }

  /** Whether no entries may be sent to it now. */
  get isPaused(): boolean {
    switch (this.#state.kind) {
      case "probe":
        return this.#state.isWaiting;
      case "replicate":
        return this.#state.inFlight.isFull;
      case "snapshot":
        return true;
      default:
        return this.#state satisfies never;
    }
  }

  /** Notes an append. An append with entries up to `last` was sent, or an empty one (`last` = next − 1). */
  sent(last: number, bytes: number): void {
    invariant(last >= this.#next - 1, "appends go on where the last one ended", { last, next: this.#next });
    if (this.#state.kind === "probe") this.#state.isWaiting = true;
    if (this.#state.kind !== "replicate" || last < this.#next) return;
    this.#state.inFlight.add(last, bytes);
    this.#next = last + 1;
  }

  /** Ends the wait. The member answered, so a lost probe may be repeated. */
  resume(): void {
    if (this.#state.kind === "probe") this.#state.isWaiting = false;
  }

  /** Notes that the member has everything up to `index`. Returns whether that is new. */
  acknowledged(index: number): boolean {
    if (this.#state.kind === "replicate") this.#state.inFlight.freeThrough(index);
    const hasAdvanced = index > this.#match;
    this.#match = Math.max(this.#match, index);
    this.#next = Math.max(this.#next, index + 1);
    return hasAdvanced;
  }

  /**
   * The append after `prev` did not fit; `hint` is the last position that may. False: the answer is an old one and no
   * longer matters.
   */
  rejected(prev: number, hint: number): boolean {
    if (this.#state.kind === "snapshot" || prev <= this.#match) return false;
    if (this.#state.kind === "replicate") {
      this.becomeProbe();
      return true;
    }
    // While probing, only the answer to the latest probe counts. The next probe goes back to the hint, but never to
    // an entry that the member has acknowledged.
    if (prev !== this.#next - 1) return false;
    this.#next = Math.max(Math.min(prev, hint + 1), this.#match + 1);
    this.#state.isWaiting = false;
    return true;
  }

  /** replicate → probe after a loss; snapshot → probe after the snapshot was taken or lost. */
  becomeProbe(): void {
    const taken = this.#state.kind === "snapshot" ? this.#state.index : 0;
    this.#next = Math.max(this.#match, taken) + 1;
    this.#state = { kind: "probe", isWaiting: false };
  }

  /** snapshot → probe, because the snapshot was lost. Only acknowledged entries count, and the next try waits. */
  snapshotLost(): void {
    this.#next = this.#match + 1;
    this.#state = { kind: "probe", isWaiting: true };
  }

  /** probe, snapshot → replicate: the member acknowledged the position from which to continue. */
  becomeReplicate(): void {
    this.#next = this.#match + 1;
    this.#state = { kind: "replicate", inFlight: new Inflights(this.#limits) };
  }

  /** probe, replicate → snapshot: the next entry it needs is no longer in the log. */
  becomeSnapshot(index: number): void {
    this.#state = { kind: "snapshot", index };
  }

  /** The position where the logs will agree after the snapshot; without one, the last acknowledged entry. */
  get expectedMatch(): number {
    return this.#state.kind === "snapshot" ? Math.max(this.#match, this.#state.index) : this.#match;
  }
}
