// Compares the published ports of a host with what its ufw or firewalld allows. NAT takes their packets past the input
// rules. Skep's daemon applies those rules to the ports of services, but nothing applies them to `docker run -p`.
import { ufwAdvice } from "../../../model/index.ts";
import { addressFacing } from "../addresses.ts";
import { type CheckResult, someOf, warning } from "../diagnostic.ts";
import type { Host } from "../facts.ts";
import { nftObjects } from "./inbound.ts";
import { accessTo } from "./ipv6.ts";

/** `note` continues the message of a check that passes. Throws if nft's listing is not JSON. */
export function firewallBypass(host: Host): { problems: readonly CheckResult[]; note: string } {
  const hasUfw = /^-N ufw-user-input$/m.test(host.iptables ?? "");
  const hasFirewalld = /"name": ?"firewalld"/.test(host.nft ?? "");
  if (!(hasUfw || hasFirewalld) || addressFacing(host) === "") return { problems: [], note: "" };
  const objects = nftObjects(host.nft ?? "");
  const ports = (host.translations ?? []).flatMap(({ port, toAddress }) => {
    const family = toAddress.includes(":") ? "ip6" : "ip";
    if (family === "ip6" && !host.ipv6) return [];
    // Simulates the port without NAT, as if a program of the host had it. Only a port that is then closed can be a
    // bypass.
    if (accessTo({ ...host, translations: [] }, port, family, objects) !== "closed") return [];
    return { port, access: accessTo(host, port, family, objects) };
  });
  const having = (wanted: string) => new Set(ports.flatMap(({ port, access }) => (access === wanted ? port : [])));
  const open = having("open");
  const closed = having("closed").difference(open);
  const unknown = having("unknown").difference(open);
  const name = hasUfw ? "ufw" : "firewalld";
  const remedy = (port: string): string =>
    hasUfw
      ? `To keep it open, run ${ufwAdvice("allow", port)}. Otherwise publish it on 127.0.0.1, or see 'Published ports and firewalls' in docs/reference/networking.md`
      : `To keep it open, run 'firewall-cmd --permanent --add-port=${port} && firewall-cmd --reload'. Otherwise publish it on 127.0.0.1, or see 'Published ports and firewalls' in docs/reference/networking.md`;
  return {
    problems: [...open].map((port) =>
      warning(
        "firewall-bypassed",
        `The published port ${port} is open to everyone, although ${name} does not allow that`,
        remedy(port),
      ),
    ),
    note:
      (closed.size > 0 ? `. Published, but closed to clients that no rule allows: ${someOf([...closed])}` : "") +
      (unknown.size > 0 ? `. Not checked: whether ${someOf([...unknown])} bypasses ${name}` : ""),
  };
}
