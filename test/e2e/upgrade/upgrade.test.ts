// Swarms with two releases. This release runs beside 0.5 and 0.6, with either as the leader, and refuses 0.4.

import { createReadStream } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { systemClock } from "../../../src/base/host/index.js";
import { sha256 } from "../../../src/daemon/storage/digest.js";
import type { Swarm, VolumeRecord } from "../../../src/docker/index.js";
import { readBackup } from "../../../src/manager/index.js";
import { newestLevel, type Store, type TableName } from "../../../src/store/index.js";
import { skepProgram } from "../support/daemon.js";
import { eventually } from "../support/eventually.js";
import { type Host, type Hosts, startHosts, web as webImage } from "../support/index.js";
import { type ManagerHost, type Managers, startManagers } from "../support/managers.js";
import { fifthRelease, fourthRelease, hasRelease, releasedProgram, sixthRelease } from "../support/release.js";
import { nodeStates, serviceContainers, setHeartbeat, startSwarm } from "../support/swarm.js";
import { WriteLoad } from "../support/write-load.js";

const tables: readonly TableName[] = ["cluster", "node", "service", "revision", "task", "network", "request", "volume"];
/** Without a quorum, no write is accepted. On a busy machine, an election takes a part of this time. */
const silenceMaxMs = 10_000;
/** How many services the load writes to through each manager. */
const registersEach = 4;
const leadTriesMax = 16;

/** A spec with something from every part. */
const web = {
  Name: "web",
  Labels: { tier: "front", empty: "" },
  Mode: { Replicated: { Replicas: 4 } },
  UpdateConfig: { Parallelism: 2, Delay: 1_000_000, Monitor: 100_000_000, MaxFailureRatio: 0.5, Order: "start-first" },
  RollbackConfig: { Parallelism: 1, FailureAction: "continue" },
  EndpointSpec: { Mode: "dnsrr" },
  TaskTemplate: {
    ContainerSpec: {
      Image: "web:1",
      Hostname: "{{.Task.Slot}}",
      Command: ["serve"],
      Args: ["--all"],
      Env: ["A=1", "B="],
      Dir: "/srv",
      User: "7:8",
      Groups: ["9"],
      StopSignal: "SIGINT",
      StopGracePeriod: 1_000_000_000,
      Init: true,
      Hosts: ["10.0.0.9 db"],
      DNSConfig: { Nameservers: ["10.0.0.1"] },
      Sysctls: { "net.core.somaxconn": "9" },
      CapabilityAdd: ["CAP_NET_ADMIN"],
      CapabilityDrop: ["ALL"],
      Ulimits: [{ Name: "nofile", Soft: 9, Hard: 10 }],
      Mounts: [{ Type: "tmpfs", Target: "/tmp", TmpfsOptions: { SizeBytes: 4096, Mode: 511 } }],
      Healthcheck: { Test: ["CMD", "true"], Interval: 1_000_000_000, Retries: 3 },
      Privileges: { NoNewPrivileges: true, Seccomp: { Mode: "unconfined" }, AppArmor: { Mode: "disabled" } },
    },
    Resources: { Limits: { NanoCPUs: 1_000_000, Pids: 9 }, Reservations: { MemoryBytes: 4_194_304 } },
    RestartPolicy: { Condition: "any", Delay: 5_000_000, MaxAttempts: 0 },
    Placement: { Constraints: ["node.role==worker"], Preferences: [{ Spread: { SpreadDescriptor: "node.id" } }] },
  },
};

