// Each finding of `skep doctor`, from the facts that cause it. test/e2e/cli/doctor.long.test.ts plants faults on real hosts.
import { describe, expect, test } from "vitest";
import type { Host, Path } from "../../../src/cli/doctor/facts.ts";
import { pathOf, readArrivals, readDials } from "../../../src/cli/doctor/port-probe.ts";
import type { Network } from "../../../src/docker/index.ts";
import { type Around, engineWith, faultsOf, goodHost, node, skepWith } from "./support.ts";

const good = goodHost(1);
const without = (...names: string[]) => new Set([...good.programs].filter((name) => !names.includes(name)));
const routed = (to: string, device = "eth0") => ({ routes: [...(good.routes ?? []), { to, device }] });
const disk = (freeBytes: number, freeInodes?: number) => ({
  disks: [{ path: "/d", mount: "/m", freeBytes, freeInodes }],
});
const probed = (...outcomes: string[]) => ({ taskProbes: outcomes.map((outcome) => ({ port: 65_000, outcome })) });
const app = { overlays: [{ name: "app", subnet: "10.0.1.0/24" }] };
const matching = (patterns: readonly RegExp[]) => patterns.map((pattern) => expect.stringMatching(pattern));
const inDockerSwarm = { engine: engineWith({ Swarm: { LocalNodeState: "active" } }) };
const withoutIpv6 = {
  nft: JSON.stringify({ nftables: [{ table: { family: "ip6", name: "docker-bridges" } }] }),
  isIpv6ForwardingOff: true,
  skep: { ...skepWith(), networks: [{ Name: "six", Driver: "overlay", EnableIPv6: true } as Network] },
};

