// Tries a CA before the swarm depends on it (CA7): it signs a certificate, and TLS must accept that certificate.

import { type Clock, messageOf, rpcError } from "../../base/index.ts";
import { NodeRole } from "../../gen/skep/v1/specs.ts";
import { nodeExpiryMinMs, nodeProfile } from "./profile.ts";
import { type Authority, Signer, type SignerModules } from "./signer.ts";

export interface VerifyModules extends SignerModules {
  readonly clock: Clock;
}

/** No swarm has this id, so the certificate of a trial opens nothing. */
const trialId = "skep-trial";

/** Tries the key, and all external CAs side by side. One working external CA is enough. */
export async function verifyAuthority(
  authority: Authority,
  which: "current" | "next",
  modules: VerifyModules,
): Promise<void> {
  const { key, externals } = authority;
  if (key !== "") {
    await signAndConnect({ ...authority, externals: [] }, modules).catch((error: unknown) => {
      throw rpcError("InvalidArgument", `the ${which} CA certificate cannot be used: ${messageOf(error)}`);
    });
    if (externals.length === 0) return;
  }
  const trials = externals.map((each) => signAndConnect({ ...authority, key: "", externals: [each] }, modules));
  await Promise.any(trials).catch(({ errors }: AggregateError) => {
    const reason = errors.map(messageOf).join("; ") || "the swarm has no key for this certificate";
    throw rpcError(
      "InvalidArgument",
      `there must be at least one valid, reachable external CA corresponding to the ${which} CA certificate: ${reason}`,
    );
  });
}

async function signAndConnect(authority: Authority, modules: VerifyModules): Promise<void> {
  const { pki, clock } = modules;
  const { csr, key } = await pki.createRequest();
  const manager = { nodeId: trialId, clusterId: trialId, role: NodeRole.MANAGER };
  const profile = nodeProfile({ ...manager, nowMs: clock.now(), expiryMs: nodeExpiryMinMs });
  const { certificate } = await new Signer(modules).sign(authority, csr, profile);
  await pki.tryHandshake(authority.roots, { certificate, key }).catch((error: unknown) => {
    throw new Error(
      `its certificates fail the TLS handshake (${messageOf(error)}). Nodes need "server auth" and "client auth"`,
    );
  });
}