describe.skipIf(!hasRelease(fifthRelease))(
  `managers of ${fifthRelease}, of ${sixthRelease} and of this version`,
  () => {
    let all: Managers;
    let load: WriteLoad;
    let old: readonly string[];
    let asked: unknown;
    const managers = (): readonly ManagerHost[] => all.all.slice(0, 3);
    const host = (number: number): ManagerHost => {
      const found = all.all[number - 1];
      if (found === undefined) throw new Error(`there is no h${number}`);
      return found;
    };
    const isOld = ({ skep }: ManagerHost): boolean => skep.program === old;

    beforeAll(async () => {
      // A build blocks this process. Under the load, that would count as a silence of the swarm.
      releasedProgram(sixthRelease);
      old = releasedProgram(fifthRelease);
      all = await startManagers("skep", 5, { program: old });
      await all.form(3);
      await host(1).http.ok("POST", "/services/create", { body: web });
      asked = await specOf(host(1));
      expect(asked).toMatchObject(withoutImage(web));
      load = await WriteLoad.start(managers(), { perSecond: 4, registers: registersEach });
    });
    afterAll(() => all?.[Symbol.asyncDispose]());
    afterEach(({ task }) => {
      if (task.result?.state !== "fail") return;
      for (const { name, skep } of all?.all ?? []) console.log(`--- ${name}\n${skep.log(60)}`);
    });

    test("a worker is upgraded first: the old managers accept it, and an update reaches both workers", async () => {
      await upgrade(host(4));
      await rollOut("web:2");
    });

    test.each([
      { number: 1, level: 5, release: fifthRelease },
      { number: 2, level: 6, release: sixthRelease },
    ])(
      "h$number is upgraded beside $release: a new and then an old manager leads, and all managers accept writes",
      async ({ number, level, release }) => {
        await upgrade(host(number));
        if (release === sixthRelease) {
          old = releasedProgram(release);
          for (const each of [host(3), host(5)]) await upgrade(each, old);
        }
        for (const isLedByOld of [false, true]) {
          const leader = await ledBy(isLedByOld);
          await rollOut(`web:${number}-${isLedByOld}`);
          expect(isOld(leader)).toBe(isLedByOld);
          for (const { http } of managers()) await http.ok("GET", "/services/web");
        }
        expect(levelAtLeader()).toBe(level);
      },
    );

    test("the last manager is upgraded: the newer format is used from then on, and nothing is lost", async () => {
      await upgrade(host(3));
      await eventually(() => levelAtLeader() === newestLevel, { what: "the level rises", withinMs: 20_000 });
      await rollOut("web:3");
      await load.stop();
      const { acknowledged, lost, belied } = await load.account(await all.untilHealthy(managers()));
      expect(acknowledged).toBeGreaterThan(100);
      expect({ lost, belied }).toEqual({ lost: [], belied: [] });
      expect(longestSilence(load)).toBeLessThan(silenceMaxMs);
      for (const each of managers()) expect(await specOf(each)).toEqual(asked);
    });

    test("the stores of all managers are equal in every field", async () => {
      // Each backup adds a request for its audit record. So only the earlier requests are compared.
      const earlier = (await storeOf(host(1))).table("request");
      const rowsOf = (store: Store, table: TableName) =>
        new Map(
          [...store.table(table).all()]
            .filter(({ id }) => table !== "request" || earlier.get(id))
            .map((row) => [row.id, row]),
        );
      const look = async () => {
        const stores = await Promise.all(managers().map((each) => storeOf(each)));
        const [first, ...others] = stores.map((store) =>
          Object.fromEntries(tables.map((table) => [table, rowsOf(store, table)])),
        );
        expect(first?.["request"]?.size).toBeGreaterThan(0);
        expect(first?.["service"]?.size).toBe(1 + managers().length * registersEach);
        for (const other of others) expect(other).toEqual(first);
        return true;
      };
      // A write may fall between the backups. Only a lasting difference is a fault.
      await eventually(look, { what: "all hold the same", withinMs: 30_000 });
    });

    test("an older manager is refused with the reason, the others continue, and it recovers after an upgrade", async () => {
      const nodes = (await host(1).http.ok("GET", "/nodes")).json as readonly ListedNode[];
      const worker = nodes.find(({ Description }) => Description.Hostname === "h5");
      const body = { ...worker?.Spec, Role: "manager" };
      const refused = await host(1).http.post(`/nodes/${worker?.ID}/update?version=${worker?.Version.Index}`, body);
      expect([refused.status, refused.text]).toEqual([
        400,
        expect.stringContaining("node h5 supports formats up to 6"),
      ]);
      await host(2).end("SIGTERM");
      host(2).skep.program = old;
      await host(2)
        .start()
        .catch(() => {});
      await eventually(() => host(2).skep.log(200).includes(`has format ${newestLevel}, this Skep reads up to 6`), {
        what: "the old one says why",
        withinMs: 30_000,
      });
      await host(1).http.ok("POST", "/services/create", { body: { ...web, Name: "meanwhile" } });
      await upgrade(host(2));
      expect(await specOf(host(2), "meanwhile")).toMatchObject({ Name: "meanwhile" });
    });

    async function upgrade(which: ManagerHost, program = skepProgram): Promise<void> {
      await which.end("SIGTERM");
      which.skep.program = program;
      await which.start();
      await all.untilHealthy(managers());
    }

    /** Stops or kills the leader until a manager of the wanted release leads. */
    async function ledBy(isWantedOld: boolean): Promise<ManagerHost> {
      for (let tries = 0; tries < leadTriesMax; tries += 1) {
        const leader = await all.untilHealthy(managers());
        if (isOld(leader) === isWantedOld) return leader;
        console.log(`${leader.name} leads, so the election is repeated`);
        await leader.end(tries % 2 === 0 ? "SIGTERM" : "SIGKILL");
        await leader.start();
      }
      throw new Error(`no ${isWantedOld ? "old" : "new"} manager came to lead`);
    }

    /** Updates `web`, and waits until all of its tasks run with the image. */
    async function rollOut(image: string): Promise<void> {
      const { json } = await host(2).http.ok("GET", "/services/web");
      const { Version, Spec } = json as { Version: { Index: number }; Spec: typeof web };
      const { TaskTemplate } = Spec;
      const ContainerSpec = { ...TaskTemplate.ContainerSpec, Image: image };
      const body = { ...Spec, TaskTemplate: { ...TaskTemplate, ContainerSpec } };
      await host(3).http.ok("POST", `/services/web/update?version=${Version.Index}`, { body });
      const isOfWeb = encodeURIComponent(JSON.stringify({ service: ["web"], "desired-state": ["running"] }));
      await eventually(
        async () => {
          const tasks = (await host(1).http.ok("GET", `/tasks?filters=${isOfWeb}`)).json as readonly Task[];
          const running = tasks.filter(
            ({ Status, Spec: { ContainerSpec: made } }) => Status.State === "running" && made.Image === image,
          );
          const nodes = new Set(running.map(({ NodeID }) => NodeID));
          if (running.length === 4 && nodes.size === 2) return true;
          const seen = tasks.map(({ NodeID, Spec: made, Status }) => [NodeID, made.ContainerSpec.Image, Status]);
          throw new Error(`${running.length} on ${nodes.size} nodes: ${JSON.stringify(seen)}`);
        },
        { what: `four tasks of ${image} run on both workers`, withinMs: 60_000, everyMs: 100 },
      );
    }

    /** The format level that the managers' logs report. */
    function levelAtLeader(): number {
      const raised = managers().flatMap(({ skep }) => [
        ...skep.log(100_000).matchAll(/all managers support it format=(\d+)/g),
      ]);
      return Math.max(5, ...raised.map(([, level]) => Number(level)));
    }
  },
);

