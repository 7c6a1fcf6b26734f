// `--log-retention` from the command line to the nodes' files: whole clusters on virtual time.

import { describe, expect, test } from "vitest";
import { Client } from "../../src/cli/client.ts";
import { AccessRole } from "../../src/gen/skep/v1/access.ts";
import { SimCluster, type SimClusterOptions } from "../simulator/cluster/index.ts";
import { SimDisk } from "../simulator/disk.ts";
import { commandLineOf, transportOf } from "./support/cluster.ts";
import { fakeIo } from "./support/io.ts";

async function start(options: SimClusterOptions = {}) {
  const cluster = await SimCluster.start({ hosts: 2, areManagersHosts: true, ...options });
  const skep = commandLineOf(cluster);
  const restart = async () => {
    for (const host of cluster.hosts) host.killDaemon();
    for (const host of cluster.hosts) host.startDaemon();
    await cluster.advance(10_000);
  };
  const disks = cluster.hosts.map((host) => {
    host.diskUsedPercent = 50;
    return (host.logDisk = new SimDisk({ clock: cluster.clock }));
  });
  await restart();
  await skep("swarm update --task-history-limit 1");
  await skep("node update --availability pause m1");
  const filesOf = (version: number, more: object = {}) => {
    const command = ["sh", "-c", `echo start ${version}; echo order ${version} >&2; sleep 9999999`];
    const web = {
      image: "a",
      command,
      stop_grace_period: "1s",
      deploy: { labels: { "skep.http": "http://a.test:80" }, ...more },
    };
    return { files: { "compose.yaml": JSON.stringify({ services: { web } }) } };
  };
  const deploy = async (versions: readonly number[], more: object = {}, stack = "shop") => {
    for (const version of versions) {
      const deployed = await skep(`stack deploy --resolve-image=never ${stack}`, filesOf(version, more));
      expect(deployed, deployed.err).toMatchObject({ exit: 0 });
      await cluster.advance(20_000);
    }
  };
  const retained = () => disks.flatMap((disk) => disk.files().filter((name) => name.startsWith("retained/")));
  return { cluster, skep, deploy, restart, disks, retained };
}

/** That of the deployer of a stack, or of a viewer. */
async function commandLineAs(cluster: SimCluster, stack?: string) {
  const { control } = cluster.leading ?? expect.unreachable();
  const rights = { role: stack ? AccessRole.DEPLOYER : AccessRole.VIEWER, stacks: stack ? [stack] : [], grants: [] };
  const request = { name: stack ?? "guest", rights, publicKey: stack ?? "guest", validMs: 1e9, serverNames: [] };
  const { credential } = await cluster.do(control.credentials.create(control.requestId(), request));
  return commandLineOf(cluster, { caller: { kind: "remote", address: "10.0.0.9", credentialId: credential.id } });
}

const linesOf = (...versions: number[]) => versions.flatMap((version) => [`start ${version}`, `order ${version}`]);
const texts = ({ out }: { out: string }) => out.match(/(start|order) \d+/g) ?? [];
const merged = { isMerged: true };

