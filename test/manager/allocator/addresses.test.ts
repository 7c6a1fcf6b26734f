// Which owner gets which address, when it ends, and when it is given again.

import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { Network, TaskState, TaskStatus } from "../../../src/gen/skep/v1/objects.ts";
import { type DeepPartial, EndpointMode, type ServiceSpec } from "../../../src/gen/skep/v1/specs.ts";
import { Allocator } from "../../../src/manager/allocator/index.ts";
import { internalPortQuarantineMs } from "../../../src/manager/allocator/internal-ports.ts";
import { defaultIngress } from "../../../src/manager/control/index.ts";
import { firstInternalPort, internalPortCount, waitReasonOf } from "../../../src/model/index.ts";
import { networkLackingNodeAddress, type Transaction } from "../../../src/store/index.ts";
import { aNode, aService, aTask, type MemoryStore, memoryStore, putService } from "../../support/memory.ts";
import { countReads } from "../../support/reads.ts";

let m: MemoryStore;
let stop: AbortController;
let run: Promise<void>;

function lead(): void {
  stop = new AbortController();
  run = new Allocator({ ...m, writer: m.writer }).run(stop.signal);
  run.catch(() => undefined);
}

async function stepDown(): Promise<void> {
  stop.abort(new Error("over"));
  await expect(run).rejects.toThrow("over");
}

beforeEach(() => {
  m = memoryStore();
  lead();
});
afterEach(stepDown);

const write = async (fn: (tx: Transaction) => void): Promise<void> => {
  await m.writer.update(fn);
  await m.clock.settle();
};

const able = { missing: "", dataPathAddr: "192.168.0.1", mtu: 1_500, routes: [] };
const putNode = (tx: Transaction, id: string): void =>
  tx.put("node", aNode({ id, node: { description: { hostname: id, overlay: able } } }));

const putNetwork = (tx: Transaction, id: string, subnet?: string): void => {
  const row: DeepPartial<Network> = { id, name: id, driver: "overlay", spec: { ipam: subnet ? [{ subnet }] : [] } };
  tx.put("network", Network.fromPartial(row));
};

/** Puts a service without a virtual address, so that the addresses are easy to count. */
const putPlain = (
  tx: Transaction,
  id: string,
  networks: readonly string[],
  mode: EndpointMode = EndpointMode.DNSRR,
) => {
  const task: DeepPartial<ServiceSpec["task"]> = {
    container: { image: "a" },
    networks: networks.map((target) => ({ target })),
  };
  putService(tx, aService({ id, spec: { task, endpoint: { mode } } as DeepPartial<ServiceSpec> }));
};

const putTasks = (tx: Transaction, from: number, to: number): void => {
  for (let slot = from; slot <= to; slot += 1) tx.put("task", aTask({ id: `t${slot}`, serviceId: "s", slot }));
};

const move = (tx: Transaction, id: string, state: TaskState, nodeId?: string): void => {
  const task = tx.table("task").get(id);
  if (task?.status) tx.put("task", { ...task, nodeId: nodeId ?? task.nodeId, status: { ...task.status, state } });
};

/** Lists addresses as `10.0.1.2 t1`, with `ended` at the end for those no longer in use. */
const addresses = (networkId = "web"): readonly string[] =>
  [...m.store.table("address").by("network", networkId)]
    .map(({ id, owner, endedAt }) => `${id.slice(networkId.length + 1)} ${owner?.value}${endedAt ? " ended" : ""}`)
    .sort();
const waits = (): readonly string[] =>
  [...m.store.table("task").all()].filter(({ wait }) => wait).map(({ id, wait }) => `${id}: ${wait?.reason}`);
const pending = (): number =>
  [...m.store.table("task").all()].filter(({ status }) => status?.state === TaskState.PENDING).length;

describe("a network", () => {
  test("gets its subnet and VXLAN id as soon as it is created", async () => {
    await write((tx) => putNetwork(tx, "web"));
    expect(m.store.table("network").get("web")?.allocation).toMatchObject({ vni: 4097, subnet: "10.0.1.0/24" });
  });

  test("without a subnet gives its tasks the reason, and gets a subnet when one is free", async () => {
    await write((tx) => {
      putNetwork(tx, "old", "10.7.0.0/24");
      putPlain(tx, "s", ["old"]);
      putTasks(tx, 1, 1);
    });
    await write((tx) => {
      const old = tx.table("network").get("old");
      if (old) tx.put("network", { ...old, removedAt: { seconds: 1, nanos: 0 } });
      putNetwork(tx, "new", "10.7.0.0/24");
      putPlain(tx, "s2", ["new"]);
      tx.put("task", aTask({ id: "u1", serviceId: "s2", slot: 1 }));
    });
    expect(waits()).toEqual([
      "u1: network new is waiting for the subnet 10.7.0.0/24: containers are still attached to network old",
    ]);
    await write((tx) => move(tx, "t1", TaskState.SHUTDOWN));
    expect(m.store.table("network").get("old")).toBeUndefined();
    expect(addresses("new")).toEqual(["10.7.0.2 u1"]);
    expect(waits()).toEqual([]);
  });
});

