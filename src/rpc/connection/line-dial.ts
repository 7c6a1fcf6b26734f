// Opens a line: a TLS connection with the current credentials, whose handshake names the line's protocol.

import tls from "node:tls";
import type { Clock } from "../../base/index.js";
import { hostAndPort } from "./address.js";
import type { Credentials } from "./credentials.js";
import { managerName } from "./dial.js";
import { Line } from "./line.js";

export interface LineDialOptions {
  /** The protocol's name in the handshake (ALPN), the same as in the server's binding. */
  readonly protocol: string;
  /** host or host:port. */
  readonly addr: string;
  readonly credentials: Credentials;
  /** See `LineOptions` in line.ts. */
  readonly pingMs: number;
  readonly pongMs: number;
}

/**
 * Throws when the address or the credentials are invalid. What is written is sent as soon as the connection is open.
 */
export function dialLine(options: LineDialOptions, modules: { readonly clock: Clock }): Line {
  const { protocol, addr, credentials, pingMs, pongMs } = options;
  const secureContext = contextOf(credentials);
  const socket = tls.connect({
    ...hostAndPort(addr),
    secureContext,
    servername: managerName,
    ALPNProtocols: [protocol],
  });
  socket.setNoDelay(true);
  socket.once("secureConnect", () => {
    if (socket.alpnProtocol !== protocol) socket.destroy(new Error("no application protocol"));
  });
  return new Line({ socket, addr, pingMs, pongMs }, modules);
}

function contextOf(credentials: Credentials): tls.SecureContext {
  const known = contexts.get(credentials);
  if (known) return known;
  const { root, key, certificate } = credentials;
  const made = tls.createSecureContext({ ca: root, cert: certificate, key, minVersion: "TLSv1.2" });
  contexts.set(credentials, made);
  return made;
}

/** Reading certificate and key takes a millisecond. That is too much for each try to reach a manager that is away. */
const contexts = new WeakMap<Credentials, tls.SecureContext>();
