// Generates object IDs in Docker's format.

import type { Random } from "./random.ts";

/**
 * A new object id in Docker's format: 17 random bytes with the top bit set, as a number in base 36. Its first digit is
 * dropped, and the next 25 are the id.
 */
export function newId(random: Random): string {
  const bytes = random.bytes(17);
  bytes[0] = (bytes[0] ?? 0) | 0x80;
  let digits = "0x";
  for (const byte of bytes) digits += hexByByte[byte];
  const text = BigInt(digits).toString(36);
  // Joining makes a flat string. A slice points into `text`, which costs memory and slows each look-up in a map.
  return [text.slice(1, 13), text.slice(13, 26)].join("");
}

const hexByByte: readonly string[] = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));
