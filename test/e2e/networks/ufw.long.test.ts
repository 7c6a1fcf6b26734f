// Published ports on a host with ufw. h1 starts with the last release, and h2 is a client with two addresses.

import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import type { Diagnostic } from "../../../src/cli/doctor/diagnostic.ts";
import type { ProblemList } from "../../../src/docker/index.ts";
import { needs } from "../../support/programs.ts";
import { sh, startUfw } from "../support/firewalls.ts";
import { Hosts } from "../support/hosts.ts";
import { type Host, startHosts, web } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { docker, page, taskOn } from "../support/plain-containers.ts";
import { addIpv6, office, openPorts, type Source } from "../support/port-scan.ts";
import { hasRelease, lastRelease, releasedProgram } from "../support/release.ts";
import { startSwarm } from "../support/swarm.ts";

const create = "service create -d --no-resolve-image --stop-signal KILL";
const patiently = { timeout: 60_000, interval: 300 };

onRealHosts(...needs(["ufw", "curl"], "published ports on a host with ufw"), () => {
  let hosts: Hosts;
  let [h1, client] = [] as unknown as [Host, Host];
  let checkout: readonly string[];

  const open = (ports: readonly number[], from?: Source) => openPorts(client, h1, ports, from);
  const problems = async (): Promise<string> => {
    const { json } = await h1.daemon.http.ok("GET", "/skep/v1/problems?kind=firewall-bypassed");
    return (json as ProblemList).Problems.map(({ Message }) => Message).join("\n");
  };
  const doctor = async () => {
    const { stdout } = await h1.skep(["doctor", "--format", "json"], { mayFail: true });
    const all = stdout.trim().split("\n");
    return all.flatMap((line) => JSON.parse(line) as Diagnostic).filter(({ Check }) => Check === "firewall");
  };

  beforeAll(async () => {
    hosts = await startHosts(2, { images: [web("1")] });
    [h1, client] = [hosts.host(1), hosts.host(2)];
    await client.engine.stop();
    await Promise.all([addIpv6(h1), addIpv6(client), sh(client, `ip addr add ${office}/24 dev eth0`)]);
    await startUfw(h1, ["8000/tcp"]);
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

  test.runIf(hasRelease(lastRelease))("an upgrade closes no port, and each waits for a new rule", async () => {
    await sh(h1, "ufw deny 8002/tcp");
    await docker(
      h1,
      `${create} --name old -p 8000:80 -p 8001:80 -p 8002:80 -p mode=host,published=8003,target=80 web:1`,
    );
    const ports = [8000, 8001, 8002, 8003];
    await expect.poll(() => open(ports), patiently).toEqual(ports);
    const task = await taskOn(h1, "old");
    expect((await doctor()).map(({ Message }) => /port (\d+).tcp is open to everyone/.exec(Message)?.[1])).toEqual([
      "8001",
      "8002",
      "8003",
    ]);

    for (const _ of ["upgrade", "restart"]) {
      await h1.killDaemon("SIGTERM");
      h1.daemon.program = checkout;
      await h1.startDaemon();
      await expect.poll(async () => (await problems()).match(/800\d/g), patiently).toEqual(["8001", "8002", "8003"]);
      expect(await open(ports)).toEqual(ports);
    }
    expect(await taskOn(h1, "old")).toBe(task);
    await expect(docker(h1, "service update -d --env-add A=1 old")).rejects.toThrow("'ufw deny 8001/tcp'");

    await sh(h1, `ufw allow 8001/tcp; ufw reject 8002/tcp; ufw allow from ${office} to any port 8003 proto tcp`);
    await expect.poll(problems, patiently).toBe("");
    expect([await open(ports), await open(ports, "office")]).toEqual([
      [8000, 8001],
      [8000, 8001, 8003],
    ]);
    await docker(h1, "service update -d --env-add A=1 old");
    await docker(h1, "service rm old");
  });

  const mesh = 8080;
  /** Of a task on an overlay network with IPv6, and of one on the engine's bridge. */
  const overlay = 8081;
  const bridge = 8082;
  const all = [mesh, overlay, bridge];

  test("a new port is closed from its first moment, but not to the host and its tasks", async () => {
    const seen = new Set<number>();
    let isStarting = true;
    const watching = (async () => {
      while (isStarting) for (const port of await open(all)) seen.add(port);
    })();
    const words = `${create} --name web --network app -p ${mesh}:80 -p mode=host,published=${overlay},target=80 web:1`;
    const { stdout, stderr } = await h1.docker(words.split(" "), { to: "skep" });
    await docker(h1, `${create} --name plain -p mode=host,published=${bridge},target=80 -p mode=host,target=80 web:1`);
    for (const port of all)
      await expect
        .poll(() => sh(h1, `curl -s --noproxy '*' -m 3 ${h1.address}:${port} || :`), patiently)
        .toContain("web 1");
    isStarting = false;
    await watching;
    expect(stdout + stderr).toContain("On h1, ufw has no rule for the published ports 8080/tcp, 8081/tcp");
    const chosen = (await docker(h1, `port ${await taskOn(h1, "plain")}`)).match(/\d{5}$/m)?.[0];
    expect([...seen, ...(await open([...all, Number(chosen)])), ...(await open(all, "IPv6"))]).toEqual([]);
    expect(await sh(h1, `curl -s --noproxy '*' -m 3 ${h1.address}:${chosen}`)).toContain("web 1");
    for (const service of ["web", "plain"])
      expect(await page(h1, await taskOn(h1, service), `${h1.address}:${mesh}`)).toContain("web 1");
    expect(await problems()).toBe("");
    expect(await doctor()).toMatchObject([{ Severity: "ok", Message: expect.stringMatching(/but closed .*8080/) }]);
  });

  test("allow opens it, to everyone or to one client, and over IPv6", async () => {
    await sh(h1, "ufw allow 8080:8082/tcp");
    for (const from of ["stranger", "IPv6"] as const) await expect.poll(() => open(all, from), patiently).toEqual(all);
    await sh(h1, `ufw prepend deny from ${client.address}`);
    await expect.poll(() => open(all), patiently).toEqual([]);
    await sh(h1, `ufw delete deny from ${client.address}; ufw delete allow 8080:8082/tcp`);
    await sh(
      h1,
      `ufw allow from ${office} to any port 8080,8081 proto tcp; ufw allow in on eth0 to any port ${bridge}`,
    );
    await expect.poll(() => open(all), patiently).toEqual([bridge]);
    expect([await open(all, "office"), await open(all, "IPv6")]).toEqual([all, [bridge]]);
  });

  test("a reload succeeds, and neither it nor a stopped daemon changes a port", async () => {
    let isReloading = true;
    const reloading = sh(h1, "ufw reload; ufw reload; ufw reload; sleep 3").finally(() => {
      isReloading = false;
    });
    while (isReloading) expect(await open(all)).toEqual([bridge]);
    await reloading;
    expect(await sh(h1, "iptables -S INPUT")).toContain("-P INPUT DROP");
    await h1.killDaemon();
    expect([await open(all), await open(all, "office")]).toEqual([[bridge], all]);
    await h1.startDaemon();
    expect(await open(all)).toEqual([bridge]);
  });

  test("disable opens all ports, enable closes them again, and a deleted copy comes back", async () => {
    await sh(h1, "ufw disable");
    await expect.poll(() => open(all), patiently).toEqual(all);
    await sh(h1, "ufw --force enable");
    await expect.poll(() => open(all), patiently).toEqual([bridge]);
    await sh(h1, "nft flush chain inet skep_input c_pre");
    await expect.poll(() => open(all), patiently).toEqual([bridge]);
  });

  test("a rule that Skep does not understand is a problem, and limit admits five connections", async () => {
    const rule = `ufw-before-input -p tcp --dport ${mesh} -m length --length 1:1000 -j ACCEPT`;
    await sh(h1, `iptables -I ${rule}`);
    await expect.poll(problems, patiently).toMatch(/does not apply to 8080\/tcp: -A ufw-before-input .*-m length/);
    expect(await open([mesh])).toEqual([]);
    await sh(h1, `iptables -D ${rule}; ufw limit ${mesh}/tcp`);
    await expect.poll(() => sh(h1, "nft list table inet skep_input"), patiently).toContain("update @recent_ipv4");
    await expect.poll(problems, patiently).toBe("");
    expect(await open(Array(8).fill(mesh))).toHaveLength(5);
    expect(await doctor()).toMatchObject([{ Message: expect.not.stringContaining("8080") }]);
    await sh(h1, `ufw delete limit ${mesh}/tcp`);
    await expect.poll(() => sh(h1, "nft list table inet skep_input"), patiently).not.toContain("update @");
  });

  test("the engine's own ports stay open, and doctor says so", async () => {
    const id = await docker(h1, "run -d -p 9000:80 web:1");
    await expect.poll(() => open([9000]), patiently).toEqual([9000]);
    expect(await doctor()).toMatchObject([{ Code: "firewall-bypassed", Message: expect.stringContaining("9000/tcp") }]);
    await docker(h1, `rm -f ${id}`);
  });

  test("after a boot, no closed port answers for a moment", async () => {
    await h1.shutDown("power cut");
    await h1.powerOn();
    await sh(h1, `for each in ufw default; do mount --bind ${h1.directory}/_etc_$each /etc/$each; done`);
    await sh(h1, "/lib/ufw/ufw-init start quiet");
    await h1.startEngine();
    const started = h1.startDaemon();
    const seen = new Set<number>();
    await expect
      .poll(
        async () => {
          for (const port of await open(all)) seen.add(port);
          return await open(all, "office");
        },
        { ...patiently, timeout: 150_000 },
      )
      .toEqual(all);
    await started;
    expect([...new Set([...seen, ...(await open(all))])]).toEqual([bridge]);
  }, 300_000);

  test("a node that leaves removes the copy", async () => {
    await h1.skep(["swarm", "leave", "--force"]);
    await expect.poll(() => sh(h1, "nft list tables"), patiently).not.toContain("skep");
  });
});
