// The leader's end of the line for short requests. Each request is answered as soon as possible, in any order. It uses
// events, because iterators took a third of the time of a forwarded request.

import { type Log, messageOf, SwarmError } from "../../base/index.js";
import {
  ForwardedAnswers,
  ForwardedRequests,
  type NumberedAnswer,
  type NumberedRequest,
} from "../../gen/skep/v1/forward.js";
import type { Line, LineEvents } from "../connection/line.js";
import { statusOf } from "../connection/status.js";
import type { CallContext } from "../server/authorization.js";
import { type ForwardCalls, refuseWorker } from "./calls.js";
import type { ForwardAnswer } from "./message.js";
import {
  answerHead,
  batchBytesMax,
  exchangedMax,
  requestFrom,
  shortAnswerBytesMax,
  shortBody,
  unreadBytesMax,
} from "./pieces.js";

type What = NonNullable<NumberedAnswer["what"]>;

export function answerExchange(line: Line, context: CallContext, calls: ForwardCalls, log: Log): LineEvents {
  return new AnsweringExchange(line, context, calls, log).start();
}

class AnsweringExchange {
  readonly #line: Line;
  readonly #nodeId: string;
  readonly #calls: ForwardCalls;
  readonly #log: Log;
  readonly #closing: AbortSignal;
  readonly #open = new Map<number, AbortController>();
  #ready: NumberedAnswer[] = [];
  /** Bytes of the bodies in these answers. */
  #readyBytes = 0;
  readonly #onClosing = (): void => this.#fail(this.#closing.reason);
  #isFlushAsked = false;
  #isFull = false;
  #isOver = false;

  constructor(line: Line, { peer, closing }: CallContext, calls: ForwardCalls, log: Log) {
    this.#line = line;
    this.#nodeId = peer.node?.nodeId ?? "";
    this.#calls = calls;
    this.#log = log;
    this.#closing = closing;
  }

  start(): LineEvents {
    this.#closing.addEventListener("abort", this.#onClosing, { once: true });
    try {
      this.#closing.throwIfAborted();
      refuseWorker(this.#nodeId, this.#calls);
      // Tells the other side that it was accepted, even before there is a message.
      this.#line.open();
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
    if (what === undefined || this.#isOver) return;
    if (what.$case === "cancelled") {
      return this.#cancel(number);
    }
    // A manager that sends requests and does not read the answers is over its limit, too.
    if (this.#open.size + this.#ready.length >= exchangedMax) {
      return this.#fail(
        new SwarmError("ResourceExhausted", `more than ${exchangedMax} requests at once on one connection`),
      );
    }
    if (this.#open.has(number)) {
      return this.#fail(new SwarmError("InvalidArgument", `malformed requests: number ${number} is taken`));
    }
    const call = new AbortController();
    this.#open.set(number, call);
    void this.#answerTo(number, what.value, call);
  }

  #cancel(number: number): void {
    const call = this.#open.get(number);
    if (call === undefined) return this.#dropAnswer(number);
    call.abort(gone);
    this.#open.delete(number);
  }

  /** Never rejects. */
  async #answerTo(number: number, request: Parameters<typeof requestFrom>[0], call: AbortController): Promise<void> {
    let answer: What;
    try {
      refuseWorker(this.#nodeId, this.#calls);
      const answered = await this.#calls.handle(requestFrom(request, []), call.signal);
      answer = "notLeading" in answered ? { $case: "notLeading", value: this.#calls.leaderAddr() } : answerOf(answered);
    } catch (error) {
      answer = { $case: "failed", value: statusOf(error, this.#log).details };
    }
    // If this request was cancelled, its number may belong to another one by now.
    const isWanted = this.#open.get(number) === call && this.#open.delete(number);
    if (this.#readyBytes + bytesOf(answer) > unreadBytesMax) answer = { $case: "needsOwnStream", value: true };
    // Ends the resources behind an answer that is not sent.
    if (answer.$case === "needsOwnStream") call.abort(gone);
    if (isWanted) this.#queueAnswer(number, answer);
  }

  #dropAnswer(number: number): void {
    this.#ready = this.#ready.filter((answer) => {
      if (answer.number !== number) return true;
      this.#readyBytes -= bytesOf(answer.what);
      return false;
    });
  }

  #queueAnswer(number: number, what: What): void {
    if (this.#isOver) return;
    this.#ready.push({ number, what });
    this.#readyBytes += bytesOf(what);
    if (this.#open.size === 0) this.#flush();
    else this.#flushSoon();
  }

  /** With many requests, further answers of this turn go into the same message. */
  #flushSoon(): void {
    if (this.#isFlushAsked || this.#isOver) return;
    this.#isFlushAsked = true;
    setImmediate(() => {
      this.#isFlushAsked = false;
      this.#flush();
    });
  }

  #flush(): void {
    while (!this.#isOver && !this.#isFull && this.#ready.length > 0) {
      this.#isFull = !this.#line.write(ForwardedAnswers.encode({ answers: this.#next() }).finish());
    }
  }

  /** The answers for one message. */
  #next(): NumberedAnswer[] {
    let bytesTotal = 0;
    let count = 0;
    for (const { what } of this.#ready) {
      const bytes = bytesOf(what);
      if (count > 0 && bytesTotal + bytes > batchBytesMax) break;
      bytesTotal += bytes;
      count += 1;
    }
    this.#readyBytes -= bytesTotal;
    return this.#ready.splice(0, count);
  }

  #fail(error: unknown): void {
    if (this.#isOver) return;
    this.#stop();
    this.#line.end(statusOf(error, this.#log));
  }

  /** open → over: nobody waits for answers any more. */
  #stop(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#closing.removeEventListener("abort", this.#onClosing);
    for (const call of this.#open.values()) call.abort(gone);
    this.#open.clear();
    this.#ready = [];
    this.#readyBytes = 0;
  }
}

const gone = new SwarmError("Unavailable", "the caller stopped waiting for this answer");

function bytesOf(what: NumberedAnswer["what"]): number {
  return what?.$case === "answer" ? what.value.body.length : 0;
}

function answerOf({ status, headers, body }: ForwardAnswer): What {
  const bytes = shortBody(body, shortAnswerBytesMax);
  if (bytes === undefined) return { $case: "needsOwnStream", value: true };
  return { $case: "answer", value: answerHead(status, headers, false, bytes) };
}
