// Measures a Node process that only exchanges one byte a second over HTTP/2 and TLS. A worker cannot need less.

import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createSecureServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import type { Figure } from "./network/figure.js";
import { treeUse } from "./process-tree.js";

const client = `
  const pskCallback = () => ({ identity: "bench", psk: Buffer.from(process.argv[2], "hex") });
  const session = require("node:http2").connect(process.argv[1], { pskCallback, checkServerIdentity() {} });
  const stream = session.request({ ":method": "POST" }).on("close", () => process.exit()).resume();
  setInterval(() => stream.write("x"), 1000);`;

export async function bareHeartbeat(settleMs: number, spanMs: number): Promise<Figure> {
  const key = randomBytes(32);
  const server = createSecureServer(
    { pskCallback: () => key, ciphers: "TLS_AES_128_GCM_SHA256" },
    (request, response) => request.pipe(response),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const child = spawn(process.execPath, ["-e", client, url, key.toString("hex")], { stdio: "inherit" });
  try {
    await once(server, "request", { signal: AbortSignal.timeout(settleMs) });
    await delay(settleMs);
    const before = treeUse(child.pid ?? 0).cpuMs;
    await delay(spanMs);
    return {
      what: "bare Node with a heartbeat",
      value: (100 * (treeUse(child.pid ?? 0).cpuMs - before)) / spanMs,
      unit: "%",
    };
  } finally {
    child.kill();
    server.close();
  }
}
