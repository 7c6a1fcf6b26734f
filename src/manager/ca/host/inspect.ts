// Reads certificates and checks signatures, with Node's own functions.

import { createHash, createPrivateKey, sign, timingSafeEqual, verify, X509Certificate } from "node:crypto";
import { invariant, messageOf, readIssuer, SwarmError } from "../../../base/index.ts";
import { NodeRole } from "../../../gen/skep/v1/specs.ts";
import { certificatesIn } from "../../../model/index.ts";
import type { CertificateFacts } from "../pki.ts";
import { tokenDigest } from "../token.ts";

/** Far larger than any certificate of a node. */
const certificateLengthMax = 64 * 1024;

export function inspect(certificate: string, roots: string): CertificateFacts {
  const leaf = parse(certificate);
  // Throws unless one of the roots has signed the certificate.
  rootOf(certificate, roots);
  if (leaf.ca) throw new SwarmError("InvalidArgument", "the certificate belongs to a CA, not to a node");
  return { ...subjectFacts(leaf.subject), ...validity(leaf), fingerprint: fingerprintOf(leaf) };
}

export function rootOf(certificate: string, roots: string): string {
  const leaf = parse(certificate);
  const candidates = certificatesIn(roots);
  if (candidates.length === 0) throw new SwarmError("InvalidArgument", "not a PEM certificate");
  const root = candidates.find((each) => isSignedBy(leaf, parse(each)));
  if (root !== undefined) return root;
  throw new SwarmError("InvalidArgument", "the certificate was not issued by this swarm's certificate authority");
}

export function isSignedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

export function isKeyOf(key: string, certificate: string): boolean {
  return parse(certificate).checkPrivateKey(createPrivateKey(key));
}

export function digest(rootCertificate: string): string {
  return tokenDigest(createHash("sha256").update(rootCertificate).digest());
}

export function issuerOf(rootCertificate: string): { readonly subject: Uint8Array; readonly publicKey: Uint8Array } {
  const root = parse(rootCertificate);
  const issuer = readIssuer(root.toString());
  invariant(issuer !== undefined, "a certificate has a subject");
  return {
    subject: new Uint8Array(issuer.subject),
    publicKey: new Uint8Array(root.publicKey.export({ type: "spki", format: "der" })),
  };
}

/** Signs a certificate request with the node's old key. That identifies a node whose certificate has expired. */
export function prove(key: string, csr: string): Uint8Array {
  return new Uint8Array(sign("sha256", Buffer.from(csr), { key, dsaEncoding: "ieee-p1363" }));
}

export function isProof(certificate: string, csr: string, proof: Uint8Array): boolean {
  const key = parse(certificate).publicKey;
  return verify("sha256", Buffer.from(csr), { key, dsaEncoding: "ieee-p1363" }, proof);
}

/** Compares the SHA-256 of both secrets, so that not even their lengths show. */
export function sameSecret(a: string, b: string): boolean {
  const [left, right] = [a, b].map((text) => createHash("sha256").update(text).digest());
  return left !== undefined && right !== undefined && timingSafeEqual(left, right);
}

/** SHA-256 of the DER, lower-case hex. */
export function fingerprintOfPem(certificate: string): string {
  return fingerprintOf(parse(certificate));
}

function fingerprintOf(certificate: X509Certificate): string {
  return certificate.fingerprint256.replaceAll(":", "").toLowerCase();
}

function parse(certificate: string): X509Certificate {
  if (certificate.length > certificateLengthMax || !certificate.includes("-----BEGIN CERTIFICATE-----")) {
    throw new SwarmError("InvalidArgument", "not a PEM certificate");
  }
  try {
    return new X509Certificate(certificate);
  } catch (error) {
    throw new SwarmError("InvalidArgument", `not a certificate: ${messageOf(error)}`);
  }
}

/** Parses a subject. Node prints one `KEY=value` per line, and escapes characters that could fake a line. */
function subjectFacts(subject: string): Pick<CertificateFacts, "nodeId" | "clusterId" | "role"> {
  const fields = new Map(subject.split("\n").map((line) => splitOnce(line)));
  const nodeId = fields.get("CN");
  const clusterId = fields.get("O");
  const unit = fields.get("OU");
  if (!nodeId || !clusterId || (unit !== "swarm-manager" && unit !== "swarm-worker")) {
    throw new SwarmError("InvalidArgument", "the certificate does not identify a node, a swarm and a role");
  }
  return { nodeId, clusterId, role: unit === "swarm-manager" ? NodeRole.MANAGER : NodeRole.WORKER };
}

function splitOnce(line: string): [string, string] {
  const at = line.indexOf("=");
  return [line.slice(0, at), line.slice(at + 1)];
}

function validity(certificate: X509Certificate): Pick<CertificateFacts, "notBeforeMs" | "notAfterMs"> {
  return { notBeforeMs: Date.parse(certificate.validFrom), notAfterMs: Date.parse(certificate.validTo) };
}
