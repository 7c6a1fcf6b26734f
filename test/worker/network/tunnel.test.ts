// The paths of one node, over a WireGuard that answers at chosen addresses.

import { describe, expect, test } from "vitest";
import { silentLog } from "../../../src/base/index.ts";
import { EndpointState, type NetworkEndpoint, NetworkRow, PeerFacts } from "../../../src/gen/skep/v1/dispatcher.ts";
import { abilityOf, type HostNetwork } from "../../../src/worker/network/ability.ts";
import type { Batch } from "../../../src/worker/network/batch.ts";
import type { Answered } from "../../../src/worker/network/path-probe.ts";
import { NetworkRows } from "../../../src/worker/network/rows.ts";
import { wantedTables } from "../../../src/worker/network/tables.ts";
import { addDevice, setTunnel } from "../../../src/worker/network/tunnel/commands.ts";
import { scoutKeyOf } from "../../../src/worker/network/tunnel/handshake.ts";
import type { SavedPairs } from "../../../src/worker/network/tunnel/pair.ts";
import { Paths } from "../../../src/worker/network/tunnel/paths.ts";
import type { Tunnel } from "../../../src/worker/network/tunnel/tables.ts";
import { withTunnel } from "../../../src/worker/network/tunnel/wanted.ts";
import { VirtualClock } from "../../simulator/index.ts";
import { aHead } from "./support.ts";

const key = (byte: number): string => Buffer.alloc(32, byte).toString("base64");

function node(number: number, host: string, facts: Partial<PeerFacts> | "old" = {}): Partial<NetworkEndpoint> {
  const row = { ip: `10.0.1.${10 + number}`, host, state: EndpointState.SERVING };
  if (facts === "old") return row;
  const own = { nodeId: `n${number}`, innerAddr: `240.0.0.${number}`, ownAddrs: [host], mtu: 1500 };
  return {
    ...row,
    wireguardKey: key(number),
    peer: PeerFacts.fromPartial({ ...own, isExposed: true, encryption: "auto", ...facts }),
  };
}

const public1 = node(1, "203.0.113.1");
const public2 = node(2, "203.0.113.2");
const down2 = { ...public2, state: EndpointState.LOST };
const [cloud1, cloud2] = [1, 2].map((n) => node(n, `172.31.0.${n}`, { outsideAddrs: [`203.0.113.${n}`] })) as [
  object,
  object,
];

async function start(
  endpoints: readonly Partial<NetworkEndpoint>[],
  disk: { pairs: SavedPairs; isRebooted?: boolean } = { pairs: {} },
  encrypted = false,
) {
  const clock = new VirtualClock();
  const rows = new NetworkRows("net", aHead(encrypted ? { driverOptions: { encrypted: "" } } : {}));
  const fixture = {
    answersAt: "",
    probes: undefined as Answered | undefined,
    isRefused: false,
    endpoint: "",
    received: 0,
    isHeardBeforeTurns: false,
    resets: 0,
    measured: {} as { tunnelMtu?: number; widenedMtu?: number },
    alsoAt: "",
    scouted: [] as string[],
    reported: [] as readonly string[],
  };
  const call = async ({ command }: Batch): Promise<string | undefined> => {
    if (command[0] === "ip") return disk.isRebooted ? undefined : "skw0";
    if (command.includes(scoutKeyOf(key(1)))) return "";
    if (command.includes("remove")) Object.assign(fixture, { resets: fixture.resets + 1, received: 0 });
    if (command[1] === "set" && fixture.isHeardBeforeTurns) fixture.received += 1;
    if (command[1] === "set") fixture.endpoint = command[command.indexOf("endpoint") + 1] ?? "";
    const peer = paths.plan.tunnel?.peers.get(key(2));
    fixture.endpoint ||= peer?.endpoint ?? "";
    if (fixture.endpoint === fixture.answersAt || (fixture.alsoAt && fixture.endpoint === fixture.alsoAt))
      fixture.received += 1;
    return peer
      ? `own\n${[key(2), "", fixture.endpoint, peer.allowed, fixture.received, fixture.received].join("\t")}`
      : "";
  };
  const paths: Paths = new Paths({
    clock,
    call,
    log: silentLog,
    // The real ones run against WireGuard in test/e2e/networks/tunnel-faults.long.test.ts.
    startHandshake: () => ({ initiation: Buffer.of(), isResponse: () => true }),
    async exchangeDatagram({ host, port }) {
      fixture.scouted.push(host);
      return `${host}:${port}` === fixture.alsoAt;
    },
    nodeId: "n1",
    changed: () => {},
    readableChanged: () => void (fixture.reported = paths.readable),
    networks: () => [rows],
    dataPathAddr: () => endpoints[0]?.host ?? "",
    publicKey: () => key(1),
    healthOf: () => ({ state: fixture.probes, ...fixture.measured }),
    isRefused: () => fixture.isRefused,
    pairFile: { load: async () => disk.pairs, save: async (pairs) => void (disk.pairs = pairs) },
  });
  const put = (...all: readonly Partial<NetworkEndpoint>[]): void => {
    for (const value of all)
      rows.put(NetworkRow.encode(NetworkRow.fromPartial({ row: { $case: "endpoint", value } })).finish());
    paths.rowsChanged();
  };
  put(...endpoints);
  await paths.recall();
  void paths.run(new AbortController().signal);
  /** Where the frames for h2 go after this time. */
  const after = async (ms: number) => {
    await clock.advance(ms);
    return paths.plan.destinations?.get(endpoints[1]?.host ?? "");
  };
  return { paths, fixture, put, after, disk, rows };
}

