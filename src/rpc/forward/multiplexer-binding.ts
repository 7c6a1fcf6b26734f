// The leader's end of the connection for short requests. Each request is answered as soon as possible, in any order. It
// uses events, because iterators took a third of the time of a forwarded request.

import { type Log, messageOf, SwarmError } from "../../base/index.ts";
import {
  ForwardedAnswers,
  ForwardedRequests,
  type NumberedAnswer,
  type NumberedRequest,
} from "../../gen/skep/v1/forward.ts";
import type { FramedConnection, FramedConnectionEvents } from "../connection/framed.ts";
import { toCallStatus } from "../connection/status.ts";
import type { CallContext } from "../server/authorization.ts";
import { type ForwardCalls, requireManager } from "./calls.ts";
import type { ForwardAnswer } from "./message.ts";
import {
  answerHead,
  batchBytesMax,
  pendingRequestsMax,
  requestFrom,
  shortAnswerBytesMax,
  shortBody,
  unreadBytesMax,
} from "./pieces.ts";

type AnswerBody = NonNullable<NumberedAnswer["what"]>;

export function serveMultiplexed(
  connection: FramedConnection,
  context: CallContext,
  calls: ForwardCalls,
  log: Log,
): FramedConnectionEvents {
  return new MultiplexedRequestHandler(connection, context, calls, log).start();
}

class MultiplexedRequestHandler {
  readonly #connection: FramedConnection;
  readonly #nodeId: string;
  readonly #calls: ForwardCalls;
  readonly #log: Log;
  readonly #closing: AbortSignal;
  readonly #pending = new Map<number, AbortController>();
  #ready: NumberedAnswer[] = [];
  /** Bytes of the bodies in these responses. */
  #readyBytes = 0;
  readonly #onClosing = (): void => this.#fail(this.#closing.reason);
  #isFlushScheduled = false;
  #isFull = false;
  #isClosed = false;

  constructor(connection: FramedConnection, { peer, closing }: CallContext, calls: ForwardCalls, log: Log) {
    this.#connection = connection;
    this.#nodeId = peer.node?.nodeId ?? "";
    this.#calls = calls;
    this.#log = log;
    this.#closing = closing;
  }

  start(): FramedConnectionEvents {
    this.#closing.addEventListener("abort", this.#onClosing, { once: true });
    try {
      this.#closing.throwIfAborted();
      requireManager(this.#nodeId, this.#calls);
      // Tells the other side that it was accepted, even before there is a message.
      this.#connection.open();
    } catch (error) {
      this.#fail(error);
    }
    return {
      message: (bytes) => this.#onMessage(bytes),
      drained: () => {
        this.#isFull = false;
        this.#flush();
      },
      ended: () => this.#stop(),
    };
  }

  #onMessage(bytes: Uint8Array): void {
    let requests: readonly NumberedRequest[];
    try {
      ({ requests } = ForwardedRequests.decode(bytes));
    } catch (error) {
      return this.#fail(new SwarmError("InvalidArgument", `malformed requests: ${messageOf(error)}`));
    }
    for (const request of requests) this.#onRequest(request);
  }

  #onRequest({ number, what }: NumberedRequest): void {
    if (what === undefined || this.#isClosed) return;
    if (what.$case === "cancelled") {
      return this.#cancel(number);
    }
    // A manager that sends requests and does not read the responses is over its limit, too.
    if (this.#pending.size + this.#ready.length >= pendingRequestsMax) {
      return this.#fail(
        new SwarmError("ResourceExhausted", `more than ${pendingRequestsMax} requests at once on one connection`),
      );
    }
    if (this.#pending.has(number)) {
      return this.#fail(new SwarmError("InvalidArgument", `malformed requests: number ${number} is already in use`));
    }
    const call = new AbortController();
    this.#pending.set(number, call);
    void this.#handleRequest(number, what.value, call);
  }

  #cancel(number: number): void {
    const call = this.#pending.get(number);
    if (call === undefined) return this.#dropAnswer(number);
    call.abort(cancelledError);
    this.#pending.delete(number);
  }

  /** Never rejects. */
  async #handleRequest(
    number: number,
    request: Parameters<typeof requestFrom>[0],
    call: AbortController,
  ): Promise<void> {
    let answer: AnswerBody;
    try {
      requireManager(this.#nodeId, this.#calls);
      const answered = await this.#calls.handle(requestFrom(request, []), call.signal);
      answer =
        "notLeading" in answered ? { $case: "notLeading", value: this.#calls.leaderAddr() } : toAnswerBody(answered);
    } catch (error) {
      answer = { $case: "failed", value: toCallStatus(error, this.#log).details };
    }
    // If this request was cancelled, its number may belong to another one by now.
    const isStillPending = this.#pending.get(number) === call && this.#pending.delete(number);
    // `needsOwnStream` tells the caller to ask again on a separate stream, because the response is too large for here.
    if (this.#readyBytes + answerBytes(answer) > unreadBytesMax) answer = { $case: "needsOwnStream", value: true };
    // Ends the resources behind a response that is not sent.
    if (answer.$case === "needsOwnStream") call.abort(cancelledError);
    if (isStillPending) this.#queueAnswer(number, answer);
  }

  #dropAnswer(number: number): void {
    this.#ready = this.#ready.filter((answer) => {
      if (answer.number !== number) return true;
      this.#readyBytes -= answerBytes(answer.what);
      return false;
    });
  }

  #queueAnswer(number: number, what: AnswerBody): void {
    if (this.#isClosed) return;
    this.#ready.push({ number, what });
    this.#readyBytes += answerBytes(what);
    if (this.#pending.size === 0) this.#flush();
    else this.#flushSoon();
  }

  /** With many requests, further answers of this turn go into the same message. */
  #flushSoon(): void {
    if (this.#isFlushScheduled || this.#isClosed) return;
    this.#isFlushScheduled = true;
    setImmediate(() => {
      this.#isFlushScheduled = false;
      this.#flush();
    });
  }

  #flush(): void {
    while (!this.#isClosed && !this.#isFull && this.#ready.length > 0) {
      this.#isFull = !this.#connection.write(ForwardedAnswers.encode({ answers: this.#nextBatch() }).finish());
    }
  }

  /** The responses for one message. */
  #nextBatch(): NumberedAnswer[] {
    let bytesTotal = 0;
    let count = 0;
    for (const { what } of this.#ready) {
      const bytes = answerBytes(what);
      if (count > 0 && bytesTotal + bytes > batchBytesMax) break;
      bytesTotal += bytes;
      count += 1;
    }
    this.#readyBytes -= bytesTotal;
    return this.#ready.splice(0, count);
  }

  #fail(error: unknown): void {
    if (this.#isClosed) return;
    this.#stop();
    this.#connection.end(toCallStatus(error, this.#log));
  }

  /** open → over: nobody waits for responses any more. */
  #stop(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#closing.removeEventListener("abort", this.#onClosing);
    for (const call of this.#pending.values()) call.abort(cancelledError);
    this.#pending.clear();
    this.#ready = [];
    this.#readyBytes = 0;
  }
}

const cancelledError = new SwarmError("Unavailable", "the caller stopped waiting for this response");

function answerBytes(what: NumberedAnswer["what"]): number {
  return what?.$case === "answer" ? what.value.body.length : 0;
}

function toAnswerBody({ status, headers, body }: ForwardAnswer): AnswerBody {
  const bytes = shortBody(body, shortAnswerBytesMax);
  if (bytes === undefined) return { $case: "needsOwnStream", value: true };
  return { $case: "answer", value: answerHead(status, headers, false, bytes) };
}
