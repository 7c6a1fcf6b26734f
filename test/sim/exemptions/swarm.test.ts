// Bugs just outside the exemptions of checks, planted into a running swarm. Each case passes without its bug.

import { describe, expect, test } from "vitest";
import { millis, wallTime } from "../../../src/base/index.ts";
import { NodeState, Service, type Task, TaskState, UpdateState } from "../../../src/gen/skep/v1/objects.ts";
import { ServiceSpec, UpdateFailureAction } from "../../../src/gen/skep/v1/specs.ts";
import type { Transaction } from "../../../src/store/index.ts";
import { SimCluster, type SimClusterOptions, type SimServiceOptions } from "../../simulator/cluster/index.ts";
import { serviceSpec } from "../../simulator/cluster/spec.ts";
import { isCanary } from "../../support/tasks.ts";
import { type Plant, planted, startsEarly } from "../plants.ts";

type Step = (cluster: SimCluster) => Promise<unknown>;

interface Case {
  readonly swarm?: SimClusterOptions;
  readonly service: Partial<SimServiceOptions>;
  /** Runs before the bug is turned on. */
  readonly before?: Step | undefined;
  readonly bug: Plant;
  readonly after: Step;
  /** The time after that request. */
  readonly thenMs?: number;
  readonly found: RegExp;
}