describe("a pair on the internet", () => {
  test("waits for the tunnel, then sends plain frames and says so, and changes over after a handshake", async () => {
    const { paths, fixture, after } = await start([public1, public2]);
    expect([await after(14_000), paths.readable]).toEqual(["240.0.0.2", []]);
    expect([await after(5_000), paths.readable]).toEqual(["203.0.113.2", ["203.0.113.2"]]);
    fixture.answersAt = "203.0.113.2:4790";
    expect([await after(3_000), paths.readable, paths.plan.tunnel?.sealed]).toEqual(["240.0.0.2", [], new Set()]);
    await after(75_000);
    expect(paths.plan.tunnel?.sealed).toEqual(new Set(["203.0.113.2"]));
  });

  test.each([0, 3_000, 7_000])("is reported readable as soon as its peer is back after %i ms", async (downMs) => {
    const { fixture, put, after } = await start([public1, public2]);
    await after(19_000);
    put(down2);
    await after(0);
    await after(downMs);
    expect(fixture.reported).toEqual([]);
    put(public2);
    await after(0);
    await after(1);
    expect(fixture.reported).toEqual(["203.0.113.2"]);
  });

  test("gives a peer that comes up its whole time for a handshake", async () => {
    const { put, after } = await start([public1, down2]);
    await after(29_000);
    put(public2);
    await after(0);
    expect([await after(14_000), await after(5_000)]).toEqual(["240.0.0.2", "203.0.113.2"]);
  });

  test("that was encrypted stays so after a boot, without an answer and without the peer's key", async () => {
    const first = await start([public1, public2]);
    first.fixture.answersAt = "203.0.113.2:4790";
    await first.after(2_000);
    const { after, put, fixture } = await start([public1, public2], first.disk);
    Object.assign(fixture, { probes: "none", isRefused: true });
    expect(await after(600_000)).toBe("240.0.0.2");
    put({ ...public2, wireguardKey: undefined });
    expect(await after(600_000)).toBeUndefined();
  });

  test("that is upgraded stays plain until its handshake", async () => {
    const { after, put, fixture } = await start([public1, node(2, "203.0.113.2", "old")]);
    expect(await after(1_000)).toBe("203.0.113.2");
    put(public2);
    expect(await after(0)).toBe("203.0.113.2");
    fixture.answersAt = "203.0.113.2:4790";
    expect(await after(2_000)).toBe("240.0.0.2");
  });

  test("does without a tunnel that the kernel refuses", async () => {
    const { after, paths, fixture } = await start([public1, public2]);
    fixture.isRefused = true;
    expect([await after(2_000), paths.plan.tunnel]).toEqual(["203.0.113.2", undefined]);
  });

  test("with NAT between its nodes never sends plain frames", async () => {
    expect(await (await start([public1, cloud2])).after(600_000)).toBe("240.0.0.2");
  });
});

