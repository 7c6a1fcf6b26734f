// Sends real TCP and UDP packets between all pairs of hosts: all listen, all send, and then all report.
//
// A listener notes a packet in two *places*: on the `wire`, before the host's firewall, and at the `host`, behind it.
// A packet that is seen in both means `open`, one only on the wire `filtered`, and one in neither `lost` in transit.
import { randomBytes } from "node:crypto";
import { mapAtMost, parseIpv4, splitHostPort } from "../../base/index.ts";
import { program } from "../../gen/perl/port-probe.ts";
import { CliError } from "../errors.ts";
import type { Machine } from "../machines/machine.ts";
import { hostsAtOnce } from "../parallel.ts";
import { isPublic, mtuOf } from "./addresses.ts";
import { type Host, noIpv4Text, type Path, type PortProbes, skepOf } from "./facts.ts";

/** The smallest size tells an open port from a closed one. The others are usual MTUs. */
const sizes = [100, 576, 1280, 1360, 1380, 1400, 1420, 1450, 1460, 1480, 1492, 1500];
/** The largest IPv4 packet. */
const sizeMax = 65_535;
/** The listeners of an interrupted check end after this time. */
const listenSeconds = { base: 120, forEachHost: 3 };

/** `isStrict`: hosts with private addresses use the tunnel too. */
export async function probePorts(
  machines: ReadonlyMap<Host, Machine>,
  udpPort: number,
  isStrict: boolean,
): Promise<PortProbes> {
  const all = [...machines.keys()];
  const token = randomBytes(8).toString("hex");
  const skipped = new Map<Host, string>();
  const run = async (host: Host, mode: string, ...args: readonly (string | number)[]): Promise<string> => {
    try {
      const command = ["perl", "-", mode, token, ...args.map(String)];
      return (await (machines.get(host) as Machine).run(command, { input: program, asRoot: host.isRoot })).stdout;
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      skipped.set(host, error.message);
      return "";
    }
  };

  const others = (host: Host): readonly string[] => otherManagers(host, all);
  for (const host of all.filter((each) => all.length > 1 || others(each).length > 0)) {
    const reason = blocker(host, all.length > 1);
    if (reason !== undefined) skipped.set(host, reason);
  }
  const able = (): readonly Host[] => all.filter((host) => !skipped.has(host));
  const seconds = listenSeconds.base + listenSeconds.forEachHost * all.length;
  const hasPairs = able().length > 1;
  if (hasPairs) await mapAtMost(able(), hostsAtOnce, (host) => run(host, "listen", seconds, udpPort, host.tcpPort));
  const listeners = able();
  const sent = new Map<Host, string>();
  const seen = new Map<Host, string>();
  const size = Math.min(sizeMax, ...all.map(mtuOf).filter((mtu) => mtu > 0));
  const ownSizes = [...sizes.filter((each) => each < size), size === sizeMax ? 1500 : size].join(",");
  await mapAtMost(listeners, hostsAtOnce, async (host) => {
    const peers = listeners.filter((peer) => peer !== host);
    const targets = [
      ...peers.map(({ dataPathAddress }) => `udp:${dataPathAddress}:${udpPort}`),
      // The encrypted tunnel uses the port after that of the overlay traffic.
      ...peers.filter(isPublic).map(({ address }) => `udp:${address}:${udpPort + 1}`),
      ...(isStrict ? peers : []).map(({ dataPathAddress }) => `udp:${dataPathAddress}:${udpPort + 1}`),
      ...peers.filter(({ isManager }) => isManager).map((peer) => `tcp:${managerAddress(host, peer)}`),
      ...others(host).map((address) => `tcp:${address}`),
    ];
    if (targets.length === 0) return;
    sent.set(
      host,
      await run(host, "send", all.indexOf(host), host.address, host.dataPathAddress, ownSizes, ...targets),
    );
  });
  if (hasPairs)
    await mapAtMost(listeners, hostsAtOnce, async (host) => void seen.set(host, await run(host, "collect")));

  const dialsOf = new Map(able().map((host) => [host, readDials(sent.get(host) ?? "")]));
  const paths = able().flatMap((to) => {
    const arrivals = readArrivals(seen.get(to) ?? "");
    return able()
      .filter((from) => from !== to)
      .map((from) => {
        const dial = dialsOf.get(from)?.get(managerAddress(from, to));
        return pathOf({ from, to, number: all.indexOf(from), udpPort, isStrict }, dial, arrivals);
      });
  });
  const dials = able().flatMap((from) =>
    others(from).map((address) => ({ from, address, isOpen: dialsOf.get(from)?.get(address)?.result === "open" })),
  );
  return { paths, skipped, dials };
}

