// The protobuf messages of a framed connection, as async iterables.

import { Queue, SwarmError, Wake } from "../../base/index.js";
import type { FramedConnection, FramedConnectionEvents } from "./framed.js";

interface Codec<T> {
  encode(message: T): { finish(): Uint8Array };
  decode(bytes: Uint8Array): T;
}

/** More than `unreadMax` unread messages break the connection, so the protocol needs a window of its own. */
export function messagesOn<In, Out>(
  connection: FramedConnection,
  incomingCodec: Codec<In>,
  outgoingCodec: Codec<Out>,
  unreadMax: number,
) {
  const incoming = new Queue<In>("messages of a connection", unreadMax);
  const room = new Wake();
  let isOver = false;
  const events: FramedConnectionEvents = {
    message(bytes) {
      try {
        incoming.push(incomingCodec.decode(bytes));
      } catch (error) {
        connection.destroy(error as Error);
      }
    },
    drained: () => room.notify(),
    ended(error) {
      isOver = true;
      incoming.end(error);
      room.notify();
    },
  };
  async function send(messages: AsyncIterable<Out>): Promise<void> {
    for await (const message of messages) {
      if (isOver) throw new SwarmError("Unavailable", "the peer closed the connection");
      if (!connection.write(outgoingCodec.encode(message).finish())) await room.next();
    }
  }
  return { events, incoming, send };
}
