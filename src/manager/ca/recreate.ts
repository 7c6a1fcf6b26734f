// Issues the certificate of a restored swarm's first manager, before the store is open. The swarm keeps its root CA and
// its ID, and the manager gets a new key.

import { invariant, millis, wallTime } from "../../base/index.ts";
import type { Cluster } from "../../gen/skep/v1/objects.ts";
import { NodeRole } from "../../gen/skep/v1/specs.ts";
import { trustedRoots } from "../../model/index.ts";
import type { CreateClusterModules, NewCluster } from "./create.ts";
import { nodeProfile } from "./profile.ts";
import { certificateExpiry, newTokens } from "./rotate.ts";
import { authorityOf, Signer } from "./signer.ts";
import { unlockKeyOf } from "./unlock.ts";

/** Writes nothing. `nodeId` is the manager's id in the backup. */
export async function recreateCluster(
  cluster: Cluster,
  nodeId: string,
  { clock, pki, random }: CreateClusterModules,
): Promise<NewCluster> {
  const { id: clusterId, rootCa } = cluster;
  invariant(rootCa, "a backup that was read has a root");
  const request = await pki.createRequest();
  const expiryMs = millis(certificateExpiry(cluster));
  const profile = nodeProfile({ nodeId, clusterId, role: NodeRole.MANAGER, nowMs: clock.now(), expiryMs });
  const issued = await new Signer({ pki }).sign(authorityOf(rootCa, cluster), request.csr, profile);
  return {
    clusterId,
    nodeId,
    rootCa: { ...rootCa, joinTokens: newTokens(rootCa.digest, random) },
    nodeCertificate: { fingerprint: issued.fingerprint, notAfter: wallTime(issued.notAfterMs) },
    unlockKey: unlockKeyOf(cluster),
    credentials: { root: trustedRoots(rootCa), certificate: issued.certificate, key: request.key },
  };
}
