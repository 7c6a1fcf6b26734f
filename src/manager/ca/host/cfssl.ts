// Asks an external CA for a certificate, over the signing API of CFSSL. The response is checked before it is used.

import { X509Certificate } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { messageOf, readAll, SwarmError, tryParseJson } from "../../../base/index.ts";
import type { ExternalCall, IssuedCertificate } from "../pki.ts";
import { type CertificateProfile, unitOf } from "../profile.ts";
import { canonical } from "./given-root.ts";
import { inspect } from "./inspect.ts";
import { requestedKey } from "./x509.ts";

/** The timeout for an external CA. This and the size limit are the same as in Docker. */
const requestTimeoutMs = 5_000;
const responseBytesMax = 256 * 1024;
const reasonLengthMax = 200;

export async function issueExternally(
  call: ExternalCall,
  csr: string,
  profile: CertificateProfile,
): Promise<IssuedCertificate> {
  const key = await requestedKey(csr);
  const { url, options } = call.external;
  const asked = {
    certificate_request: csr,
    hosts: profile.dnsNames,
    subject: { CN: profile.commonName, names: [{ O: profile.organization, OU: profile.organizationalUnit }] },
    profile: options["profile"],
    label: options["label"],
  };
  const timeout = AbortSignal.timeout(requestTimeoutMs);
  try {
    const certificate = await certificateIn(await post(call, JSON.stringify(asked), timeout));
    return verifyIssued(certificate, call.root, key, profile);
  } catch (error) {
    const reason = timeout.aborted ? `timed out after ${requestTimeoutMs / 1000} s` : messageOf(error);
    throw new SwarmError(
      "Unavailable",
      `external CA ${URL.parse(url)?.host}: ${reason.trim().slice(0, reasonLengthMax)}`,
    );
  }
}

function post({ external, roots, client }: ExternalCall, body: string, signal: AbortSignal): Promise<IncomingMessage> {
  const identity = { ca: roots, ...(client && { cert: client.certificate, key: client.key }) };
  const headers = { "Content-Type": "application/json" };
  return new Promise((resolve, reject) => {
    request(external.url, { method: "POST", agent: false, headers, signal, ...identity }, resolve)
      .on("error", reject)
      .end(body);
  });
}

interface CfsslResponse {
  readonly result?: { readonly certificate?: unknown } | null;
  readonly errors?: readonly ({ readonly message?: unknown } | null)[] | null;
}

async function certificateIn(response: IncomingMessage): Promise<string> {
  const tooLong = () => new Error(`the response is longer than ${responseBytesMax} bytes`);
  const text = (await readAll(response, responseBytesMax, tooLong)).toString();
  const { result, errors } = (tryParseJson(text) ?? {}) as CfsslResponse;
  const certificate = typeof result?.certificate === "string" ? canonical(result.certificate) : undefined;
  if (certificate !== undefined) return certificate;
  const message = errors?.[0]?.message;
  const reason = typeof message === "string" ? message : "a CFSSL URL must end in /api/v1/cfssl/sign";
  throw new Error(`status ${response.statusCode} without a certificate: ${reason}`);
}

/** The node wrote the request. A CA that copied names from the request would let a worker act as a manager. */
function verifyIssued(certificate: string, root: string, key: Buffer, profile: CertificateProfile): IssuedCertificate {
  const { nodeId, clusterId, role, fingerprint, notAfterMs } = inspect(certificate, root);
  const { publicKey, subjectAltName = "" } = new X509Certificate(certificate);
  if (!publicKey.export({ type: "spki", format: "der" }).equals(key))
    throw new Error("the certificate was issued for a different key");
  const isSubject =
    nodeId === profile.commonName && clusterId === profile.organization && unitOf(role) === profile.organizationalUnit;
  const names = profile.dnsNames.map((name) => `DNS:${name}`);
  if (!isSubject || subjectAltName.split(", ").sort().join() !== names.sort().join()) {
    throw new Error("the certificate does not have the requested subject and hosts");
  }
  return { certificate, fingerprint, notAfterMs };
}
