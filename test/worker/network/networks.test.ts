// The networks of a node with an embedded engine and a kernel in memory: changes by the leader and by other programs.

import { describe, expect, test, vi } from "vitest";
import { SwarmError, silentLog, silentMetrics, sleep } from "../../../src/base/index.ts";
import { EmbeddedEngine } from "../../../src/engine/index.ts";
import type { NetworkPart } from "../../../src/gen/skep/v1/dispatcher.ts";
import { MemoryState } from "../../../src/worker/index.ts";
import { Journal } from "../../../src/worker/journal.ts";
import { bridgeConfig, networkLabel, refuseHostGateways } from "../../../src/worker/network/bridges.ts";
import { Networks } from "../../../src/worker/network/networks.ts";
import { SeededRandom, VirtualClock } from "../../simulator/index.ts";
import { aHead, aRow, aWhole, FakeKernel, own } from "./support.ts";

const signal = new AbortController().signal;
const rows = [aRow("10.0.1.11", own), aRow("10.0.1.12", "10.30.0.2")];
const place = [{ networkId: "n1", ip: "10.0.1.11" }];

class Node {
  readonly clock = new VirtualClock();
  readonly engine: EmbeddedEngine;
  readonly kernel = new FakeKernel();
  readonly state = new MemoryState();
  /** The messages for the operator. */
  readonly said: string[] = [];
  networks: Networks;
  #life = new AbortController();
  warnings: readonly string[] = [];
  isEngineShared = false;
  #number = 0;

  constructor() {
    this.engine = new EmbeddedEngine({}, { clock: this.clock, random: new SeededRandom(1) });
    this.networks = this.#begin();
  }

  #begin(): Networks {
    return new Networks({
      engine: this.engine,
      kernel: this.kernel,
      names: undefined,
      isEngineShared: () => this.isEngineShared,
      journal: new Journal({
        state: this.state,
        clock: this.clock,
        log: silentLog,
        onBug: (error) => {
          throw error;
        },
      }),
      dataPath: () => ({ address: own, towards: "" }),
      clock: this.clock,
      random: new SeededRandom(2),
      log: { ...silentLog, info: (message) => this.said.push(message) },
      metrics: silentMetrics,
      warnings: {
        set: (kind, texts) => {
          if (kind === "kernel") this.warnings = texts;
        },
      },
    });
  }

  static async start(): Promise<Node> {
    const node = new Node();
    await node.run();
    return node;
  }

  async run(): Promise<void> {
    this.networks.recall((await this.state.load()).networks);
    this.#life = new AbortController();
    this.networks.run(this.#life.signal).catch(() => undefined);
    await this.clock.advance(100);
  }

  /** Ends the daemon and starts it again. */
  async restart(): Promise<void> {
    this.#life.abort(new Error("the daemon ends"));
    await this.networks.flushed();
    this.networks = this.#begin();
    await this.run();
  }

  async tell(...parts: NetworkPart[]): Promise<boolean> {
    this.#number += 1;
    let isDone = false;
    this.networks.apply({ number: this.#number, parts, wantsAnswer: true }, () => {
      isDone = true;
    });
    await this.clock.advance(1_000);
    return isDone;
  }

  get remote(): Record<string, string> {
    return Object.fromEntries(this.kernel.networks.get(4097)?.remote ?? []);
  }

  get bridges(): readonly string[] {
    return this.engine.localNetworks.map(({ name }) => name);
  }
}

describe("a node without networks", () => {
  test("reads the kernel once, when the leader has sent all networks", async () => {
    const node = await Node.start();
    expect(node.kernel.reads).toBe(0);
    node.networks.confirm();
    await node.clock.advance(2_000);
    expect(node.kernel.reads).toBe(1);
  });

  test("reads the kernel without a leader too", async () => {
    const node = await Node.start();
    await node.clock.advance(1_000);
    expect(node.kernel.reads).toBe(1);
  });
});

