// Reads a chain and its key from one PEM file, in any order, and writes them as a proxy needs them. It only computes.

import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import { decodeLeniently, TextError } from "../../base/index.ts";

export interface CertificateBundle {
  /** PEM: the leaf, then each issuer that the file has. */
  readonly chain: string;
  /** PEM PKCS#8. Secret. */
  readonly key: string;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  /** The leaf says where its issuer can be fetched, as those of public CAs do, and the file lacks that issuer. */
  readonly lacksIssuer?: boolean;
}

export interface NamedBundle extends CertificateBundle {
  /** The DNS names of the leaf, in lower case. */
  readonly names: readonly string[];
}

/** @limit Sites: certificates and keys in the secret of `skep.http.certificate` */
const pemBlocksMax = 16;
/** @limit Sites: the secret of `skep.http.certificate` */
const bundleBytesMax = 64 * 1024;
const rsaBitsMin = 2048;
const curves = ["prime256v1", "secp384r1", "secp521r1"];
/** The object ids of RSA-PSS, and of RSA and ECDSA with SHA-256, SHA-384 or SHA-512, as DER. */
const strongSignatures = [
  ...["0a", "0b", "0c", "0d"].map((last) => `06092a864886f70d0101${last}`),
  ...["02", "03", "04"].map((last) => `06082a8648ce3d0403${last}`),
];

/** @throws TextError with a sentence about "it", which never quotes the file */
export function readCertificateBundle(bytes: Uint8Array): NamedBundle {
  const blocks = pemBlocks(bytes);
  const certificates = blocks.filter(({ label }) => label === "CERTIFICATE").map(parseCertificate);
  const keys = blocks.filter(({ label }) => label.endsWith("PRIVATE KEY")).map(parseKey);
  if (certificates.length === 0)
    throw new TextError("it has no PEM certificate: put the certificate chain and the key in one file");
  if (keys.length === 0)
    throw new TextError("it has no PEM private key: put the certificate chain and the key in one file");
  const [pair] = certificates
    .flatMap((leaf) => keys.filter((key) => leaf.checkPrivateKey(key)).map((key) => ({ leaf, key })))
    .sort((a, b) => Date.parse(b.leaf.validTo) - Date.parse(a.leaf.validTo));
  if (pair === undefined) throw new TextError("its private key does not match any of its certificates");
  const { leaf, key } = pair;
  const chain = chainOf(leaf, certificates);
  for (const certificate of chain) requireStrong(certificate);
  const pem = { chain: chain.map(String).join(""), key: key.export({ type: "pkcs8", format: "pem" }).toString() };
  requireServable(pem);
  return {
    ...pem,
    ...(leaf.infoAccess?.includes("CA Issuers") &&
      !certificates.some((each) => isSignedBy(leaf, each)) && { lacksIssuer: true }),
    notBeforeMs: Date.parse(leaf.validFrom),
    notAfterMs: Date.parse(leaf.validTo),
    names: (leaf.subjectAltName ?? "")
      .split(", ")
      .flatMap((entry) => /^DNS:([\w.*-]+)$/.exec(entry)?.[1]?.toLowerCase() ?? []),
  };
}

/** A wildcard covers one label. Only the same wildcard covers a wildcard site. */
export function coversName({ names }: Pick<NamedBundle, "names">, name: string): boolean {
  return names.includes(name) || (name.includes(".") && names.includes(name.replace(/^[^.]+/, "*")));
}

interface PemBlock {
  readonly label: string;
  readonly body: string;
}

function pemBlocks(bytes: Uint8Array): readonly PemBlock[] {
  if (bytes.length > bundleBytesMax) throw new TextError(`it has more than ${bundleBytesMax} bytes`);
  if (bytes[0] === 0x30 && bytes[1] === 0x82)
    throw new TextError("it is binary: convert it to PEM, such as with 'openssl pkcs12 -nodes -in FILE'");
  // A file that went through JSON or a variable has `\n` for each line end.
  const text = decodeLeniently(bytes).replace(/\\[nr]/g, "\n");
  const begun = text.split("-----BEGIN ").slice(1);
  if (begun.length > pemBlocksMax) throw new TextError(`it has more than ${pemBlocksMax} PEM blocks`);
  return begun.map((part) => {
    const [, label, body] = /^([A-Z0-9 ]+)-----([\s\S]*?)-----END \1-----/.exec(part) ?? [];
    if (label === undefined || body === undefined) throw new TextError("it is truncated: a PEM block has no END line");
    return { label, body };
  });
}

function parseCertificate({ body }: PemBlock, index: number): X509Certificate {
  try {
    const certificate = new X509Certificate(Buffer.from(body, "base64"));
    // Node decodes a field only when it is first read, and throws then if it is corrupt.
    for (const field of ["subject", "issuer", "subjectAltName", "infoAccess"]) Reflect.get(certificate, field);
    const times = [certificate.validFrom, certificate.validTo].map(Date.parse);
    if (certificate.publicKey.type === "public" && times.every(Number.isFinite)) return certificate;
  } catch {
    // OpenSSL's text does not help a user.
  }
  throw new TextError(`its certificate number ${index + 1} is corrupt`);
}

function parseKey({ label, body }: PemBlock): KeyObject {
  if (label.startsWith("ENCRYPTED") || body.includes("Proc-Type:"))
    throw new TextError("its private key has a passphrase: remove it with 'openssl pkey -in FILE'");
  const type = label.startsWith("RSA") ? "pkcs1" : label.startsWith("EC") ? "sec1" : "pkcs8";
  try {
    return createPrivateKey({ key: Buffer.from(body, "base64"), format: "der", type });
  } catch {
    throw new TextError("its private key is corrupt");
  }
}

/** Leaves out the root, which clients have, and certificates that signed nothing in the chain. */
function chainOf(leaf: X509Certificate, certificates: readonly X509Certificate[]): readonly X509Certificate[] {
  const chain = [leaf];
  const issuerOf = (signed: X509Certificate) =>
    certificates.find((each) => !chain.includes(each) && !isSignedBy(each, each) && isSignedBy(signed, each));
  for (let issuer = issuerOf(leaf); issuer !== undefined; issuer = issuerOf(issuer)) chain.push(issuer);
  return chain;
}

function isSignedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.issuer === issuer.subject && certificate.verify(issuer.publicKey);
}

/** Refuses a certificate that OpenSSL parses but will not serve. It would fail a proxy's whole configuration. */
function requireServable({ chain, key }: Pick<CertificateBundle, "chain" | "key">): void {
  try {
    // Without `ca`, Node loads its root certificates.
    createSecureContext({ cert: chain, key, ca: [] });
  } catch {
    throw new TextError("TLS cannot use its chain: one of its certificates is corrupt");
  }
}

function requireStrong({ publicKey, raw }: X509Certificate): void {
  const { modulusLength = 0, namedCurve = "" } = publicKey.asymmetricKeyDetails ?? {};
  const isStrong = publicKey.asymmetricKeyType === "rsa" ? modulusLength >= rsaBitsMin : curves.includes(namedCurve);
  if (!isStrong)
    throw new TextError(`browsers reject a key in its chain: use RSA with at least ${rsaBitsMin} bits, P-256 or P-384`);
  // A certificate names its kind of signature twice.
  if (!strongSignatures.some((id) => raw.indexOf(id, 0, "hex") !== raw.lastIndexOf(id, "hex")))
    throw new TextError("browsers reject a signature in its chain: use SHA-256 instead of SHA-1 or MD5");
}
