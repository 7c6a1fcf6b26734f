// `skep system history` on whole clusters in memory.

import { expect, onTestFinished, test } from "vitest";
import { sleep } from "../../src/base/index.ts";
import { BoardFeed } from "../../src/cli/board/feed.ts";
import { Client } from "../../src/cli/client.ts";
import { AccessRole } from "../../src/gen/skep/v1/access.ts";
import { AuditRecord } from "../../src/gen/skep/v1/audit.ts";
import { LeaderWatch } from "../../src/manager/journal/index.ts";
import { journalEventsMax, lastLeaderless } from "../../src/store/index.ts";
import { commandLineOf, transportOf } from "../cli/support/cluster.ts";
import { fakeIo } from "../cli/support/io.ts";
import { entriesOf } from "../cli/support/journal.ts";
import { SimCluster, type SimClusterOptions } from "../simulator/cluster/index.ts";
import { SimDisk, VirtualClock } from "../simulator/index.ts";

async function start(options: SimClusterOptions = {}) {
  const cluster = await SimCluster.start({ hosts: 1, isSilent: true, ...options });
  const skep = commandLineOf(cluster);
  const ok = async (line: string, files = {}) => {
    const { exit, err } = await skep(line, { files });
    expect(exit, err).toBe(0);
  };
  return {
    cluster,
    skep,
    ok,
    deploy: (stack: string, web: object) =>
      ok(`stack deploy --detach=false -c c.yml ${stack}`, { "c.yml": JSON.stringify({ services: { web } }) }),
    messages: async (flags = "") =>
      (await entriesOf(skep, flags)).map(({ Message, Count }) => (Count > 1 ? `${Message} ×${Count}` : Message)),
    as: async (role: AccessRole, stacks: readonly string[]) => {
      const { control } = cluster.leading ?? expect.unreachable();
      const name = `user${role}`;
      const request = { name, rights: { role, stacks, grants: [] }, validMs: 1e9, publicKey: name, serverNames: [] };
      const { credential } = await cluster.do(control.credentials.create(control.requestId(), request));
      const caller = { kind: "remote", address: "10.0.0.9", name, credentialId: credential.id } as const;
      return commandLineOf(cluster, { caller });
    },
  };
}

