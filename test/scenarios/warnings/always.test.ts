// Problems that need no history of usage: whole clusters on virtual time.

import { expect, test } from "vitest";
import { minuteMs, watchedSwarm } from "./support.ts";

test("OOM kills that a container survives are one problem, whose count survives a restart of the daemon", async () => {
  const { cluster, run, problems, heard, hears, withRestart } = await watchedSwarm({ hosts: 1 });
  await run("service create --name web --limit-memory 32M web");
  const [{ containerId } = expect.unreachable()] = cluster.running("web");
  const kill = () => cluster.host("w1").engine.killProcess(containerId, { oom: "child" });
  for (const pauseMs of [100, 1_000, 20_000]) {
    kill();
    await cluster.advance(pauseMs);
  }
  await hears(1);
  await withRestart("w1", () => {});
  kill();
  await cluster.advance(10_000);
  expect(problems()).toMatchObject([{ Kind: "oom-kills", Message: expect.stringMatching(/^4 processes/) }]);
  await run("service update --limit-memory 64M web");
  await hears(2);
  expect(heard()).toEqual([
    "Warning: 3 processes of web.1 on w1 were OOM killed, and the container kept running. The memory limit is 32 MiB. Try: 'skep service update --limit-memory 64M web' to double the limit",
    expect.stringMatching(/^Resolved: 3 processes/),
  ]);
});

test("an OOM kill counts once, although a busy host with cgroup v1 sends two events for it", async () => {
  const { cluster, run, problems } = await watchedSwarm({ hosts: 1 });
  await run("service create --name web --limit-memory 32M web");
  const [{ containerId } = expect.unreachable()] = cluster.running("web");
  const host = cluster.host("w1");
  for (const [kills, apartMs] of [
    [1, 0],
    [2, 100],
    [3, 6_000],
  ]) {
    host.engine.killProcess(containerId, { oom: "child" });
    host.oomCounts = { kills };
    await cluster.advance(apartMs);
    host.engine.killProcess(containerId, { oom: "child" });
    await cluster.advance(20_000);
    expect(problems()).toMatchObject([{ Message: expect.stringMatching(`^${kills} process`) }]);
  }
});

test("a process that a full host has killed gets no advice to raise its limit", async () => {
  const { cluster, run, skep, problems } = await watchedSwarm({ hosts: 1 });
  await run("service create --name web --limit-memory 32M web");
  const [{ containerId } = expect.unreachable()] = cluster.running("web");
  const host = cluster.host("w1");
  const ofHost = "below its memory limit of 32 MiB, so w1 has run out. 'skep service stats' to see what uses";
  const ofLimit = "The memory limit is 32 MiB. 'skep service update --limit-memory 64M web'";
  for (const [hits, says] of [
    [0, ofHost],
    [2, ofLimit],
    [2, ofHost],
  ] as const) {
    host.oomCounts = { limitHits: hits };
    host.engine.killProcess(containerId, { oom: "child" });
    await cluster.advance(10_000);
    expect(problems().map(({ Message, Remedies }) => `${Message} ${Remedies[0]}`)).toEqual([
      expect.stringContaining(says),
    ]);
  }
  expect((await skep("system history --filter kind=oom")).out).toContain("because the host ran out of memory");
});

test("without early warnings, an OOM kill that a container survives is only in the journal", async () => {
  const { cluster, run, skep, problems, heard } = await watchedSwarm({ hosts: 1 });
  await run("swarm update --early-warnings off");
  await run("service create --name web web");
  const [{ containerId } = expect.unreachable()] = cluster.running("web");
  cluster.host("w1").engine.killProcess(containerId, { oom: "child" });
  await cluster.advance(2 * minuteMs);
  expect([problems(), heard()]).toEqual([[], []]);
  expect((await skep("system history --filter kind=oom")).out).toContain("survived");
  await run("swarm update --early-warnings on");
  expect(problems()).toMatchObject([{ Kind: "oom-kills" }]);
});

