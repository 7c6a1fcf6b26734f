// Verifies a login through this node's engine, which has the certificates and proxies for reaching a registry.

import { authConfigOf, messageOf, redactAuthConfig, SwarmError, within } from "../base/index.ts";
import type { LoginRequest } from "../manager/control/index.ts";
import { loginServer } from "../model/index.ts";
import { fetchText } from "./collect.ts";
import type { ApiModules } from "./modules.ts";

/** The timeout for verifying a registry login. */
const verifyMs = 10_000;

/** Rejects unless the registry accepts the login. A wrong login would break the pulls of all its services. */
export async function verifyLogin(login: LoginRequest, { engine, clock }: ApiModules): Promise<void> {
  const config = authConfigOf(login, loginServer(login.id));
  const json = JSON.stringify(config);
  const refusal = await within(clock, verifyMs, async (signal) => {
    const { status, text } = await fetchText(engine, { method: "POST", path: "/auth", query: "", json, signal });
    return status === 200
      ? undefined
      : ((JSON.parse(text) as { readonly message?: string }).message ?? `status ${status}`);
  }).catch(messageOf);
  if (refusal === undefined) return;
  throw new SwarmError(
    "FailedPrecondition",
    `login to ${login.id} failed, and nothing was stored: ${redactAuthConfig(refusal, config)}`,
  );
}
