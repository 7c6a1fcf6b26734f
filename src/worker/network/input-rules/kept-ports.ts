// The ports that stay open although the firewall would close them, because they were open before Skep applied its rules:
// at an upgrade from a release that did not, or in Docker's swarm. Each is a problem until the user decides.
//
// A port is kept for one service. It follows the firewall for good once that admits strangers in every zone, or has a new
// rule that names the port and restricts it. So `ufw allow 5432/tcp` behind an older `ufw deny 5432` closes nothing.

import type { InputRule, InputRules } from "./rules.ts";
import { userChains } from "./ufw.ts";
import { type Port, rulesFor, verdictOn } from "./verdicts.ts";

export interface PublishedPort extends Port {
  readonly serviceId: string;
  readonly isHostPort: boolean;
}

export interface KeptPort extends PublishedPort {
  /** The rules that named the port when it was kept. */
  readonly rules: readonly string[];
}

/** Returns those of the open ports that the firewall would close to somebody. */
export function portsToKeep(rules: InputRules, open: readonly PublishedPort[]): readonly KeptPort[] {
  return open
    .filter((port) => !admitsStrangers(rules, port))
    .map((port) => ({ ...port, rules: rulesFor(rules, port).map(({ text }) => text) }));
}

export function stillKept(rules: InputRules, kept: readonly KeptPort[]): readonly KeptPort[] {
  const restricts = ({ target, holdsForStranger }: InputRule): boolean => target !== "accept" || !holdsForStranger;
  return kept.filter(
    (port) =>
      !admitsStrangers(rules, port) &&
      !rulesFor(rules, port).some((rule) => restricts(rule) && !port.rules.includes(rule.text)),
  );
}

export function keyOf({ protocol, number, serviceId }: PublishedPort): string {
  return `${number}/${protocol} ${serviceId}`;
}

/** With `IPV6=no`, ufw has no rules for IPv6, and the host has no IPv6 traffic. */
function admitsStrangers(rules: InputRules, port: PublishedPort): boolean {
  const hasIpv6 = port.isHostPort && (rules.owner === "firewalld" || rules.ipv6.has(userChains.ipv6));
  return [rules, ...rules.zones].every(
    ({ ipv4, ipv6 }) => verdictOn(ipv4, port).isOpen && (!hasIpv6 || verdictOn(ipv6, port).isOpen),
  );
}
