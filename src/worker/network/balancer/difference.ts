// Compares two tables of a balancer and returns the changes that turn the first into the second.

import { isSameSet, without } from "../collections.js";
import type { Balancer, BalancerChange, BalancerRules, Fronts, Leg, LegLink } from "./tables.js";

export function balancerChanges(have: Balancer, want: Balancer): readonly BalancerChange[] {
  return [
    ...ruleChanges(have.rules, want.rules),
    ...without(have.legs.keys(), want.legs).map((vni) => ({ kind: "remove leg", vni }) as const),
    ...[...want.legs].flatMap(([vni, leg]) => legChanges(vni, have.legs.get(vni), leg)),
  ];
}

/** The fronts that come, go, or get other backends. */
export function changedFronts(from: Fronts, to: Fronts): readonly string[] {
  const changed = [...without(from.keys(), to)];
  for (const [front, backends] of to) {
    const before = from.get(front);
    if (before === backends) continue;
    if (before?.length !== backends.length || backends.some((each, at) => each !== before[at])) changed.push(front);
  }
  return changed;
}

/** Unwanted rules need no change, because they go with the balancer's namespace. */
function ruleChanges(from: BalancerRules | undefined, to: BalancerRules | undefined): readonly BalancerChange[] {
  if (!to || (from && isSameSet(from.lost, to.lost) && changedFronts(from.fronts, to.fronts).length === 0)) return [];
  return [{ kind: "balance", from, to }];
}

function legChanges(vni: number, have: Leg | undefined, want: Leg): readonly BalancerChange[] {
  if (have && isSameLink(have.link, want.link)) return addressChanges(vni, have, want);
  return [
    ...(have ? [{ kind: "remove leg", vni } as const] : []),
    { kind: "add leg", vni, link: want.link },
    ...addressChanges(vni, { ...want, vips: new Set(), standIns: new Set() }, want),
  ];
}

function isSameLink(a: LegLink, b: LegLink): boolean {
  return a.address === b.address && a.mtu === b.mtu && a.isPlugged === b.isPlugged;
}

function addressChanges(vni: number, have: Leg, want: Leg): readonly BalancerChange[] {
  return [
    ...without(have.vips, want.vips).map((ip) => ({ kind: "remove vip", vni, ip }) as const),
    ...without([...have.standIns, ...(have.remains ?? [])], want.standIns).map(
      (ip) => ({ kind: "remove stand-in", vni, ip }) as const,
    ),
    ...without(want.vips, have.vips).map((ip) => ({ kind: "add vip", vni, ip }) as const),
    ...without(want.standIns, have.standIns).map((ip) => ({ kind: "add stand-in", vni, ip }) as const),
  ];
}