describe("a pair with private addresses", () => {
  test("needs no tunnel without NAT", async () => {
    const { after, paths } = await start([1, 2].map((n) => node(n, `10.30.0.${n}`, { isExposed: false })));
    expect([await after(0), paths.plan.tunnel, paths.plan.mtu]).toEqual(["10.30.0.2", undefined, 1500]);
  });

  test.each([
    ["172.31.0.2:4790", "172.31.0.2"],
    ["203.0.113.2:4790", "240.0.0.2"],
  ])("behind NAT that answers at %s sends to %s", async (answersAt, destination) => {
    const { after, fixture } = await start([cloud1, cloud2]);
    fixture.answersAt = answersAt;
    expect([await after(10_000), await after(600_000)]).toEqual([destination, destination]);
  });

  test("takes no packet that came just before a turn for an answer at the new address", async () => {
    const { after, fixture, disk } = await start([cloud1, cloud2]);
    Object.assign(fixture, { isHeardBeforeTurns: true, probes: "none" });
    await after(60_000);
    expect(disk.pairs["n2"]).toMatchObject({ state: "plain", worked: [] });
  });

  test("knows its own address after a boot, before it has rows", async () => {
    const { after, disk } = await start([1, 2].map((n) => node(n, `10.30.0.${n}`, { isExposed: false })));
    await after(0);
    expect((await start([], disk)).paths.privateHost).toBe("10.30.0.1");
  });

  test("stays in its network while the peer reboots", async () => {
    const { after, fixture } = await start([cloud1, cloud2]);
    fixture.answersAt = "172.31.0.2:4790";
    await after(2_000);
    Object.assign(fixture, { answersAt: "203.0.113.2:4790", probes: "none" });
    expect([await after(600_000), fixture.endpoint]).toEqual(["172.31.0.2", "172.31.0.2:4790"]);
  });
});

describe("under `always`, a pair", () => {
  const always = { encryption: "always" };
  const strict1 = node(1, "203.0.113.1", always);
  const strict2 = node(2, "203.0.113.2", always);
  const inRack = (facts = {}) => [1, 2].map((n) => node(n, `10.30.0.${n}`, { isExposed: false, ...facts }));

  test("waits for its handshake, however long that takes", async () => {
    const { after, paths, fixture, disk } = await start([strict1, strict2]);
    for (const ms of [0, 20_000, 600_000])
      expect([await after(ms), paths.plan.tunnel?.sealed.size]).toEqual(["240.0.0.2", 1]);
    fixture.answersAt = "203.0.113.2:4790";
    await after(3_000);
    expect(disk.pairs["n2"]?.state).toBe("encrypted");
  });

  test.each([
    ["the peer lacks WireGuard", [strict1, { ...strict2, wireguardKey: undefined }], false],
    ["the peer runs 0.5", [strict1, node(2, "203.0.113.2", "old")], false],
    ["this node's row has no addresses yet", [node(1, "203.0.113.1", "old"), { ...strict2, wireguardKey: "" }], false],
    ["this node has no row yet", [{ ...strict1, taskId: "task" }, strict2], false],
    ["the kernel refuses the tunnel", [strict1, strict2], true],
  ])("neither sends nor accepts frames if %s", async (_, nodes, isRefused) => {
    const { after, paths, fixture, rows } = await start(nodes);
    fixture.isRefused = isRefused;
    await after(20_000);
    const { networks, firewall } = withTunnel(wantedTables([rows], paths.local), paths.plan);
    expect([networks.get(4097)?.remote, firewall?.peers]).toEqual([new Map(), new Set()]);
  });

  test("that was private moves into the tunnel without a gap", async () => {
    const { after, put, paths, fixture } = await start(inRack());
    put(...inRack(always));
    expect(await after(5_000)).toBe("10.30.0.2");
    fixture.answersAt = "10.30.0.2:4790";
    expect([await after(1_000), paths.plan.tunnel?.sealed.size]).toEqual(["240.0.0.2", 0]);
    expect([await after(75_000), paths.plan.tunnel?.sealed.size]).toEqual(["240.0.0.2", 1]);
  });

  test("that was private is cut off without a handshake, also after a boot, until the mode is `auto` again", async () => {
    const { after, put, disk } = await start(inRack());
    put(...inRack(always));
    expect(await after(18_000)).toBe("240.0.0.2");
    expect(await (await start(inRack(always), { ...disk })).after(0)).toBe("240.0.0.2");
    put(...inRack());
    expect(await after(0)).toBe("10.30.0.2");
  });
});

