// Sends one datagram from the tunnel's own port, which WireGuard holds, and waits for the response. A raw socket needs
// no free port. It sees only what the firewall accepted, so the exchange meets the same rules and NAT mappings as the
// tunnel would.

import { closeSync, readSync, writeSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import ipaddr from "ipaddr.js";
import { linux, loadLibc } from "../../host/libc.ts";
import type { ExchangeDatagram } from "../tunnel/scout.ts";

const waitMs = 1_000;
/** Node cannot watch a raw socket, so it is read at this interval. */
const pollMs = 10;
/** The socket gets every UDP packet from that address. A flood must not keep the daemon from its other work. */
const packetsPerPollMax = 1_000;
const udpHeaderBytes = 8;
const checksumOffset = 6;

export const exchangeDatagram: ExchangeDatagram = async ({ host, port, sourcePort, payload, isResponse }) => {
  const { socket, setsockopt, connect } = await loadLibc();
  const ip = ipaddr.parse(host).toByteArray();
  const isIpv6 = ip.length === 16;
  const family = isIpv6 ? linux.AF_INET6 : linux.AF_INET;
  const fd = socket(family, linux.SOCK_RAW | linux.SOCK_NONBLOCK | linux.SOCK_CLOEXEC, linux.IPPROTO_UDP);
  try {
    // IPv6 requires a checksum, which the kernel then fills in. IPv4 does without.
    if (isIpv6) setsockopt(fd, linux.IPPROTO_IPV6, linux.IPV6_CHECKSUM, Int32Array.of(checksumOffset), 4);
    // A sockaddr_in6 or a sockaddr_in, without a port.
    const address = new Uint8Array(isIpv6 ? 28 : 16);
    new Uint16Array(address.buffer)[0] = family;
    address.set(ip, isIpv6 ? 8 : 4);
    connect(fd, address, address.length);

    const header = Buffer.alloc(udpHeaderBytes);
    for (const [at, value] of [sourcePort, port, udpHeaderBytes + payload.length].entries())
      header.writeUInt16BE(value, 2 * at);
    writeSync(fd, Buffer.concat([header, payload]));

    for (let waitedMs = 0; waitedMs < waitMs; waitedMs += pollMs) {
      await setTimeout(pollMs);
      for (const packet of waitingPackets(fd)) {
        // Only IPv4 includes its own header.
        const udp = isIpv6 ? packet : packet.subarray((packet.readUInt8(0) & 15) * 4);
        if (udp.length < udpHeaderBytes || udp.readUInt16BE(0) !== port || udp.readUInt16BE(2) !== sourcePort) continue;
        if (isResponse(udp.subarray(udpHeaderBytes))) return true;
      }
    }
    return false;
  } finally {
    closeSync(fd);
  }
};

/** Yields the start of each packet. Each is valid only until the next. */
function* waitingPackets(fd: number): Generator<Buffer> {
  const buffer = Buffer.alloc(256);
  for (let count = 0; count < packetsPerPollMax; count++) {
    try {
      yield buffer.subarray(0, readSync(fd, buffer));
    } catch (error) {
      // Any other error is from ICMP. It may concern any UDP packet to this address, so it decides nothing.
      if ((error as NodeJS.ErrnoException).code === "EAGAIN") return;
    }
  }
}
