// The job of a `service run` on a cluster in memory. test/e2e/daily-work/daily-work.long.test.ts covers its streams.
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { singleChunk } from "../../src/base/index.ts";
import { Client } from "../../src/cli/client.ts";
import type { CommandContext } from "../../src/cli/command.ts";
import { sendInput } from "../../src/cli/commands/service/exec-streams.ts";
import { parsePorts } from "../../src/cli/commands/service/port-forward.ts";
import { RunSession } from "../../src/cli/commands/service/run-session.ts";
import { specOf } from "../../src/store/index.ts";
import { batchDelayMs } from "../../src/worker/agent/reporter.ts";
import { SeededRandom } from "../simulator/index.ts";
import { freshSeed } from "../support/seeds.ts";
import { startShop } from "./releases/support.ts";
import { answer, daemon, fakeIo } from "./support/io.ts";

async function deployed(services: readonly string[]) {
  const shop = await startShop({ hosts: 3 });
  await shop.release(services);
  const { cluster, direct, pass } = shop;
  const post = async (path: string, body = {}) => {
    const request = {
      method: "POST",
      path: `/skep/v1/${path}`,
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify(body),
    };
    return JSON.parse(await text((await cluster.do(direct({ kind: "unix", path: "" }, request))).body));
  };
  const jobs = () => [...cluster.store.table("service").all()].filter(({ oneOffOf }) => oneOffOf);
  async function run(key: string, body = {}) {
    const { ID, message } = await post(`services/shop_${key}/run`, { Cmd: ["sh"], ...body });
    await pass(3_000);
    const job = jobs().find(({ id }) => id === ID) ?? expect.unreachable(message);
    const [task] = cluster.store.table("task").by("service", ID);
    return { spec: specOf(cluster.store, job), nodeId: task?.nodeId, renew: () => post(`runs/${ID}/renew`) };
  }
  return { ...shop, post, jobs, run, homes: () => [...cluster.store.table("volume").all()] };
}

test("a run has nothing that attracts traffic, waits for its client, and goes without one", async () => {
  const web = "web: {image: a, hostname: web, ports: ['80:80'], labels: {traefik.enable: 'true'}, secrets: [key]}";
  const { run, pass, jobs } = await deployed([web]);
  const { spec, renew } = await run("web");
  expect(spec).toMatchObject({
    endpoint: { ports: [] },
    task: { networks: [{ aliases: [] }], container: { hostname: "", secrets: [{ name: "shop_key" }] } },
  });
  expect(JSON.stringify(spec)).not.toContain("traefik");
  for (const _ of [1, 2, 3]) {
    await pass(20_000);
    expect(await renew()).toEqual({ State: "ready" });
  }
  await pass(32_000);
  expect(jobs()).toEqual([]);
});

test("a detached run outlives its client and a stop of its service, and a kept one also its command", async () => {
  const { cluster, post, pass, jobs, skep } = await deployed(["web: {image: a}"]);
  const [{ Spec }] = JSON.parse((await skep("service inspect shop_web")).out);
  const names = () =>
    jobs()
      .map((job) => specOf(cluster.store, job).task?.container?.labels["skep.stack.container-name"] ?? "")
      .sort();
  const create = (Name: string, Lifetime: string) =>
    post("services/shop_web/run-spec", { Cmd: ["sleep", "60"], Spec, Container: { Name, Lifetime } });
  await create("unstarted", "kept");
  for (const lifetime of ["command", "kept"]) {
    const { ID } = await create(lifetime, lifetime);
    await pass(3_000);
    const [task] = cluster.store.table("task").by("service", ID);
    const { engine } = cluster.host(cluster.store.table("node").get(task?.nodeId ?? "")?.description?.hostname ?? "");
    // A simulated node cannot attach.
    await cluster.do(engine.start(task?.status?.container?.containerId ?? "", new AbortController().signal));
  }
  await skep("compose -p shop stop web");
  await pass(32_000);
  expect([names(), (await create("kept", "kept")).ID]).toEqual([["command", "kept"], undefined]);
  await pass(40_000);
  expect(names()).toEqual(["kept"]);
  expect([(await create("kept", "kept")).Name, names()]).toEqual(["kept", ["kept"]]);
  await skep("service rm shop_web");
  expect(names()).toEqual([]);
});

