// Explanations for every stage in which a task can wait: what refuses it where, and which command helps.

import { describe, expect, test } from "vitest";
import { wallTime } from "../../../src/base/index.ts";
import type { Explanation } from "../../../src/docker/index.ts";
import { type Node, Service, TaskState, UpdateState, WaitStage } from "../../../src/gen/skep/v1/objects.ts";
import { NodeAvailability } from "../../../src/gen/skep/v1/specs.ts";
import { explain } from "../../../src/manager/insight/index.ts";
import type { Transaction } from "../../../src/store/index.ts";
import {
  aNode,
  aService,
  aTask,
  memoryStore,
  type NodeOptions,
  putService,
  type ServiceOptions,
  type TaskOptions,
} from "../../support/memory.ts";

const nowMs = 1_000_000_000_000;
const gib = 2 ** 30;

/** Makes a swarm with these rows and explains the service. */
async function explained(
  service: ServiceOptions,
  nodes: readonly (Node | NodeOptions)[],
  tasks: readonly TaskOptions[],
  more: (tx: Transaction) => void = () => {},
): Promise<Explanation> {
  const { store, writer } = memoryStore();
  await writer.update((tx) => {
    putService(tx, aService({ id: "web", ...service }));
    for (const node of nodes) tx.put("node", aNode(node as NodeOptions));
    for (const task of tasks) tx.put("task", aTask({ serviceId: "web", atMs: nowMs - 41_000, ...task }));
    more(tx);
  });
  const before = store.version;
  const answer = explain(store, "web", nowMs);
  expect(store.version).toBe(before);
  return answer;
}

function pending(slot: number, more: TaskOptions = {}): TaskOptions {
  const wait = { stage: WaitStage.SCHEDULER, reason: "no suitable node", since: wallTime(nowMs - 41_000) };
  return { id: `pending-${slot}`, slot, state: "PENDING", ...more, task: { wait, ...more.task } };
}

/** Lists the checks of each node, for example `h1 constraint ok | port: …`. */
function table({ Waits }: Explanation): readonly string[] {
  const nodes = Waits.flatMap(({ Nodes = [] }) => Nodes);
  return nodes.map(
    ({ Hostname, Checks }) =>
      `${Hostname} ${Checks.filter(({ Filter, Passes }) => Filter !== "node" || !Passes)
        .map(({ Filter, Says }) => `${Filter} ${Says}`)
        .join(" | ")}`,
  );
}

