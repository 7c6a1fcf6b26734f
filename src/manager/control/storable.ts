// Refuses specs that an older manager of the swarm could not keep.

import type { ClusterSpec, NodeSpec, ServiceSpec } from "../../gen/skep/v1/specs.js";
import { dataWriters, newerLabels, validateLabels } from "../../model/index.js";
import {
  clusterLevel,
  heldSpecOf,
  nameKey,
  newestLevel,
  requireAllFieldsWritable,
  requireLevel,
  requireWritable,
  type View,
} from "../../store/index.js";

export function hasOlderManagers({ cluster }: View, level = newestLevel): boolean {
  return clusterLevel(cluster) < level;
}

export function requireStorableSpec(view: View, asked: ServiceSpec): void {
  requireValidLabels(view, asked);
  // The networks are stored in any case. Only their place in an answer is lost.
  const { showsTopLevelNetworks: _, ...spec } = asked;
  requireAllFieldsWritable(view, "revision", { id: "", meta: undefined, serviceId: "", number: 0, spec });
}

/** Refuses a new label that is wrong, or too new for a manager. */
function requireValidLabels(view: View, asked: ServiceSpec): void {
  // A stored label is not checked again, because an earlier release stored any text. An older leader ignores the label.
  const [service] = view.table("service").by("name", nameKey(asked.annotations?.name ?? ""));
  const stored = service && heldSpecOf(view, service);
  validateLabels(asked, stored);
  if (dataWriters.of(asked) === "replicas") requireLevel(view, 6, `the label ${dataWriters.name}=replicas`);
  for (const label of newerLabels(asked, clusterLevel(view.cluster))) {
    if (stored && label.textIn(stored) === label.textIn(asked)) continue;
    requireLevel(view, label.level, `the label ${label.name}`);
  }
}

export function requireStorableCluster(view: View, spec: ClusterSpec): void {
  const { acme, dataPolicy, rebalance, trustedProxies } = spec;
  if (spec.proxyProtocol) requireWritable(view, "cluster.spec.proxyProtocol", "--proxy-protocol");
  if (trustedProxies) requireWritable(view, "cluster.spec.trustedProxies", "--trusted-proxy");
  if (spec.trafficEncryption) requireWritable(view, "cluster.spec.trafficEncryption", "--traffic-encryption");
  if (spec.diskLimit) requireWritable(view, "cluster.spec.diskLimit", "--disk-limit");
  if (spec.notifySecret) requireWritable(view, "cluster.spec.notifySecret", "--notify-secret");
  if (spec.monitorSecret) requireWritable(view, "cluster.spec.monitorSecret", "--monitor-secret");
  if (acme) requireWritable(view, "cluster.spec.acme", "--acme-directory, --acme-email or --acme-cacert");
  if (acme?.eabSecret) requireWritable(view, "cluster.spec.acme.eabSecret", "--acme-eab-secret");
  if (rebalance) requireWritable(view, "cluster.spec.rebalance", "--rebalance");
  if (dataPolicy !== undefined) requireWritable(view, "cluster.spec.dataPolicy", "--data-policy");
}

export function requireStorableNode(view: View, { allow }: NodeSpec): void {
  if (allow?.kinds.length) requireWritable(view, "node.spec.allow", "--allow");
}
