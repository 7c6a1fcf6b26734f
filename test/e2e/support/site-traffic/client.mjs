// Sends POSTs over HTTPS at a fixed rate, and repeats none. It ends at SIGTERM or after SECONDS, but not before it has
// sent MINIMUM. Then it prints its report.
//   client.mjs ADDRESS:PORT NAME ROOT-FILE RATE SECONDS MINIMUM http1|both

import { readFileSync } from "node:fs";
import { connect } from "node:http2";
import { Agent, request } from "node:https";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";

const [target, name, rootFile, rate, seconds, minimum, protocols] = process.argv.slice(2);
const tls = { servername: name, ca: readFileSync(rootFile) };
/** A slow machine lowers the rate, instead of piling up requests. */
const openMax = 64;
/** The first requests wait for their handshakes and for Node's compiler, so their times are left out. */
const warmUpMs = 5_000;
const agent = new Agent({ ...tls, keepAlive: true, scheduling: "fifo" });
const body = "order";
const tasks = new Set();
const failures = [];
const times = [];
let session;

function overHttp1() {
  return new Promise((resolve, reject) => {
    const sent = request(`https://${target}/`, { method: "POST", headers: { host: name }, agent });
    sent.on("error", reject).end(body);
    sent.on("response", (answer) => void read(answer, () => answer.statusCode).then(resolve, reject));
  });
}

/** RFC 9113 lets a client send a stream again that the server has refused unread, and browsers do so. */
async function overHttp2() {
  if (!session || session.closed || session.destroyed)
    session = connect(`https://${target}`, tls).on("error", () => {});
  const stream = session.request({ ":method": "POST", ":authority": name });
  let status;
  stream.on("response", (headers) => (status = headers[":status"])).end(body);
  try {
    return await read(stream, () => status);
  } catch (error) {
    if (!error.message.includes("REFUSED_STREAM")) throw error;
    refused++;
    return overHttp2();
  }
}

async function read(stream, status) {
  let text = "";
  for await (const chunk of stream) text += chunk;
  if (status() !== 200 || !text.endsWith(` ${body.length}`)) throw new Error(`${status()} ${text.slice(0, 80)}`);
  tasks.add(text);
}

let sent = 0;
let open = 0;
let refused = 0;
let isStopped = false;
process.on("SIGTERM", () => (isStopped = true));
const beganMs = performance.now();
let dueMs = beganMs;
while (sent < Number(minimum) || !(isStopped || performance.now() - beganMs > seconds * 1_000)) {
  // After a stall, the client catches up on at most one second.
  dueMs = Math.max(dueMs, performance.now() - 1_000);
  for (; dueMs <= performance.now() && open < openMax; dueMs += 1_000 / rate) {
    const send = protocols === "both" && sent % 2 ? overHttp2 : overHttp1;
    const sentMs = performance.now();
    sent++;
    open++;
    send()
      .catch((error) => failures.push(`${new Date().toISOString()} ${send.name}: ${error.message}`))
      .finally(() => {
        if (sentMs - beganMs >= warmUpMs) times.push(performance.now() - sentMs);
        open--;
      });
  }
  await sleep(2);
}
const perSecond = sent / ((performance.now() - beganMs) / 1_000);
while (open > 0) await sleep(10);
const p99Ms = times.sort((a, b) => a - b)[Math.floor(times.length * 0.99)];
const report = { sent, perSecond, p99Ms, refused, tasks: tasks.size, failed: failures.length };
process.stdout.write(JSON.stringify({ ...report, failures: failures.slice(0, 20) }), () => process.exit(0));
