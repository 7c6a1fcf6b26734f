// The virtual IPs of removed services. Clients such as nginx resolve a name only once, so a service that returns after
// `compose down` gets its address again, and others get that address only when the network has no other.

import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { stackOf } from "../../model/index.ts";
import type { View } from "../../store/index.ts";

/** The IDs of their address rows, each of the form `NETWORK-ID/IP`. */
export function formerAddresses(view: View): ReadonlySet<string> {
  const removed = [...view.table("project").all()].flatMap(({ removedServices }) => removedServices);
  return new Set(removed.flatMap(({ addresses }) => addresses));
}

/** The address that the last service of this name and stack had in the network, unless it is in use. */
export function formerAddressOf(view: View, spec: ServiceSpec, networkId: string): string | undefined {
  const { removedServices = [] } = view.table("project").get(stackOf(spec) ?? "") ?? {};
  const { addresses = [] } = removedServices.find(({ name }) => name === spec.annotations?.name) ?? {};
  const id = addresses.find((each) => each.startsWith(`${networkId}/`));
  if (id === undefined || !isFree(view, id)) return undefined;
  return id.slice(networkId.length + 1);
}

/** Whether nobody has the address, or only a service that has given it up or was removed. */
function isFree(view: View, addressId: string): boolean {
  const { owner, endedAt } = view.table("address").get(addressId) ?? {};
  if (owner === undefined) return true;
  if (owner.$case !== "serviceId") return false;
  return endedAt !== undefined || view.table("service").get(owner.value) === undefined;
}
