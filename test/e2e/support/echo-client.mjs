// `echo-client.mjs PORT CONNECTIONS MIB`: opens all connections to an echo server on loopback, and then sends MIB
// through each. It closes its own side first, and counts the connections that returned the same bytes.
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect } from "node:net";

const [port, count, mib] = process.argv.slice(2).map(Number);

async function open() {
  const socket = connect({ host: "127.0.0.1", port, allowHalfOpen: true });
  socket.write("x");
  await once(socket, "data");
  return socket;
}

async function isEchoed(socket) {
  const sent = createHash("sha1");
  const received = createHash("sha1");
  const piece = randomBytes(1 << 20);
  socket.on("data", (chunk) => received.update(chunk));
  for (let done = 0; done < mib; done++) {
    sent.update(piece);
    if (!socket.write(piece)) await once(socket, "drain");
  }
  await once(socket.end(), "end");
  return sent.digest("hex") === received.digest("hex");
}

const sockets = [];
while (sockets.length < count) sockets.push(await open());
console.log(`${(await Promise.all(sockets.map(isEchoed))).filter(Boolean).length} equal`);