describe("under `strict`, a pair", () => {
  const strict = { encryption: "strict" };
  const strict1 = node(1, "203.0.113.1", strict);
  const strict2 = node(2, "203.0.113.2", strict);
  const inRack = (facts = {}) => [1, 2].map((n) => node(n, `10.30.0.${n}`, { isExposed: false, ...facts }));

  test("on the internet waits for its handshake, until the mode is `auto` again", async () => {
    const { after, put, paths } = await start([strict1, strict2]);
    for (const ms of [0, 20_000, 600_000]) expect([await after(ms), paths.readable]).toEqual(["240.0.0.2", []]);
    put(public1, public2);
    expect(await after(20_000)).toBe("203.0.113.2");
  });

  test.each([
    ["the peer lacks WireGuard", [strict1, { ...strict2, wireguardKey: undefined }], false],
    ["the peer's row has no addresses yet", [strict1, node(2, "203.0.113.2", "old")], false],
    ["only the peer is public", [node(1, "10.30.0.1", strict), { ...strict2, wireguardKey: undefined }], false],
    ["this node has no row yet", [{ ...strict1, taskId: "task" }, strict2], false],
    ["the kernel refuses the tunnel", [strict1, strict2], true],
  ])("neither sends nor accepts frames if %s", async (_, nodes, isRefused) => {
    const { after, paths, fixture, rows } = await start(nodes);
    fixture.isRefused = isRefused;
    await after(20_000);
    const { networks, firewall } = withTunnel(wantedTables([rows], paths.local), paths.plan);
    expect([networks.get(4097)?.remote, firewall?.peers]).toEqual([new Map(), new Set()]);
  });

  test.each([
    ["without NAT", { isExposed: false }],
    ["behind NAT", { isExposed: true }],
  ])("in a private network %s has the plan of `auto`", async (_, facts) => {
    const planOf = async (encryption: string) => {
      const { after, paths } = await start(inRack({ ...facts, encryption }));
      expect(await after(60_000)).toBe("10.30.0.2");
      return paths.plan;
    };
    expect(await planOf("strict")).toEqual(await planOf("auto"));
  });

  test("that was plain moves into the tunnel without a gap, or is cut off", async () => {
    for (const answersAt of ["203.0.113.2:4790", ""]) {
      const { after, put, fixture } = await start([1, 2].map((n) => node(n, `203.0.113.${n}`, { encryption: "off" })));
      put(strict1, strict2);
      expect(await after(5_000)).toBe("203.0.113.2");
      fixture.answersAt = answersAt;
      expect(await after(answersAt ? 1_000 : 13_000)).toBe("240.0.0.2");
    }
  });

  test("that was plain in a private network sends no plain frame after it has moved to the internet", async () => {
    const first = await start(inRack({ ...strict, isExposed: true }));
    await first.after(60_000);
    expect(first.disk.pairs["n2"]?.state).toBe("plain");
    expect(await (await start([strict1, strict2], first.disk)).after(0)).toBe("240.0.0.2");
  });

  test("that was private gets its time to move into the tunnel when the mode becomes `always`", async () => {
    const { after, put } = await start(inRack(strict));
    await after(60_000);
    put(...inRack({ encryption: "always" }));
    expect([await after(5_000), await after(13_000)]).toEqual(["10.30.0.2", "240.0.0.2"]);
  });
});