describe("a task that finds no node", () => {
  test("explains the manual's example: a label, a node's replica limit, and another service's port", async () => {
    const answer = await explained(
      { replicas: 3, constraints: ["node.labels.disk==ssd"], maxReplicas: 1, hostPorts: [8080] },
      [
        { id: "h1", labels: { disk: "ssd" } },
        { id: "h2", labels: { disk: "ssd" } },
        { id: "h3", labels: { disk: "hdd" } },
      ],
      [{ id: "t1", slot: 1, nodeId: "h1", state: "RUNNING" }, pending(2), pending(3)],
      (tx) => {
        putService(tx, aService({ id: "old", name: "old-web", hostPorts: [8080] }));
        tx.put("task", aTask({ id: "o1", serviceId: "old", nodeId: "h2", state: "RUNNING" }));
      },
    );
    expect(answer).toMatchObject({ Name: "web", Mode: "replicated", Running: 1, Desired: 3 });
    expect(answer.Waits).toHaveLength(1);
    expect(answer.Waits[0]).toMatchObject({
      Stage: "scheduler",
      State: "pending",
      Reason: "no suitable node",
      TaskCount: 2,
      Tasks: ["web.2", "web.3"],
      Since: new Date(nowMs - 41_000).toISOString(),
    });
    expect(table(answer)).toEqual([
      "h2 constraint ok | port 8080/tcp is held by old-web.1 | max-replicas-per-node ok",
      'h3 constraint node.labels.disk is "hdd", wanted "ssd" | port ok | max-replicas-per-node ok',
      "h1 constraint ok | port 8080/tcp is held by web.1 | max-replicas-per-node it has 1 task of the service, and the limit is 1 per node",
    ]);
    expect(answer.Waits[0]?.Refused).toEqual([
      { Filter: "port", Nodes: 2 },
      { Filter: "constraint", Nodes: 1 },
      { Filter: "max-replicas-per-node", Nodes: 1 },
    ]);
    expect(answer.WouldHelp).toEqual([
      "'skep node update --label-add disk=ssd h3'",
      "publish a port that old-web does not use",
    ]);
  });

  const cases: readonly [string, ServiceOptions, NodeOptions, string][] = [
    ["drained", {}, { availability: NodeAvailability.DRAIN }, "'skep node update --availability active h1'"],
    ["paused", {}, { availability: NodeAvailability.PAUSE }, "'skep node update --availability active h1'"],
    [
      "down",
      {},
      { state: "DOWN", node: { status: { state: 1, message: "heartbeat failure" } } },
      "bring h1 back (heartbeat failure)",
    ],
    ["too little memory", { memoryBytes: 9 * gib }, {}, "'skep service update --reserve-memory 8192m web'"],
    ["too few CPUs", { nanoCpus: 5e9 }, {}, "'skep service update --reserve-cpu 4 web'"],
    ["no free memory", { memoryBytes: gib }, { memoryBytes: 0 }, "add a node with more resources"],
    [
      "an excluded label",
      { constraints: ["node.labels.a!=b"] },
      { labels: { a: "b" } },
      "'skep node update --label-rm a h1'",
    ],
    ["a role", { constraints: ["node.role==manager"] }, {}, "'skep node promote h1'"],
    [
      "a hostname",
      { constraints: ["node.hostname==h9"] },
      {},
      "'skep service update --constraint-rm node.hostname==h9 web'",
    ],
    [
      "two reasons at once",
      { constraints: ["node.labels.a==b"] },
      { availability: NodeAvailability.DRAIN },
      "'skep node update --availability active h1' and 'skep node update --label-add a=b h1'",
    ],
  ];
  test.each(cases)("%s: suggests a remedy", async (_, service, node, help) => {
    const answer = await explained(service, [{ id: "h1", ...node }], [pending(1)]);
    expect(answer.WouldHelp).toEqual([help]);
  });

  test("says that there is no node at all", async () => {
    const answer = await explained({}, [], [pending(1)]);
    expect(answer.WouldHelp).toEqual(["'skep swarm join-token worker' shows how to add a node"]);
  });

  test("lists a hundred nodes, the closest matches first, and counts the rest", async () => {
    const nodes = Array.from({ length: 250 }, (_, n) => ({
      id: `h${n + 1}`,
      labels: n === 249 ? { disk: "ssd" } : {},
      availability: n === 249 ? NodeAvailability.PAUSE : NodeAvailability.ACTIVE,
    }));
    const answer = await explained({ constraints: ["node.labels.disk==ssd"], memoryBytes: 9 * gib }, nodes, [
      pending(1),
    ]);
    expect(answer.Waits[0]).toMatchObject({ NodesLeftOut: 150 });
    expect(answer.Waits[0]?.Nodes).toHaveLength(100);
    expect(answer.WouldHelp.length).toBeLessThanOrEqual(5);
  });
});

describe("a task that has a node", () => {
  const held = { desired: "READY", state: "READY" } as const;
  const notBefore = wallTime(nowMs + 8_000);
  const cases: readonly [string, TaskOptions, NodeOptions, object][] = [
    [
      "pulls its image",
      { state: "PREPARING", task: { status: { state: TaskState.PREPARING, message: "pulling nginx: 40 of 120 MB" } } },
      {},
      { Stage: "node", State: "preparing", Node: "h1", Reason: "pulling nginx: 40 of 120 MB" },
    ],
    [
      "was not accepted yet",
      { state: "ASSIGNED" },
      {},
      { Stage: "node", Reason: "its node has not reported its status yet" },
    ],
    [
      "is on an unavailable node",
      { state: "STARTING" },
      { node: { status: { state: 1, message: "heartbeat failure" } } },
      { Stage: "node", Reason: "its node h1 is not ready: heartbeat failure" },
    ],
    [
      "is on a node whose engine is silent",
      { state: "ACCEPTED" },
      { node: { status: { state: 2, suspended: true, message: "engine does not answer: ECONNREFUSED" } } },
      { Stage: "node", Reason: "its node h1 is not starting new tasks: engine does not answer: ECONNREFUSED" },
    ],
    [
      "waits for its restart delay",
      { ...held, task: { restart: { notBefore, backoffMs: 20_000 } } },
      {},
      { Stage: "restart", Until: new Date(nowMs + 8_000).toISOString() },
    ],
    [
      "waits for the one it replaces",
      { ...held, task: { restart: { replaces: "old" } } },
      {},
      { Stage: "predecessor", Reason: "the task it replaces, old on h1, is stopping" },
    ],
  ];
  test.each(cases)("%s", async (_, task, node, wait) => {
    const old = { id: "old", slot: 1, nodeId: "h1", state: "RUNNING", desired: "SHUTDOWN" } as const;
    const isReplacement = task.task?.restart?.replaces !== undefined;
    const others = isReplacement ? [old] : [];
    const answer = await explained({}, [{ id: "h1", ...node }], [...others, { id: "new", nodeId: "h1", ...task }]);
    expect(answer.Waits).toHaveLength(1);
    expect(answer.Waits[0]).toMatchObject({ Tasks: ["web.1"], ...wait });
  });
});

