// Whole managers in this process: how they join and leave, and what remains after a crash in between.

import { Readable } from "node:stream";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { noLeaderText } from "../../src/api/no-leader.ts";
import { systemClock, systemRandom } from "../../src/base/host/index.ts";
import { openState, type State } from "../../src/daemon/storage/state.ts";
import { openEngine, parseEngineAddress } from "../../src/engine/index.ts";
import { NodeRole, NodeSpec } from "../../src/gen/skep/v1/specs.ts";
import { LocalNodes, type TestNode } from "../support/local-nodes.ts";

let nodes: LocalNodes;
let first: TestNode;

beforeEach(async () => {
  nodes = new LocalNodes();
  first = await nodes.start();
  await first.init();
});
afterEach(() => nodes.close());

const managerOf = ({ node }: TestNode): string => {
  const state = node.state();
  return state.local === "active" ? state.manager : state.local;
};

/** The number of managers that the leader can reach. After a stall, another manager may lead. */
const reachable = (): number => {
  const leader = nodes.all.find(({ node }) => node.control() !== undefined);
  const managers = leader?.node.control()?.managerStatuses.all().values() ?? [];
  return [...managers].filter(({ reachability }) => reachability === "reachable").length;
};

const idOf = ({ node }: TestNode): string => {
  const state = node.state();
  return "nodeId" in state ? state.nodeId : "";
};

test("a node that joins with a manager's token answers as a manager when the join returns", async () => {
  const second = await nodes.start();
  await second.join(first, "manager");
  expect(managerOf(second)).toBe("ready");
  expect(second.node.leader()).toBeDefined();
  expect(second.node.quorum()).toMatchObject({ hasLeader: true });
  expect(second.node.localControl()?.view.cluster?.id).toBe(first.node.localControl()?.view.cluster?.id);
  await expect.poll(() => reachable()).toBe(2);
});

test("a node that gives no address detects its own address", async () => {
  const second = await nodes.start();
  await second.join(first, "manager", { advertiseAddr: "" });
  const row = first.node.localControl()?.view.table("node").get(idOf(second));
  expect(row?.manager?.addr).toBe(second.addr);
});

describe("a crash while joining", () => {
  /** The process dies at the `nth` write of its membership. What is on disk by then stays. */
  function dyingAt(nth: number): (state: State) => State {
    let writes = 0;
    const died = (): Promise<never> => Promise.reject(new Error("the process died"));
    return (state) => ({
      ...state,
      setMembership: (membership) => (++writes >= nth ? died() : state.setMembership(membership)),
      clear: async () => {},
      removeLog: () => state.removeLog(),
      removeManager: () => state.removeManager(),
    });
  }

  test.each([
    ["before it has a Raft id", 2],
    ["after its log was created, before the leader knows it", 3],
  ])("%s: the join continues after a restart", async (_title, nth) => {
    const dies = await nodes.start(undefined, dyingAt(nth));
    await expect(dies.join(first, "manager")).rejects.toThrow("the process died");
    await dies.stop();
    const again = await nodes.start(dies.directory);
    await again.node.resume();
    await expect.poll(() => managerOf(again)).toBe("ready");
    await expect.poll(() => reachable()).toBe(2);
  });

  test("before anything is stored: the node is in no swarm", async () => {
    const dies = await nodes.start(undefined, dyingAt(1));
    await expect(dies.join(first, "manager")).rejects.toThrow("the process died");
    await dies.stop();
    const again = await nodes.start(dies.directory);
    await again.node.resume();
    expect(again.node.state()).toEqual({ local: "inactive" });
  });
});

test("after the loss of two of three managers, a forced new cluster keeps all data and accepts a new manager", async () => {
  const second = await nodes.start();
  const third = await nodes.start();
  await second.join(first, "manager");
  await third.join(first, "manager");
  await expect.poll(() => reachable()).toBe(3);
  const id = third.node.localControl()?.view.cluster?.id;
  await Promise.all([first.stop(), second.stop()]);
  const nodeId = idOf(third);
  expect(await third.init({ forceNewCluster: true })).toBe(nodeId);
  expect(third.node.control()?.view.cluster?.id).toBe(id);
  expect(reachable()).toBe(1);
  const again = await nodes.start(second.directory);
  await again.node.resume();
  await expect.poll(() => reachable()).toBe(2);
});

