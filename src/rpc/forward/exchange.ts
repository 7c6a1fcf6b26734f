// Sends many short requests to the leader on one line. A gRPC stream for each needs twice the processor time,
// and misses the target for writes (docs/decisions.md).

import { type Clock, messageOf, onAbort, SwarmError, type Timer } from "../../base/index.js";
import {
  ForwardedAnswers,
  ForwardedRequests,
  type NumberedAnswer,
  type NumberedRequest,
} from "../../gen/skep/v1/forward.js";
import type { Credentials } from "../connection/credentials.js";
import type { Line } from "../connection/line.js";
import { dialLine } from "../connection/line-dial.js";
import { NotTheLeader } from "../connection/status.js";
import type { ForwardAnswer, ForwardRequest } from "./message.js";
import { batchBytesMax, exchangedMax, headersOf, requestBytes, shortRequestBytesMax, wholeRequest } from "./pieces.js";

/** The protocol: numbered requests in one direction, and their answers in the other. */
export const requestsProtocol = "skep-requests/1";
/** The time from dialling to being accepted. */
const openMs = 2_000;
const pingMs = 10_000;
const pongMs = 10_000;

/** While a message is unanswered, further requests gather, but no longer than this. */
const gatherMs = 1;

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

export interface ExchangeOptions {
  /** host:port. */
  readonly addr: string;
  readonly credentials: Credentials;
}

export class Exchange {
  readonly #addr: string;
  readonly #line: Line;
  readonly #late: Timer;
  readonly #open = new Map<number, PendingCall>();
  #queue: Queued[] = [];
  #lastNumber = 0;
  #isFlushAsked = false;
  #gathering: NodeJS.Timeout | undefined;
  /** Whether a message was sent and nothing has come back since. */
  #isAwaiting = false;
  #isFull = false;
  #over: SwarmError | undefined;

  constructor({ addr, credentials }: ExchangeOptions, { clock }: { readonly clock: Clock }) {
    this.#addr = addr;
    this.#line = dialLine({ protocol: requestsProtocol, addr, credentials, pingMs, pongMs }, { clock });
    this.#late = clock.after(openMs, () => this.#line.destroy(new Error("ETIMEDOUT: the connection was not accepted")));
    this.#line.start({
      opened: () => this.#late.cancel(),
      message: (bytes) => this.#take(bytes),
      drained: () => {
        this.#isFull = false;
        this.#flush();
      },
      ended: (error) =>
        this.#end(error ?? new SwarmError("Unavailable", `${addr} closed the connection for forwarded requests`)),
    });
  }

  /** Whether the line can take no more requests. */
  get isOver(): boolean {
    return this.#over !== undefined;
  }

  /** Whether the request may use the line: it is short, and not too many are open. */
  takes(request: ForwardRequest): boolean {
    if (this.#over !== undefined || this.#open.size >= exchangedMax) return false;
    return !request.needsOwnStream && requestBytes(request) <= shortRequestBytesMax;
  }

  /**
   * Resolves with the leader's answer; undefined if that needs a stream of its own. Rejects with the reason of `signal`,
   * with NotTheLeader, or with the reason why no answer came.
   */
  ask(request: ForwardRequest, signal: AbortSignal): Promise<ForwardAnswer | undefined> {
    this.#lastNumber += 1;
    const number = this.#lastNumber;
    return new Promise((resolve, reject) => {
      const release = onAbort(signal, () => {
        this.#open.delete(number);
        this.#cancel(number);
        reject(signal.reason as Error);
      });
      this.#open.set(number, { resolve, reject, release });
      this.#send({ number, what: { $case: "request", value: wholeRequest(request) } }, requestBytes(request));
    });
  }

  close(): void {
    this.#end(new SwarmError("Unavailable", "the connection to the leader was closed"));
    this.#line.end();
  }

  #take(bytes: Uint8Array): void {
    let answers: readonly NumberedAnswer[];
    try {
      ({ answers } = ForwardedAnswers.decode(bytes));
    } catch (error) {
      return this.#line.destroy(new Error(`malformed answers: ${messageOf(error)}`));
    }
    for (const answer of answers) this.#answered(answer);
    this.#isAwaiting = false;
    if (this.#queue.length > 0) this.#flushSoon();
  }

  /**
   * A request that was not sent yet is dropped. Otherwise cancelled requests would pile up when the leader does not
   * read.
   */
  #cancel(number: number): void {
    const at = this.#queue.findIndex(({ message }) => message.number === number);
    if (at >= 0) this.#queue.splice(at, 1);
    else this.#send({ number, what: { $case: "cancelled", value: true } }, 0);
  }

  #send(message: NumberedRequest, bytes: number): void {
    if (this.#over) return;
    this.#queue.push({ message, bytes });
    // A single request is sent at once. While others are under way, new ones share a message, because a message costs
    // both ends more than its content.
    if (this.#open.size <= 1) this.#flush();
    else if (this.#isAwaiting) this.#gathering ??= setTimeout(() => this.#flush(), gatherMs);
    else this.#flushSoon();
  }

  #flushSoon(): void {
    if (this.#isFlushAsked) return;
    this.#isFlushAsked = true;
    setImmediate(() => {
      this.#isFlushAsked = false;
      this.#flush();
    });
  }

  #flush(): void {
    clearTimeout(this.#gathering);
    this.#gathering = undefined;
    while (!this.#over && !this.#isFull && this.#queue.length > 0) {
      let bytesTotal = 0;
      let count = 0;
      for (const { bytes } of this.#queue) {
        bytesTotal += bytes;
        if (count > 0 && bytesTotal > batchBytesMax) break;
        count += 1;
      }
      const requests = this.#queue.splice(0, count).map(({ message }) => message);
      this.#isFull = !this.#line.write(ForwardedRequests.encode({ requests }).finish());
      this.#isAwaiting = true;
    }
  }

  #answered({ number, what }: NumberedAnswer): void {
    const open = this.#open.get(number);
    if (open === undefined || what === undefined) return;
    this.#open.delete(number);
    open.release();
    switch (what.$case) {
      case "answer": {
        const { status, headers, body } = what.value;
        return open.resolve({ status, headers: headersOf(headers), body: { kind: "bytes", bytes: body } });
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

  /** open → over: all callers learn that no answer came. */
  #end(error: SwarmError): void {
    this.#over ??= error;
    this.#late.cancel();
    this.#queue = [];
    clearTimeout(this.#gathering);
    for (const [number, open] of [...this.#open]) {
      this.#open.delete(number);
      open.release();
      open.reject(error);
    }
  }
}
