// The proxy's life on real hosts: h1 runs under systemd, and h2 gets firewalls.

import { afterAll, beforeAll, expect, onTestFailed, test } from "vitest";
import { needs } from "../../support/programs.ts";
import { documentedPorts, sh, startFirewalld, startUfw } from "../support/firewalls.ts";
import { eventually, type Host, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { cgroupOf } from "../support/run-directory.ts";
import { proxyPids, siteImage, Visitor } from "../support/site-traffic/index.ts";
import { Systemd } from "../support/systemd.ts";

const url = "https://shop.sites.test/";
const slowly = { timeout: 90_000, interval: 500 };
const programs = ["haproxy", "openssl", "systemd", "ufw", "firewalld", "dbus-daemon"];

onRealHosts(...needs(programs, "the proxy of a node"), () => {
  let hosts: Hosts;
  let h1: Host;
  let h2: Host;
  let systemd: Systemd;
  let visitor: Visitor;
  // systemd renames its host, and `sh` refuses that host. These scripts only read.
  const read = async (host: Host, script: string) => (await host.exec(["sh", "-ec", script])).stdout.trim();
  const traces = (host: Host) => read(host, "ls /run | grep skep-proxy || :; nft list tables | grep skep_sites || :");
  const isGone = async (host: Host) => (await proxyPids(host)).length === 0 && (await traces(host)) === "";
  const nodeText = () => systemd.skep("node", "inspect", "h2");
  const doctor = async () => {
    const { stdout } = await h2.skep(["doctor"], { mayFail: true, timeoutMs: 120_000 });
    return stdout.match(/^h2 +sites .*(\n +Remedy.*)?/gm)?.join("\n") ?? stdout;
  };

  beforeAll(async () => {
    hosts = await startHosts(2, { images: [siteImage] });
    [h1, h2] = [hosts.host(1), hosts.host(2)];
    [systemd, visitor] = await Promise.all([Systemd.start(h1, cgroupOf(hosts.run, "systemd1")), Visitor.start(hosts)]);
    await Promise.all([systemd.systemctl("start", "skep.service"), h2.startDaemon()]);
    await systemd.skep("swarm", "init", "--advertise-addr", h1.address, "--dispatcher-heartbeat", "20s");
    const token = await systemd.skep("swarm", "join-token", "-q", "worker");
    await h2.skep(["swarm", "join", "--token", token, `${h1.address}:2377`]);
    const bundle = `${visitor.directory}/bundle`;
    await h1.exec(["tee", bundle], { input: visitor.authority.bundle(["shop.sites.test"]) });
    await systemd.skep("secret", "create", "tls", bundle);
  }, 400_000);

  afterAll(() => hosts?.end());

  test("starts only with the first site, once its port is free", async () => {
    onTestFailed(() => console.error(h2.daemon.log(30)));
    const onH2 = ["--constraint", "node.hostname==h2"];
    await systemd.skep("service", "create", "-d", "--name", "shop", ...onH2, "-p", "8080:80", siteImage.name);
    await visitor.untilServed(h1, "http://shop.sites.test:8080/");
    expect([await isGone(h1), await isGone(h2)]).toEqual([true, true]);

    const other = await h2.start(["busybox", "httpd", "-f", "-p", "80"], `${h2.directory}/httpd.log`);
    const labels = ["skep.http=shop.sites.test:80", "skep.http.certificate=tls"];
    await systemd.skep("service", "update", "-d", ...labels.flatMap((label) => ["--label-add", label]), "shop");
    await visitor.untilServed(h1, url);
    await expect.poll(() => h2.daemon.log(50), slowly).toContain("another program is using port 80");
    expect(await doctor()).toMatch(/FAILURE +The reverse proxy needs port 80\/tcp, which another process is using/);
    await other.end("SIGKILL");
    await visitor.untilServed(h2, url);
  });

  test("tells the task the real client, and nobody else reaches the internal port", async () => {
    await sh(h2, "ip addr add fd30::2/64 dev eth0 nodad");
    await visitor.machine.run("ip addr add fd30::240/64 dev eth0 nodad".split(" "));
    const clientAt = async (address: string) =>
      JSON.parse(await visitor.get({ address }, `${url}headers`, "-H", "X-Forwarded-For: 192.0.2.1"))[
        "x-forwarded-for"
      ];
    expect([await clientAt(h1.address), await clientAt("[fd30::2]")]).toEqual([visitor.address, "fd30::240"]);

    const port = /stable:\w+:(\d+)/.exec(await sh(h2, "cat /run/skep-proxy-*/*/routes.map"))?.[1];
    const fetch = (address: string, at = port) =>
      `busybox timeout 8 busybox wget -Y off -qO /dev/null http://${address}:${at}/ && echo open || echo closed`;
    expect(await sh(h2, `setpriv --reuid 65529 ${fetch("169.254.202.2")}`)).toBe("open");
    // The published port shows that each client works.
    const tries = [fetch(h2.address, "8080"), fetch("169.254.202.2"), fetch(h2.address)].join("; ");
    await visitor.machine.run(["ip", "route", "add", "169.254.202.2", "via", h2.address]);
    const [task] = await h2.containers();
    const answers = await Promise.all([
      visitor.machine.run(["sh", "-c", tries]),
      h2.docker(["exec", task?.id ?? "", "sh", "-c", tries], { to: "engine" }),
    ]);
    expect(answers.map(({ stdout }) => stdout)).toEqual(Array(2).fill("open\nclosed\nclosed\n"));
    expect(await sh(h2, "nft list table inet skep_sites")).toContain('ct timeout set "brief"');
  });

  test("outlives the unit, and the next daemon adopts it", async () => {
    const before = await proxyPids(h1);
    const [pid] = before;
    expect(await read(h1, `ps -o uid=,ni= ${pid}; ls -A /proc/${pid}/root`)).toMatch(
      /^65529 +0\ncheck.sock\nhop.sock\nretries.sock$/,
    );
    await systemd.systemctl("stop", "skep.service");
    await visitor.get(h1, url);
    await systemd.systemctl("start", "skep.service");
    await expect.poll(() => read(h1, "ss -xH"), slowly).toMatch(/ \.\.\/\d+\/control\.sock/);
    await visitor.get(h1, url);
    expect(await proxyPids(h1)).toEqual(before);
  });

  test.for(["KILL", "STOP"])("starts again after the signal %s", async (signal) => {
    const [pid = ""] = await proxyPids(h2);
    await sh(h2, `kill -${signal} ${pid}`);
    await expect.poll(() => proxyPids(h2), slowly).not.toContain(pid);
    await visitor.untilServed(h2, url);
  });

  test("a firewall that closes the ports is named, with the command that opens them", {
    timeout: 600_000,
  }, async () => {
    await sh(h2, "nft 'add table inet own; add chain inet own in { type filter hook input priority 0; }'");
    await sh(h2, "nft 'add rule inet own in tcp dport { 80, 443 } drop'");
    expect(await doctor()).toMatch(/port 80\/tcp, which the nft chain inet own in blocks/);
    const warned = () => visitor.get(h2, "http://shop.sites.test/").catch(nodeText);
    await expect.poll(warned, slowly).toContain("drops connections to sites on port 80/tcp");
    await sh(h2, "nft delete table inet own");
    await expect.poll(() => warned().then(nodeText), slowly).not.toContain("drops connections to");

    await startUfw(h2, documentedPorts("worker", "private"));
    expect(await doctor()).toMatch(/Run: ufw allow 80\/tcp.*Run: ufw allow 443\/tcp/s);
    await sh(h2, "ufw allow 80/tcp; ufw allow 443/tcp");
    expect(await doctor()).toMatch(/ok +haproxy is installed, and no firewall rule blocks/);
    await visitor.untilServed(h2, url);
    await sh(h2, "ufw disable");

    // At a boot, the firewall starts before the engine, which then puts its bridges into a zone.
    await h2.engine.stop();
    await startFirewalld(h2, documentedPorts("worker", "private"));
    await h2.startEngine();
    expect(await doctor()).toContain("firewall-cmd --permanent --add-port=443/tcp");
    await sh(h2, "firewall-cmd --permanent --add-port=80/tcp --add-port=443/tcp && firewall-cmd --reload");
    expect(await doctor()).toMatch(/ok +haproxy is installed, and no firewall rule blocks/);
    await visitor.untilServed(h2, url);
  });

  test("ends with its keys at the label off, when the node leaves, and with the last site", async () => {
    const untilGone = (host: Host) =>
      eventually(() => isGone(host), { what: "no proxy", withinMs: 90_000, everyMs: 500 });
    await systemd.skep("node", "update", "--label-add", "skep.http=off", "h2");
    await untilGone(h2);
    await systemd.skep("node", "update", "--label-rm", "skep.http", "h2");
    await visitor.untilServed(h2, url);
    await h2.skep(["swarm", "leave"]);
    expect(await isGone(h2)).toBe(true);
    await systemd.skep("service", "rm", "shop");
    await untilGone(h1);
  });
});
