// The rules for the ways between hosts: ports that are taken or blocked, and packets that are too large.
import { plural } from "../../../base/index.js";
import { mtuOf } from "../addresses.js";
import { type Context, type Host, isMember, type Path } from "../facts.js";
import { failure, ok, orOk, someOf, type Verdict, warning } from "../finding.js";
import { openPortText } from "./firewall.js";
import { installText } from "./host.js";

export function ports(host: Host, context: Context): readonly Verdict[] {
  const { udpPort, probes } = context;
  const inbound = probes.paths.filter(({ to }) => to === host);
  const dials = probes.dials.filter(({ from }) => from === host);
  const own = [...(host.isManager ? [`${host.tcpPort}/tcp`] : []), `${udpPort}/udp`];
  const problems = [
    ...(isMember(host) ? [] : own.filter((port) => host.boundPorts.has(port)).map(taken)),
    ...blocked("tcp", `${host.address}:${host.tcpPort}`, host, inbound),
    ...blocked("udp", `${host.dataPathAddress}:${udpPort}`, host, inbound),
    ...dials.flatMap(({ address, isOpen }) => {
      const remedy = "Check that the manager runs, and open that port in its firewall and in the network";
      return isOpen ? [] : failure("tcp-blocked", `${host.name} cannot reach the manager at ${address}/tcp`, remedy);
    }),
  ];
  const skipped = probes.skipped.get(host);
  if (skipped !== undefined) {
    const remedy = host.programs.has("perl")
      ? "Remove that cause, and check again"
      : installText(host, "perl-base", "perl-interpreter");
    problems.push(warning("not-probed", `The ways to and from this host were not probed: ${skipped}`, remedy));
  }
  const results = [
    ...(inbound.length > 0 ? [`${host.address} gets ${own.join(" and ")} from ${plural(inbound.length, "host")}`] : []),
    ...(dials.length > 0 ? [`This host reaches ${plural(dials.length, "further manager")}`] : []),
  ];
  const alone = isMember(host) ? "" : `Free: ${own.join(", ")}. `;
  return orOk(problems, results.join(". ") || `${alone}No other host was probed`);
}

function taken(port: string): Verdict {
  const [number, protocol] = port.split("/");
  const [option, flag] = protocol === "tcp" ? ["-ltnp", "--listen-addr"] : ["-lunp", "--data-path-port"];
  const remedy = `Stop the program that 'ss ${option} sport = ${number}' names, or choose another port with swarm init ${flag}`;
  return failure("port-taken", `Another program holds port ${port}`, remedy);
}

function blocked(protocol: "tcp" | "udp", address: string, host: Host, inbound: readonly Path[]): readonly Verdict[] {
  const port = `${address.slice(address.lastIndexOf(":") + 1)}/${protocol}`;
  return (["filtered", "lost"] as const).flatMap((result) => {
    const senders = inbound.filter((path) => path[protocol] === result).map(({ from }) => from.name);
    if (senders.length === 0) return [];
    const [cause, remedy] =
      result === "filtered"
        ? [`the firewall of ${host.name} drops the packets`, openPortText(host, port)]
        : [
            "the packets are lost on the way",
            `Open ${port} in the provider's firewall, and check routes and outbound rules`,
          ];
    return failure(`${protocol}-blocked`, `${someOf(senders)} cannot reach ${address}/${protocol}: ${cause}`, remedy);
  });
}

export function mtu(host: Host, { hosts, probes }: Context): readonly Verdict[] {
  const own = mtuOf(host);
  if (own === 0) return [];
  const problems: Verdict[] = [];
  const members = hosts.filter(isMember).map(mtuOf).filter(Boolean);
  if (!isMember(host) && members.length > 0 && own < Math.min(...members)) {
    const message = `The MTU is ${own}, and that of the swarm's nodes ${Math.min(...members)}. Existing networks may not fit`;
    const remedy = `Raise the MTU, or create the networks again with --opt com.docker.network.driver.mtu=${own}`;
    problems.push(warning("mtu-smaller", message, remedy));
  }
  // New networks get the smallest MTU of all nodes.
  const wanted = Math.min(...hosts.map(mtuOf).filter(Boolean));
  const open = probes.paths.filter(({ to, udp }) => to === host && udp === "open");
  const narrow = open.filter(({ largestBytes }) => largestBytes < wanted);
  if (narrow.length > 0) {
    const largest = Math.min(...narrow.map(({ largestBytes }) => largestBytes));
    const senders = someOf(narrow.map(({ from }) => from.name));
    const message = `Packets of ${wanted} bytes from ${senders} are lost, and those of ${largest} bytes arrive`;
    const remedy = `Set the hosts' MTU to ${largest}, or create each network with --opt com.docker.network.driver.mtu=${largest}`;
    // A swarm's networks may be small enough already. If not, its nodes warn.
    problems.push(
      (narrow.every(({ from }) => isMember(from)) && isMember(host) ? warning : failure)("mtu-path", message, remedy),
    );
  }
  return problems.length > 0
    ? problems
    : [ok(`MTU ${own}${open.length > 0 ? `. Packets of ${wanted} bytes arrive` : ""}`)];
}
