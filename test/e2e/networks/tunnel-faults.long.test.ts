// Faults of the paths between providers: closed ports, narrow links, reused addresses, new addresses and wrong clocks.

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { needs, programPath } from "../../support/programs.ts";
import type { Host } from "../support/index.ts";
import { shell, skep } from "../support/network-health.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { containerProcesses } from "../support/overlay.ts";
import { docker, taskOn } from "../support/plain-containers.ts";
import { startRequests } from "../support/requests.ts";
import { ip, nft } from "../support/topologies/cables.ts";
import { type Place, startTopology, type Topology } from "../support/topologies/index.ts";
import {
  deployShop,
  formSwarm,
  isReadable,
  order,
  shopImage,
  showLogs,
  untilPaths,
  untilProblems,
  within,
} from "../support/topologies/shop.ts";

/** The VXLAN header of the ingress network. Every unencrypted path probe has it. */
const ingressHeader = Buffer.from("0800000000100000", "hex");

let topology: Topology;
let h1: Host;
let h2: Host;

function useTopology(...places: readonly Place[]): void {
  beforeAll(async () => {
    topology = await startTopology(places, { images: [shopImage] });
    [h1, h2] = [topology.host(1), topology.host(2)];
  });
  afterEach(({ task }) => {
    if (task.result?.state === "fail") showLogs(topology);
  });
  afterAll(() => topology?.end());
}

async function printedJoin(): Promise<string> {
  return /swarm join --token \S+ \S+/.exec(await skep(h1, "swarm join-token worker"))?.[0] ?? "";
}

async function untilMtu(mtu: number): Promise<void> {
  for (const host of topology.all)
    await expect
      .poll(() => shell(host, "ip route show table all dev skw0"), { interval: 1_000, timeout: 120_000 })
      .toContain(`mtu ${mtu}`);
}

/** Pings the database from the host's web task, ten times a second. The result stops that, and counts the gaps. */
async function pingFrom(host: Host, flags = ""): Promise<() => Promise<number>> {
  const exec = async (...words: string[]) => (await host.docker(["exec", "-u", "0", ...words], { to: "skep" })).stdout;
  const task = await taskOn(host, "shop_web");
  await exec("-d", task, "sh", "-c", `echo $$ > /tmp/ping.pid; exec ping -i 0.1 -w 450 ${flags} tasks.db > /tmp/ping`);
  return async () => {
    const text = await exec(task, "sh", "-c", "kill -INT $(cat /tmp/ping.pid); sleep 1; cat /tmp/ping");
    const numbers = new Set(Array.from(text.matchAll(/seq=(\d+)/g), ([, number]) => Number(number)));
    expect(numbers.size).toBeGreaterThan(50);
    return Math.max(...numbers) + 1 - numbers.size;
  };
}

