// Reads a certificate's subject as bytes, which Docker shows as CertIssuerSubject, and writes a certificate request.
// Node offers neither.

import { invariant } from "../../base/index.js";

interface Element {
  readonly tag: number;
  /** The offsets of the tag, of the content, and of the end. */
  readonly start: number;
  readonly content: number;
  readonly end: number;
}

/** Explicit tag 0 holds the version. Certificates of version 1 leave it out. */
const versionTag = 0xa0;

/** The subject's Name as DER, from a certificate's DER (RFC 5280 §4.1). */
export function subjectOf(der: Uint8Array): Uint8Array {
  const certificate = elementAt(der, 0);
  const body = elementAt(der, certificate.content);
  const fields = childrenOf(der, body);
  const named = fields[0]?.tag === versionTag ? fields.slice(1) : fields;
  // The order is: serialNumber, signature, issuer, validity, subject.
  const subject = named[4];
  invariant(subject !== undefined, "a certificate has a subject");
  return der.slice(subject.start, subject.end);
}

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

function childrenOf(der: Uint8Array, parent: Element): readonly Element[] {
  const children: Element[] = [];
  for (let at = parent.content; at < parent.end; at = children.at(-1)?.end ?? parent.end) {
    children.push(elementAt(der, at));
  }
  return children;
}

function elementAt(der: Uint8Array, start: number): Element {
  const [tag, first] = [der[start], der[start + 1]];
  invariant(tag !== undefined && first !== undefined, "DER goes on", { start });
  if (first < 0x80) return within(der, { tag, start, content: start + 2, end: start + 2 + first });
  const content = start + 2 + (first & 0x7f);
  let length = 0;
  for (const byte of der.subarray(start + 2, content)) length = length * 256 + byte;
  return within(der, { tag, start, content, end: content + length });
}

function within(der: Uint8Array, element: Element): Element {
  invariant(element.end <= der.length, "a DER element ends inside", { end: element.end });
  return element;
}
