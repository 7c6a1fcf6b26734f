// A swarm that was off until its certificates expired: what recovers by itself, and what an old certificate does not
// allow.

import { afterEach, beforeEach, expect, test } from "vitest";
import { freePort } from "../../scripts/free-ports.ts";
import { systemClock } from "../../src/base/host/index.ts";
import { silentLog } from "../../src/base/index.ts";
import { openState, type SwarmMembership } from "../../src/daemon/storage/state.ts";
import { NodeRole, type NodeSpec } from "../../src/gen/skep/v1/specs.ts";
import { issueWithoutLeader } from "../../src/manager/ca/index.ts";
import { LeaderLink } from "../../src/rpc/index.ts";
import { LocalNodes, type TestNode } from "../support/local-nodes.ts";
import { pki } from "../support/pki.ts";

const dayMs = 86_400_000;
let nodes: LocalNodes;
let managers: TestNode[];

beforeEach(async () => {
  nodes = new LocalNodes();
  const first = await nodes.start();
  await first.init();
  managers = [first];
});
afterEach(() => nodes.close());

async function joined(role: "manager" | "worker"): Promise<TestNode> {
  const node = await nodes.start();
  await node.join(managers[0] as TestNode, role);
  if (role === "manager") managers.push(node);
  return node;
}

const identityOf = ({ node }: TestNode) => node.member?.identity;
const leads = () => nodes.all.find(({ node }) => node.control() !== undefined);

/** Makes all nodes look as if they were off for 100 days. Their last certificates are 100 days old. */
async function offFor100Days(all: readonly TestNode[]): Promise<void> {
  nodes.certificatesAgeMs = 100 * dayMs;
  const ca = leads()?.node.member?.manager?.leading?.ca;
  if (!ca) throw new Error("no manager leads");
  // The nodes get their certificates only when all are issued, because managers without valid ones lose their leader.
  const waiting: (() => void)[] = [];
  const issueLocal = async (nodeId: string, csr: string) => {
    const issued = await ca.issueLocal(nodeId, csr);
    await new Promise<void>((resolve) => {
      if (waiting.push(resolve) === all.length) for (const release of waiting) release();
    });
    return issued;
  };
  const issuers = { local: () => ({ issueLocal }), managers: () => [] };
  await Promise.all(all.map(async (node) => identityOf(node)?.renew(issuers, AbortSignal.timeout(10_000))));
  expect(all.map((node) => identityOf(node)?.isValidNow)).toEqual(all.map(() => false));
  await Promise.all(all.map((node) => node.stop()));
  nodes.certificatesAgeMs = 0;
}

async function startAgain(node: TestNode): Promise<TestNode> {
  const again = await nodes.start(node.directory);
  await again.node.resume();
  return again;
}

const isConnected = ({ node }: TestNode): boolean => node.member?.isConnected === true;

test("three managers and a worker recover by themselves, and the leader knows the new certificates", async () => {
  const worker = await joined("worker");
  await joined("manager");
  await joined("manager");
  await offFor100Days([...managers, worker]);
  const again = await Promise.all([...managers, worker].map(startAgain));
  expect(again.map((node) => identityOf(node)?.isValidNow)).toEqual([false, false, false, false]);
  await expect.poll(() => leads() !== undefined).toBe(true);
  await expect.poll(() => again.every(isConnected)).toBe(true);
  expect(again.every((node) => identityOf(node)?.isValidNow)).toBe(true);
  const recorded = (node: TestNode): boolean => {
    const identity = identityOf(node);
    const row = leads()
      ?.node.control()
      ?.view.table("node")
      .get(identity?.nodeId ?? "");
    return identity !== undefined && row?.certificate?.fingerprint === identity.fingerprint;
  };
  await expect.poll(() => again.every(recorded)).toBe(true);
});

test("a worker renews its certificate at the only address at which it reaches the manager", async () => {
  const [manager] = managers as [TestNode];
  const worker = await joined("worker");
  await offFor100Days([worker]);
  const addr = `127.0.0.1:${await freePort()}`;
  const detour = { nodeId: identityOf(manager)?.nodeId ?? "", addr, otherAddrs: [], worked: [manager.addr] };
  const state = await openState(worker.directory, process.pid);
  const known = (await state.membership()) as SwarmMembership;
  await state.setMembership({ ...known, managers: [addr], managerAddresses: [{ ...detour, isDetoured: true }] });
  await state.close();
  const again = await startAgain(worker);
  await expect.poll(() => isConnected(again)).toBe(true);
});

test("one of three managers continues alone when it is forced to", async () => {
  await joined("manager");
  const third = await joined("manager");
  await offFor100Days(managers);
  const again = await startAgain(third);
  await again.init({ forceNewCluster: true });
  expect(again.node.control()).toBeDefined();
  await expect.poll(() => identityOf(again)?.isValidNow).toBe(true);
});

test("a manager that was removed while it was off gets no access, even with a certificate that it signs itself", async () => {
  await joined("manager");
  const third = await joined("manager");
  const nodeId = identityOf(third)?.nodeId ?? "";
  await offFor100Days([third]);
  const nodesOf = () => leads()?.node.control()?.nodes;
  const row = () => leads()?.node.control()?.view.table("node").get(nodeId);
  await nodesOf()?.update("demote", nodeId, row()?.meta?.version ?? 0, {
    ...row()?.spec,
    desiredRole: NodeRole.WORKER,
  } as NodeSpec);
  await expect.poll(() => row()?.role).toBe(NodeRole.WORKER);
  await nodesOf()?.remove("remove", nodeId, true);
  // By now its last certificate has run out, and the list of removed nodes no longer has it.
  const again = await startAgain(third);
  await new Promise((resolve) => setTimeout(resolve, 8_000));
  expect(identityOf(again)).toMatchObject({ isValidNow: false });
  expect(again.node.member?.isConnected).toBe(false);

  const own = again.node.member?.manager?.store;
  const current = identityOf(again)?.current;
  if (!own || !current) throw new Error("it is still a manager in its own eyes");
  const { csr, key } = await pki.createRequest();
  const { certificate } = await issueWithoutLeader(nodeId, current.certificate, csr, {
    store: own,
    clock: systemClock,
    pki,
  });
  const link = new LeaderLink({
    credentials: () => ({ ...current, certificate, key }),
    clock: systemClock,
    log: silentLog,
  });
  const request = { id: "", method: "GET", path: "/nodes", query: "", headers: {}, body: new Uint8Array(0) };
  await expect(link.forward(leads()?.addr ?? "", request, new AbortController().signal)).rejects.toThrow(
    /Permission denied/,
  );
  link.close();
});
