// Reads ufw's input rules from `iptables -S`.
//
//   -A ufw-user-input -s 192.0.2.0/24 -p tcp -m tcp --dport 5432 -j ACCEPT
//   → for tcp 5432, if `ip saddr 192.0.2.0/24`, accept
//
// The rules in the kernel count, not ufw's files: they include before.rules and application profiles.

import { unknownRule } from "../host-firewall/native-rules.ts";
import {
  decidingChains,
  type Family,
  type InputChains,
  type InputRule,
  type InputRules,
  type PortRange,
  protocols,
  rangesText,
} from "./rules.ts";

/** The chain with the rules of `ufw allow` and `ufw deny`. It exists only while ufw is active. */
export const userChains = { ipv4: "ufw-user-input", ipv6: "ufw6-user-input" } as const;

const verdicts: Readonly<Record<string, InputRule["target"]>> = {
  ACCEPT: "accept",
  DROP: "drop",
  REJECT: "drop",
  RETURN: "return",
};
/** After these targets, the packet goes on to the next rule. */
const passiveTargets = ["", "LOG", "NFLOG", "AUDIT", "MARK", "CONNMARK", "SET", "TCPMSS", "TRACE"];
/** A module that is not listed may have a condition even without options. */
const modules = ["tcp", "udp", "sctp", "multiport", "comment", "conntrack", "state", "addrtype", "iprange", "rt"];
const protocolNumbers: Readonly<Record<string, string>> = { 6: "tcp", 17: "udp", 132: "sctp" };
/** The condition of `ufw limit`: a client's sixth connection in 30 seconds. */
const limitText = /-m recent --update --seconds 30 --hitcount 6 --name DEFAULT --mask \S+ --rsource /;

export function isUfwActive(listing: string): boolean {
  return listing.split("\n").includes(`-N ${userChains.ipv4}`);
}

export function ufwRulesIn(ipv4: string, ipv6: string): InputRules {
  return { owner: "ufw", ipv4: ufwChainsIn(ipv4, "ipv4"), ipv6: ufwChainsIn(ipv6, "ipv6"), zones: [] };
}

/** Of `INPUT`, only the jumps to ufw and the policy count. */
export function ufwChainsIn(listing: string, family: Family): InputChains {
  const names = new Set([...listing.matchAll(/^-N (\S+)$/gm)].map(([, name = ""]) => name));
  const texts = Map.groupBy(listing.match(/^-A .*$/gm) ?? [], (text) => text.split(" ")[1] ?? "");
  const policy = /^-P INPUT DROP$/m.test(listing) ? ["-A INPUT -j DROP"] : [];
  const jumps = (texts.get("INPUT") ?? []).filter((text) => /^-A INPUT -j ufw6?-\S+$/.test(text));
  texts.set("INPUT", [...jumps, ...policy]);
  return decidingChains((chain) => (texts.get(chain) ?? []).flatMap((text) => ruleOf(text, family, names) ?? []));
}

/** Undefined: the rule never decides about a first packet. */
function ruleOf(text: string, family: Family, chains: ReadonlySet<string>): InputRule | undefined {
  // Removes quoted texts and comments, which could look like options.
  const plain = text.replace(/"(\\.|[^"\\])*"/g, "text").replace(/--comment \S+/, "");
  // Splits `-A CHAIN CONDITIONS -j TARGET`, or the same with `-g`.
  const [, conditions = "", jump, name = ""] = /^-A \S+ (.*?)(?<!\S)-([jg]) (\S+)/.exec(plain) ?? [];
  if (passiveTargets.includes(name) && !text.endsWith(unknownRule)) return undefined;
  const target = verdicts[name] ?? (chains.has(name) ? { chain: name, isGoto: jump === "g" } : undefined);
  const address = family === "ipv4" ? "ip" : "ip6";
  let rule: InputRule = {
    text,
    protocols,
    matches: [],
    holdsForStranger: true,
    isUnderstood: target !== undefined,
    target: target ?? "drop",
  };
  // Each option with its negation and its values, such as `! -s 10.0.0.0/8`.
  const options = conditions.replace(limitText, "").matchAll(/(! )?(--?[a-z][\w-]*)((?: [^-! ]\S*)*)/g);
  for (const [, not, flag = "", value = ""] of options) {
    const next = withOption(rule, flag, value.trim(), not !== undefined, address);
    if (next === undefined) return undefined;
    rule = next;
  }
  if (!limitText.test(conditions)) return rule;
  const limit = `update @recent_${family} { ${address} saddr limit rate over 10/minute burst 5 packets }`;
  return { ...rule, matches: [...rule.matches, limit], holdsForStranger: false };
}

/** Undefined: the option never holds. Only values of a known form get into `matches`. */
function withOption(
  rule: InputRule,
  flag: string,
  value: string,
  isNegated: boolean,
  ip: string,
): InputRule | undefined {
  const unknown = { ...rule, isUnderstood: false };
  // For a condition that is the same for all first packets: the rule stays as it is, or never applies.
  const constant = (holds: boolean): InputRule | undefined => (holds === isNegated ? undefined : rule);
  // Adds a condition that the kernel has to check. A *stranger*, a client that no rule names, meets only a negated one.
  const match = (form: RegExp, left: string, right = value): InputRule =>
    form.test(value)
      ? {
          ...rule,
          matches: [...rule.matches, `${left} ${isNegated ? "!= " : ""}${right}`],
          holdsForStranger: rule.holdsForStranger && isNegated,
        }
      : unknown;
  const values = value.split(",");
  const portList = /^\d+(:\d+)?(,\d+(:\d+)?)*$/;
  switch (flag) {
    case "-m":
      return modules.includes(value) ? rule : unknown;
    case "-p": {
      const named = protocols.filter((each) => (each === (protocolNumbers[value] ?? value)) !== isNegated);
      return named.length > 0 ? { ...rule, protocols: named } : undefined;
    }
    case "--dport":
    case "--dports":
      return portList.test(value) && !rule.ports ? { ...rule, ports: { ranges: rangesIn(value), isNegated } } : unknown;
    case "--sport":
    case "--sports":
      return match(portList, "th sport", rangesText(rangesIn(value)));
    case "-s":
    case "-d":
      return match(/^[\da-f:.]+\/\d+$/, `${ip} ${flag === "-s" ? "saddr" : "daddr"}`);
    case "--src-range":
    case "--dst-range":
      return match(/^[\da-f:.]+-[\da-f:.]+$/, `${ip} ${flag === "--src-range" ? "saddr" : "daddr"}`);
    case "-i":
      return match(/^[\w.@-]{1,15}\+?$/, "iifname", `"${value.replace(/\+$/, "*")}"`);
    case "--rt-type":
      return match(/^\d+$/, "rt type");
    case "--ctstate":
    case "--state":
      return constant(values.includes("NEW"));
    case "--dst-type":
      return constant(values.includes("LOCAL"));
    // The first packet of a TCP connection has only the flag SYN.
    case "--tcp-flags": {
      const [mask = "", set = ""] = value.split(" ");
      return constant(set === (mask.includes("SYN") ? "SYN" : "NONE"));
    }
    default:
      return unknown;
  }
}

function rangesIn(list: string): readonly PortRange[] {
  return list.split(",").map((each) => {
    const [first = 0, last = first] = each.split(":").map(Number);
    return [first, last];
  });
}
