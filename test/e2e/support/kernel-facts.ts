// Describes the tables of a real host twice, as sorted lines: from the kernel's plain lists, and from the managers' API.
// It shares no code with the daemon. It assumes that every host takes part in every network.

import type { Host } from "./host.ts";

const lists = `ip -o link; bridge fdb show; ip neigh show nud permanent; iptables -S
nft list table ip skep; nft list table bridge skep
nsenter --net=/run/netns/skep-lb sh -c 'ip -o link; ip rule; ip -o -4 addr; ip route show table all; nft list ruleset'`;

export interface KernelFacts {
  /** Links and rules that do not depend on the tasks. */
  readonly fixed: readonly string[];
  readonly entries: readonly string[];
  /** The balancer's own addresses. */
  readonly legs: readonly string[];
}

export async function kernelFacts(host: Host): Promise<KernelFacts> {
  const { stdout } = await host.exec(["sh", "-c", lists], { mayFail: true });
  const text = stdout.replace(/02:42:([\da-f:]{11})/g, (_, hex: string) =>
    Buffer.from(hex.replaceAll(":", ""), "hex").join("."),
  );
  const found = (line: RegExp, fact: (...parts: string[]) => string | readonly string[]): readonly string[] =>
    [...text.matchAll(line)].flatMap(([, ...parts]) => fact(...parts));
  const fixed = [
    ...found(/ (sk(?:[xl]\d+|ep0))\S* <.*\bUP\b.*> (mtu \d+) \S+ \S+ (master \w+)?/g, (...parts) => parts.join(" ")),
    ...found(/ (skn\d+): <(.*)> (mtu \d+) .* (group \w+)/g, (...parts) => parts.join(" ")),
    ...found(/^(?!20:)(\d+):\s(from all .*)/gm, (priority, rule) => `rule ${priority} ${rule}`),
    ...found(/^\d+: (n\d+)@.* (group \w+)/gm, (...parts) => parts.join(" ")),
    ...found(/^\s*(.*(?:SKEP-|comment "|drop$|default via 169).*)/gm, (line) => line),
  ];
  const entries = [
    ...found(/^([\d.]+) dev skx\d+ dst (\S+)/gm, (ip, at) => `far ${ip} at ${at}`),
    ...found(/^([\d.]+) dev (sk[xl])\d+ master \w+ static/gm, (ip, port) => `bridged ${ip} to ${port}`),
    ...found(/^([\d.]+) dev skx\d+ lladdr (\S+)/gm, (ip, mac) => `arp ${ip} is ${mac}`),
    ...found(/^default via (10\.\S+)/gm, (ip) => `route back to ${ip}`),
    ...found(
      /^20:\s.* fwmark 0x(\w+)/gm,
      (hex) => `rule back to ${Buffer.from(hex.padStart(8, "0"), "hex").join(".")}`,
    ),
    ...found(/^local (\S+) .* proto static/gm, (ip) => `taken ${ip} here`),
    ...found(/inet (\S+)\/32/g, (ip) => `vip ${ip}`),
    ...found(/set (?!udp_seen)(\w+) \{[^}]*elements = \{([^}]*)/g, (set, all) =>
      all.split(",").map((each) => `${set} ${each.trim()}`),
    ),
    ...found(/(\S+) : goto (?:ip\/\d+\/)?([\w/.]+)/g, (key, front) => `jump ${key} to ${front}`),
    ...found(/chain (?:ip\/\d+\/)?(\S+) \{\s+(.*numgen.*\s+)?.*dnat to ([\d.:]+)\s+\}/g, (front, choice, last) =>
      front.startsWith("c_") ? [] : frontFact(front, [...turnsOf(text, choice), last.replace(":", " . ")]),
    ),
  ];
  return { fixed: fixed.sort(), entries: entries.sort(), legs: found(/ n\d+ +inet (\S+)\/2\d/g, (ip) => ip) };
}

/** The backends that a rule finds in its map, one for each number that the rule draws. */
function turnsOf(ruleset: string, rule = ""): readonly string[] {
  const [, count, offset = 0, map] = /mod (\d+)(?: offset (\d+))? .*@(\S+)/.exec(rule) ?? [];
  const elements = ruleset.split(`map ${map} {`)[1]?.split("}")[0] ?? "";
  return [...elements.matchAll(/(0x\w+) : ([\d.]+(?: \. \d+)?)/g)].flatMap(([, key, backend = ""]) => {
    const turn = Number(key) - Number(offset);
    return turn >= 0 && turn < Number(count) ? backend : [];
  });
}

interface Task {
  readonly ServiceID: string;
  readonly NodeID: string;
  readonly Status: { readonly State: string };
  readonly NetworksAttachments: readonly { readonly Addresses: readonly string[] }[];
}

interface Network {
  readonly Driver: string;
  readonly IPAM: { readonly Config: readonly { readonly Gateway: string }[] };
}

interface Service {
  readonly ID: string;
  readonly Endpoint: {
    readonly VirtualIPs: readonly { readonly Addr: string }[];
    readonly Ports?: readonly {
      readonly Protocol: string;
      readonly PublishedPort: number;
      readonly TargetPort: number;
    }[];
  };
}

/** The entries that `host` should have. The API does not list the balancers' addresses, so `legs` names them. */
export async function storedFacts(
  manager: Host,
  host: Host,
  legs: ReadonlyMap<Host, readonly string[]>,
): Promise<readonly string[]> {
  const list = async <T>(path: string) => (await manager.daemon.http.ok("GET", path)).json as readonly T[];
  const nodes = await list<{ readonly ID: string; readonly Status: { readonly Addr: string } }>("/nodes");
  const networks = await list<Network>("/networks");
  const gateways = networks.flatMap(({ Driver, IPAM }) =>
    Driver === "overlay" ? (IPAM.Config[0]?.Gateway ?? []) : [],
  );
  const running = (await list<Task>("/tasks")).filter(({ Status }) => Status.State === "running");
  const tasks = running.map(({ ServiceID, NodeID, NetworksAttachments }) => {
    const all = NetworksAttachments.flatMap(({ Addresses }) => Addresses.map(bare));
    const at = nodes.find(({ ID }) => ID === NodeID)?.Status.Addr ?? "";
    return { ServiceID, at, all, ingress: all.find(isIngress) ?? "", own: all.find((ip) => !isIngress(ip)) ?? "" };
  });
  const balancers = [...legs].map(([{ address }, all]) => ({ at: address, all }));
  const far = [...tasks, ...balancers].filter(({ at }) => at !== host.address);
  const relayed = tasks.filter(({ at, ingress, own }) => at === host.address && ingress !== "" && own !== "");
  const facts = [
    ...far.flatMap(({ at, all }) =>
      all.flatMap((ip) => [`peers ${at}`, `far ${ip} at ${at}`, `bridged ${ip} to skx`, `arp ${ip} is ${ip}`]),
    ),
    ...gateways.flatMap((ip) => [`vip ${ip}`, `gateways ${ip}`]),
    `balancers ${gateways.find(isIngress)}`,
    'engine_bridges "docker0"',
    'ingress "n4096"',
    ...balancers
      .filter(({ at }) => at !== host.address)
      .flatMap(({ all }) => ["route", "rule"].map((kind) => `${kind} back to ${all.find(isIngress)}`)),
    ...balancers.map(({ all }) => `balancers ${all.find(isIngress)}`),
    ...relayed.flatMap(({ ingress: ip, own }) => [
      `taken ${ip} here`,
      `bridged ${ip} to skl`,
      ...frontFacts(ip, [own]),
    ]),
  ];
  for (const { ID, Endpoint } of await list<Service>("/services")) {
    const serving = tasks.filter(({ ServiceID }) => ServiceID === ID);
    const addresses = serving.map(({ own }) => own);
    const vips = Endpoint.VirtualIPs.map(({ Addr }) => bare(Addr)).filter((ip) => !isIngress(ip));
    facts.push(...vips.flatMap((vip) => [`vip ${vip}`, ...frontFacts(vip, addresses)]));
    for (const { Protocol, PublishedPort, TargetPort } of Endpoint.Ports ?? []) {
      const backends = serving.map((task) => `${relayed.includes(task) ? task.own : task.ingress} . ${TargetPort}`);
      facts.push(`ports ${Protocol} . ${PublishedPort}`, ...frontFacts(`${Protocol}/${PublishedPort}`, backends));
      // The port keeps the addresses of its clients, and shows none of them as a neighbour of a task.
      const targets = serving.flatMap((task) => (relayed.includes(task) ? [task.ingress, task.own] : task.ingress));
      facts.push(
        `kept ${Protocol} . ${PublishedPort}`,
        ...targets.map((ip) => `strict ${Protocol} . ${TargetPort} . ${ip}`),
      );
    }
  }
  return [...new Set(facts)].sort();
}

function frontFacts(front: string, backends: readonly string[]): readonly string[] {
  return backends.length === 0 ? [] : [`jump ${front.replace(/.*\//, "")} to ${front}`, frontFact(front, backends)];
}

function frontFact(front: string, backends: readonly string[]): string {
  return `front ${front}: ${backends.toSorted().join(", ")}`;
}

function bare(address: string): string {
  return address.replace(/\/.*/, "");
}

function isIngress(ip: string): boolean {
  return ip.startsWith("10.255.");
}
