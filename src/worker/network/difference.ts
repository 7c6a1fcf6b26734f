// Returns the changes that turn the kernel's present network state, `have`, into the desired one, `want`. The
// *balancer* is the network namespace that spreads connections over tasks, and the *uplink* connects it to the host. A
// network's *port* is the VXLAN device on its bridge.

import { deepEqual, isInnerAddress } from "../../model/index.ts";
import { balancerChanges } from "./balancer/difference.ts";
import { noBalancer } from "./balancer/tables.ts";
import { isSameSet, without } from "./collections.ts";
import { gatewayChanges } from "./gateway/tables.ts";
import { hostPortChanges } from "./host-ports/tables.ts";
import type { Change, FirewallRules, IngressIsolation, NetworkTable, Tables, VxlanPort } from "./kernel.ts";
import { isSameTunnel } from "./tunnel/tables.ts";

export function changesBetween(have: Tables, want: Tables): readonly Change[] {
  const gone = without(have.networks.keys(), want.networks);
  // Without an uplink, whatever is left of the balancer is removed, and the changes start from an empty one.
  const kept = have.hasUplink ? have.balancer : noBalancer;
  const hasRemains = have.hasUplink || have.balancer.rules !== undefined;
  return [
    ...(want.hasUplink && !have.hasUplink ? [{ kind: "add uplink" } as const] : []),
    ...(isSameTunnel(have.tunnel, want.tunnel)
      ? []
      : [{ kind: "tunnel", from: have.tunnel, tunnel: want.tunnel } as const]),
    ...firewallChanges(have.firewall, want.firewall),
    ...(isSameIsolation(have.isolation, want.isolation)
      ? []
      : [{ kind: "isolation", isolation: want.isolation } as const]),
    ...(hasRemains && !want.hasUplink ? [{ kind: "remove uplink" } as const] : []),
    ...sysctlChanges(have, want),
    ...gone.map((vni): Change => ({ kind: "remove port", vni })),
    ...[...want.networks].flatMap(([vni, table]) => networkChanges(vni, have.networks.get(vni), table)),
    ...(have.hasUplink ? [] : balancerChanges(have.balancer, noBalancer)),
    ...balancerChanges(kept, want.balancer),
    ...gatewayChanges(have, want, have.hasUplink),
    ...hostPortChanges(have.hostPorts, want.hostPorts, have.hasUplink),
  ];
}

/** Repairs the sysctls with wrong values, unless their tunnel or uplink is no longer wanted. */
function sysctlChanges({ wrongSysctls = [] }: Tables, want: Tables): readonly Change[] {
  return wrongSysctls
    .filter((group) => (group === "tunnel" ? want.tunnel : want.hasUplink))
    .map((group) => ({ kind: "set sysctls", group }));
}

function isSameIsolation(a: IngressIsolation | undefined, b: IngressIsolation | undefined): boolean {
  if (!a || !b) return a === b;
  return a.subnet === b.subnet && isSameSet(a.balancers, b.balancers) && deepEqual(a.redirect, b.redirect);
}

function firewallChanges(have: FirewallRules | undefined, want: FirewallRules | undefined): readonly Change[] {
  if (!want) return have ? [{ kind: "remove firewall" }] : [];
  const { isIntact: _, ...rules } = want;
  const hasSets = (["engineBridges", "uncheckedPeers"] as const).every((set) =>
    isSameSet(have?.[set] ?? new Set(), want[set] ?? new Set()),
  );
  if (!have?.isIntact || have.udpPort !== want.udpPort || !hasSets) {
    return [{ kind: "set firewall", ...rules }];
  }
  const added = without(want.peers, have.peers);
  const removed = without(have.peers, want.peers);
  return [
    ...(isSameSet(have.ports, want.ports) ? [] : [{ kind: "publish", from: have.ports, to: want.ports } as const]),
    ...(added.length > 0 ? [{ kind: "add peers", hosts: added } as const] : []),
    ...(removed.length > 0 ? [{ kind: "remove peers", hosts: removed } as const] : []),
  ];
}

function networkChanges(vni: number, have: NetworkTable | undefined, want: NetworkTable): readonly Change[] {
  if (have && isSamePort(have.port, want.port)) {
    return [...endpointChanges(vni, have.remote, want), ...neighbourChanges(vni, have.remote6, want.remote6)];
  }
  return [
    ...(have ? [{ kind: "remove port", vni } as const] : []),
    { kind: "add port", vni, port: want.port },
    ...endpointChanges(vni, new Map(), want),
    ...neighbourChanges(vni, undefined, want.remote6),
  ];
}

function isSamePort(a: VxlanPort, b: VxlanPort): boolean {
  if (a.isEncrypted !== b.isEncrypted) return false;
  return a.local === b.local && a.udpPort === b.udpPort && a.mtu === b.mtu && a.isAttached === b.isAttached;
}

/** Updates a network's *endpoints*: for each address on another node, the host to which its frames are sent. */
function endpointChanges(
  vni: number,
  have: ReadonlyMap<string, string>,
  { remote: want, port: { isEncrypted } }: NetworkTable,
): readonly Change[] {
  if (have === want) return [];
  const set = (ip: string, host: string): Change => {
    const usesTunnel = isEncrypted || isInnerAddress(host);
    return { kind: "set endpoint", vni, ip, host, ...(usesTunnel && { isEncrypted: true }) };
  };
  const changes: Change[] = [];
  for (const [ip, host] of have) {
    if (want.has(ip)) continue;
    // The kernel has only a part of this entry, and removing it would fail. So it is completed first.
    if (host === "") changes.push(set(ip, "0.0.0.0"));
    changes.push({ kind: "remove endpoint", vni, ip });
  }
  for (const [ip, host] of want) if (have.get(ip) !== host) changes.push(set(ip, host));
  return changes;
}

function neighbourChanges(
  vni: number,
  have: NetworkTable["remote6"],
  want: NetworkTable["remote6"],
): readonly Change[] {
  return [...new Set([...(have?.keys() ?? []), ...(want?.keys() ?? [])])]
    .filter((ip6) => have?.get(ip6) !== want?.get(ip6))
    .map((ip6) => ({ kind: "neighbour", vni, ip6, ip: want?.get(ip6) }));
}
