// One swarm goes from 0.10 to this release, under a load of writes. Each release leads it in turn.

import { createReadStream, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { systemClock } from "../../../src/base/host/index.ts";
import { sha256 } from "../../../src/daemon/storage/digest.ts";
import type { SwarmVolume } from "../../../src/docker/index.ts";
import { readBackup } from "../../../src/manager/index.ts";
import { newestLevel, type Store, type TableName } from "../../../src/store/index.ts";
import { skepProgram } from "../support/daemon.ts";
import { eventually } from "../support/eventually.ts";
import { type ManagerHost, type Managers, startManagers } from "../support/managers.ts";
import { hasRelease, lastRelease, releasedProgram } from "../support/release.ts";
import { WriteLoad } from "../support/write-load.ts";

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

describe.skipIf(!hasRelease(lastRelease))("managers of 0.10 and of this version", () => {
  let all: Managers;
  let load: WriteLoad;
  let old: readonly string[];
  let asked: unknown;
  let rollouts = 0;
  let copies: readonly string[] | undefined;
  const managers = (): readonly ManagerHost[] => all.all.slice(0, 3);
  const host = (number: number): ManagerHost => {
    const found = all.all[number - 1];
    if (found === undefined) throw new Error(`there is no h${number}`);
    return found;
  };

  beforeAll(async () => {
    // A build blocks this process. Under the load, that would count as a silence of the swarm.
    old = releasedProgram(lastRelease);
    all = await startManagers("skep", 5, { program: old });
    await all.form(3);
    await host(1).http.ok("POST", "/services/create", { body: web });
    const ContainerSpec = { Image: "db:1", Mounts: [{ Type: "volume", Source: "rows", Target: "/data" }] };
    const TaskTemplate = { ContainerSpec, Placement: { Constraints: ["node.role==worker"] } };
    await host(1).http.ok("POST", "/services/create", { body: { Name: "db", TaskTemplate } });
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

  test("managers of both releases accept writes and either CLI, whether the newest or the oldest leads", async () => {
    await upgrade(host(1));
    await workUnderEitherLeader();
    expect(levelAtLeader()).toBe(10);
  });

  test("a manager is downgraded after it has led, and is upgraded again", async () => {
    await upgrade(host(1), old);
    await rollOut("web:downgraded");
    for (const each of [host(1), host(2)]) await upgrade(each);
    expect(levelAtLeader()).toBe(10);
  });

  test("the last manager is upgraded: the newer format is used from then on, and nothing is lost", async () => {
    await upgrade(host(3));
    await eventually(() => levelAtLeader() === newestLevel, { what: "the level rises", withinMs: 20_000 });
    await rollOut("web:3");
    await moveVolume();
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
      expect(first?.["service"]?.size).toBe(2 + managers().length * registersEach);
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
    expect([refused.status, refused.text]).toEqual([400, expect.stringContaining("node h5 supports formats up to 10")]);
    await host(2).end("SIGTERM");
    host(2).skep.program = old;
    await host(2)
      .start()
      .catch(() => {});
    await eventually(
      () =>
        host(2).skep.log(200).includes(`has format ${newestLevel}, but this version of Skep supports formats up to 10`),
      {
        what: "the old one says why",
        withinMs: 30_000,
      },
    );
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

  /** h1 runs this release, and h3 runs `old`. */
  async function workUnderEitherLeader(): Promise<void> {
    for (const leading of [skepProgram, old]) {
      await letLead(leading);
      await rollOut(`web:${(rollouts += 1)}-mixed`);
      await moveVolume();
      for (const { http } of managers()) await http.ok("GET", "/services/web");
      // The new CLI sends what only the newest format can store. An older manager must neither refuse it nor stop.
      await deployWith(skepProgram, host(3));
      await deployWith(old, host(1));
    }
  }

  /** The leader must know the copies that the last move has left, whichever release stored them. */
  async function moveVolume(): Promise<void> {
    const copiesNow = async () => {
      const { Copies, Move } = (await host(1).http.ok("GET", "/skep/v1/volumes/rows")).json as SwarmVolume;
      const named = Copies.filter(({ Role }) => Role !== "set aside");
      return Move ? [] : named.map(({ Role, Node }) => `${Role} ${Node.Hostname}`).sort();
    };
    const before = await copiesNow();
    expect(before).toEqual(copies ?? [expect.stringMatching(/^home h[45]$/)]);
    const [to, from] = before[0] === "home h4" ? ["h5", "h4"] : ["h4", "h5"];
    copies = [`home ${to}`, `stale ${from}`];
    await host(1).http.ok("POST", `/skep/v1/volumes/rows/move?node=${to}`);
    await eventually(async () => (await copiesNow()).join() === copies?.join(), {
      what: "it has moved",
      withinMs: 60_000,
    });
  }

  /** Deploys, lists and removes a stack. */
  async function deployWith(cli: readonly string[], door: ManagerHost): Promise<void> {
    const skep = async (line: string): Promise<string> =>
      (await door.exec([...cli, "--host", `unix://${door.http.socketPath}`, ...line.split(" ")])).stdout;
    const file = join(door.directory, "compose.yaml");
    writeFileSync(file, "services: {idle: {image: 'idle:1', network_mode: host, deploy: {replicas: 0}}}");
    await skep(`stack deploy --detach --resolve-image never -c ${file} shop`);
    expect(await skep("service ls --format {{.Name}}={{.Replicas}}")).toMatch(/^shop_idle=0\/0$.*^web=\d\/4$/ms);
    await skep("stack rm --detach shop");
  }

  /** Stops or kills the leader until a manager with this program leads. */
  async function letLead(program: readonly string[]): Promise<void> {
    for (let tries = 0; tries < leadTriesMax; tries += 1) {
      const leader = await all.untilHealthy(managers());
      if (leader.skep.program === program) return;
      console.log(`${leader.name} leads, so the election is repeated`);
      await leader.end(tries % 2 === 0 ? "SIGTERM" : "SIGKILL");
      await leader.start();
    }
    throw new Error(`no manager of ${program.at(-1)} came to lead`);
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
    return Math.max(10, ...raised.map(([, level]) => Number(level)));
  }
});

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
  const file = join(host.directory, "backup");
  await host.exec([...skepProgram, "--host", `unix://${host.http.socketPath}`, "system", "backup", file]);
  const modules = { clock: systemClock, newDigest: sha256, sealer: undefined };
  return (await readBackup(createReadStream(file), modules)).store;
}

/** The longest time in which no write was accepted, in ms. */
function longestSilence({ writes }: WriteLoad): number {
  const accepted = writes.filter(({ outcome }) => outcome === "yes").map(({ endedAt }) => endedAt);
  return Math.max(...accepted.slice(1).map((at, index) => at - (accepted[index] ?? at)));
}
