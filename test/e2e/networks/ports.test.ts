// Host ports, the ports of plain containers, and the real client in the routing mesh. h1, h2 and h3 form a swarm. h4 is
// the default gateway of h1, and has a client's address and all addresses of the overlay network `front`. h2 and h3 have
// no default route. The tests share one cluster and build on one another.

import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { Hosts } from "../support/hosts.ts";
import { type Host, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { type Place, placeOf, untilClean } from "../support/overlay.ts";
import { ask, names, serve, serveTask, sh } from "../support/peers.ts";
import { addressOf, docker, soon } from "../support/plain-containers.ts";
import { setHeartbeat, startSwarm } from "../support/swarm.ts";

const inBalancer = "nsenter --net=/run/netns/skep-lb";
const client = "192.0.2.7";
const keep = "--label skep.client-address=keep";
const hostPort = (published: string, target: string) => `-p mode=host,${published}target=${target}`;

let hosts: Hosts;
let [h1, h2, h3, outside] = [] as unknown as [Host, Host, Host, Host];
let nodes: readonly Host[];
let web: Place;

onRealHosts("published ports", () => {
  beforeAll(async () => {
    hosts = await startHosts(4, { isLiveRestore: true });
    [h1, h2, h3, outside] = [hosts.host(1), hosts.host(2), hosts.host(3), hosts.host(4)];
    nodes = [h1, h2, h3];
    await outside.engine.stop();
    await sh(outside, `ip addr add ${client} dev lo; ip route add local 10.0.1.0/24 dev lo`);
    for (const host of hosts.all) await sh(host, `ip addr add fd30::${host.number}/64 dev eth0 nodad`);
    for (const host of nodes) {
      await sh(host, "sysctl -w net.ipv4.conf.all.rp_filter=1");
      await sh(host, `ip route add ${host === h1 ? "default" : client} via ${outside.address}`);
    }
    await startSwarm(new Hosts(hosts.run, nodes));
    await setHeartbeat(h1, "4s");
    // The default route goes by name, so it is not in the network with the lowest VXLAN id.
    await docker(h1, "network create -d overlay --subnet 10.0.2.0/24 side");
    await docker(h1, "network create -d overlay --subnet 10.0.3.0/24 --internal closed");
    await docker(h1, "network create -d overlay --subnet 10.0.1.0/24 --attachable front");
    await docker(h1, "network create -d overlay --subnet 10.0.4.0/24 --attachable aaa");
    await docker(h1, "network create -d overlay --subnet 10.0.6.0/24 --attachable --ipv6 six");
    const ports = [
      hostPort("published=9000,", "80"),
      hostPort("published=9090,", "90,protocol=udp"),
      hostPort("", "80"),
    ];
    const networks = "--network side --network closed --network front";
    await create(h1, `web ${keep} ${networks} -p 8080:80 -p 8090:90/udp ${ports.join(" ")}`);
    await create(h2, `edge ${keep} -p 8081:80 -p 8091:90/udp ${hostPort("published=9001,", "80")}`);
    await create(h1, `inner --network closed -p 8082:80`);
    [web] = await Promise.all([
      serveTask(h1, "web"),
      serveTask(h2, "edge"),
      serveTask(h1, "inner"),
      serve(outside, "real"),
    ]);
    await soon(async () =>
      expect(await fromClient(...mesh(8080, 8090))).toEqual(mesh(0, 0).map(() => `web ${client}`)),
    );
  }, 300_000);
  afterEach(({ task }) => {
    if (task.result?.state === "fail") for (const host of nodes) console.error(host.name, host.daemon.log(8));
  });
  afterAll(() => hosts?.end());

  describe.each([0, 1])("with br_netfilter=%i", (value) => {
    beforeAll(async () => {
      for (const host of nodes)
        for (const family of ["ip", "ip6"])
          await sh(host, `sysctl -w net.bridge.bridge-nf-call-${family}tables=${value}`);
    });

    test("a host port shows the real client, also when that has the task's neighbour's address", async () => {
      const targets = [`tcp://${h1.address}:9000`, `udp://${h1.address}:9090`, `tcp://${h2.address}:9001`];
      expect(await fromClient(...targets)).toEqual([`web ${client}`, `web ${client}`, `edge ${client}`]);
      const twin = await addressOf(h1, web.id, "front");
      expect(names(await ask(outside, `tcp://${h1.address}:9000?from=${twin}`))).toEqual(["web"]);
    });

    test("a host port answers on localhost, over IPv6, and to its own task", async () => {
      const local = ["127.0.0.1", "[::1]", h1.address].flatMap((ip) => [`tcp://${ip}:9000`, `udp://${ip}:9090`]);
      expect(names(await ask(h1, ...local))).toEqual(local.map(() => "web"));
      const far = ["tcp://[fd30::1]:9000", "udp://[fd30::1]:9090", "tcp://[fd30::2]:9001"];
      expect(names(await ask(outside, ...far))).toEqual(["web", "web", "edge"]);
      expect(names(await ask(web, `tcp://${h1.address}:9000`))).toEqual(["web"]);
    });

    test.each([
      ["several networks", "web", 8080, 8090],
      ["only the ingress network", "edge", 8081, 8091],
    ])("a task with %s sees the real client through every node", async (_, name, tcp, udp) => {
      const sizes = mesh(tcp, udp).map((target) => `${target}?bytes=${target.startsWith("tcp") ? 2e6 : 4_000}`);
      const onePort = nodes.map(({ address }) => `udp://${address}:${udp}?port=${4_000 + udp + value}`);
      const targets = [...mesh(tcp, udp), ...sizes, ...onePort];
      expect(await fromClient(...targets)).toEqual(targets.map(() => `${name} ${client}`));
    });

    test("the mesh masquerades for internal networks, localhost and clients within an overlay subnet", async () => {
      const inner = await fromClient(...nodes.map(({ address }) => `tcp://${address}:8082`));
      for (const answer of inner) expect(answer).toMatch(/^inner 10\.0\.3\./);
      for (const host of nodes) expect((await ask(host, "tcp://127.0.0.1:8080"))[0]).toMatch(/^web 10\.0\.1\./);
      // Only h1 takes part in `front`, so h2 keeps this address and h1 must hide it.
      await sh(h2, `ip route replace 10.0.1.77 via ${outside.address}`);
      const within = await ask(outside, ...[h1, h2].map(({ address }) => `tcp://${address}:8080?from=10.0.1.77`));
      for (const answer of within) expect(answer).toMatch(/^web 10\.0\.1\.(?!77)/);
    });
  });

  test("the engine and the swarm list host ports, and the port that the host chose answers", async () => {
    const { stdout } = await h1.docker(["ps", "-f", "name=web", "--format", "{{.Ports}}"], { to: "engine" });
    expect(stdout).toMatch(/0\.0\.0\.0:9000->80\/tcp, .*::\]?:9000->80\/tcp/);
    const [, chosen] = /0\.0\.0\.0:(\d{5})/.exec(await docker(h1, `port ${web.id} 80`)) ?? [];
    expect(await docker(h1, "service ps web --format {{.Ports}}")).toContain(`*:${chosen}->80/tcp`);
    expect(await fromClient(`tcp://${h1.address}:${chosen}`)).toEqual([`web ${client}`]);
  });

  test("the host reaches a real host that has the address and the port of a task with a host port", async () => {
    const twin = await addressOf(h1, web.id, "front");
    await soon(async () => expect(names(await ask(h1, `tcp://${twin}:80`))).toEqual(["real"]));
  });

  test("a taken port gives the engine's error, and stays with its program", async () => {
    await serve(h1, "h1");
    await create(h1, `late --restart-condition none --network front ${hostPort("published=80,", "80")}`);
    await soon(async () => expect(await docker(h1, "service ps --no-trunc late")).toContain("address already in use"));
    await expect(docker(h1, "run -d --network front -p 80:80 busybox true")).rejects.toThrow("address already in use");
    expect(await fromClient(`tcp://${h1.address}:80`)).toEqual([`h1 ${client}`]);
  });

  test("a rule in DOCKER-USER sees the real client and the container's port", async () => {
    const rule = `DOCKER-USER -s ${client} -p tcp --dport 80 -j REJECT --reject-with tcp-reset`;
    await sh(h1, `iptables -I ${rule}`);
    expect(await fromClient(`tcp://${h1.address}:9000`)).toEqual(["ECONNREFUSED"]);
    await sh(h1, `iptables -D ${rule}`);
  });

  test("a plain container's port opens on one address, closes with the container, and opens again", async () => {
    await docker(h1, "run -d --name plain --network front -p 127.0.0.1:9100:80 -p 9190:90/udp busybox sleep 3000");
    await serve(await placeOf(h1, "plain"), "plain");
    const udp = `udp://${h1.address}:9190?port=4190`;
    expect(names(await ask(h1, "tcp://127.0.0.1:9100"))).toEqual(["plain"]);
    expect(await fromClient(`tcp://${h1.address}:9100`, udp)).toEqual(["ECONNREFUSED", `plain ${client}`]);
    await docker(h1, "rm -f plain");
    await soon(async () => expect(await sh(h1, "nft list table inet skep_ports")).not.toContain("9190"));
    // The same UDP client now reaches another container.
    await docker(h1, "run -d --name next --network aaa -p 9190:90/udp busybox sleep 3000");
    await serve(await placeOf(h1, "next"), "next");
    expect(await fromClient(udp)).toEqual([`next ${client}`]);
  });

  test("the ports follow the default route when a container joins and leaves a network", async () => {
    await docker(h1, "run -d --name moved -p 9200:80 busybox sleep 3000");
    await serve(await placeOf(h1, "moved"), "moved");
    for (const step of ["connect front", "connect aaa", "disconnect aaa"]) {
      await docker(h1, `network ${step} moved`);
      expect(await fromClient(`tcp://${h1.address}:9200`), step).toEqual([`moved ${client}`]);
      expect(names(await ask(h1, "tcp://127.0.0.1:9200", "tcp://[::1]:9200")), step).toEqual(["moved", "moved"]);
    }
  });

  test("a container in a network with IPv6 answers over both families", async () => {
    await docker(h2, "run -d --name both --network six -p 9300:80 -p 9390:90/udp busybox sleep 3000");
    await serve(await placeOf(h2, "both"), "both");
    const targets = [h2.address, "[fd30::2]"].flatMap((ip) => [`tcp://${ip}:9300`, `udp://${ip}:9390`]);
    expect(names(await ask(outside, ...targets))).toEqual(targets.map(() => "both"));
    expect(names(await ask(h2, "tcp://[::1]:9300", "tcp://[fd30::2]:9300"))).toEqual(["both", "both"]);
  });

  test("a large answer finds its way through a narrow path", async () => {
    await sh(h3, `ip route replace ${client} via ${outside.address} mtu lock 1200`);
    const targets = [8080, 8081].map((port) => `tcp://${h3.address}:${port}?bytes=20000000`);
    expect(await fromClient(...targets)).toEqual([`web ${client}`, `edge ${client}`]);
  });

  test("explain says whether the address is kept, and a wrong label is refused", async () => {
    const explain = async (name: string) => (await h1.skep(["service", "explain", name])).stdout;
    expect(await explain("web")).toContain("The client IP address is preserved");
    expect(await explain("inner")).toContain("because all its networks are internal");
    await expect(docker(h1, "service update -d --label-add skep.client-address=yes web")).rejects.toThrow(
      "must be keep",
    );
  });

  test("a port without a label shows no client as a neighbour, and a fixed address is also the source of connections", async () => {
    const task =
      "image: busybox, command: sleep 3000, stop_grace_period: 0s, deploy: {placement: {constraints: [node.hostname==h1]}}";
    const file = `services:
      a: {${task}, ports: ["8083:80", "8093:90/udp", {mode: host, published: 9003, target: 80}], networks: {default: {ipv4_address: 10.0.7.2}}}
      b: {${task}, networks: {default: {ipv4_address: 10.0.7.3}}}
networks: {default: {ipam: {config: [{subnet: 10.0.7.0/24}]}}}`;
    await h1.skep("stack deploy -d --resolve-image=never -c - s".split(" "), { input: file });
    await create(h2, "bare -p 8084:80");
    const [, b] = await Promise.all([serveTask(h1, "s_a"), serveTask(h1, "s_b"), serveTask(h2, "bare")]);
    await soon(async () => expect(new Set(await fromClient(...mesh(8083, 8093)))).toEqual(new Set([`s_a ${client}`])));
    const overIpv6 = nodes.flatMap(({ number }) => [`tcp://[fd30::${number}]:8083`, `udp://[fd30::${number}]:8093`]);
    const within = [h1, h2].map(({ address }) => `tcp://${address}:8083?from=10.0.1.77`);
    const targets = [...overIpv6, ...within];
    expect(await ask(outside, ...targets)).toEqual(targets.map(() => "s_a 192.0.0.8"));
    // The engine's proxy relays IPv6 for a host port.
    expect((await ask(outside, "tcp://[fd30::1]:9003"))[0]).toMatch(/^s_a (?!10\.0\.7\.)/);
    for (const host of nodes)
      await soon(async () =>
        expect(await ask(host, "tcp://127.0.0.1:8083", "tcp://[::1]:8084")).toEqual([
          "s_a 192.0.0.8",
          "bare 192.0.0.8",
        ]),
      );
    expect(await ask(b, "tcp://10.0.7.2:80", "udp://10.0.7.2:90", "tcp://10.0.7.3:80")).toEqual([
      "s_a 10.0.7.3",
      "s_a 10.0.7.3",
      "s_b 10.0.7.3",
    ]);
  });

  test("the label masquerade shows every client as a node", async () => {
    await create(h2, "masked --label skep.client-address=masquerade -p 8085:80");
    await serveTask(h2, "masked");
    await soon(async () => expect((await fromClient(`tcp://${h3.address}:8085`))[0]).toMatch(/^masked 10\.255\./));
  });

  test("all ports work while the daemon is away, and a new daemon changes none of them", async () => {
    const rules = () => sh(h1, "nft -a list map inet skep_ports ports; ip route show table all proto 202");
    const before = await rules();
    await h1.killDaemon("SIGTERM");
    await allAnswer();
    await h1.startDaemon();
    await soon(async () => expect(await docker(h1, "node ls --format {{.Status}}")).toBe("Ready\nReady\nReady"));
    await allAnswer();
    expect(await rules()).toBe(before);
    for (const host of nodes)
      expect(host.daemon.log(10_000)).not.toMatch(
        /repairing overlay.*(host ports|sender|isolation|balance)|cannot update/,
      );
  });

  test("a link of the host keeps its addresses among the aliases, and no client reaches an alias", async () => {
    const twin = await addressOf(h1, web.id, "front");
    const aliasOf = async () =>
      (await sh(h1, "nft list map inet skep_ports aliases")).split(`${twin} : `)[1]?.match(/[\d.]+/)?.[0] ?? "";
    const first = await aliasOf();
    await sh(outside, `ip addr add ${first} peer 169.254.223.1 dev eth0`);
    await sh(h1, `ip addr add 169.254.223.1 peer ${first} dev eth0; nft flush chain inet skep_ports c_guard`);
    await soon(async () => expect([first, ""]).not.toContain(await aliasOf()));
    await soon(async () => expect(names(await ask(h1, `tcp://${first}:80`))).toEqual(["real"]));
    await soon(allAnswer);
    const alias = await aliasOf();
    await sh(outside, `ip route add ${alias} via ${h1.address}`);
    const answers = await Promise.all([outside, web].map((from) => ask(from, `tcp://${alias}:80`)));
    expect(names(answers.flat())).not.toContain("web");
  });

  test("a firewall reload and lost routes are repaired", async () => {
    await sh(h1, `ip route flush proto 202; ${inBalancer} ip rule del pref 20; nft delete table inet skep_ports`);
    await soon(() => sh(h1, "nft list table inet skep_ports"));
    await soon(allAnswer);
  });

  test("a node that leaves keeps no rule and no route", async () => {
    await h2.skep(["swarm", "leave"]);
    await untilClean(h2);
    expect(await sh(h2, "ip route show table all proto 202")).toBe("");
  });
});

async function allAnswer(): Promise<void> {
  const targets = [`tcp://${h1.address}:9000`, `udp://${h1.address}:9090`, ...mesh(8080, 8090)];
  expect(await fromClient(...targets)).toEqual(targets.map(() => `web ${client}`));
  expect(names(await ask(h1, "tcp://127.0.0.1:9000", "tcp://[::1]:9200"))).toEqual(["web", "moved"]);
}

function mesh(tcp: number, udp: number): readonly string[] {
  return nodes.flatMap(({ address }) => [`tcp://${address}:${tcp}`, `udp://${address}:${udp}`]);
}

function create(on: Host, words: string): Promise<string> {
  const flags = `-d --no-resolve-image --stop-grace-period 0s --constraint node.hostname==${on.name}`;
  return docker(h1, `service create ${flags} --name ${words} busybox sleep 3000`);
}

function fromClient(...targets: readonly string[]): Promise<readonly string[]> {
  return ask(outside, ...targets.map((target) => `${target}${target.includes("?") ? "&" : "?"}from=${client}`));
}
