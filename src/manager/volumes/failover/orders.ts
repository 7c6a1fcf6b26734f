// Builds what a node must hold and witness, from the stored leases alone. Pure.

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
  // After a failover, the old home is not released, so its tasks stay frozen until they are stopped.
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
  return address?.id.split("/")[1] ?? "";
}
