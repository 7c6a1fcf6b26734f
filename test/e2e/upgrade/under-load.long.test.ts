// Three managers of 0.10 are upgraded in the manual's order, once after a plain `swarm init` and once with all its
// safeguards. Meanwhile clients use a site, published ports, names and the API, and none of them repeats a request.
// The first leader of this release is killed in the middle of its migration.
// The tests share one swarm and build on one another.

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { newestLevel } from "../../../src/store/index.ts";
import { needs } from "../../support/programs.ts";
import { skepProgram } from "../support/daemon.ts";
import { eventually } from "../support/eventually.ts";
import { type Host, type Hosts, startHosts, web as webImage } from "../support/index.ts";
import { type LoadClient, startLoad } from "../support/load/client.ts";
import { loadImage } from "../support/load/image.ts";
import { nameServerPid, setResolvConf, startUpstreams } from "../support/names/index.ts";
import { type Repeater, repeatImage, startRepeaters } from "../support/names/repeat.ts";
import { containerProcesses } from "../support/overlay.ts";
import { docker, page, soon, taskOn } from "../support/plain-containers.ts";
import { hasRelease, lastRelease, releasedProgram } from "../support/release.ts";
import { siteImage, Visitor } from "../support/site-traffic/index.ts";
import { join as joinSwarm, leaderOf, managerStates, replaceDaemon } from "../support/swarm.ts";
import { WriteLoad } from "../support/write-load.ts";

const timeout = 300_000;
const service = "service create -d --no-resolve-image --stop-grace-period 0s --name";
/** Requests to a virtual address and to a task, and lookups of tasks and of an outside name. */
const targets = ["web:80", "direct:80", "tasks.web", "who.test"];

let hosts: Hosts;
let [h1, h2, h3] = [] as unknown as [Host, Host, Host];
let load: LoadClient;
let repeaters: () => Promise<readonly Repeater[]>;
const [title, options] = needs(
  ["gcc", "musl-gcc", "haproxy", "openssl", "curl"],
  "a busy swarm of 0.10 with %s defaults",
  { timeout },
);

