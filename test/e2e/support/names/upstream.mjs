// Outside name servers. Usage: upstream.mjs ADDRESS=NUMBER...   It prints each name that it is asked for.
// Server N answers who.test, printer.corp.test, router and only-N.test with 192.0.2.N. big.test has 100 addresses.
import { createSocket } from "node:dgram";
import { createServer } from "node:net";
import process from "node:process";
import dns from "dns-packet";

function answerOf(query, number) {
  const [{ name, type }] = query.questions;
  console.log(name);
  const isKnown = ["who.test", "printer.corp.test", "router", `only-${number}.test`].includes(name);
  const all = name === "big.test" ? Array.from({ length: 100 }, (_, at) => 100 + at) : isKnown ? [number] : [];
  const answers = type === "A" ? all.map((last) => ({ type, name, data: `192.0.2.${last}` })) : [];
  const flags = dns.RECURSION_AVAILABLE | (all.length > 0 ? 0 : 3);
  return { type: "response", id: query.id, flags, questions: query.questions, answers };
}

for (const [address, number] of process.argv.slice(2).map((word) => word.split("="))) {
  const udp = createSocket(address.includes(":") ? "udp6" : "udp4").bind(53, address);
  udp.on("message", (message, from) => {
    const answer = answerOf(dns.decode(message), number);
    const cut = { ...answer, flags: answer.flags | dns.TRUNCATED_RESPONSE, answers: [] };
    udp.send(dns.encode(dns.encodingLength(answer) > 512 ? cut : answer), from.port, from.address);
  });
  createServer((socket) => {
    socket.on("error", () => {});
    socket.on("data", (data) => socket.write(dns.streamEncode(answerOf(dns.streamDecode(data), number))));
  }).listen(53, address);
}
console.log("started");
