// Traffic from h1 to h2 on each path. The same servers and clients run in the hosts' and the containers' networks, and
// the paths take turns.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { skepProgram } from "../../../test/e2e/support/daemon.ts";
import { eventually, type Host, type Hosts, startHosts } from "../../../test/e2e/support/index.ts";
import { releasedProgram } from "../../../test/e2e/support/release.ts";
import { setHeartbeat, startSwarm } from "../../../test/e2e/support/swarm.ts";
import { startTopology } from "../../../test/e2e/support/topologies/index.ts";
import { median } from "../cluster.ts";
import type { Figure } from "./figure.ts";

const webServer = 'require("node:http").createServer((_, answer) => answer.end("ok")).listen(80)';

interface Path {
  readonly from: Host;
  /** The words that put a client of that host into its network. */
  readonly enter: readonly string[];
  readonly ip: string;
  /** Added to the servers' ports. */
  readonly offset: number;
}

/** The speed of a shared machine changes within seconds. Many short turns give each path the same conditions. */
const loads = [
  { unit: "Gbit/s", measure: gigabits, turnsPerRound: 8 },
  { unit: "requests/s", measure: requests, turnsPerRound: 2 },
] as const;

/** A path, the path to compare it with, and the lowest ratio for each load. */
type Ratio = readonly [string, string, readonly number[]];

const trafficRatios: readonly Ratio[] = [
  ["overlay", "Docker's overlay", [1, 1]],
  ["virtual address", "overlay", [0.9, 0.95]],
  ["floor of a virtual address", "overlay", []],
  ["outbound", "outbound from a plain bridge", [0.8, 0.95]],
  ["floor of outbound", "outbound from a plain bridge", []],
  ["host port", "plain published port", []],
  ["mesh, task on the asked node", "plain published port", [0.7, 0.7]],
  ["mesh, task on another node", "plain published port", [0.5, 0.5]],
];

export async function measureTraffic(rounds: number): Promise<readonly Figure[]> {
  await using hosts = await startHosts(3);
  await using others = await startHosts(2);
  const h1 = hosts.host(1);
  const h2 = hosts.host(2);
  const h3 = hosts.host(3);
  await startSwarm(hosts);
  await setHeartbeat(h1, "4s");
  await skep(h1, "network create -d overlay --subnet 10.0.1.0/24 net");
  const ports = [80, 81].flatMap((port) => [
    `-p ${8000 + port}:${port}`,
    `-p mode=host,published=${9000 + port},target=${port}`,
  ]);
  const client = await create(h1, "client", h1, []);
  const server = await create(h1, "server", h2, ports);
  const plainClient = await plainContainer(h1, "--name client");
  const plainServer = await plainContainer(h2, "-p 7080:80 -p 7081:81");
  for (const enter of [[], server.enter, plainServer]) await serve(h2, enter);
  const vip = /"(10\.0\.1\.\d+)\/24"/.exec(await skep(h1, "service inspect server"))?.[1] ?? "";
  const hop = await bareHop(h1, server.ip, h2.address);
  const paths = new Map<string, Path>([
    ["Docker's overlay", await dockersOverlay(others)],
    ["overlay", { from: h1, enter: client.enter, ip: server.ip, offset: 0 }],
    ["virtual address", { from: h1, enter: client.enter, ip: vip, offset: 0 }],
    ["floor of a virtual address", { from: h1, enter: client.enter, ip: hop, offset: 0 }],
    ["outbound from a plain bridge", { from: h1, enter: plainClient, ip: h2.address, offset: 0 }],
    ["outbound", { from: h1, enter: client.enter, ip: h2.address, offset: 0 }],
    ["floor of outbound", { from: h1, enter: client.enter, ip: hop, offset: 1000 }],
    ["host port", { from: h1, enter: [], ip: h2.address, offset: 9000 }],
    ["plain published port", { from: h1, enter: [], ip: h2.address, offset: 7000 }],
    ["mesh, task on the asked node", { from: h1, enter: [], ip: h2.address, offset: 8000 }],
    ["mesh, task on another node", { from: h1, enter: [], ip: h3.address, offset: 8000 }],
  ]);
  for (const [name, path] of paths) await eventually(() => requests(path), { what: name, withinMs: 30_000 });
  return [
    ...(await compare(paths, trafficRatios, rounds)),
    { what: "DNS", value: await queries(h1, client.enter, rounds), unit: "queries/s", atLeast: 20_000 },
  ];
}

