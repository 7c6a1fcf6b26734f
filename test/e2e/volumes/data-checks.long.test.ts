// Skep asks the host before it acts on a row. Each test has its own service, which adds a line to /d/log at each start.

import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { needs, programPath } from "../../support/programs.ts";
import { DataSwarm } from "../support/data-swarm.ts";
import { asRoot, busybox, type Host } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { expectReplicaCopyKept, leaveReplicaCopy } from "../support/replica-copy.ts";
import { serviceContainers } from "../support/swarm.ts";

const quick = "--stop-signal KILL --restart-delay 100ms --update-monitor 1ms --no-resolve-image";

let s: DataSwarm;

async function create(name: string, flags = `--mount src=${name},dst=/d`): Promise<{ home: Host; said: string }> {
  const { stderr } = await s.skep(
    `service create -q --name ${name} ${quick} ${flags} busybox sh -c`,
    "echo start >> /d/log; exec sleep 9999",
  );
  return { home: await s.hostOf(name), said: stderr };
}

async function startsOf(service: string): Promise<number> {
  const { stdout } = await s.until("the log is read", () => s.skep(`service exec ${service} cat /d/log`));
  return stdout.trim().split("\n").length;
}

async function scaleToZero(service: string): Promise<void> {
  await s.skep(`service scale -d ${service}=0`);
  await s.untilGone(service);
}

async function scaleUp(service: string): Promise<string> {
  await s.skep(`service scale -d ${service}=1`);
  return s.outcomeOf(service);
}

const idsOf = async (service: string) => (await serviceContainers(s.hosts, service)).map(({ id }) => id);
const drain = ({ name }: Host) => s.attempt(`node update --availability drain ${name}`);
const untilHome = (volume: string, { name }: Host) =>
  s.until(`${volume} is on ${name}`, async () => (await s.record(volume))?.Home?.Hostname === name);

