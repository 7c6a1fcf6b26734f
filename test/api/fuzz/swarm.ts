// The API, the store and the leader's loops in memory, on virtual time. No request leaves the process.

import { engineHttp } from "../../../src/api/host/engine.ts";
import { Api, type ApiBody } from "../../../src/api/index.ts";
import { newId, SwarmError, silentLog } from "../../../src/base/index.ts";
import type { SystemStatus } from "../../../src/docker/index.ts";
import { EmbeddedEngine, handleEmbedded } from "../../../src/engine/index.ts";
import { Image } from "../../../src/gen/skep/v1/images.ts";
import { ContainerStatus, Node } from "../../../src/gen/skep/v1/objects.ts";
import { Release, StackLock } from "../../../src/gen/skep/v1/releases.ts";
import { Volume } from "../../../src/gen/skep/v1/volume.ts";
import { BackupLoop, KeptBackups } from "../../../src/manager/backups/index.ts";
import { Recovery } from "../../../src/manager/backups/recovery/index.ts";
import { settingsFor } from "../../../src/manager/ca/settings.ts";
import type { Control } from "../../../src/manager/control/index.ts";
import { taskAssignment } from "../../../src/manager/dispatcher/index.ts";
import { LentLogins } from "../../../src/manager/dispatcher/lent-logins.ts";
import { NodeCalls } from "../../../src/manager/dispatcher/node-calls.ts";
import { ExecBroker } from "../../../src/manager/exec/index.ts";
import { createInsight, listPaths } from "../../../src/manager/insight/index.ts";
import { UsageCollector } from "../../../src/manager/usage/index.ts";
import { Mover } from "../../../src/manager/volumes/mover/index.ts";
import { Promoter } from "../../../src/manager/volumes/promotion/index.ts";
import { Archives, Copier, TransferJobs } from "../../../src/manager/volumes/transfer/index.ts";
import { allowances } from "../../../src/model/index.ts";
import { MemoryRestic } from "../../../src/restic/index.ts";
import { newestLevel } from "../../../src/store/index.ts";
import { containerConfig } from "../../../src/worker/container/config.ts";
import { simPki } from "../../simulator/cluster/pki.ts";
import { VirtualClock } from "../../simulator/index.ts";
import { aService, memoryStore, putService } from "../../support/memory.ts";
import { type Orchestration, orchestration } from "../../support/orchestration.ts";
import { FakeNode, swarmOfTwo } from "../fixture.ts";
import { configDigest, type Known } from "./examples.ts";
import { fuzzedIntake } from "./images.ts";
import type { Input } from "./inputs.ts";

export interface Reply {
  /** 0: the engine gets the request. */
  readonly status: number;
  readonly text: string;
  readonly isJson: boolean;
  readonly hasWritten: boolean;
}

/** Longer than every bound of the API. */
const hangTimeoutMs = 180_000;
const tables = {
  services: "service",
  tasks: "task",
  nodes: "node",
  networks: "network",
  secrets: "secret",
  configs: "config",
  volumes: "volume",
} as const;
const nodeFacts = { nodeId: "n", clusterId: "c", hostname: "h", architecture: "x86_64", os: "linux" };

export class FuzzedSwarm {
  readonly #loops: Orchestration;
  readonly #leading: AbortController;
  readonly #node = new FakeNode();
  readonly #active = this.#node.current;
  readonly #control: Control;
  readonly #api: Api;
  readonly #errors: string[] = [];
  readonly #checkedTasks = new Set<string>();
  #lastExecId = "missing";
  #lastRestoreId = "missing";

