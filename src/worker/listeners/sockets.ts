// Compares a task's published ports with the sockets that its container listens on. Pure.

import type { ClosedPorts } from "../../gen/skep/v1/objects.ts";
import { type PortConfig, PortProtocol } from "../../gen/skep/v1/specs.ts";
import { firstSockets } from "../../model/index.ts";

/** Examples of the servers to which a starting task is connected. */
const listedMax = 8;

/** The kernel's lists for IPv4 and IPv6, as /proc/PID/net shows them. */
export interface SocketLists {
  readonly tcp: string;
  readonly udp: string;
}

/** Undefined: the lists of the container with this process cannot be read. Never rejects. */
export type ReadSockets = (pid: number) => Promise<SocketLists | undefined>;

/** Undefined: clients can reach a socket on each port. */
export function closedPorts(published: readonly PortConfig[], lists: SocketLists): ClosedPorts | undefined {
  const sockets = [...listenersIn(lists, "tcp"), ...listenersIn(lists, "udp")];
  const open = new Set(sockets.filter(({ loopback }) => !loopback).map(({ port }) => port));
  const targets = new Set(targetPorts(published));
  const closed = [...targets.difference(open)];
  if (closed.length === 0) return undefined;
  // A client's UDP socket looks like a server's, and its port keeps changing.
  const listening = sockets
    .filter(({ port, loopback }) => closed.includes(port) || (!loopback && port.endsWith("tcp")))
    .map(({ port, loopback }) => (loopback ? `${loopback}:${port}` : port));
  return { ports: firstSockets(closed), listening: firstSockets([...new Set(listening)].sort()) };
}

export function listensOnTcp(lists: SocketLists): boolean {
  return listenersIn(lists, "tcp").some(({ loopback }) => !loopback);
}

/** The remote ports of the TCP connections that the container has opened. */
export function serverPortsIn(lists: SocketLists): readonly number[] {
  const sockets = [...lists.tcp.matchAll(socketLine)];
  const served = new Set(sockets.flatMap(([, , port, , state]) => (state === listenState ? port : [])));
  const remote = sockets.flatMap(([, , port, remotePort = "", state]) =>
    state === establishedState && !served.has(port) ? Number.parseInt(remotePort, 16) : [],
  );
  return [...new Set(remote)].sort((a, b) => a - b).slice(0, listedMax);
}

/** The number of open TCP connections to these local ports. */
export function clientsOf(ports: readonly number[], lists: SocketLists): number {
  const isClient = ([, , port = "", , state]: readonly string[]) =>
    state === establishedState && ports.includes(Number.parseInt(port, 16));
  return [...lists.tcp.matchAll(socketLine)].filter(isClient).length;
}

/** `80/tcp`. The kernel lists SCTP sockets elsewhere. */
export function targetPorts(published: readonly PortConfig[]): readonly string[] {
  return published
    .filter(({ protocol, targetPort }) => protocol !== PortProtocol.SCTP && targetPort > 0)
    .map(({ protocol, targetPort }) => `${targetPort}/${protocol === PortProtocol.UDP ? "udp" : "tcp"}`);
}

/** Captures the local address, local port, remote port and state, in hex: `0: 0100007F:0050 00000000:0000 0A`. */
const socketLine = /^ *\d+: ([0-9A-F]+):([0-9A-F]{4}) [0-9A-F]+:([0-9A-F]{4}) ([0-9A-F]{2}) /gm;
const establishedState = "01";
const listenState = "0A";

function listenersIn(lists: SocketLists, protocol: keyof SocketLists) {
  return [...lists[protocol].matchAll(socketLine)]
    .filter(([, , , , state]) => protocol === "udp" || state === listenState)
    .map(([, address = "", port = ""]) => ({
      port: `${Number.parseInt(port, 16)}/${protocol}`,
      loopback: loopbackText(address),
    }));
}

/** Decodes a loopback address. The kernel prints each 32 bits of an address in little-endian order. */
function loopbackText(address: string): string | undefined {
  if (address === "00000000000000000000000001000000") return "[::1]";
  const bytes = /^(?:0{16}FFFF0000)?(..)(..)(..)(7F)$/.exec(address)?.slice(1);
  return bytes
    ?.map((byte) => Number.parseInt(byte, 16))
    .reverse()
    .join(".");
}