onRealHosts("the checks before a task gets its data", { timeout: 300_000 }, () => {
  beforeAll(async () => {
    s = await DataSwarm.start(3, [asRoot(busybox)]);
  });
  afterEach(() => s.reset());
  afterAll(() => s?.hosts.end());

  test("a task waits for a pruned volume, and the stale copy stays and brings the data back", async () => {
    const first = (await create("pruned")).home;
    const home = s.besides(first);
    await s.skep(`volume move pruned ${home.name}`);
    await scaleToZero("pruned");
    // Engines before 23 prune named volumes without being asked.
    await s.engine(home, "volume prune -af").catch(() => s.engine(home, "volume prune -f"));
    expect(await scaleUp("pruned")).toBe(`waiting for its data (volume pruned is missing on ${home.name})`);
    expect((await s.attempt("system status")).text).toContain("1 problem");
    expect((await s.attempt("volume prune -f")).text).toContain(`pruned on ${first.name} was not removed`);

    const explain = async () => (await s.attempt("service explain pruned")).text;
    await s.until("explain dates the stale copy", async () => (await explain()).includes("stale copy"));
    expect(await explain()).toMatch(
      /is missing on h\d.*volume restore pruned.*last written \w.* ago.*volume forget pruned/s,
    );
    const file = `${s.h(1).directory}/pruned.tar`;
    await s.skep(`volume backup pruned --node ${first.name} -o ${file}`);
    await s.skep(`volume restore pruned -i ${file}`);
    expect(await s.hostOf("pruned")).toBe(home);
    expect(await startsOf("pruned")).toBe(2);
  });

  test.each(["drain", "restore"])("the files of a former replica outlive a %s onto its node", async (change) => {
    const name = `uploads-${change}`;
    const { home, other } = await leaveReplicaCopy(s, name);
    if (change === "drain") await drain(home);
    else {
      const file = `${s.h(1).directory}/${name}.tar`;
      await s.skep(`volume backup ${name} --mode live -o ${file}`);
      await scaleToZero(name);
      await s.engine(home, `volume rm ${name}`);
      await scaleUp(name);
      await s.skep(`volume restore ${name} -i ${file} --node ${other.name}`);
    }
    await untilHome(name, other);
    const aside = await expectReplicaCopyKept(s, name, other);
    await s.skep(`volume dismiss ${name}`);
    expect((await s.skep(`volume prune --force --filter name=${name}`)).stdout).toContain(`${aside} on ${other.name}`);
  });

  test("the files of a replica that has left outlive the engine's prune, although the volume never had a home", async () => {
    const flags = `${quick} --replicas 2 --replicas-max-per-node 1 --mount src=spread,dst=/d`;
    await s.skep(`service create -q --name spread ${flags} busybox sh -c`, "touch /d/upload; exec sleep 9999");
    const left = s.h(2);
    await s.until("both have written", () =>
      s.skep("service exec spread.1 ls /d/upload").then(() => s.skep("service exec spread.2 ls /d/upload")),
    );
    await drain(left);
    await s.until("the copy is protected", () => s.engine(left, "inspect skep-newer-copy.spread"));
    await s.until("the replica has stopped", async () => (await idsOf("spread")).length === 1);
    await s.engine(left, "container prune -f --filter label=com.docker.swarm.service.name=spread");
    await s.engine(left, "volume prune -af").catch(() => s.engine(left, "volume prune -f"));
    expect((await s.attempt("system status")).text).toContain(`their own copies of the volume spread on ${left.name}`);
    expect((await s.skep(`volume backup spread --node ${left.name} --mode live`)).stdout).toContain("upload");
    await s.skep("volume dismiss spread");
    await s.until("the engine removes the copy", () => s.engine(left, "volume rm spread"));
  });

  test("a service without replicas keeps the volumes of all its slots from a prune", async () => {
    await create("slots", "--replicas 2 --mount src=slot{{.Task.Slot}},dst=/d");
    await scaleToZero("slots");
    expect((await s.attempt("volume prune --all -f --filter name=slot")).text).not.toContain("slot2");
    expect((await s.attempt("volume rm slot2")).text).toContain("volume is in use by service slots");
  });

  test("another volume of the same name is not the data, until a user accepts it", async () => {
    const { home } = await create("swapped");
    await scaleToZero("swapped");
    await s.engine(home, "volume rm swapped");
    await s.engine(home, "volume create swapped");
    expect(await scaleUp("swapped")).toContain(`volume swapped was replaced on ${home.name}`);
    await s.skep("volume dismiss swapped");
    expect(await s.hostOf("swapped")).toBe(home);
  });

  test("a removal through Skep's socket, or of a volume that no service names, lets the next task start empty", async () => {
    const { home } = await create("reset");
    await scaleToZero("reset");
    await home.docker(["volume", "rm", "reset"], { to: "skep" });
    expect([await scaleUp("reset"), await startsOf("reset")]).toEqual([`started on ${home.name}`, 1]);
    await s.skep("service rm reset");
    await s.untilGone("reset");
    await s.engine(home, "volume rm reset");
    await create("reset");
    expect([await startsOf("reset"), (await s.record("reset"))?.Problems]).toEqual([1, []]);
  });

  test("a folder that had content does not start empty on another node", async () => {
    await s.h(2).exec(["sh", "-c", "mkdir /srv/own && echo before > /srv/own/log"]);
    const input = `services: {app: {image: busybox, command: sleep 9999, stop_signal: KILL, volumes: ["/srv/own:/d"], deploy: {update_config: {monitor: 1ms}}}}`;
    await s.h(1).skep("stack deploy -c - files".split(" "), { input });
    expect(await s.hostOf("files_app")).toBe(s.h(2));
    const old = await idsOf("files_app");
    await drain(s.h(2));
    expect(await s.outcomeOf("files_app", old)).toContain("directory /srv/own had content on h2");
    expect(await idsOf("files_app")).toEqual(old);
    expect((await s.attempt("service explain files_app")).text).toContain("copy or mount /srv/own");
    expect((await s.h(3).exec(["ls", "/srv"])).stdout).not.toContain("own");
    await s.h(3).exec(["sh", "-c", "mkdir /srv/own && echo before > /srv/own/log"]);
    await s.until("the task has left", async () => (await s.hostOf("files_app")) === s.h(3));
  });

  test("a drain moves the directory that Skep created only with --move-directories", async () => {
    const input = `services: {app: {image: busybox, command: sleep 9999, stop_signal: KILL, volumes: ["/srv/made:/d"], deploy: {update_config: {monitor: 1ms}}}}`;
    await s.h(1).skep("stack deploy -c - made".split(" "), { input });
    const home = await s.hostOf("made_app");
    const old = await idsOf("made_app");
    expect((await drain(home)).text).toContain(`--move-directories ${home.name}`);
    await s.until("the drain is a problem", async () => (await s.record("/srv/made"))?.Problems.length === 1);
    expect(await idsOf("made_app")).toEqual(old);
    await s.skep("service exec made_app touch /d/upload");
    await s.skep(`node update --move-directories ${home.name}`);
    await s.until("the old copy is set aside", () =>
      home.exec(["sh", "-c", "ls /srv/made.skep-aside-*/upload && ! ls /srv/made"]),
    );
    expect(await s.hostOf("made_app")).toBe(s.besides(home));
    await s.skep("service exec made_app mv /d/upload /d/seen");
  });

  const binding = (name: string, directory: string) =>
    `--mount src=${name},dst=/d,volume-opt=type=none,volume-opt=o=bind,volume-opt=device=${directory}`;

  test(...needs(["bindfs"], "a volume that binds a shared folder has no home, and fails over"), async () => {
    const store = `${s.h(1).directory}/store`;
    // One directory of the machine, mounted on both workers under the type of a network file system.
    const mount = `mkdir -p ${store} /srv/shared && ${programPath("bindfs")} -o subtype=glusterfs ${store} /srv/shared`;
    for (const host of [s.h(2), s.h(3)]) await host.exec(["sh", "-c", `${mount} >/dev/null 2>&1`]);
    const { home, said } = await create("shared", binding("shared", "/srv/shared"));
    expect([await s.record("shared"), said]).toEqual([undefined, ""]);
    const old = await idsOf("shared");
    await drain(home);
    expect(await s.outcomeOf("shared", old)).toBe(`started on ${s.besides(home).name}`);
    await s.until("both starts are in the log", async () => (await startsOf("shared")) === 2);
  });

  test("a volume that binds a local folder says that it stays, and a drain promises no copy", async () => {
    for (const host of [s.h(2), s.h(3)]) await host.exec(["mkdir", "/srv/local"]);
    const { home, said } = await create("local", binding("local", "/srv/local"));
    const old = await idsOf("local");
    expect((await drain(home)).text).toContain(
      `The volume local cannot be moved off ${home.name}: volume local has driver options`,
    );
    expect(said).toContain("It stays on the node of its first task");
    await s.until("the move is refused", async () => (await s.record("local"))?.Failure);
    expect(await idsOf("local")).toEqual(old);
  });

  test("scale, plan and deploy refuse a second replica that would get no data", async () => {
    const file = (replicas: number) =>
      `services: {db: {image: busybox, command: sleep 9999, stop_signal: KILL, volumes: ["data:/d"], deploy: {replicas: ${replicas}, update_config: {monitor: 1ms}}}}\nvolumes: {data: }`;
    const refusal = "so a replica of two_db on another node would start without its files";
    expect((await s.attempt("stack deploy -c - two", s.h(1), file(1))).text).not.toContain("replica of");
    expect((await s.attempt("service plan two_db --replicas 2")).text).toContain(refusal);
    expect((await s.attempt("stack plan -c - two", s.h(1), file(2))).text).toContain(refusal);
    expect((await s.attempt("stack deploy -d -c - two", s.h(1), file(2))).text).toContain(refusal);
    expect((await s.attempt("service scale -d two_db=3")).text).toContain(refusal);
  });

  test("a job that reads the volume under another constraint waits, and moves nothing", async () => {
    const { home } = await create("read");
    const old = await idsOf("read");
    const flags = `--mode replicated-job --cron @yearly --constraint node.hostname==${s.besides(home).name}`;
    await s.skep(`service create -d --name report ${flags} --mount src=read,dst=/d,readonly busybox true`);
    await s.skep("job run -d report");
    expect(await s.outcomeOf("report")).toMatch(new RegExp(`volume read is on ${home.name}, but .*node.hostname`));
    // The mover looks once a second.
    await new Promise((resolve) => setTimeout(resolve, 8_000));
    expect([await idsOf("read"), await s.record("read")]).toMatchObject([
      old,
      { Home: { Hostname: home.name }, Problems: [] },
    ]);
  });

  test("a drain takes the volumes of an idle job and of a service without replicas along", async () => {
    await s.skep("node update --availability pause h3");
    await create("idle");
    await scaleToZero("idle");
    await s.skep(
      "service create -d --name nightly --mode replicated-job --cron @yearly --mount src=nightly,dst=/d busybox touch /d/ran",
    );
    await s.skep("job run nightly");
    await s.skep("node update --availability active h3");
    const { text } = await drain(s.h(2));
    for (const name of ["idle", "nightly"]) {
      expect(text).toContain(`The volume ${name} will be copied from h2 to h3`);
      await untilHome(name, s.h(3));
    }
    expect([await scaleUp("idle"), await startsOf("idle")]).toEqual(["started on h3", 2]);
  });

  test("a drain knows that the other node lacks a bind folder, and stops nothing", async () => {
    await s.h(2).exec(["sh", "-c", "mkdir /srv/conf && touch /srv/conf/file"]);
    await s.skep("node update --availability pause h3");
    await create("conf", "--mount src=conf,dst=/d --mount type=bind,src=/srv/conf,dst=/conf,readonly");
    await s.skep("node update --availability active h3");
    const old = await idsOf("conf");
    expect((await drain(s.h(2))).text).toContain("h3: it does not have the bind mount source /srv/conf");
    await s.until("the move is refused", async () => (await s.record("conf"))?.Failure?.Message.includes("/srv/conf"));
    expect(await idsOf("conf")).toEqual(old);
  });

  test("swarm leave and node rm name the only copies that would go", async () => {
    await s.skep("node update --availability pause h2");
    await create("last");
    const named = expect.stringMatching(/has the only copy of .*volume last/);
    expect(await s.attempt("swarm leave", s.h(3))).toEqual({ code: 1, text: named });
    expect(await s.attempt("swarm leave --force", s.h(3))).toEqual({ code: 0, text: named });
    await s.until("h3 is down", async () => (await s.record("last"))?.Home?.State === "down");
    expect(await s.attempt("node rm h3")).toEqual({ code: 1, text: named });
  });
});