describe.skipIf(!hasRelease(fifthRelease)).each([fifthRelease, sixthRelease])("a swarm of %s on volumes", (release) => {
  const timeout = 240_000;
  /** The service on each worker. Each start of a container adds a line to the log in its volume. */
  const services = { h2: "early", h3: "late" };
  const command = ["web:1", "sh", "-c", "hostname >> /data/log; exec sleep 9999"];
  let hosts: Hosts;
  let before: Awaited<ReturnType<typeof starts>>;
  const skep = async (...args: string[]): Promise<string> => (await hosts.host(1).skep(args)).stdout;

  beforeAll(async () => {
    const old = releasedProgram(release);
    hosts = await startHosts(3, { images: [webImage("1")] });
    for (const { daemon } of hosts.all) daemon.program = old;
    await startSwarm(hosts);
    await setHeartbeat(hosts.host(1), "4s");
    for (const [node, name] of Object.entries(services)) {
      const flags = ["--detach", "--no-resolve-image", "--stop-grace-period", "1s", "--name", name];
      flags.push("--constraint", `node.hostname==${node}`, "--mount", `src=${name},dst=/data`);
      await skep("service", "create", ...flags, ...command);
    }
    await untilSettled();
    before = await until("both have written", async () => {
      const found = await starts();
      return found.length === 2 && found.every(({ log }) => log.length === 1) && found;
    });
  }, timeout);
  afterAll(() => hosts?.end());
  afterEach(({ task }) => {
    if (task.result?.state !== "fail") return;
    for (const { name, daemon } of hosts?.all ?? []) console.log(`--- ${name}\n${daemon.log(60)}`);
  });

  test("a worker is upgraded first, and keeps its container under the old manager", { timeout }, async () => {
    await upgrade(hosts.host(2));
    expect(await starts()).toEqual(before);
  });

  test("the manager is upgraded: the volumes keep their homes, and the settings stay", { timeout }, async () => {
    await upgrade(hosts.host(1));
    await until("both volumes have a home", async () => {
      const rows = (await hosts.host(1).daemon.http.ok("GET", "/skep/v1/volume-records")).json as VolumeRecord[];
      expect(rows.map(({ Name, Home }) => `${Name} ${Home?.Hostname}`).sort()).toEqual(["early h2", "late h3"]);
      return true;
    });
    const { Spec } = (await hosts.host(1).daemon.http.ok("GET", "/swarm")).json as Swarm;
    expect(Spec).toMatchObject({ Dispatcher: { HeartbeatPeriod: 4e9 }, DataPolicy: "follow" });
    expect(await starts()).toEqual(before);
  });

  test("the old worker keeps its container through an outage", { timeout }, async () => {
    await hosts.host(3).linkDown();
    await until("h3 is down", async () => (await nodeStates(hosts.host(1)))["h3"] === "Down Active");
    await hosts.host(3).linkUp();
    await untilSettled();
    expect(await starts()).toEqual(before);
  });

  test("the last worker is upgraded, and an update finds the data", { timeout }, async () => {
    await upgrade(hosts.host(3));
    expect(await starts()).toEqual(before);
    for (const name of Object.values(services)) await skep("service", "update", "--detach", "--env-add", "A=1", name);
    const after = await until("both have started again", async () => {
      const found = await starts();
      return found.length === 2 && found.every(({ log }) => log.length === 2) && found;
    });
    expect(after.map(({ log }) => log)).toEqual(after.map(({ id }, at) => [before[at]?.log[0], id.slice(0, 12)]));
  });

  async function upgrade(host: Host): Promise<void> {
    await install(host, skepProgram);
    await untilSettled();
  }

  /** Waits until each node has a session, and each service wants one task, which runs. */
  async function untilSettled(): Promise<void> {
    await until("the swarm has settled", async () => {
      for (const host of hosts.all) {
        expect((await host.skep(["system", "status"], { mayFail: true })).stdout).not.toContain("no session");
      }
      expect(Object.values(await nodeStates(hosts.host(1)))).toEqual(hosts.all.map(() => "Ready Active"));
      const states = ["--format", "{{.DesiredState}} {{.CurrentState}}", "--filter", "desired-state=running"];
      for (const name of Object.values(services)) {
        expect(await skep("service", "ps", ...states, name)).toMatch(/^Running Running [^\n]*\n$/);
      }
      return true;
    });
  }

  /** The running containers, with the log that each of them sees. */
  async function starts(): Promise<readonly { readonly id: string; readonly log: readonly string[] }[]> {
    const found = [];
    for (const name of Object.values(services)) {
      for (const { id, host } of await serviceContainers(hosts, name)) {
        const on = hosts.all.find((each) => each.name === host);
        const read = await on?.docker(["exec", id, "cat", "/data/log"], { to: "engine" });
        found.push({ id, log: read?.stdout.match(/\S+/g) ?? [] });
      }
    }
    return found;
  }

  async function until<T>(what: string, look: () => Promise<T | false>): Promise<T> {
    return (await eventually(look, { what, withinMs: 90_000, everyMs: 300 })).value as T;
  }
});

