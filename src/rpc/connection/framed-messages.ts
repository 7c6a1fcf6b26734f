// The protobuf messages of a framed connection, as async iterables.

import { Queue, SwarmError, Wake } from "../../base/index.ts";
import type { FramedConnection, FramedConnectionEvents } from "./framed.ts";

export interface Codec<T> {
  encode(message: T): { finish(): Uint8Array };
  decode(bytes: Uint8Array): T;
  /**
   * For a message that consists of a single field of bytes: its number and the bytes, which are sent without a copy.
   */
  bulkOf?(message: T): { readonly field: number; readonly bytes: Uint8Array } | undefined;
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
      const bulk = outgoingCodec.bulkOf?.(message);
      const hasRoom = bulk
        ? connection.writeTagged(fieldStart(bulk.field, bulk.bytes.length), bulk.bytes)
        : connection.write(outgoingCodec.encode(message).finish());
      if (!hasRoom) await room.next();
    }
  }
  return { events, incoming, send };
}

/** Protobuf's tag and length for a field of bytes. */
function fieldStart(field: number, length: number): readonly number[] {
  return [...varint((field << 3) | 2), ...varint(length)];
}

function varint(value: number): readonly number[] {
  return value < 128 ? [value] : [(value & 127) | 128, ...varint(value >>> 7)];
}
