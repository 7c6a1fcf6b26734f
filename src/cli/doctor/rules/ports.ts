// Checks the paths between hosts: ports that are taken or blocked, and packets that are too large. Unencrypted
// (*plain*) overlay traffic uses `udpPort`, and the encrypted tunnel the port after it.
import { plural } from "../../../base/index.ts";
import { isPrivateAddress } from "../../../model/index.ts";
import { isPublic, mtuOf, needsTunnel } from "../addresses.ts";
import { type CheckResult, failure, ok, orOk, someOf, warning } from "../diagnostic.ts";
import { type Context, type Host, isMember, noIpv4Text, type Path } from "../facts.ts";
import { openPortText } from "./firewall.ts";
import { installText } from "./host.ts";

export function ports(host: Host, context: Context): readonly CheckResult[] {
  const { udpPort, probes } = context;
  const inbound = probes.paths.filter(({ to }) => to === host);
  const dials = probes.dials.filter(({ from }) => from === host);
  const isEncrypted = context.trafficEncryption !== "off";
  const udp = needsTunnel(host, context) ? udpPort + 1 : udpPort;
  const own = [...(host.isManager ? [`${host.tcpPort}/tcp`] : []), `${udp}/udp`];
  // With a public host among them, two hosts with private addresses may be in different networks.
  const isApart = ({ from, udp: result }: Path): boolean => {
    const arePrivateMembers = [from, host].every((each) => isMember(each) && !isPublic(each));
    return result === "lost" && arePrivateMembers && context.hosts.some(isPublic);
  };
  const usesTunnel = ({ from, tunnel }: Path): boolean => {
    if (isEncrypted && tunnel !== undefined) return true;
    return host.tunnelPeers?.includes(from.dataPathAddress) ?? false;
  };
  const plain = inbound.filter((path) => !usesTunnel(path) && !isApart(path));
  // On a member of the swarm, Skep itself has bound these ports.
  const mustBeFree = isMember(host) ? [] : [...new Set([...own, `${udpPort}/udp`])];
  const problems = [
    ...mustBeFree.filter((port) => host.boundPorts.has(port)).map(taken),
    ...blocked("tcp", `${host.address}:${host.tcpPort}`, host, inbound),
    ...blocked("udp", `${host.dataPathAddress}:${udpPort}`, host, plain),
    ...(needsTunnel(host, context) ? tunnelBlocked(host, context, isApart) : []),
    ...dials.flatMap(({ address, isOpen }) => {
      const remedy = "Check that the manager is running, and open that port in its firewall and in the network";
      return isOpen ? [] : failure("tcp-blocked", `${host.name} cannot reach the manager at ${address}/tcp`, remedy);
    }),
  ];
  const skipped = probes.skipped.get(host);
  // The nodes of a swarm probe their paths themselves, also over IPv6.
  const probesItself = skipped === noIpv4Text && isMember(host);
  if (skipped !== undefined && !probesItself) {
    const remedy = host.programs.has("perl")
      ? `${host.isRoot ? "Verify manually" : "Run the check as root, or verify manually"} that the other hosts reach ${own.join(" and ")}`
      : installText(host, "perl-base", "perl-interpreter");
    problems.push(warning("not-probed", `Connectivity to and from this host was not tested: ${skipped}`, remedy));
  }
  const results = [
    ...(inbound.length > 0
      ? [`${host.address} is reachable on ${own.join(" and ")} from ${plural(inbound.length, "host")}`]
      : []),
    ...(dials.length > 0 ? [`This host reaches ${plural(dials.length, "other manager")}`] : []),
  ];
  const alone = `${isMember(host) ? "Other nodes need" : "Free:"} ${own.join(", ")}. `;
  return orOk(problems, results.join(". ") || `${alone}No other host was probed`);
}

/**
 * Reports the hosts that cannot reach this one's tunnel port. The tunnel needs only one open direction. What counts
 * depends on the swarm's traffic encryption: `always` needs the tunnel between all hosts, and `strict` wherever one has
 * a public address. `auto` falls back to plain traffic, which is a warning if that arrives.
 */
