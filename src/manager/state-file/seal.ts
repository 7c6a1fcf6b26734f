// Encrypts and decrypts the frames of an autolocked swarm's backup. The frames are numbered, the first repeats the
// header, and an empty one ends them. So nobody without the key can drop a frame, reorder them or change the header.

import { SwarmError } from "../../base/index.ts";
import type { Sealer } from "../../raft/index.ts";
import { damaged } from "./file.ts";

const numberBytes = 4;

export function* sealedParts(header: Uint8Array, chunks: Iterable<Uint8Array>, sealer: Sealer): Generator<Uint8Array> {
  let number = 0;
  const sealed = (content: Uint8Array): Uint8Array => {
    const part = Buffer.alloc(numberBytes + content.length);
    part.writeUInt32BE(number, 0);
    part.set(content, numberBytes);
    number += 1;
    return sealer.seal(part);
  };
  yield sealed(header);
  for (const chunk of chunks) yield sealed(chunk);
  yield sealed(new Uint8Array(0));
}

export async function* openedParts(
  header: Uint8Array,
  parts: AsyncIterable<Uint8Array>,
  sealer: Sealer,
): AsyncGenerator<Uint8Array> {
  let number = 0;
  let isEnded = false;
  for await (const part of parts) {
    const opened = Buffer.from(unsealed(sealer, part));
    const content = opened.subarray(numberBytes);
    if (isEnded || opened.readUInt32BE(0) !== number) throw mismatchedPartsError();
    if (number === 0 && !content.equals(header)) throw mismatchedPartsError();
    isEnded = content.length === 0;
    if (number > 0 && !isEnded) yield content;
    number += 1;
  }
  if (!isEnded) throw mismatchedPartsError();
}

/** Decrypts a part, or throws. The frame's checksum was right, so the key is the wrong one. */
function unsealed(sealer: Sealer, part: Uint8Array): Uint8Array {
  try {
    return sealer.open(part);
  } catch {
    throw new SwarmError("Unauthenticated", "the backup could not be unlocked: invalid key provided", {
      code: "wrong-unlock-key",
    });
  }
}

function mismatchedPartsError(): SwarmError {
  return damaged(0, "its parts were not encrypted together");
}
