// Reads subject and public key from a certificate's DER. Docker's TLSInfo shows nothing else, so no library is needed.

export interface Issuer {
  /** DER of the Name. */
  readonly subject: Uint8Array;
  /** DER of the SubjectPublicKeyInfo. */
  readonly publicKey: Uint8Array;
}

interface DerElement {
  readonly tag: number;
  /** The bytes with tag and length. */
  readonly encoded: Uint8Array;
  readonly content: Uint8Array;
}

const sequenceTag = 0x30;
/** `[0] version` of a TBSCertificate. */
const versionTag = 0xa0;

/** From the first certificate in the PEM; undefined when there is none. */
export function readIssuer(pem: string): Issuer | undefined {
  const [, base64] = /-----BEGIN CERTIFICATE-----([\s\S]+?)-----END CERTIFICATE-----/.exec(pem) ?? [];
  if (base64 === undefined) return undefined;
  const certificate = readElementAt(Buffer.from(base64, "base64"), 0);
  const body = certificate && readElementAt(certificate.content, 0);
  if (body?.tag !== sequenceTag) return undefined;
  const fields = readElements(body.content).filter(({ tag }) => tag !== versionTag);
  // The order is: serial number, signature algorithm, issuer, validity, subject, public key.
  const [, , , , subject, publicKey] = fields;
  return subject && publicKey && { subject: subject.encoded, publicKey: publicKey.encoded };
}

function readElements(content: Uint8Array): readonly DerElement[] {
  const elements: DerElement[] = [];
  for (let at = 0; at < content.length; ) {
    const element = readElementAt(content, at);
    if (element === undefined) break;
    elements.push(element);
    at += element.encoded.length;
  }
  return elements;
}

function readElementAt(bytes: Uint8Array, at: number): DerElement | undefined {
  const tag = bytes[at];
  const first = bytes[at + 1];
  if (tag === undefined || first === undefined) return undefined;
  const lengthBytes = first < 0x80 ? 0 : first & 0x7f;
  let length = first < 0x80 ? first : 0;
  for (let index = 0; index < lengthBytes; index++) length = length * 256 + (bytes[at + 2 + index] ?? 0);
  const start = at + 2 + lengthBytes;
  if (start + length > bytes.length) return undefined;
  return { tag, encoded: bytes.subarray(at, start + length), content: bytes.subarray(start, start + length) };
}
