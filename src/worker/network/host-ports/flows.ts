// Finds the host's UDP flows that began before a host port opened, or that lead to a container that no longer has it.

import { without } from "../collections.ts";
import type { Flow } from "../flows.ts";
import { isAlias } from "./rules.ts";
import type { HostPorts } from "./tables.ts";

export function changesUdp(from: HostPorts | undefined, to: HostPorts | undefined): boolean {
  const before = udpPortsOf(from);
  const after = udpPortsOf(to);
  return without(before, after).length + without(after, before).length > 0;
}

/** Returns a filter for `conntrack -D` for each flow with an outdated target. `own`: the host's addresses. */
export function staleHostPortFlows(
  flows: readonly Flow[],
  ports: HostPorts | undefined,
  own: ReadonlySet<string>,
): readonly string[] {
  // An nft element is `udp . PORT : TARGET . TARGET_PORT`. For one address of the host, its key is `udp . PORT . IP`.
  const targets = new Map([...udpPortsOf(ports)].map((element) => element.split(" : ") as [string, string]));
  const isStale = ({ ip, port, target, targetPort }: Flow): boolean => {
    const wanted = targets.get(`udp . ${port} . ${ip}`) ?? targets.get(`udp . ${port}`);
    // If the port is not published, only a flow that Skep has routed is stale. Its target is an *alias*: the link-local
    // address at which the host reaches a container.
    return wanted === undefined ? isAlias(target) : wanted !== `${target} . ${targetPort}`;
  };
  return flows
    .filter((flow) => own.has(flow.ip) && isStale(flow))
    .map(({ ip, port, target }) => `-d ${ip} --dport ${port} -r ${target}`);
}

function udpPortsOf(ports: HostPorts | undefined): ReadonlySet<string> {
  return new Set([...(ports?.ports ?? []), ...(ports?.bound ?? [])].filter((element) => element.startsWith("udp ")));
}
