// Sends malformed and greedy DNS traffic to one server. Usage: garbage.mjs ADDRESS NAME
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect } from "node:net";
import process from "node:process";
import dns from "dns-packet";

const [address, name] = process.argv.slice(2);
const packet = { id: 1, questions: [{ type: "A", name }] };
const query = dns.encode(packet);
const broken = [...query.keys()].flatMap((at) => [
  query.subarray(0, at),
  ...[0, 63, 192, 255].map((byte) => Buffer.from(query).fill(byte, at, at + 1)),
]);

const udp = createSocket("udp4");
for (const message of [...broken, Buffer.alloc(65_000, 1)])
  await new Promise((sent) => udp.send(message, 53, address, sent));
udp.close();

const unread = Buffer.concat(Array(2_000).fill(dns.streamEncode(packet)));
for (const bytes of [Buffer.of(0, 0), Buffer.of(255, 255, 1), Buffer.alloc(70_000, 255), unread]) {
  const socket = connect(53, address).on("error", () => {});
  await new Promise((sent) => socket.write(bytes, sent));
  socket.resetAndDestroy();
}

// A query in two parts, from a client that closes its side at once.
const socket = connect(53, address).setNoDelay();
await new Promise((sent) => socket.write(dns.streamEncode(packet).subarray(0, 1), sent));
socket.end(dns.streamEncode(packet).subarray(1));
const chunks = [];
await once(
  socket.on("data", (chunk) => chunks.push(chunk)),
  "end",
);
console.log(dns.streamDecode(Buffer.concat(chunks)).answers.length);
