// Asks for a large file on many connections, and reads nothing. It then prints how many have got a response.
//   node slow-clients.mjs ADDRESS NAME PATH COUNT SECONDS
import { connect } from "node:net";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";

const [host, name, path, count, seconds] = process.argv.slice(2);
const sockets = [];
let served = 0;
while (sockets.length < Number(count)) {
  const socket = connect({ host, port: 80 }).on("error", () => {});
  socket.write(`GET ${path} HTTP/1.1\r\nHost: ${name}\r\n\r\n`);
  socket.once("data", (data) => {
    socket.pause();
    if (data.includes("200 OK")) served += 1;
  });
  if (sockets.push(socket) % 50 === 0) await sleep(200);
}
await sleep(1000 * Number(seconds));
console.log(served);
for (const socket of sockets) socket.destroy();