function tunnelBlocked(
  host: Host,
  { probes, udpPort, trafficEncryption }: Context,
  isApart: (path: Path) => boolean,
): readonly CheckResult[] {
  const back = ({ from }: Path): Path | undefined =>
    probes.paths.find((path) => path.from === host && path.to === from);
  const closed = probes.paths.filter(
    (path) => path.to === host && path.tunnel !== "open" && back(path)?.tunnel !== "open",
  );
  // Of the paths without a tunnel, these do not carry plain traffic in both directions either.
  const cut = closed.filter((path) => path.udp !== "open" || back(path)?.udp !== "open");
  // Two hosts of one cloud use its private network, and may not reach each other's public address.
  const failed = cut.filter(({ from, udp }) => !(udp === "open" && arePrivate(from, host)));
  const unencrypted = closed.filter((path) => !cut.includes(path) && !arePrivate(path.from, host));
  const address = `${host.address}:${udpPort + 1}`;
  // `blocked` reads the field `udp`, so the tunnel's result is put there.
  const asUdp = (path: Path): Path => ({ ...path, udp: path.tunnel ?? "lost" });
  if (trafficEncryption === "always") {
    // A private address says nothing about the path from another network.
    const tested = isPublic(host) ? closed : closed.filter((path) => !isPublic(path.from) && !isApart(path));
    return blocked("udp", address, host, tested.map(asUdp));
  }
  if (trafficEncryption === "strict") return blocked("udp", address, host, [...failed, ...unencrypted].map(asUdp));
  return [
    ...blocked("udp", address, host, failed.map(asUdp)),
    ...blocked("udp", address, host, unencrypted.map(asUdp)).map(({ Message, Remedy = "" }) =>
      warning("traffic-readable", `${Message}, so their traffic is not encrypted`, Remedy),
    ),
  ];
}

function arePrivate(...hosts: readonly Host[]): boolean {
  return hosts.every(({ dataPathAddress }) => isPrivateAddress(dataPathAddress));
}

function taken(port: string): CheckResult {
  const [number, protocol] = port.split("/");
  const [option, flag] = protocol === "tcp" ? ["-ltnp", "--listen-addr"] : ["-lunp", "--data-path-port"];
  const remedy = `Stop the program that 'ss ${option} sport = ${number}' shows, or choose another port with swarm init ${flag}`;
  return failure("port-taken", `Another process is using port ${port}`, remedy);
}

function blocked(
  protocol: "tcp" | "udp",
  address: string,
  host: Host,
  inbound: readonly Path[],
): readonly CheckResult[] {
  const port = `${address.slice(address.lastIndexOf(":") + 1)}/${protocol}`;
  return (["filtered", "lost"] as const).flatMap((result) => {
    const senders = inbound.filter((path) => path[protocol] === result).map(({ from }) => from.name);
    if (senders.length === 0) return [];
    const [cause, remedy] =
      result === "filtered"
        ? [`the firewall of ${host.name} drops the packets`, openPortText(host, port)]
        : [
            "the packets are dropped in transit",
            `Open ${port} in the provider's firewall, and check routes and outbound rules`,
          ];
    return failure(`${protocol}-blocked`, `${someOf(senders)} cannot reach ${address}/${protocol}: ${cause}`, remedy);
  });
}

export function mtu(host: Host, { hosts, probes, trafficEncryption }: Context): readonly CheckResult[] {
  const own = mtuOf(host);
  if (own === 0) return [];
  const problems: CheckResult[] = [];
  // New networks get the smallest MTU of all nodes.
  const wanted = Math.min(...hosts.map(mtuOf).filter(Boolean));
  // The tunnel finds the MTU of its paths itself.
  const isTunnelled = ({ from, tunnel }: Path): boolean => {
    if (tunnel !== "open" || trafficEncryption === "off") return false;
    return trafficEncryption === "always" || !arePrivate(from, host);
  };
  const open = probes.paths.filter((path) => path.to === host && path.udp === "open" && !isTunnelled(path));
  const narrow = open.filter(({ largestBytes }) => largestBytes < wanted);
  if (narrow.length > 0) {
    const largest = Math.min(...narrow.map(({ largestBytes }) => largestBytes));
    const senders = someOf(narrow.map(({ from }) => from.name));
    const message = `Packets of ${wanted} bytes from ${senders} are dropped, but packets of ${largest} bytes arrive`;
    const remedy = `Set the hosts' MTU to ${largest}, or create each network with --opt com.docker.network.driver.mtu=${largest}`;
    // A swarm's networks may be small enough already. If not, its nodes warn.
    const isWithinSwarm = isMember(host) && narrow.every(({ from }) => isMember(from));
    const report = isWithinSwarm ? warning : failure;
    problems.push(report("mtu-path", message, remedy));
  }
  if (problems.length > 0) return problems;
  return [ok(`MTU ${own}${open.length > 0 ? `. Packets of ${wanted} bytes arrive` : ""}`)];
}
