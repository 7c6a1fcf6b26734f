// Forwards requests to the leader. Short requests share a framed connection, and each of the others has a gRPC stream.

import { type ClientDuplexStream, Metadata, type ServiceError } from "@grpc/grpc-js";
import { type Clock, type Log, onAbort, SwarmError } from "../../base/index.ts";
import type { ForwardedAnswer, ForwardedRequest } from "../../gen/skep/v1/forward.ts";
import { ForwardClient } from "../../gen/skep/v1/forward_service.ts";
import type { Credentials } from "../connection/credentials.ts";
import { clientTo } from "../connection/dial.ts";
import { dialError } from "../connection/dial-error.ts";
import { NotTheLeader } from "../connection/status.ts";
import { readAll, write } from "../connection/stream.ts";
import { bufferedAnswerBytesMax, type ForwardAnswer, type ForwardRequest } from "./message.ts";
import { RequestMultiplexer } from "./multiplexer.ts";
import { concatChunks, headerRecord, requestMessages } from "./pieces.ts";
import { asRelayed } from "./relay.ts";

export interface LeaderLinkModules {
  /** The current credentials. After a change, later calls use a new connection. */
  readonly credentials: () => Credentials;
  readonly clock: Clock;
  readonly log: Log;
}

/** The unread bytes of one streamed response. HTTP/2's 64 KiB would allow 0.6 MB/s at a round trip of 100 ms. */
const windowBytes = 2 * 1024 * 1024;

type Stream = ClientDuplexStream<ForwardedRequest, ForwardedAnswer>;

export class LeaderLink {
  readonly #modules: LeaderLinkModules;
  #channel: Channel | undefined;

  constructor(modules: LeaderLinkModules) {
    this.#modules = modules;
  }

  /** Connects before the first request. Called when a new leader becomes known. */
  prepare(addr: string): void {
    this.#channelTo(addr).prepare();
  }

  /**
   * Resolves with the leader's response, which may be a refusal. A short response is complete by then: if the leader
   * dies while it sends, the call fails instead of giving half a response. Rejects with the reason of `signal`, with
   * NotTheLeader, or with a SwarmError that says why no response came. A later abort ends a streamed body.
   */
  async forward(addr: string, request: ForwardRequest, signal: AbortSignal): Promise<ForwardAnswer> {
    signal.throwIfAborted();
    const channel = this.#channelTo(addr);
    return (
      (await this.#forwardOnSharedConnection(channel, request, signal)) ??
      (await this.#forwardOnStream(channel, "ask", request, signal))
    );
  }

  /** Sends the request of a task to any manager. It resolves and rejects as `forward` does. */
  async relay(addr: string, taskId: string, request: ForwardRequest, signal: AbortSignal): Promise<ForwardAnswer> {
    signal.throwIfAborted();
    return await this.#forwardOnStream(this.#channelTo(addr), "relay", asRelayed(taskId, request), signal);
  }

  /** Calls under way may end; a later call makes a new connection. */
  close(): void {
    if (this.#channel) this.#drop(this.#channel);
  }

  /** Sends the request on the shared connection; undefined if it needs a stream of its own. */
  async #forwardOnSharedConnection(
    channel: Channel,
    request: ForwardRequest,
    signal: AbortSignal,
  ): Promise<ForwardAnswer | undefined> {
    const multiplexer = channel.multiplexer();
    if (!multiplexer.accepts(request)) return undefined;
    channel.callStarted();
    try {
      return await multiplexer.ask(request, signal);
    } catch (error) {
      if (multiplexer.isClosed) this.#drop(channel);
      throw error instanceof SwarmError && !signal.aborted ? asUnavailable(error) : error;
    } finally {
      channel.callEnded();
    }
  }

  async #forwardOnStream(
    channel: Channel,
    method: "ask" | "relay",
    request: ForwardRequest,
    signal: AbortSignal,
  ): Promise<ForwardAnswer> {
    const { addr } = channel;
    const stream: Stream = channel.client[method](new Metadata());
    channel.callStarted();
    const abortController = new AbortController();
    const end = (reason: unknown): void => {
      abortController.abort(reason);
      stream.cancel();
    };
    const unlisten = onAbort(signal, () => end(signal.reason));
    stream.on("error", (error: ServiceError) => {
      const reason = asUnavailable(dialError(error, addr));
      if (!abortController.signal.aborted && !(reason instanceof NotTheLeader)) this.#drop(channel);
      abortController.abort(reason);
    });
    stream.once("status", () => {
      unlisten();
      channel.callEnded();
    });
    // An error in sending also shows in receiving.
    send(stream, request, abortController.signal).catch(() => undefined);
    const messages = readAll<ForwardedAnswer>(stream, abortController.signal);
    try {
      return await receive(messages, addr, end);
    } catch (error) {
      end(error);
      throw error;
    }
  }

  #channelTo(addr: string): Channel {
    const credentials = this.#modules.credentials();
    const known = this.#channel;
    if (known?.addr === addr && known.credentials === credentials) return known;
    if (known) this.#drop(known);
    this.#modules.log.debug("connecting to the leader", { addr });
    this.#channel = new Channel(addr, credentials, this.#modules.clock);
    return this.#channel;
  }

