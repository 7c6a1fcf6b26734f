// Gives a service its virtual IPs. A service that gets a fixed address later also keeps its first one, because clients
// such as nginx resolve a name only once.

import type { Network } from "../../gen/skep/v1/objects.ts";
import { EndpointMode, type ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { fixedAddressOf } from "../../model/index.ts";
import { addressConflictsOf, networkIdsOf, specOf, type View, virtualAddressesOf } from "../../store/index.ts";
import type { ReconcileContext } from "./context.ts";
import { formerAddressOf } from "./former-addresses.ts";

/** Returns the networks that the service waits for. */
export function reconcileVirtualAddresses({ tx, ipam }: ReconcileContext, id: string): readonly string[] {
  const service = tx.table("service").get(id);
  const spec = service && specOf(tx, service);
  const owner = { $case: "serviceId", value: id } as const;
  const networks = spec ? virtualNetworks(tx, spec) : [];
  const allocated = networks.filter(({ allocation }) => allocation);
  // The networks in which the service cannot have the fixed address that it asks for.
  const blocked = spec ? addressConflictsOf(tx, id, spec).map(({ network }) => network.id) : [];
  for (const network of allocated) {
    const ip = fixedAddressOf(spec, network.id);
    if (ip && !blocked.includes(network.id)) ipam.allocateFixed(network, ip, owner);
    const isNew = spec && ![...tx.table("address").by("owner", id)].some((row) => row.networkId === network.id);
    // A service that was removed and is created again gets its former address, if that is still free.
    const former = isNew && formerAddressOf(tx, spec, network.id);
    if (former) ipam.allocateFixed(network, former, owner);
  }
  // At most two addresses stay in each network, the fixed one first. `full` lists the networks without a free address.
  const kept = allocated.flatMap((network) => virtualAddressesOf(tx, id, network.id).slice(0, 2));
  const full = ipam.setNetworks(owner, allocated, "", kept);
  return [...blocked, ...[...full, ...networks.filter(({ allocation }) => !allocation)].map((network) => network.id)];
}

/** The overlay networks in which the service has a virtual address. */
function virtualNetworks(view: View, spec: ServiceSpec): readonly Network[] {
  if (spec.endpoint?.mode === EndpointMode.DNSRR) return [];
  return [...new Set(networkIdsOf(view, spec))].flatMap((id) => {
    const network = view.table("network").get(id);
    return network?.spec && !network.removedAt ? [network] : [];
  });
}