describe("a network that the leader assigns", () => {
  test("gets a bridge, a port and its endpoints, and a task its place", async () => {
    const node = await Node.start();
    expect(node.networks.ability).toMatchObject({ missing: "", dataPathAddr: own });
    expect(await node.tell(aWhole("n1", aHead(), rows))).toBe(true);
    expect(node.engine.localNetworks[0]?.config).toEqual({
      Name: "web",
      Driver: "bridge",
      EnableIPv6: false,
      Internal: false,
      Labels: { [networkLabel]: "n1", "skep.gateway": "balancer" },
      Options: {
        "com.docker.network.bridge.inhibit_ipv4": "true",
        "com.docker.network.bridge.enable_ip_masquerade": "false",
        "com.docker.network.bridge.gateway_mode_ipv4": "nat-unprotected",
        "com.docker.network.bridge.name": "skn4097",
        "com.docker.network.driver.mtu": "1450",
        "com.docker.network.bridge.gateway_mode_ipv6": "nat",
        "com.docker.network.bridge.enable_icc": "true",
        "com.docker.network.bridge.host_binding_ipv4": "0.0.0.0",
        "com.docker.network.container_iface_prefix": "eth",
        "com.docker.network.enable_ipv4": "true",
        "com.docker.network.enable_ipv6": "false",
      },
      IPAM: { Config: [{ Subnet: "10.0.1.0/24", Gateway: "10.0.1.1", IPRange: "10.0.1.1/32" }] },
    });
    expect(node.remote).toEqual({ "10.0.1.12": "10.30.0.2" });
    expect(node.kernel.firewall).toEqual({
      udpPort: 4789,
      peers: new Set(["10.30.0.2"]),
      ports: new Set(),
      isIntact: true,
    });
    expect((await node.networks.joining(place, signal)).places).toEqual([
      { bridge: node.engine.localNetworks[0]?.id, ip: "10.0.1.11" },
    ]);
  });

  test("changes row by row, and goes", async () => {
    const node = await Node.start();
    node.networks.confirm();
    const whole = aWhole("n1", aHead(), rows);
    await node.tell(whole);
    const { digest } = aWhole("n1", aHead(), [aRow("10.0.1.11", own), aRow("10.0.1.13", "10.30.0.3")]);
    const part = { ...whole, head: undefined, whole: false };
    await node.tell({ ...part, rows: [aRow("10.0.1.13", "10.30.0.3")], removed: ["10.0.1.12"], digest });
    expect(node.remote).toEqual({ "10.0.1.13": "10.30.0.3" });
    expect(node.networks.known).toEqual([{ id: "n1", digest }]);
    await node.tell({ ...part, rows: [], gone: true, digest: 0 });
    expect([node.kernel.networks.size, node.kernel.firewall, node.bridges]).toEqual([0, undefined, []]);
    expect((await node.state.load()).networks).toEqual([]);
  });

  test("with rows that are not the manager's ends the session, and is asked for whole", async () => {
    const node = await Node.start();
    const wrong = { ...aWhole("n1", aHead(), rows), digest: 7 };
    expect(() => node.networks.apply({ number: 1, parts: [wrong], wantsAnswer: false }, () => {})).toThrow("n1");
    expect(node.networks.known).toEqual([{ id: "n1", digest: 0 }]);
    await node.tell(aWhole("n1", aHead(), rows));
    expect(node.networks.known[0]?.digest).toBe(aWhole("n1", aHead(), rows).digest);
  });

  test("has another name in the engine where this host has a network of that name", async () => {
    const node = await Node.start();
    const config = {
      Name: "web",
      Driver: "bridge",
      Internal: false,
      Labels: {},
      Options: {},
      IPAM: { Config: [] },
    } as const;
    await node.engine.createNetwork(config, signal);
    await node.tell(aWhole("n1", aHead(), rows));
    expect(node.bridges).toEqual(["web", "web.n1"]);
  });
});

describe("a daemon that restarts without a leader", () => {
  test("continues from its stored state, and leaves correct entries alone", async () => {
    const node = await Node.start();
    await node.tell(aWhole("n1", aHead(), rows));
    node.kernel.done.length = 0;
    await node.restart();
    expect(node.kernel.done).toEqual([]);
    expect(await node.networks.joining(place, signal)).toMatchObject({ places: [{}] });
  });

  test("rebuilds the tables after a reboot", async () => {
    const node = await Node.start();
    await node.tell(aWhole("n1", aHead(), rows));
    node.kernel.networks.clear();
    node.kernel.firewall = undefined;
    await node.restart();
    expect(node.remote).toEqual({ "10.0.1.12": "10.30.0.2" });
  });

  test("removes unknown entries only after a leader has sent the full set", async () => {
    const node = await Node.start();
    await node.tell(aWhole("n1", aHead(), rows));
    await node.state.write([
      { kind: "network", id: "n1", head: undefined, put: [], removed: ["10.0.1.11", "10.0.1.12"] },
    ]);
    await node.restart();
    expect([node.remote, node.bridges]).toEqual([{ "10.0.1.12": "10.30.0.2" }, ["web"]]);
    node.networks.confirm();
    await node.clock.advance(1_000);
    expect([node.kernel.networks.size, node.kernel.firewall, node.bridges]).toEqual([0, undefined, []]);
  });
});

