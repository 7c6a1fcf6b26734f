// Adds to a task's requirements those that follow from the networks it joins.

import type { ServiceSpec } from "../gen/skep/v1/specs.ts";
import { isEncrypted } from "../model/index.ts";
import { addressCapacity, usesAtLeastAddresses, type View } from "../store/index.ts";
import { type Needs, needsOf } from "./decide/needs.ts";

/**
 * The nodes that have an address in all those networks of the task that are full. Any other node would have to wait
 * for an address (R-1105). Undefined: no network is full.
 */
export function nodesInFullNetworks(view: View, taskId: string): ReadonlySet<string> | undefined {
  let nodeIds: Set<string> | undefined;
  for (const id of view.table("task").get(taskId)?.networkIds ?? []) {
    const network = view.table("network").get(id);
    if (!network?.allocation || !usesAtLeastAddresses(view, id, addressCapacity(network))) continue;
    const owners = Array.from(view.table("address").by("network", id), ({ owner }) => owner);
    const here = owners.flatMap((owner) => (owner?.$case === "nodeId" ? owner.value : []));
    nodeIds = new Set(here.filter((nodeId) => nodeIds?.has(nodeId) ?? true));
  }
  return nodeIds;
}

export function needsWithNetworks(view: View, spec: ServiceSpec, networkIds: readonly string[]): Needs {
  const networks = networkIds.map((id) => view.table("network").get(id));
  // Only an overlay network has a `spec`. For each other network, the node needs its driver.
  const joinsOverlay = networks.some((network) => network?.spec);
  const drivers = networks.flatMap((network) => (network?.spec ? [] : [network?.driver ?? ""]));
  const encryption = networks.some((network) => isEncrypted(network?.spec));
  return needsBySpec
    .getOrInsertComputed(spec, () => new Map())
    .getOrInsertComputed(`${joinsOverlay} ${encryption} ${drivers.join()}`, () =>
      needsOf(spec, drivers, { joinsOverlay, encryption }),
    );
}

/** Each decision in a group asks for the needs of all members. Specs never change. */
const needsBySpec = new WeakMap<ServiceSpec, Map<string, Needs>>();