describe("the logs of replaced containers", () => {
  test("are found by every log command with --since, each line once and in order", async () => {
    const { cluster, skep, deploy, restart } = await start();
    await deploy([1, 2, 3, 4]);
    await restart();
    expect(texts(await skep("service logs shop_web", merged))).not.toContain("order 1");
    for (const command of ["service logs --since 1h shop_web", "stack logs --since 7d shop"]) {
      const read = await skep(command, merged);
      expect([read.exit, texts(read)], command).toEqual([0, linesOf(1, 2, 3, 4)]);
      expect(read.out).toMatch(/^shop_web\.1\.\w+@w\d +\| start 1\n/);
    }
    const compose = await skep("compose -p shop logs --since 1h --index 1 --grep order web");
    expect(compose.out).toBe([1, 2, 3, 4].map((version) => `web-1  | order ${version}\n`).join(""));
    const last = await skep("service logs --since 1h --tail 1 shop_web", merged);
    expect(texts(last)).toEqual(["order 1", "order 2", "order 3", "order 4"]);
    const followed = await skep("service logs -f --since 1h shop_web", { ...merged, interruptAtMs: 5_000 });
    expect(texts(followed)).toEqual(linesOf(1, 2, 3, 4));
    const [, from, to] = (await skep("service logs -t --since 1h shop_web")).out.match(/^\S+/gm) ?? [];
    const period = await skep(`service logs --since ${from} --until ${to} shop_web`, merged);
    expect(texts(period).slice(0, 3)).toEqual([...linesOf(2), "start 3"]);
    expect(texts(period)).not.toContain("start 4");

    // The Docker CLI ends if it cannot inspect the task of a line.
    const [, taskId] = /\.1\.(\w+)@/.exec((await skep("service logs --no-trunc --since 1h shop_web")).out) ?? [];
    expect(cluster.store.table("task").get(taskId ?? "")).toBeUndefined();
    const io = fakeIo({ transport: transportOf(cluster, false) });
    const client = new Client({ address: { kind: "unix", path: "/skep.sock" }, host: "unix:///skep.sock" }, io);
    expect(await cluster.do(client.get(`/tasks/${taskId}`))).toMatchObject({ Slot: 1, Status: { State: "remove" } });
  });

  test("come once from a container that several tasks ran in, and survive a prune and a scale to zero", async () => {
    const { cluster, skep, deploy } = await start();
    await deploy([1]);
    await skep("swarm update --task-history-limit 5");
    for (const _ of [1, 2]) await skep("compose -p shop restart");
    await deploy([2]);
    const read = async () => texts(await skep("service logs --since 1h shop_web", merged));
    expect(await read()).toEqual(linesOf(1, 1, 1, 2));
    for (const { engine } of cluster.hosts)
      for (const { id } of engine.containers.filter(
        (each) => !cluster.running("shop_web").some((r) => r.containerId === each.id),
      ))
        await cluster.do(engine.remove(id, new AbortController().signal));
    expect(await read()).toEqual(linesOf(1, 1, 1, 2));
    await skep("service scale shop_web=0");
    await cluster.advance(20_000);
    expect([cluster.containers(), await read()]).toEqual([[], linesOf(1, 1, 1, 2)]);
  });

  test("stay on a disk that is nearly full, and name what a full disk could not take", async () => {
    const { cluster, skep, deploy, restart } = await start({ hosts: 1 });
    await deploy([1, 2, 3]);
    cluster.host("w1").diskUsedPercent = 95;
    await deploy([4, 5, 6]);
    const whole = await skep("service logs --since 1h shop_web", merged);
    expect([whole.exit, texts(whole)]).toEqual([0, linesOf(1, 2, 3, 4, 5, 6)]);
    cluster.host("w1").diskUsedPercent = 99.9;
    await cluster.advance(11_000);
    await deploy([7, 8, 9]);
    cluster.host("w1").diskUsedPercent = 50;
    await restart();
    const read = await skep("service logs --since 1h shop_web", merged);
    expect([read.exit, texts(read).slice(0, 10)]).toEqual([1, linesOf(1, 2, 3, 4, 5)]);
    expect(read.out).toMatch(/incomplete log stream.*node w1: some lines between \S+ and \S+ are missing/);
    await cluster.advance(60_000);
    expect((await skep("service logs --since 30s shop_web")).exit).toBe(0);
  });

  test("follow the name through down and up, a rename and a removal", async () => {
    const { cluster, skep, deploy } = await start();
    await deploy([1]);
    cluster.killContainer("shop_web");
    await cluster.advance(20_000);
    await skep("compose -p shop down");
    const expectLines = async (command: string, versions: number[]) => {
      const read = await skep(command, { ...merged, interruptAtMs: 20_000 });
      expect([read.exit, texts(read)], `${command}: ${read.out}`).toEqual([0, linesOf(...versions)]);
      return read.out;
    };
    expect(await expectLines("service logs --since 1h shop_web", [1, 1])).toMatch(/^shop_web\.1\.\w+@w\d/);
    expect(await expectLines("compose -p shop logs --since 1h", [1, 1])).toMatch(/^web-1 +\| /);
    expect((await skep("service logs shop_web")).err).toContain("no such task or service");
    await deploy([2]);
    await expectLines("service logs shop_web", [2]);
    await expectLines("service logs --failed shop_web", [1]);
    await expectLines("service logs -f --since 1h shop_web", [1, 1, 2]);
    const files = {
      "compose.yaml": "services: {api: {image: a, command: [sh, -c, 'echo start 3; echo order 3; sleep 9999']}}",
    };
    await skep("stack deploy --resolve-image=never --prune shop", { files });
    for (const command of ["stack logs --since 1h shop", "compose -p shop logs -f --since 1h"])
      await expectLines(command, [1, 1, 2, 3]);
    expect(texts(await skep("compose -p shop logs --since 1h", { files }))).toEqual(linesOf(1, 1, 2, 3));
    await expectLines("compose -p shop logs --since 1h web", [1, 1, 2]);
    await skep("stack rm shop");
    await expectLines("stack logs --since 1h shop api", [3]);
    await expectLines("service logs -f --since 1h shop_api", [3]);
  });

  test("of a removed node are reported after five more deploys, also with a terminal", async () => {
    const { cluster, skep, deploy } = await start();
    const on = (host: string) => ({ placement: { constraints: [`node.hostname==${host}`] } });
    await deploy([1], on("w2"));
    await cluster.do(cluster.leave(cluster.host("w2")));
    await deploy([2, 3, 4, 5, 6], on("w1"));
    const gap = /node w2: it was removed from the swarm with its logs up to 20/;
    const incomplete = { exit: 1, err: expect.stringMatching(gap) };
    for (const command of ["service logs --since 1h shop_web", "compose -p shop logs --since 1h"])
      expect(await skep(command), command).toMatchObject(incomplete);
    expect((await skep("service logs -f --since 1h shop_web", { interruptAtMs: 3_000 })).err).toMatch(gap);
    expect(await skep("site logs --since 1h --status 5xx a.test")).toMatchObject({
      exit: 1,
      err: expect.stringMatching(/w2.*was removed/),
    });
    for (const flags of ["--since 1m", "--failed", "--tail 9"])
      expect(await skep(`service logs ${flags} shop_web`), flags).toMatchObject({ exit: 0 });
    await skep("service update --tty shop_web");
    for (const command of ["service logs --raw --since 1h shop_web", "stack logs --since 1h shop"]) {
      const read = await skep(command);
      expect([read, texts(read).at(-1)], command).toMatchObject([incomplete, "order 6"]);
      expect(read.out).not.toContain("Error");
    }
  });

  test("are whole without a node on which the service has never run [moby#37336]", async () => {
    const { cluster, skep, deploy } = await start({ hosts: 3 });
    const on = (host: string) => ({ placement: { constraints: [`node.hostname==${host}`] } });
    await deploy([1], { ...on("w2"), labels: {} }, "blog");
    await deploy([1, 2, 3], on("w1"));
    await deploy([2, 3, 4], { ...on("w1"), labels: {} }, "blog");
    await cluster.do(cluster.leave(cluster.host("w2")));
    cluster.host("w3").powerOff();
    await cluster.advance(120_000);
    await skep("compose -p shop down");
    const read = await skep("stack logs --since 1h shop", merged);
    expect([read.exit, texts(read)], read.out).toEqual([0, linesOf(1, 2, 3)]);
    expect((await skep("service logs --since 1h blog_web")).err).toMatch(/reasons: node w2: it was removed[^,]*$/);
  });

  test("of a service that was removed before the upgrade are found, or named to its deployer", async () => {
    const { cluster, skep, deploy, restart } = await start({ level: 10 });
    await deploy([1, 2]);
    await skep("stack rm shop");
    await skep("node rm --force w2");
    const read = async (run: typeof skep, line: string) => {
      const { exit, out } = await run(line, merged);
      return { exit, lines: texts({ out }), gaps: out.match(/it was removed|only an admin/g) };
    };
    const before = await read(skep, "stack logs --since 1h shop");
    expect([before.gaps, before.lines.length > 0]).toEqual([["it was removed"], true]);
    cluster.host("m1").level = 11;
    await restart();
    expect(cluster.store.cluster?.level).toBe(11);
    const deployer = await commandLineAs(cluster, "shop");
    expect(await read(skep, "stack logs --since 1h shop")).toEqual(before);
    expect(await read(deployer, "stack logs --since 1h shop")).toEqual({ exit: 1, lines: [], gaps: ["only an admin"] });
    await deploy([3]);
    const all = { ...before, lines: [...before.lines, ...linesOf(3)] };
    expect(await read(skep, "service logs --since 1h shop_web")).toEqual(all);
    const own = { exit: 1, lines: linesOf(3), gaps: ["only an admin"] };
    expect(await read(deployer, "service logs --since 1h shop_web")).toEqual(own);
    expect(await read(deployer, "site logs --since 1h --status 5xx a.test")).toMatchObject({ gaps: ["only an admin"] });
    expect(await read(deployer, "service logs --since 10s shop_web")).toMatchObject({ exit: 0 });
  });

  test("survive a removal on a node that is slow to begin their copy", async () => {
    const { cluster, skep, deploy, disks } = await start({ hosts: 1 });
    await deploy([1]);
    for (const disk of disks) disk.delayMs.open = 8_000;
    await skep("compose -p shop down");
    await cluster.advance(60_000);
    for (const disk of disks) disk.delayMs.open = 0;
    await deploy([2]);
    const read = await skep("service logs --since 1h shop_web", merged);
    expect([read.exit, texts(read)], read.out).toEqual([0, linesOf(1, 2)]);
  });

  test("of a removed service are reported as missing by a node of 0.10", async () => {
    const { cluster, skep, deploy, restart } = await start({ hosts: 1 });
    await deploy([1]);
    await skep("stack rm shop");
    await deploy([2]);
    cluster.host("w1").level = 10;
    await restart();
    expect((await skep("service logs --since 1h shop_web")).err).toContain("node w1: its version of Skep cannot read");
    expect((await skep("service logs --since 10s shop_web")).exit).toBe(0);
  });

  test("delay no deploy on a disk that hangs", async () => {
    const durations = [];
    for (const hangMs of [0, 3_600_000]) {
      const { cluster, deploy, disks } = await start({ hosts: 1 });
      await deploy([1]);
      for (const disk of disks) disk.delayMs.open = hangMs;
      const beganMs = cluster.clock.monotonic();
      await deploy([2, 3, 4]);
      durations.push(Math.round((cluster.clock.monotonic() - beganMs) / 1000));
      // A removal waits a minute for the copy to begin.
      await cluster.advance(60_000);
      expect(cluster.containers().length).toBeLessThan(3);
    }
    expect(durations[1]).toBe(durations[0]);
  });

  test("are incomplete before retention began, and are deleted when it ends or their node is removed", async () => {
    const { cluster, skep, deploy, retained } = await start({ hosts: 1 });
    await skep("swarm update --log-retention off");
    await deploy([1, 2, 3, 4, 5]);
    expect([retained(), await skep("service logs --since 1h shop_web")]).toMatchObject([[], { exit: 0 }]);
    await skep("swarm update --log-retention 1h");
    await deploy([6, 7]);
    const read = await skep("service logs --since 1h shop_web", merged);
    expect([read.exit, read.out]).toEqual([1, expect.stringContaining("node w1: it has retained logs only since 20")]);
    expect(texts(read).slice(-6)).toEqual(linesOf(5, 6, 7));
    await skep("swarm update --log-retention off");
    await cluster.advance(2_000);
    expect(retained()).toEqual([]);
    await skep("swarm update --log-retention 1h");
    await deploy([8]);
    expect(retained().length).toBeGreaterThan(1);
    await cluster.do(cluster.leave(cluster.host("w1")));
    expect(cluster.host("w1").logDisk?.files()).toEqual([]);
  });

  test("need no node that was down before the period, and name one that went down in it", async () => {
    const { cluster, skep, deploy } = await start();
    await deploy([1], { placement: { constraints: ["node.hostname==w2"] } });
    await deploy([2, 3, 4], { placement: { constraints: ["node.hostname==w1"] } });
    cluster.host("w2").powerOff();
    await cluster.advance(120_000);
    expect((await skep("service logs --since 1h shop_web")).err).toContain(`${cluster.node("w2").id} is not available`);
    expect((await skep("service logs --since 10s shop_web")).exit).toBe(0);
  });
});

