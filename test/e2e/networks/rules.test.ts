// The rules of the balancer and of the fast path in a real kernel. Each test has an empty network namespace.

import { expect, test } from "vitest";
import { balancerOf } from "../../../src/worker/network/balancer/listings.ts";
import { balanceText } from "../../../src/worker/network/balancer/rules.ts";
import type { BalancerRules } from "../../../src/worker/network/balancer/tables.ts";
import { fastPathChange, listPorts, listTables } from "../../../src/worker/network/fast-path/tables.ts";
import { firewallText } from "../../../src/worker/network/firewall.ts";
import { parseList } from "../../../src/worker/network/iproute.ts";
import { parseListed } from "../../../src/worker/network/nft.ts";
import { setSysctls } from "../../../src/worker/network/sysctls.ts";
import { SeededRandom } from "../../simulator/random.ts";
import { freshSeed } from "../../support/seeds.ts";
import { run } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";

const addresses = ["4097/10.0.1.2", "4097/10.0.1.63", "4097/10.0.1.64", "4098/10.0.1.2"].map((each) => `ip/${each}`);
const ports = ["tcp/1", "tcp/2", "udp/1", "sctp/65535"];

onRealHosts("the balancer's rules", () => {
  test("change from any set of frontends to any other set, and leave no map behind (seeded)", async () => {
    const random = new SeededRandom(freshSeed(64));
    const drawn = (frontend: string) =>
      ["10.0.1.11", "10.0.1.12", "10.0.1.13", "10.0.1.14"]
        .filter(() => random.int(2) === 0)
        .map((ip) => (ports.includes(frontend) ? `${ip}:80` : ip));
    const steps = [rulesOf([])];
    for (let step = 0; step < 40; step += 1) {
      const kept = (frontend: string) => steps[step]?.frontends.get(frontend) ?? [];
      steps.push(
        rulesOf([...addresses, ...ports].map((frontend) => [frontend, (random.int(2) ? drawn : kept)(frontend)])),
      );
    }
    steps.push(rulesOf([]));
    const listings = await listedAfterEach(steps.map((to, at) => balanceText(steps[at - 1], to)));
    expect(listings.map(read)).toEqual(steps);
    expect(listings.at(-1)).toBe(listings[0]);
  });

  test.each([
    "delete element ip balancer backends/tcp/0 { 0x1000001 }",
    "add element ip balancer backends/tcp/0 { 0x1000002 : 10.0.1.99 . 80 }",
    "flush chain ip balancer tcp/1",
    "insert rule ip balancer tcp/1 drop",
    "insert rule ip balancer tcp/2 drop",
  ])("count as altered after: %s", async (alteration) => {
    const rules = rulesOf([
      ["tcp/1", ["10.0.1.11:80", "10.0.1.12:80", "10.0.1.13:80"]],
      ["tcp/2", ["10.0.1.14:80"]],
    ]);
    expect((await listedAfterEach([balanceText(undefined, rules), alteration])).map(read)).toEqual([rules, undefined]);
  });

  test.each([
    ["is still routed", "true"],
    ["has become a proxy address", "ip route add local 10.0.1.11 dev n1"],
  ])("route a reused client port to the new task after a reset by one whose address %s", async (_, afterExit) => {
    const before = rulesOf([["tcp/80", ["10.0.1.11:80"]]]);
    const after = rulesOf([["tcp/80", ["10.0.1.12:80"]]]);
    const inBalancer = (command: string, input = "") =>
      `execSync("ip netns exec lb ${command}", ${JSON.stringify({ input })})`;
    // The client and both tasks share the outer namespace.
    const shell = `
      mount -t tmpfs tmpfs /run
      ip netns add lb
      ip link add client up type veth peer name host0 netns lb
      ip link add tasks up type veth peer name n1 netns lb
      ip addr add 169.254.202.1/30 dev client
      for task in 11 12; do ip addr add 10.0.1.$task/24 dev tasks; done
      ip -n lb addr add 169.254.202.2/30 dev host0
      ip -n lb addr add 10.0.1.1/24 dev n1
      for device in lo host0 n1; do ip -n lb link set $device up; done
      exec timeout 20 "$@"`;
    const script = `
      import { execSync } from "node:child_process";
      import { once } from "node:events";
      import net from "node:net";
      ${inBalancer("nft -f -", balanceText(undefined, before))};
      ${inBalancer("sh -e", setSysctls("balancer").input)};
      const oldTask = net.createServer().listen(80, "10.0.1.11");
      await once(net.createServer((socket) => socket.end("new task")).listen(80, "10.0.1.12"), "listening");
      const connect = () => net.connect({ host: "169.254.202.2", port: 80, localPort: 2000 });
      const reset = once(connect(), "error");
      const [accepted] = await once(oldTask, "connection");
      ${inBalancer("nft -f -", balanceText(before, after))};
      oldTask.close();
      accepted.resetAndDestroy();
      await reset;
      ${inBalancer(afterExit)};
      console.log(String(await once(connect(), "data").catch(({ code }) => code)));
      process.exit();`;
    const node = [process.execPath, "--input-type=module"];
    const { stdout } = await run(["unshare", "--net", "--mount", "sh", "-ec", shell, "sh", ...node], { input: script });
    expect(stdout).toBe("new task\n");
  });
});

