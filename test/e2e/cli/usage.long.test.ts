// Usage of real containers: the stats commands, the history and the metrics. h2 is a manager that does not lead.

import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Usage, UsageHistory, UsageSample } from "../../../src/docker/index.ts";
import { asRoot, busybox, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { setHeartbeat, startSwarm } from "../support/swarm.ts";

const mib = 2 ** 20;
const patiently = { timeout: 90_000, interval: 1_000 };
const metricsFlags = ["--metrics-addr", "127.0.0.1:9323"];
let hosts: Hosts;

onRealHosts("usage", () => {
  beforeAll(async () => {
    hosts = await startHosts(2, { images: [asRoot(busybox)] });
    await startSwarm(hosts, { managers: 2, flags: metricsFlags });
    await setHeartbeat(hosts.host(1), "4s");
    await create("busy", "h2", "while :; do :; done", "--limit-cpu=0.05");
    await create(
      "large",
      "h2",
      "busybox dd if=/dev/zero of=/dev/shm/a bs=1M count=32; sleep 600",
      "--limit-memory=64m",
    );
    await create("talks", "h1", `busybox ping -c 300 -s 1000 ${hosts.host(1).address}`);
  });
  afterAll(() => hosts?.end());

  test.each<[string, keyof UsageSample, number, number]>([
    ["busy", "NanoCPUs", 0.03e9, 0.06e9],
    ["large", "MemoryBytes", 32 * mib, 40 * mib],
    ["large", "NanoCPUs", 0, 0.001e9],
    ["talks", "RxBytesPerSecond", 800, 1_300],
    ["talks", "TxBytesPerSecond", 800, 1_300],
  ])("%s has %s between %i and %i", async (name, field, least, most) => {
    const value = async () => (JSON.parse(await skep("service", "stats", "--format=json", name)) as UsageSample)[field];
    await expect.poll(value, patiently).toSatisfy((found) => found !== null && found >= least && found <= most);
  });

  test("the tables show services, nodes and their tasks", async () => {
    expect(await skep("service", "stats")).toMatch(/^large +1 +0\.\d\d% +3[\d.]+MiB \/ 64MiB +[56]\d\.\d\d% /m);
    expect(await skep("node", "stats")).toMatch(/^NAME +TASKS +CPU %.*\nh1 +1 .*\nh2 +2 .*\n$/);
    expect(await skep("node", "stats", "self")).toMatch(/^NAME +NODE .*\nbusy\.1 +h2 .*\nlarge\.1 +h2 .*\n$/);
    await expect(skep("service", "stats", "nothing")).rejects.toThrow("service nothing not found");
  });

  test.each(["services/large", "nodes/h2"])("%s has a history", async (path) => {
    const history = async () =>
      (await hosts.host(2).daemon.http.ok("GET", `/skep/v1/${path}/usage`)).json as UsageHistory;
    await expect.poll(async () => (await history()).MemoryBytes.at(-1), patiently).toBeGreaterThan(32 * mib);
  });

  test("the history outlives a killed leader that has lost its copy", async () => {
    const peak = ["--since", "1h", "--until", String(Date.now() / 1000), "--format", "{{.PeakMemoryBytes}}", "large"];
    const peakOf = async () => Math.max(...((await skep("service", "stats", ...peak)).match(/\d+/g) ?? []).map(Number));
    await expect.poll(peakOf, patiently).toBeGreaterThan(32 * mib);
    const first = hosts.host(1);
    await first.daemon.end("SIGKILL");
    rmSync(join(first.daemon.dataDirectory, "usage"), { recursive: true });
    await first.daemon.start(metricsFlags);
    await expect.poll(peakOf, patiently).toBeGreaterThan(32 * mib);
    await expect.poll(() => existsSync(join(first.daemon.dataDirectory, "usage/service.large")), patiently).toBe(true);
    expect(await skep("node", "stats", "--since", "1h")).toMatch(/^h2 +\S+ +\dm +\w+ +(\d+% \/ \d+% +){3}/m);
  });

  test("a node offers metrics of its own tasks, until they end", async () => {
    const metrics = async () =>
      (await hosts.host(2).exec(["busybox", "wget", "-Y", "off", "-qO-", "http://127.0.0.1:9323/metrics"])).stdout;
    expect(await metrics()).toMatch(/^skep_task_memory_bytes\{node="h2",service="large",slot="1",task="\w+"\} \d{8}$/m);
    for (const name of ["cpu", "memory"])
      expect(await metrics()).toMatch(new RegExp(`^skep_node_${name}_used_ratio\\{node="h2"\\} [01]`, "m"));
    expect(await metrics()).toContain("# TYPE skep_task_cpu_seconds_total counter");
    await skep("service", "rm", "large");
    await expect.poll(metrics, patiently).not.toContain('service="large"');
  });

  test("a node's total has each packet once, however a project's services share namespaces", async () => {
    const base = {
      image: busybox.name,
      stop_signal: "KILL",
      deploy: { placement: { constraints: ["node.hostname==h2"] } },
    };
    const pings = { ...base, command: `busybox ping -c 300 -s 1000 ${hosts.host(1).address}` };
    const idle = { ...base, command: "sleep 600" };
    const services = {
      vpn: { ...pings, container_name: "vpn", ipc: "shareable", networks: ["front", "back"] },
      app: { ...idle, network_mode: "service:vpn" },
      chained: { ...idle, network_mode: "service:app" },
      named: { ...idle, network_mode: "container:vpn" },
      debug: { ...pings, pid: "service:vpn", ipc: "service:vpn" },
      host: { ...idle, network_mode: "host" },
    };
    const input = JSON.stringify({ services, networks: { front: {}, back: {} } });
    await hosts.host(2).skep(["compose", "-p", "all", "-f", "-", "up", "-d", "--wait"], { input, timeoutMs: 120_000 });
    const total = async () => {
      const { Nodes, Tasks } = (await hosts.host(2).daemon.http.ok("GET", "/skep/v1/usage")).json as Usage;
      const h2 = Object.values(Nodes).find((sum) => sum.Tasks === 7);
      return { pinging: Object.values(Tasks).filter((each) => each.RxBytesPerSecond > 500).length, ...h2 };
    };
    // `talks` pings on h1, and `vpn` and `debug` on h2.
    await expect.poll(total, patiently).toMatchObject({
      pinging: 3,
      RxBytesPerSecond: expect.toSatisfy((bytes: number) => bytes > 1_600 && bytes < 2_600),
    });
  });

  test("the history outlives the demotion of the manager that has it, right after a promotion", async () => {
    const period = ["--since", "1h", "--format", "{{.Name}} {{.MeasuredSeconds}}"];
    const h1 = hosts.host(1);
    const h2 = hosts.host(2);
    const role = (name: string) =>
      h2.skep(["node", "inspect", "-f", "{{.ManagerStatus.Reachability}}", name], { mayFail: true });
    await skep("node", "demote", "h1");
    await expect.poll(() => existsSync(join(h1.daemon.dataDirectory, "usage")), patiently).toBe(false);
    await skep("node", "promote", "h1");
    await expect.poll(async () => (await role("h1")).stdout, patiently).toBe("reachable\n");
    await skep("node", "demote", "h2");
    await expect.poll(() => existsSync(join(h2.daemon.dataDirectory, "usage")), patiently).toBe(false);
    // The service was removed before h1 became a manager again.
    expect((await h1.skep(["service", "stats", ...period], { mayFail: true })).stdout).toMatch(/^large [1-9]/m);
  });
});

async function skep(...args: string[]): Promise<string> {
  return (await hosts.host(2).skep(args)).stdout;
}

function create(name: string, host: string, script: string, ...flags: string[]): Promise<string> {
  const common = ["--detach", "--no-resolve-image", "--stop-grace-period=1s", `--constraint=node.hostname==${host}`];
  return skep("service", "create", `--name=${name}`, ...common, ...flags, busybox.name, "sh", "-c", script);
}