describe("one host", () => {
  test.each<[string, Partial<Host>, RegExp | undefined, Around?]>([
    ["a good host", {}, undefined],
    ["a task that accepts the host's connection", probed("silent", "connected"), undefined],
    ["a balancer without tasks", probed("refused"), undefined],
    ["a closed output chain", probed("blocked"), /failure tasks-blocked: .*ip daddr \{ 169.254.202.0\/30, /],
    ["an input chain that drops replies", probed("reply-blocked"), /failure tasks-blocked: .*established/],
    ["a closed chain without a site", { taskProbes: [{ port: 8080, outcome: "blocked" }] }, /warning tasks-blocked/],
    ["silent tasks", probed("silent", "silent"), /warning tasks-silent/],
    ["a Mac", { system: "Darwin", programs: new Set() }, /failure not-linux: .*Darwin/],
    ["no root", { isRoot: false, trials: new Map(), iptables: undefined, nft: undefined }, /warning no-root/],
    ["no engine", { engine: { error: "x", isAbsent: true } }, /failure no-engine.*enable --now docker/],
    ["a frozen engine", { engine: { error: "no answer", isAbsent: false } }, /failure engine-silent: .*no answer/],
    ["an old engine", { engine: engineWith({ ServerVersion: "19.03.15-ce" }) }, /failure engine-old/],
    ["the oldest engine", { engine: engineWith({ ServerVersion: "20.10.24+dfsg1" }) }, undefined],
    ["another engine's version", { engine: engineWith({ ServerVersion: "4.9.3" }) }, undefined],
    ["a rootless engine", { engine: engineWith({ SecurityOptions: ["name=rootless"] }) }, /failure engine-rootless/],
    [
      "Docker's snap",
      { engine: engineWith({ DockerRootDir: "/var/snap/docker/common/var-lib-docker" }) },
      /failure engine-snap.*docker-ce/,
    ],
    [
      "a snap with another data root",
      { engine: engineWith({ OperatingSystem: "Ubuntu Core 22" }) },
      /failure engine-snap/,
    ],
    [
      "Ubuntu's package",
      { engine: engineWith({ OperatingSystem: "Ubuntu 24.04.1 LTS", DockerRootDir: "/var/lib/docker" }) },
      undefined,
    ],
    ["a Docker swarm", inDockerSwarm, /failure engine-in-swarm.*skep move/],
    ["a Docker swarm before a move", inDockerSwarm, undefined, { besideDockerSwarm: true }],
    ["a Docker swarm during a move", { ...inDockerSwarm, skep: skepWith() }, /warning engine-in-swarm/],
    ["no restic", { resticVersions: [], skep: skepWith() }, /warning program-missing.*restic 0.17 or newer/],
    ["Debian 12's restic", { resticVersions: ["0.14.0"], skep: skepWith() }, /warning restic-old: restic 0.14.0/],
    ["an old and a new restic", { resticVersions: ["0.14.0", "0.17.0"], skep: skepWith() }, undefined],
    ["no restic before Skep is installed", { resticVersions: [] }, undefined],
    ["no nft", { programs: without("nft") }, /failure program-missing.*apt-get install nftables/],
    [
      "no conntrack, with dnf",
      { programs: without("conntrack", "apt-get").add("dnf") },
      /warning.*dnf install conntrack-tools/,
    ],
    ["no tar", { programs: without("tar") }, /warning program-missing.*apt-get install tar$/],
    ["no find", { programs: without("find") }, /warning program-missing.*apt-get install findutils$/],
    ["SELinux", { engine: engineWith({ SecurityOptions: ["name=selinux"] }) }, /warning engine-selinux/],
    ["the nftables backend with IPv6", withoutIpv6, /warning ipv6-forwarding-off.* six .*default.forwarding=1/],
    ["the nftables backend with forwarding", { ...withoutIpv6, isIpv6ForwardingOff: false }, undefined],
    ["the nftables backend without IPv6", { ...withoutIpv6, skep: skepWith() }, undefined],
    ["the iptables backend with IPv6", { ...withoutIpv6, nft: good.nft }, undefined],
    ["an old nft", { nftVersion: "0.9.8" }, /failure nft-old/],
    ["no VXLAN", { trials: new Map([["vxlan", "Unknown device type."]]) }, /failure kernel-part.*modprobe -a vxlan/],
    [
      "no namespaces",
      { trials: new Map(["namespaces", "vxlan"].map((part) => [part, "denied"])) },
      /Cannot create a network namespace/,
    ],
    ["no trials", { trials: new Map() }, /warning not-checked: Kernel features/],
    ["a full conntrack table", { conntrack: { count: 950, max: 1_000 } }, /conntrack-full.*max=2000/],
    ["a taken TCP port", { boundPorts: new Set(["2377/tcp"]) }, /failure port-taken.*--listen-addr/],
    ["a taken UDP port", { boundPorts: new Set(["4791/udp"]) }, /port-taken.*--data-path-port/, { udpPort: 4791 }],
    ["Docker's ports beside others", { boundPorts: new Set(["2377/tcp"]), tcpPort: 2378 }, undefined],
    ["Skep's own ports", { boundPorts: new Set(["2377/tcp", "4789/udp"]), skep: skepWith() }, undefined],
    ["both kinds of iptables", { otherIptables: "-P FORWARD DROP" }, /failure iptables-variants: iptables-legacy/],
    ["a saved fast path", { savedFastPaths: ["/etc/nftables.conf"] }, /failure saved-fast-path: .etc.nftables.conf/],
    ["an unreadable ruleset", { nft: "{ nonsense" }, /warning not-checked: The nft rules/],
    ["no listing of iptables", { iptables: undefined }, /warning not-checked: The iptables rules/],
    ["no time server", { isClockSynchronized: false }, /warning clock-unsynchronized.*set-ntp/],
    ["a clock unlike the caller's", { clockAheadMs: [-9e6, -9e6] }, /warning clock-skew.*behind that of this computer/],
    ["a slow login", { clockAheadMs: [-20_000, 20_000] }, undefined],
    ["a full disk", disk(1e8), /failure disk-full: Only 95 MiB free for \/d.*on \/m/],
    ["a nearly full disk", disk(1.5e9), /warning disk-low/],
    ["no inodes", disk(1e11, 3), /failure disk-full: Only 3 inodes/],
    ["no df", { disks: [] }, /warning not-checked: df/],
    ["no routes", { routes: undefined }, /warning not-checked: The routes/],
    ["a route over the pool", routed("10.0.0.0/8", "tun0"), /warning route-covers-pool/, app],
    ["a VPN's half of the internet", routed("0.0.0.0/1", "tun0"), undefined, app],
    ["a real network with an overlay's subnet", routed("10.0.1.0/25"), /warning route-overlaps-network.*app/, app],
    ["a bridge with an overlay's subnet", routed("10.0.0.0/16", "docker0"), /failure route-overlaps-network/, app],
    ["a legacy bridge", routed("10.0.1.0/24", "skn4097"), undefined, app],
    ["a link with the uplink's subnet", routed("169.254.202.0/24"), /failure route-overlaps-reserved/],
    ["a link among the host ports' addresses", routed("169.254.209.0/30"), /warning route-overlaps-reserved/],
    ["a frozen daemon", { skep: { error: "no answer", isAbsent: false } }, /failure daemon-silent/],
    ["a stopped node", { hasCertificates: true, boundPorts: new Set(["4789/udp"]) }, /failure daemon-down/],
    ["a locked node", { skep: skepWith({}, { State: "locked" }) }, /failure locked.*swarm unlock/],
    ["a broken node", { skep: skepWith({}, { State: "error" }) }, /failure not-active/],
    ["no leader", { skep: skepWith({ Swarm: { Nodes: {}, Managers: {} } }) }, /failure no-leader/],
    ["a lone worker", { skep: skepWith({ Swarm: undefined, Member: { Managers: ["a:1"] } }) }, /no-session.*a:1/],
    ["a leader without a list of problems", { skep: skepWith({ Problems: undefined }) }, /warning problems-unknown/],
    ["a warning of the status", { skep: skepWith({ Warnings: ["Look."] }) }, /warning status-warning: Look/],
    [
      "a network warning that node and manager both know",
      {
        skep: skepWith({ Warnings: ["lost"] }, { NetworkWarnings: ["lost"] }, [
          node(1, { Description: { Overlay: { Warnings: ["lost"] } } }),
        ]),
      },
      /h1 failure network-warning: lost/,
    ],
  ])("%s", (_, changes, fault, around) => {
    expect(faultsOf([goodHost(1, changes)], around)).toEqual(matching(fault ? [fault] : []));
  });
});

test("without the leader's list, a manager reports the nodes that were not asked", () => {
  const overlay = (Overlay: object) => ({ Description: { Hostname: "far", Overlay } });
  const nodes = [
    node(1),
    node(2, { Status: { State: "down", Message: "heartbeat failure" }, ...overlay({ Warnings: ["stale"] }) }),
    node(3, overlay({ Missing: "no nft", Warnings: ["lost"], Notices: ["old bridge"] })),
    node(4, { ManagerStatus: { Reachability: "unreachable", Addr: "10.30.0.4:2377" } }),
  ];
  const Swarm = { Nodes: {}, Managers: { Total: 2 }, Leader: {} };
  expect(faultsOf([goodHost(1, { skep: skepWith({ Problems: undefined, Swarm }, {}, nodes) })])).toEqual(
    matching([
      /problems-unknown/,
      /two-managers/,
      /far failure node-not-ready: The node is down: heartbeat failure.*node rm n2/,
      /network-warning: lost/,
      /no-overlay.*no nft/,
      /warning legacy-bridge.*drain far/,
      /h4 failure manager-unreachable.*10.30.0.4:2377/,
    ]),
  );
});

describe("several hosts", () => {
  const h1 = goodHost(1);
  const h2 = goodHost(2);
  const path = (from: Host, to: Host, changes: Partial<Path>): Path => ({
    from,
    to,
    tcp: "open",
    udp: "open",
    largestBytes: 1500,
    ...changes,
  });

  test.each([
    [3, 60_000, /^h1 warning clock-skew.*59 seconds ahead of that of h/],
    [2, 2 * 3_600_000, /^h1 failure clock-skew/],
    [11, -2 * 3_600_000, /^h1 failure clock-skew.*behind/],
  ])("only the wrong one of %i clocks is named", (count, ms, fault) => {
    const others = Array.from({ length: count - 1 }, (_, at) => goodHost(at + 2));
    expect(faultsOf([goodHost(1, { clockAheadMs: [ms, ms + 900] }), ...others])).toEqual(matching([fault]));
  });

  test("a wrong clock on the laptop is no fault of the hosts", () => {
    expect(faultsOf([1, 2].map((number) => goodHost(number, { clockAheadMs: [9e6, 9e6 + 900] })))).toEqual([]);
  });

  test.each<[Partial<Host>, RegExp]>([
    [{ iptables: "-A INPUT -j ufw-before-input" }, /ufw allow 2377\/tcp/],
    [{ nft: '{"nftables": [{"table": {"name": "firewalld"}}]}' }, /firewall-cmd --permanent --add-port=2377\/tcp/],
    [{ iptables: "-P INPUT DROP" }, /iptables -I INPUT -p tcp --dport 2377 -j ACCEPT/],
    [{}, /tcp dport 2377 accept/],
  ])("the remedy for a filtered port fits the firewall %j", (changes, remedy) => {
    const to = goodHost(1, changes);
    expect(faultsOf([to, h2], { paths: [path(h2, to, { tcp: "filtered" })] })).toEqual(matching([remedy]));
  });

  const [p1, p2] = [1, 2].map((n) => goodHost(n, { address: `203.0.113.${n}`, dataPathAddress: `203.0.113.${n}` })) as [
    Host,
    Host,
  ];
  test.each<[string, Partial<Path>, Partial<Path>, RegExp[]]>([
    ["needs only the tunnel's port", { udp: "lost", tunnel: "open" }, { udp: "lost", tunnel: "open" }, []],
    ["needs only one open direction", { udp: "lost", tunnel: "open" }, { udp: "lost", tunnel: "lost" }, []],
    [
      "with only the old port is readable",
      { tunnel: "lost" },
      { tunnel: "lost" },
      [/h1 warning traffic-readable.*4790\/udp/, /h2 warning/],
    ],
    [
      "without a port fails",
      { udp: "lost", tunnel: "lost" },
      { tunnel: "lost" },
      [/h1 failure udp-blocked.*4790\/udp/, /h2 failure/],
    ],
  ])("a pair on the internet %s", (_, there, back, faults) => {
    expect(faultsOf([p1, p2], { paths: [path(p1, p2, there), path(p2, p1, back)] })).toEqual(matching(faults));
  });

  test.each([
    ["open", "filtered", []],
    ["lost", "open", [/h1 failure udp-blocked.*4790\/udp/, /h2 failure udp-blocked/]],
  ] as const)("under `always`, only the tunnel's port counts: %s", (tunnel, udp, faults) => {
    for (const [a, b] of [
      [p1, p2],
      [h1, goodHost(2)],
    ] as const) {
      const paths = [path(a, b, { tunnel, udp }), path(b, a, { tunnel, udp })];
      expect(faultsOf([a, b], { paths, trafficEncryption: "always" })).toEqual(matching([...faults]));
    }
  });

  test("under `strict`, a pair on the internet fails without the tunnel's port, and a private pair needs none", () => {
    const faultsBetween = (a: typeof h1, b: typeof h1) => {
      const paths = [path(a, b, { tunnel: "lost" }), path(b, a, { tunnel: "lost" })];
      return faultsOf([a, b], { paths, trafficEncryption: "strict" });
    };
    expect(faultsBetween(p1, p2)).toEqual(matching([/h1 failure udp-blocked.*4790\/udp/, /h2 failure udp-blocked/]));
    expect(faultsBetween(h1, goodHost(2))).toEqual([]);
  });

  test("a narrow path is no finding if the tunnel adapts to it", () => {
    const paths = [path(p1, p2, { tunnel: "open", largestBytes: 1400 })];
    expect(faultsOf([p1, p2], { paths })).toEqual([]);
    expect(faultsOf([p1, p2], { paths, trafficEncryption: "off" })).toEqual(matching([/mtu-path/]));
  });

  test.each([
    [{ meta: { key: "iifname" } }, "skw0", []],
    [{ payload: { protocol: "udp", field: "dport" } }, 4789, []],
    [{ payload: { protocol: "udp", field: "dport" } }, 4790, [/h1 failure tunnel-closed.*inet own in.*"skw0" accept/]],
    [{ payload: { protocol: "tcp", field: "dport" } }, 4789, [/tunnel-closed/]],
  ])("the tunnel and an input chain that accepts only %j %s", (left, right, faults) => {
    const place = { family: "inet", table: "own" };
    const nftables = [
      { chain: { ...place, name: "in", hook: "input", policy: "drop" } },
      { rule: { ...place, chain: "in", expr: [{ match: { op: "==", left, right } }, { accept: null }] } },
    ];
    const nft = JSON.stringify({ nftables });
    expect(faultsOf([{ ...p1, nft }, p2])).toEqual(matching(faults));
    expect(faultsOf([{ ...h1, nft }, goodHost(2)]), "a private network needs no tunnel").toEqual([]);
  });

  test("eleven senders make one finding", () => {
    const senders = Array.from({ length: 11 }, (_, at) => goodHost(at + 2));
    const paths = senders.map((from) => path(from, h1, { udp: "lost", largestBytes: 0 }));
    expect(faultsOf([h1, ...senders], { paths })).toEqual(matching([/udp-blocked: h2, .* and 6 more .*provider/]));
  });

  test("a path that loses large packets, a silent manager and a skipped probe are named", () => {
    const small = goodHost(2, {
      links: [{ name: "eth0", mtu: 1400, addresses: ["10.30.0.2"] }],
      programs: without("perl"),
    });
    const member = goodHost(1, { skep: skepWith() });
    const around = {
      paths: [path(small, member, { largestBytes: 1280 })],
      dials: [{ from: member, address: "10.30.0.9:2377", isOpen: false }],
      skipped: new Map([[small, "perl is not installed"]]),
    };
    expect(faultsOf([member, small], around)).toEqual(
      matching([
        /h1 failure tcp-blocked.*10.30.0.9:2377/,
        /h1 failure mtu-path: Packets of 1400 bytes.*mtu=1280/,
        /h2 warning program-missing.*cannot test ports/,
        /h2 warning not-probed.*apt-get install perl-base/,
      ]),
    );
  });

  test("the engine's bridge hides a node", () => {
    const hidden = goodHost(2, { address: "172.17.4.2", routes: [] });
    expect(faultsOf([h1, hidden])).toEqual(matching([/h1 failure route-hides-node.*docker0.*172.17.4.2/]));
  });

  test.each([
    ["a listener", "open 999", "", { tcp: "open" }],
    ["a free port", "refused 999", "wire tcp 10.30.0.2 999\nhost tcp 10.30.0.2 999", { tcp: "open" }],
    ["a free port behind NAT", "refused 999", "host tcp 192.0.2.1 999", { tcp: "open" }],
    ["a rule that rejects", "refused 999", "wire tcp 10.30.0.2 999", { tcp: "filtered" }],
    ["a router that rejects", "refused 999", "host tcp 10.30.0.3 777", { tcp: "lost" }],
    ["a closed way back", "lost 999", "wire tcp 10.30.0.2 999\nhost tcp 10.30.0.2 999", { tcp: "lost" }],
    ["datagrams", "", "host udp 1 1400\nhost udp 1 100\nhost udp 11 1500", { udp: "open", largestBytes: 1400 }],
    ["dropped datagrams", "", "wire udp 1 100", { udp: "filtered" }],
  ])("the probes' outputs show %s", (_, dial, seen, expected) => {
    const ends = { from: h2, to: h1, number: 1, udpPort: 4789 };
    expect(pathOf(ends, readDials(`a ${dial}\n`).get("a"), readArrivals(seen))).toMatchObject(expected);
  });

  test.each([
    [[], "open"],
    [["10.30.0.2"], "filtered"],
  ])("Skep's own firewall with the peers %j leaves the port %s", (peers, udp) => {
    const ends = { from: h2, to: goodHost(1, { guard: { port: 4789, peers } }), number: 1, udpPort: 4789 };
    expect(pathOf(ends, undefined, readArrivals("wire udp 1 1500")).udp).toBe(udp);
  });
});

describe("firewall rules that name overlay addresses", () => {
  const faults = (rules: string, around: Around = app, changes: Partial<Host> = {}) => {
    const lines = rules.split("; ").map((rule) => (rule.startsWith("-A") ? rule : `-A DOCKER-USER ${rule}`));
    return faultsOf(
      [goodHost(1, { iptables: ["-A FORWARD -j DOCKER-USER", ...lines].join("\n"), ...changes })],
      around,
    );
  };
  const denyChain = '-s 10.0.0.0/8 -j RETURN; -A deny -j LOG --log-prefix "[UFW -j ACCEPT] "; -A deny -j DROP';

  test.each<[string, RegExp | undefined]>([
    [
      `-d 10.0.0.0/8 -p tcp -j deny; -d 172.16.0.0/12 -j deny; ${denyChain}`,
      /failure.*network app.*-d 169.254.208.0\/20/,
    ],
    [`-d 10.0.0.0/8 -j deny; -d 169.254.208.0/20 -j deny; ${denyChain}`, undefined],
    ["-d 10.0.0.0/8 -j DROP; -o skep0 -m conntrack --ctorigdstport 9000 -j DROP", /failure rule-names-overlay/],
    ["-d 10.0.0.0/8 -j DROP; -d 169.254.208.0/20 -j ACCEPT", /failure rule-names-overlay/],
    ["-d 10.0.0.0/8 -j DROP; -d 169.254.169.254/32 -j DROP", /failure rule-names-overlay/],
    ["-d 10.0.1.5/32 -p tcp --dport 80 -j ACCEPT", /warning.*does not accept.*--ctorigdstport/],
    ["-d 10.0.1.5/32 -j REJECT; -o skep0 -m conntrack --ctorigdstport 9000 -j REJECT", undefined],
    ["-s 10.0.1.0/24 -d 192.0.2.9/32 -j DROP", /failure.*'-s 169.254.202.2 -m conntrack/],
    ["-s 10.0.1.0/24 -d 192.0.2.9/32 -j DROP; -s 169.254.202.2/32 -d 192.0.2.9/32 -j DROP", undefined],
    ["-s 10.0.1.0/24 -d 192.0.2.9/32 -j DROP; -s 169.254.202.2/32 -d 192.0.2.8/32 -j DROP", /failure/],
    ["-A INPUT -s 10.0.1.0/24 -p tcp --dport 5432 -j ACCEPT", /warning.*'-s 169.254.202.2' instead/],
    ["-A INPUT -s 10.0.0.0/8 -j ACCEPT; -s 10.30.0.7/32 -j DROP; ! -s 10.0.0.0/8 -j DROP", undefined],
    ["-s 10.0.0.0/8 -i eth0 -j DROP; -A unused -d 10.0.1.0/24 -j DROP", undefined],
    ['-m comment --comment "was -d 10.0.0.0/8" -p udp -j DROP', undefined],
    ["-A FORWARD -j DOCKER; -A DOCKER -d 10.0.1.5/32 -j ACCEPT; -A DOCKER -j DOCKER", undefined],
  ])("%s", (rules, fault) => {
    expect(faults(rules)).toEqual(matching(fault ? [fault] : []));
  });

  test("are a warning before the swarm has networks, and while a legacy bridge still shows the addresses", () => {
    expect(faults("-d 10.0.0.0/8 -j DROP", {})).toEqual(matching([/warning.*address pool 10.0.0.0\/8/]));
    const legacy = routed("10.0.1.0/24", "skn4097");
    expect(faults("-d 10.0.0.0/8 -j DROP", app, legacy)).toEqual(matching([/warning.*once their bridge is replaced/]));
  });

  test("are bounded in number", () => {
    const rules = Array.from({ length: 200 }, (_, at) => `-d 10.0.1.${at}/32 -j DROP`);
    expect(faults(rules.join("; ")).slice(20)).toEqual(matching([/180 more rules/]));
  });

  test("are found in nft's sets and ranges, beside a chain that drops", () => {
    const place = { family: "inet", table: "filter" };
    const left = { payload: { protocol: "ip", field: "daddr" } };
    const rule = (handle: number, right: unknown, op = "==") => ({
      rule: { ...place, chain: "forward", handle, expr: [{ match: { op, left, right } }, { drop: null }] },
    });
    const nftables = [
      { chain: { ...place, name: "forward", hook: "forward", policy: "drop" } },
      { chain: { family: "ip", table: "filter", name: "FORWARD", hook: "forward", policy: "drop" } },
      rule(4, { set: ["192.0.2.1", { prefix: { addr: "10.0.0.0", len: 8 } }] }),
      rule(5, { range: ["10.0.1.4", "10.0.1.9"] }),
      rule(6, "10.0.1.4", "!="),
    ];
    expect(faultsOf([goodHost(1, { nft: JSON.stringify({ nftables }) })], app)).toEqual(
      matching([/failure forward-closed.*inet filter forward.*skep0/, /handle 4 in the nft chain/, /handle 5/]),
    );
  });
});
