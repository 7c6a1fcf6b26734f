// The receiving side of Raft: framed connections for messages and for snapshots.

import {
  type Clock,
  childController,
  invariant,
  type Log,
  messageOf,
  onAbort,
  peerWarningMs,
  SwarmError,
  ThrottledLog,
} from "../../base/index.ts";
import type { Message } from "../../gen/skep/raft/v1/messages.ts";
import { Batch, SnapshotAnswer, SnapshotPart } from "../../gen/skep/raft/v1/transport.ts";
import type { FramedConnection, FramedConnectionEvents } from "../connection/framed.ts";
import { messagesOn } from "../connection/framed-messages.ts";
import { toCallStatus } from "../connection/status.ts";
import type { StreamCall } from "../connection/stream.ts";
import { managersOnly, type Peer } from "../server/access.ts";
import type { CallContext } from "../server/authorization.ts";
import { type Binding, defineBinding } from "../server/binding.ts";
import { raftProtocol } from "./dial.ts";
import { checkEndpoints, checkMessage, checkSnapshot, type MemberDirectory } from "./messages.ts";
import { snapshotMessagesMax, snapshotProtocol } from "./snapshot-channel.ts";
import { SnapshotReceiver } from "./snapshot-receiver.ts";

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
  const warningLog = new ThrottledLog({ log, clock }, peerWarningMs);
  const links = new IncomingLinks(calls, warningLog, log);
  const receiver = new SnapshotReceiver({
    clock,
    receive: (message, chunks) => calls.receiveSnapshot(message, chunks),
  });
  return defineBinding(
    {},
    {},
    {},
    { protocol: raftProtocol, access: managersOnly, serve: (connection, context) => links.serve(connection, context) },
    {
      protocol: snapshotProtocol,
      access: managersOnly,
      serve: (connection, { peer, closing }) =>
        serveSnapshot(connection, peer, { closing, calls, receiver, warningLog }, log),
    },
  );
}

function serveSnapshot(
  connection: FramedConnection,
  peer: Peer,
  context: SnapshotContext,
  log: Log,
): FramedConnectionEvents {
  const { events, incoming, send } = messagesOn(connection, SnapshotPart, SnapshotAnswer, snapshotMessagesMax);
  const over = childController(context.closing);
  const fail = (error: unknown): void => connection.end(toCallStatus(error, log));
  connection.open();
  onAbort(over.signal, fail);
  send(takeSnapshot({ peer, incoming, signal: over.signal }, context)).then(() => connection.end(), fail);
  return {
    ...events,
    ended(error) {
      events.ended(error);
      over.abort(new SwarmError("Unavailable", "the peer disconnected"));
    },
  };
}

/** The links that other members have to this one. */
class IncomingLinks {
  readonly #calls: RaftCalls;
  readonly #warningLog: ThrottledLog;
  readonly #log: Log;
  /** The newest connection of each member. If an older one ends, it was replaced and did not break. */
  readonly #newest = new Map<number, FramedConnection>();

  constructor(calls: RaftCalls, warningLog: ThrottledLog, log: Log) {
    this.#calls = calls;
    this.#warningLog = warningLog;
    this.#log = log;
  }

  serve(connection: FramedConnection, { peer, closing }: CallContext): FramedConnectionEvents {
    let from: number | undefined;
    /** Whether the connection was the newest of its member. */
    const forget = (): boolean => {
      closing.removeEventListener("abort", stop);
      return from !== undefined && this.#newest.get(from) === connection && this.#newest.delete(from);
    };
    const end = (error: unknown): void => {
      forget();
      connection.end(toCallStatus(error, this.#log));
    };
    const stop = (): void => end(closing.reason);
    if (closing.aborted) stop();
    else closing.addEventListener("abort", stop, { once: true });
    return {
      message: (bytes) => {
        let batch: Batch | undefined;
        try {
          batch = decodeBatch(bytes);
          checkSameSender(batch, from);
          this.#deliver(batch, peer);
          if (from === undefined) this.#acceptConnection(batch.from, connection);
          from = batch.from;
        } catch (error) {
          this.#logRejection(peer, batch, error);
          end(error);
        }
      },
      ended: (error) => {
        const isBreak = forget() && error !== undefined;
        if (isBreak && from !== undefined) this.#calls.connectionBroken(from);
      },
    };
  }

  #deliver(batch: Batch, { node }: Peer): void {
    invariant(node !== undefined, "a link is of a member (R1)");
    checkEndpoints(batch, node, this.#calls);
    for (const message of batch.messages) checkMessage(message, batch);
    for (const message of batch.messages) this.#calls.step(message);
  }

  #acceptConnection(from: number, connection: FramedConnection): void {
    this.#newest.set(from, connection);
    connection.open();
  }

  /** After a demotion, a manager that is behind still uses the old id. The refusal is then expected. */
  #logRejection({ address, node }: Peer, batch: Batch | undefined, error: unknown): void {
    const fields = { address, nodeId: node?.nodeId, reason: messageOf(error) };
    const involvesRemovedMember =
      batch !== undefined && [batch.from, batch.to].some((id) => this.#calls.isRemoved?.(id));
    if (involvesRemovedMember) this.#log.debug("raft message of a removed member dropped", fields);
    // @log The sender or the recipient was wrong. Look for a stale address, a copied data directory or an attack.
    else this.#warningLog.warn("raft message refused", fields);
  }
}

function checkSameSender(batch: Batch, from: number | undefined): void {
  if (from === undefined || batch.from === from) return;
  throw new SwarmError("InvalidArgument", "malformed raft message: a link must have only one sender");
}

function decodeBatch(bytes: Uint8Array): Batch {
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
  readonly warningLog: ThrottledLog;
}

async function* takeSnapshot(
  { peer, incoming, signal }: StreamCall<SnapshotPart>,
  { closing, calls, receiver, warningLog }: SnapshotContext,
): AsyncGenerator<SnapshotAnswer, void, void> {
  const parts = incoming[Symbol.asyncIterator]();
  const first = await parts.next();
  const offer = first.done || first.value.part?.$case !== "offer" ? undefined : first.value.part.value;
  try {
    invariant(peer.node !== undefined, "a snapshot is of a member (R1)");
    if (offer?.message === undefined) throw new SwarmError("InvalidArgument", "a snapshot must begin with its offer");
    checkEndpoints(offer.message, peer.node, calls);
    checkSnapshot(offer.message);
  } catch (error) {
    // @log The sender or the recipient was wrong. Look for a stale address, a copied data directory or an attack.
    warningLog.warn("raft snapshot refused", { address: peer.address, reason: messageOf(error) });
    throw error;
  }
  const connection = { parts: { [Symbol.asyncIterator]: () => parts }, signal, closing };
  yield* receiver.answer(offer.message, offer.transfer, connection);
}