test("an OOM kill of the main process is only a failed task", async () => {
  const { cluster, run, problems } = await watchedSwarm({ hosts: 1 });
  await run("service create --name web --limit-memory 32M web");
  const [{ containerId } = expect.unreachable()] = cluster.running("web");
  cluster.host("w1").engine.killProcess(containerId, { oom: "child" });
  await cluster.advance(1_000);
  cluster.host("w1").engine.killProcess(containerId, { oom: true });
  await cluster.advance(20_000);
  expect(problems().map(({ Kind }) => Kind)).toEqual(["tasks-failing"]);
  expect(cluster.tasks("web").flatMap(({ status }) => status?.container?.oomKills ?? [])).toEqual([]);
});

test("a resolved crash stays resolved after a reboot and a drain, and a new crash is reported", async () => {
  const { cluster, run, heard, hears, problems } = await watchedSwarm({ hosts: 2 });
  await run("service create --name web web");
  const home = () => cluster.host(cluster.running("web")[0]?.host ?? "");
  const staysResolved = (ms: number) =>
    cluster.throughout("no task is failing", () => problems().every(({ Kind }) => Kind !== "tasks-failing"), ms);
  cluster.killContainer("web");
  await hears(2, 7 * minuteMs);
  for (const downMs of [2_000, 30_000]) {
    const host = home();
    host.powerOff();
    await staysResolved(downMs);
    host.powerOn();
    await staysResolved(20_000);
  }
  await run(`node update --availability drain ${home().name}`);
  await staysResolved(20_000);
  cluster.killContainer("web");
  await hears(3);
  expect(heard().map((line) => line.split(": ", 2).join(" "))).toEqual(["Warning web", "Resolved web", "Warning web"]);
});

test("a drained host that is switched off is planned, and one that is drained afterwards is not", async () => {
  const { cluster, run, heard, hears } = await watchedSwarm({ managers: 3, hosts: 1 });
  await run("swarm update --early-warnings on");
  const follower = ["m2", "m3"].find((name) => name !== cluster.managers.leader?.name) ?? "";
  await run("service create --name web --replicas 4 web");
  await run(`node update --availability drain ${follower}`);
  await cluster.advance(10_000);
  for (const name of [follower, "w1"]) cluster.host(name).powerOff();
  await cluster.advance(30_000);
  await run("node update --availability drain w1");
  await hears(3);
  expect(heard().toSorted()).toEqual([
    expect.stringMatching(/^Failure: w1 is down\. Status/),
    expect.stringMatching(/^Warning: The manager m\d is unreachable, .* This is planned/),
    expect.stringMatching(/^Warning: m\d is down\. This is planned.*--availability active/),
  ]);
});

test("a drained host is a failure as soon as a task waits for its data", async () => {
  const { cluster, run, problems } = await watchedSwarm({ hosts: 2 });
  await run("service create --name db --label skep.data=pin --mount src=data,dst=/data db");
  const { host } = cluster.running("db")[0] ?? expect.unreachable();
  const ofNode = () => problems().find(({ Kind }) => Kind === "node-not-ready");
  await run("service scale db=0");
  await run(`node update --availability drain ${host}`);
  cluster.host(host).powerOff();
  await cluster.advance(30_000);
  await run("swarm update --early-warnings off");
  expect(ofNode()).toMatchObject({ Severity: "failure", Message: expect.stringContaining("planned") });
  await run("swarm update --early-warnings on");
  expect(ofNode()).toMatchObject({ Severity: "warning" });
  await run("service scale -d db=1");
  await cluster.advance(5_000);
  expect(ofNode()).toMatchObject({ Severity: "failure", Message: expect.not.stringContaining("planned") });
});

