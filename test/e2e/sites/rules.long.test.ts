// The rules of a site on two hosts, of which one first runs release 0.8.

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { proxyUser } from "../../../src/worker/network/uplink.ts";
import { needs } from "../../support/programs.ts";
import { users } from "../../worker/sites/support.ts";
import { eventually, type Host, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { Pebble } from "../support/pebble.ts";
import { lastRelease, releasedProgram } from "../support/release.ts";
import { siteImage } from "../support/site-traffic/index.ts";
import { replaceDaemon, serviceContainers, startSwarm } from "../support/swarm.ts";

const name = "staging.example.com";
const ann = ["-u", "ann:sesame"];
const patiently = { timeout: 60_000, interval: 1_000 };
const nobody = 65_534;
const everyone = [0, 1000, nobody, proxyUser];
let hosts: Hosts;
let pebble: Pebble;
let first: Host;
let second: Host;

const skep = (line: string) => first.skep(line.split(" "), { timeoutMs: 180_000 });

async function curl({ address }: Host, url: string, ...flags: readonly string[]): Promise<string> {
  const common = [
    "curl",
    "-s",
    "-m",
    "20",
    "--noproxy",
    "*",
    "--cacert",
    pebble.rootFile,
    "--connect-to",
    `::${address}:`,
  ];
  return (await pebble.machine.run([...common, ...flags, url], { mayFail: true })).stdout;
}

/** The status from each host. */
async function statuses(flags: readonly string[] = [], url = `https://${name}/`): Promise<string> {
  const asked = hosts.all.map((host) => curl(host, url, "-o", "/dev/null", "-w", "%{http_code}", ...flags));
  return (await Promise.all(asked)).join(" ");
}

async function internalPortOf(site: string): Promise<string | undefined> {
  const routes = (await first.exec(["sh", "-c", `grep -h ^${site} /run/skep-proxy-*/*/routes.map`])).stdout;
  return /:(\d+),/.exec(routes)?.[1];
}

/** The users of a host that get the page. Without `address` they ask the site's internal port. */
async function usersReaching(host: Host, site: string, address?: string): Promise<readonly number[]> {
  const url = `http://${address ?? `169.254.202.2:${await internalPortOf(site)}`}/page`;
  const asked = everyone.map(async (user) => {
    const words = ["setpriv", `--reuid=${user}`, "curl", "-sm5", "--noproxy", "*", url];
    return (await host.exec(words, { mayFail: true })).stdout.includes("Shop") ? [user] : [];
  });
  return (await Promise.all(asked)).flat();
}

function deploy(labels: object, web: object = {}) {
  const app = (more: object) => ({ image: siteImage.name, user: "1000", deploy: { labels: more } });
  const services = {
    web: { ...app({ "skep.http": `${name}:80`, ...labels }), ...web },
    open: app({ "skep.http": "http://open.test:80" }),
  };
  const file = join(first.directory, "compose.json");
  writeFileSync(join(first.directory, "users"), `${users.ann}\n\n`);
  writeFileSync(file, JSON.stringify({ services, secrets: { users: { file: "users" } } }));
  return first.skep(["stack", "deploy", "--resolve-image=never", "-c", file, "staging"], {
    mayFail: true,
    timeoutMs: 180_000,
  });
}

onRealHosts(...needs(["haproxy", "pebble", "curl"], "the rules of a site", { timeout: 300_000 }), () => {
  beforeAll(async () => {
    hosts = await startHosts(2, { images: [siteImage] });
    [first, second] = [hosts.host(1), hosts.host(2)];
    second.daemon.program = releasedProgram(lastRelease);
    pebble = await Pebble.start(hosts);
    await pebble.point(name, [second]);
    await startSwarm(hosts);
    await skep(`swarm update --dispatcher-heartbeat 20s ${pebble.flags.join(" ")}`);
  }, 400_000);
  afterEach(async ({ task }) => {
    if (task.result?.state === "fail")
      console.error((await skep("site ls")).stdout, first.daemon.log(15), second.daemon.log(15));
  });
  afterAll(() => hosts?.end());

  test("a node of 0.10 enforces a password before and after its upgrade", async () => {
    expect(await deploy({})).toMatchObject({ code: 0 });
    expect(await statuses()).toBe("200 200");
    const before = await serviceContainers(hosts, "staging_web");
    expect(await deploy({ "skep.http.password": "users" })).toMatchObject({ code: 0 });
    expect([await statuses(), await statuses(ann), await statuses([], "http://open.test/")]).toEqual([
      "401 401",
      "200 200",
      "200 200",
    ]);
    expect([await usersReaching(second, name), await usersReaching(second, "open.test")]).toEqual([
      [proxyUser],
      [proxyUser],
    ]);
    await expectRenewal();
    await replaceDaemon(hosts, second, first.daemon.program, first);
    await expect.poll(() => statuses(ann), patiently).toBe("200 200");
    expect(await statuses()).toBe("401 401");
    expect(await usersReaching(second, name)).toEqual([proxyUser]);
    await expect.poll(() => usersReaching(second, "open.test"), patiently).toEqual([proxyUser]);
    expect((await serviceContainers(hosts, "staging_web")).map(({ id }) => id)).toEqual(before.map(({ id }) => id));
  });

  test("the internal port is closed to other machines, to containers and to the host's users", async () => {
    const port = await internalPortOf(name);
    expect(await usersReaching(first, name)).toEqual([proxyUser]);
    const url = `http://169.254.202.2:${port}/page`;
    const wget = ["timeout", "3", "wget", "-qO-", url];
    const inContainer = async (...flags: readonly string[]) =>
      (
        await first.docker(["run", "--rm", "--init", ...flags, siteImage.name, ...wget], {
          to: "engine",
          mayFail: true,
        })
      ).stdout;
    expect(await inContainer("--network=host", `--user=${proxyUser}`)).toContain("Shop");
    for (const user of [0, nobody]) expect(await inContainer("--network=host", `--user=${user}`)).toBe("");
    expect([await inContainer("--network=host", "--user=1000"), await inContainer()]).toEqual(["", ""]);
    const inTask = await first.skep([
      "service",
      "exec",
      "staging_open",
      "sh",
      "-c",
      `${wget.join(" ")} || echo closed`,
    ]);
    expect(inTask.stdout).toBe("closed\n");
    expect(await statuses([], `http://${name}:${port}/`)).toBe("000 000");
    await pebble.machine.run(["ip", "route", "add", "169.254.202.2", "via", first.address]);
    expect((await pebble.machine.run(["curl", "-sm3", "--noproxy", "*", url], { mayFail: true })).stdout).toBe("");
  });

  test("a host port opens no other port of its task, and published ports still serve all users", async () => {
    const ports = "-p mode=host,published=9000,target=80 -p 8080:80";
    await skep(
      `service create -q --no-resolve-image --name side --constraint node.role==manager ${ports} ${siteImage.name}`,
    );
    for (const address of ["127.0.0.1:9000", "[::1]:9000", "127.0.0.1:8080", "[::1]:8080"])
      await expect.poll(() => usersReaching(first, name, address), patiently).toEqual(everyone);
    const aliases = (await first.exec(["nft", "list map inet skep_ports aliases"])).stdout;
    const alias = /169\.254\.[\d.]+/.exec(aliases)?.[0] ?? expect.unreachable();
    expect(await usersReaching(first, name, `${alias}:80`)).toEqual([]);
    await skep("service rm side");
  });

  test("a cookie keeps its task through each node and a new replica", async () => {
    await skep("service update --http-sticky true --replicas 2 staging_web");
    const cookies = new Map<string, string>();
    const visit = async () => {
      const [, cookie = "", task = ""] =
        /set-cookie: (.*?);.*Secure.*\r\n\r\n(.*)/s.exec(await curl(first, `https://${name}/`, "-i", ...ann)) ?? [];
      return cookies.set(cookie, task).size;
    };
    await expect.poll(visit, { ...patiently, interval: 50 }).toBe(2);
    await skep("service scale staging_web=3");
    for (const [cookie, task] of cookies)
      for (const host of [first, first, second, second])
        expect(await curl(host, `https://${name}/`, "-b", cookie, ...ann)).toBe(task);
    await skep("service scale staging_web=1");
    for (const cookie of cookies.keys()) expect(await statuses(["-b", cookie, ...ann])).toBe("200 200");
  });

  test("an address list believes only a trusted proxy, and the log shows what it saw", async () => {
    const file = join(first.directory, "followed");
    const follower = await first.start(
      [
        "env",
        `SKEP_HOST=unix://${first.daemon.socketPath}`,
        ...first.daemon.program,
        "site",
        "logs",
        "-f",
        "--format",
        "{{.Node}} {{.Client}} {{.Status}} {{.Path}}",
        name,
      ],
      file,
    );
    await skep("service update --http-allow 192.0.2.0/24 staging_web");
    const forwarded = [...ann, "-H", "X-Forwarded-For: 192.0.2.1"];
    expect(await statuses(forwarded)).toBe("403 403");
    await skep(`swarm update --trusted-proxy ${pebble.address}`);
    await expect.poll(() => statuses(forwarded), patiently).toBe("200 200");
    await statuses(forwarded, `https://${name}/seen?key=secret`);
    const seen = () =>
      readFileSync(file, "utf8")
        .split("\n")
        .filter((line) => line.includes("/seen"))
        .sort();
    await expect.poll(seen, patiently).toEqual(["h1 192.0.2.1 200 /seen", "h2 192.0.2.1 200 /seen"]);
    await skep(`swarm update --proxy-protocol ${pebble.address}`);
    await expect.poll(() => statuses(["--haproxy-protocol", ...forwarded]), patiently).toBe("200 200");
    expect(await statuses(["--haproxy-protocol"], "http://any/.well-known/skep/health")).toBe("200 200");
    await skep("swarm update --proxy-protocol none --trusted-proxy none");
    await replaceDaemon(hosts, second, first.daemon.program, first);
    expect((await skep("site logs")).stdout.match(/seen /g)).toHaveLength(2);
    expect(seen()).toHaveLength(2);
    await follower.end("SIGTERM");
  });

  test("no rollback opens the site, also if the release with the password fails", async () => {
    const guarded = { "skep.http.password": "users" };
    expect(await deploy({ "skep.http.password": "none", "skep.http.allow": "all" })).toMatchObject({ code: 0 });
    expect(await statuses()).toBe("200 200");
    expect((await deploy(guarded, { entrypoint: "false" })).stderr).toContain("rolled back");
    await first.docker(["service", "scale", "staging_web=2"], { to: "skep" });
    await first.docker(["service", "rollback", "staging_web"], { to: "skep" });
    expect([await statuses(), await statuses(ann)]).toEqual(["401 401", "200 200"]);
    expect(await deploy({ ...guarded, "skep.http.allow": "192.0.2.0/24" })).toMatchObject({ code: 0 });
  });

  test("a stop-first site returns behind the password that its failed release brought", async () => {
    const routed = "--label skep.http=http://solo.test:80 --mount src=solo,dst=/data";
    await skep(`service create -q --no-resolve-image --name solo --user 1000 ${routed} ${siteImage.name}`);
    const update = "service update -q --no-resolve-image --entrypoint false --http-password staging_users solo";
    expect(await first.skep(update.split(" "), { mayFail: true, timeoutMs: 180_000 })).toMatchObject({ code: 1 });
    await expect.poll(() => statuses(ann, "http://solo.test/")).toBe("200 200");
    expect(await statuses([], "http://solo.test/")).toBe("401 401");
    await skep("service rm solo");
  });

  test("Docker's --prune does not open the site of a renamed service", async () => {
    const file = join(first.directory, "renamed.json");
    const deployAs = (service: string, more: object) => {
      const labels = { "skep.http": "http://renamed.test:80", ...more };
      const services = { [service]: { image: siteImage.name, user: "1000", deploy: { labels } } };
      writeFileSync(file, JSON.stringify({ version: "3.8", services }));
      return first.docker(["stack", "deploy", "--prune", "--resolve-image=never", "-c", file, "blog"], {
        to: "skep",
        mayFail: true,
      });
    };
    const answers = () => expect.poll(() => statuses([], "http://renamed.test/"));
    expect(await deployAs("web", { "skep.http.allow": "192.0.2.0/24" })).toMatchObject({ code: 0 });
    await answers().toBe("403 403");
    expect((await deployAs("app", {})).stderr).toContain("previously protected this site in blog_web");
    await answers().toBe("404 404");
    expect(await deployAs("app", { "skep.http.allow": "all" })).toMatchObject({ code: 0 });
    await answers().toBe("200 200");
    await skep("stack rm blog");
  });

  test("a removed path keeps its address list when an open route gets its requests", async () => {
    const create = (words: string) => skep(`service create --no-resolve-image --user 1000 ${words} ${siteImage.name}`);
    const answers = (path: string) => expect.poll(() => statuses([], `http://paths.test${path}`));
    await create("--name front --http http://paths.test:80");
    await create("--name admin --http http://paths.test/page:80 --http-allow 192.0.2.0/24");
    await answers("/page").toBe("403 403");
    await skep("service rm admin");
    await expect.poll(async () => (await skep("site ls")).stdout).toMatch(/ready .*addresses on paths.test.page/);
    await answers("/page").toBe("403 403");
    await answers("/").toBe("200 200");
    await skep("service update --no-resolve-image --http-allow all front");
    await answers("/page").toBe("200 200");
    await skep("service rm front");
  });

  test("a certificate renews behind all rules, and a stopped stack shows the page", async () => {
    await skep(`site maintenance on ${name} open.test`);
    expect([await statuses(), await statuses([], "http://open.test/")]).toEqual(["403 403", "503 503"]);
    await expectRenewal();
    await skep(`site maintenance off ${name} open.test`);
    expect(await statuses([], "http://open.test/")).toBe("200 200");
    await skep("stack stop staging");
    await expect.poll(() => curl(second, "http://open.test/", "-i"), patiently).toMatch(/ 503 .*retry-after: 60/s);
  });
});

/** The name points at the second host, so that host answers the challenge. */
async function expectRenewal(): Promise<void> {
  const serial = async () => /Serial Number:(\w+)/.exec(await curl(second, `https://${name}/`, "-w", "%{certs}"))?.[1];
  const before = await serial();
  await skep(`site retry --renew ${name}`);
  await eventually(async () => ((await serial()) ?? before) !== before, {
    what: "a new certificate",
    withinMs: 90_000,
    everyMs: 1_000,
  });
}
