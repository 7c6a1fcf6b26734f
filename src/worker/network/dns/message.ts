// Reads DNS queries and writes the answers. Pure.

import dns, { type Answer, type Packet, type Question } from "dns-packet";
import type { Random } from "../../../base/index.js";
import type { Found } from "./names.js";

/** Seconds for which an answer may be cached. Tasks come and go, but a service's own address stays. */
const taskSeconds = 1;
const steadySeconds = 600;
/** The longest answer over UDP for a client that names no size. */
const plainBytesMax = 512;
/** The longest answer over UDP for any client. Larger answers are split, and fragments get lost. */
const udpBytesMax = 1232;

/** DNS's own numbers for the result of a query. */
const codes = { ok: 0, malformed: 1, failed: 2, absent: 3, unknownKind: 4, refused: 5 } as const;
export type Code = keyof typeof codes;

export interface Query {
  readonly id: number;
  readonly question: Question;
  readonly isRecursive: boolean;
  /** The longest answer over UDP that the client accepts, if it says so. */
  readonly bytesMax: number | undefined;
}

/** Undefined: the message is not a query, so it gets no answer. A query for anything but names gets a code. */
export function parseQuery(message: Uint8Array): Query | undefined {
  try {
    const packet = dns.decode(Buffer.from(message));
    const question = packet.questions?.[0];
    const opcode = ((packet.flags ?? 0) >> 11) & 0xf;
    if (packet.flag_qr || question === undefined || opcode !== 0 || packet.questions?.length !== 1) return undefined;
    const option = packet.additionals?.find((each) => each.type === "OPT");
    const bytesMax = option?.type === "OPT" ? Math.max(plainBytesMax, option.udpPayloadSize) : undefined;
    return { id: packet.id ?? 0, question, isRecursive: packet.flag_rd, bytesMax };
  } catch {
    return undefined;
  }
}

/**
 * `isTcp`: an answer of any length fits. Over UDP, the client must repeat a query over TCP if the answer is too long.
 */
export function answerTo(query: Query, code: Code, answers: readonly Answer[], isTcp: boolean): Uint8Array {
  const flags =
    dns.AUTHORITATIVE_ANSWER | dns.RECURSION_AVAILABLE | (query.isRecursive ? dns.RECURSION_DESIRED : 0) | codes[code];
  const option = { type: "OPT", name: ".", udpPayloadSize: udpBytesMax, flags: 0, options: [] } as unknown as Answer;
  const packet: Packet = {
    type: "response",
    id: query.id,
    flags,
    questions: [query.question],
    answers: [...answers],
    additionals: query.bytesMax === undefined ? [] : [option],
  };
  const message = dns.encode(packet);
  if (isTcp || message.length <= Math.min(udpBytesMax, query.bytesMax ?? plainBytesMax)) return message;
  return dns.encode({ ...packet, flags: flags | dns.TRUNCATED_RESPONSE, answers: [] });
}

/**
 * The records for a known name. Addresses come in a new order each time, because clients take the first. For other
 * kinds of records the list is empty.
 */
export function recordsOf({ question: { name, type } }: Query, found: Found, random: Random): readonly Answer[] {
  if (found.kind === "name" && type === "PTR") return [{ type, name, ttl: taskSeconds, data: found.name }];
  if (found.kind === "addresses" && type === "AAAA") {
    return shuffled(found.ips6?.() ?? [], random).map((data): Answer => ({ type, name, ttl: taskSeconds, data }));
  }
  if (found.kind !== "addresses" || (type !== "A" && type !== ("ANY" as string))) return [];
  const seconds = found.isSteady ? steadySeconds : taskSeconds;
  return shuffled(found.ips, random).map((data): Answer => ({ type: "A", name, ttl: seconds, data }));
}

function shuffled<T>(items: readonly T[], random: Random): readonly T[] {
  const drawn = [...items];
  for (let last = drawn.length - 1; last > 0; last -= 1) {
    const at = Math.floor(random.next() * (last + 1));
    [drawn[at], drawn[last]] = [drawn[last] as T, drawn[at] as T];
  }
  return drawn;
}
