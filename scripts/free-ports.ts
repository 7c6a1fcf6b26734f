// Ports of loopback for programs that must be told their port before they listen: in tests, benchmarks and the demo.

import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";

/** The kernel gives ports from 32768 on to any connection, and to `listen(0)`. Such a port may be taken at any moment. */
const range = [20_000, 30_000] as const;
const triesMax = 1_000;

/** A TCP port that is free, and that no other caller gets while this process lives. */
export async function freePort(): Promise<number> {
  for (let tries = 0; tries < triesMax; tries++) {
    const port = randomInt(...range);
    if (await claims(port)) return port;
  }
  throw new Error(`no port from ${range[0]} to ${range[1]} is free`);
}

export function freePorts(count: number): Promise<readonly number[]> {
  return Promise.all(Array.from({ length: count }, freePort));
}

/** The UDP port with the same number is the claim, which callers in other processes see too. */
async function claims(port: number): Promise<boolean> {
  const claim = createSocket("udp4").unref();
  try {
    await once(claim.bind(port, "127.0.0.1"), "listening");
    const server = createServer().listen(port, "127.0.0.1");
    await once(server, "listening");
    await once(server.close(), "close");
    return true;
  } catch {
    claim.close();
    return false;
  }
}