onRealHosts("the guard of the internal ports", () => {
  test("lets the proxy send, root only connect, and no other user do either", async () => {
    const rules = {
      udpPort: 4789,
      peers: new Set<string>(),
      ports: new Set<string>(),
    };
    // The proxy comes last, so the others have had their turn when the server has heard it.
    const script = `
      const net = require("node:net"), seen = [];
      const note = (text) => { if (seen.push(text) >= 3) { console.log(seen.sort().join()); process.exit(); } };
      for (const port of [61000, 61001]) net.createServer((s) => s.on("data", (user) => note(user + " sent"))).listen(port);
      (async () => {
        for (const [user, port] of [[0, 61000], [1000, 61001], [65534, 61000], [65534, 61001], [65529, 61000]]) {
          process.seteuid(user);
          net.connect(port, "169.254.202.2", () => note(user + " at " + port)).write(String(user));
          await new Promise(setImmediate);
          process.seteuid(0);
        }
      })();`;
    const shell = 'ip link set lo up; ip addr add 169.254.202.2 dev lo; nft -f -; exec timeout 20 "$@"';
    const command = ["unshare", "--net", "sh", "-ec", shell, "sh", process.execPath, "-e", script];
    const { stdout } = await run(command, { input: firewallText(rules) });
    expect(stdout).toBe("0 at 61000,65529 at 61000,65529 sent\n");
  });
});

onRealHosts("the fast path's rules", () => {
  const sets = { own: new Set(["02:42:0a:00:01:02"]), balancers: new Set(["10.0.1.2"]), relayed: new Set<string>() };
  const wanted = new Map([
    [1, { ingressSubnet: "10.0.1.0/24", sets }],
    [2, { ingressSubnet: undefined, sets }],
  ]);
  const port = (name: string, vni: number) => `ip link add ${name} master skn${vni} type veth`;
  const devices = [
    "ip link add skn1 type bridge",
    "ip link add skn2 type bridge",
    port("skl1", 1),
    port("veth0000001", 2),
  ];

  test.each([
    ["ip link del veth0000001", 1],
    [`ip link del veth0000001; ${port("veth0000001", 1)}`, 2],
    [`${port("veth0000002", 2)}; ${port("foreign", 2)}`, 3],
    ["nft flush chain netdev skep-fast-1 c_peer", 2],
    ["nft add element netdev skep-fast-1 balancers { 10.0.1.9 }", 2],
    ["nft add table netdev skep-fast-3", 2],
  ])("are complete again one change after: %s", async (damage, ports) => {
    // Each step repeats the earlier steps in a new namespace, whose devices get the same indexes.
    const steps = [...devices];
    const change = async () => {
      const input = [...steps, ...[listTables, listPorts].map(({ command }) => command.join(" "))].join("\n");
      const [tables = "", links = ""] = (await run(["unshare", "--net", "sh", "-e"], { input })).stdout.split("\n");
      const result = fastPathChange(parseListed(tables), parseList(links), wanted);
      steps.push(`nft -f - <<'END'\n${result.text}\nEND`);
      return result;
    };
    await change();
    steps.push(damage);
    const repair = await change();
    // Older kernels remove a chain with its device.
    if (ports > 1) expect(repair.text).not.toBe("");
    expect(await change()).toEqual({ text: "", ports });
  });
});

function rulesOf(frontends: readonly (readonly [string, readonly string[]])[]): BalancerRules {
  return { frontends: new Map(frontends.filter(([, backends]) => backends.length > 0)), lost: new Set() };
}

async function listedAfterEach(transactions: readonly string[]): Promise<readonly string[]> {
  const input = transactions.map((text) => `nft -f - <<'END'\n${text}\nEND\nnft -j list ruleset\n`).join("");
  return (await run(["unshare", "--net", "sh", "-e"], { input })).stdout.trim().split("\n");
}

function read(listing: string): BalancerRules | undefined {
  return balancerOf({
    links: [],
    forwarding: new Map(),
    devices: [],
    routes: [],
    routing: [],
    ruleset: parseListed(listing),
  }).rules;
}
