// Sends many short requests to the leader on one connection. A gRPC stream for each needs twice the processor time,
// and misses the target for writes (docs/internals/decisions.md).

import { type Clock, messageOf, onAbort, SwarmError, type Timer } from "../../base/index.ts";
import {
  ForwardedAnswers,
  ForwardedRequests,
  type NumberedAnswer,
  type NumberedRequest,
} from "../../gen/skep/v1/forward.ts";
import type { Credentials } from "../connection/credentials.ts";
import type { FramedConnection } from "../connection/framed.ts";
import { dialFramed } from "../connection/framed-dial.ts";
import { NotTheLeader } from "../connection/status.ts";
import type { ForwardAnswer, ForwardRequest } from "./message.ts";
import {
  batchBytesMax,
  headerRecord,
  pendingRequestsMax,
  requestBytes,
  shortRequestBytesMax,
  wholeRequest,
} from "./pieces.ts";

/** The protocol: numbered requests in one direction, and their responses in the other. */
export const requestsProtocol = "skep-requests/1";
/** The time from dialling to being accepted. */
const openMs = 2_000;
const pingMs = 10_000;
const pongMs = 10_000;

/** While a message is unanswered, further requests gather, but no longer than this. */
const batchDelayMs = 1;

interface Queued {
  readonly message: NumberedRequest;
  /** The size that `requestBytes` computes. */
  readonly bytes: number;
}

interface PendingCall {
  readonly resolve: (answer: ForwardAnswer | undefined) => void;
  readonly reject: (reason: unknown) => void;
  /** Stops listening to the caller's signal. */
  readonly release: () => void;
}

export interface RequestMultiplexerOptions {
  /** host:port. */
  readonly addr: string;
  readonly credentials: Credentials;
}

export class RequestMultiplexer {
  readonly #addr: string;
  readonly #connection: FramedConnection;
  readonly #openTimer: Timer;
  readonly #pending = new Map<number, PendingCall>();
  #queue: Queued[] = [];
  #lastNumber = 0;
  #isFlushScheduled = false;
  #batchTimer: NodeJS.Timeout | undefined;
  /** Whether a message was sent and nothing has come back since. */
  #isAwaitingResponse = false;
  #isFull = false;
  #endReason: SwarmError | undefined;

  constructor({ addr, credentials }: RequestMultiplexerOptions, { clock }: { readonly clock: Clock }) {
    this.#addr = addr;
    this.#connection = dialFramed({ protocol: requestsProtocol, addr, credentials, pingMs, pongMs }, { clock });
    this.#openTimer = clock.after(openMs, () =>
      this.#connection.destroy(new Error("ETIMEDOUT: the connection was not accepted")),
    );
    this.#connection.start({
      opened: () => this.#openTimer.cancel(),
      message: (bytes) => this.#onMessage(bytes),
      drained: () => {
        this.#isFull = false;
        this.#flush();
      },
      ended: (error) =>
        this.#end(error ?? new SwarmError("Unavailable", `${addr} closed the connection for forwarded requests`)),
    });
  }

  /** Whether the connection can take no more requests. */
  get isClosed(): boolean {
    return this.#endReason !== undefined;
  }

  /** Whether the request may use the connection: it is short, and not too many are open. */
  accepts(request: ForwardRequest): boolean {
    if (this.#endReason !== undefined || this.#pending.size >= pendingRequestsMax) return false;
    return !request.needsOwnStream && requestBytes(request) <= shortRequestBytesMax;
  }

  /**
   * Resolves with the leader's response; undefined if that needs a stream of its own. Rejects with the reason of
   * `signal`, with NotTheLeader, or with the reason why no response came.
   */
  ask(request: ForwardRequest, signal: AbortSignal): Promise<ForwardAnswer | undefined> {
    this.#lastNumber += 1;
    const number = this.#lastNumber;
    return new Promise((resolve, reject) => {
      const release = onAbort(signal, () => {
        this.#pending.delete(number);
        this.#cancel(number);
        reject(signal.reason as Error);
      });
      this.#pending.set(number, { resolve, reject, release });
      this.#send({ number, what: { $case: "request", value: wholeRequest(request) } }, requestBytes(request));
    });
  }

  close(): void {
    this.#end(new SwarmError("Unavailable", "the connection to the leader was closed"));
    this.#connection.end();
  }

  #onMessage(bytes: Uint8Array): void {
    let answers: readonly NumberedAnswer[];
    try {
      ({ answers } = ForwardedAnswers.decode(bytes));
    } catch (error) {
      return this.#connection.destroy(new Error(`malformed responses: ${messageOf(error)}`));
    }
    for (const answer of answers) this.#handleAnswer(answer);
    this.#isAwaitingResponse = false;
    if (this.#queue.length > 0) this.#flushSoon();
  }

  /**
   * Cancels a request. A request that was not sent yet is dropped. Otherwise cancelled requests would pile up when the
   * leader does not read.
   */
  #cancel(number: number): void {
    const at = this.#queue.findIndex(({ message }) => message.number === number);
    if (at >= 0) this.#queue.splice(at, 1);
    else this.#send({ number, what: { $case: "cancelled", value: true } }, 0);
  }

  #send(message: NumberedRequest, bytes: number): void {
    if (this.#endReason) return;
    this.#queue.push({ message, bytes });
    // A single request is sent at once. While others are under way, new ones share a message, because a message costs
    // both ends more than its content.
    if (this.#pending.size <= 1) this.#flush();
    else if (this.#isAwaitingResponse) this.#batchTimer ??= setTimeout(() => this.#flush(), batchDelayMs);
    else this.#flushSoon();
  }

  #flushSoon(): void {
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    setImmediate(() => {
      this.#isFlushScheduled = false;
      this.#flush();
    });
  }

  #flush(): void {
    clearTimeout(this.#batchTimer);
    this.#batchTimer = undefined;
    while (!this.#endReason && !this.#isFull && this.#queue.length > 0) {
      let bytesTotal = 0;
      let count = 0;
      for (const { bytes } of this.#queue) {
        bytesTotal += bytes;
        if (count > 0 && bytesTotal > batchBytesMax) break;
        count += 1;
      }
      const requests = this.#queue.splice(0, count).map(({ message }) => message);
      this.#isFull = !this.#connection.write(ForwardedRequests.encode({ requests }).finish());
      this.#isAwaitingResponse = true;
    }
  }

  #handleAnswer({ number, what }: NumberedAnswer): void {
    const open = this.#pending.get(number);
    if (open === undefined || what === undefined) return;
    this.#pending.delete(number);
    open.release();
    switch (what.$case) {
      case "answer": {
        const { status, headers, body } = what.value;
        return open.resolve({ status, headers: headerRecord(headers), body: { kind: "bytes", bytes: body } });
      }
      case "needsOwnStream":
        return open.resolve(undefined);
      case "notLeading":
        return open.reject(new NotTheLeader(what.value));
      case "failed":
        return open.reject(new SwarmError("Unavailable", `${this.#addr}: ${what.value}`));
      default:
        return what satisfies never;
    }
  }

  /** open → over: all callers learn that no response came. */
  #end(error: SwarmError): void {
    this.#endReason ??= error;
    this.#openTimer.cancel();
    this.#queue = [];
    clearTimeout(this.#batchTimer);
    for (const [number, open] of [...this.#pending]) {
      this.#pending.delete(number);
      open.release();
      open.reject(error);
    }
  }
}