test("a run is ready without waiting for the next batch of statuses", async () => {
  const { post, pass } = await deployed(["web: {image: a}"]);
  const { ID } = await post("services/shop_web/run", { Cmd: ["sh"] });
  await pass(batchDelayMs - 50);
  expect(await post(`runs/${ID}/renew`)).toEqual({ State: "ready" });
});

// https://github.com/docker/compose/issues/11711, https://github.com/docker-archive/compose-cli/issues/1955
test.each(["stack stop shop", "stack rm shop"])("a deploy leaves a run alone, and `%s` ends it", async (line) => {
  const { run, release, history, jobs, ok } = await deployed(["web: {image: a}"]);
  await run("web");
  await release(["web: {image: b}"], "--prune");
  expect([jobs().length, (await history())[0]]).toEqual([1, "2 *|converged|web"]);
  await ok(line);
  expect(jobs()).toEqual([]);
});

test("a run goes to the data, also at 0 replicas, and is no second writer", async () => {
  const { run, ok, post, homes } = await deployed(["db: {image: a, command: serve, volumes: ['data:/data']}"]);
  for (const Cmd of [[], ["serve"]])
    expect((await post("services/shop_db/run", { Cmd })).message).toContain("second writer of the volume shop_data");
  await ok("service scale shop_db=0");
  for (const _ of [1, 2]) expect((await run("db")).nodeId).toBe(homes()[0]?.home);
  expect(homes()).toMatchObject([{ service: "shop_db", copies: [] }]);
});

test.each([
  ["a database", "db", "{}", {}, true],
  ["a job on the database's volume", "job", "{}", {}, true],
  ["a database with --share-data", "db", "{}", { ShareData: true }, false],
  ["many writers", "db", "{labels: {skep.data.writers: many}}", {}, false],
  ["pinned replicas", "db", "{replicas: 2, labels: {skep.data: pin}}", {}, false],
])("a run of %s starts, and writes only data that may be shared", async (_, key, deploy, body, readOnly) => {
  const { run } = await deployed([
    `db: {image: a, volumes: ['data:/data'], deploy: ${deploy}}`,
    "job: {image: a, command: 'true', volumes: ['data:/data'], deploy: {mode: replicated-job}}",
  ]);
  const { spec, renew } = await run(key, body);
  expect([spec.task?.container?.mounts, await renew()]).toMatchObject([[{ readOnly }], { State: "ready" }]);
});

test("a run writes the data of a stopped stack alone, so a second run and the database wait", async () => {
  const { run, ok, pass, cluster } = await deployed(["db: {image: a, volumes: ['data:/data']}"]);
  await ok("stack stop shop");
  expect((await run("db")).spec.task?.container?.mounts).toMatchObject([{ readOnly: false }]);
  expect(await (await run("db")).renew()).toEqual({
    State: "waiting",
    Message: expect.stringContaining("still writes"),
  });
  await ok("stack start -d shop");
  await pass(15_000);
  expect(cluster.running("shop_db")).toEqual([]);
  await pass(30_000);
  expect(cluster.running("shop_db")).toHaveLength(1);
});

test("a run gives no home to a volume that each replica has for itself", async () => {
  const { run, homes } = await deployed([
    "db: {image: a, volumes: ['data:/data'], deploy: {replicas: 3, labels: {skep.data: prefer}}}",
  ]);
  expect([await (await run("db")).renew(), homes()]).toEqual([{ State: "ready" }, []]);
});

