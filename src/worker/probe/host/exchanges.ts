// What each kind of probe sends over its connection, and what it makes of the response.

import type { Socket } from "node:net";
import { connect, createSecureContext, type SecureContext } from "node:tls";
import type { ProbeRequest } from "../probe.ts";

/** A number is an HTTP status. */
export type Outcome = number | "passed" | "closed" | "garbled" | "no-tls" | "no-certificate";
type Decide = (outcome: Outcome) => void;

/** @limit Services: bytes of a response in which a probe looks for the HTTP status */
const headBytesMax = 8_192;
/** Bytes of a response that a probe reads before it closes the connection. */
const responseBytesMax = 65_536;

/** The shortest TLS 1.2 ClientHello. A server that rejects it sends an alert, which also shows that it speaks TLS. */
const clientHello = Buffer.from(`160301002f0100002b0303${"00".repeat(32)}000004c02bc02f0100`, "hex");

/** Without `ca`, each context would load the system's roots, which no probe uses. */
let secureContext: SecureContext | undefined;

export function isPlainTcp({ path, expectsTls, speaksTls }: ProbeRequest): boolean {
  return !path && !expectsTls && !speaksTls;
}

/** Never rejects, and stays pending while the server is silent. The socket may stay open after the outcome. */
export function exchange(socket: Socket, request: ProbeRequest): Promise<Outcome> {
  return new Promise((decide) => {
    if (socket.destroyed) decide(isPlainTcp(request) ? "passed" : "closed");
    else if (request.speaksTls) overTls(socket, request, decide);
    else if (request.expectsTls) greet(socket, decide);
    else if (request.path) askHttp(socket, request, decide);
    else knock(socket, decide);
  });
}

/** The plain TCP probe. It half-closes the connection. Any reaction passes, because only the program can cause one. */
function knock(socket: Socket, decide: Decide): void {
  socket.on("data", () => socket.destroy()).on("close", () => decide("passed"));
  socket.end();
}

/** Passes if the server responds to a ClientHello with a TLS record: an alert (0x15) or a handshake (0x16). */
function greet(socket: Socket, decide: Decide): void {
  socket.on("close", () => decide("closed"));
  socket.on("data", ([type, major]: Buffer) => {
    decide((type === 0x15 || type === 0x16) && major === 3 ? "passed" : "garbled");
    socket.destroy();
  });
  socket.write(clientHello);
}

function askHttp(socket: Socket, { path, host = "", port }: ProbeRequest, decide: Decide): void {
  let head = "";
  let bytes = 0;
  let outcome: Outcome | undefined;
  socket.on("close", () => decide("closed"));
  socket.on("data", (data: Buffer) => {
    bytes += data.length;
    outcome ??= statusIn((head += data.toString("latin1")));
    if (outcome !== undefined) decide(outcome);
    // The rest of a response is read, because servers log a connection that is reset.
    if (outcome === "garbled" || bytes >= responseBytesMax) socket.destroy();
  });
  const name = /^[\w.-]+$/.test(host) ? host : `localhost:${port}`;
  socket.write(
    `GET ${path} HTTP/1.1\r\nHost: ${name}\r\nUser-Agent: skep-probe\r\nAccept: */*\r\nConnection: close\r\n\r\n`,
  );
}

/** Skips interim responses, such as 103. Undefined: more bytes are needed. */
function statusIn(received: string): Outcome | undefined {
  const head = received.replace(/^(HTTP\/1\.\d 1\d\d.*?\r?\n\r?\n)+/s, "");
  const status = /^HTTP\/1\.\d ([2-9]\d\d)\s/.exec(head)?.[1];
  if (status !== undefined) return Number(status);
  const isForeign = head.length > "HTTP/1.1 200".length && !/^HTTP\/1\.\d 1\d\d/.test(head);
  return isForeign || received.length >= headBytesMax ? "garbled" : undefined;
}

/** Without a path, the handshake alone passes. */
function overTls(socket: Socket, request: ProbeRequest, decide: Decide): void {
  secureContext ??= createSecureContext({ ca: [] });
  // The connection never leaves the container, so there is no other party that a certificate could rule out.
  const secure = connect({ socket, secureContext, servername: "localhost", rejectUnauthorized: false });
  const failHandshake = (): void => decide("no-tls");
  secure.on("close", failHandshake);
  secure.on("error", ({ code = "" }: NodeJS.ErrnoException) => {
    if (/ALERT_(CERTIFICATE_REQUIRED|BAD_CERTIFICATE)$/.test(code)) decide("no-certificate");
    else if (code.startsWith("ERR_SSL_")) decide("no-tls");
    secure.destroy();
  });
  secure.once("secureConnect", () => {
    secure.off("close", failHandshake);
    if (request.path) return askHttp(secure, request, decide);
    secure.end().resume();
    decide("passed");
  });
}