/** Each round has a new swarm, so that the task moves to a host that is new to the network. */
export async function measureMove(rounds: number): Promise<readonly Figure[]> {
  const times: number[] = [];
  const floors: number[] = [];
  while (times.length < rounds) {
    await using hosts = await startHosts(3);
    const h1 = hosts.host(1);
    await startSwarm(hosts);
    await skep(h1, "network create -d overlay net");
    const client = await create(h1, "client", h1, []);
    await create(h1, "server", hosts.host(2), ["-p 8080:80"]);
    times.push(await moveMs(h1, hosts.host(3), client.enter));
    floors.push(await plainStartMs(hosts.host(3)));
  }
  return [
    { what: "a moved task answers after its start", value: median(times), rounds: times, unit: "ms", atMost: 200 },
    { what: "a plain container answers its own host", value: median(floors), rounds: floors, unit: "ms" },
  ];
}

/** Compares the checkout's overlay with that of an earlier commit. */
export async function measureBeside(commit: string, rounds: number): Promise<readonly Figure[]> {
  await using ours = await startHosts(2);
  await using earlier = await startHosts(2);
  await using dockers = await startHosts(2);
  const paths = new Map([
    ["Docker's overlay", await dockersOverlay(dockers)],
    [commit, await overlayOf(earlier, releasedProgram(commit))],
    ["overlay", await overlayOf(ours, skepProgram)],
  ]);
  for (const [name, path] of paths) await eventually(() => requests(path), { what: name, withinMs: 30_000 });
  const ratios: readonly Ratio[] = [
    ["overlay", commit, [0.95, 0.95]],
    ["overlay", "Docker's overlay", []],
    [commit, "Docker's overlay", []],
  ];
  return await compare(paths, ratios, rounds);
}

/** Two hosts on public addresses: the overlay through Skep's tunnel, beside a WireGuard tunnel between the hosts. */
export async function measureTunnel(rounds: number): Promise<readonly Figure[]> {
  await using topology = await startTopology([{ kind: "public" }, { kind: "public" }]);
  const h1 = topology.host(1);
  const h2 = topology.host(2);
  const overlay = await overlayOf(topology, skepProgram);
  await topology.internet.tunnel.up(h1, h2);
  for (const host of topology.all) await host.exec("ip link set tun0 mtu 1420".split(" "));
  await serve(h2, []);
  const isEncrypted = async () => /encrypted, [\d.]+ ms/.test(await skep(h1, "node inspect --pretty h1"));
  await eventually(isEncrypted, { what: "the path is encrypted", withinMs: 30_000 });
  const paths = new Map<string, Path>([
    ["plain WireGuard", { from: h1, enter: [], ip: topology.internet.tunnel.address(h2), offset: 0 }],
    ["overlay in the tunnel", overlay],
  ]);
  for (const [name, path] of paths) await eventually(() => requests(path), { what: name, withinMs: 30_000 });
  return await compare(paths, [["overlay in the tunnel", "plain WireGuard", []]], rounds, 1);
}

async function overlayOf(hosts: Hosts, program: readonly string[]): Promise<Path> {
  const from = hosts.host(1);
  const to = hosts.host(2);
  for (const host of hosts.all) host.daemon.program = program;
  await startSwarm(hosts);
  await setHeartbeat(from, "4s");
  await skep(from, "network create -d overlay net");
  const [client, server] = await Promise.all([create(from, "client", from, []), create(from, "server", to, [])]);
  await serve(to, server.enter);
  return { from, enter: client.enter, ip: server.ip, offset: 0 };
}

async function serve(host: Host, enter: readonly string[]): Promise<void> {
  await host.start([...enter, process.execPath, "-e", webServer], join(host.directory, "web.log"));
  await host.start([...enter, "iperf3", "-s", "-p", "81"], join(host.directory, "iperf.log"));
}

