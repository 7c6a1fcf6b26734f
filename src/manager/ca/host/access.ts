// The certificates of credentials. They have their own CA, so no node trusts them, and a rotation of the swarm's
// root does not touch them.

import { createHash, createPublicKey, generateKeyPair, type KeyObject } from "node:crypto";
import { promisify } from "node:util";
import { SwarmError } from "../../../base/index.ts";
import type { AccessPki } from "../../../model/index.ts";
import type { KeyPair } from "../pki.ts";
import { rootValidity } from "../profile.ts";
import { createRoot, issueForOneUse } from "./x509.ts";

const publicKeyPem = /^-----BEGIN PUBLIC KEY-----\r?\n([A-Za-z0-9+/=\r\n]{1,1000})-----END PUBLIC KEY-----\s*$/;

export const accessPki: AccessPki = {
  createAuthority: (nowMs) => createRoot(rootValidity(nowMs), "skep-access-ca"),
  keyHash: (publicKey) => keyHashOf(parsePublicKey(publicKey)),
  issue: (authority, publicKey, { id, name, nowMs, expiresAtMs }) =>
    issueForOneUse(authority, spkiOf(parsePublicKey(publicKey)), {
      use: "clientAuth",
      subject: { O: "skep-access", OU: id, CN: name },
      hosts: [],
      notBeforeMs: rootValidity(nowMs).notBeforeMs,
      notAfterMs: expiresAtMs,
    }),
};

/** A manager's certificate towards clients. Its key stays in memory, so each start makes a new one. */
export async function issueServerCertificate(
  authority: KeyPair,
  hosts: readonly string[],
  nowMs: number,
): Promise<KeyPair> {
  const { publicKey, privateKey } = await promisify(generateKeyPair)("ec", { namedCurve: "P-256" });
  const profile = { use: "serverAuth", subject: { CN: "skep-manager" }, hosts, ...rootValidity(nowMs) } as const;
  return {
    certificate: await issueForOneUse(authority, spkiOf(publicKey), profile),
    key: privateKey.export({ type: "pkcs8", format: "pem" }).toString(),
  };
}

/** SHA-256 of the key's DER, lower-case hex. */
export function keyHashOf(publicKey: KeyObject): string {
  return createHash("sha256").update(spkiOf(publicKey)).digest("hex");
}

function spkiOf(publicKey: KeyObject): Buffer {
  return publicKey.export({ type: "spki", format: "der" });
}

function parsePublicKey(text: string): KeyObject {
  const der = Buffer.from(publicKeyPem.exec(text)?.[1] ?? "", "base64");
  let cause: unknown;
  try {
    const key = createPublicKey({ key: der, format: "der", type: "spki" });
    if (key.asymmetricKeyDetails?.namedCurve === "prime256v1") return key;
  } catch (error) {
    cause = error;
  }
  throw new SwarmError("InvalidArgument", "PublicKey must be a PEM public key for ECDSA on P-256", { cause });
}