describe("a change by another program", () => {
  test("in the kernel is repaired within half a minute", async () => {
    const node = await Node.start();
    await node.tell(aWhole("n1", aHead(), rows));
    node.kernel.networks.clear();
    node.kernel.firewall = undefined;
    await node.clock.advance(31_000);
    expect(node.remote).toEqual({ "10.0.1.12": "10.30.0.2" });
    expect(node.kernel.firewall).toMatchObject({ isIntact: true });
  });

  test("is logged, but Skep's own unfinished work is not", async () => {
    const altered = "repairing overlay networks that another program changed";
    const node = await Node.start();
    node.engine.freeze();
    await node.tell(aWhole("n1", aHead(), rows));
    node.engine.recover();
    node.networks.engineBack();
    await node.clock.advance(60_000);
    expect(node.remote).toEqual({ "10.0.1.12": "10.30.0.2" });
    // The leader no longer names the network. The node kept it until that was certain.
    await node.state.write([{ kind: "network", id: "n1", head: undefined, put: [], removed: [] }]);
    await node.restart();
    node.networks.confirm();
    await node.clock.advance(1_000);
    expect(node.kernel.networks.size).toBe(0);
    expect(node.said).not.toContain(altered);
    await node.tell(aWhole("n1", aHead(), rows));
    node.kernel.firewall = undefined;
    await node.clock.advance(60_000);
    expect(node.said).toContain(altered);
  });

  test("a bridge that is removed is made again at once, and its port plugged in", async () => {
    const node = await Node.start();
    await node.tell(aWhole("n1", aHead(), rows));
    const [bridge] = node.engine.localNetworks;
    const table = node.kernel.networks.get(4097);
    if (!bridge || !table) throw new Error("no bridge");
    await node.engine.removeNetwork(bridge.id, signal);
    node.kernel.networks.set(4097, { port: { ...table.port, isAttached: false }, remote: new Map() });
    await node.clock.advance(1_000);
    expect([node.bridges, node.remote]).toEqual([["web"], { "10.0.1.12": "10.30.0.2" }]);
    expect(node.kernel.networks.get(4097)?.port.isAttached).toBe(true);
  });
});

describe("a bridge with its gateway on the host", () => {
  const config = bridgeConfig({ id: "n1", head: aHead() });

  async function withBridge(Labels: Record<string, string>): Promise<Node> {
    const node = new Node();
    await Promise.all([node.engine.createNetwork({ ...config, Labels }, signal), node.clock.advance(1_000)]);
    return node;
  }

  test.each([
    ["it", { [networkLabel]: "n1" }, /bridges of Skep 0.2.*: web\. .*drain/],
    ["no other bridge of Skep", config.Labels, /^starts$/],
    ["no network of the user", {}, /^starts$/],
  ])("%s keeps the daemon from starting", async (_, labels, outcome) => {
    const node = await withBridge(labels);
    const checked = refuseHostGateways(node.engine, signal).then(() => "starts", String);
    await node.clock.advance(1_000);
    expect(await checked).toMatch(outcome);
  });

  test("stays as it is, with a warning, if the engine was silent at the start", async () => {
    await refuseHostGateways({ networks: () => Promise.reject(new Error("silent")) }, signal);
    const node = await withBridge({ [networkLabel]: "n1" });
    await node.run();
    await node.tell(aWhole("n1", aHead(), rows));
    node.networks.confirm();
    await node.clock.advance(60_000);
    expect(node.engine.localNetworks.map(({ labels }) => labels)).toEqual([{ [networkLabel]: "n1" }]);
    expect(node.kernel.gateways.tables.bridges.size).toBe(0);
    expect(node.warnings).toEqual([expect.stringContaining("bridges of Skep 0.2")]);
  });
});

