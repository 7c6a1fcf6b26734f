// Sends one DNS query to one of the host's servers.

import { createSocket } from "node:dgram";
import { connect } from "node:net";
import type { Exchange } from "../../dns/forward.ts";
import { headerOf } from "../../dns/message.ts";
import { framed, messagesOf } from "./frames.ts";

const dnsPort = 53;

/** Each query has a socket of its own, so its source port is random. */
export const exchange: Exchange = ({ server, isTcp }, query, done) => {
  let isOver = false;
  const cancel = (): void => {
    if (!isOver) close();
    isOver = true;
  };
  const end = (answer?: Uint8Array): void => {
    // A message that is no response to this query is ignored. Without `answer`, the exchange has failed.
    if (isOver || (answer && !headerOf(answer, query))) return;
    cancel();
    done(answer);
  };
  const close = (isTcp ? overTcp : overUdp)(server, query, end);
  return cancel;
};

function overUdp(server: string, query: Uint8Array, end: (answer?: Uint8Array) => void): () => void {
  const socket = createSocket(server.includes(":") ? "udp6" : "udp4");
  socket.on("error", () => end());
  socket.on("message", (answer) => end(answer));
  socket.once("connect", () => socket.send(query, (error) => error && end()));
  socket.connect(dnsPort, server);
  return () => socket.close();
}

function overTcp(server: string, query: Uint8Array, end: (answer?: Uint8Array) => void): () => void {
  const socket = connect({ host: server, port: dnsPort });
  socket.on("error", () => end());
  socket.on("close", () => end());
  messagesOf(socket, end);
  socket.write(framed(query));
  return () => socket.destroy();
}
