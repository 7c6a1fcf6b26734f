// Nodes on the internet, whose firewalls open only the ports in docs/guides/providers.md. So 4789/udp is closed.

import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { needs } from "../../support/programs.js";
import { documentedPorts, sh, startFirewalld, startUfw } from "../support/firewalls.js";
import { web } from "../support/index.js";
import { onRealHosts } from "../support/on-real-hosts.js";
import { docker, page, soon, taskOn } from "../support/plain-containers.js";
import { startTopology, type Topology } from "../support/topologies/index.js";
import { formSwarm, showLogs, untilPaths } from "../support/topologies/shop.js";

const programs = ["ufw", "firewalld", "dbus-daemon", "wireguard-go", "wg"];

onRealHosts(...needs(programs, "the tunnel between a manager with ufw and a worker with firewalld"), () => {
  let topology: Topology;
  const manager = () => topology.host(1);
  const worker = () => topology.host(2);

  async function untilTrafficPasses(): Promise<void> {
    for (const from of topology.all) {
      const task = await taskOn(from, "web");
      const peer = from === manager() ? "on-h2" : "on-h1";
      await soon(async () => expect(await page(from, task, peer)).toBe(`web 1 on ${peer}`));
    }
    await untilPaths(topology, worker(), ["h1 at 203.0.113.1:4790, encrypted"]);
  }

  beforeAll(async () => {
    topology = await startTopology([{ kind: "public" }, { kind: "public" }], { images: [web("1")] });
    // At boot, the firewall starts before the engine.
    await Promise.all(topology.all.map((host) => host.engine.stop()));
    await Promise.all([
      startUfw(manager(), documentedPorts("manager", "internet")),
      startFirewalld(worker(), documentedPorts("worker", "internet")),
    ]);
    await Promise.all(topology.all.map((host) => host.startEngine()));
    await formSwarm(topology, manager().address, { heartbeat: "4s" });
    await docker(manager(), "network create -d overlay app");
    const flags = "--mode global --network app --hostname on-{{.Node.Hostname}}";
    await docker(manager(), `service create -d --no-resolve-image --name web ${flags} web:1`);
  });
  afterEach(({ task }) => void (task.result?.state === "fail" && showLogs(topology)));
  afterAll(() => topology?.end());

  test("carries overlay traffic in both directions", untilTrafficPasses);

  test("carries it after a reload of the firewalls", async () => {
    await Promise.all([sh(manager(), "ufw reload"), sh(worker(), "firewall-cmd --reload")]);
    await untilTrafficPasses();
  });

  test("passes a user's nftables input chain that has the guide's rule", async () => {
    const rule = 'iifname "skw0" accept';
    const own = "iifname lo accept; ct state established,related accept; udp dport 4790 accept";
    const chain = `chain input { type filter hook input priority 0; policy drop; ${own}; ${rule}; }`;
    await sh(worker(), `nft 'table inet own { ${chain}; }'`);
    await untilTrafficPasses();
  });
});
