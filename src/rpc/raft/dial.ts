// One attempt to reach another member, and the connection that results. It uses the current credentials.

import { type Clock, exponentialMs, type SwarmError, type Timer } from "../../base/index.ts";
import type { Message } from "../../gen/skep/raft/v1/messages.ts";
import { Batch } from "../../gen/skep/raft/v1/transport.ts";
import type { Credentials } from "../connection/credentials.ts";
import type { FramedConnection } from "../connection/framed.ts";
import { dialFramed } from "../connection/framed-dial.ts";
import type { LinkEndpoints } from "./messages.ts";

/** The protocol: batches of messages from one member to another. */
export const raftProtocol = "skep-raft/1";
/**
 * The time from dialling to being accepted. It doubles after each dial that ran out of time, because a starved machine
 * would otherwise never finish a handshake.
 */
const openFirstMs = 1_000;
const openMaxMs = 8_000;
/** The maximum number of batches that the connection has taken and not written yet. */
const writesMax = 2;
/**
 * A peer that vanished is noticed after the sum of both times. TCP alone would repeat its packets less and less often.
 */
const pingMs = 2_000;
const pongMs = 2_000;

export interface RaftDialOptions {
  readonly ends: LinkEndpoints;
  readonly addr: string;
  readonly credentials: Credentials;
  /** The dials that ran out of time since the link was last open. */
  readonly timeouts: number;
}

export interface RaftDialModules {
  readonly clock: Clock;
  /** The other side has accepted the connection. */
  readonly opened: () => void;
  /**
   * The connection is over. An error: the other side or a failure ended it; undefined: it ended cleanly. Also called
   * after `leave`.
   */
  readonly ended: (error: SwarmError | undefined) => void;
}

export class RaftDial {
  readonly addr: string;
  readonly certificate: string;
  readonly #ends: LinkEndpoints;
  readonly #clock: Clock;
  readonly #connection: FramedConnection;
  readonly #openTimer: Timer;
  #openedMs: number | undefined;
  #sentBeforeOpen = 0;
  #timedOut = false;
  #writes = 0;
  #onClosed = (): void => {};

  /**
   * Throws when the address or the credentials are invalid. What is written is sent as soon as the connection is open.
   */
  constructor({ ends, addr, credentials, timeouts }: RaftDialOptions, { clock, opened, ended }: RaftDialModules) {
    this.addr = addr;
    this.certificate = credentials.certificate;
    this.#ends = ends;
    this.#clock = clock;
    this.#connection = dialFramed({ protocol: raftProtocol, addr, credentials, pingMs, pongMs }, { clock });
    this.#openTimer = clock.after(exponentialMs({ firstMs: openFirstMs, maxMs: openMaxMs }, timeouts + 1), () => {
      this.#timedOut = true;
      this.#connection.destroy(new Error("ETIMEDOUT: the connection was not accepted"));
    });
    this.#connection.start({
      message: () => {},
      opened: () => {
        this.#openTimer.cancel();
        this.#openedMs = clock.monotonic();
        opened();
      },
      ended: (error) => {
        this.#openTimer.cancel();
        this.#onClosed();
        ended(error);
      },
    });
    // An empty batch names sender and receiver, which the other side needs before it accepts the connection.
    this.write([], () => {});
  }

  /** The time since the other side accepted the connection; undefined: it never did. */
  get uptimeMs(): number | undefined {
    return this.#openedMs === undefined ? undefined : this.#clock.monotonic() - this.#openedMs;
  }

  /** Messages written before that. */
  get sentBeforeOpen(): number {
    return this.#sentBeforeOpen;
  }

  /** Whether it ended because the other side did not respond at all. */
  get timedOut(): boolean {
    return this.#timedOut;
  }

  get isWritable(): boolean {
    return this.#writes < writesMax;
  }

  /**
   * Writes one message of the connection and returns its bytes. `done`: called when the socket has taken it, or never
   * will.
   */
  write(messages: readonly Message[], done: () => void): number {
    if (this.#openedMs === undefined) this.#sentBeforeOpen += messages.length;
    const bytes = Batch.encode({ from: this.#ends.from, to: this.#ends.to, messages }).finish();
    this.#writes += 1;
    this.#connection.write(bytes, () => {
      this.#writes -= 1;
      done();
    });
    return bytes.length;
  }

  /**
   * Ends the connection so that the other side sees no break. Resolves once the last messages have arrived, or after a
   * moment.
   */
  leave(): Promise<void> {
    this.#openTimer.cancel();
    return new Promise((resolve) => {
      this.#onClosed = resolve;
      this.#connection.end();
    });
  }
}
