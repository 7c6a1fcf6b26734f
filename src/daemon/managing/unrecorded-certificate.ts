// Replaces a certificate that a manager issued to itself while nobody led. No row records such a certificate, and once
// it has expired, the recorded one is needed to identify the node. So the next leader must issue a new one.

import { type Clock, sleep } from "../../base/index.ts";
import type { NodeIdentity } from "../identity/index.ts";

/** Time between two checks. A renewal takes less, and the row has a new certificate before the node does. */
const pollIntervalMs = 5_000;

export interface UnrecordedCertificateModules {
  readonly clock: Clock;
  readonly identity: Pick<NodeIdentity, "fingerprint" | "renewSoon">;
  /** The fingerprint in this node's row; undefined while nobody leads, or none was recorded. */
  readonly recorded: () => string | undefined;
}

/** Runs as long as the manager does; rejects with the signal's reason. */
export async function renewUnrecordedCertificate(
  { clock, identity, recorded }: UnrecordedCertificateModules,
  signal: AbortSignal,
): Promise<never> {
  let mismatched: string | undefined;
  for (let renewedFor: string | undefined; ;) {
    await sleep(clock, pollIntervalMs, signal);
    const { fingerprint } = identity;
    const row = recorded();
    const differs = row !== undefined && row !== fingerprint;
    // Only a mismatch in two checks in a row counts, since a normal renewal causes a brief one. It is acted on once.
    if (differs && mismatched === fingerprint && renewedFor !== fingerprint) {
      renewedFor = fingerprint;
      identity.renewSoon();
    }
    mismatched = differs ? fingerprint : undefined;
  }
}
