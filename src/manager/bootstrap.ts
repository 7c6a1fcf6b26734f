// The first transaction of a swarm: it writes the cluster row, the first node, and the networks every node has.

import { newId, type Random } from "../base/index.ts";
import { Cluster, type ManagerMember, Node, NodeState } from "../gen/skep/v1/objects.ts";
import { type ClusterSpec, type NodeAvailability, NodeRole } from "../gen/skep/v1/specs.ts";
import { newestLevel, type Writer } from "../store/index.ts";
import type { NewCluster } from "./ca/index.ts";
import { defaultIngress, predefinedNetworks } from "./control/index.ts";

/** The facts that `swarm init` decided. */
export interface NewSwarm {
  readonly cluster: NewCluster;
  readonly spec: ClusterSpec;
  readonly availability: NodeAvailability;
  readonly hostname: string;
  readonly defaultAddressPool: readonly string[];
  readonly subnetSize: number;
  readonly dataPathPort: number;
  /** The level of the stored format. Only a simulation begins with an older level. */
  readonly level?: number | undefined;
}

/** `manager`: this manager's place in the Raft cluster. */
export async function bootstrapSwarm(
  swarm: NewSwarm,
  manager: ManagerMember,
  writer: Writer,
  random: Random,
): Promise<void> {
  const { cluster, spec, availability, hostname, defaultAddressPool, subnetSize, dataPathPort } = swarm;
  await writer.update((tx) => {
    tx.put(
      "cluster",
      Cluster.fromPartial({
        id: cluster.clusterId,
        spec: { ...spec, ca: cluster.ca ?? spec.ca },
        rootCa: cluster.rootCa,
        level: swarm.level ?? newestLevel,
        defaultAddressPool,
        subnetSize,
        dataPathPort,
        ...(cluster.unlockKey && { unlockKey: { key: Buffer.from(cluster.unlockKey), version: tx.version + 1 } }),
      }),
    );
    tx.put(
      "node",
      Node.fromPartial({
        id: cluster.nodeId,
        spec: { annotations: { name: "", labels: {} }, desiredRole: NodeRole.MANAGER, availability },
        specVersion: tx.version + 1,
        description: { hostname },
        status: { state: NodeState.UNKNOWN },
        role: NodeRole.MANAGER,
        certificate: cluster.nodeCertificate,
        manager,
      }),
    );
    for (const network of predefinedNetworks(() => newId(random))) tx.put("network", network);
    tx.put("network", defaultIngress(newId(random)));
  });
}
