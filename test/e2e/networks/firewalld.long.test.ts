// Published ports on a host with firewalld. h1 starts with the last release, and h2 is a client with two addresses.

import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import type { ProblemList } from "../../../src/docker/index.ts";
import { needs } from "../../support/programs.ts";
import { sh, startFirewalld } from "../support/firewalls.ts";
import { Hosts } from "../support/hosts.ts";
import { type Host, startHosts, web } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { docker, page, taskOn } from "../support/plain-containers.ts";
import { addIpv6, office, openPorts, type Source } from "../support/port-scan.ts";
import { hasRelease, lastRelease, releasedProgram } from "../support/release.ts";
import { startSwarm } from "../support/swarm.ts";

const create = "service create -d --no-resolve-image --stop-signal KILL";
const patiently = { timeout: 60_000, interval: 300 };

onRealHosts(...needs(["firewalld", "dbus-daemon", "curl"], "published ports on a host with firewalld"), () => {
  let hosts: Hosts;
  let [h1, client] = [] as unknown as [Host, Host];
  let checkout: readonly string[];
  let restartFirewalld: () => Promise<void>;

  const open = (ports: readonly number[], from?: Source) => openPorts(client, h1, ports, from);
  const problems = async () =>
    ((await h1.daemon.http.ok("GET", "/skep/v1/problems?kind=firewall-bypassed")).json as ProblemList).Problems;
  const doctor = async () => (await h1.skep(["doctor"], { mayFail: true })).stdout;
  /** The commands that a message quotes. */
  const commandsIn = (text: string) => text.match(/firewall-cmd [^']+/g) ?? [];

  beforeAll(async () => {
    hosts = await startHosts(2, { images: [web("1")] });
    [h1, client] = [hosts.host(1), hosts.host(2)];
    await Promise.all([client.engine.stop(), h1.engine.stop()]);
    await Promise.all([addIpv6(h1), addIpv6(client), sh(client, `ip addr add ${office}/24 dev eth0`)]);
    restartFirewalld = await startFirewalld(h1, ["8000/tcp"]);
    await h1.startEngine();
    checkout = h1.daemon.program;
    if (hasRelease(lastRelease)) h1.daemon.program = releasedProgram(lastRelease);
    await startSwarm(new Hosts(hosts.run, [h1]));
    await docker(h1, "network create -d overlay --ipv6 app");
  }, 300_000);
  afterEach(async ({ task }) => {
    if (task.result?.state === "fail")
      console.error(h1.daemon.log(20), await sh(h1, "nft list table inet skep_input || :"));
  });
  afterAll(() => hosts?.end());

  test.runIf(hasRelease(lastRelease))("an upgrade closes no port, and each follows the chosen remedy", async () => {
    await docker(h1, `${create} --name old -p 8000:80 -p 8001:80 -p mode=host,published=8002,target=80 web:1`);
    const ports = [8000, 8001, 8002];
    await expect.poll(() => open(ports), patiently).toEqual(ports);
    const task = await taskOn(h1, "old");
    await h1.killDaemon("SIGTERM");
    h1.daemon.program = checkout;
    await h1.startDaemon();
    await expect.poll(async () => (await problems()).length, patiently).toBe(2);
    expect([await open(ports), await taskOn(h1, "old")]).toEqual([ports, task]);
    await expect(docker(h1, "service update -d --env-add A=1 old")).rejects.toThrow("although firewalld does not");

    const remedies = commandsIn(JSON.stringify(await problems()).replaceAll('\\"', '"'));
    const keep = remedies.find((each) => each.includes("--add-port=8001"))?.replaceAll("ZONE", "public");
    await sh(h1, `${keep}; ${remedies.find((each) => each.includes("port=8002 protocol=tcp reject"))}`);
    await expect.poll(problems, patiently).toEqual([]);
    expect(await open(ports)).toEqual([8000, 8001]);
    await docker(h1, "service rm old");
  });

  const mesh = 8080;
  const overlay = 8081;
  const bridge = 8082;
  const all = [mesh, overlay, bridge];

  test("a new port is closed from its first moment, until the command that the deploy prints", async () => {
    const seen = new Set<number>();
    let isStarting = true;
    const watching = (async () => {
      while (isStarting) for (const port of await open(all)) seen.add(port);
    })();
    await docker(
      h1,
      `${create} --name web --network app -p ${mesh}:80 -p mode=host,published=${overlay},target=80 web:1`,
    );
    const words = `${create} --name plain -p mode=host,published=${bridge},target=80 web:1`.split(" ");
    const { stdout, stderr } = await h1.docker(words, { to: "skep" });
    for (const port of all)
      await expect
        .poll(() => sh(h1, `curl -s --noproxy '*' -m 3 ${h1.address}:${port} || :`), patiently)
        .toContain("web 1");
    isStarting = false;
    await watching;
    expect([...seen, ...(await open(all)), ...(await open(all, "IPv6"))]).toEqual([]);
    for (const service of ["web", "plain"])
      expect(await page(h1, await taskOn(h1, service), `${h1.address}:${mesh}`)).toContain("web 1");
    expect([await problems(), await doctor()]).toEqual([[], expect.not.stringContaining("open to everyone")]);
    await sh(h1, commandsIn(stdout + stderr)[0] ?? "false");
    for (const from of ["stranger", "IPv6"] as const)
      await expect.poll(() => open(all, from), patiently).toEqual([bridge]);
  });

  test("a reload succeeds, and neither it nor a stopped daemon changes a port", async () => {
    let isReloading = true;
    const reloading = sh(h1, "firewall-cmd --reload; firewall-cmd --reload; sleep 3").finally(() => {
      isReloading = false;
    });
    while (isReloading) expect(await open([mesh, overlay])).toEqual([]);
    await reloading;
    await h1.killDaemon();
    expect(await open(all)).toEqual([bridge]);
    await h1.startDaemon();
    expect(await open(all)).toEqual([bridge]);
  });

  test("rich rules, ipsets and zones decide as for a program of the host", async () => {
    const expectOpen = async (change: string, stranger: readonly number[], ofOffice: readonly number[]) => {
      await sh(h1, change);
      await expect
        .poll(async () => [await open(all), await open(all, "office")], patiently)
        .toEqual([stranger, ofOffice]);
    };
    const rich = `rule family=ipv4 source address=${office} port port=${mesh} protocol=tcp log accept limit value=99/s`;
    await sh(h1, "firewall-cmd --permanent --new-ipset=banned --type=hash:net; firewall-cmd --reload");
    await expectOpen(`firewall-cmd --add-rich-rule='${rich}'`, [bridge], [mesh, bridge]);
    await expectOpen(`firewall-cmd --zone=trusted --add-source=${office}`, [bridge], all);
    await sh(h1, "firewall-cmd --zone=drop --add-source=ipset:banned");
    await expectOpen(`firewall-cmd --ipset=banned --add-entry=${client.address}`, [], all);
    await sh(h1, `firewall-cmd --ipset=banned --remove-entry=${client.address}`);
    await sh(h1, `firewall-cmd --zone=internal --add-port=${overlay}/tcp`);
    await expectOpen("firewall-cmd --zone=internal --add-interface=eth0", [overlay], all);
    expect(await problems()).toEqual([]);
    await restartFirewalld();
    await expectOpen("true", [bridge], [bridge]);
  });

  test("the engine's own ports stay open, and doctor says so", async () => {
    await docker(h1, "run -d -p 9000:80 web:1");
    await expect.poll(() => open([9000]), patiently).toEqual([9000]);
    expect(await doctor()).toContain("The published port 9000/tcp is open to everyone, although firewalld");
  });
});
