// The link to one other member: a line that is dialled again whenever it ends. Messages wait in a bounded queue. Those
// that come while two batches are being written go into the next one.

import {
  type Clock,
  exponentialMs,
  type Log,
  messageOf,
  type SwarmError,
  type ThrottledLog,
  type Timer,
} from "../../base/index.js";
import type { Message } from "../../gen/skep/raft/v1/messages.js";
import type { Credentials } from "../connection/credentials.js";
import { RaftDial } from "./dial.js";
import type { Ends } from "./messages.js";
import { probe } from "./probe.js";
import { LinkQueue } from "./queue.js";

/** The wait before dialling again; it doubles with each failure in a row. */
const backoffFirstMs = 10;
const backoffMaxMs = 500;
/**
 * A link that lasted this long resets the count of failures. So does a link that broke (Unavailable) instead of being
 * ended for a reason.
 */
const steadyMs = 1_000;

export interface RaftLinkModules {
  readonly clock: Clock;
  readonly log: Log;
  /** For warnings that may repeat very often. */
  readonly troubles: ThrottledLog;
  /** The peer's address, as far as it is known now. */
  readonly addr: () => string | undefined;
  readonly credentials: () => Credentials;
  /** Messages were dropped. Called once for all messages of one moment, and never from within `send`. */
  readonly dropped: (messages: number) => void;
  readonly sent: (messages: number, bytes: number) => void;
  readonly broken: () => void;
  /** The other side says that this member was removed for good. */
  readonly removed: () => void;
}

export class RaftLink {
  readonly #ends: Ends;
  readonly #modules: RaftLinkModules;
  readonly #queue = new LinkQueue();
  #dial: RaftDial | undefined;
  #redial: Timer | undefined;
  #failures = 0;
  #timeouts = 0;
  /** Whether the link was open, or may have been, since its last break was reported. */
  #mayBreak = true;
  #isClosed = false;
  /** Whether the last dial got no answer at all. */
  #isSilent = false;
  /** Whether a try is under way to find out if the peer is still silent. */
  #isKnocking = false;
  #isKeepAsked = false;
  #lost = 0;
  /** Whether it was logged that the other side is gone. */
  #isToldGone = false;
  /** Monotonic time of the last message sent. */
  #usedMs: number;

  /** `ends`: this member, and the one at the other end. */
  constructor(ends: Ends, modules: RaftLinkModules) {
    this.#ends = ends;
    this.#modules = modules;
    this.#usedMs = modules.clock.monotonic();
  }

  get idleMs(): number {
    return this.#modules.clock.monotonic() - this.#usedMs;
  }

