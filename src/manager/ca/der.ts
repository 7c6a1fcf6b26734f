// Writes a certificate request, which Node cannot do.

import { invariant } from "../../base/index.js";

const tags = { integer: 0x02, bitString: 0x03, objectId: 0x06, sequence: 0x30, attributes: 0xa0 } as const;
/** 1.2.840.10045.4.3.2 */
const ecdsaWithSha256 = [0x2a, 0x86, 0x48, 0xce, 0x3d, 0x04, 0x03, 0x02];

/** The signed part of a request (RFC 2986 §4.1). It has no subject and no attributes, because the CA chooses them. */
export function requestInfo(spki: Uint8Array): Uint8Array {
  return encode(tags.sequence, encode(tags.integer, [0]), encode(tags.sequence), spki, encode(tags.attributes));
}

/** A request with its signature, which uses ECDSA and SHA-256 (RFC 2986 §4.2). */
export function signedRequest(info: Uint8Array, signature: Uint8Array): Uint8Array {
  const algorithm = encode(tags.sequence, encode(tags.objectId, ecdsaWithSha256));
  return encode(tags.sequence, info, algorithm, encode(tags.bitString, [0], signature));
}

function encode(tag: number, ...parts: readonly Iterable<number>[]): Uint8Array {
  const content = parts.flatMap((part) => [...part]);
  const { length } = content;
  invariant(length <= 0xff, "a request for a P-256 key is short", { length });
  return Uint8Array.from([tag, ...(length < 0x80 ? [length] : [0x81, length]), ...content]);
}