test("a bad night: deploys, OOM kills, a drain, a killed leader and a reboot of all hosts", async () => {
  const { cluster, skep, ok, deploy, messages } = await start({ managers: 3, hosts: 0 });
  const deploySettings = {
    resources: { limits: { memory: "64M" } },
    placement: { constraints: ["node.hostname==m3"] },
  };
  await deploy("shop", { image: "web:1", deploy: deploySettings });
  await deploy("shop", { image: "web:2", labels: { "skep.sim": "exit=oom@12s" }, deploy: deploySettings });
  await cluster.advance(35_000);
  await ok("stack rollback --yes shop");
  await ok("node update --availability drain m2");
  cluster.host("m1").killDaemon();
  await cluster.advance(1_500);
  cluster.host("m1").startDaemon();
  await cluster.advance(12_000);
  const offMs = cluster.clock.now();
  for (const host of cluster.hosts) host.powerOff();
  await cluster.advance(3_600_000);
  for (const host of cluster.hosts) host.powerOn();
  await cluster.advance(40_000);
  expect((await skep("system history")).out).toMatchInlineSnapshot(`
    "TIME                   KIND       ACTION       OBJECT     DETAILS
    2026-01-01T00:00:00Z   node       joined       m1         Node m1 joined the swarm.
    2026-01-01T00:00:00Z   node       joined       m2         Node m2 joined the swarm.
    2026-01-01T00:00:00Z   node       joined       m3         Node m3 joined the swarm.
    2026-01-01T00:00:00Z   deploy     converged    shop       Release 1 of shop converged. Changed: shop_web (created). (until 00:00:05Z)
    2026-01-01T00:00:05Z   deploy     converged    shop       Release 2 of shop converged. Changed: shop_web (image, container labels, labels). (until 00:00:10Z)
    2026-01-01T00:00:17Z   oom        failed       shop_web   A task of shop_web (revision 2) on m3 was OOM-killed, with a memory limit of 64 MiB. (2 times, last at 00:00:34Z)
    2026-01-01T00:00:17Z   problem    began        shop_web   shop_web: 0 of 1 task running, 1 waiting, 1 failing. shop_web.1 failed on m3: task: non-zero exit (137): OOM killed.
    2026-01-01T00:00:45Z   rollback   converged    shop       The rollback of shop to release 1 converged. Changed: shop_web. (until 00:00:51Z)
    2026-01-01T00:00:52Z   node       drained      m2         Node m2 was drained.
    2026-01-01T00:00:52Z   election   elected      swarm      m3 became the leader instead of m1. No manager led for less than a second.
    2026-01-01T00:00:53Z   node       restarted    m1         Node m1 is back after its daemon stopped without notice, as in a crash or a kill.
    2026-01-01T00:01:02Z   election   leaderless   swarm      No manager led the swarm for about 1h5s. At least the daemon on m3 was down. (until 01:01:07Z)
    2026-01-01T01:01:07Z   election   elected      swarm      m3 became the leader after its daemon had started.
    2026-01-01T01:01:07Z   node       rebooted     m3         Node m3 is back after a reboot.
    2026-01-01T01:01:07Z   node       rebooted     m2         Node m2 is back after a reboot.
    2026-01-01T01:01:07Z   node       rebooted     m1         Node m1 is back after a reboot.
    "
  `);
  const { sinceMs = 0, untilMs = 0, wasDown } = lastLeaderless(cluster.store) ?? {};
  expect(wasDown).toBe(true);
  expect(offMs - sinceMs).toBeLessThanOrEqual(10_000);
  expect(untilMs - offMs - 3_600_000).toBeLessThan(5_000);

  expect(await messages("--since 30m --until 20m")).toEqual([expect.stringContaining("No manager led the swarm")]);
  expect(await messages("--filter service=shop_web --filter kind=deploy --filter kind=rollback")).toHaveLength(3);
  expect(await messages("--filter node=m3 --filter severity=failure")).toEqual([expect.stringContaining("OOM")]);
  expect((await skep(["system", "history", "--filter", "kind=oom", "--format", "{{.Name}} {{.Node}}"])).out).toBe(
    "shop_web m3\n",
  );
  expect((await skep("system history --filter kind=crashes")).err).toContain("use problem, deploy, rollback, crash");
  expect((await skep("system history --filter name=x")).err).toContain("invalid filter 'name'");
});

test("a new leader that has to confirm its leadership still knows how long no manager led", async () => {
  const clock = new VirtualClock();
  const watch = new LeaderWatch(1, { clock, disk: new SimDisk() });
  watch.leaderIs(2, 5);
  watch.leaderIs(undefined, 5);
  await clock.advance(60_000);
  watch.leaderIs(1, 6);
  const election = { atMs: clock.now(), gapMs: 60_000, wasDown: false };
  await clock.advance(700);
  watch.leaderIs(1, 6);
  expect(watch.election).toEqual(election);
  watch.leaderIs(1, 7);
  expect(watch.election).toEqual({ ...election, atMs: clock.now(), gapMs: 0 });
});

test("a crash that a node repairs without a leader is added afterwards, with its own time", async () => {
  const { cluster, skep, ok } = await start();
  await ok("service create --name web web:1");
  cluster.manager.crash();
  await cluster.advance(20_000);
  const crashMs = cluster.clock.now();
  for (const _ of [1, 2]) {
    cluster.killContainer("web");
    await cluster.advance(60_000);
  }
  await cluster.startManager();
  await cluster.advance(20_000);
  const [crash, ...others] = await entriesOf(skep, "--filter kind=crash");
  expect([crash?.Message, crash?.Count, others]).toEqual([
    "A task of web (revision 1) on w1 crashed: task: non-zero exit (137). The node reached no leader, and restarted it.",
    2,
    [],
  ]);
  expect(Math.abs(Date.parse(crash?.Time ?? "") - crashMs)).toBeLessThan(2_000);
});