test("a nearly full disk is reported with its figures, its largest volumes and what a prune frees", async () => {
  const { cluster, run, problems, heard, hears, withRestart } = await watchedSwarm({ hosts: 2 });
  for (const name of ["db", "media"])
    await run(`service create --name ${name} --constraint node.hostname==w1 --mount src=${name},dst=/data app`);
  await run("service update -d --constraint-rm node.hostname==w1 media");
  await run("volume move media w2");
  const measure = async (path: string) => {
    const bytes = 2 ** 30 * (path.includes("/db/") ? 60 : path.includes("/media/") ? 1.5 : 0.1);
    return { bytes, files: 1, isPartial: false, lastWrite: undefined };
  };
  await withRestart("w1", (host) => {
    host.diskUsedPercent = 94;
    host.files = { look: async () => undefined, measure };
  });
  await hears(1);
  expect(heard()).toEqual([
    "Warning: w1 has the lowest priority for new tasks, because Skep's directory /var/lib/skep is running out of space. The disk is 94% full, with 5.6 GiB left. Largest users: volume db (60 GiB), volume media (1.5 GiB). Unexplained: 26 GiB. A volume prune would free 1.5 GiB. Try: 'skep volume prune --node w1'",
  ]);
  await run("volume prune --force --node w1");
  cluster.host("w1").diskUsedPercent = 92.4;
  await cluster.advance(minuteMs);
  expect(problems()[0]?.Message).toMatch(/92% full, .* users: volume db \(60 GiB\)\. Unexplained: 26 GiB\.$/);
});

test.each(["a full disk", "a restart of the daemon"])(
  "%s on a site's only node is no outage of the site",
  async (cause) => {
    const { cluster, run, skep, problems } = await watchedSwarm({ hosts: 1 });
    await run("node update --label-add skep.http=off m1");
    await run("service create --name web --http http://web.test:80 web");
    const isFull = cause === "a full disk";
    if (isFull) cluster.host("w1").diskFault = "full";
    if (isFull) await run("service scale -d web=2");
    else await cluster.do(cluster.host("w1").stopDaemon());
    await cluster.advance(5_000);
    expect(problems().map(({ Kind }) => Kind)).toEqual([isFull ? "disk-unusable" : "node-suspended"]);
    expect((await skep("site ls --format {{.State}}")).out).toBe(isFull ? "ready\n" : "pending\n");
    cluster.host("w1").powerOff();
    await cluster.advance(10 * minuteMs);
    expect(JSON.stringify(problems())).toContain("http://web.test is not working: its only proxy, on w1, is down");
  },
);

test("only early warnings add a message after all managers were down, and none after a short restart", async () => {
  const { cluster, run, heard, hears } = await watchedSwarm({ managers: 3, hosts: 0 });
  const outage = async (ms: number): Promise<void> => {
    for (const host of cluster.hosts) host.powerOff();
    await cluster.advance(ms);
    for (const host of cluster.hosts) host.powerOn();
  };
  await run("swarm update --early-warnings off");
  await outage(2 * minuteMs);
  await cluster.advance(30_000);
  await run("swarm update --early-warnings on");
  await cluster.advance(10_000);
  expect(heard()).toEqual([]);
  await outage(12 * minuteMs);
  await hears(1, minuteMs);
  await cluster.advance(5_000);
  await outage(3_000);
  await cluster.advance(50_000);
  expect(heard()).toEqual([
    expect.stringMatching(
      /^Resolved: All managers, .* were down for 12 minutes, from \S+ to \S+Z\. The swarm has a leader/,
    ),
  ]);
});

test("a flood of OOM events costs one write in five seconds", async () => {
  const { cluster, run, problems } = await watchedSwarm({ hosts: 1 });
  await run("service create --name web web");
  const [{ containerId } = expect.unreachable()] = cluster.running("web");
  const { version } = cluster.store;
  for (let count = 0; count < 200; count++) {
    cluster.host("w1").engine.killProcess(containerId, { oom: "child" });
    await cluster.advance(50);
  }
  await cluster.advance(11_000);
  expect(problems()[0]?.Message).toMatch(/^200 processes .* It has no memory limit, so w1 has run out\.$/);
  expect(cluster.store.version - version).toBeLessThanOrEqual(4);
});