test("a run gets the volume of slot 1, and refuses a volume of one task", async () => {
  const { run, ok, skep } = await deployed(["web: {image: a}"]);
  await ok("service update --mount-add src=shop_web-{{.Task.Slot}},dst=/a shop_web");
  expect((await run("web")).spec.task?.container?.mounts).toMatchObject([{ source: "shop_web-1" }]);
  await ok("service update -d --mount-add src={{.Task.ID}},dst=/b shop_web");
  expect((await skep("service run shop_web sh")).err).toContain("cannot share the mount at /b");
});

test("a run that no node can take fails with the reason, and leaves nothing", async () => {
  const { ok, skep, jobs } = await deployed(["web: {image: a}"]);
  await ok("service update -d --constraint-add node.labels.no==where shop_web");
  expect(await skep("service run shop_web sh")).toMatchObject({
    exit: 125,
    err: expect.stringContaining("constraints"),
  });
  expect(jobs()).toEqual([]);
});

test("the ports of a port-forward are valid or refused", () => {
  expect(["80", "1:2/tcp", ":80"].map(parsePorts)).toEqual([
    { local: 80, port: 80 },
    { local: 1, port: 2 },
    { local: 0, port: 80 },
  ]);
  const random = new SeededRandom(freshSeed(1));
  for (let round = 0; round < 2_000; round++) {
    const input = [1, 2, 3]
      .map(() => random.pick(["", "0", "80", "65536", ":", "-", "/udp", "e1", "\n", "0.0.0.0:"]))
      .join("");
    if (/^(\d*:)?\d+$/.test(input) && !input.includes("65536") && /80\d*$/.test(input)) continue;
    expect(() => parsePorts(input), input).toThrow("invalid port");
  }
});

test("input states its length, and is sent again after a stall of the leader", async () => {
  const seen: string[] = [];
  const io = fakeIo({
    transport: async (_, { path, headers, upload }) => {
      seen.push(upload ? `${path} ${headers["Content-Length"]} ${await text(upload)}` : path);
      return seen.length === 1 ? answer(503, { message: "no leader" }) : answer(200, { Offset: 4 });
    },
  });
  const client = new Client({ address: { kind: "unix", path: "" }, host: "" }, io);
  await sendInput({ ID: "e" }, singleChunk(Buffer.from("dump")), client);
  expect(seen).toEqual(
    ["input?offset=0 4 dump", "input?offset=0 4 dump", "close"].map((end) => `/skep/v1/exec/e/${end}`),
  );
});

test("a run whose container is pruned waits for its client in a new one", async () => {
  const { cluster, run, pass } = await deployed(["web: {image: a}"]);
  const { renew } = await run("web");
  for (const { engine } of cluster.hosts) engine.prune("containers");
  await pass(3_000);
  const [created] = cluster.containers().filter(({ isRunning }) => !isRunning);
  expect(await renew()).toEqual({ State: "ready" });
  expect(cluster.store.table("task").get(created?.taskId ?? "")?.status?.container?.containerId).toBe(
    created?.containerId ?? "",
  );
});

test.each([
  [503, "no confirmation. The command may have started", "outcome-unknown", true],
  [404, "no such exec", "", true],
  [503, "node h2 did not start the command", "", false],
])(
  "a run whose start ends with %i '%s' says whether the command may have started",
  async (status, message, code, mayHave) => {
    const transport = daemon((_, path) => {
      if (path.endsWith("/start")) return answer(status, { message }, { "skep-error": code });
      return answer(200, { State: "ready", ID: "e" });
    });
    const io = fakeIo({ transport });
    const context = {
      io,
      client: new Client({ address: { kind: "unix", path: "" }, host: "" }, io),
    } as unknown as CommandContext;
    const run = new RunSession({ path: "/skep/v1/runs/r", hasInput: false, hasTty: false }, context).run();
    await expect(run).rejects.toMatchObject({ exitCode: 125 });
    const shown = await run.catch(String);
    expect([/may have started/.test(`${shown}`), /failed to start/.test(`${shown}`)]).toEqual([mayHave, !mayHave]);
  },
);