  static async start(seed: number): Promise<FuzzedSwarm> {
    const memory = memoryStore(new VirtualClock(), seed, { freeze: false });
    const leading = new AbortController();
    // The simulated certificates call no external CA, whatever its URL is.
    const trial = { clock: memory.clock, pki: simPki() };
    const { control } = await swarmOfTwo(leading.signal, memory, (asked) => settingsFor(memory.store, asked, trial));
    await memory.writer.update((tx) => {
      for (const node of [...tx.table("node").all()]) tx.put("node", capableNode(node));
      tx.put("stackLock", StackLock.fromPartial({ id: "locked", token: "a", origin: {} }));
      tx.put(
        "release",
        Release.fromPartial({ id: "shop/1", stack: "shop", number: 1, result: "converged", origin: {} }),
      );
      const home = [...tx.table("node").all()][0]?.id ?? "";
      for (const id of ["data", "logs"]) tx.put("volume", Volume.fromPartial({ id, home }));
      tx.put("image", {
        ...Image.fromPartial({ id: `skep.internal/shop/web@${configDigest}`, stack: "shop" }),
        tags: ["1"],
      });
      const annotations = {
        name: "site",
        labels: { "skep.http": "shop.test:80", "com.docker.stack.namespace": "shop" },
      };
      putService(tx, aService({ id: "site", name: "site", spec: { annotations, sites: {} } }));
      putService(tx, aService({ id: "run", name: "run" }));
      const run = tx.table("service").get("run");
      if (run) tx.put("service", { ...run, oneOffOf: "site", oneOffOwner: "" });
    });
    const swarm = new FuzzedSwarm(orchestration(memory), control, leading);
    await swarm.advance(100);
    return swarm;
  }

