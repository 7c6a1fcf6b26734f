// Describes a task that does not listen on the ports of its routes. tasks/readiness.ts decides how long it may take.

import type { ClosedPorts } from "../../gen/skep/v1/objects.js";

/** @limit Sites: seconds that a request waits for a task to accept it */
export const holdSeconds = 90;
/** @limit Sites: timeout for an unscheduled task while no other task serves the site */
export const siteDownWaitMs = 15_000;

type Sockets = Pick<ClosedPorts, "ports" | "listening">;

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

function loopbackSocketsOf({ ports, listening }: Sockets): readonly string[] {
  return listening.filter((socket) => ports.some((port) => socket.endsWith(`:${port}`)));
}