describe.skipIf(!hasRelease(fourthRelease))(`a swarm of ${fourthRelease}, which is too old`, () => {
  const timeout = 240_000;
  const way = "which cannot run beside 0.7: upgrade";
  let hosts: Hosts;
  let before: Awaited<ReturnType<typeof serviceContainers>>;
  const until = (what: string, look: () => Promise<boolean>) =>
    eventually(look, { what, withinMs: 90_000, everyMs: 300 });
  const statusOf = async (host: Host): Promise<string> => {
    const { stdout, stderr } = await host.skep(["system", "status"], { mayFail: true });
    return stdout + stderr;
  };

  beforeAll(async () => {
    hosts = await startHosts(2, { images: [webImage("1")] });
    for (const { daemon } of hosts.all) daemon.program = releasedProgram(fourthRelease);
    await startSwarm(hosts);
    await setHeartbeat(hosts.host(1), "4s");
    await hosts.host(1).skep("service create --detach --no-resolve-image --name web --mode global web:1".split(" "));
    await until("both nodes run a task", async () => {
      return (await hosts.host(1).skep(["service", "ps", "web"])).stdout.match(/Running +Running/g)?.length === 2;
    });
    before = await serviceContainers(hosts, "web");
  }, timeout);
  afterAll(() => hosts?.end());
  afterEach(({ task }) => {
    if (task.result?.state !== "fail") return;
    for (const { name, daemon } of hosts?.all ?? []) console.log(`--- ${name}\n${daemon.log(60)}`);
  });

  test("has the version by which `swarm upgrade` recognises it", async () => {
    const { json } = await hosts.host(2).daemon.http.ok("GET", "/skep/v1/status");
    expect(json).toMatchObject({ Node: { Version: "0.4.0" } });
  });

  test("an upgraded node names the way, and keeps its container", { timeout }, async () => {
    await install(hosts.host(2), skepProgram);
    await until("h2 names the way", async () => (await statusOf(hosts.host(2))).includes(way));
    expect(await serviceContainers(hosts, "web")).toEqual(before);
    await install(hosts.host(2), releasedProgram(fourthRelease));
  });

  test("an upgraded leader refuses the old worker, which keeps its task", { timeout }, async () => {
    await install(hosts.host(1), skepProgram);
    await until("h1 names the way", async () => /refuses h2: .*0\.4 or older/.test(await statusOf(hosts.host(1))));
    await until("h2 logs the way", async () => hosts.host(2).daemon.log(200).includes(way));
    expect((await hosts.host(1).skep(["service", "ps", "web"])).stdout.match(/Running +Running/g)).toHaveLength(2);
    expect(await serviceContainers(hosts, "web")).toEqual(before);
  });

  test("the worker is accepted after its upgrade, with the same container", { timeout }, async () => {
    await install(hosts.host(2), skepProgram);
    await until("the refusal ends", async () => !(await statusOf(hosts.host(1))).includes(way));
    expect((await hosts.host(1).daemon.http.ok("GET", "/networks/ingress")).json).toMatchObject({ Ingress: true });
    expect(await serviceContainers(hosts, "web")).toEqual(before);
  });
});

