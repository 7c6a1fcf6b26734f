// Nodes whose hosts have a firewall of their own: h1 has ufw, h2 firewalld and h3 iptables-legacy. h4 is outside.

import { setTimeout as delay } from "node:timers/promises";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { sweepMs } from "../../../src/worker/network/kernel-tables.ts";
import { needs } from "../../support/programs.ts";
import { documentedPorts, sh, startFirewalld, startUfw, useIptablesLegacy } from "../support/firewalls.ts";
import { type Host, type Hosts, startHosts, web } from "../support/index.ts";
import { firewallWarnings, published, startWebSwarm, untilAllWorks } from "../support/neighbours.ts";
import { metrics, startDaemon } from "../support/network-health.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { docker, soon, taskOn } from "../support/plain-containers.ts";

onRealHosts("hosts with a firewall", () => {
  describe(...needs(["ufw", "firewalld", "dbus-daemon", "curl"], "in which only the ports of a swarm are open"), () => {
    let hosts: Hosts;
    let [ufw, firewalld, legacy, outside] = [] as unknown as [Host, Host, Host, Host];
    let restartFirewalld: () => Promise<void>;
    const nodes = () => [ufw, firewalld, legacy];
    const works = (node: Host) => untilAllWorks(node, node === ufw ? firewalld : ufw, outside);

    beforeAll(async () => {
      hosts = await startHosts(4, { images: [web("1")] });
      [ufw, firewalld, legacy, outside] = [hosts.host(1), hosts.host(2), hosts.host(3), hosts.host(4)];
      // At a boot, the firewall starts before the engine.
      await Promise.all(hosts.all.map((host) => host.engine.stop()));
      for (const host of nodes()) await sh(host, "nft flush ruleset");
      await useIptablesLegacy(legacy);
      [restartFirewalld] = await Promise.all([
        startFirewalld(firewalld, [...documentedPorts("worker", "private"), "8080/tcp"]),
        startUfw(ufw, [...documentedPorts("manager", "private"), "8080/tcp"]),
        loadLegacyRules(legacy),
      ]);
      await Promise.all(nodes().map((host) => host.startEngine()));
      await startWebSwarm(nodes(), outside);
    }, 300_000);
    afterEach(({ task }) => {
      if (task.result?.state === "fail") for (const host of nodes()) console.error(host.name, host.daemon.log(12));
    });
    afterAll(() => hosts?.end());

    test.each([0, 1])(
      "all traffic passes with br_netfilter=%i",
      async (value) => {
        for (const node of nodes()) await sh(node, `sysctl -w net.bridge.bridge-nf-call-iptables=${value}`);
        await Promise.all(nodes().map(works));
      },
      180_000,
    );

    test("all traffic passes after a reload", async () => {
      await Promise.all([sh(ufw, "ufw reload"), sh(firewalld, "firewall-cmd --reload"), loadLegacyRules(legacy)]);
      await Promise.all(nodes().map(works));
    });

    test("all traffic passes after a restart of the firewall", async () => {
      await Promise.all([sh(ufw, "ufw disable; ufw --force enable"), restartFirewalld()]);
      await Promise.all([ufw, firewalld].map(works));
      for (const node of nodes()) await soon(async () => expect(await firewallWarnings(ufw, node)).toEqual([]));
    });

    test("a rule of ufw still blocks a client", async () => {
      await sh(ufw, `ufw route deny from ${outside.address}`);
      expect(await published(outside, ufw)).toBe("");
      expect(await published(legacy, ufw)).toContain("web 1");
      await sh(ufw, `ufw route delete deny from ${outside.address}`);
    });

    test("a node warns about an nft forward chain that drops, until it has the documented rules", async () => {
      const load = (host: Host, chain: string) => sh(host, `nft 'table inet filter { chain ${chain} }'`);
      await load(legacy, "forward { type filter hook forward priority 0; policy drop; };");
      const remedy = "accept packets from and to skep0 in the nft chain inet filter forward";
      await soon(async () => {
        expect(await published(outside, legacy)).toBe("");
        expect(await firewallWarnings(ufw, legacy)).toContain(
          `the host's firewall drops all connections to published ports: ${remedy}`,
        );
      });
      await load(
        legacy,
        'forward { iifname "skep0" accept; oifname "skep0" accept; iifname "skn*" oifname "skn*" accept; };',
      );
      await works(legacy);
      await soon(async () => expect(await firewallWarnings(ufw, legacy)).toEqual([]));
    });

    test("a node warns about legacy rules beside iptables-nft", async () => {
      await sh(ufw, "iptables-legacy -P FORWARD DROP");
      await soon(async () => {
        await published(outside, ufw);
        expect((await firewallWarnings(ufw, ufw)).join()).toContain("skep0 in the iptables-legacy chain FORWARD");
      });
    });
  });
});

