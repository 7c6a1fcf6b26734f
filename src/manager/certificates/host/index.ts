// The I/O behind site certificates: key generation, DNS lookups, port 80 checks, the ACME client and the DNS providers.

import { createHash, generateKeyPairSync } from "node:crypto";
import { systemClock } from "../../../base/host/index.ts";
import { type DnsProviderName, letsEncryptDirectory } from "../../../model/index.ts";
import type { Acme, Authority } from "../acme.ts";
import { askChallenge, resolve, resolveAtSource, txtAt } from "./look.ts";

const dnsProviders = {
  cloudflare: async () => (await import("./cloudflare.ts")).cloudflare,
} satisfies Record<DnsProviderName, unknown>;

/** Makes the real ACME client. */
export function hostAcme(env: NodeJS.ProcessEnv): Acme {
  let newest: { readonly id: string; readonly open: (signal: AbortSignal) => Authority } | undefined;
  // SKEP_ACME_DIRECTORY replaces the default CA. An empty value keeps a daemon away from all public CAs.
  return {
    defaultDirectory: env["SKEP_ACME_DIRECTORY"] ?? letsEncryptDirectory,
    newKey,
    resolve,
    resolveAtSource,
    askChallenge,
    txtAt,
    dnsProvider: async ({ provider, token }, signal) => (await dnsProviders[provider]())(token, env, signal),
    async authority(login, signal) {
      // Only a leader with sites pays for the memory of the libraries.
      const { authoritiesFor } = await import("./authority.ts");
      const id = JSON.stringify(login);
      if (newest?.id !== id) newest = { id, open: authoritiesFor(login, systemClock) };
      return newest.open(signal);
    },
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
