// The process of the *guard*, which freezes the containers of an expired failover lease, built as dist/lease.cjs. It
// runs in the load balancer's network namespace if there is one, where it reaches the guards of other nodes. It ends
// when it has had nothing to do for a while.

import { randomUUID } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { uptime } from "node:os";
import { json } from "node:stream/consumers";
import { leasePort } from "../../../network/uplink.ts";
import { Guard, type GuardedHold, guardTickMs } from "../guard.ts";
import { directory, guardProcess, holdsPath, type Reply, type Request } from "./control.ts";
import { freeze, thaw } from "./freezer.ts";

/** Longer than the leader takes from its first question to its first order. */
const idleMs = 15_000;
const datagramBytesMax = 200;

async function main(release: string | undefined, isInBalancer: boolean): Promise<void> {
  const udp = createSocket("udp4");
  // Sending binds the socket, which must not happen on the host's own network.
  const send = (datagram: string, address: string) => isInBalancer && udp.send(datagram, leasePort, address, () => {});
  const saved = existsSync(holdsPath) ? (JSON.parse(readFileSync(holdsPath, "utf8")) as GuardedHold[]) : undefined;
  const guard = new Guard({ nowMs: () => uptime() * 1000, newId: randomUUID, send, freeze, thaw, save }, saved);
  if (isInBalancer) await once(udp.bind(leasePort), "listening");
  udp.on("error", () => undefined);
  udp.on("message", (bytes, { address }) => bytes.length <= datagramBytesMax && guard.receive(String(bytes), address));

  let busyMs = performance.now();
  async function serve(socket: Socket): Promise<void> {
    const request = (await json(socket.iterator({ destroyOnReturn: false }))) as Request;
    const reply: Reply = request.release === release ? guard.ask(request) : null;
    if (request.order) busyMs = performance.now();
    if (reply) return void socket.end(JSON.stringify(reply));
    // The daemon runs another version of Skep, so this process exits. Its successor needs the port and the socket as
    // soon as the daemon has this reply.
    control.close();
    udp.close(() => socket.end("null", () => process.exit()));
  }
  const control = createServer({ allowHalfOpen: true }, (socket) => {
    serve(socket.on("error", () => undefined)).catch(() => socket.destroy());
  });
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  rmSync(guardProcess.controlPath, { force: true });
  writeFileSync(guardProcess.pidPath, String(process.pid));
  await once(control.listen(guardProcess.controlPath), "listening");

  setInterval(() => {
    guard.tick();
    if (!guard.isIdle) busyMs = performance.now();
    if (performance.now() - busyMs < idleMs) return;
    rmSync(directory, { recursive: true, force: true });
    process.exit();
  }, guardTickMs);
}

/** Saves the leases for the next guard. If /run is full, that one reads older expiry times, and only freezes sooner. */
function save(holds: readonly GuardedHold[]): void {
  try {
    writeFileSync(`${holdsPath}.new`, JSON.stringify(holds));
    renameSync(`${holdsPath}.new`, holdsPath);
  } catch {
    // This guard goes on.
  }
}

process.title = guardProcess.title;
main(process.argv[2], process.argv[3] === "balancer").catch((error: unknown) => {
  console.error(error instanceof Error ? error.message : error);
  process.exit(1);
});