onRealHosts("a host that loads a saved nft ruleset, which iptables cannot list", () => {
  let hosts: Hosts;
  let [h1, h2, outside] = [] as unknown as [Host, Host, Host];

  beforeAll(async () => {
    hosts = await startHosts(3, { images: [web("1")] });
    [h1, h2, outside] = [hosts.host(1), hosts.host(2), hosts.host(3)];
    await startWebSwarm([h1, h2], outside);
    await docker(h1, "network create -d overlay --ipv6 six");
    await docker(h1, "service create -d --no-resolve-image --name six --mode global --network six web:1");
    await taskOn(h2, "six");
  });
  afterEach(async ({ task }) => {
    if (task.result?.state === "fail") console.error(h2.daemon.log(12), await sh(h2, "nft list table ip filter"));
  });
  afterAll(() => hosts?.end());

  test("gets Skep's rules back, before its own last rule, and then rests", async () => {
    await h2.killDaemon("SIGTERM");
    const own = (family: string) => `add rule ${family} filter FORWARD ct state established accept
      add rule ${family} filter FORWARD drop`;
    await sh(
      h2,
      `for program in iptables ip6tables; do $program -D FORWARD -j SKEP-FORWARD; done; iptables -F SKEP-INPUT
      saved=$(nft list ruleset); nft -f - <<END
      flush ruleset
      $saved
      add rule ip filter INPUT ct state established accept
      ${own("ip")}
      ${own("ip6")}
END`,
    );
    for (const program of ["iptables", "ip6tables"])
      await expect(sh(h2, `${program} -S`)).rejects.toThrow("incompatible");
    await startDaemon(h2);
    await untilAllWorks(h2, h1, outside);
    expect(await sh(h2, "iptables -S SKEP-INPUT")).toContain("--dport 4789");
    for (const family of ["ip", "ip6"]) {
      const forward = () => sh(h2, `nft list chain ${family} filter FORWARD`);
      await soon(async () =>
        expect((await forward()).match(/SKEP-FORWARD|\tdrop/g)).toEqual(["SKEP-FORWARD", "\tdrop"]),
      );
    }
    const repairs = async () => /^skep_worker_network_repairs_total (\d+)$/m.exec(await metrics(h2))?.[1];
    const before = Number((await repairs()) ?? 0);
    await sh(h2, "nft flush chain ip filter SKEP-FORWARD");
    await soon(async () => expect(await repairs()).toBe(String(before + 1)));
    await untilAllWorks(h2, h1, outside);
    await delay(sweepMs + 2_000);
    expect(await repairs()).toBe(String(before + 1));
    expect((await sh(h2, "nft list table ip filter")).match(/jump SKEP-\w+/g)).toHaveLength(3);
  });

  test("warns about a chain of its own that drops everything", async () => {
    await sh(
      h2,
      "nft 'add chain ip filter mine; add rule ip filter mine drop; insert rule ip filter FORWARD jump mine'",
    );
    await soon(async () => {
      await published(outside, h2);
      expect((await firewallWarnings(h1, h2)).join()).toContain("skep0 in the iptables chain mine");
    });
  });
});

/** Replaces the whole filter table, as netfilter-persistent does. The rules are those of many distributions. */
function loadLegacyRules(host: Host): Promise<string> {
  return sh(
    host,
    `iptables-restore <<END
*filter
:INPUT DROP [0:0]
:FORWARD DROP [0:0]
-A INPUT -i lo -j ACCEPT
-A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
-A INPUT -p udp --dport 4789 -j ACCEPT
-A FORWARD -j REJECT --reject-with icmp-host-prohibited
COMMIT
END`,
  );
}
