// The link to one other member: a framed connection that is dialled again whenever it ends. Messages wait in a bounded
// queue. Those that come while two batches are being written go into the next one.

import {
  type Clock,
  exponentialMs,
  type Log,
  messageOf,
  type SwarmError,
  type ThrottledLog,
  type Timer,
} from "../../base/index.ts";
import type { Message } from "../../gen/skep/raft/v1/messages.ts";
import type { Credentials } from "../connection/credentials.ts";
import { RaftDial } from "./dial.ts";
import { probePeer } from "./link-probe.ts";
import type { LinkEndpoints } from "./messages.ts";
import { LinkQueue } from "./queue.ts";

/** The wait before dialling again; it doubles with each failure in a row. */
const backoffFirstMs = 10;
const backoffMaxMs = 500;
/**
 * A link that lasted this long resets the count of failures. So does a link that broke (Unavailable) instead of being
 * ended for a reason.
 */
const stableMs = 1_000;
/**
 * A *probe* is a plain TCP connect. Its usual timeout is too short for another continent, so every fourth is longer.
 */
const patientProbe = { every: 4, ms: 1_000 };
/**
 * The responses of a manager of this swarm to a member that was removed or replaced, or whose certificate has expired.
 */
const refusalKinds: readonly SwarmError["kind"][] = ["AlreadyExists", "PermissionDenied", "FailedPrecondition"];

export interface RaftLinkModules {
  readonly clock: Clock;
  readonly log: Log;
  /** For warnings that may repeat very often. */
  readonly warningLog: ThrottledLog;
  /** The peer's address, as far as it is known now. */
  readonly addr: () => string | undefined;
  readonly credentials: () => Credentials;
  /** Messages were dropped. Called once for all messages of one moment, and never from within `send`. */
  readonly dropped: (messages: number) => void;
  readonly sent: (messages: number, bytes: number) => void;
  readonly broken: () => void;
  /** The other side says that this member was removed for good. */
  readonly removed: () => void;
  /** The other side runs, and does not accept this member. */
  readonly refused: (reason: string) => void;
}

export class RaftLink {
  readonly #ends: LinkEndpoints;
  readonly #modules: RaftLinkModules;
  readonly #queue = new LinkQueue();
  #dial: RaftDial | undefined;
  #redial: Timer | undefined;
  #failures = 0;
  #timeouts = 0;
  /** Whether the link was open, or may have been, since its last break was reported. */
  #shouldReportBreak = true;
  #isClosed = false;
  /** Whether the last dial got no response at all. */
  #lastDialTimedOut = false;
  /** Whether a try is under way to find out if the peer is still silent. */
  #isProbing = false;
  #isConnectScheduled = false;
  #droppedCount = 0;
  /** Whether it was logged that the other side is gone. */
  #isOutageLogged = false;
  /** Monotonic time of the last message sent. */
  #lastUsedMs: number;

  /** `ends`: this member, and the one at the other end. */
  constructor(ends: LinkEndpoints, modules: RaftLinkModules) {
    this.#ends = ends;
    this.#modules = modules;
    this.#lastUsedMs = modules.clock.monotonic();
  }

  get idleMs(): number {
    return this.#modules.clock.monotonic() - this.#lastUsedMs;
  }

