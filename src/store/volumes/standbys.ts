// Looks up and changes the rows of *standbys*. A standby is a second node (`nodeId`) that keeps a copy of the data on
// another node, its `home`, so that it can take over. Pure.

import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import type { Lease, Standby } from "../../gen/skep/v1/standby.ts";
import type { Volume } from "../../gen/skep/v1/volume.ts";
import { deepEqual, isDesiredManager, isGlobal } from "../../model/index.ts";
import { groupServicesOf } from "../groups/members.ts";
import { specOf } from "../joins.ts";
import { anyManager } from "../schema.ts";
import type { View } from "../view.ts";
import { dataUserForSpec, homedVolumesOf, slotsWithData } from "./homes.ts";
import { possibleUsersOf } from "./users.ts";

/** The standby that has the data of the row's present home. */
export function standbyOf(view: View, { id, home }: Volume): Standby | undefined {
  return [...view.table("standby").by("home", home)].find(({ volumes }) => volumes.includes(id));
}

/** The specs of the services that would follow the row's data to its standby, with the rest of their groups. */
export function standbySpecsOf(view: View, { volumes }: Standby): readonly ServiceSpec[] {
  const users = volumes
    .flatMap((id) => possibleUsersOf(view, id))
    .filter((service) =>
      slotsWithData(view, service).some((slot) => {
        const user = dataUserForSpec(view, { serviceId: service.id, slot }, specOf(view, service));
        return homedVolumesOf(view, user).some(({ id }) => volumes.includes(id));
      }),
    );
  const members = users.flatMap((user) => [user, ...groupServicesOf(view, user.id).map(({ service }) => service)]);
  return [...new Set(members)].map((service) => specOf(view, service)).filter((spec) => !isGlobal(spec));
}

/** Gives the row other nodes. A node that loses its role keeps its snapshots until the new standby is complete. */
export function withNodes(row: Standby, next: Partial<Pick<Standby, "home" | "pool" | "epoch" | "nodeId">>): Standby {
  const { home, nodeId } = { ...row, ...next };
  const former = [...new Set([...row.former, row.home, row.nodeId])].filter((id) => !["", home, nodeId].includes(id));
  return { ...row, ...next, former, isComplete: false, fault: "" };
}

/** Whether `skep stack erase` has deleted the rows of all its volumes, and so waits for its copies to go. */
export function isBeingErased(view: View, { volumes }: Standby, stack?: string): boolean {
  const erasures = [...view.table("erasure").all()].filter(({ id }) => id === (stack ?? id));
  const isErased = (id: string) =>
    !view.table("volume").get(id) && erasures.some(({ parts }) => parts?.data.includes(id));
  return erasures.length > 0 && volumes.every(isErased);
}

/** The managers that the swarm has and keeps. A failover needs three. */
export function managerCount(view: View): number {
  return [...view.table("node").by("manager", anyManager)].filter((node) => node.manager && isDesiredManager(node))
    .length;
}

/** Whether the lease is for the row's present nodes and data. */
export function leaseCovers(lease: Lease, { home, nodeId, epoch, volumes }: Standby): boolean {
  return lease.home === home && lease.witness === nodeId && lease.epoch === epoch && deepEqual(lease.volumes, volumes);
}