describe.skipIf(!hasRelease(lastRelease)).each(["plain", "latest"])(title, options, (defaults) => {
  let writes: WriteLoad | undefined;
  let posts: Awaited<ReturnType<Visitor["startPosts"]>> | undefined;
  let before: readonly string[];

  beforeAll(async () => {
    const old = withOwnCpuShare(releasedProgram(lastRelease));
    const image = webImage("1");
    hosts = await startHosts(3, { images: [image, loadImage, repeatImage, siteImage] });
    [h1, h2, h3] = [hosts.host(1), hosts.host(2), hosts.host(3)];
    await startUpstreams(h1, { [h1.address]: 1 });
    for (const host of hosts.all) {
      host.daemon.program = old;
      setResolvConf(host, `nameserver ${h1.address}\n`);
    }
    await Promise.all(hosts.all.map((host) => host.startDaemon()));
    await cli(`swarm init --advertise-addr ${h1.address}${defaults === "latest" ? " --defaults latest" : ""}`);
    for (const host of [h2, h3]) await joinSwarm(host, h1, "manager");
    expect(await safeguards()).toEqual(defaults === "latest" ? allSafeguards : []);
    const visitor = await Visitor.start(hosts);
    await h1.skep(["secret", "create", "tls", "-"], { input: visitor.authority.bundle(["shop.test"]) });
    const site = "--label skep.http=shop.test:80 --label skep.http.certificate=tls";
    await docker(h1, `${service} shop --constraint node.hostname==h2 ${site} ${siteImage.name}`);
    await visitor.untilServed(h3, "https://shop.test/");
    await docker(h1, "network create -d overlay back");
    await docker(h1, `${service} web --mode global --network back -p 8001:80 ${image.name}`);
    await docker(
      h1,
      `${service} direct --constraint node.hostname==h2 --network back --endpoint-mode dnsrr ${image.name}`,
    );
    await docker(h1, `${service} edge --constraint node.hostname==h3 -p 8002:80 ${loadImage.name}`);
    for (const host of hosts.all) await taskOn(host, "web");
    await untilReached("direct");
    await untilReached("web");
    const mesh = [`${h1.address}:8002`, `${h2.address}:8002`, `${h3.address}:8002`];
    await docker(h1, `${service} slow --constraint node.hostname==h2 --network back -p 8003:80 ${loadImage.name}`);
    await untilReached("slow");
    load = await startLoad(h1, { network: "back", names: ["slow:80"], mesh: [...mesh, `${h3.address}:8003`] });
    repeaters = await startRepeaters([h1, h2, h3], "back", [...targets, `${h2.address}:8001`]);
    await expectNoLoss("the start");
    const doors = hosts.all.map(({ name, daemon }) => ({ name, http: daemon.http }));
    writes = await WriteLoad.start(doors, { perSecond: 1, registers: 2 });
    posts = await visitor.startPosts(h3, "shop.test", { rate: 20, seconds: 900, protocols: "both" });
    before = await containerProcesses(hosts);
  }, timeout);
  afterEach(({ task }) => {
    if (task.result?.state !== "fail") return;
    for (const { name, daemon } of hosts.all) {
      console.error(name, daemon.log(10_000).replaceAll(/.* (service changed|dispatcher stalled) .*\n/g, ""));
    }
  });
  afterAll(async () => {
    await writes?.stop();
    await posts?.stop();
    await hosts?.end();
  });

  test("the followers are upgraded, and a leader that is killed while it migrates loses no record or request", async () => {
    const leader = await leaderOf(hosts, h1);
    const followers = hosts.all.filter((each) => each !== leader);
    for (const host of followers) await upgrade(host);
    await storeOldProjects(leader);
    expect(followers.map(migratedBy)).toEqual([0, 0]);
    const leading = await leaderOf(hosts, leader);
    const restarted = leading.killDaemon("SIGTERM").then(() => leading.startDaemon());
    const migrating = () => followers.find((host) => migratedBy(host) > 0);
    await eventually(() => migrating() !== undefined, { what: "a leader migrates", withinMs: 60_000, everyMs: 5 });
    const killed = migrating() ?? expect.unreachable();
    await killed.killDaemon("SIGKILL");
    console.info(`${killed.name} was killed after ${migratedBy(killed)} of ${oldProjects.length} records`);
    expect(migratedBy(killed)).toBeLessThan(oldProjects.length - 1);
    await Promise.all([restarted, killed.startDaemon()]);
    // The manager of 0.10 may lead next, and must read the rows that are there and the labels of the others.
    await untilQuorate(leader);
    await expectOldProjects(leader);
    await expectNoLoss("the kill");
    await upgrade(leader);
    await expectOldProjects(leader);
    // The killed leader may not have logged its last transaction.
    expect(hosts.all.reduce((sum, host) => sum + migratedBy(host), 0)).toBeOneOf(
      [0, 1].map((less) => oldProjects.length - less),
    );
    await expectNoLoss("the upgrade");
  });

  test("the swarm uses the new format, no container has restarted, and no write is lost", async () => {
    const raised = `all managers support it format=${newestLevel}`;
    await soon(async () => expect(hosts.all.some(({ daemon }) => daemon.log(100_000).includes(raised))).toBe(true));
    await writes?.stop();
    const account = await writes?.account({ name: h1.name, http: h1.daemon.http });
    expect(account).toMatchObject({ lost: [], belied: [] });
    expect(account?.acknowledged).toBeGreaterThan(0);
    expect(await containerProcesses(hosts)).toEqual(before);
  });

  test("the swarm has every safeguard, and the site has lost no request", async () => {
    expect(await safeguards()).toEqual(allSafeguards);
    const report = await posts?.stop();
    console.info(`the site: ${JSON.stringify(report)}`);
    expect(report?.failures).toEqual([]);
    expect(report?.sent).toBeGreaterThan(100);
    expect(await containerProcesses(hosts)).toEqual(expect.arrayContaining([...before]));
  });

  test("the old tasks reach a new service, and still lose nothing", async () => {
    await docker(h1, `${service} late --constraint node.hostname==h3 --network back ${webImage("1").name}`);
    await untilReached("late");
    await expectNoLoss("a new service");
  });

  test("both libraries report a name server that is away", async () => {
    const first = await repeaters();
    await h3.killDaemon("SIGTERM");
    await h3.exec(["sh", "-c", `kill ${await nameServerPid(h3)}`]);
    await soon(async () => {
      const losers = (await repeaters()).filter(({ lost }, at) => lost.length !== first[at]?.lost.length);
      expect(losers.map(({ host, library }) => `${host} ${library}`)).toEqual(["h3 glibc", "h3 musl"]);
    });
  });
});

/** Runs the CLI of h1's release. */
function cli(line: string, { mayFail = false, args = [] as readonly string[] } = {}) {
  const command = [...h1.daemon.program, "-H", `unix://${h1.daemon.socketPath}`, ...line.split(" "), ...args];
  return h1.exec(command.slice(command.indexOf("setsid") + 1), { mayFail, timeoutMs: 120_000 });
}

const allSafeguards = ["retains logs", "asks before a rollback", "fails on a rollback"];