/**
 * The least that a balancer in a namespace of its own can cost: a task that translates addresses, and has no other
 * rule. Its ports 80 and 81 lead to the server, and 1080 and 1081 through a link to its host to `outside`. Returns its
 * address.
 */
async function bareHop(host: Host, server: string, outside: string): Promise<string> {
  const { enter, ip, pid } = await create(host, "hop", host, []);
  const nat = (hook: string, rule: string) =>
    `nft 'add table hop; add chain hop ${hook} { type nat hook ${hook} priority 0; }; add rule hop ${hook} ${rule}'`;
  const onHost = [
    `ip link add hop0 up type veth peer name hop1 netns ${pid}`,
    "ip address add 192.0.2.1/30 dev hop0",
    ...["-i", "-o"].map((way) => `iptables -A FORWARD ${way} hop0 -j ACCEPT`),
    nat("postrouting", "ip saddr 192.0.2.2 masquerade"),
  ];
  const inHop = [
    "ip link set hop1 up",
    "ip address add 192.0.2.2/30 dev hop1",
    `ip route add ${outside} via 192.0.2.1`,
    "echo 1 > /proc/sys/net/ipv4/ip_forward",
    "echo 0 | tee /proc/sys/net/ipv4/conf/*/send_redirects",
    nat("prerouting", `tcp dport 80-81 dnat to ${server}`),
    ...[80, 81].map((port) => nat("prerouting", `tcp dport ${1000 + port} dnat to ${outside}:${port}`)),
    nat("postrouting", "masquerade"),
  ];
  await host.exec(["sh", "-ec", onHost.join("\n")]);
  await host.exec([...enter, "sh", "-ec", inHop.join("\n")]);
  return ip;
}

/** A container on the engine's default bridge. Returns the words that enter its network. */
async function plainContainer(host: Host, flags: string): Promise<readonly string[]> {
  const { stdout } = await host.docker(`run -d ${flags} busybox sleep 3600`.split(" "), { to: "engine" });
  return (await inspected(host, stdout.trim())).enter;
}

async function dockersOverlay(hosts: Hosts): Promise<Path> {
  const from = hosts.host(1);
  const to = hosts.host(2);
  const docker = async (host: Host, line: string) =>
    (await host.docker(line.split(" "), { to: "engine" })).stdout.trim();
  await docker(from, `swarm init --advertise-addr ${from.address}`);
  await docker(to, `swarm join --token ${await docker(from, "swarm join-token -q worker")} ${from.address}`);
  await docker(from, "network create -d overlay net");
  const flags = "--name peer --mode global --network net --endpoint-mode dnsrr";
  await docker(from, `service create -d --no-resolve-image ${flags} busybox sleep 3600`);
  const client = await taskOn(from, "peer");
  const server = await taskOn(to, "peer");
  await serve(to, server.enter);
  return { from, enter: client.enter, ip: server.ip, offset: 0 };
}

/** `turnsMax`: the most turns in a round, for paths that are slow. */
async function compare(
  paths: ReadonlyMap<string, Path>,
  ratios: readonly Ratio[],
  rounds: number,
  turnsMax = Number.POSITIVE_INFINITY,
): Promise<readonly Figure[]> {
  const figures: Figure[] = [];
  for (const [at, { unit, measure, turnsPerRound }] of loads.entries()) {
    const values = new Map([...paths.keys()].map((name) => [name, [] as number[]]));
    for (let turn = 0; turn < rounds * Math.min(turnsPerRound, turnsMax); turn += 1) {
      for (const [name, path] of paths) values.get(name)?.push(await measure(path));
    }
    const of = (name: string): readonly number[] => values.get(name) ?? [];
    for (const what of paths.keys()) figures.push({ what, value: median(of(what)), rounds: of(what), unit });
    for (const [path, base, least] of ratios) {
      // A path is compared with the other path's value of the same turn.
      const turns = of(path).map((each, turn) => each / (of(base)[turn] ?? Number.NaN));
      figures.push({ what: `  ${path} / ${base}`, value: median(turns), rounds: turns, unit: "×", atLeast: least[at] });
    }
  }
  return figures;
}

