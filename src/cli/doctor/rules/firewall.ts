// The rules for a host's firewall. The probes show whether it lets the ports in.
import { closedNftChains, plural } from "../../../base/index.ts";
import { firstInternalPort } from "../../../model/index.ts";
import { needsTunnel } from "../addresses.ts";
import { type CheckResult, failure, orOk, warning } from "../diagnostic.ts";
import type { Context, Host } from "../facts.ts";
import { firewallBypass } from "./bypass.ts";
import { iptablesRules, isUsersTable, nftRules } from "./firewall-listings.ts";
import { chainsThatDrop } from "./inbound.ts";
import { ipv6Exposure } from "./ipv6.ts";
import { hostPortSubnet, overlayRules, uplinkSubnet } from "./overlay-rules.ts";

export function firewall(host: Host, context: Context): readonly CheckResult[] {
  if (!host.isRoot) return [];
  const problems: CheckResult[] = [];
  const rules = [...iptablesRules(host.iptables ?? "")];
  const rules6 = (host.ip6tables ?? []).flatMap(iptablesRules);
  let notes = "";
  if (host.iptables === undefined) problems.push(unread("iptables -S"));
  try {
    if (host.nft === undefined) problems.push(unread("nft list ruleset"));
    rules.push(...nftRules(host.nft ?? ""));
    problems.push(...closedChains(host.nft ?? ""), ...closedToTunnel(host, context));
    rules6.push(...nftRules(host.nft ?? "", "ip6"));
    const exposure = ipv6Exposure(host, context);
    const bypass = firewallBypass(host);
    problems.push(...exposure.problems, ...bypass.problems);
    notes = exposure.note + bypass.note;
  } catch {
    problems.push(unread("nft -j list ruleset"));
  }
  // A host has two iptables backends, nft and legacy. The kernel obeys both, but Skep's rules are in only one.
  if (/^-P FORWARD DROP$/m.test(host.otherIptables)) {
    const [used, other] = host.isIptablesLegacy ? ["legacy", "nft"] : ["nft", "legacy"];
    const message = `iptables-${other} drops forwarded packets, but Skep's rules are in iptables-${used}`;
    const remedy = `Use the same iptables backend for Docker and your rules, then run: iptables-${other} -P FORWARD ACCEPT`;
    problems.push(failure("iptables-variants", message, remedy));
  }
  problems.push(
    ...host.savedFastPaths.map(savedFastPath),
    ...overlayRules({ ip: rules, ip6: rules6 }, host, context),
    ...taskPath(host),
  );
  const sets = [...rules, ...rules6].filter(({ usesSet }) => usesSet).length;
  const unchecked = sets > 0 ? `. Not checked: the named sets of ${plural(sets, "rule")}` : "";
  const isReached = host.taskProbes?.some(({ outcome }) => outcome === "connected");
  const reached = isReached ? ". The host reaches a task" : "";
  return orOk(
    problems,
    `No forward chain drops Skep's traffic, and no rule refers to an overlay address${reached}${unchecked}${notes}`,
  );
}

/** Evaluates the connections from the host to its tasks, which show a firewall of any kind. */
function taskPath({ taskProbes = [] }: Host): readonly CheckResult[] {
  const has = (outcome: string): boolean => taskProbes.some((each) => each.outcome === outcome);
  const blocked = (outcome: string, cause: string, remedy: string): readonly CheckResult[] =>
    // Ports from `firstInternalPort` up are those through which the proxy reaches a site's tasks. Without a site,
    // perhaps nothing needs this path, so it is only a warning.
    taskProbes.some((each) => each.outcome === outcome && each.port >= firstInternalPort)
      ? [failure("tasks-blocked", `${cause}, so sites fail, and the host cannot reach its published ports`, remedy)]
      : [warning("tasks-blocked", `${cause}, so the host cannot reach its published ports or serve a site`, remedy)];
  const subnets = `${uplinkSubnet}, ${hostPortSubnet}`;
  if (has("blocked")) {
    const remedy = `Accept them at the start of the output chain that 'nft list ruleset' shows: ip daddr { ${subnets} } accept`;
    return blocked("blocked", `The firewall blocks the host's packets to ${uplinkSubnet}`, remedy);
  }
  if (has("reply-blocked")) {
    const remedy = "Accept established connections in the input chain: ct state established,related accept";
    return blocked("reply-blocked", "The firewall drops the replies of tasks to the host", remedy);
  }
  if (taskProbes.length === 0 || has("connected") || has("refused")) return [];
  const message = "No task responds to the host's connections through the load balancer";
  return [warning("tasks-silent", message, "Check the ports between the nodes with 'skep doctor --all'")];
}

