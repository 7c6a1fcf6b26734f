// Finds the conntrack entries of UDP flows that are still routed to a task that is gone. The kernel applies NAT only to
// the first packet of a flow, and a UDP flow lasts while its client sends, so such an entry must be deleted.
//
// The flows of a backend end when it leaves an address in the set `udp_seen`. A new daemon checks all flows.

import { changedFrontends } from "./balancer/difference.ts";
import { type Frontends, parseFrontend } from "./balancer/tables.ts";
import { without } from "./collections.ts";
import { balancerAddress, uplinkAddress } from "./uplink.ts";

/** The flows from all clients to one address and port, which one target answers. */
export interface Flow {
  readonly ip: string;
  readonly port: string;
  readonly target: string;
  readonly targetPort: string;
}

/** Reads the output of `conntrack -L -p udp`. */
export function parseFlows(listing: string): readonly Flow[] {
  // A line has the original direction, and then the reply, whose source is the target: `src=… dst=10.0.1.2 sport=…
  // dport=53 src=10.0.1.11 dst=… sport=53 …`.
  const line = / dst=([\d.]+) sport=\d+ dport=(\d+) .*?src=([\d.]+) dst=[\d.]+ sport=(\d+) /g;
  const flows = new Map<string, Flow>();
  for (const [, ip = "", port = "", target = "", targetPort = ""] of listing.matchAll(line)) {
    flows.set(`${ip} ${port} ${target} ${targetPort}`, { ip, port, target, targetPort });
  }
  return [...flows.values()];
}

/**
 * The addresses of the *frontends*, virtual IPs and ports, that can carry UDP and lose a *backend*: one of their tasks.
 */
export function losingAddresses(from: Frontends, to: Frontends): readonly string[] {
  return changedFrontends(from, to)
    .filter(
      (frontend) =>
        !frontend.startsWith("tcp/") && without(from.get(frontend) ?? [], new Set(to.get(frontend))).length > 0,
    )
    .map(parseFrontend)
    .map((at) => ("ip" in at ? at.ip : balancerAddress));
}

/** Filters for `conntrack -D` that match the balancer's flows to targets that are not backends of their frontend. */
export function staleInBalancer(flows: readonly Flow[], frontends: Frontends): readonly string[] {
  const backends = new Map<string, readonly string[]>();
  for (const [frontend, all] of frontends) {
    const at = parseFrontend(frontend);
    backends.set("ip" in at ? at.ip : frontend, all);
  }
  const filters = flows.flatMap(({ ip, port, target, targetPort }) => {
    // A gateway leads to the name server and to the host.
    if (ip === target || target === balancerAddress || target === uplinkAddress) return [];
    // A flow to a virtual IP. Flows to published ports arrive at the balancer's own address instead.
    if (ip !== balancerAddress) return backends.get(ip)?.includes(target) ? [] : `-d ${ip} -r ${target}`;
    const isRight = backends.get(`udp/${port}`)?.includes(`${target}:${targetPort}`);
    return isRight ? [] : `-d ${ip} --dport ${port} -r ${target}`;
  });
  return [...new Set(filters)];
}

/** Filters for the host's flows that began before their port was published, or whose port is no longer published. */
export function staleOnHost(
  flows: readonly Flow[],
  ports: ReadonlySet<string>,
  own: ReadonlySet<string>,
): readonly string[] {
  const isPublished = ({ ip, port }: Flow): boolean => ports.has(`udp/${port}`) || ports.has(`udp/${port}/${ip}`);
  return flows
    .filter((flow) => own.has(flow.ip) && isPublished(flow) !== (flow.target === balancerAddress))
    .map(({ ip, port, target }) => `-d ${ip} --dport ${port} -r ${target}`);
}
