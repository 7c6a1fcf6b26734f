// Warns if the subnet of an overlay network overlaps a network that a node has a route to. The tasks then cannot reach
// that network's hosts.

import { parseCidr, startsIn } from "../../../base/index.ts";
import type { Network } from "../../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { ipv4Config, nodeName, subnet6Of } from "../../../model/index.ts";
import { networkIdsOf, type View } from "../../../store/index.ts";

/** A route this wide, such as one to all private addresses, does not say which of its addresses are in use. */
const widePrefix = 8;

/** Returns the warnings of the networks that the spec joins, and `before` did not. */
export function realNetworkWarnings(view: View, spec: ServiceSpec, before?: ServiceSpec): readonly string[] {
  const had = before ? networkIdsOf(view, before) : [];
  return networkIdsOf(view, spec).flatMap((id) =>
    had.includes(id) ? [] : (realNetworkWarning(view, view.table("network").get(id)) ?? []),
  );
}

export function realNetworkWarning(view: View, network: Network | undefined): string | undefined {
  if (network?.spec === undefined) return undefined;
  const { id, name, spec, allocation } = network;
  const subnets = [allocation?.subnet ?? ipv4Config(spec)?.subnet, subnet6Of(id, spec)].flatMap(
    (text) => parseCidr(text ?? "") ?? [],
  );
  const seen = new Set<string>();
  for (const node of view.table("node").all()) {
    for (const text of node.description?.overlay?.routes ?? []) {
      const route = seen.has(text) ? undefined : parseCidr(text);
      seen.add(text);
      if (route && route.prefix > widePrefix && subnets.some((each) => startsIn(each, route) || startsIn(route, each)))
        return `The network ${name} overlaps ${text}, a host network of ${nodeName(node)}. Packets for those hosts may be routed to containers instead. Recreate ${name} with another subnet.`;
    }
  }
  return undefined;
}
