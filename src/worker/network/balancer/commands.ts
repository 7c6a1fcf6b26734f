// The command lines that make the balancer's namespace and change its tables.

import { macOf } from "../../../model/index.ts";
import { type Batch, inBalancer, lines, nft, optional, type Plan, parallel } from "../batch.ts";
import { senderLines } from "../client-address/rules.ts";
import { outboundGroup } from "../gateway/tables.ts";
import { bridgeName, type Change } from "../kernel.ts";
import { noTableText } from "../nft.ts";
import { setSysctls } from "../sysctls.ts";
import {
  balancerAddress,
  balancerNamespace,
  balancerUplink,
  hostMac,
  uplinkAddress,
  uplinkName,
  uplinkPrefix,
} from "../uplink.ts";
import { balanceText, interfaceText } from "./rules.ts";
import { interfaceName, interfacePortName } from "./tables.ts";

/**
 * The *uplink* is the veth pair between the host and the load balancer's namespace. It is never the narrowest link of a
 * path, even with jumbo frames.
 */
const uplinkMtu = 65_520;

const removeUplink = lines("ip", [`link del ${uplinkName}`, `netns del ${balancerNamespace}`]).map(optional);
const addNamespace: Batch = { command: ["ip", "netns", "add", balancerNamespace] };

/** The default route comes last, so it shows that the uplink is complete. */
const addUplink: Plan = [
  ...lines("ip", [
    `link add ${uplinkName} address ${hostMac} mtu ${uplinkMtu} type veth peer name ${balancerUplink} netns ${balancerNamespace}`,
    `addr add ${uplinkAddress}/${uplinkPrefix} dev ${uplinkName}`,
    `link set ${uplinkName} up`,
  ]),
  setSysctls("host"),
  setSysctls("balancer"),
  ...lines("ip", [
    `addr add ${balancerAddress}/${uplinkPrefix} dev ${balancerUplink}`,
    `link set dev ${balancerUplink} mtu ${uplinkMtu} up`,
    "link set dev lo up",
    `route add default via ${uplinkAddress}`,
  ]).map(inBalancer),
];

/** The lines of one change for each program, in the order in which the programs run. */
interface Steps {
  readonly oldLinks?: string;
  readonly newLinks?: string;
  readonly oldEntries?: string;
  /** Lines in the balancer that fail when their work is done already. */
  readonly routing?: string | readonly string[];
  readonly inside?: string | readonly string[];
  readonly rules?: string;
  readonly attach?: string;
  readonly newEntries?: string;
}

/**
 * Skips the changes that are not the balancer's. `early` may run beside the changes of the endpoints, and `late`
 * follows them. So a working balancer gets a backend only after the route to the backend exists. A new balancer need
 * not wait.
 */
export function balancerPlans(changes: readonly Change[]): { readonly early: Plan; readonly late: Plan } {
  const steps = changes.map(stepsOf).filter((each) => each !== undefined);
  const all = (step: keyof Steps): readonly string[] => steps.flatMap((each) => each[step] ?? []);
  const has = (kind: Change["kind"]): boolean => changes.some((change) => change.kind === kind);
  // A *frontend* is a virtual IP or a published port, and its *backends* are the tasks that get its connections.
  const frontends = changes
    .filter((change) => change.kind === "balance")
    .map(({ from, to }) => inBalancer(nft(balanceText(from, to))));
  // The rules of the interfaces get a transaction of their own. An interface that fails must not hold up the frontends.
  const interfaceRules = all("rules").join("");
  const interfaces = [
    // An interface may have gone with its namespace. A bridge entry may have moved to the VXLAN port.
    ...lines("ip", all("oldLinks")).map(optional),
    ...lines("ip", all("newLinks")),
    ...lines("bridge", all("oldEntries")).map(optional),
    ...lines("ip", all("routing")).map(optional).map(inBalancer),
    ...lines("ip", all("inside")).map(inBalancer),
  ];
  // An interface joins its bridge last, because a balancer without rules would route between networks.
  const attach = [
    ...(interfaceRules === "" || has("remove uplink") ? [] : [inBalancer(nft(interfaceRules))]),
    ...lines("ip", all("attach")),
  ];
  const entries = lines("bridge", all("newEntries"));
  if (has("add uplink")) {
    return {
      early: [...removeUplink, addNamespace, ...parallel(frontends, [...addUplink, ...interfaces]), ...attach],
      late: entries,
    };
  }
  return {
    early: has("remove uplink") ? removeUplink : [],
    late: [...frontends, ...interfaces, ...attach, ...entries],
  };
}

function stepsOf(change: Change): Steps | undefined {
  if (!("vni" in change)) return undefined;
  const iface = interfaceName(change.vni);
  const port = interfacePortName(change.vni);
  switch (change.kind) {
    case "add interface": {
      const { address, mtu } = change.link;
      const mac = macOf(address.replace(/\/.*/, ""));
      return {
        newLinks: `link add ${port} mtu ${mtu} type veth peer name ${iface} address ${mac} netns ${balancerNamespace}`,
        attach: `link set ${port} master ${bridgeName(change.vni)} up`,
        rules: interfaceText(iface),
        inside: [`link set dev ${iface} mtu ${mtu} up`, `addr add ${address} dev ${iface}`],
      };
    }
    case "remove interface":
      return { oldLinks: `link del ${port}`, rules: noTableText(`netdev ${iface}`) };
    case "set outbound":
      return { inside: `link set dev ${iface} group ${change.isOutbound ? outboundGroup : 0}` };
    case "add gateway6":
      return { inside: `addr replace ${change.address} dev ${iface} nodad` };
    case "remove gateway6":
      return { inside: `addr del ${change.address} dev ${iface}` };
    // A *sender* is another node's balancer. It gets a route for the replies to the clients that it has passed on.
    case "add sender": {
      const { rule, route } = senderLines(change.ip, iface);
      return { routing: `rule add ${rule}`, inside: `route replace ${route}` };
    }
    case "remove sender": {
      const { rule, route } = senderLines(change.ip, iface);
      return { routing: [`route del ${route}`, `rule del ${rule}`] };
    }
    case "add vip":
      return { inside: `addr replace ${change.ip}/32 dev ${iface}` };
    case "remove vip":
      return { inside: `addr del ${change.ip}/32 dev ${iface}` };
    // A *proxy address* is a local task's address that no container has, so the balancer takes its packets. It is a
    // route and not an address, so ARP never ties a task's address to the interface's MAC address.
    case "add proxy address":
      return {
        inside: `route replace local ${change.ip} dev ${iface} proto static`,
        newEntries: `fdb replace ${macOf(change.ip)} dev ${port} master static`,
      };
    case "remove proxy address":
      return {
        oldEntries: `fdb del ${macOf(change.ip)} dev ${port} master`,
        // The route may be missing, and its deletion would then fail.
        inside: ["replace", "del"].map((verb) => `route ${verb} local ${change.ip} dev ${iface} proto static`),
      };
    default:
      return undefined;
  }
}
