// The cryptography that the CA and a node's identity need, as an interface. So decisions are tested without it, and
// only `host/` knows the libraries.

import type { ExternalCa, NodeRole } from "../../gen/skep/v1/specs.ts";
import type { CertificateProfile } from "./profile.ts";

/** A certificate and its key, both as PEM. The key is PKCS#8, and secret. */
export interface KeyPair {
  readonly certificate: string;
  readonly key: string;
}

/** Its key is empty if only an external CA can sign. */
export type SigningRoot = KeyPair;

export interface ExternalCall {
  readonly external: ExternalCa;
  /** The root that must have signed the response. */
  readonly root: string;
  /** The roots that may have signed the server's own certificate. */
  readonly roots: string;
  /** The manager that asks; undefined: it has no valid certificate. */
  readonly client: KeyPair | undefined;
}

export interface IssuedCertificate {
  /** PEM. */
  readonly certificate: string;
  /** SHA-256 of the DER, lower-case hex. */
  readonly fingerprint: string;
  readonly notAfterMs: number;
}

/** A fresh key, which never leaves its node, and the request for its certificate. */
export interface NewRequest {
  /** PEM PKCS#8. Secret. */
  readonly key: string;
  /** PEM PKCS#10. */
  readonly csr: string;
}

/** The contents of a certificate of this swarm. */
export interface CertificateFacts {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly role: NodeRole;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  /** SHA-256 of the DER, lower-case hex. */
  readonly fingerprint: string;
}

/** If another node's data causes a failure, it is an InvalidArgument that says what is wrong with the data. */
export interface Pki {
  createRoot(validity: { readonly notBeforeMs: number; readonly notAfterMs: number }): Promise<SigningRoot>;
  createRequest(): Promise<NewRequest>;
  /**
   * Signs a certificate with the contents of `profile`. From the request only the key is used, once its owner's
   * signature is verified.
   */
  issue(root: SigningRoot, csr: string, profile: CertificateProfile): Promise<IssuedCertificate>;
  /** The same as `issue`, but an external CA signs. Rejects with Unavailable if it gives no fitting certificate. */
  issueExternally(call: ExternalCall, csr: string, profile: CertificateProfile): Promise<IssuedCertificate>;
  /** Checks a user's root, and returns it in the stored form. Its key may be empty. */
  readRoot(given: SigningRoot, nowMs: number): SigningRoot;
  /** The first certificate of a user's text in the stored form; undefined: the text has none. */
  canonical(certificate: string): string | undefined;
  /** Rejects with the reason if two managers with this certificate could not connect to each other. */
  tryHandshake(roots: string, manager: KeyPair): Promise<void>;
  /** Reads a certificate that a root of the bundle signed, expired or not. */
  inspect(certificate: string, roots: string): CertificateFacts;
  /** The root of the bundle that signed the certificate. */
  rootOf(certificate: string, roots: string): string;
  /** Whether the key belongs to the certificate. */
  isKeyOf(key: string, certificate: string): boolean;
  /** The digest of a root certificate as join tokens carry it. */
  digest(rootCertificate: string): string;
  /** Subject (DER) and public key (SPKI DER) of a certificate. */
  issuerOf(rootCertificate: string): { readonly subject: Uint8Array; readonly publicKey: Uint8Array };
  /** A signature that proves that the owner of `key` wants `csr` signed. */
  prove(key: string, csr: string): Uint8Array;
  isProof(certificate: string, csr: string, proof: Uint8Array): boolean;
  /** Compares two secrets in a time that does not show where they differ. */
  sameSecret(a: string, b: string): boolean;
}
