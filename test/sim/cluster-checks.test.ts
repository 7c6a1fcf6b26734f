// Shows that every check of the simulated cluster finds its violation: first with single values, then with a bug
// planted into a running swarm.

import { describe, expect, test } from "vitest";
import { type Node, NodeState, Service, type Task, TaskState, WaitStage } from "../../src/gen/skep/v1/objects.ts";
import type { RowChange, Rows, TableName, Transaction } from "../../src/store/index.ts";
import { backwardTransitions } from "../simulator/cluster/checks/forward.ts";
import { foreignWrites } from "../simulator/cluster/checks/ownership.ts";
import { SimCluster, type SimClusterOptions, type SimServiceOptions } from "../simulator/cluster/index.ts";
import { aNode, aService, aTask } from "../support/memory.ts";
import { startsEarly } from "./plants.ts";

const task = aTask({ id: "t1", state: "PENDING" });
const placed = aTask({ id: "t1", state: "RUNNING", nodeId: "n1" });
const { service } = aService({});
const node = aNode({ id: "n1" });

function put<T extends "task" | "service" | "node">(table: T, previous: Rows[T] | undefined, row: Rows[T]): RowChange {
  return { table, id: row.id, row, previous } as RowChange;
}

function status(from: Task, state: keyof typeof TaskState): RowChange {
  return put("task", from, { ...from, status: { ...newStatus, state: TaskState[state] } });
}

const newStatus = aTask({}).status ?? expect.unreachable();

describe("one writer per field", () => {
  const fresh = aTask({ id: "t1" });
  test.each<[part: string, what: string, change: RowChange, isForeign: boolean]>([
    ["orchestrator", "makes a task", put("task", undefined, fresh), false],
    ["orchestrator", "makes a task that runs already", put("task", undefined, placed), true],
    ["scheduler", "makes a task", put("task", undefined, fresh), true],
    ["control", "makes a service", put("service", undefined, service), false],
    ["orchestrator", "makes a service", put("service", undefined, service), true],
    ["ca", "makes a node", put("node", undefined, node), false],
    ["dispatcher", "makes a node", put("node", undefined, node), true],
    ["allocator", "moves NEW to PENDING", status(fresh, "PENDING"), false],
    ["scheduler", "moves NEW to PENDING", status(fresh, "PENDING"), true],
    ["scheduler", "moves PENDING to ASSIGNED", status(task, "ASSIGNED"), false],
    ["dispatcher", "moves PENDING to ASSIGNED", status(task, "ASSIGNED"), true],
    ["scheduler", "ends what is PENDING", status(task, "SHUTDOWN"), false],
    ["orchestrator", "ends what is PENDING", status(task, "SHUTDOWN"), true],
    ["dispatcher", "says that it runs", status({ ...task, status: { ...newStatus, state: 192 } }, "RUNNING"), false],
    ["orchestrator", "says that it failed", status(placed, "FAILED"), true],
    ["control", "orphans a task", status(placed, "ORPHANED"), false],
    ["control", "fails a task", status(placed, "FAILED"), true],
    ["enforcer", "rejects a task", status(placed, "REJECTED"), false],
    ["scheduler", "gives a node", put("task", task, { ...task, nodeId: "n1" }), false],
    ["orchestrator", "gives a node", put("task", task, { ...task, nodeId: "n1" }), true],
    ["orchestrator", "wants it stopped", put("task", task, { ...task, desiredState: TaskState.SHUTDOWN }), false],
    ["dispatcher", "wants it stopped", put("task", task, { ...task, desiredState: TaskState.SHUTDOWN }), true],
    ["scheduler", "says why it waits", put("task", task, { ...task, wait: aWait }), false],
    ["allocator", "says why it is PENDING", put("task", task, { ...task, wait: aWait }), true],
    ["allocator", "says why it is NEW", put("task", fresh, { ...fresh, wait: aWait }), false],
    ["orchestrator", "changes its revision", put("task", task, { ...task, revision: 2 }), true],
    ["dispatcher", "changes a node's status", put("node", node, { ...node, status: undefined }), false],
    ["orchestrator", "changes a node's status", put("node", node, { ...node, status: undefined }), true],
    ["control", "changes a node's spec", put("node", node, { ...node, spec: undefined }), false],
    ["ca", "changes a node's spec", put("node", node, { ...node, spec: undefined }), true],
    ["control", "changes a spec", put("service", service, { ...service, revision: 2, specVersion: 9 }), false],
    ["orchestrator", "changes a spec", put("service", service, { ...service, revision: 2, specVersion: 9 }), true],
    ["orchestrator", "tells of an update", put("service", service, { ...service, updateStatus: anUpdate }), false],
    ["control", "tells of an update", put("service", service, { ...service, updateStatus: anUpdate }), true],
  ])("%s %s", (part, _what, change, isForeign) => {
    expect(foreignWrites(part, change).length > 0).toBe(isForeign);
  });
});

