// The socket for DNS on this host. The firewall redirects queries for a container's gateway to this socket.

import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";
import type { NameSocket } from "../names.js";
import { framed, messagesOf } from "./frames.js";

/** A TCP connection without a query is closed after this time. */
const idleMs = 10_000;
/** The maximum number of TCP connections at a time: queries over TCP are rare. */
const connectionsMax = 1_000;

/** Serves until the signal is aborted; rejects when it cannot start or go on. */
export const serveNames: NameSocket = async ({ address, port }, answer, signal) => {
  // All addresses are numeric, so an answer need not pass Node's resolver.
  const udp = createSocket({ type: "udp4", signal, lookup: (ip, _, found) => found(null, ip, 4) });
  const tcp = createServer({ noDelay: true }, (socket) => {
    const from = socket.remoteAddress ?? "";
    socket.setTimeout(idleMs, () => socket.destroy());
    socket.on("error", () => socket.destroy());
    messagesOf(socket, (message) => {
      void answer(message, from, true).then((reply) => (reply ? socket.write(framed(reply)) : socket.destroy()));
    });
  });
  tcp.maxConnections = connectionsMax;
  udp.on("message", (message, { address: from, port: fromPort }) => {
    // Port 0 is a legal source, but sending to it throws.
    if (fromPort === 0) return;
    void answer(message, from, false).then((reply) => {
      // The container may be gone, and the socket may be closed by now.
      if (reply && !signal.aborted) udp.send(reply, fromPort, from, () => undefined);
    });
  });
  const failed = Promise.race([once(udp, "error"), once(tcp, "error")]).then(([error]) => {
    throw error;
  });
  try {
    udp.bind({ port, address });
    tcp.listen({ port, host: address, signal });
    await Promise.race([failed, once(udp, "close")]);
    signal.throwIfAborted();
  } finally {
    tcp.close();
    if (!signal.aborted) udp.close();
  }
};
