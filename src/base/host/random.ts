// Random bytes from the system's cryptographic source, fetched in batches.

import { randomFillSync } from "node:crypto";
import type { Random } from "../random.ts";

/** Each request takes an id, and a call to the system's source costs about the same for 17 bytes as for these. */
const pool = new Uint8Array(2_048);
let used = pool.length;

/** The system's cryptographic source. */
export const systemRandom: Random = { bytes, next: () => Math.random() };

/** Returns random bytes. The pool keeps no copy of the bytes that it has given. */
function bytes(count: number): Uint8Array {
  if (count > pool.length) return randomFillSync(new Uint8Array(count));
  if (used + count > pool.length) {
    randomFillSync(pool);
    used = 0;
  }
  const taken = pool.slice(used, used + count);
  pool.fill(0, used, used + count);
  used += count;
  return taken;
}
