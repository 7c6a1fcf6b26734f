// The receiving side of the consensus: lines for messages, and gRPC for snapshots.

import type { ServerDuplexStream } from "@grpc/grpc-js";
import {
  type Clock,
  invariant,
  type Log,
  messageOf,
  peerWarningMs,
  SwarmError,
  ThrottledLog,
} from "../../base/index.js";
import type { Message } from "../../gen/skep/raft/v1/messages.js";
import { Batch, type SnapshotAnswer, type SnapshotPart } from "../../gen/skep/raft/v1/transport.js";
import { TransportService } from "../../gen/skep/raft/v1/transport_service.js";
import type { Line, LineEvents } from "../connection/line.js";
import { statusOf } from "../connection/status.js";
import { type StreamCall, serveStream } from "../connection/stream.js";
import { managersOnly, type Peer } from "../server/access.js";
import { type CallContext, contextOf } from "../server/authorization.js";
import { type Binding, defineBinding } from "../server/binding.js";
import { raftProtocol } from "./dial.js";
import { checkEnds, checkMessage, checkSnapshot, type MemberDirectory } from "./messages.js";
import { SnapshotReceiver } from "./snapshot-receiver.js";

export interface RaftCalls extends MemberDirectory {
  step(message: Message): void;
  /** Resolves once the whole snapshot is on disk here, or turned out to be unnecessary. */
  receiveSnapshot(message: Message, chunks: AsyncIterable<Uint8Array>): Promise<void>;
  /** The link from this member broke. */
  connectionBroken(raftId: number): void;
}

/** Refuses messages for other members, and senders that are known to be another node than the certificate's. */
export function raftBinding(calls: RaftCalls, modules: { readonly clock: Clock; readonly log: Log }): Binding {
  const { clock, log } = modules;
  const troubles = new ThrottledLog({ log, clock }, peerWarningMs);
  const links = new IncomingLinks(calls, troubles, log);
  const receiver = new SnapshotReceiver({
    clock,
    receive: (message, chunks) => calls.receiveSnapshot(message, chunks),
  });
  return defineBinding(
    TransportService,
    { snapshot: managersOnly },
    {
      snapshot: (call: ServerDuplexStream<SnapshotPart, SnapshotAnswer>) => {
        const { closing } = contextOf(call);
        const take = (stream: StreamCall<SnapshotPart>): AsyncIterable<SnapshotAnswer> =>
          takeSnapshot(stream, { closing, calls, receiver, troubles });
        void serveStream(call, take, log);
      },
    },
    { protocol: raftProtocol, access: managersOnly, serve: (line, context) => links.serve(line, context) },
  );
}

/** The links that other members have to this one. */
class IncomingLinks {
  readonly #calls: RaftCalls;
  readonly #troubles: ThrottledLog;
  readonly #log: Log;
  /** The newest line of each member. If an older one ends, it was replaced and did not break. */
  readonly #newest = new Map<number, Line>();

  constructor(calls: RaftCalls, troubles: ThrottledLog, log: Log) {
    this.#calls = calls;
    this.#troubles = troubles;
    this.#log = log;
  }

  serve(line: Line, { peer, closing }: CallContext): LineEvents {
    let from: number | undefined;
    /** Whether the line was the newest of its member. */
    const forget = (): boolean => {
      closing.removeEventListener("abort", stop);
      return from !== undefined && this.#newest.get(from) === line && this.#newest.delete(from);
    };
    const end = (error: unknown): void => {
      forget();
      line.end(statusOf(error, this.#log));
    };
    const stop = (): void => end(closing.reason);
    if (closing.aborted) stop();
    else closing.addEventListener("abort", stop, { once: true });
    return {
      message: (bytes) => {
        let batch: Batch | undefined;
        try {
          batch = batchOf(bytes);
          checkSameSender(batch, from);
          this.#take(batch, peer);
          if (from === undefined) this.#letIn(batch.from, line);
          from = batch.from;
        } catch (error) {
          this.#refused(peer, batch, error);
          end(error);
        }
      },
      ended: (error) => {
        const isBreak = forget() && error !== undefined;
        if (isBreak && from !== undefined) this.#calls.connectionBroken(from);
      },
    };
  }

  #take(batch: Batch, { node }: Peer): void {
    invariant(node !== undefined, "a link is of a member (R1)");
    checkEnds(batch, node, this.#calls);
    for (const message of batch.messages) checkMessage(message, batch);
    for (const message of batch.messages) this.#calls.step(message);
  }

  #letIn(from: number, line: Line): void {
    this.#newest.set(from, line);
    line.open();
  }

  /** After a demotion, a manager that is behind still uses the old id. The refusal is then no sign of trouble. */
  #refused({ address, node }: Peer, batch: Batch | undefined, error: unknown): void {
    const fields = { address, nodeId: node?.nodeId, reason: messageOf(error) };
    const isOfThePast = batch !== undefined && [batch.from, batch.to].some((id) => this.#calls.isRemoved?.(id));
    if (isOfThePast) this.#log.debug("raft message of a removed member dropped", fields);
    else this.#troubles.warn("raft message refused", fields);
  }
}

function checkSameSender(batch: Batch, from: number | undefined): void {
  if (from === undefined || batch.from === from) return;
  throw new SwarmError("InvalidArgument", "malformed raft message: a link must have only one sender");
}

function batchOf(bytes: Uint8Array): Batch {
  try {
    return Batch.decode(bytes);
  } catch (error) {
    throw new SwarmError("InvalidArgument", "malformed raft message: it is not a batch", { cause: error });
  }
}

interface SnapshotContext {
  readonly closing: AbortSignal;
  readonly calls: RaftCalls;
  readonly receiver: SnapshotReceiver;
  readonly troubles: ThrottledLog;
}

async function* takeSnapshot(
  { peer, incoming, signal }: StreamCall<SnapshotPart>,
  { closing, calls, receiver, troubles }: SnapshotContext,
): AsyncGenerator<SnapshotAnswer, void, void> {
  const parts = incoming[Symbol.asyncIterator]();
  const first = await parts.next();
  const offer = first.done || first.value.part?.$case !== "offer" ? undefined : first.value.part.value;
  try {
    invariant(peer.node !== undefined, "a snapshot is of a member (R1)");
    if (offer?.message === undefined) throw new SwarmError("InvalidArgument", "a snapshot must begin with its offer");
    checkEnds(offer.message, peer.node, calls);
    checkSnapshot(offer.message);
  } catch (error) {
    troubles.warn("raft snapshot refused", { address: peer.address, reason: messageOf(error) });
    throw error;
  }
  const connection = { parts: { [Symbol.asyncIterator]: () => parts }, signal, closing };
  yield* receiver.answer(offer.message, offer.transfer, connection);
}
