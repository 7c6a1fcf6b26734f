// The token with which the leader writes the records of DNS-01 challenges.

import { decodeValue, rpcError } from "../../base/index.ts";
import type { ClusterSpec } from "../../gen/skep/v1/specs.ts";
import { type DnsProviderName, dnsSecretIn } from "../../model/index.ts";
import type { View } from "../view.ts";
import { currentSecret } from "./certificates.ts";

export interface DnsLogin {
  readonly provider: DnsProviderName;
  /** Secret. */
  readonly token: string;
}

/** `setting` is PROVIDER:SECRET. Undefined: that secret has no token. */
export function dnsLoginOf(view: View, setting: string | undefined): DnsLogin | undefined {
  const named = dnsSecretIn(setting);
  const data = named && currentSecret(view, named.secret)?.spec?.data;
  const token = /^[\w.-]{20,512}$/.exec(decodeValue(data))?.[0];
  return named && token ? { provider: named.provider, token } : undefined;
}

/**
 * Refuses a DNS secret that holds no token. Call it after each change of the spec, or of the secret named `only`, in
 * which case any other secret goes unchecked. No error quotes a value, which may be the token.
 */
export function checkDnsToken(view: View, spec: ClusterSpec | undefined, only?: string): void {
  const setting = spec?.acme?.dns?.secret;
  const name = dnsSecretIn(setting)?.secret;
  if (!name || (only ?? name) !== name || dnsLoginOf(view, setting)) return;
  const fault = currentSecret(view, name)
    ? `secret ${name} must contain only the provider's API token`
    : "no secret has this name: store the token with 'skep secret create NAME -'";
  throw rpcError("InvalidArgument", `--acme-dns-secret: ${fault}`);
}
