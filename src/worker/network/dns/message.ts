// Reads DNS queries and writes compressed answers (RFC 1035, and RFC 6891 for EDNS). Pure.

/** The longest answer over UDP for a client that names no size. */
const plainBytesMax = 512;
/** The longest UDP payload. A client gets the size that it names, because HAProxy never repeats a query over TCP. */
const udpBytesMax = 65_507;
/** Size of a DNS response over TCP. */
const tcpBytesMax = 65_535;
/** The size that answers name for queries. */
const ownBytesMax = 1_232;
const headerBytes = 12;
const nameBytesMax = 255;
const labelBytesMax = 63;
/** A record without its data, when its name is a pointer. */
const recordBytes = 12;
const optionBytes = 11;

export const recordTypes = { a: 1, ptr: 12, aaaa: 28, opt: 41, any: 255 } as const;
export const responseCodes = { ok: 0, formErr: 1, servFail: 2, nxDomain: 3, refused: 5, badVers: 16 } as const;
export type ResponseCode = keyof typeof responseCodes;
const flags = { response: 0x8000, opcode: 0x7800, authoritative: 0x400, truncated: 0x200, rd: 0x100, ra: 0x80 };
const classes = { internet: 1, any: 255 } as const;

export interface Query {
  readonly message: Uint8Array;
  /** Undefined: the message is malformed. */
  readonly question: Question | undefined;
  readonly edns: { readonly bytesMax: number; readonly version: number } | undefined;
}

interface Question {
  /** Without the last dot. A dot inside a label is escaped. */
  readonly name: string;
  readonly type: number;
  /** False for an update, a notification, or a class other than the Internet. */
  readonly isLookup: boolean;
  /** The offset in the message after the question. */
  readonly end: number;
}

/** Records of one type for the name in the question. */
export interface Records {
  readonly type: number;
  readonly seconds: number;
  readonly data: readonly Uint8Array[];
}

export const noRecords: Records = { type: 0, seconds: 0, data: [] };

/** Undefined: the message is no query, so it gets no answer. The cost is linear in its length. */
export function parseQuery(message: Uint8Array): Query | undefined {
  if (message.length < headerBytes || wordAt(message, 2) & flags.response) return undefined;
  const malformed = { message, question: undefined, edns: undefined };
  const question = questionOf(message);
  if (!question) return malformed;
  let edns: Query["edns"];
  let at = question.end;
  // The header counts the answer, authority and additional records. Only the OPT record, which is EDNS, matters.
  for (let left = wordAt(message, 6) + wordAt(message, 8) + wordAt(message, 10); left > 0; left -= 1) {
    const fields = afterName(message, at);
    // After its name, a record has 10 bytes: type, class, TTL and the length of its data.
    at = fields + 10 + wordAt(message, fields + 8);
    if (at > message.length) return malformed;
    if (wordAt(message, fields) !== recordTypes.opt) continue;
    if (edns) return malformed;
    edns = { bytesMax: wordAt(message, fields + 2), version: message[fields + 5] ?? 0 };
  }
  return { message, question, edns };
}

/** Keeps as many records as fit. Over UDP it marks an incomplete answer as truncated, so that clients can use TCP. */
export function answerTo(query: Query, code: ResponseCode, records: Records, isTcp: boolean): Uint8Array {
  const { message, question, edns } = query;
  const start = question?.end ?? headerBytes;
  const bytesMax = isTcp ? tcpBytesMax : Math.min(udpBytesMax, Math.max(plainBytesMax, edns?.bytesMax ?? 0));
  let count = 0;
  let length = start + (edns ? optionBytes : 0);
  for (const data of records.data) {
    if (length + recordBytes + data.length > bytesMax) break;
    [count, length] = [count + 1, length + recordBytes + data.length];
  }
  const answer = Buffer.allocUnsafe(length).fill(0);
  // The question keeps its bytes, because some clients compare its case.
  answer.set(message.subarray(0, start));
  const kept = wordAt(message, 2) & (flags.opcode | flags.rd);
  const truncated = count < records.data.length && !isTcp ? flags.truncated : 0;
  const header = flags.response | flags.authoritative | flags.ra | kept | truncated | (responseCodes[code] & 0xf);
  putWords(answer, 2, [header, question ? 1 : 0, count, 0, edns ? 1 : 0]);
  let at = start;
  for (const data of records.data.slice(0, count)) {
    // Each record's name is a pointer to the name in the question, which follows the header.
    putWords(answer, at, [0xc000 | headerBytes, records.type, classes.internet, 0, records.seconds, data.length]);
    answer.set(data, at + recordBytes);
    at += recordBytes + data.length;
  }
  // The OPT record has an empty name, and carries the upper bits of the response code.
  if (edns) putWords(answer, at + 1, [recordTypes.opt, ownBytesMax, (responseCodes[code] >> 4) << 8]);
  return answer;
}

/** The header of another server's answer. Undefined: the message is no answer to this query. */
export function headerOf(
  answer: Uint8Array,
  query: Uint8Array,
): { readonly code: number; readonly isAuthoritative: boolean } | undefined {
  const word = wordAt(answer, 2);
  if (answer.length < headerBytes || !(word & flags.response) || wordAt(answer, 0) !== wordAt(query, 0))
    return undefined;
  return { code: word & 0xf, isAuthoritative: (word & flags.authoritative) !== 0 };
}

/** Undefined: DNS cannot carry this name. */
export function encodeName(name: string): Uint8Array | undefined {
  const labels = name.split(".").map((label) => Buffer.from(label));
  if (labels.some(({ length }) => length === 0 || length > labelBytesMax)) return undefined;
  const bytes = Buffer.concat([...labels.flatMap((label) => [Buffer.of(label.length), label]), Buffer.of(0)]);
  return bytes.length <= nameBytesMax ? bytes : undefined;
}

function questionOf(message: Uint8Array): Question | undefined {
  if (wordAt(message, 4) !== 1) return undefined;
  const text = Buffer.from(message.buffer, message.byteOffset, message.length);
  const labels: string[] = [];
  let at = headerBytes;
  for (let length = message[at]; length !== 0; length = message[at]) {
    // The first name of a message has no earlier name to point to.
    if (length === undefined || length > labelBytesMax || at + length + 2 > headerBytes + nameBytesMax)
      return undefined;
    labels.push(text.toString("latin1", at + 1, at + 1 + length).replaceAll(".", "\\."));
    at += 1 + length;
  }
  if (at + 5 > message.length) return undefined;
  const kind = wordAt(message, at + 3);
  const isLookup = (wordAt(message, 2) & flags.opcode) === 0 && (kind === classes.internet || kind === classes.any);
  return { name: labels.join("."), type: wordAt(message, at + 1), isLookup, end: at + 5 };
}

/** Follows no pointer. The result is beyond the message if the name is incomplete. */
function afterName(message: Uint8Array, start: number): number {
  for (let at = start; ;) {
    const length = message[at] ?? 0;
    if (length === 0) return at + 1;
    if (length > labelBytesMax) return at + 2;
    at += 1 + length;
  }
}

function wordAt(bytes: Uint8Array, at: number): number {
  return ((bytes[at] ?? 0) << 8) | (bytes[at + 1] ?? 0);
}

function putWords(bytes: Buffer, at: number, words: readonly number[]): void {
  for (const [index, word] of words.entries()) bytes.writeUInt16BE(word, at + 2 * index);
}
