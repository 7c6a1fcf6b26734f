// Turns changes into command lines, with as few calls of each program as possible. Every word is made from parsed
// values.

import { macOf } from "../../model/index.ts";
import { balancerPlans } from "./balancer/commands.ts";
import { type Batch, lines, nft, type Plan, parallel } from "./batch.ts";
import { without } from "./collections.ts";
import { acceptBatches, firewallText, isolationText, peersText, portsText, removeFirewall } from "./firewall.ts";
import { gatewayPlans } from "./gateway/commands.ts";
import { hostPortsPlan } from "./host-ports/rules.ts";
import { bridgeName, type Change, portName } from "./kernel.ts";
import { setSysctls } from "./sysctls.ts";
import { tunnelName } from "./tunnel/tables.ts";
import { hostMac } from "./uplink.ts";
import { vxlanWords } from "./vxlan-settings.ts";

type Of<K extends Change["kind"]> = Extract<Change, { readonly kind: K }>;

export function planOf(changes: readonly Change[]): Plan {
  // These *ports* are the VXLAN devices on the networks' bridges, and not published ports.
  const ports: string[] = [];
  const bridge: string[] = [];
  const neighbours: string[] = [];
  const rules: Batch[] = [];
  for (const change of changes) {
    switch (change.kind) {
      case "add port":
        ports.push(...portLines(change));
        break;
      case "remove port":
        ports.push(`link del ${portName(change.vni)}`);
        break;
      // An address on another host needs a forwarding entry that names the host, and a permanent ARP entry.
      case "set endpoint": {
        const mac = macOf(change.ip);
        const port = portName(change.vni);
        const via = change.isEncrypted ? ` via ${tunnelName}` : "";
        bridge.push(`fdb replace ${mac} dev ${port} dst ${change.host}${via} self master static`);
        neighbours.push(`neigh replace ${change.ip} lladdr ${mac} dev ${port} nud permanent`);
        break;
      }
      case "remove endpoint": {
        const mac = macOf(change.ip);
        const port = portName(change.vni);
        bridge.push(`fdb del ${mac} dev ${port} self`, `fdb del ${mac} dev ${port} master`);
        neighbours.push(`neigh del ${change.ip} dev ${port}`);
        break;
      }
      case "neighbour":
        neighbours.push(neighbourLine(change));
        break;
      default:
        rules.push(...ruleBatches(change));
    }
  }
  const entries = parallel(lines("bridge", bridge), lines("ip", neighbours));
  const accepts = changes
    .filter((each) => each.kind === "set firewall")
    .flatMap(({ udpPort }) => acceptBatches(udpPort));
  // The load balancer's commands run beside the main steps or after them. The gateway's run before and after all those.
  const { early, late } = balancerPlans(changes);
  const { before, after } = gatewayPlans(changes);
  const hostPorts = changes.filter((each) => each.kind === "host ports").flatMap(hostPortsPlan);
  // A published port opens after the balancer knows it, and closes before. Otherwise the balancer refuses clients that
  // another program could have served.
  const opened = changes.flatMap((each) => (each.kind === "publish" ? without(each.to, each.from) : []));
  // The firewall comes before a port takes frames.
  const main = parallel([...rules, ...lines("ip", ports), ...parallel(entries, accepts)], early);
  return [...before, ...main, ...late, ...after, ...portBatches("add", opened), ...hostPorts];
}

function portBatches(verb: "add" | "delete", ports: readonly string[]): readonly Batch[] {
  return ports.length > 0 ? [nft(portsText(verb, ports))] : [];
}

function portLines({ vni, port }: Of<"add port">): readonly string[] {
  const name = portName(vni);
  const words = vxlanWords(vni, port);
  return [
    `link add ${name} address ${hostMac} mtu ${port.mtu} type ${words} nolearning proxy`,
    `link set ${name} alias "${words}"`,
    `link set ${name} master ${bridgeName(vni)} up`,
    `link set ${name} type bridge_slave learning off`,
  ];
}

function neighbourLine({ vni, ip6, ip }: Of<"neighbour">): string {
  const entry = `${ip6} dev ${portName(vni)}`;
  return ip === undefined ? `neigh del ${entry}` : `neigh replace ${entry} lladdr ${macOf(ip)} nud permanent`;
}

function ruleBatches(change: Change): readonly Batch[] {
  switch (change.kind) {
    case "set firewall":
      return [nft(firewallText(change))];
    case "remove firewall":
      return removeFirewall;
    case "add peers":
      return [nft(peersText("add", change.hosts))];
    case "remove peers":
      return [nft(peersText("delete", change.hosts))];
    case "publish":
      return portBatches("delete", without(change.from, change.to));
    case "set sysctls":
      return [setSysctls(change.group)];
    case "isolation":
      return [nft(isolationText(change.isolation))];
    default:
      return [];
  }
}
