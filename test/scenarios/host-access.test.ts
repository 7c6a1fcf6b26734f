// Tasks with host access run only on nodes that allow it, and only with agents that know it.

import { afterEach, expect, test } from "vitest";
import { Node, TaskState } from "../../src/gen/skep/v1/objects.js";
import { HostAccess, MountType, NodeAvailability, TaskSocket } from "../../src/gen/skep/v1/specs.js";
import { isWanted, stateOf } from "../../src/model/index.js";
import { aCluster, aNode, aService, putService } from "../support/memory.js";
import { type Orchestration, orchestration } from "../support/orchestration.js";

let o: Orchestration;

afterEach(async () => {
  await o.end();
  expect(o.failures).toEqual([]);
});

async function start(socket?: TaskSocket): Promise<void> {
  o = orchestration();
  const hostAccess = HostAccess.fromPartial({ privileged: true, pidMode: "host" });
  const spec = { task: { container: { image: "web", hostAccess }, socket } };
  await o.writer.update((tx) => {
    tx.put("cluster", aCluster());
    putService(tx, aService({ id: "web", replicas: 1, spec }));
  });
}

async function putNode(
  id: string,
  kinds: readonly string[],
  more: { level?: number; availability?: NodeAvailability } = {},
) {
  const { level = 2, availability = NodeAvailability.ACTIVE } = more;
  await o.writer.update((tx) => {
    const node = tx.table("node").get(id) ?? aNode({ id });
    const description = { ...node.description, level };
    tx.put("node", Node.fromPartial({ ...node, description, spec: { availability, allow: { kinds } } }));
  });
  await o.clock.advance(10_000);
}

const tasks = () => [...o.store.table("task").all()];
const places = () =>
  tasks()
    .filter(isWanted)
    .map((task) => (stateOf(task) === TaskState.RUNNING ? task.nodeId : task.wait?.reason));

test("a task waits until one node allows all of its access", async () => {
  await start();
  await putNode("n1", ["privileged"]);
  await putNode("n2", ["pid"]);
  expect(places()).toEqual(["no suitable node (host access not allowed on 2 nodes)"]);
  await putNode("n2", ["privileged", "pid"]);
  expect(places()).toEqual(["n2"]);
});

test("a deployer's volume waits for an agent that checks it, also if the deployer made no revision", async () => {
  o = orchestration();
  const spec = {
    task: { container: { image: "web", mounts: [{ type: MountType.VOLUME, source: "data", target: "/d" }] } },
  };
  await o.writer.update((tx) => {
    tx.put("cluster", aCluster());
    putService(tx, aService({ id: "web", replicas: 1, spec }));
  });
  await o.clock.advance(10_000);
  await o.writer.update((tx) => {
    const row = tx.table("service").get("web");
    if (row)
      tx.put("service", {
        ...row,
        confinement: { credentialId: "", stacks: [], volumes: ["data"], readOnlyBinds: [] },
      });
  });
  await putNode("n1", [], { level: 3 });
  expect(places()).toEqual(["no suitable node (Skep is too old on 1 node)"]);
  await putNode("n1", [], { level: 4 });
  expect(places()).toEqual(["n1"]);
});

test("a task with a role's socket waits until the agent is upgraded", async () => {
  await start(TaskSocket.fromPartial({}));
  await putNode("n1", ["privileged", "pid"]);
  expect(places()).toEqual(["no suitable node (Skep is too old on 1 node)"]);
  await putNode("n1", ["privileged", "pid"], { level: 3 });
  expect(places()).toEqual(["n1"]);
});

test.each(["ACTIVE", "PAUSE"] as const)("a task leaves a node in %s that withdraws an allowance", async (state) => {
  await start();
  await putNode("n1", ["privileged", "pid"]);
  await putNode("n2", ["privileged", "pid"]);
  await putNode("n1", ["pid"], { availability: NodeAvailability[state] });
  expect(places()).toEqual(["n2"]);
  expect(tasks().find(({ nodeId }) => nodeId === "n1")?.status?.err).toBe("assigned node no longer allows privileged");
});