test("a new leader records what the old one had no time for, and repeats nothing", async () => {
  const { cluster, ok, messages } = await start();
  await ok("service create --name web --restart-delay 0s web:1");
  for (const count of [1, 2]) {
    cluster.killContainer("web");
    const failed = () => cluster.tasks("web").filter(({ status }) => status?.err).length;
    await cluster.eventually("the failure is stored", () => failed() === count);
    await cluster.restartManager();
    await cluster.advance(35_000);
  }
  await cluster.restartManager();
  await cluster.advance(400_000);
  expect(await messages("--filter service=web")).toEqual([
    "Service web was created.",
    "A task of web (revision 1) on w1 crashed: task: non-zero exit (137).",
    expect.stringContaining("web.1 failed on w1"),
    "A task of web (revision 1) on w1 crashed: task: non-zero exit (137).",
    "The problem tasks-failing of web has ended.",
  ]);
});

test("a viewer reads no value and no user, and a deployer only its own stacks", async () => {
  const { cluster, ok, deploy, as } = await start();
  for (const stack of ["shop", "blog"]) await deploy(stack, { image: "web:1", environment: { KEY: "PLANTED" } });
  const admin = await as(AccessRole.ADMIN, []);
  expect((await admin("service update -d --container-label-add skep.sim=PLANTED shop_web")).exit).toBe(0);
  await ok("service create -d --name alone --container-label skep.sim=PLANTED web:1");
  await ok("service update -d --env-add KEY=PLANTED2 --container-label-add skep.sim=PLANTED blog_web");
  await cluster.advance(35_000);
  expect(cluster.tasks("shop_web").some(({ status }) => status?.err.includes("PLANTED"))).toBe(true);
  const ofAdmin = await entriesOf(admin);
  const ofViewer = await entriesOf(await as(AccessRole.VIEWER, []));
  const deployer = await as(AccessRole.DEPLOYER, ["shop"]);
  expect(ofViewer.map(({ ID }) => ID)).toEqual(ofAdmin.map(({ ID }) => ID));
  expect(new Set(ofViewer.map(({ Kind }) => Kind))).toEqual(new Set(["node", "deploy", "crash", "problem"]));
  expect(JSON.stringify([ofAdmin, [...cluster.store.table("journalMark").all()]])).not.toContain("PLANTED");
  expect([ofAdmin, ofViewer].map((entries) => JSON.stringify(entries).includes(" by user"))).toEqual([true, false]);
  const names = new Set((await entriesOf(deployer)).map(({ Object: { Name } }) => Name));
  expect(names).toEqual(new Set(["m1", "w1", "shop", "shop_web"]));
  expect(await entriesOf(deployer, "--filter stack=blog")).toEqual([]);
});

test("moves, backups and restores have entries", async () => {
  const { cluster, ok, messages } = await start({ hosts: 2, hasData: true });
  await cluster.do(cluster.user.create({ name: "db", volume: "data", stopGraceMs: 500, restartDelayMs: 0 }));
  await cluster.advance(5_000);
  await ok("backup init /mnt/backups");
  await cluster.advance(20_000);
  await ok("backup restore --as drill data");
  await ok(`volume move data ${cluster.running("db")[0]?.host === "w1" ? "w2" : "w1"}`);
  await cluster.advance(2_000);
  expect(await messages("--filter type=volume")).toEqual([
    expect.stringMatching(/^The backup of volume data succeeded: snapshot \w+, /),
    expect.stringMatching(/^The restore of volume drill on w\d succeeded/),
    expect.stringMatching(/^Volume data began to move from w\d to w\d/),
    expect.stringMatching(/^Volume data moved from w\d to w\d/),
  ]);
});

