// Tells a client why its connection is refused, without parsing its request.

import { STATUS_CODES } from "node:http";
import type { Socket } from "node:net";
import type { Clock, ErrorCode } from "../../base/index.ts";
import { suspendedCredentialText } from "../../model/index.ts";
import { cutOffText } from "./freshness.ts";

/** `words` name the refusal in the log and in the audit trail. */
export const refusals = {
  unknown: {
    status: 401,
    words: "unknown certificate",
    text: "this port requires a credential for this swarm: an admin can create one with 'skep access create'",
  },
  revoked: {
    status: 401,
    words: "revoked credential",
    text: "this credential was revoked: ask an admin for a new one",
  },
  expired: {
    status: 401,
    words: "expired credential",
    text: "this credential has expired: ask an admin for a new one",
  },
  suspended: { status: 401, words: "suspended credential", text: suspendedCredentialText },
  crowded: {
    status: 429,
    words: "too many connections",
    text: "this manager has too many authenticated connections: close some, or try another manager",
  },
  leaderless: { status: 503, words: "no leader", text: cutOffText },
} as const;

export type RefusalReason = keyof typeof refusals;

/** A refused client has this long to send its request and to read the response. */
const refusedConnectionMs = 2_000;
const code: ErrorCode = "credential-refused";

/** Waits for the request's first bytes, because clients drop a response that comes before their request. */
export function answerRefusal(socket: Socket, reason: RefusalReason, clock: Clock): void {
  const timer = clock.after(refusedConnectionMs, () => socket.destroy());
  socket.once("close", () => timer.cancel());
  socket.once("data", (start: Buffer) => {
    const { status, text } = refusals[reason];
    const body = `${JSON.stringify({ message: text })}\n`;
    const head = [
      `HTTP/1.1 ${status} ${STATUS_CODES[status]}`,
      "Content-Type: application/json",
      `Content-Length: ${body.length}`,
      `Skep-Error: ${code}`,
      "Connection: close",
    ];
    socket.end(`${head.join("\r\n")}\r\n\r\n${start.toString("latin1", 0, 5) === "HEAD " ? "" : body}`);
  });
}