  /** Takes a message; nothing is written before `flush`. */
  enqueue(message: Message): void {
    if (this.#isClosed || !this.#queue.push(message)) this.#droppedCount += 1;
  }

  /**
   * Writes the messages taken. If the connection is open, they are sent before the caller does anything else. All other
   * work (dialling, reporting lost messages) comes after the caller's.
   */
  flush(): void {
    this.#lastUsedMs = this.#modules.clock.monotonic();
    if (this.#dial !== undefined && this.#isCurrent(this.#dial) && this.#droppedCount === 0) return this.#flush();
    if (this.#isConnectScheduled) return;
    this.#isConnectScheduled = true;
    queueMicrotask(() => {
      this.#isConnectScheduled = false;
      this.ensureConnected();
      this.#flush();
      this.#reportDropped();
    });
  }

  /** Dials if there is no connection, or if the address or the certificate has changed since. */
  ensureConnected(): void {
    if (this.#isClosed) return;
    if (this.#dial !== undefined && !this.#isCurrent(this.#dial)) void this.#closeDial(this.#dial);
    if (this.#dial === undefined && this.#redial === undefined && !this.#isProbing) this.#open();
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
    if (this.#dial !== undefined) await this.#closeDial(this.#dial);
  }

  #isCurrent({ addr, certificate }: RaftDial): boolean {
    const now = this.#modules.addr();
    return (now === undefined || now === addr) && this.#modules.credentials().certificate === certificate;
  }

  /** nothing → dialling. What is written meanwhile is sent as soon as the connection is open. */
  #open(): void {
    const addr = this.#modules.addr();
    if (addr === undefined) {
      this.#droppedCount += this.#queue.clear();
      return;
    }
    try {
      if (this.#lastDialTimedOut) this.#probeBeforeDial(addr);
      else this.#dialAt(addr);
    } catch (error) {
      this.#onDialFailed(addr, messageOf(error));
    }
  }

  /**
   * nothing → dialling, once a silent address accepts a plain connection. A whole attempt there would hold a socket for
   * its entire wait.
   */
  #probeBeforeDial(addr: string): void {
    this.#isProbing = true;
    const onProbed = (failure: string | undefined): void => {
      this.#isProbing = false;
      if (this.#isClosed) return;
      if (failure !== undefined) return this.#onDialFailed(addr, failure);
      this.#lastDialTimedOut = false;
      this.ensureConnected();
      this.#flush();
      this.#reportDropped();
    };
    const { clock, credentials } = this.#modules;
    const limitMs = this.#failures % patientProbe.every === 0 ? patientProbe.ms : undefined;
    probePeer({ addr, credentials: credentials() }, clock, limitMs).then(
      (outcome) => onProbed(outcome === "unknown" ? `${addr} is not responding` : undefined),
      (error: unknown) => onProbed(messageOf(error)),
    );
  }

  #dialAt(addr: string): void {
    const { clock, credentials, log } = this.#modules;
    const dial: RaftDial = new RaftDial(
      { ends: this.#ends, addr, credentials: credentials(), timeouts: this.#timeouts },
      {
        clock,
        ended: (error) => this.#onDialEnded(dial, error),
        opened: () => {
          this.#shouldReportBreak = true;
          this.#timeouts = 0;
          log.debug("connected to manager", { raftId: this.#ends.to, addr });
          if (this.#isOutageLogged) log.info("manager reachable again", { raftId: this.#ends.to, addr });
          this.#isOutageLogged = false;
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
  #onDialEnded(dial: RaftDial, error: SwarmError | undefined): void {
    if (this.#dial !== dial) return;
    this.#dial = undefined;
    this.#lastDialTimedOut = dial.timedOut;
    if (dial.timedOut) this.#timeouts += 1;
    const reason = error === undefined ? "ended by the peer" : error.message;
    // That is how a peer says that this member's Raft ID was removed for good.
    if (error?.kind === "AlreadyExists") this.#modules.removed();
    if (error && refusalKinds.includes(error.kind)) this.#modules.refused(reason);
    const { uptimeMs } = dial;
    if (uptimeMs === undefined) {
      this.#droppedCount += dial.sentBeforeOpen;
      return this.#onDialFailed(dial.addr, reason);
    }
    if (uptimeMs >= stableMs || error?.kind === "Unavailable") this.#failures = 0;
    this.#onConnectionLost(dial.addr, reason);
  }

  #onConnectionLost(addr: string, reason: string): void {
    const { broken } = this.#modules;
    this.#scheduleRedial();
    // @log Skep retries. If this recurs, fix the cause that the line gives.
    this.#warnOnce("connection to a manager lost", addr, reason);
    broken();
  }

  #onDialFailed(addr: string, reason: string): void {
    const { broken } = this.#modules;
    this.#scheduleRedial();
    // @log Check that the manager is running, that port 2377/tcp is open, and that its certificate is valid.
    this.#warnOnce("manager unreachable", addr, reason);
    // Reports a break once more, because a dying process may still have accepted the probe's connection.
    if (this.#shouldReportBreak) broken();
    this.#shouldReportBreak = false;
  }

  /** Logs a warning once, until the link is open again. */
  #warnOnce(message: string, addr: string, reason: string): void {
    this.#isOutageLogged ||= this.#modules.warningLog.warn(message, { raftId: this.#ends.to, addr, reason });
  }

  #scheduleRedial(): void {
    this.#droppedCount += this.#queue.clear();
    this.#reportDropped();
    this.#failures += 1;
    const delayMs = exponentialMs({ firstMs: backoffFirstMs, maxMs: backoffMaxMs }, this.#failures);
    this.#redial = this.#modules.clock.after(delayMs, () => {
      this.#redial = undefined;
      this.ensureConnected();
      this.#flush();
      this.#reportDropped();
    });
  }

  /** dialling or open → nothing, ended by this side. */
  #closeDial(dial: RaftDial): Promise<void> {
    this.#dial = undefined;
    return dial.leave();
  }

  #reportDropped(): void {
    const lost = this.#droppedCount;
    this.#droppedCount = 0;
    if (lost > 0) this.#modules.dropped(lost);
  }
}