test("a period with dropped or unread entries gets a warning, and a later one gets none", async () => {
  const { cluster, skep, messages } = await start();
  const { control } = cluster.leading ?? expect.unreachable();
  const firstMs = cluster.clock.now();
  const records = Array.from({ length: 2_001 }, (_, at) =>
    AuditRecord.fromPartial({
      ring: "change",
      timeMs: firstMs + at * 10_000,
      object: "stack",
      action: "stop",
      name: `s${at}`,
      result: "ok",
      user: "local",
    }),
  );
  for (let at = 0; at < records.length; at += 500)
    await cluster.do(control.trail.addOnce(`batch${at}`, records.slice(at, at + 500)));
  cluster.clock.jumpWall(24 * 3_600_000);
  expect((await skep("system history")).err).toMatch(/^WARNING: The changes of users before .*00:00:10Z are left out/);
  expect(await messages("--until 2026-01-01T00:00:05Z --filter type=stack")).toEqual(["Stack s0 was stopped."]);
  for (let at = 0; at <= journalEventsMax.restore; at++) {
    void cluster.leading?.archives.recorded("restore", [`volume${at}`], "", Promise.resolve());
  }
  await cluster.advance(120_000);
  expect(await skep("system history --since 1h")).toMatchObject({
    exit: 1,
    err: expect.stringContaining("Some entries of the kind restore up to"),
  });
  expect((await skep("system history --since 1m")).err).toBe("");
});

test("a dashboard shows a crash from before its start and a later one", async () => {
  const { cluster, ok } = await start();
  const { clock } = cluster;
  await ok("service create --name web web:1");
  cluster.killContainer("web");
  await cluster.advance(8_000);
  const io = {
    ...fakeIo({ transport: transportOf(cluster, false) }),
    monotonic: () => clock.monotonic(),
    sleep: (ms: number, signal?: AbortSignal) => sleep(clock, ms, signal),
  };
  const client = new Client({ host: "unix:///test", address: { kind: "unix", path: "/test" } }, io);
  const over = new AbortController();
  onTestFinished(() => over.abort());
  const feed = await cluster.do(BoardFeed.open({ client, io }, over.signal));
  await cluster.advance(2_000);
  cluster.killContainer("web");
  await cluster.advance(7_000);
  const crashes = feed.board.events.filter(({ text, entry }) => text.includes("(137)") && entry?.Kind !== "problem");
  expect(crashes.map(({ text }) => text)).toEqual([
    "A task of web (revision 1) on w1 crashed: task: non-zero exit (137). (2 times)",
  ]);
});

test("a second deploy hides no removal, and the stack's filter and its deployer see it", async () => {
  const { cluster, ok, deploy, messages, as } = await start();
  for (const _ of [1, 2]) {
    await deploy("shop", { image: "web:1" });
    await ok("stack rm shop");
  }
  await cluster.advance(1_000);
  const once = ["Release 1 of shop converged. Changed: shop_web (created).", "Service shop_web was removed."];
  expect(await messages("--filter stack=shop")).toEqual([...once, ...once]);
  const ofDeployer = await entriesOf(await as(AccessRole.DEPLOYER, ["shop"]), "--filter kind=deploy");
  expect(ofDeployer.map(({ Message }) => Message)).toEqual([...once, ...once]);
});

test("a release keeps its message, and a crash its entry, when the stack is removed at once", async () => {
  const { cluster, ok, messages } = await start();
  const files = { "c.yml": JSON.stringify({ services: { web: { image: "web:1" } } }) };
  await ok("stack deploy --detach=false --message hotfix -c c.yml shop", files);
  await cluster.advance(1_000);
  cluster.killContainer("shop_web");
  await cluster.eventually("the crash is stored", () => cluster.tasks("shop_web").some(({ status }) => status?.err));
  await ok("stack rm shop");
  await cluster.advance(1_000);
  expect(await messages("--filter stack=shop")).toEqual([
    'Release 1 of shop converged. Changed: shop_web (created). Message: "hotfix".',
    expect.stringContaining("crashed"),
    "Service shop_web was removed.",
  ]);
});

