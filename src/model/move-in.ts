// Services that come from Docker's swarm mode, while both swarms share their engines.

import type { DockerConflict, Node } from "../gen/skep/v1/objects.js";
import { heldText, nodeName } from "./wait-reason.js";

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
