// Sends requests without a pause to each HOST:PORT among its arguments, on new and on kept-alive connections. It
// reports its counts on port 80. It repeats a request only when the server closed a kept-alive connection.

import { resolve4 } from "node:dns/promises";
import { Agent, createServer, get } from "node:http";
import process from "node:process";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { callbackify } from "node:util";

const timeoutMs = 10_000;
const failuresMax = 50;
const report = { answered: {}, repeated: 0, failed: 0, failures: [] };
const servers = new Set();
const cache = new Map();

createServer((_request, response) => response.end(JSON.stringify({ ...report, servers: servers.size }))).listen(80);
await Promise.all(process.argv.slice(2).flatMap((target) => [load(target, false), load(target, true)]));

async function load(target, keepAlive) {
  const name = `${target} ${keepAlive ? "kept-alive" : "new"}`;
  const agent = new Agent({ keepAlive, lookup, autoSelectFamily: false });
  report.answered[name] = 0;
  for (;;) {
    try {
      servers.add(await ask(target, agent));
      report.answered[name] += 1;
    } catch (error) {
      report.failed += 1;
      if (report.failed <= failuresMax) report.failures.push(`${new Date().toISOString()} ${name}: ${error.message}`);
      await sleep(100);
    }
  }
}

function ask(target, agent) {
  return new Promise((resolve, reject) => {
    const request = get(`http://${target}/`, { agent, timeout: timeoutMs }, (response) => resolve(text(response)));
    request.on("timeout", () => request.destroy(new Error(`no answer in ${timeoutMs} ms`)));
    request.on("error", (error) => {
      if (!request.reusedSocket || !["ECONNRESET", "EPIPE"].includes(error.code)) return reject(error);
      report.repeated += 1;
      resolve(ask(target, agent));
    });
  });
}

/** Keeps the first address of a name for as long as the answer allows, and tries no other address. */
async function addressOf(host) {
  const askedMs = performance.now();
  const known = cache.get(host);
  if (known?.untilMs > askedMs) return known.address;
  const [{ address, ttl }] = await resolve4(host, { ttl: true });
  cache.set(host, { address, untilMs: askedMs + 1000 * ttl });
  return address;
}

function lookup(host, _options, done) {
  callbackify(addressOf)(host, (error, address) => done(error, address, 4));
}