const aWait = { stage: WaitStage.SCHEDULER, reason: "no suitable node", since: undefined };
const anUpdate = Service.fromPartial({ updateStatus: { state: 1 } }).updateStatus;

describe("task states only move forward", () => {
  test.each<[what: string, change: RowChange, isBackward: boolean]>([
    ["RUNNING → FAILED", status(placed, "FAILED"), false],
    ["RUNNING → STARTING", status(placed, "STARTING"), true],
    ["PENDING → NEW", status(task, "NEW"), false],
    ["ASSIGNED → NEW", status(aTask({ id: "t1", state: "ASSIGNED", nodeId: "n1" }), "NEW"), true],
    ["desired SHUTDOWN → RUNNING", put("task", { ...placed, desiredState: TaskState.SHUTDOWN }, placed), true],
    ["another node", put("task", placed, { ...placed, nodeId: "n2" }), true],
    ["no node any more", put("task", placed, { ...placed, nodeId: "" }), true],
    ["the first node", put("task", task, { ...task, nodeId: "n1" }), false],
  ])("%s", (_what, change, isBackward) => {
    expect(backwardTransitions(change).length > 0).toBe(isBackward);
  });
});

/** The row that a part with a planted bug writes instead of the task. */
type Mutation = (task: Task, tx: Transaction) => Task | undefined;

/** A part whose task writes are changed. */
function withMutation(faultyPart: string, mutate: Mutation): Pick<SimClusterOptions, "plant"> {
  return {
    plant: (part, tx) => {
      if (part !== faultyPart) return tx;
      const put = <T extends TableName>(table: T, row: Rows[T]): void => {
        const bentRow = table === "task" ? mutate(row as Task, tx) : row;
        if (bentRow) tx.put(table, bentRow as Rows[T]);
      };
      const setStatus: Transaction["setStatus"] = (taskId, newOne) => {
        const before = tx.table("task").get(taskId);
        const after = before && mutate({ ...before, status: newOne }, tx);
        if (after) tx.put("task", after);
      };
      const { cluster, version: revision } = tx;
      return {
        cluster,
        version: revision,
        table: (name) => tx.table(name),
        delete: (...args) => tx.delete(...args),
        put,
        setStatus,
      };
    },
  };
}

/** Creates a service in a swarm with a planted bug, runs the events, and returns the messages of the checks. */
async function violationFor(
  options: SimClusterOptions,
  serviceOptions: Partial<SimServiceOptions>,
  happens: (cluster: SimCluster) => Promise<unknown> = (cluster) => cluster.advance(10_000),
): Promise<string> {
  const cluster = await SimCluster.start(options);
  const run = async (): Promise<unknown> => {
    await cluster.do(cluster.user.create({ name: "web", replicas: 3, stopGraceMs: 1_000, ...serviceOptions }));
    return happens(cluster);
  };
  return run().then(
    () => "nothing was found",
    (error: unknown) => String(error),
  );
}

function nodeNamed(tx: Transaction, hostname: string): Node {
  return [...tx.table("node").by("hostname", hostname)][0] ?? expect.unreachable();
}

const toW1: Mutation = (row, tx) => (row.nodeId === "" ? row : { ...row, nodeId: nodeNamed(tx, "w1").id });

