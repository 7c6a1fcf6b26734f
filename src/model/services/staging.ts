// The state of a service that is being migrated from Docker Swarm. A *staged* service has its containers created but
// not started, and a slot may require the node on which Docker ran it.
//
// Both facts are stored in `service.imported`, outside the spec, so that no deploy changes them. The rest of the core
// reads that field only through these functions.

import { ImportedPorts, type Service } from "../../gen/skep/v1/objects.ts";

/** Whether a service is prepared but not started: its tasks get nodes and containers, and stay at READY. */
export function isStaged(service: Service | undefined): boolean {
  return service?.imported?.isHeld ?? false;
}

/** Why the tasks of a staged service wait. Scripts may match these words. */
export const stagedText = "on hold during a migration from Docker's swarm mode";

export function stagedWarning(name: string): string {
  return `service ${name} is ${stagedText}, so it does not run in Skep: 'skep move start' starts it`;
}

/** `rules`: the nodes forward IPv4 clients to the tasks, but leave the sockets to another program. */
export type PortState = "closed" | "rules" | "open";

/** The published ports of a staged service open in steps. Those of every other service are open. */
export function portStateOf(service: Service | undefined): PortState {
  const ports = service?.imported?.ports;
  return ports === ImportedPorts.HELD ? "closed" : ports === ImportedPorts.RULES ? "rules" : "open";
}

/** The node on which a slot must start, because the slot ran there before this swarm placed it. */
export interface RequiredNode {
  readonly slot: number;
  readonly nodeId: string;
  /** True: the slot waits for this node. False: it takes another node if this node does not suit it. */
  readonly isStrict: boolean;
}

export function requiredNodeOf(service: Service | undefined, slot: number): RequiredNode | undefined {
  const home = service?.imported?.homes.find((each) => each.slot === slot);
  return home && { ...home, isStrict: service?.imported?.isExclusive ?? false };
}

export function slotsWithRequiredNodes(service: Service): readonly number[] {
  return service.imported?.homes.map(({ slot }) => slot) ?? [];
}

/** Whether the service was staged, and is not yet an ordinary service. Its slots may then have required nodes. */
export function hasStaging(service: Service | undefined): boolean {
  return service?.imported !== undefined;
}
