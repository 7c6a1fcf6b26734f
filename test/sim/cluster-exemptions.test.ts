// Each exemption of a check has a planted bug just outside it. Every case passes without the bug, and fails with it.

import { describe, expect, test } from "vitest";
import { NodeState, Service, type Task, TaskState, UpdateState } from "../../src/gen/skep/v1/objects.js";
import { SimCluster, type SimClusterOptions, type SimServiceOptions } from "../../src/sim/cluster/index.js";
import type { Transaction } from "../../src/store/index.js";
import { type Plant, planted } from "./plants.js";

interface Case {
  readonly swarm?: SimClusterOptions;
  readonly service: Partial<SimServiceOptions>;
  /** Runs before the bug is turned on. */
  readonly before?: (cluster: SimCluster) => Promise<unknown>;
  readonly bug: Plant;
  readonly after: (cluster: SimCluster) => Promise<unknown>;
  readonly found: RegExp;
}

async function run({ swarm, service, before, bug, after }: Case, hasBug: boolean): Promise<void> {
  let isOn = false;
  const cluster = await SimCluster.start({ ...swarm, plant: (part, tx) => (isOn ? bug(part, tx) : tx) });
  await cluster.do(cluster.user.create({ name: "web", stopGraceMs: 1_000, ...service }));
  await cluster.advance(3_000);
  await before?.(cluster);
  isOn = hasBug;
  await cluster.do(after(cluster));
  await cluster.advance(12_000);
}

function cases(rule: string, all: Readonly<Record<string, Case>>): void {
  describe(rule, () => {
    test.each(Object.entries(all))("%s", async (_, each) => {
      await run(each, false);
      await expect(run(each, true)).rejects.toThrow(new RegExp(`${rule}: .*${each.found.source}`));
    });
  });
}

const update = ({ user }: SimCluster) => user.setImage("web", "nginx:2");
const isNew = (task: Task, tx: Transaction): boolean => tx.table("task").get(task.id) === undefined;
const runningTasks = (tx: Transaction): Task[] =>
  [...tx.table("task").all()].filter(
    ({ desiredState, status }) => desiredState === TaskState.RUNNING && status?.state === TaskState.RUNNING,
  );

/** An orchestrator that starts a replacement before the old task has stopped. */
const startsEarly = planted("orchestrator", "task", (task, tx) =>
  tx.put("task", task.desiredState === TaskState.READY ? { ...task, desiredState: TaskState.RUNNING } : task),
);

/** An orchestrator that also stops the running tasks that `isHit` chooses, whenever it makes a task. */
function stopsAlso(isHit: (running: Task, made: Task) => boolean): Plant {
  return planted("orchestrator", "task", (task, tx) => {
    const hit = isNew(task, tx) ? runningTasks(tx).filter((each) => isHit(each, task)) : [];
    tx.put("task", task);
    for (const each of hit) tx.put("task", { ...each, desiredState: TaskState.SHUTDOWN });
  });
}

async function outage(cluster: SimCluster): Promise<void> {
  cluster.host("w1").pauseDaemon();
  await cluster.eventually("w1 is down", () => cluster.node("w1").status?.state === NodeState.DOWN);
  cluster.host("w1").resumeDaemon();
  await cluster.advance(10_000);
}

const onW1 = { constraints: ["node.hostname==w1"] };
const autoscaled = {
  "skep.autoscale.max": "3",
  "skep.autoscale.prometheus": "http://prometheus",
  "skep.autoscale.query": "web",
  "skep.autoscale.target": "1",
  "skep.autoscale.down-after": "10s",
};

cases("one task per slot", {
  "a task that survived an outage overlaps its replacement": {
    service: { ...onW1, sim: "hang=stop" },
    before: outage,
    bug: startsEarly,
    after: update,
    found: /runs \w+ and \w+/,
  },
});

cases("healthy tasks stay", {
  "an update of a service with volumes exceeds its parallelism": {
    service: { replicas: 3, volume: "data-{{.Task.Slot}}" },
    bug: stopsAlso((running, made) => running.slot === made.slot + 1),
    after: update,
    found: /2 slots stopped/,
  },
  "the last pass of one volume stops the tasks of the other volumes": {
    service: { replicas: 3, volume: "data-{{.Task.Slot}}" },
    bug: stopsAlso((running, made) => running.slot !== made.slot),
    after: ({ user, store }) => user.moveVolume("data-1", store.table("volume").get("data-2")?.home ?? ""),
    found: /2 slots stopped/,
  },
  "start-first stops first although the volume is no only copy": {
    service: { replicas: 2, volume: "cache", order: "START_FIRST" },
    bug: stopsAlso((running, made) => running.slot === made.slot),
    after: update,
    found: /before its replacement ran/,
  },
  "the autoscaler scales during an update": {
    service: { replicas: 3, labels: autoscaled, updateDelayMs: 60_000 },
    bug: planted("autoscaler", "service", (service, tx) => {
      const isUpdating = service.updateStatus?.state === UpdateState.UPDATING;
      tx.put("service", Service.fromPartial({ ...service, ...(isUpdating && { autoscaledReplicas: 1 }) }));
    }),
    after: update,
    found: /was autoscaled during an update/,
  },
});