describe("a bug planted into a running swarm is found", () => {
  test("the checks find nothing without a planted bug", async () => {
    expect(await violationFor({}, {})).toBe("nothing was found");
  });

  test("a dispatcher that wants tasks stopped", async () => {
    const plant = withMutation("dispatcher", (row) => ({ ...row, desiredState: TaskState.SHUTDOWN }));
    expect(await violationFor(plant, {})).toContain("one writer per field: dispatcher changed task.desiredState");
  });

  test("a dispatcher that moves a status backwards", async () => {
    const back = { ...newStatus, state: TaskState.ACCEPTED };
    const plant = withMutation("dispatcher", (row) =>
      row.status?.state === TaskState.RUNNING ? { ...row, status: back } : row,
    );
    // Only a slow start is reported as STARTING.
    expect(await violationFor({ ...plant, engine: { startMs: 1_000 } }, {})).toMatch(
      /only forward: task \w+: status went back from starting to accepted/,
    );
  });

  test("a scheduler that places on a drained node", async () => {
    const drain = async (cluster: SimCluster): Promise<void> => {
      await cluster.do(cluster.user.setAvailability("w1", "DRAIN"));
      await cluster.do(cluster.user.scale("web", 5));
      await cluster.advance(5_000);
    };
    expect(await violationFor(withMutation("scheduler", toW1), {}, drain)).toContain("placement fits: task");
  });

  test("a scheduler that gives a host port twice", async () => {
    expect(await violationFor(withMutation("scheduler", toW1), { hostPort: 8080 })).toContain(
      "a host port is given once",
    );
  });

  test("a scheduler that counts no resources", async () => {
    const engine = { cpus: 2 };
    expect(await violationFor({ engine, ...withMutation("scheduler", toW1) }, { nanoCpus: 1e9 })).toContain(
      "nanoCpus 3000000000 are too many",
    );
  });

  test("a scheduler that ignores constraints", async () => {
    const constraints = ["node.hostname==w2"];
    expect(await violationFor(withMutation("scheduler", toW1), { constraints })).toContain(
      "it does not satisfy node.hostname==w2",
    );
  });

  test("a scheduler that ignores the limit of replicas per node", async () => {
    expect(await violationFor(withMutation("scheduler", toW1), { maxReplicasPerNode: 1 })).toContain(
      "3 replicas are more than 1",
    );
  });

  test("a scheduler that puts a held replacement beside the task of another slot", async () => {
    const besideAnother = withMutation("scheduler", (row, tx) => {
      const tasks = [...tx.table("task").by("service", row.serviceId)];
      const other = tasks.find(({ slot, desiredState }) => slot !== row.slot && desiredState === TaskState.RUNNING);
      const isHeld = row.desiredState === TaskState.READY && row.nodeId !== "";
      return isHeld && other ? { ...row, nodeId: other.nodeId } : row;
    });
    const update = async (cluster: SimCluster): Promise<void> => {
      await cluster.advance(3_000);
      await cluster.do(cluster.user.setImage("web", "nginx:2"));
      await cluster.advance(10_000);
    };
    expect(await violationFor(besideAnother, { maxReplicasPerNode: 1 }, update)).toContain(
      "2 replicas are more than 1",
    );
  });

  test("a scheduler that gives no reason", async () => {
    const plant = withMutation("scheduler", (row) => (row.wait ? undefined : row));
    expect(await violationFor(plant, { constraints: ["node.hostname==w9"] })).toMatch(
      /nothing waits silently: task \w+ has been pending for [\d.]+ ms without a reason/,
    );
  });

  test("an orchestrator that does not wait for the old task of a slot to stop", async () => {
    const plant = { plant: startsEarly };
    const update = async (cluster: SimCluster): Promise<void> => {
      await cluster.advance(3_000);
      await cluster.do(cluster.user.setImage("web", "nginx:2"));
      await cluster.advance(10_000);
    };
    expect(await violationFor(plant, { sim: "hang=stop" }, update)).toMatch(
      /one task per slot: slot \w+\/1 runs \w+ and \w+/,
    );
  });

  test("a reaper that deletes a running task", async () => {
    const plant: SimClusterOptions["plant"] = (part, tx) => {
      if (part !== "orchestrator") return tx;
      const { cluster, version: revision } = tx;
      const put: Transaction["put"] = (table, row) => {
        if (table === "task" && (row as Task).desiredState === TaskState.REMOVE) tx.delete(table, row.id);
        else tx.put(table, row);
      };
      const setStatus: Transaction["setStatus"] = (...args) => tx.setStatus(...args);
      return {
        cluster,
        version: revision,
        table: (name) => tx.table(name),
        delete: (...args) => tx.delete(...args),
        put,
        setStatus,
      };
    };
    const remove = async (cluster: SimCluster): Promise<void> => {
      await cluster.advance(3_000);
      await cluster.do(cluster.user.remove("web"));
      await cluster.advance(3_000);
    };
    expect(await violationFor({ plant }, {}, remove)).toMatch(
      /one task per slot: a container runs on w\d for task \w+, which is gone/,
    );
  });

  test("an orchestrator that stops a running task", async () => {
    const plant = withMutation("orchestrator", (row) =>
      row.status?.state === TaskState.RUNNING ? { ...row, desiredState: TaskState.SHUTDOWN } : row,
    );
    const restart = async (cluster: SimCluster): Promise<void> => {
      await cluster.advance(3_000);
      cluster.killContainer("web");
      await cluster.advance(10_000);
    };
    expect(await violationFor(plant, {}, restart)).toContain("nothing is stopped without a reason: task");
  });

  test.each<[string, (task: Task) => boolean]>([
    ["goes Down", ({ outage }) => outage !== undefined],
    ["returns", ({ outage }) => outage?.endedAt !== undefined],
  ])("an orchestrator that stops a task when its node %s", async (_, isHit) => {
    const plant = withMutation("orchestrator", (row) =>
      isHit(row) ? { ...row, desiredState: TaskState.SHUTDOWN } : row,
    );
    const freeze = async (cluster: SimCluster): Promise<void> => {
      await cluster.advance(3_000);
      cluster.host("w1").pauseDaemon();
      await cluster.advance(4_000);
      cluster.host("w1").resumeDaemon();
      await cluster.advance(5_000);
    };
    const pinned = { constraints: ["node.hostname==w1"] };
    expect(await violationFor({}, pinned, freeze)).toBe("nothing was found");
    expect(await violationFor(plant, pinned, freeze)).toContain("a short outage restarts nothing: task");
  });

  test("a dispatcher that marks a node as down without a cause", async () => {
    const isDown = { value: false };
    const plant: SimClusterOptions["plant"] = (part, tx) => {
      if (part !== "dispatcher" || !isDown.value) return tx;
      const { cluster, version: revision } = tx;
      const put: Transaction["put"] = (table, row) => {
        tx.put(table, row);
        const other = nodeNamed(tx, "w1");
        if (other.status) tx.put("node", { ...other, status: { ...other.status, state: NodeState.DOWN } });
      };
      const setStatus: Transaction["setStatus"] = (...args) => tx.setStatus(...args);
      return {
        cluster,
        version: revision,
        table: (name) => tx.table(name),
        delete: (...args) => tx.delete(...args),
        put,
        setStatus,
      };
    };
    const restart = async (cluster: SimCluster): Promise<void> => {
      await cluster.advance(60_000);
      isDown.value = true;
      await cluster.do(cluster.host("w2").stopDaemon());
      await cluster.advance(10_000);
    };
    expect(await violationFor({ plant }, {}, restart)).toContain(
      "a node is given up for a reason: w1 has long been well",
    );
  });

  test("a part of the manager that throws", async () => {
    const plant = withMutation("allocator", () => {
      throw new Error("planted");
    });
    expect(await violationFor(plant, {})).toMatch(/no part fails: component failed .*allocator.*planted/);
  });

  test("a second container of a task", async () => {
    const plant = async (cluster: SimCluster): Promise<void> => {
      await cluster.advance(3_000);
      const [machine] = cluster.host("w1").engine.containers;
      if (!machine) expect.unreachable();
      await cluster.do(cluster.host("w2").engine.pull("nginx:latest", "", () => {}, never));
      await cluster.do(cluster.host("w2").engine.create("twin", machine.config, never));
      await cluster.advance(100);
    };
    expect(await violationFor({}, {}, plant)).toMatch(/one container per task: task \w+ has a second container/);
  });

  test("a worker that replaces a container which has run", async () => {
    const plant = async (cluster: SimCluster): Promise<void> => {
      await cluster.advance(3_000);
      const host = cluster.host("w1");
      const [machine] = host.engine.containers;
      if (!machine) expect.unreachable();
      host.pauseDaemon();
      await cluster.do(host.engine.remove(machine.id, never));
      await cluster.do(host.engine.create("again", machine.config, never));
      await cluster.advance(1_000);
    };
    expect(await violationFor({}, {}, plant)).toMatch(/one container per task: task \w+ has a second container/);
  });

  test("a manager that acknowledges before its disk has synced", async () => {
    const cluster = await SimCluster.start();
    forgetToSync(cluster);
    await cluster.restartManager();
    await cluster.do(cluster.user.create({ name: "web" }));
    cluster.manager.crash("nothing");
    await expect(cluster.startManager()).rejects.toThrow(/nothing applied is lost/);
  });

  test("a node that lost its heartbeat is not reported as a bug", async () => {
    const cut = async (cluster: SimCluster): Promise<void> => {
      cluster.host("w1").cutLine();
      await cluster.eventually("w1 is down", () => cluster.node("w1").status?.state === NodeState.DOWN);
      await cluster.advance(3_000);
    };
    expect(await violationFor({}, {}, cut)).toBe("nothing was found");
  });
});

const never = new AbortController().signal;

/** Once the log is opened again, its syncs do nothing. */
function forgetToSync({ manager: { disk } }: SimCluster): void {
  const open = disk.open.bind(disk);
  disk.open = async (path, options) => {
    const file = await open(path, options);
    return {
      write: (data, offset) => file.write(data, offset),
      read: (length, offset) => file.read(length, offset),
      size: () => file.size(),
      truncate: (length) => file.truncate(length),
      close: () => file.close(),
      [Symbol.asyncDispose]: () => file.close(),
      sync: async () => {},
    };
  };
}
