// The ports that stay open although the firewall would close them, because they were open before Skep applied its rules:
// at an upgrade from a release that did not, or in Docker's swarm. Each is a problem until the user decides.
//
// A port is kept for one service. A *stranger* is a client that no rule names. For example, a database has published
// 5432, and ufw denies all incoming traffic:
//
// 1. At the upgrade, `portsToKeep` lists 5432, which stays open to everyone.
// 2. The user runs `ufw allow from 10.0.0.5 to any port 5432`. That is a new rule which names the port and restricts
//    it, so `stillKept` drops the port, and the firewall applies from now on.
//
// A port is also dropped once the firewall admits strangers in every zone. So `ufw allow 5432/tcp` behind an older
// `ufw deny 5432` closes nothing.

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
  // A ban of single clients is no decision about the others, and programs such as fail2ban add them by themselves.
  const restricts = ({ target, holdsForStranger, matches }: InputRule): boolean =>
    target === "accept" ? !holdsForStranger : !matches.some((match) => /^ip6? saddr (?!!=)/.test(match));
  const hasNewRestriction = (port: KeptPort): boolean =>
    rulesFor(rules, port).some((rule) => restricts(rule) && !port.rules.includes(rule.text));
  return kept.filter((port) => !admitsStrangers(rules, port) && !hasNewRestriction(port));
}

export function keyOf({ protocol, number, serviceId }: PublishedPort): string {
  return `${number}/${protocol} ${serviceId}`;
}

/** With `IPV6=no`, ufw has no rules for IPv6, and the host has no IPv6 traffic. */
function admitsStrangers(rules: InputRules, port: PublishedPort): boolean {
  const hasIpv6Rules = rules.owner === "firewalld" || rules.ipv6.has(userChains.ipv6);
  const families = port.isHostPort && hasIpv6Rules ? (["ipv4", "ipv6"] as const) : (["ipv4"] as const);
  return [rules, ...rules.zones].every((zone) => families.every((family) => verdictOn(zone[family], port).isOpen));
}