describe("a task that replaces another on the only node with its port", () => {
  const old = (desired: "RUNNING" | "SHUTDOWN"): TaskOptions => ({
    id: "old",
    slot: 1,
    nodeId: "h1",
    state: "RUNNING",
    desired,
  });
  const restart = { starts: [], backoffMs: 0, notBefore: undefined, replaces: "old", runningSince: undefined };
  const updating = (tx: Transaction): void => {
    const service = tx.table("service").get("web");
    const status = { state: UpdateState.UPDATING, message: "update in progress", total: 1 };
    tx.put("service", Service.fromPartial({ ...service, updateStatus: status } as never));
  };

  test("start-first: names the task that holds the port, and suggests stop-first", async () => {
    const answer = await explained(
      { hostPorts: [80] },
      [{ id: "h1" }, { id: "h2", availability: NodeAvailability.DRAIN }],
      [old("RUNNING"), pending(1, { task: { restart } })],
      updating,
    );
    const help =
      "'skep service update --update-order stop-first web', because web.1 on h1 holds resources that its replacement needs";
    expect(answer.WouldHelp).toEqual([help]);
    expect(answer.Update?.Next).toBe(`it is blocked: ${help}`);
  });

  test("stop-first: says that the task waits for the old task, and needs no action", async () => {
    const held = pending(1, { desired: "READY", task: { restart } });
    const answer = await explained({ hostPorts: [80] }, [{ id: "h1" }], [old("SHUTDOWN"), held], updating);
    expect(answer.Waits).toMatchObject([
      { Stage: "predecessor", Reason: "the task it replaces, old on h1, is stopping" },
    ]);
    expect(answer.WouldHelp).toEqual([]);
    expect(answer.Update?.Next).toContain("it continues automatically");
  });
});

