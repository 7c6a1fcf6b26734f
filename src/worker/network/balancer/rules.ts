// The nft rules in the balancer's namespace. Two maps lead from a front to its chain, which has the front's name. The
// chain gives new connections to the backends in turn.

import { without } from "../collections.js";
import { type BaseChain, elementsText, tableText } from "../nft.js";
import { balancerUplink } from "../uplink.js";
import { changedFronts } from "./difference.js";
import { type BalancerRules, legName, parseFront } from "./tables.js";

export const balancerTable = "balancer";
const table = `ip ${balancerTable}`;

const sets = [
  "map addresses { type ifname . ipv4_addr : verdict; }",
  "map ports { type inet_proto . inet_service : verdict; }",
  "set lost { type ipv4_addr; }",
];

export const balancerChains: readonly BaseChain[] = [
  {
    name: "c_pre",
    hook: "nat hook prerouting priority -100",
    rules: ["iifname . ip daddr vmap @addresses", `iifname "${balancerUplink}" meta l4proto . th dport vmap @ports`],
  },
  { name: "c_post", hook: "nat hook postrouting priority 100", rules: ["ct status dnat masquerade"] },
  {
    // Only translated flows pass, so a container cannot use the balancer as a router.
    name: "c_forward",
    hook: "filter hook forward priority 0",
    rules: ["ip daddr @lost meta l4proto tcp reject with tcp reset", "ct status dnat accept", "drop"],
  },
  {
    // A refused packet leaves no flow behind. So a UDP client reaches the first backend that comes.
    name: "c_input",
    hook: "filter hook input priority 0",
    rules: ["ct direction reply accept", "meta l4proto tcp reject with tcp reset", "meta l4proto != icmp reject"],
  },
];

const noRules: BalancerRules = { fronts: new Map(), lost: new Set() };

/** Touches only the fronts that changed, so the other fronts keep their turn. Without `from` it replaces all rules. */
export function balanceText(from: BalancerRules | undefined, to: BalancerRules): string {
  if (!from) return tableText(table, sets, balancerChains) + balanceText(noRules, to);
  return [
    ...changedFronts(from.fronts, to.fronts).map((each) => frontText(each, from.fronts.has(each), to.fronts.get(each))),
    elementsText("delete", `${table} lost`, without(from.lost, to.lost)),
    elementsText("add", `${table} lost`, without(to.lost, from.lost)),
  ].join("");
}

function frontText(front: string, exists: boolean, backends: readonly string[] | undefined): string {
  const at = parseFront(front);
  const [map, key, match] =
    "ip" in at
      ? [`${table} addresses`, `"${legName(at.vni)}" . ${at.ip}`, ""]
      : [`${table} ports`, `${at.protocol} . ${at.port}`, `meta l4proto ${at.protocol} `];
  const chain = `${table} ${front}`;
  if (!backends) return `${elementsText("delete", map, [key])}flush chain ${chain}\ndelete chain ${chain}\n`;
  const turns = backends.map((backend, turn) => `${turn} : ${backend.replace(":", " . ")}`);
  const rule = `add rule ${chain} ${match}dnat to numgen inc mod ${turns.length} map { ${turns.join(", ")} }\n`;
  if (exists) return `flush chain ${chain}\n${rule}`;
  return `add chain ${chain}\n${rule}${elementsText("add", map, [`${key} : goto ${front}`])}`;
}

/** Makes a leg accept the frames for its stand-ins, which carry the MAC addresses of the tasks. */
export function legText(device: string): string {
  const hook = `filter hook ingress device "${device}" priority 0`;
  const rules = ["meta pkttype other fib daddr type local meta pkttype set host"];
  return tableText(`netdev ${device}`, [], [{ name: "c_take", hook, rules }]);
}
