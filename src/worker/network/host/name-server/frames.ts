// The framing of DNS over TCP: two bytes with the length precede each message.

import type { Socket } from "node:net";

export function framed(message: Uint8Array): Buffer {
  const length = Buffer.alloc(2);
  length.writeUInt16BE(message.length);
  return Buffer.concat([length, message]);
}

/** Calls `onMessage` for each whole message that comes. */
export function messagesOf(socket: Socket, onMessage: (message: Uint8Array) => void): void {
  let unread = Buffer.alloc(0);
  socket.on("data", (chunk: Buffer) => {
    unread = Buffer.concat([unread, chunk]);
    while (!socket.destroyed && unread.length >= 2 && unread.length >= 2 + unread.readUInt16BE()) {
      const end = 2 + unread.readUInt16BE();
      onMessage(unread.subarray(2, end));
      unread = unread.subarray(end);
    }
  });
}
