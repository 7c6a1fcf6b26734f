// The external account binding (RFC 8555 §7.3.4), which some CAs demand of a new account.

import { decodeValue, rpcError } from "../../base/index.ts";
import type { ClusterSpec } from "../../gen/skep/v1/specs.ts";
import type { View } from "../view.ts";
import { currentSecret } from "./certificates.ts";

export interface AccountBinding {
  readonly id: string;
  /** Secret. */
  readonly key: Uint8Array;
}

/** Undefined: the swarm has no binding. */
export function accountBindingOf(view: View, spec = view.cluster?.spec): AccountBinding | undefined {
  const data = currentSecret(view, spec?.acme?.eabSecret ?? "")?.spec?.data;
  const [, id, key] = bindingPattern.exec(decodeValue(data)) ?? [];
  return id && key ? { id, key: Buffer.from(key, "base64url") } : undefined;
}

/** `KEY-ID:HMAC-KEY`, with the key in base64. White space may take the place of the colon. */
const bindingPattern = /^([\w.@+/-]{1,256}={0,2})[\s:]{1,16}([\w+/-]{16,2048}={0,2})$/;

/**
 * Call it after each change of the spec or of a secret's version. With `only`, the check is skipped unless the binding
 * uses the secret of that name. No error quotes a value, which may be the key.
 */
export function checkAccountBinding(view: View, spec: ClusterSpec | undefined, only?: string): void {
  const name = spec?.acme?.eabSecret;
  if (!name || (only ?? name) !== name || accountBindingOf(view, spec)) return;
  const fault = currentSecret(view, name)
    ? `secret ${name} must contain KEY-ID:HMAC-KEY, with the key in base64 as the certificate authority shows it`
    : "no secret has this name";
  throw rpcError("InvalidArgument", `--acme-eab-secret: ${fault}`);
}
