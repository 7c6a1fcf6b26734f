// Makes verified TLS handshakes with each address in turn, and prints a line for each: `ADDRESS ok SERIAL` or
// `ADDRESS failed REASON`.
//   node handshakes.mjs NAME ROOT-FILE SECONDS ADDRESS...
import { readFileSync } from "node:fs";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "node:tls";

const [servername, rootFile, seconds, ...addresses] = process.argv.slice(2);
const ca = readFileSync(rootFile);
const endMs = Date.now() + Number(seconds) * 1000;

function handshake(host) {
  return new Promise((resolve) => {
    const socket = connect({ host, port: 443, servername, ca, timeout: 30_000 }, () => {
      resolve(`ok ${socket.getPeerCertificate().serialNumber}`);
      socket.end();
    });
    socket.on("timeout", () => socket.destroy(new Error("timeout")));
    socket.on("error", (error) => resolve(`failed ${new Date().toISOString()} ${error.message}`));
  });
}

while (Date.now() < endMs) {
  for (const address of addresses) console.log(address, await handshake(address));
  await sleep(200);
}