  /** Drops a failed connection. The next call makes its own. */
  #drop(channel: Channel): void {
    if (this.#channel === channel) this.#channel = undefined;
    channel.closeWhenIdle();
  }
}

/** The connections to one manager. They are closed when they are not needed and their last call has ended. */
class Channel {
  readonly addr: string;
  readonly credentials: Credentials;
  /** For requests with a stream of their own; connects with the first one. */
  readonly client: ForwardClient;
  #multiplexer: RequestMultiplexer | undefined;
  #calls = 0;
  #isRetired = false;

  readonly #clock: Clock;

  constructor(addr: string, credentials: Credentials, clock: Clock) {
    this.addr = addr;
    this.credentials = credentials;
    this.#clock = clock;
    this.client = clientTo(ForwardClient, addr, { as: credentials }, { "grpc-node.flow_control_window": windowBytes });
  }

  /** The connection for short requests; a new one if the last has ended. */
  multiplexer(): RequestMultiplexer {
    if (this.#multiplexer === undefined || this.#multiplexer.isClosed)
      this.#multiplexer = new RequestMultiplexer(this, { clock: this.#clock });
    return this.#multiplexer;
  }

  /** Opens the connection for short requests, because most are short. */
  prepare(): void {
    this.multiplexer();
  }

  callStarted(): void {
    this.#calls += 1;
  }

  callEnded(): void {
    this.#calls -= 1;
    this.#closeIfDone();
  }

  closeWhenIdle(): void {
    this.#isRetired = true;
    this.#closeIfDone();
  }

  #closeIfDone(): void {
    if (!this.#isRetired || this.#calls > 0) return;
    this.#multiplexer?.close();
    this.client.close();
  }
}

async function send(stream: Stream, request: ForwardRequest, signal: AbortSignal): Promise<void> {
  for (const message of requestMessages(request)) await write(stream, message, signal);
  stream.end();
}

async function receive(
  messages: AsyncGenerator<ForwardedAnswer, void, void>,
  addr: string,
  end: (reason: unknown) => void,
): Promise<ForwardAnswer> {
  const first = await messages.next();
  if (first.done) throw new SwarmError("Unavailable", `${addr} ended the call without a response`);
  const { status, headers, body, live } = first.value;
  const head = { status, headers: headerRecord(headers) };
  if (live) return { ...head, body: { kind: "stream", stream: streamRemainder([body], messages, end) } };
  const buffered = [body];
  let bytesTotal = body.length;
  while (bytesTotal <= bufferedAnswerBytesMax) {
    const next = await messages.next();
    if (next.done) return { ...head, body: { kind: "bytes", bytes: concatChunks(buffered) } };
    buffered.push(next.value.body);
    bytesTotal += next.value.body.length;
  }
  return { ...head, body: { kind: "stream", stream: streamRemainder(buffered, messages, end) } };
}

/** Yields the parts that have come, then the following ones. If the reader stops, the call ends. */
async function* streamRemainder(
  buffered: readonly Uint8Array[],
  messages: AsyncGenerator<ForwardedAnswer, void, void>,
  end: (reason: unknown) => void,
): AsyncGenerator<Uint8Array, void, void> {
  try {
    for (const chunk of buffered) if (chunk.length > 0) yield chunk;
    for await (const { body } of messages) yield body;
  } finally {
    end(new SwarmError("Unavailable", "the caller stopped reading the response"));
  }
}

/** Turns an error of the call into Unavailable, because it means no response. A refusal of the leader is a response. */
function asUnavailable(error: SwarmError): SwarmError {
  const isExplicit =
    error instanceof NotTheLeader || error.kind === "PermissionDenied" || error.kind === "ResourceExhausted";
  return isExplicit || error.kind === "Unavailable"
    ? error
    : new SwarmError("Unavailable", error.message, { cause: error });
}
