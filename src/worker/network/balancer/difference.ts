// Returns the changes that turn the present state of a node's load balancer, `have`, into the desired one, `want`. A
// *frontend* is a virtual IP or a published port, and its *backends* are the tasks that get its connections.

import { clientSetNames } from "../client-address/rules.ts";
import { isSameSet, without } from "../collections.ts";
import { sourceSetNames } from "./sources.ts";
import type { Balancer, BalancerChange, BalancerInterface, BalancerRules, Frontends, InterfaceLink } from "./tables.ts";

export function balancerChanges(have: Balancer, want: Balancer): readonly BalancerChange[] {
  return [
    ...ruleChanges(have.rules, want.rules),
    ...[...have.interfaces].flatMap(([vni, iface]) => (want.interfaces.has(vni) ? [] : removal(vni, iface))),
    ...[...want.interfaces].flatMap(([vni, iface]) => interfaceChanges(vni, have.interfaces.get(vni), iface)),
  ];
}

/** The frontends that come, go, or get other backends. */
export function changedFrontends(from: Frontends, to: Frontends): readonly string[] {
  const changed = [...without(from.keys(), to)];
  for (const [frontend, backends] of to) {
    const before = from.get(frontend);
    if (before === backends) continue;
    if (before?.length !== backends.length || backends.some((each, at) => each !== before[at])) changed.push(frontend);
  }
  return changed;
}

/** The change of the rules. Unwanted rules need no change, because they go with the balancer's namespace. */
function ruleChanges(from: BalancerRules | undefined, to: BalancerRules | undefined): readonly BalancerChange[] {
  if (!to) return [];
  return from && isSameRules(from, to) ? [] : [{ kind: "balance", from, to }];
}

function isSameRules(a: BalancerRules, b: BalancerRules): boolean {
  const setsOf = (rules: BalancerRules) => [
    rules.lost,
    rules.avoided,
    rules.gateways,
    ...sourceSetNames.map((name) => rules[name]),
    ...clientSetNames.map((name) => rules.clients?.[name]),
  ];
  const others = setsOf(b);
  const hasSameSets = setsOf(a).every((set, at) => isSameSet(set ?? new Set(), others[at] ?? new Set()));
  return hasSameSets && changedFrontends(a.frontends, b.frontends).length === 0;
}

function interfaceChanges(
  vni: number,
  have: BalancerInterface | undefined,
  want: BalancerInterface,
): readonly BalancerChange[] {
  if (have && isSameLink(have.link, want.link)) return addressChanges(vni, have, want);
  return [
    ...(have ? removal(vni, have) : []),
    { kind: "add interface", vni, link: want.link },
    ...addressChanges(vni, { link: want.link, vips: new Set(), proxyAddresses: new Set() }, want),
  ];
}

/**
 * Removes an interface and its *senders*: the other nodes' balancers, to which it routes replies. Their routing rules
 * would outlive the interface.
 */
function removal(vni: number, { senders = new Set() }: BalancerInterface): readonly BalancerChange[] {
  return [
    ...[...senders].map((ip) => ({ kind: "remove sender", vni, ip }) as const),
    { kind: "remove interface", vni },
  ];
}

function isSameLink(a: InterfaceLink, b: InterfaceLink): boolean {
  return a.address === b.address && a.mtu === b.mtu && a.isAttached === b.isAttached;
}

function addressChanges(vni: number, have: BalancerInterface, want: BalancerInterface): readonly BalancerChange[] {
  return [
    // `without(a, b)` is what `a` has and `b` lacks. A proxy address is a local task's address that no container has. A
    // partial one is only half set up in the kernel, so it is added again or removed.
    ...without(have.vips, want.vips).map((ip) => ({ kind: "remove vip", vni, ip }) as const),
    ...without([...have.proxyAddresses, ...(have.partialProxyAddresses ?? [])], want.proxyAddresses).map(
      (ip) => ({ kind: "remove proxy address", vni, ip }) as const,
    ),
    ...without(want.vips, have.vips).map((ip) => ({ kind: "add vip", vni, ip }) as const),
    ...without(want.proxyAddresses, have.proxyAddresses).map((ip) => ({ kind: "add proxy address", vni, ip }) as const),
    ...without(have.senders ?? [], want.senders ?? new Set()).map(
      (ip) => ({ kind: "remove sender", vni, ip }) as const,
    ),
    ...without(want.senders ?? [], have.senders ?? new Set()).map((ip) => ({ kind: "add sender", vni, ip }) as const),
    ...routerChanges(vni, have, want),
  ];
}

function routerChanges(vni: number, have: BalancerInterface, want: BalancerInterface): readonly BalancerChange[] {
  const changes: BalancerChange[] = [];
  // An interface is outbound if its network's tasks may reach the outside through the balancer.
  if (have.isOutbound !== want.isOutbound) changes.push({ kind: "set outbound", vni, isOutbound: !have.isOutbound });
  if (have.gateway6 === want.gateway6) return changes;
  if (have.gateway6) changes.push({ kind: "remove gateway6", vni, address: have.gateway6 });
  if (want.gateway6) changes.push({ kind: "add gateway6", vni, address: want.gateway6 });
  return changes;
}
