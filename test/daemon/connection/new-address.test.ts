// `swarm join` on a member that has lost its managers, because they have new addresses.

import { afterEach, beforeEach, expect, test } from "vitest";
import { freePort } from "../../../scripts/free-ports.ts";
import { withAdvertiseAddr } from "../../../src/daemon/storage/membership-record.ts";
import { openState, type SwarmMembership } from "../../../src/daemon/storage/state.ts";
import { LocalNodes, type TestNode } from "../../support/local-nodes.ts";

const alreadyMember = /^This node is already part of a swarm/;

let nodes: LocalNodes;
let manager: TestNode;

beforeEach(async () => {
  nodes = new LocalNodes();
  manager = await nodes.start();
  await manager.init();
});
afterEach(() => nodes.close());

async function joined(role: "manager" | "worker"): Promise<TestNode> {
  const node = await nodes.start();
  await node.join(manager, role);
  return node;
}

/** Starts a stopped node again. */
async function restarted({ directory }: TestNode, change = (known: SwarmMembership) => known): Promise<TestNode> {
  const state = await openState(directory, process.pid);
  await state.setMembership(change((await state.membership()) as SwarmMembership));
  await state.close();
  const node = await nodes.start(directory);
  await node.node.resume();
  return node;
}

async function moved(node: TestNode): Promise<TestNode> {
  const port = await freePort();
  return restarted(node, (known) => withAdvertiseAddr(known, { host: "127.0.0.1", port }));
}

const addressOf = ({ node }: TestNode) => ({
  advertiseAddr: "",
  remoteAddrs: [node.member?.membership.advertiseAddr ?? ""],
});
const untilConnected = ({ node }: TestNode, is = true) => expect.poll(() => node.member?.isConnected).toBe(is);

test("a worker takes only its own swarm's token and manager, keeps running, and remembers the address", async () => {
  const worker = await joined("worker");
  const other = await nodes.start();
  await other.init();
  await expect(worker.join(manager, "worker", addressOf(other))).rejects.toThrow(alreadyMember);
  await manager.stop();
  const back = await moved(manager);
  await Promise.all([untilConnected(back), untilConnected(worker, false)]);
  const { member } = worker.node;

  await expect(worker.join(other, "worker", addressOf(back))).rejects.toThrow(alreadyMember);
  await expect(worker.join(back, "worker", addressOf(other))).rejects.toThrow(/^No manager of this swarm responds/);
  for (const options of [{ remoteAddrs: [manager.addr] }, { advertiseAddr: "127.0.0.2:2377" }])
    await expect(worker.join(back, "worker", { ...addressOf(back), ...options })).rejects.toThrow(alreadyMember);

  await worker.join(back, "manager", addressOf(back));
  expect(worker.node.member).toBe(member);
  expect([member?.isConnected, member?.manager]).toEqual([true, undefined]);
  await worker.stop();
  await untilConnected(await restarted(worker));
});

test("a worker that is killed after any of its writes still knows the new address", async () => {
  const written: SwarmMembership[] = [];
  const worker = await nodes.start(undefined, (state) => ({
    ...state,
    setMembership: (stored) => state.setMembership(stored).then(() => void written.push(stored)),
  }));
  await worker.join(manager, "worker");
  await manager.stop();
  const back = await moved(manager);
  await Promise.all([untilConnected(back), untilConnected(worker, false)]);
  written.length = 0;
  await worker.join(back, "worker", addressOf(back));
  await expect.poll(() => written.at(-1)?.managers).toEqual(addressOf(back).remoteAddrs);
  await worker.stop();
  for (const onDisk of written) {
    const again = await restarted(worker, () => onDisk);
    await untilConnected(again);
    await again.stop();
  }
});

test("a worker finds a manager that joined while it was away", async () => {
  const worker = await joined("worker");
  await worker.stop();
  const successor = await joined("manager");
  await manager.stop();
  await successor.init({ forceNewCluster: true });
  const back = await restarted(worker);
  await back.join(successor, "worker", addressOf(successor));
  expect(back.node.member?.isConnected).toBe(true);
});

// https://github.com/moby/moby/issues/31135
test("managers that were all renumbered at once regain their quorum", async () => {
  const all = [manager, await joined("manager"), await joined("manager")];
  const joinToken = manager.node.control()?.view.cluster?.rootCa?.joinTokens?.worker ?? "";
  for (const { node } of all) await expect.poll(() => node.member?.membership.managerAddresses).toHaveLength(3);
  await Promise.all(all.map((node) => node.stop()));
  const [a, b, c] = (await Promise.all(all.map(moved))) as [TestNode, TestNode, TestNode];
  // On a slow machine, the election outlasts the command.
  const tell = async (node: TestNode, of: TestNode): Promise<void> => {
    await node
      .join(of, "worker", { ...addressOf(of), joinToken })
      .catch((error: Error) => expect(error.message).toContain("address was saved"));
    await untilConnected(node);
  };
  await Promise.all([tell(a, b), tell(b, a)]);
  await tell(c, a.node.control() ? b : a);
  await expect.poll(() => c.node.member?.manager?.leaderAddr()).toMatch(/:\d+$/);
});
