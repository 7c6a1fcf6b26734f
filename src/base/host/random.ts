import { randomFillSync } from "node:crypto";
import type { Random } from "../random.js";

/** The system's cryptographic source. */
export const systemRandom: Random = {
  bytes: (count) => randomFillSync(new Uint8Array(count)),
  next: () => Math.random(),
};