test("an event joins only the latest entry of its object, whether a user or the swarm caused that [longhorn#1449, kubernetes#61415]", async () => {
  const { cluster, skep, ok } = await start();
  const w1 = cluster.host("w1");
  const restart = async () => {
    w1.killDaemon();
    w1.startDaemon();
    await cluster.advance(3_000);
  };
  await restart();
  await restart();
  await ok("node update --availability pause w1");
  await restart();
  for (const availability of ["active", "pause", "active"]) await ok(`node update --availability ${availability} w1`);
  for (const isOn of [false, true, false]) {
    if (isOn) w1.powerOn();
    else w1.powerOff();
    await cluster.advance(25_000);
  }
  const entries = await entriesOf(skep, "--filter node=w1 --filter kind=node");
  expect(entries.map(({ Action, Count }) => `${Action} ${Count}`).join(", ")).toBe(
    "joined 1, restarted 2, paused 1, restarted 1, activated 1, paused 1, activated 1, down 1, rebooted 1, down 1",
  );
});

test("a restore in place is no move", async () => {
  const { cluster, ok, messages } = await start({ hasData: true });
  await cluster.do(cluster.user.create({ name: "db", volume: "data", stopGraceMs: 500, restartDelayMs: 0 }));
  await cluster.advance(5_000);
  await ok("service scale db=0");
  await ok("backup init /mnt/backups");
  await cluster.advance(20_000);
  await ok("backup restore --yes data");
  await cluster.advance(2_000);
  expect(await messages("--filter kind=move --filter kind=restore")).toEqual([
    "The restore of volume data on w1 succeeded.",
  ]);
});

test.each([2, -2])("entries have the swarm's time if the leader's clock is off by %i hours", async (hours) => {
  const { cluster, skep, ok, deploy } = await start({ hosts: 2, areManagersHosts: true });
  cluster.host("m1").clock.wallOffsetMs = hours * 3_600_000;
  await cluster.advance(20_000);
  const sinceMs = cluster.clock.now();
  await deploy("shop", { image: "web:1" });
  cluster.killContainer("shop_web");
  await cluster.advance(10_000);
  await ok("stack rm shop");
  await cluster.restartManager();
  await cluster.advance(10_000);
  const period = `--since ${sinceMs / 1000 - 1} --until ${cluster.clock.now() / 1000}`;
  const entries = await entriesOf(skep, `${period} --filter kind=deploy --filter kind=crash --filter kind=election`);
  expect(entries.map(({ Action }) => Action)).toEqual(["converged", "failed", "removed", "elected"]);
  expect(entries[0]?.Message).toContain("shop_web (created)");
});

test("a node's deletion of history has an entry, also if no manager led, and its daemon died meanwhile", async () => {
  const { cluster, messages } = await start();
  const w1 = cluster.host("w1");
  cluster.manager.crash();
  await cluster.do(w1.worker?.announceDeletion("logs") ?? expect.unreachable());
  w1.killDaemon();
  w1.startDaemon();
  await cluster.startManager();
  await cluster.advance(10_000);
  await cluster.do(w1.worker?.announceDeletion("logs") ?? expect.unreachable());
  await cluster.advance(2_000);
  await cluster.do(w1.stopDaemon());
  w1.startDaemon();
  await cluster.advance(5_000);
  const deleted = "Node w1 deleted retained logs or requests, because its disk stayed nearly full.";
  expect(await messages("--filter node=w1 --filter severity=warning")).toEqual([
    `${deleted} ×2`,
    expect.stringContaining("stopped without notice"),
  ]);
});