// R-1103: A task gets its addresses before placement. It names a full network as its reason for waiting.†
// R-1104: A task keeps its address until it ends, even on a silent node. The address then stays unused for 30 s.†
describe("R-1103 R-1104 a task", () => {
  test("gets an address in each of its networks together with PENDING, one after the other", async () => {
    await write((tx) => {
      putNetwork(tx, "web");
      putNetwork(tx, "db");
      putPlain(tx, "s", ["web", "db", "web"]);
      putTasks(tx, 1, 3);
    });
    expect(addresses()).toEqual(["10.0.1.2 t1", "10.0.1.3 t2", "10.0.1.4 t3"]);
    expect(addresses("db")).toHaveLength(3);
    expect(m.store.table("task").get("t1")).toMatchObject({
      networkIds: ["web", "db"],
      status: { state: TaskState.PENDING },
    });
  });

  test("keeps its address while its node is silent, and releases it with a 30 s quarantine when it ends", async () => {
    await write((tx) => {
      putNode(tx, "n1");
      putNetwork(tx, "web");
      putPlain(tx, "s", ["web"]);
      putTasks(tx, 1, 1);
    });
    await write((tx) => move(tx, "t1", TaskState.RUNNING, "n1"));
    expect(addresses()).toEqual(["10.0.1.2 t1", "10.0.1.3 n1"]);
    await m.clock.advance(3_600_000);
    expect(addresses()).toEqual(["10.0.1.2 t1", "10.0.1.3 n1"]);
    await write((tx) => tx.delete("task", "t1"));
    expect(addresses()).toEqual(["10.0.1.2 t1 ended", "10.0.1.3 n1 ended"]);
    expect(m.store.table("address").get("web/10.0.1.2")).toMatchObject({ endedOn: "n1" });
    await m.clock.advance(29_000);
    expect(addresses()).toHaveLength(2);
    await m.clock.advance(1_001);
    expect(addresses()).toEqual([]);
  });

  test("releases its address if it is stopped before it has a node", async () => {
    await write((tx) => {
      putNetwork(tx, "web");
      putPlain(tx, "s", ["web"]);
      putTasks(tx, 1, 1);
    });
    await write((tx) => move(tx, "t1", TaskState.SHUTDOWN));
    expect(addresses()).toEqual(["10.0.1.2 t1 ended"]);
  });

  test("waits with a reason when the network is full, and continues when an address is free", async () => {
    await write((tx) => {
      putNetwork(tx, "web", "10.0.1.0/29");
      putPlain(tx, "s", ["web"]);
      putTasks(tx, 1, 7);
    });
    expect(addresses()).toHaveLength(5);
    expect(waits()).toEqual(["t6", "t7"].map((id) => `${id}: network web has no free address (10.0.1.0/29)`));
    await write((tx) => move(tx, "t1", TaskState.SHUTDOWN));
    expect(pending()).toBe(4);
    await m.clock.advance(30_000);
    expect(addresses()).toContain("10.0.1.2 t6");
    expect(waits()).toHaveLength(1);
  });

  // R-1105: A node has an address in each network of its tasks. The last addresses are reserved for nodes. In a full
  // network, tasks prefer nodes that have an address.†
  test("R-1105 leaves the last addresses to the nodes that need them", async () => {
    await write((tx) => {
      for (const id of ["n1", "n2"]) putNode(tx, id);
      putNetwork(tx, "web", "10.0.1.0/29");
      putPlain(tx, "s", ["web"]);
      putTasks(tx, 1, 9);
    });
    expect(pending()).toBe(3);
    // All tasks are on one node. The address kept for the other node is free for one more task, which may go there.
    await write((tx) => {
      for (const id of ["t1", "t2", "t3"]) move(tx, id, TaskState.ASSIGNED, "n1");
    });
    expect(addresses()).toContain("10.0.1.5 n1");
    expect(pending()).toBe(0);
    await write((tx) => tx.delete("node", "n2"));
    expect(pending()).toBe(1);
  });
});