describe.skipIf(!hasRelease(fourthRelease))(`managers of ${fourthRelease}, which are too old`, () => {
  const way = "which cannot run beside 0.7: upgrade";
  const waitFor = (what: string, look: () => Promise<boolean> | boolean) =>
    eventually(look, { what, withinMs: 60_000 });

  test("an upgraded follower refuses requests until all are upgraded, and an old node cannot join", async () => {
    await using all = await startManagers("skep", 5, { program: releasedProgram(fourthRelease) });
    const [h1, h2, h3, h4, h5] = all.all;
    if (!h1 || !h2 || !h3 || !h4 || !h5) throw new Error("five hosts were started");
    await h1.http.ok("POST", "/swarm/init", { body: { ListenAddr: "0.0.0.0:2377", AdvertiseAddr: h1.address } });
    for (const each of [h2, h3]) await all.join(each, h1);
    const leader = await all.untilHealthy([h1, h2, h3]);
    const follower = leader === h3 ? h2 : h3;
    const upgrade = async (hosts: readonly ManagerHost[]): Promise<void> => {
      await Promise.all(hosts.map((each) => each.end("SIGTERM")));
      for (const { skep } of hosts) skep.program = skepProgram;
      await Promise.all(hosts.map((each) => each.start()));
    };

    await upgrade([follower]);
    await waitFor("the follower names the way", async () => (await follower.http.get("/services")).text.includes(way));
    await upgrade([h1, h2, h3]);
    await all.untilHealthy([h1, h2, h3]);
    await follower.http.ok("POST", "/services/create", { body: web });

    // The join of 0.4 does not name its release, so the refusal comes with its first session. The join keeps waiting.
    const joins = Promise.allSettled([all.join(h4, h1, "Worker"), all.join(h5, h1, "Manager")]);
    for (const { name, skep } of [h4, h5]) await waitFor(`${name} logs the way`, () => skep.log(200).includes(way));
    await waitFor("h1 names both nodes", async () =>
      (await h1.http.ok("GET", "/skep/v1/status")).text.includes("The leader refuses h4, h5"),
    );
    await Promise.all([h4.end("SIGKILL"), h5.end("SIGKILL"), joins]);
  }, 240_000);
});