describe("a task that keeps failing", () => {
  const failed = (id: string, atMs: number, more: TaskOptions = {}): TaskOptions => ({
    id,
    slot: 1,
    nodeId: "h1",
    state: "FAILED",
    desired: "SHUTDOWN",
    atMs,
    ...more,
    task: {
      status: {
        state: TaskState.FAILED,
        err: "task: non-zero exit (137)",
        appliedAt: wallTime(atMs),
        container: { containerId: "c", exitCode: 137 },
      },
    },
  });

  test("shows its last error, the time of the next attempt, and the attempts left", async () => {
    const restart = {
      starts: [wallTime(nowMs - 1)],
      backoffMs: 10_000,
      notBefore: wallTime(nowMs + 8_000),
      replaces: "f2",
    };
    const answer = await explained(
      { maxAttempts: 3 },
      [{ id: "h1" }],
      [
        failed("f1", nowMs - 60_000),
        failed("f2", nowMs - 2_000),
        { id: "next", nodeId: "h1", state: "READY", desired: "READY", task: { restart } },
      ],
    );
    expect(answer.Failures).toEqual([
      {
        Task: "web.1",
        TaskID: "f2",
        Node: "h1",
        State: "failed",
        Error: "task: non-zero exit (137)",
        ExitCode: 137,
        Ended: 2,
        At: new Date(nowMs - 2_000).toISOString(),
        NextAt: new Date(nowMs + 8_000).toISOString(),
        AttemptsLeft: 2,
        GivenUp: false,
      },
    ]);
  });

  test("an image that cannot be pulled is tried again when the delay is over, until no attempt is left", async () => {
    const rejected = (starts: number): TaskOptions => ({
      id: "r2",
      slot: 1,
      nodeId: "h1",
      state: "REJECTED",
      desired: "READY",
      atMs: nowMs - 1_000,
      task: {
        status: { state: TaskState.REJECTED, err: "No such image: web:2", appliedAt: wallTime(nowMs - 1_000) },
        restart: {
          starts: Array.from({ length: starts }, (_, at) => wallTime(nowMs - 60_000 + at)),
          backoffMs: 20_000,
          notBefore: wallTime(nowMs + 9_000),
          replaces: "f1",
        },
      },
    });
    const first = failed("f1", nowMs - 12_000);
    const answer = await explained({}, [{ id: "h1" }], [first, rejected(0)]);
    expect(answer.Failures).toMatchObject([
      { Error: "No such image: web:2", GivenUp: false, NextAt: new Date(nowMs + 9_000).toISOString() },
    ]);
    const over = await explained({ maxAttempts: 2 }, [{ id: "h1" }], [first, rejected(2)]);
    expect(over.Failures).toMatchObject([{ GivenUp: true }]);
  });

  test("is reported as given up when its policy allows no other attempt", async () => {
    const answer = await explained({ restart: "NONE" }, [{ id: "h1" }], [failed("f1", nowMs - 2_000)]);
    expect(answer.Failures).toMatchObject([{ Task: "web.1", GivenUp: true }]);
  });

  test.each([
    ["has run for six minutes", { state: "RUNNING", atMs: nowMs - 6 * 60_000 }, 0],
    ["has just started", { state: "RUNNING", atMs: nowMs - 5_000 }, 1],
  ] as const)("a task that %s", async (_, next, failures) => {
    const answer = await explained(
      {},
      [{ id: "h1" }],
      [failed("f1", nowMs - 400_000), { id: "n", nodeId: "h1", ...next }],
    );
    expect(answer.Failures).toHaveLength(failures);
  });
});

describe("a mistyped constraint", () => {
  const nodes = [
    { id: "alpha", labels: { tier: "front", zone: "eu-1a" } },
    { id: "db-1", labels: { tier: "back" } },
  ];
  const hints = async (written: string) => (await explained({ constraints: [written] }, nodes, [pending(1)])).WouldHelp;

  test.each([
    ["node.label.tier==front", "node.labels.tier==front"],
    ["node.label.tier!=front", "node.labels.tier!=front"],
    ["nodes.lables.com.example.Rack==7", "node.labels.com.example.Rack==7"],
    ["labels.tier==front", "node.labels.tier==front"],
    ["node.tier==front", "node.labels.tier==front"],
    ["tier==front", "node.labels.tier==front"],
    ["engine.label.disk==ssd", "engine.labels.disk==ssd"],
    ["node.hostnme==alpha", "node.hostname==alpha"],
    ["node.name==alpha", "node.hostname==alpha"],
    ["node.os==linux", "node.platform.os==linux"],
    ["node.platform.architecture==x86_64", "node.platform.arch==x86_64"],
    ["role==manager", "node.role==manager"],
    ["node.role==manger", "node.role==manager"],
    ["node.role==master", "node.role==manager"],
    ["node.role==boss", "CONSTRAINT"],
    ["node.colour==red", "CONSTRAINT"],
  ])("%s is replaced by %s, and nothing else helps", async (written, meant) => {
    const command = `'skep service update --constraint-rm ${written} --constraint-add ${meant} web', because `;
    expect(await hints(written)).toEqual([expect.stringContaining(command)]);
  });

  test.each([
    ["node.labels.teir==front", "node.labels.tier==front"],
    ["node.labels.Tier==front", "node.labels.tier==front"],
    ["engine.labels.tier==front", "node.labels.tier==front"],
    ["node.labels.tier==frnot", "node.labels.tier==front"],
    ["node.hostname==alhpa", "node.hostname==alpha"],
    ["node.platform.arch==amd64", "node.platform.arch==x86_64"],
  ])("%s may mean %s, which comes before the other hints", async (written, meant) => {
    const [first, ...others] = await hints(written);
    expect(first).toContain(`--constraint-rm ${written} --constraint-add ${meant} web', because no node has`);
    expect(others).not.toEqual([]);
  });

  test.each(["node.hostname==db-2", "node.labels.zone==eu-1b", "node.labels.disk==ssd", "node.role==manager"])(
    "%s is not taken for a typing error",
    async (written) => expect((await hints(written)).join()).not.toContain("--constraint-add"),
  );

  test("of a global service is named, although no task waits", async () => {
    const answer = await explained(
      { spec: { mode: { $case: "global", value: {} } }, constraints: ["node.label.tier == front"] },
      nodes,
      [],
    );
    expect(answer.WouldHelp).toEqual([
      `'skep service update --constraint-rm "node.label.tier == front" --constraint-add node.labels.tier==front web', because node.label.tier is not a known attribute`,
    ]);
  });
});

