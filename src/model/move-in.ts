// Services that come from Docker's swarm mode, while both swarms share their engines.

import type { DockerConflict, Node, Service } from "../gen/skep/v1/objects.js";
import { heldText, nodeName } from "./wait-reason.js";

/** Whether the service's tasks get nodes and containers, but do not start. */
export function isServiceHeld(service: Service | undefined): boolean {
  return service?.imported?.isHeld ?? false;
}

/** The node on which the slot ran in Docker's swarm, or on which it ran when it was held again. */
export function importedHomeOf(service: Service | undefined, slot: number): string | undefined {
  return service?.imported?.homes.find((home) => home.slot === slot)?.nodeId;
}

export function heldWarning(name: string): string {
  return `service ${name} is ${heldText}, so it does not run in Skep: 'skep move start' releases it`;
}

export function dockerConflictsOf(node: Node): readonly DockerConflict[] {
  return node.description?.dockerSwarm?.conflicts ?? [];
}

/** The conflict as a sentence that names its node. */
export function conflictText(node: Node, { message }: DockerConflict): string {
  return `On ${nodeName(node)}, ${message}`;
}