test("a manager that crashed while it forced a new cluster finishes that at its next start", async () => {
  const second = await nodes.start();
  const third = await nodes.start();
  await second.join(first, "manager");
  await third.join(first, "manager");
  await expect.poll(() => reachable()).toBe(3);
  await Promise.all([first.stop(), second.stop(), third.stop()]);
  // As after a crash, the request is written down, but nothing else has happened.
  const state = await openState(third.directory, process.pid);
  const membership = await state.membership();
  if (membership) await state.setMembership({ ...membership, isForcing: true });
  await state.close();
  const again = await nodes.start(third.directory);
  await again.node.resume();
  await expect.poll(() => again.node.control() !== undefined).toBe(true);
  expect(reachable()).toBe(1);
  await again.stop();
  const after = await openState(third.directory, process.pid);
  expect(await after.membership()).not.toHaveProperty("isForcing");
  await after.close();
});

test("only a manager can force a new cluster", async () => {
  const worker = await nodes.start();
  await worker.join(first, "worker");
  await expect(worker.init({ forceNewCluster: true })).rejects.toThrow(/only a manager can force/);
  expect(worker.node.state()).toMatchObject({ local: "active", manager: "no" });
});

describe("a node whose engine is down, beside a swarm that works", () => {
  let silence: PromiseWithResolvers<void>;
  afterEach(() => silence.resolve());

  /** Until the engine has answered, the worker opens no session, and so learns nothing. */
  async function resumeWithoutEngine({ directory }: TestNode): Promise<TestNode> {
    silence = Promise.withResolvers();
    const engine = openEngine(parseEngineAddress("embedded:"), { clock: systemClock, random: systemRandom });
    const info = engine.info.bind(engine);
    engine.info = (signal) => silence.promise.then(() => info(signal));
    nodes.modulesOf = () => ({ engine });
    const again = await nodes.start(directory);
    await again.node.resume();
    return again;
  }

  test("a removed manager advises no new cluster, and forces none", async () => {
    const [second, third] = await Promise.all([nodes.start(), nodes.start()]);
    for (const each of [second, third]) await each.join(first, "manager");
    await expect.poll(() => reachable()).toBe(3);
    const id = idOf(third);
    await third.stop();
    const control = first.node.control() ?? expect.unreachable();
    const row = () => control.view.table("node").get(id);
    const spec = NodeSpec.fromPartial({ ...row()?.spec, desiredRole: NodeRole.WORKER });
    await control.nodes.update("demote", id, row()?.meta?.version ?? 0, spec);
    await expect.poll(() => row()?.role).toBe(NodeRole.WORKER);
    await control.nodes.remove("remove", id, true);
    const again = await resumeWithoutEngine(third);
    const advice = () => noLeaderText(again.node.quorum(), id);
    await expect.poll(advice).toContain("was removed from swarm");
    expect(advice()).not.toContain("force-new-cluster");
    await expect(again.init({ forceNewCluster: true })).rejects.toThrow("is still running");
    expect(again.node.control()).toBeUndefined();
  });

  test("a worker restores no second swarm", async () => {
    const worker = await nodes.start();
    await worker.join(first, "worker");
    const pieces = await Array.fromAsync(await first.node.backup());
    await worker.stop();
    const { node, addr } = await resumeWithoutEngine(worker);
    const options = { listenAddr: addr, advertiseAddr: addr, dataPathAddr: "", unlockKey: undefined };
    await expect(node.restore(options, Readable.from(pieces))).rejects.toThrow(`is still running at ${first.addr}`);
    expect(node.state()).toMatchObject({ local: "active", manager: "no" });
  });
});