describe("R-1105 a node", () => {
  test("without a free address holds its task back, and the task shows the reason", async () => {
    await write((tx) => {
      putNetwork(tx, "web", "10.0.1.0/29");
      putPlain(tx, "s", ["web"]);
      putTasks(tx, 1, 5);
    });
    // The node joins after the addresses were given.
    await write((tx) => putNode(tx, "n1"));
    await write((tx) => move(tx, "t1", TaskState.ASSIGNED, "n1"));
    const why = (): string | undefined => {
      const task = m.store.table("task").get("t1");
      return (
        task &&
        waitReasonOf(task, m.store.table("node").get("n1"), undefined, networkLackingNodeAddress(m.store, task)).reason
      );
    };
    expect(why()).toBe("network web has no free address for the task's node (10.0.1.0/29)");
    await write((tx) => move(tx, "t2", TaskState.SHUTDOWN));
    await m.clock.advance(30_000);
    expect(addresses()).toContain("10.0.1.3 n1");
    expect(why()).toBe("its node has not reported its status yet");
  });

  test("does not call a network full that the allocator has yet to reach", async () => {
    await write((tx) => {
      putNetwork(tx, "web", "10.0.1.0/24");
      putPlain(tx, "s", ["web"]);
      putNode(tx, "n1");
      putTasks(tx, 1, 1);
    });
    const task = m.store.table("task").get("t1") ?? expect.unreachable();
    const assigned = { ...task, nodeId: "n1", status: TaskStatus.fromPartial({ state: TaskState.ASSIGNED }) };
    expect([assigned.networkIds, networkLackingNodeAddress(m.store, assigned)]).toEqual([
      [expect.any(String)],
      undefined,
    ]);
  });

  test("has an address in the networks of its tasks, and keeps it if another task comes soon", async () => {
    await write((tx) => {
      putNode(tx, "n1");
      putNetwork(tx, "web");
      putPlain(tx, "s", ["web"]);
      putTasks(tx, 1, 2);
    });
    await write((tx) => move(tx, "t1", TaskState.ASSIGNED, "n1"));
    await write((tx) => move(tx, "t1", TaskState.FAILED));
    expect(addresses()).toContain("10.0.1.4 n1 ended");
    await write((tx) => move(tx, "t2", TaskState.ASSIGNED, "n1"));
    await m.clock.advance(60_000);
    expect(addresses()).toEqual(["10.0.1.3 t2", "10.0.1.4 n1"]);
    await write((tx) => {
      tx.delete("node", "n1");
      move(tx, "t2", TaskState.ORPHANED);
    });
    await m.clock.advance(60_000);
    expect(addresses()).toEqual([]);
  });
});

// R-1106: A service keeps one virtual address per network, except with `dnsrr`.
describe("R-1106 a service", () => {
  test("keeps one virtual address in each network for its whole life", async () => {
    await write((tx) => {
      putNetwork(tx, "web");
      putNetwork(tx, "db");
      putPlain(tx, "s", ["web"], EndpointMode.VIP);
      putTasks(tx, 1, 1);
    });
    expect(addresses()).toEqual(["10.0.1.2 s", "10.0.1.3 t1"]);
    await write((tx) => {
      const task: DeepPartial<ServiceSpec["task"]> = { networks: [{ target: "db" }] };
      putService(tx, aService({ id: "s", number: 2, spec: { task } as DeepPartial<ServiceSpec> }));
    });
    expect([addresses()[0], addresses("db")]).toEqual(["10.0.1.2 s ended", ["10.0.2.2 s"]]);
    await write((tx) => tx.delete("service", "s"));
    await m.clock.advance(30_000);
    expect([addresses(), addresses("db")]).toEqual([["10.0.1.3 t1"], []]);
  });
});

test("a new leader releases the addresses of ended objects, and allocates no address twice", async () => {
  await write((tx) => {
    putNode(tx, "n1");
    putNetwork(tx, "web");
    putPlain(tx, "s", ["web"]);
    putTasks(tx, 1, 3);
  });
  await write((tx) => move(tx, "t2", TaskState.RUNNING, "n1"));
  await stepDown();
  m.changeLeader();
  await write((tx) => {
    tx.delete("task", "t1");
    move(tx, "t2", TaskState.FAILED);
    putTasks(tx, 4, 4);
  });
  lead();
  await m.clock.settle();
  expect(addresses()).toEqual([
    "10.0.1.2 t1 ended",
    "10.0.1.3 t2 ended",
    "10.0.1.4 t3",
    "10.0.1.5 n1 ended",
    "10.0.1.6 t4",
  ]);
  await m.clock.advance(30_000);
  expect(addresses()).toEqual(["10.0.1.4 t3", "10.0.1.6 t4"]);
});

test("the last of ten thousand tasks in a /16 get their addresses with no more work than the first", async () => {
  await write((tx) => {
    putNetwork(tx, "web", "10.5.0.0/16");
    putPlain(tx, "s", ["web"]);
  });
  const reads: number[] = [];
  for (let from = 1; from <= 10_000; from += 500)
    reads.push(await countReads(m.store, () => write((tx) => putTasks(tx, from, from + 499))));
  expect(pending()).toBe(10_000);
  expect(m.store.table("address").size).toBe(10_000);
  expect(Math.max(...reads)).toBeLessThan(1.1 * Math.min(...reads));
});

test("a site that finds every internal port resting gets one when that rest ends", async () => {
  const ports = Array.from({ length: internalPortCount }, (_, at) => ({
    target: at + 1,
    port: firstInternalPort + at,
    canaryPort: 0,
  }));
  await write((tx) => {
    tx.put("network", defaultIngress("ingress"));
    const old = aService({ id: "old" });
    putService(tx, { ...old, service: { ...old.service, hidden: { ports } } });
  });
  const spec = { annotations: { name: "new", labels: { "skep.http": "a.test:80" } }, sites: {} };
  await write((tx) => putService(tx, aService({ id: "new", spec })));
  const hidden = () => m.store.table("service").get("new")?.hidden?.ports;
  await m.clock.advance(internalPortQuarantineMs - 1);
  expect(hidden()).toBeUndefined();
  await m.clock.advance(1);
  expect(hidden()).toMatchObject([{ target: 80 }]);
});
