// Asks the nodes about the volumes that a deployer's service names. A volume that exists keeps its own options, which
// may reach the host, and its label may name another stack.

import { SwarmError, sleep } from "../../base/index.ts";
import { type Node, NodeState } from "../../gen/skep/v1/objects.ts";
import { NodeAvailability, type ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { copyNeeds, Deployer, volumesOf } from "../../manager/control/index.ts";
import {
  exactly,
  isBindDirectory,
  isGranted,
  type NamePattern,
  type NodeCopies,
  nodeName,
  overlap,
  requireGrants,
} from "../../model/index.ts";
import type { LeaderCall } from "../call.ts";

export interface MountingSpecs {
  readonly stored: readonly ServiceSpec[];
  readonly asked?: ServiceSpec | readonly ServiceSpec[] | undefined;
}

/**
 * Timeout for nodes to inspect the volumes of a deployer's service.
 * It includes the time in which nodes connect to a new leader.
 */
const askMs = 5_000;
const retryMs = 250;

/** Throws PermissionDenied if a node has a volume of these specs that the deployer may not mount. */
export async function requireExistingVolumes(call: LeaderCall, { stored, asked }: MountingSpecs): Promise<void> {
  const { rights, control } = call;
  // A name with a template is a pattern, and `head` is its fixed start. A volume that is granted by name needs no
  // check.
  const namesIn = (specs: readonly ServiceSpec[]): readonly NamePattern[] =>
    specs
      .flatMap(volumesOf)
      .map(({ name }) => name)
      .filter(({ head, isExact }) => !(isExact && isGranted(rights.grants, `volume=${head}`)));
  const old = namesIn(stored);
  const all = namesIn(stored.concat(asked ?? []));
  if (all.length === 0) return;
  const answers = await askNodes(call, all.every(({ isExact }) => isExact) ? all.map(({ head }) => head) : undefined);
  const deployer = new Deployer(control.view, rights);
  const needs = answers.flatMap(({ node, copies = [] }) =>
    copies.flatMap((copy) => {
      const fits = (name: NamePattern): boolean => overlap(name, exactly(copy.name));
      return all.some(fits) ? copyNeeds(deployer, copy, { node: nodeName(node), isNew: !old.some(fits) }) : [];
    }),
  );
  requireGrants(needs, rights);
}

/** Asks the nodes for volumes. Each node that can get tasks must answer. `names`: undefined asks for all volumes. */
async function askNodes(
  { shared, request }: LeaderCall,
  names: readonly string[] | undefined,
): Promise<readonly NodeCopies[]> {
  const { node, clock } = shared.modules;
  const endMs = clock.monotonic() + askMs;
  // A path would make the nodes look at a directory. No volume has such a name.
  const query = { names: names && [...new Set(names)].filter((name) => !isBindDirectory(name)), withinMs: askMs };
  for (;;) {
    const answers = await node.leading()?.volumes?.list(query);
    if (answers === undefined)
      throw new SwarmError("Unavailable", "this request must be handled by the swarm leader: try again");
    const missing = answers.find((each) => each.unanswered && takesTasks(each.node));
    if (missing?.unanswered === undefined) return answers;
    // Only a node that is not connected is waited for, because it may be about to reach a new leader.
    if (missing.unanswered.kind !== "away" || clock.monotonic() >= endMs) {
      throw new SwarmError(
        "Unavailable",
        `cannot check whether this deployer may mount the service's volumes, because ${nodeName(missing.node)} did not list its volumes (${missing.unanswered.message}): try again, or ask an admin to drain that node`,
      );
    }
    await sleep(clock, retryMs, request.closed());
  }
}

function takesTasks({ status, spec }: Node): boolean {
  return status?.state !== NodeState.DOWN && spec?.availability !== NodeAvailability.DRAIN;
}