test("unencrypted frames from another cloud's private address are refused, until the peer proves to be there", async () => {
  const { after, paths, fixture } = await start([cloud1, cloud2]);
  fixture.answersAt = "203.0.113.2:4790";
  for (const ms of [0, 10_000, 600_000])
    expect([await after(ms), paths.plan.tunnel?.sealed]).toEqual(["240.0.0.2", new Set(["172.31.0.2"])]);
  // The other end has decided on `private`, so its responses to the probes are dropped.
  Object.assign(fixture, { answersAt: "172.31.0.2:4790", probes: "none" });
  expect([await after(30_000), paths.plan.tunnel?.sealed]).toEqual(["240.0.0.2", new Set()]);
});

describe("a peer with private addresses in another region", () => {
  const nodes = [1, 2].map((n) => {
    const host = `203.0.113.${n}`;
    return node(n, host, { ownAddrs: [host, `10.1${n}.0.5`, `10.11${n}.0.2`, `10.20${n}.0.2`] });
  });

  test("is tried at its advertised address second", async () => {
    const { after, fixture } = await start(nodes);
    await after(5_000);
    expect(fixture.endpoint).toBe("203.0.113.2:4790");
  });

  test("gets no unencrypted frames before each address has had its turn", async () => {
    const { after } = await start(nodes);
    expect([await after(21_000), await after(6_000)]).toEqual(["240.0.0.2", "203.0.113.2"]);
  });
});

test.each([
  ["is up and silent is reset once", public2, "", 1],
  ["is down is not reset", down2, "", 0],
  ["only loses its probes is not reset", public2, "203.0.113.2:4790", 0],
])("the session of a peer that %s", async (_, row, answersAt, resets) => {
  const { after, put, fixture } = await start([public1, public2]);
  fixture.answersAt = "203.0.113.2:4790";
  await after(60_000);
  put(row);
  Object.assign(fixture, { answersAt, probes: "none" });
  expect([await after(15_000), fixture.resets]).toEqual(["240.0.0.2", 0]);
  for (const ms of [30_000, 600_000]) expect([await after(ms), fixture.resets]).toEqual(["240.0.0.2", resets]);
});

test("a measured MTU outlasts a restart of the daemon, and is measured again after a boot", async () => {
  const mtusOf = ({ paths: { plan } }: { paths: Paths }) => [plan.mtu, plan.tunnel?.peers.get(key(2))?.mtu];
  const { fixture, after, disk } = await start([public1, public2]);
  Object.assign(fixture, { answersAt: "203.0.113.2:4790", measured: { tunnelMtu: 1328 } });
  await after(1_000);
  expect(mtusOf(await start([public1, public2], disk))).toEqual([1328, 1328]);
  expect(mtusOf(await start([public1, public2], { ...disk, isRebooted: true }))).toEqual([1390, undefined]);
});

test("a path that has widened gets its larger MTU, or that of the device", async () => {
  const { fixture, after, paths } = await start([public1, public2]);
  fixture.answersAt = "203.0.113.2:4790";
  const mtus: unknown[] = [];
  for (const measured of [{ tunnelMtu: 1232 }, { widenedMtu: 1328 }, {}, { widenedMtu: Number.POSITIVE_INFINITY }]) {
    fixture.measured = measured;
    await after(10_000);
    mtus.push(paths.narrowPathTo("203.0.113.2")?.mtu);
  }
  expect(mtus).toEqual([1232, 1328, 1328, undefined]);
});

test("a session stays on its fallback while the better address is dead, and then returns", async () => {
  const { after, fixture } = await start([cloud1, cloud2]);
  fixture.answersAt = "203.0.113.2:4790";
  await after(900_000);
  expect([fixture.endpoint, fixture.scouted]).toEqual([fixture.answersAt, Array(6).fill("172.31.0.2")]);
  fixture.alsoAt = "172.31.0.2:4790";
  await after(900_000);
  expect([fixture.endpoint, fixture.scouted.length]).toEqual([fixture.alsoAt, 8]);
});

