// The real world of certificates: keys, DNS, port 80, and the authority.

import { createHash, generateKeyPairSync } from "node:crypto";
import { letsEncryptDirectory } from "../../../model/index.js";
import type { Acme } from "../acme.js";
import { askChallenge, resolve } from "./look.js";

/** Makes the real ACME client. */
export function hostAcme(env: NodeJS.ProcessEnv): Acme {
  // SKEP_ACME_DIRECTORY replaces the default authority. An empty value keeps a daemon away from all public authorities.
  return {
    defaultDirectory: env["SKEP_ACME_DIRECTORY"] ?? letsEncryptDirectory,
    newKey,
    resolve,
    askChallenge,
    // Only a leader with sites pays for the library's memory.
    authority: async (...args) => new (await import("./authority.js")).AcmeAuthority(...args),
  };
}

function newKey(): ReturnType<Acme["newKey"]> {
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const { crv, kty, x, y } = publicKey.export({ format: "jwk" });
  return {
    key: privateKey.export({ type: "pkcs8", format: "pem" }).toString(),
    thumbprint: createHash("sha256").update(JSON.stringify({ crv, kty, x, y })).digest("base64url"),
  };
}
