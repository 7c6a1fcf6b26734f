// The timer that starts elections, and the state of an election: a candidate's ballot, and deferred vote requests. A
// request is deferred if it claims that the leader's process is gone while this member still follows that leader. This
// member first *probes* the leader itself, by connecting to it.

import type { Random } from "../../base/index.ts";
import type { Message } from "../../gen/skep/raft/v1/messages.ts";
import { none } from "./types.ts";

/** The reason for the campaign, and the votes of the others. */
export interface Ballot {
  readonly votes: Map<number, boolean>;
  /** Whether the leader asked for the election. */
  readonly isTransfer: boolean;
  /** The leader whose process is gone; 0 if that is not the reason. */
  readonly gone: number;
}

/** After a member promised its vote in a quick election, it waits this many ticks before it campaigns itself. */
const yieldTicks = 2;
/** The maximum number of requests that wait for one probe: there are hardly more voters. */
const deferredMax = 16;

export class Election {
  #electionTicks: number;
  readonly #random: Random;
  #ticks = 0;
  #timeout = 0;
  #isYielding = false;
  /** The newest request of each candidate. */
  readonly #deferred = new Map<number, Message>();
  /** The leader to probe, and the one whose probe has no answer yet. */
  #probe: number | undefined;
  #isProbing = false;

  constructor(electionTicks: number, random: Random) {
    this.#electionTicks = electionTicks;
    this.#random = random;
    this.restartTimer();
  }

  setTicks(electionTicks: number): void {
    this.#electionTicks = electionTicks;
    this.restartTimer();
  }

  /** True when it is time to campaign. `graceTicks` extends the wait. */
  tick(graceTicks: number): boolean {
    this.#ticks += 1;
    return this.#ticks >= this.#timeout + graceTicks;
  }

  /**
   * Whether a leader was heard within the shortest election timeout. Then requests of other candidates are refused
   * (thesis §4.2.3).
   */
  get isLeaderFresh(): boolean {
    return this.#ticks < this.#electionTicks;
  }

  get isYielding(): boolean {
    return this.#isYielding;
  }

  /**
   * Starts the wait again, with another random length: a leader was heard, a vote was given, or a campaign begins
   * (§5.2).
   */
  restartTimer(): void {
    this.#ticks = 0;
    this.#timeout = this.#electionTicks + Math.floor(this.#random.next() * this.#electionTicks);
    this.#isYielding = false;
  }

  /** Delays the campaign. Another member campaigns at once and goes first. If it fails, this one follows soon. */
  yieldToCandidate(): void {
    this.#ticks = 0;
    this.#timeout = yieldTicks;
    this.#isYielding = true;
  }

  requestProbe(member: number): void {
    if (!this.#isProbing) this.#probe = member;
    this.#isProbing = true;
  }

  takeProbe(): number | undefined {
    const probe = this.#probe;
    this.#probe = undefined;
    return probe;
  }

  /** Keeps a request until the probe of `leader` has an answer. */
  deferRequest(request: Message, leader: number): void {
    if (this.#deferred.size < deferredMax) this.#deferred.set(request.from, request);
    this.requestProbe(leader);
  }

  /** Returns the requests that waited for the probe. */
  takeDeferred(): readonly Message[] {
    this.#isProbing = false;
    this.#probe = undefined;
    const deferred = [...this.#deferred.values()];
    this.#deferred.clear();
    return deferred;
  }
}

export function newBallot(reason: { readonly gone?: number; readonly isTransfer?: boolean }): Ballot {
  return { votes: new Map(), isTransfer: reason.isTransfer ?? false, gone: reason.gone ?? none };
}
