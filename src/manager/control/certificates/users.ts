// Finds the sites that take their TLS certificate from a secret, and refuses a new version of that secret that would
// break them. They use the current version without a service update.

import type { PayloadKind } from "../../../model/index.ts";
import { checkOwnCertificate, type ServiceClaim, type View } from "../../../store/index.ts";
import { otherClaims } from "../sites/sites.ts";

interface Named {
  readonly kind: PayloadKind;
  readonly name: string;
}

/** The HTTPS routes that use this secret, including those that an automatic rollback would bring back. */
export function certificateUsers(view: View, { kind, name }: Named): readonly ServiceClaim[] {
  return kind === "secret" ? otherClaims(view, "").filter(({ secret, isPlain }) => secret === name && !isPlain) : [];
}

/** Refuses a new current version that would take HTTPS from a site. */
export function checkCertificateUsers(view: View, payload: Named, nowMs: number): void {
  const names = new Set(certificateUsers(view, payload).map(({ name }) => name));
  if (names.size > 0) checkOwnCertificate(view, payload.name, [...names], nowMs);
}
