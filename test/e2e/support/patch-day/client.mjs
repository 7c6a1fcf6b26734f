// Sends POSTs to sites whose name has several addresses, and prints JSON when each begins and ends.
// Like curl, it tries the next address only if it cannot connect, and never repeats a request. Every other round
// reuses its connections.
//   client.mjs ROOT-FILE ADDRESS,… NAME,…

import { readFileSync } from "node:fs";
import { Agent, request } from "node:https";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, createSecureContext } from "node:tls";

const [rootFile, addressList, names] = process.argv.slice(2);
const addresses = addressList.split(",");
const secureContext = createSecureContext({ ca: readFileSync(rootFile) });
const pauseMs = 150;
const connectMs = 1_000;
const responseMs = 30_000;
const notConnected = "no address takes a connection";

function createConnection({ host, servername }) {
  const socket = connect({ host, port: 443, servername, secureContext, timeout: connectMs });
  socket.once("timeout", () => socket.destroy(new Error(notConnected)));
  return socket.once("connect", () => socket.setTimeout(0));
}

const agents = [false, true].map((keepAlive) => Object.assign(new Agent({ keepAlive }), { createConnection }));

function post(host, name, agent) {
  return new Promise((resolve) => {
    const signal = AbortSignal.timeout(responseMs);
    const options = { host, servername: name, method: "POST", headers: { host: name }, agent, signal };
    const sent = request(options, (response) => {
      response.on("error", ({ message }) => resolve(message));
      response.on("end", () => resolve(response.statusCode === 200 ? "" : `status ${response.statusCode}`)).resume();
    });
    sent.on("error", ({ message, syscall }) => resolve(syscall === "connect" ? notConnected : message)).end("order");
  });
}

async function visit(name, round) {
  const atMs = Date.now();
  process.stdout.write(`${JSON.stringify({ name, atMs })}\n`);
  let outcome = { error: notConnected };
  for (let tries = 0; tries < addresses.length && outcome.error === notConnected; tries++) {
    const address = addresses[(round + tries) % addresses.length];
    outcome = { address, error: await post(address, name, agents[round % 2]) };
  }
  process.stdout.write(`${JSON.stringify({ name, atMs, tookMs: Date.now() - atMs, ...outcome })}\n`);
}

for (let round = 0; ; round++) {
  for (const name of names.split(",")) void visit(name, round);
  await sleep(pauseMs);
}
