// Raises the format version (*level*) of an old swarm's store to `oldestRunningLevel`, the oldest with which the leader
// can run, because its loops always write the fields of that level. Pure.

import type { Cluster, Network } from "../../gen/skep/v1/objects.ts";
import { oldestRunningLevel } from "../agent-features.ts";
import { clusterLevel } from "../format.ts";
import { inMesh } from "../schema.ts";
import type { View } from "../view.ts";
import type { Write } from "./writes.ts";

const firstLevelWithOverlays = 2;
const firstLevelWithProtection = 6;

export function* oldestLevel(view: View, newIngress: () => Network): Iterable<Write> {
  const { cluster } = view;
  const level = clusterLevel(cluster);
  if (cluster === undefined || level >= oldestRunningLevel) return;
  // The swarm gets its ingress network only once, so a network that a user removed does not come back.
  const [ingress] = view.table("network").by("mesh", inMesh);
  if (level < firstLevelWithOverlays && !ingress) yield { kind: "put", table: "network", row: newIngress() };
  const isFillingProtection = lacksProtection(cluster) || undefined;
  yield { kind: "put", table: "cluster", row: { ...cluster, level: oldestRunningLevel, isFillingProtection } };
}

/** Whether the table `protection` has yet to get the rows of the services' labels. */
export function lacksProtection(cluster: Cluster): boolean {
  return clusterLevel(cluster) < firstLevelWithProtection || cluster.isFillingProtection === true;
}