  /** Takes a message; nothing is written before `flush`. */
  take(message: Message): void {
    if (this.#isClosed || !this.#queue.push(message)) this.#lost += 1;
  }

  /**
   * Writes the messages taken. If the connection is open, they are sent before the caller does anything else. All other
   * work (dialling, reporting lost messages) comes after the caller's.
   */
  flush(): void {
    this.#usedMs = this.#modules.clock.monotonic();
    if (this.#dial !== undefined && this.#isCurrent(this.#dial) && this.#lost === 0) return this.#flush();
    if (this.#isKeepAsked) return;
    this.#isKeepAsked = true;
    queueMicrotask(() => {
      this.#isKeepAsked = false;
      this.keep();
      this.#flush();
      this.#reportLost();
    });
  }

  /** Dials if there is no connection, or if the address or the certificate has changed since. */
  keep(): void {
    if (this.#isClosed) return;
    if (this.#dial !== undefined && !this.#isCurrent(this.#dial)) void this.#leave(this.#dial);
    if (this.#dial === undefined && this.#redial === undefined && !this.#isKnocking) this.#open();
  }

  /**
   * Ends the link so that the other side sees no break. Resolves once the last messages have arrived, or after a
   * moment.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#redial?.cancel();
    this.#redial = undefined;
    this.#queue.clear();
    if (this.#dial !== undefined) await this.#leave(this.#dial);
  }

  #isCurrent({ addr, certificate }: RaftDial): boolean {
    const now = this.#modules.addr();
    return (now === undefined || now === addr) && this.#modules.credentials().certificate === certificate;
  }

  /** nothing → dialling. What is written meanwhile is sent as soon as the connection is open. */
  #open(): void {
    const addr = this.#modules.addr();
    if (addr === undefined) {
      this.#lost += this.#queue.clear();
      return;
    }
    try {
      if (this.#isSilent) this.#knock(addr);
      else this.#dialAt(addr);
    } catch (error) {
      this.#failed(addr, messageOf(error));
    }
  }

  /**
   * nothing → dialling, once a silent address accepts a plain connection. A whole attempt there would hold a socket for
   * its entire wait.
   */
  #knock(addr: string): void {
    this.#isKnocking = true;
    const knocked = (failure: string | undefined): void => {
      this.#isKnocking = false;
      if (this.#isClosed) return;
      if (failure !== undefined) return this.#failed(addr, failure);
      this.#isSilent = false;
      this.keep();
      this.#flush();
      this.#reportLost();
    };
    probe(addr, this.#modules.clock).then(
      (outcome) => knocked(outcome === "unknown" ? `${addr} does not answer` : undefined),
      (error: unknown) => knocked(messageOf(error)),
    );
  }

  #dialAt(addr: string): void {
    const { clock, credentials, log } = this.#modules;
    const dial: RaftDial = new RaftDial(
      { ends: this.#ends, addr, credentials: credentials(), timeouts: this.#timeouts },
      {
        clock,
        ended: (error) => this.#ended(dial, error),
        opened: () => {
          this.#mayBreak = true;
          this.#timeouts = 0;
          log.debug("connected to manager", { raftId: this.#ends.to, addr });
          if (this.#isToldGone) log.info("manager reachable again", { raftId: this.#ends.to, addr });
          this.#isToldGone = false;
        },
      },
    );
    this.#dial = dial;
  }

  #flush(): void {
    const dial = this.#dial;
    if (dial === undefined) return;
    while (!this.#queue.isEmpty && dial.isWritable) {
      const messages = this.#queue.take();
      const bytes = dial.write(messages, () => {
        if (this.#dial === dial) this.#flush();
      });
      this.#modules.sent(messages.length, bytes);
    }
  }

  /** dialling or open → nothing, ended by the other side or a failure. Then it dials again. */
  #ended(dial: RaftDial, error: SwarmError | undefined): void {
    if (this.#dial !== dial) return;
    this.#dial = undefined;
    this.#isSilent = dial.wasSilent;
    if (dial.wasSilent) this.#timeouts += 1;
    const reason = error === undefined ? "ended by the other side" : error.message;
    if (error?.kind === "AlreadyExists") this.#modules.removed();
    const { heldMs } = dial;
    if (heldMs === undefined) {
      this.#lost += dial.early;
      return this.#failed(dial.addr, reason);
    }
    if (heldMs >= steadyMs || error?.kind === "Unavailable") this.#failures = 0;
    this.#broke(dial.addr, reason);
  }

  #broke(addr: string, reason: string): void {
    const { broken } = this.#modules;
    this.#openLater();
    this.#tellGone("connection to a manager lost", addr, reason);
    broken();
  }

  #failed(addr: string, reason: string): void {
    const { broken } = this.#modules;
    this.#openLater();
    this.#tellGone("manager unreachable", addr, reason);
    // Reports a break once more, because a dying process may still have accepted the probe's connection.
    if (this.#mayBreak) broken();
    this.#mayBreak = false;
  }

  /** Logged once, until the link is open again. */
  #tellGone(message: string, addr: string, reason: string): void {
    this.#isToldGone ||= this.#modules.troubles.warn(message, { raftId: this.#ends.to, addr, reason });
  }

  #openLater(): void {
    this.#lost += this.#queue.clear();
    this.#reportLost();
    this.#failures += 1;
    const delayMs = exponentialMs({ firstMs: backoffFirstMs, maxMs: backoffMaxMs }, this.#failures);
    this.#redial = this.#modules.clock.after(delayMs, () => {
      this.#redial = undefined;
      this.keep();
      this.#flush();
      this.#reportLost();
    });
  }

  /** dialling or open → nothing, ended by this side. */
  #leave(dial: RaftDial): Promise<void> {
    this.#dial = undefined;
    return dial.leave();
  }

  #reportLost(): void {
    const lost = this.#lost;
    this.#lost = 0;
    if (lost > 0) this.#modules.dropped(lost);
  }
}