/** The finding for a saved ruleset with Skep's tables. */
function savedFastPath(file: string): CheckResult {
  // These tables name devices that are gone after a boot. Only nftables.service with Skep's drop-in can load them.
  const message =
    `${file} contains a saved copy of Skep's runtime nftables tables, ` +
    "so the whole firewall may fail to load at the next boot";
  return failure(
    "saved-fast-path",
    message,
    "Load it with nftables.service, or delete each 'table netdev skep-fast-…'",
  );
}

function unread(command: string): CheckResult {
  return warning(
    "not-checked",
    `The ${command.split(" ")[0]} rules could not be read`,
    `Check that '${command}' works`,
  );
}

/** `skep0` is the host's link to its tasks, and `skn…` are the bridges of overlay networks. */
const nftAccepts = 'iifname "skep0" accept; oifname "skep0" accept; iifname "skn*" oifname "skn*" accept';

/** The user's chains that block Skep. Skep itself opens the chains of iptables and firewalld. */
function closedChains(listing: string): readonly CheckResult[] {
  return closedNftChains(listing, "skep0")
    .filter((chain) => isUsersTable(chain.slice(0, chain.lastIndexOf(" "))) && chain !== "ip filter FORWARD")
    .map((chain) => {
      const message = `The nft chain ${chain} drops forwarded packets, so published ports and outbound connections fail`;
      return failure("forward-closed", message, `Add these rules to that chain: ${nftAccepts}`);
    });
}

/** The input chains that drop decrypted frames, which enter the host again on the tunnel's device and the VXLAN port. */
function closedToTunnel({ nft = "", tunnelPeers = [] }: Host, context: Context): readonly CheckResult[] {
  const { hosts, udpPort } = context;
  const isInUse = tunnelPeers.length > 0;
  if (!isInUse && !(hosts.length > 1 && hosts.some((each) => needsTunnel(each, context)))) return [];
  // Skep opens iptables itself, and firewalld once the node has joined.
  return chainsThatDrop({ iptables: "", nft }, { protocol: "udp", port: udpPort, device: "skw0" }).flatMap((chain) => {
    const isFirewalld = chain.includes(" firewalld ");
    if (isFirewalld && !isInUse) return [];
    const remedy = isFirewalld
      ? "Run: firewall-cmd --permanent --zone=trusted --change-interface=skw0 && firewall-cmd --reload"
      : 'Add this rule to that chain: iifname "skw0" accept';
    return failure("tunnel-closed", `Traffic from the WireGuard tunnel is dropped by ${chain}`, remedy);
  });
}

/** The command that opens a port such as `2377/tcp` in this host's kind of firewall. */
export function openPortText({ iptables = "", nft = "" }: Host, port: string): string {
  const [number, protocol] = port.split("/");
  if (/^-A INPUT -j ufw-/m.test(iptables)) return `Run: ufw allow ${port}`;
  if (/"name": ?"firewalld"/.test(nft))
    return `Run: firewall-cmd --permanent --add-port=${port} && firewall-cmd --reload`;
  if (/^-(P INPUT DROP|A INPUT .*-j (DROP|REJECT))/m.test(iptables))
    return `Add this rule and make it persistent: iptables -I INPUT -p ${protocol} --dport ${number} -j ACCEPT`;
  return `Accept the port in the input chain that 'nft list ruleset' shows: ${protocol} dport ${number} accept`;
}
