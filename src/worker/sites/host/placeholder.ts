// The self-signed certificate of names that wait for their first certificate. A CDN that redirects to HTTPS can pass
// on the CA's challenge only after a handshake.

import { generateKeyPairSync, sign } from "node:crypto";
import { existsSync } from "node:fs";
import { readFile, rename, writeFile } from "node:fs/promises";
import { derAsPem, selfSignedInfo, signedDer } from "../../../base/index.ts";

/** Returns the certificate and its key. The file keeps them, so a new daemon needs no new process. */
export async function placeholderIn(file: string): Promise<string> {
  if (existsSync(file)) return readFile(file, "utf8");
  const { publicKey, privateKey } = generateKeyPairSync("ec", {
    namedCurve: "P-256",
    publicKeyEncoding: { type: "spki", format: "der" },
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
  });
  const info = selfSignedInfo(publicKey, "Skep has no certificate for this site yet");
  const pem = derAsPem("CERTIFICATE", signedDer(info, sign("sha256", info, privateKey))) + privateKey;
  await writeFile(`${file}.part`, pem, { mode: 0o600 });
  await rename(`${file}.part`, file);
  return pem;
}
