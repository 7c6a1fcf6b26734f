// Recognizes a private key by its content, whatever the name of its file.

import { bytesOf, type Content, sizeOf } from "./content.ts";

/** A key with its chain of certificates is far smaller. */
const keyBytesMax = 256 * 1024;

/** Each needs the key's material too, because source code and manuals quote the markers. */
const textKeys = [
  // PEM, OpenSSH and OpenPGP, with their headers, and also inside JSON.
  /-----BEGIN [A-Z\d ]{0,20}PRIVATE KEY(?: BLOCK)?-----[^]{0,300}?[A-Za-z\d+/]{40}/,
  /^PuTTY-User-Key-File-\d:/,
  /AGE-SECRET-KEY-1[A-Z\d]{58}/,
  // WireGuard
  /PrivateKey *= *[A-Za-z\d+/]{43}=/,
];

export function holdsPrivateKey(content: Content): boolean {
  if (sizeOf(content) > keyBytesMax) return false;
  const bytes = bytesOf(content);
  const text = bytes.toString("latin1");
  return isDerKey(bytes) || textKeys.some((pattern) => pattern.test(text));
}

/** PKCS #1, #8 and #12, and SEC 1: the whole file is a sequence that starts with a version. */
function isDerKey(bytes: Buffer): boolean {
  const [tag, first = 0] = bytes;
  const lengthBytes = first > 0x80 ? first - 0x80 : 0;
  const start = 2 + lengthBytes;
  if (tag !== 0x30 || lengthBytes > 3 || bytes.length < start + 32) return false;
  const length = lengthBytes > 0 ? bytes.readUIntBE(2, lengthBytes) : first;
  // 0x30 above is the tag of a sequence, and 0x0201 begins an integer of one byte: the version.
  return start + length === bytes.length && bytes.readUInt16BE(start) === 0x0201;
}