/** Client and server each have a processor. Otherwise the result depends on where the scheduler puts them. */
async function gigabits({ from, enter, ip, offset }: Path): Promise<number> {
  const { stdout } = await from.exec([...enter, ...`iperf3 -c ${ip} -p ${offset + 81} -n 256M -f m -A 0,1`.split(" ")]);
  return Number(/([\d.]+) Mbits\/sec +receiver/.exec(stdout)?.[1]) / 1000;
}

async function requests({ from, enter, ip, offset }: Path): Promise<number> {
  const { stdout } = await from.exec([...enter, "wrk", "-t1", "-c16", "-d1s", `http://${ip}:${offset + 80}/`]);
  if (stdout.includes("errors")) throw new Error(stdout);
  return Number(/Requests\/sec: +([\d.]+)/.exec(stdout)?.[1]);
}

/** Asks Skep's name server directly. The engine's forwarder in front of it is slower. */
async function queries(from: Host, enter: readonly string[], rounds: number): Promise<number> {
  const names = join(from.directory, "names");
  writeFileSync(names, "server A\ntasks.server A\n");
  const rates: number[] = [];
  for (let round = 0; round < rounds; round += 1) {
    const { stdout } = await from.exec([...enter, "dnsperf", "-s", "10.0.1.1", "-d", names, "-l", "2"]);
    if (!/NOERROR \d+ \(100/.test(stdout)) throw new Error(stdout);
    rates.push(Number(/Queries per second: +([\d.]+)/.exec(stdout)?.[1]));
  }
  return median(rates);
}

async function moveMs(manager: Host, to: Host, enter: readonly string[]): Promise<number> {
  const move = `--constraint-rm node.hostname==h2 --constraint-add node.hostname==${to.name}`;
  await skep(manager, `service update -d --update-order start-first ${move} server`);
  return await answerMs(manager, enter, await taskOn(to, "server"));
}

/** The floor of a move. The engine sets `StartedAt` before it creates the container's process and its network. */
async function plainStartMs(host: Host): Promise<number> {
  await host.docker(["network", "create", "plain"], { to: "engine" });
  const run = "run -d --network plain --label com.docker.swarm.service.name=plain busybox sleep 3600";
  const running = host.docker(run.split(" "), { to: "engine" });
  const [ms] = await Promise.all([taskOn(host, "plain").then((found) => answerMs(host, [], found)), running]);
  return ms;
}

/** The time includes finding the container and starting ping. */
async function answerMs(from: Host, enter: readonly string[], to: { ip: string; startedMs: number }): Promise<number> {
  await from.exec([...enter, "busybox", "ping", "-c", "1", to.ip]);
  return Date.now() - to.startedMs;
}

async function create(manager: Host, name: string, on: Host, more: readonly string[]) {
  const flags = [`--name ${name} --network net --stop-grace-period 1s --constraint node.hostname==${on.name}`, ...more];
  await skep(manager, `service create -d --no-resolve-image ${flags.join(" ")} busybox sleep 3600`);
  return await taskOn(on, name);
}

async function taskOn(host: Host, service: string) {
  const find = async () => (await host.containers([`com.docker.swarm.service.name=${service}`]))[0];
  const { value } = await eventually(find, { what: `${service} runs`, withinMs: 60_000, everyMs: 5 });
  return await inspected(host, value.id);
}

async function inspected(host: Host, id: string) {
  const { State, NetworkSettings } = (await host.engine.http.ok("GET", `/containers/${id}/json`)).json as {
    readonly State: { readonly Pid: number; readonly StartedAt: string };
    readonly NetworkSettings: { readonly Networks: Readonly<Record<string, { readonly IPAddress: string }>> };
  };
  const ip = Object.values(NetworkSettings.Networks)[0]?.IPAddress ?? "";
  const pid = State.Pid;
  return { enter: ["nsenter", `--target=${pid}`, "--net"], ip, pid, startedMs: Date.parse(State.StartedAt) };
}

async function skep(host: Host, line: string): Promise<string> {
  return (await host.skep(line.split(" "))).stdout;
}