async function run({ swarm, service, before, bug, after, thenMs = 12_000 }: Case, hasBug: boolean): Promise<void> {
  let isOn = false;
  const cluster = await SimCluster.start({ ...swarm, plant: (part, tx) => (isOn ? bug(part, tx) : tx) });
  await cluster.do(cluster.user.create({ name: "web", stopGraceMs: 1_000, ...service }));
  await cluster.advance(3_000);
  await before?.(cluster);
  isOn = hasBug;
  await cluster.do(after(cluster));
  await cluster.advance(thenMs);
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
const scaleTo = (replicas: number) => (cluster: SimCluster) => cluster.user.scale("web", replicas);
/** Makes the orchestrator write, and leaves `web` alone. */
const createOther = ({ user }: SimCluster) => user.create({ name: "other" });
const nodeIdOf = (tx: Transaction, name: string): string => [...tx.table("node").by("hostname", name)][0]?.id ?? "";
const isRunning = ({ desiredState, status }: Task): boolean =>
  desiredState === TaskState.RUNNING && status?.state === TaskState.RUNNING;

/** A step of the story, and the time after it. */
function step(request: (cluster: SimCluster) => Promise<unknown>, thenMs = 5_000): Step {
  return (cluster) => cluster.do(request(cluster)).then(() => cluster.advance(thenMs));
}

function steps(...all: readonly Step[]): Step {
  return async (cluster) => {
    for (const each of all) await each(cluster);
  };
}

function goesDown(name: string): Step {
  return (cluster) => {
    cluster.host(name).pauseDaemon();
    return cluster.eventually(`${name} is down`, () => cluster.node(name).status?.state === NodeState.DOWN);
  };
}

const resumes = (name: string): Step => step(async (cluster) => cluster.host(name).resumeDaemon(), 10_000);
const outage = steps(goesDown("w1"), resumes("w1"));
const becomes = (name: string, availability: "DRAIN" | "PAUSE"): Step =>
  step(({ user }) => user.setAvailability(name, availability));
const label = (name: string, zone: string): Step => step(({ user }) => user.setLabel(name, "zone", zone));
const place = (placement: { readonly constraints: readonly string[] }): Step =>
  step(({ user }) =>
    user.update("web", (spec) => ServiceSpec.fromPartial({ ...spec, task: { ...spec.task, placement } })),
  );

/** An orchestrator that gives the tasks which `isHit` chooses another desired state, whenever it writes a task. */
function alsoWants(desiredState: TaskState, isHit: (other: Task, written: Task) => boolean): Plant {
  return planted("orchestrator", "task", (task, tx) => {
    tx.put("task", task);
    const hit = [...tx.table("task").all()].filter((other) => other.id !== task.id && isHit(other, task));
    for (const other of hit) tx.put("task", { ...other, desiredState });
  });
}

const alsoStops = (isHit: (running: Task, written: Task) => boolean = () => true): Plant =>
  alsoWants(TaskState.SHUTDOWN, (other, written) => isRunning(other) && isHit(other, written));

/** An orchestrator that makes each task twice, and never stops a canary. */
const makesTwins = planted("orchestrator", "task", (task, tx) => {
  if (!tx.table("task").get(task.id)) tx.put("task", { ...task, id: `twin${task.id.slice(4)}` });
  if (!isCanary(task) || task.desiredState <= TaskState.COMPLETE) tx.put("task", task);
});

const placesOn = (name: string): Plant =>
  planted("scheduler", "task", (task, tx) =>
    tx.put("task", task.nodeId ? { ...task, nodeId: nodeIdOf(tx, name) } : task),
  );

const onW1 = { constraints: ["node.hostname==w1"] };
const notInZoneB = { constraints: ["node.labels.zone!=b"] };
const slowToStop = { sim: "hang=stop" };
const canary = { "skep.canary": "1" };
const slotVolumes = { replicas: 3, volume: "data-{{.Task.Slot}}" };
const autoscaled = {
  "skep.autoscale.max": "3",
  "skep.autoscale.prometheus": "http://prometheus",
  "skep.autoscale.query": "web",
  "skep.autoscale.target": "1",
  "skep.autoscale.down-after": "10s",
};

const overlap = { bug: startsEarly, after: update, found: /runs \w+ and \w+/ };

cases("one task per slot", {
  "a task that survived an outage overlaps its replacement": {
    ...overlap,
    service: { ...onW1, ...slowToStop },
    before: outage,
  },
  "tasks overlap on a sound node while another node is down": {
    ...overlap,
    service: { ...slowToStop, replicas: 3 },
    before: steps(goesDown("w1"), (cluster) => cluster.advance(10_000)),
  },
  "the replacement of a rejected task overlaps the next task": {
    ...overlap,
    service: { ...slowToStop, ...notInZoneB, replicas: 3, restartDelayMs: 0 },
    before: label("w1", "b"),
  },
  "a canary that was promoted long ago overlaps its replacement": {
    ...overlap,
    service: { ...slowToStop, labels: canary },
    before: steps(
      step(update),
      step(({ user }) => user.steer("promote", "web"), 10_000),
      step(({ user }) => user.update("web", (spec) => ({ ...spec, annotations: { name: "web", labels: {} } }))),
    ),
    after: ({ user }) => user.force("web"),
  },
  "two canaries join one task": { ...overlap, service: { labels: canary }, bug: makesTwins },
  "start-first runs three tasks": { ...overlap, service: { ...slowToStop, order: "START_FIRST" }, bug: makesTwins },
  "a replacement starts before the wait for the old task has ended": {
    ...overlap,
    service: { ...onW1, ...slowToStop, stopGraceMs: 90_000 },
    before: step(update, 55_000),
    bug: alsoWants(TaskState.RUNNING, ({ desiredState }) => desiredState === TaskState.READY),
    after: createOther,
  },
});

const switches = (isStaged: boolean): Step =>
  step(({ leading }) => {
    const { control } = leading ?? expect.unreachable();
    return control.migration.switch(control.requestId(), [
      { service: "old", isStaged, ports: undefined, retries: false },
    ]);
  });

/** The service `old` comes from Docker's swarm, and is released. `web` has no task. */
const imported = steps(
  step(async ({ leading }) => {
    const { control } = leading ?? expect.unreachable();
    await control.migration.begin(control.requestId(), "docker1");
    const spec = serviceSpec({ name: "old", replicas: 3, order: "START_FIRST", stopGraceMs: 1_000 });
    await control.migration.import(control.requestId(), {
      spec,
      isExclusive: false,
      homes: [],
      ports: [],
      isFinished: false,
    });
  }),
  switches(false),
);

/** Each story has a good reason to stop some tasks. The bug then stops the others. */
const needlessStops: Readonly<Record<string, Pick<Case, "service" | "before">>> = {
  "another node is down": { service: {}, before: steps(goesDown("w1"), (cluster) => cluster.advance(10_000)) },
  "its node survived an outage": { service: onW1, before: outage },
  "its node is paused, and another is drained": {
    service: {},
    before: steps(becomes("w1", "DRAIN"), becomes("w2", "PAUSE"), becomes("w3", "PAUSE")),
  },
  "its node meets the constraint that another node broke": {
    service: { ...notInZoneB, mode: "global" },
    before: label("w1", "b"),
  },
  "its node meets the new constraint": {
    service: { mode: "global" },
    before: place({ constraints: ["node.hostname!=w1"] }),
  },
  "its service was scaled since it began": { service: {}, before: step(scaleTo(2)) },
  "its service was staged and released again": {
    service: { replicas: 0 },
    before: steps(imported, switches(true), switches(false)),
  },
  "only another service is staged": { service: {}, before: steps(imported, switches(true)) },
  "a canary was rolled back": {
    service: { labels: canary },
    before: steps(
      step(update),
      step(({ user }) => user.rollback("web")),
    ),
  },
};

for (const [rule, found] of [
  ["healthy tasks stay", /before its replacement ran/],
  ["nothing is stopped without a reason", /was told to stop/],
] as const) {
  const all = Object.entries(needlessStops).map(([story, { service, before }]): [string, Case] => [
    `a task stops although ${story}`,
    { service: { replicas: 3, order: "START_FIRST", ...service }, before, bug: alsoStops(), after: createOther, found },
  ]);
  cases(rule, Object.fromEntries(all));
}

const stopsTwoSlots = { after: update, found: /slots stopped/ };

cases("one writer per field", {
  "the traffic watcher changes an update, and does not promote it": {
    service: { labels: { ...canary, "skep.canary.promote-after": "1s" } },
    bug: planted("traffic", "service", (service, tx) => {
      const updateStatus = { ...service.updateStatus, canary: { wanted: 1, running: 1 } };
      tx.put("service", Service.fromPartial({ ...service, updateStatus }));
    }),
    after: update,
    found: /no promotion by promote-after/,
  },
});

cases("healthy tasks stay", {
  "an update of a service with volumes exceeds its parallelism": {
    ...stopsTwoSlots,
    service: slotVolumes,
    bug: alsoStops(
      (running, written) => written.desiredState === TaskState.SHUTDOWN && running.slot === written.slot + 1,
    ),
  },
  "the last pass of two volumes stops the tasks of the other volumes": {
    ...stopsTwoSlots,
    service: { ...slotVolumes, replicas: 4, ...slowToStop },
    bug: alsoStops((running) => running.slot > 2),
    after: ({ user, store }) => {
      const target = store.table("volume").get("data-3")?.home ?? "";
      return Promise.all(["data-1", "data-2"].map((name) => user.moveVolume(name, target)));
    },
  },
  "an update goes on while a replacement starts, after one that lost its node": {
    ...stopsTwoSlots,
    service: { replicas: 4, sim: "start=2s" },
    before: steps(step(update, 500), (cluster) => {
      const starting = cluster.tasks("web").find(({ revision }) => revision === 2);
      return goesDown(cluster.hosts.find(({ nodeId }) => nodeId === starting?.nodeId)?.name ?? "")(cluster);
    }),
    bug: alsoStops((running) => running.revision === 1),
    after: createOther,
  },
  "an update goes on while a replacement starts, after one that was overdue": {
    ...stopsTwoSlots,
    service: { replicas: 4 },
    before: steps(
      step(({ user }) =>
        user.update("web", (spec) =>
          ServiceSpec.fromPartial({
            ...spec,
            task: { ...spec.task, resources: { reservations: { nanoCpus: 1e12 } } },
            update: { ...spec.update, failureAction: UpdateFailureAction.CONTINUE },
          }),
        ),
      ),
      (cluster) => cluster.advance(11 * 60_000),
    ),
    bug: alsoStops(),
    after: createOther,
  },
  "start-first stops first although the volume is no only copy": {
    service: { replicas: 2, volume: "cache", order: "START_FIRST" },
    bug: alsoStops((running, written) => running.slot === written.slot),
    after: update,
    found: /before its replacement ran/,
  },
  "the autoscaler scales down during an update": {
    service: { replicas: 3, labels: autoscaled, updateDelayMs: 60_000 },
    bug: planted("autoscaler", "service", (service, tx) => {
      const isUpdating = service.updateStatus?.state === UpdateState.UPDATING;
      tx.put("service", Service.fromPartial({ ...service, ...(isUpdating && { autoscaledReplicas: 1 }) }));
    }),
    after: update,
    found: /was scaled down during an update/,
  },
  "the autoscaler scales up after a failure has paused the update": {
    service: { replicas: 2, labels: autoscaled },
    bug: planted("autoscaler", "service", (service, tx) => {
      const isPaused = service.updateStatus?.state === UpdateState.PAUSED;
      tx.put("service", Service.fromPartial({ ...service, ...(isPaused && { autoscaledReplicas: 3 }) }));
    }),
    after: step(({ user }) => user.setImage("web", "missing/app:2"), 0),
    thenMs: 40_000,
    found: /was autoscaled after its update failed/,
  },
  "the autoscaler's scale-down keeps a task that does not run": {
    service: { replicas: 3, labels: autoscaled },
    before: step(async ({ prometheus }) => prometheus.loads.set("web", 1.5), 0),
    bug: planted("orchestrator", "task", (task, tx) => {
      tx.put("task", task);
      const kept = [...tx.table("task").all()].find(isRunning);
      if (kept && task.desiredState === TaskState.REMOVE)
        tx.put("task", { ...kept, outage: { startedAt: wallTime(0), endedAt: undefined } });
    }),
    after: createOther,
    thenMs: 40_000,
    found: /scaled down to 1 of 2/,
  },
});

/** The bug stops a task whose node is down, and which nothing has replaced. */
const stopsInOutage = { bug: alsoStops(), after: createOther, found: /no replacement runs/ };
const bothDown = steps(goesDown("w1"), goesDown("w2"));
const twoHosts = { swarm: { hosts: 2 }, ...stopsInOutage };

cases("a short outage restarts nothing", {
  "another node was drained": {
    ...twoHosts,
    service: { mode: "global" },
    before: steps(bothDown, becomes("w1", "DRAIN")),
  },
  "another node broke a constraint": {
    ...twoHosts,
    service: { ...notInZoneB, mode: "global" },
    before: steps(bothDown, label("w1", "b")),
  },
  "another node left": {
    ...twoHosts,
    service: { mode: "global" },
    before: steps(
      step((cluster) => cluster.host("w1").stopDaemon("leaving")),
      goesDown("w2"),
    ),
  },
  "its service was scaled before": { ...stopsInOutage, service: onW1, before: steps(step(scaleTo(2)), goesDown("w1")) },
  "its service was updated since": { ...stopsInOutage, service: onW1, before: steps(goesDown("w1"), step(update)) },
  "an update stopped another task at its node's return": {
    ...twoHosts,
    service: { mode: "global" },
    before: steps(bothDown, step(update), resumes("w1")),
  },
  "its replacement still starts": {
    ...stopsInOutage,
    service: { replicas: 3, sim: "health=good@2s" },
    before: steps(goesDown("w1"), (cluster) => cluster.advance(100)),
  },
  "its canary stopped": {
    ...twoHosts,
    service: { labels: canary },
    before: steps(step(update), bothDown),
  },
});

cases("placement fits", {
  "a paused node is no home": {
    service: {},
    before: becomes("w1", "PAUSE"),
    bug: placesOn("w1"),
    after: scaleTo(2),
    found: /it is not active/,
  },
  "a canary joins the task of another slot": {
    swarm: { hosts: 2 },
    service: { replicas: 2, maxReplicasPerNode: 1, labels: { "skep.canary": "2" } },
    bug: placesOn("w1"),
    after: update,
    found: /replicas are more than 1/,
  },
  "a new slot joins a task that survived an outage": {
    service: { ...onW1, maxReplicasPerNode: 1 },
    before: outage,
    bug: planted("scheduler", "task", (task, tx) => {
      const status = task.status && { ...task.status, state: TaskState.ASSIGNED };
      tx.put("task", { ...task, status, nodeId: nodeIdOf(tx, "w1") });
    }),
    after: scaleTo(2),
    found: /2 replicas are more than 1/,
  },
});

cases("hard affinity holds at placement", {
  "a circle begins twice": {
    service: { ...onW1, labels: { "skep.affinity": "other" } },
    before: step(({ user }) => user.create({ name: "other", ...onW1, labels: { "skep.affinity": "web" } })),
    bug: placesOn("w3"),
    after: scaleTo(2),
    found: /without a task of other/,
  },
  "a rule is ignored after another label was removed": {
    service: { labels: { "skep.affinity": "other", colour: "red" } },
    before: step(({ user }) =>
      user.update("web", (spec) => ({ ...spec, annotations: { name: "web", labels: { "skep.affinity": "other" } } })),
    ),
    bug: planted("scheduler", "task", (task, tx) => {
      const isWeb = task.nodeId !== "" && tx.table("service").get(task.serviceId)?.name === "web";
      tx.put("task", isWeb ? { ...task, nodeId: nodeIdOf(tx, "w3") } : task);
    }),
    after: ({ user }) => user.create({ name: "other", ...onW1 }),
    found: /without a task of other/,
  },
});

cases("every due run starts exactly once or is recorded as missed", {
  "the handled times go back by less than a minute": {
    service: {
      mode: "replicated-job",
      sim: "exit=0@100ms",
      restart: "ON_FAILURE",
      labels: { "skep.cron": "*/5 * * * * *" },
    },
    bug: planted("cron", "service", ({ schedule, ...service }, tx) => {
      const handledUntil = wallTime(millis(schedule?.handledUntil) - 59_000);
      tx.put("service", { ...service, schedule: schedule && { ...schedule, handledUntil } });
    }),
    after: createOther,
    found: /made handled times due again/,
  },
});

/** A network without a free address. */
const crowded = steps(
  step(({ user }) => user.createNetwork("small", "10.9.0.0/28")),
  step(({ user }) => user.create({ name: "db", networks: ["small"], ...onW1 })),
  step(({ user }) => user.create({ name: "crowd", networks: ["small"], replicas: 20 })),
);
const stopsForNewTask = {
  service: { replicas: 0 },
  bug: alsoStops((running, written) => running.serviceId === written.serviceId),
  after: ({ user }: SimCluster) => user.force("db"),
  found: /is full/,
};

cases("an update waits for addresses", {
  "the old task survived an outage": { ...stopsForNewTask, before: steps(crowded, outage) },
  "its node is paused": { ...stopsForNewTask, before: steps(crowded, becomes("w1", "PAUSE")) },
  "another node is down": { ...stopsForNewTask, before: steps(crowded, goesDown("w3")) },
});

cases("no task starts away from its home unasked", {
  "a volume gets another home without a last pass, while its home is sound": {
    service: { ...onW1, volume: "data" },
    before: place({ constraints: [] }),
    bug: planted("mover", "volume", (volume, tx) => tx.put("volume", { ...volume, home: nodeIdOf(tx, "w2") })),
    after: ({ user }) => user.moveVolume("data", "w2"),
    found: /moved without a last pass/,
  },
  "a task leaves its home without a warning although its policy is prefer": {
    service: { volume: "data", dataPolicy: "prefer" },
    bug: planted("scheduler", "volume", (volume, tx) => tx.put("volume", { ...volume, warning: undefined })),
    after: ({ user, store }) => user.setAvailability(store.table("volume").get("data")?.home ?? "", "DRAIN"),
    found: /its volume data is on/,
  },
  "the first slot leaves its home after a scale-up": {
    service: { ...onW1, volume: "data" },
    before: steps(place({ constraints: [] }), step(scaleTo(2))),
    bug: placesOn("w3"),
    after: update,
    found: /its volume data is on/,
  },
});