function blocker({ programs, isRoot, address, dataPathAddress }: Host, mustListen: boolean): string | undefined {
  if (!programs.has("perl")) return "perl is not installed";
  if (mustListen && !isRoot) return "the probes need root";
  if ([address, dataPathAddress].some((each) => parseIpv4(each) === undefined)) return noIpv4Text;
  return undefined;
}

/** A member may reach a manager at another address than the advertised one. */
function managerAddress(from: Host, manager: Host): string {
  const nodeId = skepOf(manager)?.status.Node.NodeID;
  const known = skepOf(from)?.info.Swarm.RemoteManagers?.find(({ NodeID }) => NodeID !== "" && NodeID === nodeId)?.Addr;
  const host = splitHostPort(known ?? "", 0)?.host ?? "";
  return `${parseIpv4(host) === undefined ? manager.address : host}:${manager.tcpPort}`;
}

/** The managers of the host's swarm that are not checked themselves, as `address:port`. */
function otherManagers(host: Host, all: readonly Host[]): readonly string[] {
  const checked = new Set(all.map((each) => skepOf(each)?.status.Node.NodeID));
  return (skepOf(host)?.info.Swarm.RemoteManagers ?? []).flatMap(({ NodeID, Addr }) => {
    const { host: address = "", port = 0 } = splitHostPort(Addr, 0) ?? {};
    const isChecked = checked.has(NodeID) || all.some((each) => each.address === address && each.tcpPort === port);
    return isChecked || parseIpv4(address) === undefined ? [] : `${address}:${port}`;
  });
}

interface Dial {
  readonly result: string;
  readonly sourcePort: string;
}

export function readDials(stdout: string): ReadonlyMap<string, Dial> {
  const lines = stdout.split("\n").map((line) => line.split(" "));
  return new Map(lines.map(([name = "", result = "", sourcePort = ""]) => [name, { result, sourcePort }]));
}

/**
 * Reads a listener's report, which has a line for each packet. A key such as `wire udp 2` holds the size of the largest
 * packet from host number 2. For TCP, a key names the sender's address or source port, and only its presence matters.
 */
export function readArrivals(stdout: string): ReadonlyMap<string, number> {
  const arrivals = new Map<string, number>();
  for (const [place, protocol, sender, detail] of stdout.split("\n").map((line) => line.split(" "))) {
    const key = `${place} ${protocol} ${sender}`;
    arrivals.set(key, Math.max(arrivals.get(key) ?? 0, Number(detail)));
    if (protocol === "tcp") arrivals.set(`${place} tcp ${detail}`, 0);
  }
  return arrivals;
}

interface Probed {
  readonly from: Host;
  readonly to: Host;
  readonly number: number;
  readonly udpPort: number;
  readonly isStrict?: boolean;
}

export function pathOf(
  { from, to, number, udpPort, isStrict }: Probed,
  dial: Dial | undefined,
  arrivals: ReadonlyMap<string, number>,
): Path {
  // NAT may change the address or the port.
  const sawSyn = (place: string): boolean =>
    [from.address, dial?.sourcePort].some((sender) => arrivals.has(`${place} tcp ${sender}`));
  // A firewall that rejects also causes "refused". If the kernel itself refused, the path is open in both directions.
  const isTcpOpen = dial?.result === "open" || (dial?.result === "refused" && sawSyn("host"));
  const tcp = resultOf(isTcpOpen, sawSyn("wire") && !sawSyn("host"));
  // Skep's own firewall drops the packets of a host until that host shares a network with it.
  const isGuarded = to.guard?.port === udpPort && !to.guard.peers.includes(from.dataPathAddress);
  const largestBytes = arrivals.get(`${isGuarded ? "wire" : "host"} udp ${number}`) ?? 0;
  const udp = resultOf(largestBytes > 0, arrivals.has(`wire udp ${number}`));
  const sawTunnel = (place: string): boolean => arrivals.has(`${place} tunnel ${number}`);
  const tunnel = resultOf(sawTunnel("host"), sawTunnel("wire"));
  const needsTunnel = isStrict || [from, to].some(isPublic);
  return {
    from,
    to,
    tcp: to.isManager ? tcp : undefined,
    udp,
    largestBytes,
    ...(needsTunnel && { tunnel }),
  };
}

function resultOf(hasArrived: boolean, wasOnWire: boolean): "open" | "filtered" | "lost" {
  if (hasArrived) return "open";
  return wasOnWire ? "filtered" : "lost";
}
