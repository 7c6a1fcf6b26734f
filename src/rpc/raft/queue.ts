// The messages that wait for one member. The queue is bounded, and is emptied in batches that each become one message
// of the connection.

import type { Message } from "../../gen/skep/raft/v1/messages.ts";

/** Twice as much as Raft itself sends to one member without a response. */
const queueBytesMax = 8 * 1024 * 1024;
const queueMessagesMax = 4_096;
/** The bytes a batch may add to its first message. So a message does not wait for a megabyte before it. */
const batchBytesMax = 1024 * 1024;
/** A batch of one message must stay below the receiver's `memberBytesMax`. */
const messageBytesMax = 4_000_000;
/** The maximum number of bytes of a message without its entries, and of an entry without its data. */
const frameBytes = 64;

export class LinkQueue {
  #messages: Message[] = [];
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#messages.length === 0;
  }

  /** False when there is no room for it. */
  push(message: Message): boolean {
    const bytes = messageSize(message);
    const isFull = this.#messages.length >= queueMessagesMax || this.#bytes + bytes > queueBytesMax;
    if (isFull || bytes > messageBytesMax) return false;
    this.#messages.push(message);
    this.#bytes += bytes;
    return true;
  }

  /** The next batch, in order. */
  take(): readonly Message[] {
    let count = 0;
    let bytes = 0;
    for (const message of this.#messages) {
      const more = messageSize(message);
      if (count > 0 && bytes + more > batchBytesMax) break;
      bytes += more;
      count += 1;
    }
    this.#bytes -= bytes;
    if (count < this.#messages.length) return this.#messages.splice(0, count);
    const all = this.#messages;
    this.#messages = [];
    return all;
  }

  /** Drops all messages and returns their number. */
  clear(): number {
    const dropped = this.#messages.length;
    this.#messages = [];
    this.#bytes = 0;
    return dropped;
  }
}

/** At least the message's encoded size. */
function messageSize({ body }: Message): number {
  if (body?.$case !== "append") return frameBytes;
  let bytes = frameBytes;
  for (const { data } of body.value.entries) bytes += data.length + frameBytes;
  return bytes;
}
