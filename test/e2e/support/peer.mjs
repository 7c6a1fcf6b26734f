// A server that tells each client the address that it sees, and the client for it.
//   serve NAME     listens on TCP 80 and UDP 90 of both families, and answers `NAME CLIENT`
//   ask TARGET…    prints the answer of each target, the error code, or "silence"
// A target looks like tcp://[::1]:80?from=::1&port=4000&bytes=100. The request and the answer have that many more bytes.
// With `pause=MS`, a TCP connection is idle before its request.

import { createSocket } from "node:dgram";
import { connect, createServer } from "node:net";

const [mode, ...words] = process.argv.slice(2);

function serve(name) {
  const answer = (address, bytes) => `${name} ${address.replace("::ffff:", "")}${" ".repeat(bytes)}`;
  createServer({ allowHalfOpen: true }, (socket) => {
    socket.on("error", () => {}).on("end", () => socket.end(answer(socket.remoteAddress, socket.bytesRead)));
    socket.resume();
  }).listen(80);
  const udp = createSocket("udp6", ({ length }, from) =>
    udp.send(answer(from.address, length), from.port, from.address),
  );
  udp.bind(90);
}

/** UDP targets with the same local port share a socket. */
const udpSockets = new Map();

function ask(target, resolve) {
  const { protocol, hostname, port, searchParams } = new URL(target);
  const host = hostname.replace(/[[\]]/g, "");
  const from = searchParams.get("from") ?? undefined;
  const localPort = Number(searchParams.get("port"));
  const bytes = Number(searchParams.get("bytes") ?? 1);
  const onAnswer = (text) => resolve(text.length - text.trim().length === bytes ? text.trim() : "a short answer");
  if (protocol === "tcp:") {
    const socket = connect({ host, port, localAddress: from, localPort });
    setTimeout(() => socket.end(Buffer.alloc(bytes)), Number(searchParams.get("pause")));
    return void socket.toArray().then(
      (parts) => onAnswer(parts.join("")),
      ({ code }) => resolve(code),
    );
  }
  const bind = () => createSocket(host.includes(":") ? "udp6" : "udp4").bind(localPort, from);
  const socket = (localPort && udpSockets.get(localPort)) || bind();
  udpSockets.set(localPort, socket);
  socket.on("message", (text, { address }) => address === host && onAnswer(String(text)));
  // The first large datagram may only teach the sender the path's MTU.
  const send = () => socket.send(Buffer.alloc(bytes), Number(port), host, () => {});
  send();
  setInterval(send, 1_000);
}

if (mode === "serve") serve(words[0]);
else {
  const answerOf = (target) =>
    new Promise((resolve) => {
      ask(target, resolve);
      setTimeout(resolve, 15_000 + Number(new URL(target).searchParams.get("pause")), "silence");
    });
  console.log((await Promise.all(words.map(answerOf))).join("\n"));
  process.exit(0);
}
