// A swarm of any size in memory, without control loops. Its services have volumes, directories, secrets and sites.

import { wallTime } from "../../../../src/base/index.ts";
import { BackupRecord } from "../../../../src/gen/skep/v1/backup_record.ts";
import { Cluster, Node, WaitStage } from "../../../../src/gen/skep/v1/objects.ts";
import { NodeAvailability } from "../../../../src/gen/skep/v1/specs.ts";
import { Volume } from "../../../../src/gen/skep/v1/volume.ts";
import { managerId } from "../../../api/fixture.ts";
import { healthySwarm } from "../../../cli/problems/support.ts";
import { aNode, aTask, type NodeOptions } from "../../../support/memory.ts";

/** It has the tasks and the data. */
export const homeId = "home";

/** One service in five has none, and only follows its group. */
const hasData = (key: string): boolean => !key.endsWith("4") && !key.endsWith("9");

/** The services of a stack are one group, as those of a Compose project are. */
export function specOf(stack: string, key: string, variable = "old", Secrets: readonly object[] = []) {
  const Name = `${stack}_${key}`;
  const own = { "com.docker.stack.namespace": stack };
  const Mounts = [
    { Type: "volume", Source: Name, Target: "/data", VolumeOptions: { Labels: own } },
    { Type: "bind", Source: `/srv/${stack}/${key}`, Target: "/files", BindOptions: { CreateMountpoint: true } },
  ];
  return {
    Name,
    Labels: { ...own, "skep.group": `${stack}_all`, "skep.http": `http://${key}.${stack}.test:80` },
    TaskTemplate: {
      ContainerSpec: {
        Image: "app",
        Args: [stack],
        Env: [`A=${variable}`],
        Mounts: hasData(key) ? Mounts : [],
        Secrets,
      },
    },
    Mode: { Replicated: { Replicas: 1 } },
  };
}

function nodeWith(options: NodeOptions): Node {
  const node = aNode(options);
  return Node.fromPartial({ ...node, description: { ...node.description, overlay: {} } });
}

/** `isOnManager`: the manager has the tasks and the data, and the swarm gets no further nodes. */
export async function swarmWith(stacks: number, servicesOfEach: number, isOnManager = false) {
  const nodeId = isOnManager ? managerId : homeId;
  const swarm = await healthySwarm();
  const { client, change, node, store } = swarm;
  const list = async () => Array.from(store.table("node").all(), (each) => ({ node: each, copies: [] }));
  Object.assign(node.parts, { volumes: { list }, mover: { progressOf: () => undefined } });
  await change(({ tx }) => {
    for (const id of isOnManager ? [] : [homeId, "spare"]) tx.put("node", nodeWith({ id }));
  });
  const serviceIds = new Map<string, string>();
  for (let at = 0; at < stacks * servicesOfEach; at += 1) {
    const stack = `shop${Math.floor(at / servicesOfEach)}`;
    const key = `s${at % servicesOfEach}`;
    const SecretName = `${stack}_${key}`;
    const { ID } = await client.post<{ ID: string }>("/secrets/create", { body: { Name: SecretName, Data: "YQ==" } });
    const body = specOf(stack, key, "old", [{ SecretID: ID, SecretName, File: { Name: key, UID: "0", GID: "0" } }]);
    serviceIds.set(body.Name, (await client.post<{ ID: string }>("/services/create", { body })).ID);
  }
  await change(({ tx, nowMs }) => {
    for (const [service, serviceId] of serviceIds) {
      tx.put("task", aTask({ id: `task-${service}`, serviceId, nodeId, state: "RUNNING", atMs: nowMs }));
      const [stack, key = ""] = service.split("_");
      for (const id of hasData(key) ? [service, `/srv/${stack}/${key}`] : [])
        tx.put("volume", Volume.fromPartial({ id, home: nodeId, hostname: nodeId, service, slot: 1, stack }));
    }
  });
  return {
    ...swarm,
    enableBackups: () =>
      change(({ tx, nowMs }) => {
        tx.put("cluster", Cluster.fromPartial({ ...tx.cluster, backups: { target: "/b", savesCheckouts: true } }));
        for (const id of serviceIds.keys())
          tx.put("backup", BackupRecord.fromPartial({ id, last: { at: wallTime(nowMs) } }));
      }),
    drainHome: () => change(({ tx }) => tx.put("node", nodeWith({ id: homeId, availability: NodeAvailability.DRAIN }))),
    /** Each service then has a task that waits for its data. */
    loseHome: () =>
      change(({ tx, nowMs }) => {
        tx.put("node", nodeWith({ id: homeId, state: "DOWN" }));
        for (const [service, serviceId] of serviceIds) {
          const old = { serviceId, nodeId: homeId, atMs: nowMs };
          tx.put("task", aTask({ ...old, id: `task-${service}`, state: "RUNNING", desired: "SHUTDOWN" }));
          const wait = { stage: WaitStage.SCHEDULER, reason: "no suitable node", since: wallTime(nowMs) };
          tx.put("task", aTask({ serviceId, state: "PENDING", atMs: nowMs, task: { wait } }));
        }
      }),
  };
}
