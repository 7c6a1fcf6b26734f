// A daemon is killed just before or after a write of a manager's membership. A copy of its directory shows what is left.

import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { afterEach, beforeEach, expect, test } from "vitest";
import { initialClusterSpec } from "../../../src/model/index.ts";
import { LocalNodes, type TestNode } from "../../support/local-nodes.ts";

let nodes: LocalNodes;
let copies: string[];

beforeEach(() => {
  nodes = new LocalNodes();
  copies = [];
});
afterEach(() => nodes.close());

function copiedAtEachWrite(): Promise<TestNode> {
  return nodes.start(undefined, (state) => {
    const copy = (): void => {
      const directory = mkdtempSync(join(tmpdir(), "skep-node-"));
      // Other files come and go during the copy, and the node can do without them.
      const filter = (path: string) =>
        /^($|node|certificates|raft)(?!.*\.(tmp|next)$)/.test(relative(state.dataDir, path));
      cpSync(state.dataDir, directory, { recursive: true, filter });
      copies.push(directory);
    };
    return {
      ...state,
      async setMembership(next) {
        if (next.raftId !== undefined) copy();
        await state.setMembership(next);
        if (next.raftId !== undefined) copy();
      },
    };
  });
}

/** Starts a daemon on each copy. It must lead, by itself or after `repeat`. Returns how many needed that. */
async function recoverEach(repeat: (again: TestNode) => Promise<unknown>, key = ""): Promise<number> {
  let repeats = 0;
  for (const directory of copies) {
    const again = await nodes.start(directory);
    const { node } = again;
    await new Promise<void>((resolve) => void node.resume(resolve).then(resolve));
    if (node.state().local === "locked") await node.unlock(key);
    expect(node.state()).not.toHaveProperty("error");
    if ((node.member?.supervisor.state ?? "no") === "no") {
      repeats += 1;
      await expect.poll(() => node.member?.membership.raftId).toBeUndefined();
      await repeat(again);
    }
    await expect.poll(() => node.control()?.view.cluster).toBeDefined();
    await again.stop();
  }
  return repeats;
}

test("an init leaves either a swarm or nothing", async () => {
  const first = await copiedAtEachWrite();
  await first.init();
  await first.stop();
  expect(await recoverEach((again) => again.init())).toBe(1);
});

test.each([false, true])(
  "a restore on a worker leaves either a manager or a worker, autolock: %s",
  async (isLocked) => {
    const manager = await nodes.start();
    await manager.init({ spec: { ...initialClusterSpec(), encryption: { autoLockManagers: isLocked } } });
    const worker = await copiedAtEachWrite();
    await worker.join(manager, "worker");
    const unlockKey = isLocked ? manager.node.control()?.cluster.unlockKey() : undefined;
    const backup = await buffer(await manager.node.backup());
    await manager.stop();
    await expect.poll(() => worker.node.isStranded()).toBe(true);
    const restore = ({ node, addr }: TestNode) =>
      node.restore({ listenAddr: addr, advertiseAddr: addr, dataPathAddr: "", unlockKey }, Readable.from([backup]));
    await restore(worker);
    await worker.stop();
    expect(await recoverEach(restore, unlockKey)).toBe(2);
  },
);

test("a new manager whose first start fails keeps the key of its log", async () => {
  const first = await nodes.start();
  await first.init();
  const joining = await nodes.start(undefined, (state) => ({
    ...state,
    setMembership: (next) => state.setMembership(next).then(() => Promise.reject(new Error("killed"))),
    clear: async () => {},
  }));
  await expect(joining.join(first, "manager")).rejects.toThrow("killed");
  await joining.stop();
  const obstacle = join(joining.directory, "worker");
  writeFileSync(obstacle, "");
  for (const _start of ["fails once", "works at once"]) {
    const again = await nodes.start(joining.directory);
    await again.node.resume(() => rmSync(obstacle));
    expect(again.node.state()).not.toHaveProperty("error");
    await expect.poll(() => again.node.state()).toMatchObject({ manager: "ready" });
    await again.stop();
  }
});