describe("failures", () => {
  test("an engine that is silent: tables are kept up, a task waits", async () => {
    const node = await Node.start();
    await node.tell(aWhole("n1", aHead(), rows));
    await node.restart();
    node.engine.crash();
    node.networks.engineBack();
    expect(await node.tell(aWhole("n1", aHead(), [...rows, aRow("10.0.1.13", "10.30.0.3")]))).toBe(true);
    expect(Object.keys(node.remote)).toEqual(["10.0.1.12", "10.0.1.13"]);
    const waiting = node.networks.joining(place, signal);
    node.engine.recover();
    node.networks.engineBack();
    await node.clock.advance(20_000);
    expect(await waiting).toMatchObject({ places: [{}] });
  });

  test("a kernel that refuses one network holds up no other, and the task hears why", async () => {
    const node = await Node.start();
    node.kernel.refuses = 4097;
    const other = aHead({ name: "db", vni: 4098, subnet: "10.0.2.0/24", gateway: "10.0.2.1" });
    expect(await node.tell(aWhole("n1", aHead(), rows), aWhole("n2", other, [aRow("10.0.2.12", "10.30.0.2")]))).toBe(
      false,
    );
    expect([...node.kernel.networks.keys()]).toEqual([4098]);
    await expect(node.networks.joining(place, signal)).rejects.toThrow(
      "network web cannot be set up: ip: No buffer space available",
    );
    expect(await node.networks.joining([{ networkId: "n2", ip: "10.0.2.2" }], signal)).toMatchObject({ places: [{}] });
    node.kernel.refuses = undefined;
    await node.clock.advance(15_000);
    expect(await node.networks.joining(place, signal)).toMatchObject({ places: [{}] });
  });

  test("a kernel that cannot be read still gets changes, and the node warns until it can", async () => {
    const node = await Node.start();
    await node.tell(aWhole("n1", aHead(), rows));
    const read = vi.spyOn(node.kernel, "read").mockRejectedValue(new Error("ip: ended by SIGSEGV"));
    await node.clock.advance(28_000);
    expect(node.warnings).toEqual(["cannot read the network settings of the kernel: ip: ended by SIGSEGV"]);
    expect(await node.tell(aWhole("n1", aHead(), [...rows, aRow("10.0.1.13", "10.30.0.3")]))).toBe(true);
    expect(Object.keys(node.remote)).toEqual(["10.0.1.12", "10.0.1.13"]);
    expect(await node.networks.joining(place, signal)).toMatchObject({ places: [{}] });
    read.mockRestore();
    await node.clock.advance(15_000);
    expect(node.warnings).toEqual([]);
  });

  test("a task hears why, if the kernel gets no changes because it was never read", async () => {
    const node = await Node.start();
    await node.tell(aWhole("n1", aHead(), rows));
    const read = vi.spyOn(node.kernel, "read").mockRejectedValue(new Error("ip: ended by SIGSEGV"));
    await node.restart();
    // One failed read may be a busy lock.
    expect(await node.networks.joining(place, signal)).toMatchObject({ places: [{}] });
    await node.clock.advance(8_000);
    await expect(node.networks.joining(place, signal)).rejects.toThrow(/network web cannot be set up: .*SIGSEGV/);
    read.mockRestore();
    await node.clock.advance(15_000);
    expect(await node.networks.joining(place, signal)).toMatchObject({ places: [{}] });
  });

  test("a kernel that refuses a change is a warning only when that lasts", async () => {
    const node = await Node.start();
    node.kernel.refuses = 4097;
    await node.tell(aWhole("n1", aHead(), rows));
    expect(node.warnings).toEqual([]);
    await node.clock.advance(7_000);
    expect(node.warnings).toEqual([expect.stringMatching(/^cannot change .* kernel: ip: No buffer space available/)]);
    node.kernel.refuses = undefined;
    await node.clock.advance(15_000);
    expect(node.warnings).toEqual([]);
  });

  test("repairs in three sweeps in a row are a warning", async () => {
    const node = await Node.start();
    await node.tell(aWhole("n1", aHead(), rows));
    const warnings: string[] = [];
    for (const isAltered of [true, true, true, false]) {
      if (isAltered) node.kernel.firewall = undefined;
      await node.clock.advance(20_100);
      warnings.push(node.warnings.join());
    }
    expect(warnings).toEqual(["", "", expect.stringContaining("repeated repair: set firewall"), ""]);
  });

  test("a slow node spends a tenth of its time on sweeps, and under a long heartbeat it does not warn", async () => {
    const node = await Node.start();
    node.engine.slackMs = 12_000;
    await node.tell(aWhole("n1", aHead(), rows));
    const tables = await node.kernel.read();
    const warnings: string[] = [];
    const read = vi.spyOn(node.kernel, "read").mockImplementation(async () => {
      await sleep(node.clock, 10_000, signal);
      warnings.push(...node.warnings);
      return tables;
    });
    await node.clock.advance(300_000);
    // They begin after 20, 40, 140 and 240 s.
    expect([read.mock.calls.length, warnings]).toEqual([4, []]);
  });

  test("a daemon that froze during one sweep keeps the usual pace", async () => {
    const node = await Node.start();
    await node.tell(aWhole("n1", aHead(), rows));
    const tables = await node.kernel.read();
    const read = vi.spyOn(node.kernel, "read").mockResolvedValue(tables);
    read.mockImplementationOnce(() => sleep(node.clock, 15_000, signal).then(() => tables));
    await node.clock.advance(90_000);
    expect(read).toHaveBeenCalledTimes(4);
  });

  test.each([
    [false, [1, 0, 1, 1]],
    [true, [0, 0, 0, 1]],
  ])(
    "a device without a bridge is a warning, beside Docker's swarm (%s) only if it stays",
    async (isShared, counts) => {
      const node = await Node.start();
      node.isEngineShared = isShared;
      await node.tell(aWhole("n1", aHead(), rows));
      const tables = await node.kernel.read();
      const seen: number[] = [];
      for (const detached of [["veth1"], [], ["veth2"], ["veth2"]]) {
        vi.spyOn(node.kernel, "read").mockResolvedValue({ ...tables, detached });
        await node.clock.advance(20_100);
        seen.push(node.warnings.length);
      }
      expect(seen).toEqual(counts);
    },
  );

  test("a command that hangs is a warning", async () => {
    const node = await Node.start();
    await node.tell(aWhole("n1", aHead(), rows));
    vi.spyOn(node.kernel, "read").mockReturnValue(new Promise(() => {}));
    await node.clock.advance(28_000);
    expect(node.warnings).toEqual(["a command that reads or changes the kernel's network settings is hanging"]);
  });

  test("a node that restarts with networks and without a program warns, and goes on after the repair", async () => {
    const node = await Node.start();
    await node.tell(aWhole("n1", aHead(), rows));
    node.kernel.missing = "the program nft does not work here: not installed";
    await node.restart();
    expect(node.warnings).toEqual([`cannot update overlay networks: ${node.kernel.missing}`]);
    node.kernel.missing = "";
    await node.clock.advance(11_000);
    expect([node.warnings, await node.tell(aWhole("n1", aHead(), rows))]).toEqual([[], true]);
  });

  test("an engine that refuses the gateway mode gets a bridge with its usual mode", async () => {
    const node = await Node.start();
    const create = node.engine.createNetwork.bind(node.engine);
    node.engine.createNetwork = (config, aborted) =>
      Object.values(config.Options).includes("nat-unprotected")
        ? Promise.reject(new SwarmError("InvalidArgument", "unknown gateway mode nat-unprotected"))
        : create(config, aborted);
    await node.tell(aWhole("n1", aHead(), rows));
    expect(node.engine.localNetworks[0]?.config.Options).toMatchObject({
      "com.docker.network.bridge.inhibit_ipv4": "true",
      "com.docker.network.bridge.gateway_mode_ipv4": "nat",
    });
  });

  test("a node that cannot take part says why to its tasks", async () => {
    const node = new Node();
    node.kernel.missing = "the program nft does not work here: not installed";
    await node.run();
    await expect(node.networks.joining(place, signal)).rejects.toThrow(
      "this node cannot join overlay networks: the program nft does not work here: not installed",
    );
  });
});

test("a node that leaves removes all of its networks", async () => {
  const node = await Node.start();
  await node.tell(aWhole("n1", aHead(), rows));
  await node.networks.removeAll(signal);
  expect([node.kernel.networks.size, node.kernel.firewall, node.bridges]).toEqual([0, undefined, []]);
  expect((await node.state.load()).networks).toEqual([]);
});