test("the tunnel keeps an address that it has learnt, and tries it first after a boot", async () => {
  const { after, fixture, disk } = await start([public1, cloud2]);
  fixture.endpoint = fixture.answersAt = "203.0.113.2:61234";
  await after(600_000);
  expect(fixture.endpoint).toBe("203.0.113.2:61234");
  expect((await start([public1, cloud2], disk)).paths.plan.tunnel?.peers.get(key(2))?.endpoint).toBe(fixture.endpoint);
});

test("the tunnel has one key for each host, and takes no other text from a node", async () => {
  const { paths } = await start(
    [
      public1,
      { ...node(3, "203.0.113.2"), state: EndpointState.LOST },
      node(2, "203.0.113.2", { outsideAddrs: ["--help", "fe80::1%x y"] }),
      { ...node(4, "203.0.113.4"), wireguardKey: `${key(4)}\n[Peer]` },
      node(5, "10.30.0.0/24"),
    ],
    undefined,
    true,
  );
  const peer = { allowed: "203.0.113.2/32,240.0.0.2/32", endpoint: "203.0.113.2:4790" };
  expect(paths.plan.tunnel?.peers).toEqual(new Map([[key(2), peer]]));
});

test("a new peer touches neither the device nor the other peers", () => {
  const peer = (n: number) => [key(n), { allowed: `240.0.0.${n}/32`, endpoint: `203.0.113.${n}:4790` }] as const;
  const sets = { vnis: new Set<number>(), sealed: new Set<string>() };
  const from: Tunnel = {
    udpPort: 4789,
    mtu: 1390,
    inner: "240.0.0.1",
    isAliased: false,
    isIntact: true,
    ...sets,
    peers: new Map([peer(2)]),
  };
  const calls = setTunnel(from, { ...from, peers: new Map([peer(2), peer(3)]) }, key(1), addDevice);
  expect(calls.map(({ command }) => command.join(" ")).filter((line) => line.includes("wg "))).toEqual([
    `wg set skw0 peer ${key(3)} allowed-ips 240.0.0.3/32 persistent-keepalive 25 endpoint 203.0.113.3:4790`,
  ]);
});

describe("the data-path address", () => {
  const link = (ifname: string, ...all: string[]) => ({
    ifname,
    mtu: 1500,
    addr_info: all.map((local) => ({ local })),
  });
  const links = [link("lo", "127.0.0.1"), link("docker0", "172.17.0.1")];
  const cloud: HostNetwork = {
    links: [...links, link("eth0", "172.31.0.5", "2001:db8::5")],
    routes: [{ dst: "default", dev: "eth0" }],
    source: "",
  };
  const ipv6: HostNetwork = { links: [...links, link("eth0", "2001:db8::5")], routes: [], source: "" };
  const withVpn = { ...cloud, links: [...cloud.links, link("tun0", "100.64.0.5")], source: "172.31.0.5" };
  const inVpn = { address: "", inUse: "100.64.0.5", manager: "100.64.0.1" };

  test.each([
    ["behind NAT", { address: "203.0.113.5" }, cloud, "172.31.0.5", ""],
    ["with both families", { address: "2001:db8::5" }, cloud, "172.31.0.5", ""],
    ["with only IPv6", { address: "2001:db8::5" }, ipv6, "2001:db8::5", ""],
    [
      "that peers use, and that is lost",
      { address: "10.0.0.5", inUse: "10.0.0.5" },
      cloud,
      "10.0.0.5",
      "no network device",
    ],
    ["in a VPN that is late", inVpn, cloud, "100.64.0.5", "no network device"],
    ["in a VPN, after a detour to the manager", inVpn, withVpn, "100.64.0.5", ""],
    ["in a VPN that the manager has left", { ...inVpn, manager: "172.31.0.1" }, cloud, "172.31.0.5", ""],
    ["that DHCP has changed", { address: "", inUse: "172.31.0.9", manager: "172.31.0.1" }, cloud, "172.31.0.5", ""],
  ])("%s", (_, dataPath, host, dataPathAddr, missing) => {
    const ability = abilityOf({ towards: "", ...dataPath }, host);
    expect([ability.dataPathAddr, ability.missing.slice(0, 17)]).toEqual([dataPathAddr, missing]);
    expect(ability.own?.addresses).not.toContain("172.17.0.1");
  });
});