async function install(host: Host, program: readonly string[]): Promise<void> {
  await host.killDaemon("SIGTERM");
  host.daemon.program = program;
  await host.startDaemon();
}

interface Task {
  readonly NodeID: string;
  readonly Status: { readonly State: string };
  readonly Spec: { readonly ContainerSpec: { readonly Image: string } };
}

interface ListedNode {
  readonly ID: string;
  readonly Version: { readonly Index: number };
  readonly Spec: object;
  readonly Description: { readonly Hostname: string };
}

async function specOf({ http }: ManagerHost, name = "web"): Promise<object> {
  return withoutImage(((await http.ok("GET", `/services/${name}`)).json as { Spec: typeof web }).Spec);
}

/** Removes the image, which `rollOut` changes. */
function withoutImage(spec: typeof web): object {
  const { Image: _, ...ContainerSpec } = spec.TaskTemplate.ContainerSpec;
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } };
}

/** The store of a manager, read from its backup. */
async function storeOf(host: ManagerHost): Promise<Store> {
  const file = join(host.folder, "backup");
  await host.exec([...skepProgram, "--host", `unix://${host.http.socketPath}`, "system", "backup", file]);
  const modules = { clock: systemClock, newDigest: sha256, sealer: undefined };
  return (await readBackup(createReadStream(file), modules)).store;
}

/** The longest time in which no write was accepted, in ms. */
function longestSilence({ writes }: WriteLoad): number {
  const accepted = writes.filter(({ outcome }) => outcome === "yes").map(({ endedAt }) => endedAt);
  return Math.max(...accepted.slice(1).map((at, index) => at - (accepted[index] ?? at)));
}
