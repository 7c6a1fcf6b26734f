// Describes a task that does not listen on the ports of its routes. tasks/readiness.ts decides how long it may take.

import type { ClosedPorts } from "../../gen/skep/v1/objects.ts";

/** Seconds that a request waits for a task to accept it. */
export const holdSeconds = 90;
/** @limit Sites: timeout for an unscheduled task while no other task serves the site */
export const siteDownWaitMs = 15_000;

type Sockets = Pick<ClosedPorts, "ports" | "listening">;

/** Closed ports, and other sockets, that a task reports; it counts the others. */
const socketsMax = 8;
const restPattern = /^and (\d+) more$/;

/** The first sockets, and then an entry such as `and 3 more`. So every text that joins the list counts the rest. */
export function firstSockets(sockets: readonly string[]): readonly string[] {
  const rest = sockets.length - socketsMax;
  return rest > 0 ? [...sockets.slice(0, socketsMax), `and ${rest} more`] : sockets;
}

/** The sockets that such a list names, and the number of all. */
export function parseSockets(list: readonly string[]): { readonly named: readonly string[]; readonly count: number } {
  const rest = restPattern.exec(list.at(-1) ?? "")?.[1];
  const named = rest === undefined ? list : list.slice(0, -1);
  return { named, count: named.length + Number(rest ?? 0) };
}

/** Says what is wrong with a task whose routed ports speak only TLS. The text follows the task's name. */
export function tlsOnlyText(ports: readonly string[]): string {
  return `accepts only TLS on ${ports.join(", ")}: add /tls to the route in skep.http, or give it a port with plain HTTP`;
}

/** Says what is wrong with a program that has the right port on the wrong address. The text follows its name. */
export function loopbackText(closed: Sockets): string | undefined {
  const sockets = loopbackSocketsOf(closed);
  return sockets.length > 0 ? `listens only on ${sockets.join(", ")}: make it listen on 0.0.0.0` : undefined;
}

export function isOnLoopback(closed: Sockets): boolean {
  return loopbackSocketsOf(closed).length > 0;
}

/** `ports` has the closed ports, as `80/tcp`. `listening` has an address only for a loopback: `127.0.0.1:80/tcp`. */
function loopbackSocketsOf({ ports, listening }: Sockets): readonly string[] {
  return listening.filter((socket) => ports.some((port) => socket.endsWith(`:${port}`)));
}