describe("an update, a job, a global service", () => {
  test.each([
    [
      "PAUSED",
      "paused",
      /^it stays paused until 'skep service update web'.*'skep service rollback web' rolls it back$/,
    ],
    ["ROLLBACK_PAUSED", "rollback_paused", /^it stays paused/],
    ["UPDATING", "updating", /^it continues automatically, 1 task at a time, each monitored for 5 s$/],
  ] as const)("an update that is %s shows its next step", async (state, word, next) => {
    const answer = await explained({}, [], [], (tx) => {
      const service = tx.table("service").get("web");
      const updateStatus = { state: UpdateState[state], message: "because", total: 3, done: 1, failed: 1 };
      if (service) tx.put("service", Service.fromPartial({ ...service, previousRevision: 1, updateStatus }));
    });
    expect(answer.Update).toMatchObject({ State: word, Message: "because", Total: 3, Done: 1, Failed: 1 });
    expect(answer.Update?.Next).toMatch(next);
  });

  test("the nodes that a global service skips are grouped by reason", async () => {
    const answer = await explained(
      { constraints: ["node.labels.disk==ssd"], spec: { mode: { $case: "global", value: {} } } },
      [
        { id: "h1", labels: { disk: "ssd" } },
        { id: "h2", labels: { disk: "ssd" }, availability: NodeAvailability.DRAIN },
        { id: "h3" },
        { id: "h4" },
      ],
      [{ id: "g1", slot: 0, nodeId: "h1", state: "RUNNING" }],
    );
    expect(answer.Lacking.map(({ Reason, Nodes }) => `${Nodes.join(" ")}: ${Reason}`)).toEqual([
      "h2: its availability is drain",
      'h3 h4: node.labels.disk is not set, wanted "ssd"',
    ]);
  });

  test("a global service asks for the tasks that wait for their restart", async () => {
    const ids = ["h1", "h2", "h3"];
    const answer = await explained(
      { spec: { mode: { $case: "global", value: {} } } },
      ids.map((id) => ({ id })),
      ids.flatMap((nodeId): TaskOptions[] => [
        { id: `old-${nodeId}`, slot: 0, nodeId, state: "FAILED", desired: "SHUTDOWN" },
        { id: `new-${nodeId}`, slot: 0, nodeId, state: "READY", desired: "READY" },
      ]),
    );
    expect(answer).toMatchObject({ Running: 0, Desired: 3 });
  });

  test("a converged service has no findings", async () => {
    const answer = await explained({}, [{ id: "h1" }], [{ id: "t", nodeId: "h1", state: "RUNNING" }]);
    expect(answer).toMatchObject({ Running: 1, Desired: 1, Waits: [], Failures: [], Lacking: [], WouldHelp: [] });
    expect(answer).not.toHaveProperty("Update");
  });
});

test("an unknown service is not found", async () => {
  const { store } = memoryStore();
  expect(() => explain(store, "nope", nowMs)).toThrow("service nope not found");
});

test("a replica count above the limit, stored by an earlier release, is reported", async () => {
  const { WouldHelp } = await explained({ replicas: 1e9 }, [{ id: "h1" }], []);
  expect(WouldHelp).toEqual([
    "'skep service scale web=200000' or less: 1000000000 replicas are too many, so none are added",
  ]);
});
