// Builds a node's order about failover leases, from the stored leases alone. The *home*, the node with the data,
// *holds* a lease, and its tasks are frozen when that expires. The node with the standby copy is the lease's *witness*.
// Pure.

import type { LeaseOrder, LeaseReport } from "../../../gen/skep/v1/lease.ts";
import { type Lease, LeaseState } from "../../../gen/skep/v1/standby.ts";
import { ingressOf, type View } from "../../../store/index.ts";

/** `isSaved` tells whether a lease's standby has the last writes of the node's shutdown. */
export function orderFor(
  view: View,
  nodeId: string,
  report: LeaseReport | undefined,
  isSaved: (lease: Lease) => boolean,
): Omit<LeaseOrder, "number"> {
  const leases = [...view.table("standby").all()].flatMap(({ id, lease }) => (lease ? { id, ...lease } : []));
  const own = leases.filter(({ home }) => home === nodeId);
  const witnessed = leases.filter(({ witness }) => witness === nodeId);
  const isRevoked = ({ state }: Lease): boolean => state === LeaseState.REVOKED;
  const isHome = (id: string): boolean => view.table("volume").get(id)?.home === nodeId;
  // A lease that the node reports and the store no longer has is released, if the node still is the volume's home.
  // After a failover it is not, so the old home's tasks stay frozen until they are stopped.
  const released = report?.holds.filter(
    ({ id, volumes }) => !own.some((each) => each.id === id) && volumes.some(isHome),
  );
  return {
    nonce: report?.nonce ?? "",
    holds: own
      .filter((lease) => !isRevoked(lease))
      .map(({ id, key, volumes, witness }) => ({ id, key, volumes, witness: ingressAddressOf(view, witness) })),
    released: released?.map(({ id }) => id) ?? [],
    witnessed: witnessed.filter((lease) => !isRevoked(lease)).map(({ key }) => key),
    revoked: witnessed.filter(isRevoked).map(({ key }) => key),
    isSaved: own.every((lease) => lease.state === LeaseState.HELD && isSaved(lease)),
  };
}

function ingressAddressOf(view: View, nodeId: string): string {
  const networkId = ingressOf(view)?.id;
  const address = [...view.table("address").by("owner", nodeId)].find((each) => each.networkId === networkId);
  // The ID of an address row is `NETWORK/IP`.
  return address?.id.split("/")[1] ?? "";
}
