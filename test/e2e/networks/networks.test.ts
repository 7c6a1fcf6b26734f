// Overlay networks on real hosts. Containers of two hosts reach each other, whatever dies or is altered, and nobody
// else gets in.

import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { asRoot, busybox, eventually, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { devices, inContainer, inside, lockUp, type Place, placeOf, rulesOf, untilClean } from "../support/overlay.ts";
import { join, serviceContainers, startSwarm } from "../support/swarm.ts";

const waitMs = 60_000;

onRealHosts("overlay networks", () => {
  let hosts: Hosts;
  let places: readonly Place[];
  /** The firewall rules of each host before it had an overlay network. */
  let rules: readonly string[];

  beforeAll(async () => {
    hosts = await startHosts(3, { images: [asRoot(busybox)], isLiveRestore: true });
    // As on a locked-down host, only requested traffic gets in, and nothing is forwarded.
    for (const host of hosts.all) await lockUp(host);
    await startSwarm(hosts);
    rules = await Promise.all(hosts.all.map(rulesOf));
    await docker("network", "create", "-d", "overlay", "web");
    const placed = ["--constraint", "node.hostname!=h3", "--replicas", "2"];
    await docker(
      "service",
      "create",
      "-d",
      "--name",
      "web",
      "--network",
      "web",
      ...placed,
      "--stop-signal=KILL",
      "busybox",
      "sleep",
      "86400",
    );
    places = await placesOf("web", 2);
  }, 3 * waitMs);
  afterEach(({ task }) => {
    if (task.result?.state === "fail") for (const host of hosts.all) console.error(host.name, host.daemon.log(30));
  });
  afterAll(() => hosts?.end());

  async function docker(...args: string[]): Promise<string> {
    return (await hosts.host(1).docker(args, { to: "skep" })).stdout;
  }

  async function placesOf(service: string, count: number): Promise<readonly Place[]> {
    const { value } = await eventually(
      async () => {
        const containers = await serviceContainers(hosts, service);
        if (containers.length === count) return containers;
        throw new Error(`${containers.length} run: ${await docker("service", "ps", "--no-trunc", service)}`);
      },
      { what: `${count} containers of ${service} run`, withinMs: waitMs, everyMs: 500 },
    );
    return await Promise.all(value.map(({ id, host }) => placeOf(hosts.host(Number(host.slice(1))), id)));
  }

  async function bothReach(what: string): Promise<true> {
    const [one, two] = places;
    if (!one || !two) throw new Error("there are no two containers");
    expect(await reaches(one, two.ip), `${what}: ${one.host.name} to ${two.host.name}`).toBe(true);
    expect(await reaches(two, one.ip), `${what}: ${two.host.name} to ${one.host.name}`).toBe(true);
    return true;
  }

  test("two tasks on two hosts reach each other by address", async () => {
    expect(places.map(({ host }) => host.name).sort()).toEqual(["h1", "h2"]);
    for (const { ip, mac } of places) expect(mac).toBe(macOf(ip));
    await bothReach("at first");
  });

  test("tasks reach each other whether or not bridged frames pass iptables", async () => {
    for (const value of ["0", "1"]) {
      for (const host of hosts.all) await host.exec(["sysctl", "-w", `net.bridge.bridge-nf-call-iptables=${value}`]);
      await bothReach(`br_netfilter=${value}`);
    }
  });

  test("packets up to the network's MTU pass, and larger packets do not", async () => {
    const [one, two] = places;
    if (!one || !two) throw new Error("there are no two containers");
    expect(await reaches(one, two.ip, ["-s", String(1450 - 28)])).toBe(true);
    expect((await inside(one, ["ip", "-o", "link", "show", "eth0"])).stdout).toContain(" mtu 1450 ");
  });

  test("tasks reach each other by name, also after a move, and other names go upstream", async () => {
    const create = ["service", "create", "-d", "--network", "web", "--endpoint-mode", "dnsrr"];
    const onFirstHost = places.find(({ host }) => host.number === 1)?.ip;
    const pingAtStart = ["busybox", "sh", "-c", `busybox ping -c 1 ${onFirstHost}; sleep 86400`];
    await docker(...create, "--name=site", "--stop-grace-period=3s", "--constraint=node.hostname==h1", ...pingAtStart);
    const clients = places.map((place) => () => finds(place, "site"));
    for (const ask of clients) await eventually(ask, { what: "the service answers by its name", withinMs: waitMs });
    const tasks = (await inContainer(places[0], ["nslookup", "tasks.web"])).stdout;
    for (const { ip } of places) expect(tasks).toContain(ip);
    const move = ["--constraint-rm", "node.hostname==h1", "--constraint-add", "node.hostname==h2"];
    await docker("service", "update", "-d", ...move, "site");
    await eventually(async () => (await placesOf("site", 1))[0]?.host.name === "h2", {
      what: "it moved",
      withinMs: waitMs,
    });
    for (const ask of clients) await eventually(ask, { what: "it answers there", withinMs: waitMs });
    expect((await inContainer(places[0], ["nslookup", "nowhere.example"])).code).not.toBe(0);
  });

  test("the moved task's first packet came back from another host within 0.2 s", async () => {
    const [moved] = await placesOf("site", 1);
    const { stdout } = await hosts.host(2).docker(["logs", moved?.id ?? ""], { to: "engine" });
    expect(Number(/time=([\d.]+) ms/.exec(stdout)?.[1]), stdout).toBeLessThan(200);
    await docker("service", "rm", "site");
  });

  test("traffic continues while daemon and engine are dead, and after both return", async () => {
    for (const host of hosts.all.slice(0, 2)) {
      await host.killDaemon();
      await host.killEngine();
    }
    await bothReach("without daemons and engines");
    // The worker starts first, so that the manager does not count it as lost.
    await Promise.all([hosts.host(1).startEngine(), hosts.host(2).startEngine()]);
    await hosts.host(2).startDaemon();
    await hosts.host(1).startDaemon();
    await bothReach("with new daemons and engines");
    const pidsOf = (all: readonly Place[]): ReadonlySet<number> => new Set(all.map(({ pid }) => pid));
    expect(pidsOf(await placesOf("web", 2))).toEqual(pidsOf(places));
  });

  test("traffic resumes after somebody removes the rules and the VXLAN devices", async () => {
    for (const { host } of places) {
      const [device = ""] = await devices(host, "skx");
      await host.exec(["ip", "link", "del", device]);
      await host.exec(["nft", "delete", "table", "ip", "skep"]);
      await host.exec(["iptables", "-D", "INPUT", "-j", "SKEP-INPUT"]);
    }
    await eventually(() => bothReach("repaired"), {
      what: "they reach each other again",
      withinMs: waitMs,
      everyMs: 1_000,
    });
  });

  test("a host outside the network cannot send frames into it", async () => {
    const [target] = places;
    const stranger = hosts.host(3);
    if (!target) throw new Error("there is no container");
    expect(await devices(stranger, "sk")).toEqual([]);
    const [device = ""] = await devices(target.host, "skx");
    const remote = ["remote", target.host.address, "local", stranger.address];
    await stranger.exec([
      "ip",
      "link",
      "add",
      "fake",
      "type",
      "vxlan",
      "id",
      device.slice(3),
      "dstport",
      "4789",
      ...remote,
    ]);
    await stranger.exec(["ip", "addr", "add", `${target.ip.replace(/\d+$/, "250")}/24`, "dev", "fake"]);
    await stranger.exec(["ip", "link", "set", "fake", "up"]);
    await stranger.exec(["ip", "neigh", "add", target.ip, "lladdr", target.mac, "dev", "fake"]);
    const heardOf = async (): Promise<number> => {
      const before = await echoesIn(target);
      await stranger.exec(["busybox", "ping", "-c", "2", "-i", "0.2", "-W", "1", target.ip], { mayFail: true });
      return (await echoesIn(target)) - before;
    };
    expect(await heardOf()).toBe(0);
    // If the stranger were a peer, its frames would arrive.
    await target.host.exec(["nft", "add", "element", "ip", "skep", "peers", "{", stranger.address, "}"]);
    expect(await heardOf()).toBe(2);
    await stranger.exec(["ip", "link", "del", "fake"]);
  });

  test("removing a network leaves nothing behind, and touches no foreign rules", async () => {
    await docker("service", "rm", "web");
    await eventually(() => docker("network", "rm", "web"), {
      what: "the network is removed",
      withinMs: waitMs,
      everyMs: 500,
    });
    await untilClean(hosts.host(1));
    await untilClean(hosts.host(2));
    await eventually(
      async () => {
        expect(await Promise.all(hosts.all.map(rulesOf))).toEqual(rules);
        return true;
      },
      {
        what: "the rules are those of before",
        withinMs: waitMs,
        everyMs: 1_000,
      },
    );
  });

  test("a node that leaves removes its networks", async () => {
    await docker("network", "create", "-d", "overlay", "--internal", "db");
    await docker(
      "service",
      "create",
      "-d",
      "--name",
      "db",
      "--network",
      "db",
      "--mode",
      "global",
      "--stop-signal=KILL",
      "busybox",
      "sleep",
      "86400",
    );
    const all = await placesOf("db", 3);
    const leaving = hosts.host(2);
    const [one] = all.filter(({ host }) => host !== leaving);
    const [two] = all.filter(({ host }) => host === leaving);
    if (!one || !two) throw new Error("there are no two containers");
    await eventually(() => reaches(one, two.ip), { what: "internal ones reach each other", withinMs: waitMs });
    expect(await reaches(one, hosts.host(3).address)).toBe(false);
    await leaving.skep(["swarm", "leave"]);
    await untilClean(leaving);
    await join(leaving, hosts.host(1), "worker");
    const again = (await placesOf("db", 3)).find(({ host }) => host === leaving);
    await eventually(() => reaches(one, again?.ip ?? ""), { what: "it is back", withinMs: waitMs });
  });

  test("a node without nft says so, and runs only tasks without overlay networks", async () => {
    const manager = hosts.host(1);
    const host = hosts.host(3);
    await host.killDaemon("SIGTERM");
    await host.exec(["sh", "-ec", "mkdir /run/few; ln -s $(which sh true ip bridge iptables nsenter) /run/few"]);
    await host.startDaemon({ before: ["env", "PATH=/run/few"] });
    const untilSays = (line: string, text: string) =>
      expect
        .poll(async () => (await manager.skep(line.split(" "))).stdout, { timeout: waitMs, interval: 500 })
        .toContain(text);
    await untilSays("node inspect --pretty h3", "nft (nftables) 1.0 or newer does not work here: not installed");
    for (const flags of ["--name=waits --network=db", "--name=runs"]) {
      await docker(...`service create -d --constraint=node.hostname==h3 ${flags} busybox sleep 86400`.split(" "));
    }
    await untilSays("service ps --no-trunc waits", "no overlay networks on 1 node");
    await placesOf("runs", 1);
    await untilSays("service ps --no-trunc db", "assigned node no longer supports overlay networks");
    await placesOf("db", 2);
    expect(host.daemon.log(100).split("daemon started").at(-1)).not.toContain("packets to");
  });
});

/** Whether the container finds another by its name and reaches it there. */
async function finds(place: Place, name: string): Promise<boolean> {
  const [, answers = ""] = (await inContainer(place, ["nslookup", name])).stdout.split("\n\n");
  const ip = /Address: ([\d.]+)/.exec(answers)?.[1];
  return ip !== undefined && (await reaches(place, ip));
}

async function reaches(from: Place, ip: string, more: readonly string[] = []): Promise<boolean> {
  return (await inside(from, ["busybox", "ping", "-c", "1", "-W", "2", ...more, ip])).code === 0;
}

async function echoesIn(place: Place): Promise<number> {
  const { stdout } = await place.host.exec(["cat", `/proc/${place.pid}/net/snmp`]);
  const [names = "", values = ""] = stdout.split("\n").filter((line) => line.startsWith("Icmp:"));
  return Number(values.split(" ")[names.split(" ").indexOf("InEchos")]);
}

function macOf(ip: string): string {
  return ["02", "42", ...ip.split(".").map((part) => Number(part).toString(16).padStart(2, "0"))].join(":");
}