describe("the requests of a site", () => {
  async function startSite() {
    const swarm = await start();
    const { cluster, deploy } = swarm;
    await deploy([1]);
    await cluster.advance(120_000);
    const request = (host: string, path: string, status: number, tookMs = 3, service = "shop_web") => {
      const { id } = [...cluster.store.table("service").all()].find(({ name }) => name === service) ?? {};
      const began = Math.floor(cluster.clock.now()) - tookMs;
      const line = `${id} a.test ${began} ${tookMs} a.test 192.0.2.1 ${status} 99 R0VU ${btoa(path)} -`;
      cluster.host(host).proxy.accessLog.add([line]);
    };
    const paths = async (flags: string) => {
      const { exit, out, err } = await swarm.skep(`site logs --format {{.Path}} ${flags}`);
      return { exit, paths: out.split("\n").filter(Boolean).join(" "), err };
    };
    return { ...swarm, request, paths };
  }

  test("that failed or were slow survive a reboot, each once, and can be filtered", async () => {
    const { cluster, skep, restart, request, paths } = await startSite();
    const requests = [
      ["w1", "/ok", 200, 3],
      ["w1", "/order", 502, 3],
      ["w2", "/slow", 200, 1_500],
      ["w2", "/missing", 404, 3],
      ["w2", "/left", -1, 3],
      ["w1", "/socket", 101, 1_500],
    ] as const;
    for (const [host, path, status, tookMs] of requests) {
      request(host, path, status, tookMs);
      if (path === "/order") request(host, path, status, tookMs);
      await cluster.advance(5_000);
    }
    const all = "/ok /order /order /slow /missing /left /socket";
    expect(await paths("--since 1m")).toEqual({ exit: 0, paths: all, err: "" });
    expect((await paths("--status 404,0 --status 5xx a.test")).paths).toBe("/order /order /missing /left");
    expect((await paths("--since 27s --until 12s")).paths).toBe("/order /order /slow /missing");
    // The proxy gives a restarted daemon its requests again.
    await restart();
    await cluster.do(Promise.all(cluster.hosts.map((host) => host.stopDaemon("leaving"))));
    for (const host of cluster.hosts) host.powerOff();
    for (const host of cluster.hosts) host.powerOn();
    await cluster.advance(30_000);
    expect((await paths("-n 9")).paths).toBe("");
    expect(await paths("--since 1h --status 5xx --slow")).toEqual({ exit: 0, paths: "/order /order /slow", err: "" });
    expect((await paths("--since 1h --status 5xx --slow -n 1")).paths).toBe("/slow");
    expect(await paths("--since 1h a.test")).toEqual({
      exit: 1,
      paths: "/order /order /slow /left",
      err: expect.stringContaining("node w1 is incomplete: it has only failed and slow requests from before 20"),
    });
    cluster.clock.after(2_500, () => request("w1", "/new", 500));
    const followed = await skep("site logs -f --since 1h --status 5xx --format {{.Path}}", { interruptAtMs: 6_000 });
    expect(followed.out).toBe("/order\n/order\n/new\n");
    expect((await paths("--status 6xx")).err).toContain("status must be a code such as 404, a class such as 5xx");
  });

  test("that a power cut may have cost are named, and those of a killed daemon are not lost", async () => {
    const { cluster, restart, request, paths } = await startSite();
    request("w1", "/early", 500);
    await cluster.advance(180_000);
    request("w1", "/killed", 500);
    await restart();
    expect(await paths("--since 1h --status 5xx")).toEqual({ exit: 0, paths: "/early /killed", err: "" });
    const w1 = cluster.host("w1");
    const lostMs = cluster.clock.now();
    request("w1", "/lost", 500);
    w1.powerOff();
    await cluster.advance(30_000);
    w1.powerOn();
    await cluster.advance(30_000);
    const cut = await paths("--since 1h --status 5xx");
    const gap =
      /^The access log of node w1 is incomplete: some requests between (\S+) and (\S+) are missing, because the host stopped while they were only in memory\n$/;
    const [, from = "", to = ""] = gap.exec(cut.err) ?? expect.fail(cut.err);
    expect(cut).toMatchObject({ exit: 1, paths: "/early /killed" });
    expect([Date.parse(from) <= lostMs, Date.parse(from) > lostMs - 70_000, Date.parse(to) > lostMs]).toEqual([
      true,
      true,
      true,
    ]);
    for (const period of ["--since 20s", "--since 1h --until 3m"])
      expect(await paths(`${period} --status 5xx`), period).toMatchObject({ exit: 0, err: "" });
  });

  test("follow the site through down and up, a rename and a removal", async () => {
    const { cluster, skep, deploy, restart, request, paths } = await startSite();
    const fail = async (path: string, service?: string) => {
      request("w1", path, 500, 3, service);
      await cluster.advance(2_000);
    };
    await fail("/a");
    request("w1", "/ok", 200);
    await skep("compose -p shop down");
    expect(await paths("--since 1m a.test")).toEqual({ exit: 0, paths: "/a /ok", err: "" });
    await deploy([2]);
    await fail("/b");
    const api = { image: "a", deploy: { labels: { "skep.http": "http://a.test:80" } } };
    await skep("stack deploy --resolve-image=never --prune shop", {
      files: { "compose.yaml": JSON.stringify({ services: { api } }) },
    });
    await fail("/c", "shop_api");
    await skep("service update --label-rm skep.http shop_api");
    for (const host of cluster.hosts) host.proxy.reboot();
    await restart();
    expect(await paths("--since 1h --status 5xx a.test")).toEqual({ exit: 0, paths: "/a /b /c", err: "" });
    expect(await paths("--since 1h a.test")).toMatchObject({ exit: 1, err: expect.stringContaining("only failed") });
    expect((await paths("--since 1h b.test")).err).toContain("site b.test not found");
  });

  test("come from a node that runs no proxy any more, which is named if it does not answer", async () => {
    const { cluster, skep, restart, request, paths } = await startSite();
    request("w1", "/order", 502);
    await cluster.advance(5_000);
    for (const node of ["w1", "w2"]) await skep(`node update --label-add skep.http=off ${node}`);
    await cluster.advance(5_000);
    cluster.host("w1").proxy.reboot();
    expect(await paths("--since 1m --status 5xx")).toEqual({ exit: 0, paths: "/order", err: "" });
    await restart();
    const all = await paths("--since 1m");
    expect(all).toMatchObject({ exit: 1, paths: "/order", err: expect.stringContaining("node w1 is incomplete") });
    expect(all.err).not.toContain("w2");
    cluster.host("w1").powerOff();
    await cluster.advance(60_000);
    expect(await paths("--since 1h --status 5xx")).toMatchObject({ exit: 1, err: expect.stringContaining("w1") });
    expect((await paths("-n 9")).err).toBe("");
    expect(await paths("--since 5s --status 5xx")).toEqual({ exit: 0, paths: "", err: "" });
  });

  test("and the logs are closed to a viewer and to other stacks' deployers, also after a name is reused", async () => {
    const { cluster, skep, deploy, request } = await startSite();
    const viewer = await commandLineAs(cluster);
    const shop = await commandLineAs(cluster, "shop");
    const blog = await commandLineAs(cluster, "blog");
    await deploy([2, 3]);
    request("w1", "/secret", 500);
    await cluster.advance(2_000);
    const commands = ["service logs --since 1h shop_web", "site logs --since 1h --status 5xx a.test"];
    const readAll = async (run: typeof skep, lines = commands) => {
      const outputs = [];
      for (const line of lines) outputs.push((await run(line, merged)).out);
      return outputs.join("");
    };
    expect(await readAll(shop)).toMatch(/order 1.*\/secret/s);
    const wide = [...commands, "site logs --since 1h", "stack logs --since 1h shop"];
    expect(await readAll(viewer, wide)).toMatch(/^(.*viewer.*\n){4}$/);
    expect(await readAll(blog, wide)).not.toMatch(/order|secret/);

    await skep("stack rm shop");
    await cluster.advance(30_000);
    const flags = "--label com.docker.stack.namespace=blog --http http://a.test:80 --no-resolve-image";
    expect(await skep(`service create --name shop_web ${flags} a`)).toMatchObject({ exit: 0 });
    request("w1", "/mine", 500);
    const reused = await readAll(blog, wide);
    expect(reused).toContain("/mine");
    expect(reused).not.toMatch(/order|secret/);
    await skep("service rm shop_web");
    expect(await readAll(blog, [...wide, "service logs --failed shop_web"])).not.toMatch(/order|secret/);
    const own = await readAll(shop, wide);
    expect([own, own.includes("/mine")]).toEqual([expect.stringMatching(/order 1.*\/secret/s), false]);
    expect(await readAll(viewer, wide)).not.toMatch(/order|secret|mine/);
  });
});
