// A host behind a cloud's NAT does not know its public address before it joins a swarm. The user's ssh address tells it.
import { parseIpv4 } from "../../base/index.ts";
import { isPrivateAddress } from "../../model/index.ts";
import { type Context, type Host, isMember, type Path } from "./facts.ts";
import type { Reached } from "./setting.ts";

/**
 * Gives a host its public ssh address, if another host could not reach its private address at all. Undefined: there is
 * no such host. `reached` has the order of the hosts.
 */
export function atOuterAddresses(
  reached: readonly Reached[],
  { hosts, probes }: Context,
): readonly Reached[] | undefined {
  const apart = new Set(
    probes.paths.filter(({ tcp = "lost", udp }) => tcp === "lost" && udp === "lost").map(({ to }) => to),
  );
  const outer = reached.map((each, at) => {
    const host = hosts[at] as Host;
    const login = each.target.machine.ssh?.host ?? "";
    const isGuessed = each.target.address === undefined && !isMember(host) && isPrivateAddress(host.address);
    const isPublicLogin = parseIpv4(login) !== undefined && !isPrivateAddress(login);
    return isGuessed && isPublicLogin && apart.has(host)
      ? { ...each, target: { ...each.target, address: login } }
      : each;
  });
  return outer.some((each, at) => each !== reached[at]) ? outer : undefined;
}

/**
 * Leaves out the pairs that share a private network, because they need no public address. `direct` has the probes of
 * the private addresses, and `outer` those of the public ones.
 */
export function withoutOpenPaths(outer: Context, direct: Context): Context {
  const keysIn = ({ hosts }: Context) => {
    const numbers = new Map(hosts.map((host, at) => [host, at]));
    return ({ from, to }: Path): string => `${numbers.get(from)} ${numbers.get(to)}`;
  };
  const isOpen = ({ tcp = "open", udp, tunnel }: Path): boolean => tcp === "open" && udp === "open" && !tunnel;
  const open = new Set(direct.probes.paths.filter(isOpen).map(keysIn(direct)));
  const keyOf = keysIn(outer);
  return { ...outer, probes: { ...outer.probes, paths: outer.probes.paths.filter((path) => !open.has(keyOf(path))) } };
}
