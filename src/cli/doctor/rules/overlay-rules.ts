// Finds firewall rules that name the addresses of overlay networks. The host never sees these addresses, so such a rule
// matches no task.
//
// For example, `-s 10.0.1.0/24 -j DROP` is meant to block the tasks of that network:
//
// 1. The host sees their packets come from 169.254.202.2, so the rule is *stale*, and is reported.
// 2. The user adds a copy with `-s 169.254.202.2`. That *successor* has the intended effect, so nothing is reported.

import { contains, isSkepDevice, overlaps, prefixOf } from "../addresses.ts";
import { type CheckResult, failure, warning } from "../diagnostic.ts";
import type { Context, Host } from "../facts.ts";
import type { FirewallRule } from "./firewall-listings.ts";

export const uplinkSubnet = "169.254.202.0/30";
/** What the host sees instead of a task that sends, and instead of a container behind a host port. */
const taskAddress = "169.254.202.2";
export const hostPortSubnet = "169.254.208.0/20";

/** A rule may name an overlay address on either side. `seen`: the address that the host sees there instead. */
const sides = [
  { side: "source", other: "destination", device: "inDevice", seen: taskAddress, flag: "-s" },
  { side: "destination", other: "source", device: "outDevice", seen: hostPortSubnet, flag: "-d" },
] as const;

/** A host port keeps its container's IPv6 address, so only a source can be stale. */
const ipv6Source = { ...sides[0], seen: "fd73:6b65:7000::2" } as const;

const rulesShownMax = 20;

export function overlayRules(
  listed: { readonly ip: readonly FirewallRule[]; readonly ip6: readonly FirewallRule[] },
  host: Host,
  context: Context,
): readonly CheckResult[] {
  const results = [...sides, ipv6Source].flatMap((side) => {
    const rules = side === ipv6Source ? listed.ip6 : listed.ip;
    const successors = rules.filter((rule) => seesTasks(rule, side));
    return rules.flatMap((rule) =>
      successors.some((successor) => replaces(successor, rule, side)) ? [] : staleRule(rule, side, host, context),
    );
  });
  const more = results.length - rulesShownMax;
  if (more <= 0) return results;
  const worstFirst = results.toSorted((a, b) => a.Severity.localeCompare(b.Severity));
  const rest = warning(
    "rule-names-overlay",
    `${more} more rules refer to overlay addresses`,
    "Fix the rules above, then run the check again",
  );
  return [...worstFirst.slice(0, rulesShownMax), rest];
}

type Side = (typeof sides)[number] | typeof ipv6Source;

function seesTasks(rule: FirewallRule, { side, device, seen }: Side): boolean {
  return rule[side].length === 0 ? rule[device].includes("skep0") : rule[side].some((each) => overlaps(each, seen));
}

/** Whether a rule takes an old rule's place. One for a single port cannot replace one for all overlay addresses. */
function replaces(successor: FirewallRule, rule: FirewallRule, { side, other }: Side): boolean {
  // A successor without an address matches the device `skep0`, and so all tasks. That is accepted in place of a rule
  // for one network or host, a /24 or smaller.
  const isAsWide = successor[side].length > 0 || rule[side].every((each) => prefixOf(each) >= 24);
  const isCovered = (range: string): boolean => successor[other].some((wide) => contains(wide, range));
  const coversOldPeers = rule[other].length > 0 && rule[other].every(isCovered);
  const hasSamePeers = successor[other].length === 0 || coversOldPeers;
  const hasSameEffect = successor.blocks === rule.blocks && successor.accepts === rule.accepts;
  return isAsWide && hasSamePeers && hasSameEffect && rule.hooks.isSubsetOf(successor.hooks);
}

function staleRule(
  rule: FirewallRule,
  { side, device, seen, flag }: Side,
  host: Host,
  context: Context,
): CheckResult[] {
  // A rule for another device never concerned tasks.
  if (rule[device].length > 0 && !rule[device].some(isSkepDevice)) return [];
  const isForward = rule.hooks.has("forward");
  const isInput = side === "source" && rule.hooks.has("input");
  if (!rule.blocks && !rule.accepts) return [];
  if (!isForward && !isInput) return [];
  const { routes = [] } = host;
  // A range is real if the host routes it to a device that is not Skep's. Very wide routes prove nothing.
  const isReal = (range: string): boolean =>
    routes.some(({ to, device: name }) => prefixOf(to) > 8 && !isSkepDevice(name) && contains(to, range));
  // A forward rule that blocks is reported even if its range is wider than an overlay network, and also if it covers
  // the address pool, which is all that is known before a swarm has networks. A wide rule that accepts is usually meant
  // for real hosts.
  const closesWide = rule.blocks && isForward;
  for (const range of rule[side].filter((each) => !isReal(each))) {
    const network = context.overlays.find(({ subnet }) =>
      closesWide ? overlaps(subnet, range) : contains(subnet, range),
    );
    const pool = closesWide ? context.pools.find((each) => contains(range, each)) : undefined;
    if (network === undefined && pool === undefined) continue;
    // A node of 0.10 may still have a bridge with a gateway on the host. @compat 0.10
    const isLegacy = routes.some(({ to, device: name }) => name.startsWith("skn") && overlaps(to, range));
    const what = network === undefined ? `the address pool ${pool}` : `the network ${network.name}`;
    const effect = `${rule.blocks ? "block" : "accept"} its tasks${isLegacy ? " once their bridge is replaced" : ""}`;
    const message =
      `The rule '${rule.text}' refers to ${what}, but does not ${effect}: ` +
      "overlay addresses are not visible to the host's firewall";
    const match =
      side === "destination" && prefixOf(range) === 32
        ? "-o skep0 -m conntrack --ctorigdstport PUBLISHED-PORT --ctdir ORIGINAL"
        : `${flag} ${seen}${rule.blocks ? " -m conntrack --ctstate NEW" : ""}`;
    const remedy = `Add a copy of the rule with '${match}' instead of '${flag} ${range}'`;
    // A finding about IPv6 is never a failure, which would change the exit code for a host that has always passed.
    const isFailure = rule.blocks && network && !isLegacy && seen !== ipv6Source.seen;
    return [(isFailure ? failure : warning)("rule-names-overlay", message, remedy)];
  }
  return [];
}