  private constructor(loops: Orchestration, control: Control, leading: AbortController) {
    [this.#loops, this.#control, this.#leading] = [loops, control, leading];
    const { clock, random, metrics } = loops;
    loops.agents.container = ContainerStatus.fromPartial({ containerId: "c" });
    const execs = new ExecBroker({ ...loops, offer: () => false });
    const usage = new UsageCollector(loops);
    // No node answers, so a transfer fails after its request was accepted.
    const calls = new NodeCalls({ clock, sessionOf: () => undefined });
    const environment = { ...loops, jobs: new TransferJobs({ ...loops, calls }), readIndex: async () => {} };
    const volumes = { list: async () => [], remove: async () => ({ removed: [], errors: [] }), prune: async () => [] };
    const copier = new Copier(environment);
    const promoter = new Promoter({ ...environment, volumes });
    const standbys = { cycleNow: () => Promise.reject(new Error("no node responds")) };
    const moves = new Mover({ ...environment, copier, promoter, standbys });
    const archives = new Archives({
      ...environment,
      copier,
      moves,
      volumes,
      signal: leading.signal,
    });
    const self = { nodeId: "" };
    const backupModules = {
      ...environment,
      copier,
      volumes,
      self,
      locks: archives.locks,
      taskAssignment,
      usageOn: () => ({ Nodes: {}, Services: {}, Tasks: {} }),
      restic: new MemoryRestic(),
    };
    const backups = new BackupLoop(backupModules);
    const keptBackups = new KeptBackups({ ...backupModules, archives, runs: backups });
    const intake = fuzzedIntake({ ...loops, signal: leading.signal });
    const recovery = new Recovery({ ...environment, archives, promoter, volumes, taskAssignment });
    const logs = { subscribe: nothing };
    const images = {
      imageIntake: intake,
      nodeImages: {
        find: async () => "absent" as const,
        findTagged: async () => "absent" as const,
        findTag: async () => [],
      },
      lentLogins: new LentLogins(() => undefined, clock),
    };
    const parts = { ...images, backups, execs, usage, mover: moves, archives, volumes, recovery, logs };
    const pathless = { call: async () => ({ number: 0, paths: [] }) } as unknown as NodeCalls;
    const nodePaths = { list: (node: Node) => listPaths(control.view, pathless, node) };
    const engine = new EmbeddedEngine({}, { clock, random });
    this.#api = new Api(
      { version: "0" },
      {
        clock,
        metrics,
        node: Object.assign(this.#node, daemonParts, { parts: { ...parts, keptBackups, nodePaths } }),
        engine: engineHttp({ kind: "handler", address: "embedded:", handle: (asked) => handleEmbedded(engine, asked) }),
        log: { ...silentLog, error: (text, fields) => this.#errors.push(`${text}: ${String(fields?.["error"])}`) },
        interfaces: () => [{ name: "eth0", addresses: ["10.0.0.1"] }],
        status: async () => ({}) as SystemStatus,
        newId: () => newId(random),
        insight: async () => createInsight(async () => undefined),
      },
    );
  }

  /** The errors that the API has logged, and the errors that ended a loop. */
  get errors(): readonly string[] {
    return [...this.#errors, ...this.#loops.failures.map((error) => error.stack ?? error.message)];
  }

  /** `kind`: the first segment of a path. */
  known(kind: string): Known {
    if (kind === "sites") return { id: "shop.test", name: "shop.test", version: 1 };
    if (kind === "exec") return { id: this.#lastExecId, name: this.#lastExecId, version: 1 };
    if (kind === "restores") return { id: this.#lastRestoreId, name: this.#lastRestoreId, version: 1 };
    const { store, random } = this.#loops;
    if (kind === "runs") return { id: "run", name: "run", version: 1 };
    if (kind === "stacks") return { id: "locked", name: "shop", version: 1 };
    const row = random.pick([...store.table(tables[kind as keyof typeof tables] ?? "cluster").all()]);
    if (row === undefined) return { id: "missing", name: "missing", version: 1 };
    const name = "name" in row ? row.name : "spec" in row && row.spec?.annotations?.name;
    return { id: row.id, name: name || row.id, version: row.meta?.version ?? 0 };
  }

  /** Throws if the answer never comes. */
  async ask(input: Input): Promise<Reply> {
    this.#node.current = input.state === undefined ? this.#active : { local: input.state, nodeAddr: "" };
    this.#node.ownControl = input.state === undefined ? this.#control : undefined;
    return this.#loops.clock.finish(this.#answer(input), hangTimeoutMs, "the answer");
  }

  /** Lets the loops work. Then an agent must be able to make a container of each task, or refuse it with a reason. */
  async advance(ms: number): Promise<void> {
    const { store, clock } = this.#loops;
    await clock.advance(ms);
    for (const task of store.table("task").all()) {
      if (this.#checkedTasks.has(task.id)) continue;
      if (task.nodeId !== "") this.#checkedTasks.add(task.id);
      try {
        containerConfig(taskAssignment(store, task), nodeFacts);
      } catch (error) {
        if (!(error instanceof SwarmError)) throw error;
      }
    }
  }

  async end(): Promise<void> {
    this.#leading.abort(new Error("the seed is over"));
    await this.#loops.end();
  }

  async #answer(input: Input): Promise<Reply> {
    const { store, clock, random } = this.#loops;
    const version = store.version;
    const atMs = clock.monotonic();
    const client = new AbortController();
    const { method, path, query, headers } = input;
    const request = {
      method,
      path,
      query,
      headers,
      id: newId(random),
      body: Buffer.from(input.body),
      upload: nothing(),
      closed: () => client.signal,
    };
    const answer = await this.#api.handle({ ...request, caller: { kind: "local" } });
    // While time passes, the loops write too.
    const hasWritten = store.version !== version && clock.monotonic() === atMs;
    if ("passToEngine" in answer) return { status: 0, text: "", isJson: false, hasWritten };
    const isStream = answer.body.kind === "stream";
    if (isStream) clock.after(10, () => client.abort(new Error("the client has gone")));
    const text = await bodyText(answer.body);
    if (input.route.endsWith("/exec") && answer.status === 201)
      this.#lastExecId = (JSON.parse(text) as { ID: string }).ID;
    if (isStream && input.route.endsWith("/restore")) this.#lastRestoreId = /"ID":"(\w+)"/.exec(text)?.[1] ?? "missing";
    const isJson = !isStream && answer.headers["Content-Type"] === "application/json";
    return { status: answer.status, text, isJson, hasWritten };
  }
}

/** These parts are behind the API, in the daemon. Here they do no work. */
const daemonParts = {
  attacher: () => ({
    bridges: new Map<string, string>(),
    reserve: () => Promise.reject(new SwarmError("NotFound", "no such network")),
    prepareStart: async () => false,
    refresh: async () => undefined,
  }),
  backup: async () => nothing(),
  restore: async () => "restored",
  unlock: async () => undefined,
  readIndex: async () => undefined,
};

async function* nothing(): AsyncGenerator<never> {}

function capableNode(node: Node): Node {
  const kinds: readonly string[] = allowances;
  const description = { ...node.description, level: newestLevel, overlay: { dataPathAddr: "10.0.0.1" } };
  return Node.fromPartial({ ...node, description, spec: { ...node.spec, allow: { kinds } } });
}

async function bodyText(body: ApiBody): Promise<string> {
  const pieces = body.kind === "bytes" ? [body.bytes] : body.kind === "pieces" ? [...body.pieces] : [];
  if (body.kind === "stream") for await (const piece of body.stream) pieces.push(piece);
  return Buffer.concat(pieces).toString();
}
