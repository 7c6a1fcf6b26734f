// Lets a container on the host's network reach other services at their `ipv4_address`, as under Docker Compose. The
// host has no route into an overlay network, so its connections to those addresses are translated to a local task.

import type { TaskAssignment } from "../../../gen/skep/v1/dispatcher.ts";
import { TaskState } from "../../../gen/skep/v1/objects.ts";
import { hostRoutesLabel, isInSubnet, parseIpv4, parseSubnet } from "../../../model/index.ts";
import type { KnownNetwork } from "../rows.ts";

/** The label counts only in the host's network. That needs a grant which is as powerful as root. */
export function hostRoutesOf(tasks: readonly TaskAssignment[]): readonly string[] {
  return tasks
    .filter(({ networks, desiredState }) => networks.includes("host") && desiredState <= TaskState.RUNNING)
    .flatMap(({ spec }) => spec?.container?.labels[hostRoutesLabel]?.split(",") ?? []);
}

/**
 * Maps each address to a task on this node, because only a local task's replies return through the alias. Without one,
 * the address maps to itself, so that its connections fail instead of leaving through the host's default route.
 */
export function fixedTargets(
  addresses: readonly string[],
  networks: readonly KnownNetwork[],
  local: string,
): ReadonlyMap<string, string> {
  const targets = new Map<string, string>();
  for (const address of addresses) {
    const network = networks.find(({ head }) => !head.ingress && contains(head.subnet, address));
    if (!network) continue;
    const service = [...network.services()].find(({ vip }) => vip === address);
    const task = service && network.index.servingEndpoints(service.id).find(({ host }) => host === local);
    targets.set(address, task?.ip ?? address);
  }
  return targets;
}

function contains(cidr: string, address: string): boolean {
  const subnet = parseSubnet(cidr);
  const ip = parseIpv4(address);
  return subnet !== undefined && ip !== undefined && isInSubnet(ip, subnet);
}
