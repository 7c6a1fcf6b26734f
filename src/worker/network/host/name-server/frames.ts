// The framing of DNS over TCP: two bytes with the length precede each message.

import type { Socket } from "node:net";

export function framed(message: Uint8Array): Buffer {
  const length = Buffer.alloc(2);
  length.writeUInt16BE(message.length);
  return Buffer.concat([length, message]);
}

/** Calls `onMessage` for each whole message that comes. */
export function messagesOf(socket: Socket, onMessage: (message: Uint8Array) => void): void {
  let held = Buffer.alloc(0);
  socket.on("data", (chunk: Buffer) => {
    held = Buffer.concat([held, chunk]);
    while (!socket.destroyed && held.length >= 2 && held.length >= 2 + held.readUInt16BE()) {
      const end = 2 + held.readUInt16BE();
      onMessage(held.subarray(2, end));
      held = held.subarray(end);
    }
  });
}