onRealHosts(...needs(["wireguard-go", "wg", "tcpdump"], "the tunnel"), () => {
  describe("between public hosts", () => {
    useTopology({ kind: "public" }, { kind: "public" });

    test("under `always`, a closed port is a failure, and no frame is sent unencrypted", async () => {
      for (const host of topology.all) await topology.internet.closePort(host, "4790/udp");
      const capture = await topology.internet.capture();
      await Promise.all(topology.all.map((host) => host.startDaemon()));
      await skep(h1, `swarm init --advertise-addr ${h1.address}`);
      await skep(h1, "swarm update --traffic-encryption always --dispatcher-heartbeat 10s");
      await skep(h2, await printedJoin());
      await deployShop(topology, { web: h2, db: h1 });
      await within("both nodes report the port", async () => {
        const text = await untilProblems(topology, ["network-warning", "network-warning"]);
        expect(text.match(/port 4790 is open/g)).toHaveLength(2);
      });
      expect((await capture.stop()).includes(ingressHeader)).toBe(false);
      for (const host of topology.all) await topology.internet.openPort(host, "4790/udp");
      expect(await isReadable(topology, h1)).toBe(false);
    });

    // The second size is that of a path between two clouds in https://github.com/cilium/cilium/issues/47176.
    test.each([
      [1_400, 1_328],
      [1_296, 1_232],
    ])("a path that silently drops packets above %i bytes gets an MTU of %i", async (bytesMax, mtu) => {
      await topology.internet.narrow(h2, bytesMax);
      await untilMtu(mtu);
      await order(topology, h1, h2);
      const ping = `exec -u 0 ${await taskOn(h2, "shop_web")} ping -c3 -W10 -s 3000 tasks.db`;
      expect(await docker(h2, ping)).toContain(" 0% packet loss");
      await untilProblems(topology, []);
    });

    test("the MTU outlasts a restart and a lost device, and applies to a new encrypted IPv6 network", async () => {
      await h2.killDaemon("SIGTERM");
      await h2.startDaemon();
      await skep(h1, "network create -d overlay --opt encrypted --ipv6 --subnet fd00:5::/64 safe");
      const flags = "--mode global --network safe --hostname on-{{.Node.Hostname}}";
      await skep(h1, `service create -d --no-resolve-image --name safe ${flags} ${shopImage.name}`);
      const task = await taskOn(h2, "safe");
      const ping = (family: number) => docker(h2, `exec -u 0 ${task} ping -${family} -c2 -W2 -s 3000 on-h1`);
      for (const family of [4, 6]) await within("large datagrams pass", () => ping(family));
      expect(h1.daemon.log(1_000)).not.toContain("repairing overlay networks");
      await shell(h2, "ip link delete skw0");
      await untilMtu(1_232);
      await order(topology, h1);
      expect(h2.daemon.log(1_000).match(/lowered the tunnel's MTU/g)).toHaveLength(2);
    });

    test("the MTU follows a path that widens, and large packets pass all the while", async () => {
      const lost = await pingFrom(h2, "-s 1150");
      await topology.internet.narrow(h2, 1_400);
      await untilMtu(1_328);
      await topology.internet.narrow(h2, 1_500);
      for (const host of topology.all)
        await expect
          .poll(() => shell(host, "ip route show table all dev skw0"), { interval: 1_000, timeout: 120_000 })
          .not.toMatch(/mtu 1[23][0-8]/);
      expect(await lost()).toBe(0);
      await order(topology, h1, h2);
    });
  });

  describe("between hosts with a private network and two public addresses", () => {
    const place = { kind: "public", hasPrivateNetwork: true, hasIpv6: true } as const;
    useTopology(place, place);

    test("a session returns to each better address, and loses nothing while that works in one direction", async () => {
      const untilAt = async (first: string, second: string): Promise<void> => {
        await untilPaths(topology, h1, [`h2 at ${second}:4790, encrypted`]);
        await untilPaths(topology, h2, [`h1 at ${first}:4790, encrypted`]);
      };
      const drop = (match: string) => `udp dport 4790 ${match} counter drop;`;
      const filter = (host: Host, rule: string) =>
        shell(
          host,
          `nft 'table ip own; delete table ip own; table ip own { chain c { type filter hook input priority 0; ${rule} }; }'`,
        );
      for (const host of topology.all) await filter(host, drop(""));
      await formSwarm(topology, h1.address, { heartbeat: "10s" });
      await deployShop(topology, { web: h2, db: h1 });
      await untilAt("[2001:db8:1::1]", "[2001:db8:2::1]");
      await order(topology, h1);
      const lost = await pingFrom(h2);

      // Only h2's packets arrive over the private network.
      await filter(h1, "");
      await filter(h2, drop('iifname "eth1"'));
      await untilAt(h1.address, h2.address);
      await within("both have tested the private network", async () => {
        expect(Number(/packets (\d+)/.exec(await shell(h2, "nft list table ip own"))?.[1])).toBeGreaterThan(1);
      });
      await filter(h2, "");
      await untilAt(topology.internet.privateAddress(h1), topology.internet.privateAddress(h2));
      expect(await lost()).toBe(0);
      await within("the scout is gone", async () =>
        expect((await shell(h1, "wg show skw0 peers")).trim()).toHaveLength(44),
      );
      expect(h1.daemon.log(1_000)).not.toContain("repairing overlay networks");
    });
  });

  describe("within one cloud", () => {
    useTopology({ kind: "cloud" }, { kind: "cloud" });

    test("a private pair switches to `always` and back, and is blocked while its port is closed", async () => {
      const untilPath = async (path: string): Promise<void> => {
        await untilPaths(topology, h1, [`h2 at ${h2.address}:${path}`]);
        await untilPaths(topology, h2, [`h1 at ${h1.address}:${path}`]);
        await order(topology, h1);
      };
      await formSwarm(topology, "203.0.113.1", { doors: { h2: `${h1.address}:2377` }, heartbeat: "10s" });
      await deployShop(topology, { web: h2, db: h1 });
      await untilPath("4789, plain");
      const visits = await startRequests(h1, "127.0.0.1:8080");
      await skep(h1, "swarm update --traffic-encryption always");
      await untilPath("4790, encrypted");
      expect(await visits.end()).toEqual([]);
      await shell(h2, "nft 'table ip own { chain c { type filter hook input priority 0; udp dport 4790 drop; }; }'");
      await untilPaths(topology, h2, [/h1 .*encrypted.*lost!/]);
      await skep(h1, "swarm update --traffic-encryption auto");
      await untilPath("4789, plain");
    });
  });

  describe("between a manager in a cloud and a worker at home", () => {
    useTopology({ kind: "cloud" }, { kind: "home" });
    beforeAll(async () => {
      await formSwarm(topology, "203.0.113.1", { heartbeat: "4s" });
      await deployShop(topology, { web: h1, db: h2 });
      await order(topology, h1);
    });

    test("a host in the cloud that has the worker's private address cannot send frames", async () => {
      const count = (name: string, priority: number) =>
        `chain ${name} { type filter hook input priority ${priority}; iifname eth0 udp dport 4789 counter; };`;
      await shell(h1, `nft 'table ip seen { ${count("arrived", -100)} ${count("accepted", 100)} }'`);
      const neighbour = topology.internet.routerOf(h1);
      const route = `${h1.address} dev lan src ${h2.address}`;
      await ip(neighbour, [`addr add ${h2.address}/32 dev lan`, `route add ${route}`]);
      await neighbour.run(["bash", "-c", `for n in 1 2 3; do echo frame > /dev/udp/${h1.address}/4789; done`]);
      await expect
        .poll(async () => (await shell(h1, "nft list table ip seen")).match(/packets \d+/g))
        .toEqual(["packets 3", "packets 0"]);
      await ip(neighbour, [`route del ${route}`, `addr del ${h2.address}/32 dev lan`]);
    });

    test.runIf(process.arch === "x64")("a worker whose clock went back gets a new session", async () => {
      // As if the router had a new address each time: only the worker can start a handshake.
      await nft(
        topology.internet.routerOf(h2),
        "insert rule ip home inward iifname eth0 udp sport 4790 udp length 156 drop",
      );
      await h2.killDaemon("SIGTERM");
      await shell(h2, "ip link delete skw0");
      await within("wireguard-go has ended", () => shell(h2, "test ! -e /run/wireguard/skw0.sock"));
      await h2.start([wireguardAhead(h2), "--foreground", "skw0"], join(h2.directory, "wireguard.log"));
      await within("the device exists", () => shell(h2, "wg show skw0"));
      await h2.startDaemon();
      await order(topology, h1);
      const received = async () => Number((await shell(h1, "wg show skw0 transfer")).split("\t")[1]);
      const before = await received();
      await shell(h2, "ip link delete skw0");
      await within("the manager resets the session", async () => expect(await received()).toBeLessThan(before));
      await order(topology, h1);
    });

    test("the printed join tells the worker the manager's new address, and restarts nothing", async () => {
      const refused = await h2.skep((await printedJoin()).split(" "), { mayFail: true });
      expect(refused.stderr).toContain("daemon: This node is already part of a swarm.");
      const before = await containerProcesses(topology);
      await h1.killDaemon("SIGTERM");
      await moveCloudHost("203.0.113.77");
      await h1.startDaemon({ extra: ["--advertise-addr", "203.0.113.77"] });
      await within("the worker is down", async () => expect(await skep(h1, "node ls")).toMatch(/h2 +Down/));
      const status = await h2.skep(["system", "status"], { mayFail: true });
      expect(status.stdout + status.stderr).toContain("skep swarm join");

      expect(await skep(h2, await printedJoin())).toContain("This node joined a swarm as a worker.");
      await untilPaths(topology, h2, ["h1 at 203.0.113.77:4790, encrypted"]);
      const web = await taskOn(h1, "shop_web");
      await within("the database responds", () => docker(h1, `exec ${web} timeout 5 wget -qO- http://db/`));
      expect(await containerProcesses(topology)).toEqual(before);
      await untilProblems(topology, []);
    });
  });
});

/** Gives h1 another public address, as a cloud does when a host is stopped and started. */
async function moveCloudHost(address: string): Promise<void> {
  const router = topology.internet.routerOf(h1);
  const old = topology.internet.publicAddress(h1);
  const { stdout: rules } = await router.run(["nft", "list", "table", "ip", "cloud"]);
  await nft(router, `delete table ip cloud\n${rules.replaceAll(old, address)}`);
  const { stdout: route } = await topology.internet.visit(["ip", "route", "show", old]);
  const input = `route replace blackhole ${old}\nroute add ${route.replace(old, address)}`;
  await topology.internet.visit(["ip", "-batch", "-"], { input });
  await router.run(["conntrack", "-F"]);
}

/** Returns a copy of wireguard-go whose handshakes are dated a day ahead. Go ignores libfaketime, so this edits its epoch. */
function wireguardAhead(host: Host): string {
  const bytesOf = (value: bigint): string => Buffer.from(BigUint64Array.of(value).buffer).toString("latin1");
  const epoch = 0x4000_0000_0000_000an;
  const parts = readFileSync(programPath("wireguard-go"), "latin1").split(bytesOf(epoch));
  expect(parts.length).toBeGreaterThan(1);
  const path = join(host.directory, "wireguard-ahead");
  writeFileSync(path, parts.join(bytesOf(epoch + 86_400n)), { encoding: "latin1", mode: 0o755 });
  return path;
}
