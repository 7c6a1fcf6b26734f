// Checks a PEM file for the faults that Node.js would accept in silence.

import { decodeLeniently, TextError } from "./decode-text.ts";

export type PemKind = "certificate" | "private key";

/** Refuses a file without such a block, or with half a block. With an empty CA file, Node would trust all public roots. */
export function decodePemWith(kind: PemKind, bytes: Uint8Array): string {
  const text = decodeLeniently(bytes);
  if (!text.includes(` ${kind.toUpperCase()}-----`)) throw new TextError(`it has no PEM ${kind}`);
  if (hasTruncatedBlock(text)) throw new TextError("it is truncated: a PEM block has no END line");
  return text;
}

/** Node ignores such a block, and would trust fewer authorities than the file names. */
function hasTruncatedBlock(text: string): boolean {
  const rest = text.replace(/-----BEGIN ([A-Z0-9 ]+)-----(?:[^-]|-(?!----))*-----END \1-----/g, "");
  // Outside the whole blocks, a marker is left over, or the file ends within one, as in `-----BEG`.
  return /-----(BEGIN|END)|\n-{1,5}(B|BE|BEG|BEGI)?$/.test(rest);
}