/** Tries what a plain swarm of 0.10 lacks, on a stack that it then removes. */
async function safeguards(): Promise<readonly string[]> {
  const file = join(h1.directory, "trial.json");
  const update_config = { monitor: "1ms", failure_action: "rollback" };
  const deploy = {
    placement: { constraints: ["node.hostname==h1"] },
    update_config,
    rollback_config: { monitor: "1ms" },
  };
  const word = `order-${Date.now()}`;
  for (const release of [1, 2]) {
    const command = ["sh", "-c", `echo ${word}-${release}; exec sleep 9999`];
    const app = { image: webImage("1").name, command, stop_signal: "SIGKILL", network_mode: "none", deploy };
    writeFileSync(file, JSON.stringify({ services: { app } }));
    await cli(`stack deploy --resolve-image never -c ${file} trial`);
  }
  await h1.docker(["container", "prune", "-f"], { to: "engine" });
  const logs = await cli("service logs --since 1h trial_app", { mayFail: true });
  expect(logs.stdout).toContain(`${word}-2`);
  const rollback = await cli("stack rollback trial", { mayFail: true });
  const update = await cli("service update --no-resolve-image --update-monitor 30s trial_app --args", {
    mayFail: true,
    args: ["false"],
  });
  expect(update.stdout + update.stderr).toMatch(/roll(ed )?back/);
  await cli("stack rm trial");
  const has = [
    logs.stdout.includes(`${word}-1`),
    rollback.code !== 0 && /--(to|yes)\b/.test(rollback.stderr),
    update.code === 1,
  ];
  return allSafeguards.filter((_, at) => has[at]);
}

const oldProjects = Array.from({ length: 40 }, (_, at) => `old${at}`);
/** So large that each record takes a transaction of its own. */
const sentBy = (project: string) => Array.from({ length: 200 }, (_, at) => `/${project}/${at}/`.padEnd(1_400, "x"));

/** Projects that 0.7 took down. 0.10 still has their records only in the labels of their configs. */
async function storeOldProjects({ daemon }: Host): Promise<void> {
  for (const name of oldProjects) {
    const Labels = { "com.docker.stack.namespace": name, "skep.stack.record": JSON.stringify({ sent: sentBy(name) }) };
    await daemon.http.ok("POST", "/configs/create", { body: { Name: `${name}_skep-compose`, Labels, Data: "YQ==" } });
  }
}

async function expectOldProjects({ daemon }: Host): Promise<void> {
  for (const name of oldProjects) {
    const { Sent } = (await daemon.http.ok("GET", `/skep/v1/stacks/${name}/record`)).json as { Sent: string[] };
    expect(Sent.join() === sentBy(name).join(), name).toBe(true);
  }
}

/** The number of projects whose migration the host has logged. */
function migratedBy({ daemon }: Host): number {
  const lines = daemon.log(100_000).matchAll(/stored rows migrated migration=projects rows=(\d+)/g);
  return lines.reduce((sum, [, rows]) => sum + Number(rows), 0);
}

function untilQuorate(host: Host): Promise<unknown> {
  return soon(async () => {
    expect(Object.values(await managerStates(host)).sort()).toEqual(["Leader", "Reachable", "Reachable"]);
  });
}

/** Waits as the manual says. The old name server must end if its program has changed, and must stay otherwise. */
async function upgrade(host: Host): Promise<void> {
  const oldNames = await nameServerPid(host);
  const namesOf = (program: readonly string[]) => readFileSync(join(program.at(-1) ?? "", "../../dist/names.cjs"));
  const isSame = namesOf(host.daemon.program).equals(namesOf(skepProgram));
  await replaceDaemon(hosts, host, withOwnCpuShare(skepProgram));
  await untilQuorate(host);
  await soon(async () => {
    const { stdout } = await host.exec(["ps", "-eo", "pid=,state=,comm="]);
    const running = [...stdout.matchAll(/(\d+) [^Z] skep-names/g)].map(([, pid]) => pid);
    expect(running).toEqual([await nameServerPid(host)]);
    expect(running.includes(oldNames)).toBe(isSame);
  });
}

/**
 * The kernel divides CPU time among sessions, and the clients never pause. In the test's session, all daemons and
 * engines would have one share between them, and miss their heartbeats. skep.service gives a daemon about 30 shares.
 */
function withOwnCpuShare(program: readonly string[]): readonly string[] {
  return ["setsid", ...program];
}

async function untilReached(name: string): Promise<void> {
  for (const host of hosts.all) {
    const task = await taskOn(host, "web");
    await soon(() => page(host, task, name));
  }
}

/** First waits until each client has made further rounds, so that no request that hangs is overlooked. */
async function expectNoLoss(after: string): Promise<void> {
  const first = await repeaters();
  await soon(async () => {
    for (const [at, { rounds }] of (await repeaters()).entries())
      expect(rounds).toBeGreaterThan(first[at]?.rounds ?? 0);
  });
  const all = await repeaters();
  console.info(`after ${after}: ${all.reduce((sum, { rounds }) => sum + rounds, 0)} rounds of ${targets.join(" ")}`);
  expect(all.flatMap(({ host, lost }) => lost.map((line) => `${host} ${line}`))).toEqual([]);
  expect((await load.reportWithoutFailures(after)).repeated).toBe(0);
}
