// The exemptions of the checks on tasks that stop or run side by side, each with a bug just outside it.

import { wallTime } from "../../../src/base/index.ts";
import { TaskState, UpdateState } from "../../../src/gen/skep/v1/objects.ts";
import { NodeAvailability } from "../../../src/gen/skep/v1/specs.ts";
import { Checks } from "../../simulator/cluster/checks/checks.ts";
import { backwardTransitions } from "../../simulator/cluster/checks/forward.ts";
import { HealthyCheck } from "../../simulator/cluster/checks/healthy.ts";
import { prematureStops } from "../../simulator/cluster/checks/outages.ts";
import { unjustifiedStops } from "../../simulator/cluster/checks/reasons.ts";
import { RestCheck } from "../../simulator/cluster/checks/rest.ts";
import { SlotsCheck } from "../../simulator/cluster/checks/slots.ts";
import { containersOf } from "../../simulator/cluster/containers.ts";
import { staleOn } from "../../support/copies.ts";
import { aHost, at, down, edges, type Fixture, state, stopped } from "./rows.ts";

const removed = { desiredState: TaskState.REMOVE };
const startFirst = { order: "START_FIRST" } as const;
const unplaced = { nodeId: "", ...state("NEW") };

const stopsHealthy = async (w: Fixture, id: string, check = new HealthyCheck()) =>
  check.written("orchestrator", await w.task(id, stopped), w.store);

edges("healthy tasks stay", {
  "a stopped service stops its tasks, but not those of another service": [
    /before its replacement ran/,
    async (w, bug) => {
      await w.service(bug ? "other" : "web", startFirst, { stoppedAt: { seconds: 1, nanos: 0 } });
      await w.service(bug ? "web" : "other", startFirst);
      await w.task("web1");
      return stopsHealthy(w, "web1");
    },
  ],
  "a staged service stops its tasks, but not an imported service that was released": [
    /before its replacement ran/,
    async (w, bug) => {
      await w.service("web", startFirst, { imported: { isHeld: !bug } });
      await w.task("web1");
      return stopsHealthy(w, "web1");
    },
  ],
  "a job's tasks may stop together, but not those of a service": [
    /2 slots stopped/,
    async (w, bug) => {
      await w.service("web", { replicas: 2, mode: bug ? "replicated" : "replicated-job" });
      for (const slot of [1, 2]) await w.task(`web${slot}`, { slot, jobIteration: bug ? undefined : 0 });
      const changes = [...(await w.task("web1", stopped)), ...(await w.task("web2", stopped))];
      return new HealthyCheck().written("orchestrator", changes, w.store);
    },
  ],
  "a task may stop beside a healthy task of its slot, but not beside one on a silent node": [
    /before its replacement ran/,
    async (w, bug) => {
      await w.service("web", startFirst);
      await w.task("web1");
      await w.task("web2", {
        nodeId: "n2",
        outage: { startedAt: wallTime(1), endedAt: bug ? undefined : wallTime(2) },
      });
      return stopsHealthy(w, "web1");
    },
  ],
  "a new update does not wait for the slots of the last one, but the same update does": [
    /2 slots stopped/,
    async (w, bug) => {
      const check = new HealthyCheck();
      await w.service("web", { replicas: 2 });
      for (const slot of [1, 2]) await w.task(`web${slot}`, { slot });
      await w.task("web3", unplaced);
      await stopsHealthy(w, "web1", check);
      if (!bug) await w.service("web", { replicas: 2, image: "nginx:2" });
      return stopsHealthy(w, "web2", check);
    },
  ],
  "an update does not wait for a slot whose node is down, but for one whose node is ready": [
    /2 slots stopped/,
    async (w, bug) => {
      const check = new HealthyCheck();
      await w.service("web", { replicas: 2 });
      for (const slot of [1, 2]) await w.task(`web${slot}`, { slot });
      await w.task("web3", { nodeId: "n2", ...state("PENDING") });
      await stopsHealthy(w, "web1", check);
      if (!bug) await w.node("n2", down);
      return stopsHealthy(w, "web2", check);
    },
  ],
  "an update does not wait for a task that a paused node lacks, but for one that it starts": [
    /2 slots stopped/,
    async (w, bug) => {
      const check = new HealthyCheck();
      await w.service("web", { replicas: 2 });
      for (const slot of [1, 2]) await w.task(`web${slot}`, { slot });
      await w.task("web3", { nodeId: "n2", ...state(bug ? "ASSIGNED" : "PENDING") });
      await stopsHealthy(w, "web1", check);
      await w.node("n2", { availability: NodeAvailability.PAUSE });
      return stopsHealthy(w, "web2", check);
    },
  ],
  "a rollback has its own order, but not once it has ended": [
    /before its replacement ran/,
    async (w, bug) => {
      const updateStatus = { state: bug ? UpdateState.ROLLBACK_COMPLETED : UpdateState.ROLLBACK_STARTED };
      await w.service("web", startFirst, { updateStatus });
      await w.task("web1");
      return stopsHealthy(w, "web1");
    },
  ],
  "an update may stop the task that a scale-down kept, but the scale-down may not": [
    /scaled down to 0 of 1/,
    async (w, bug) => {
      await w.service("web");
      for (const slot of [1, 2]) await w.task(`web${slot}`, { slot });
      const changes = [...(await w.task("web2", removed)), ...(await w.task("web1", bug ? removed : stopped))];
      return new HealthyCheck().written("orchestrator", changes, w.store);
    },
  ],
  "the only writer of a volume stops first, but not a service that allows many": [
    /before its replacement ran/,
    async (w, bug) => {
      await w.service("db", { ...startFirst, volume: "data", labels: bug ? { "skep.data.writers": "many" } : {} });
      await w.task("db1");
      return stopsHealthy(w, "db1");
    },
  ],
});

const needless = /was told to stop/;
const stopsUnasked = async (w: Fixture) => unjustifiedStops(await w.task("web1", stopped), w.store);

edges("nothing is stopped without a reason", {
  "a stopped service stops its tasks, but not those of another service": [
    needless,
    async (w, bug) => {
      await w.service(bug ? "other" : "web", {}, { stoppedAt: { seconds: 1, nanos: 0 } });
      await w.service(bug ? "web" : "other", {});
      await w.task("web1");
      return stopsUnasked(w);
    },
  ],
  "a staged service stops its tasks, but not an imported service that was released": [
    needless,
    async (w, bug) => {
      await w.service("web", {}, { imported: { isHeld: !bug } });
      await w.task("web1");
      return stopsUnasked(w);
    },
  ],
  "a removed service stops its tasks, but not those of another service": [
    needless,
    async (w, bug) => {
      for (const name of ["web", "other"]) await w.service(name);
      await w.task("web1");
      await w.remove("service", bug ? "other" : "web");
      return stopsUnasked(w);
    },
  ],
  "a service that is scaled down stops its surplus, but no more": [
    needless,
    async (w, bug) => {
      await w.service("web", { replicas: 2 });
      for (const slot of [1, 2, 3]) await w.task(`web${slot}`, { slot });
      const stops = [...(await w.task("web3", removed)), ...(bug ? await w.task("web2", removed) : [])];
      return unjustifiedStops(stops, w.store);
    },
  ],
  "a job stops its tasks, but a service does not": [
    needless,
    async (w, bug) => {
      await w.service("web", { mode: bug ? "replicated" : "replicated-job" });
      await w.task("web1");
      return stopsUnasked(w);
    },
  ],
  "a task stops for a replacement, but not for one that was given up": [
    needless,
    async (w, bug) => {
      await w.service("web");
      await w.task("web1");
      await w.task("web2", { ...unplaced, ...(bug && stopped) });
      return stopsUnasked(w);
    },
  ],
  "a global task stops for a replacement on its node, but not for one on another node": [
    needless,
    async (w, bug) => {
      await w.service("web", { mode: "global" });
      await w.task("web1", { slot: 0 });
      await w.task("web2", { slot: 0, nodeId: bug ? "n2" : "n1" });
      return stopsUnasked(w);
    },
  ],
});

const premature = /no replacement runs/;

async function stopsInOutage(w: Fixture) {
  await w.node("n1", down);
  return prematureStops(await w.task("db1", stopped), w.store);
}

edges("a short outage restarts nothing", {
  "a removed service stops its tasks, but not those of another service": [
    premature,
    async (w, bug) => {
      for (const name of ["db", "other"]) await w.service(name);
      await w.task("db1");
      await w.remove("service", bug ? "other" : "db");
      return stopsInOutage(w);
    },
  ],
  "a removed node loses its tasks, but not those of another node": [
    premature,
    async (w, bug) => {
      await w.service("db");
      await w.task("db1", { outage: { startedAt: wallTime(1) } });
      await w.remove("node", bug ? "n2" : "n1");
      return prematureStops(await w.task("db1", stopped), w.store);
    },
  ],
  "a task stops on a copy that was given up, but not because another node's copy was": [
    premature,
    async (w, bug) => {
      await w.service("db", { volume: "data" });
      await w.task("db1");
      await w.volume({ home: "n3", copies: staleOn(bug ? "n2" : "n1") });
      return stopsInOutage(w);
    },
  ],
  "a task under prefer stops on a copy that a user gave up, but not on one that a failover left": [
    premature,
    async (w, bug) => {
      await w.service("db", { volume: "data", dataPolicy: "prefer" });
      await w.task("db1");
      await w.volume({
        home: "n3",
        copies: staleOn("n1"),
        warning: bug ? { message: "it started elsewhere" } : undefined,
      });
      return stopsInOutage(w);
    },
  ],
});

function slots(w: Fixture) {
  const check = new SlotsCheck();
  w.onCommit = (changes) => check.committed(changes, w.store, at(0));
  const containers = containersOf([aHost("n1", { web1: {}, web2: {} })]);
  return (instant = at(0)) => check.check(containers, w.store, instant);
}

edges("one task per slot", {
  "a job's next run may overlap the last, but one run may not overlap itself": [
    /runs web1 and web2/,
    async (w, bug) => {
      const check = slots(w);
      await w.service("web", { mode: "replicated-job", maxConcurrent: 2 }, { jobStatus: { iteration: 2 } });
      await w.task("web1", { jobIteration: bug ? 2 : 1, ...stopped });
      await w.task("web2", { jobIteration: 2 });
      return check();
    },
  ],
  "an earlier run does not count against max-concurrent, but a stopping task of this run does": [
    /runs 2 at once/,
    async (w, bug) => {
      const check = slots(w);
      await w.service("web", { mode: "replicated-job" }, { jobStatus: { iteration: 2 } });
      await w.task("web1", { jobIteration: bug ? 2 : 1, ...stopped });
      await w.task("web2", { jobIteration: 2, slot: 2 });
      return check();
    },
  ],
  "a fast clock shortens the wait for the old task, but only by what it has gained": [
    /runs web1 and web2/,
    async (w, bug) => {
      const check = slots(w);
      await w.service("web");
      await w.task("web1", stopped);
      await w.task("web2");
      return check({ ...at(50_000, bug ? 10_000 : 10_001), wallMs: 0 });
    },
  ],
});

const led = { isLed: true, inTime: true };

/** The violations after a minute, in which `leadership` held for a moment. */
function afterAMinute(w: Fixture, hosts: Parameters<Checks["check"]>[0], leadership = led): readonly string[] {
  const checks = new Checks(() => 0);
  checks.check(hosts, w.store, at(0), led);
  checks.check(hosts, w.store, at(1), leadership);
  checks.check(hosts, w.store, at(60_000), led);
  return checks.violations;
}

async function surplus(w: Fixture): Promise<void> {
  await w.service("web");
  await w.task("web1", stopped);
}

edges("surplus stops", {
  "a host with a fault may keep a container, but not because another host has a fault": [
    /surplus stops/,
    async (w, bug) => {
      await surplus(w);
      return afterAMinute(w, [aHost("n1", { web1: {} }, { isHealthy: bug }), aHost("n2", {}, { isHealthy: false })]);
    },
  ],
  "a host without a session may keep a container, but not because another host has none": [
    /surplus stops/,
    async (w, bug) => {
      await surplus(w);
      return afterAMinute(w, [
        aHost("n1", { web1: {} }, { isConnected: bug }),
        aHost("n2", {}, { isConnected: false }),
      ]);
    },
  ],
  "the time starts again after an election, but not after a slow leader": [
    /surplus stops/,
    async (w, bug) => {
      await surplus(w);
      return afterAMinute(w, [aHost("n1", { web1: {} })], { isLed: bug, inTime: false });
    },
  ],
});

edges("nothing waits silently", {
  "the time starts again after a slow leader, but not under a sound leader": [
    /without a reason/,
    async (w, bug) => {
      await w.task("web1", unplaced);
      return afterAMinute(w, [], { isLed: true, inTime: bug });
    },
  ],
  "a task that was given up needs no reason, but a delayed task does": [
    /without a reason/,
    async (w, bug) => {
      await w.task("web1", { ...unplaced, desiredState: bug ? TaskState.READY : TaskState.SHUTDOWN });
      return afterAMinute(w, []);
    },
  ],
});

edges("the swarm comes to rest", {
  "a job keeps making tasks, but a service may not": [
    /was just made/,
    async (w, bug) => {
      const check = new RestCheck();
      check.committed(await w.task("web1", { jobIteration: bug ? undefined : 1 }), w.store, 0);
      return check.problem(w.store, 1);
    },
  ],
  "a change is past after 4 s, and no sooner": [
    /was just stopped/,
    async (w, bug) => {
      const check = new RestCheck();
      await w.task("web1");
      check.committed(await w.task("web1", stopped), w.store, 0);
      return check.problem(w.store, bug ? 3_999 : 4_000);
    },
  ],
});

edges("only forward", {
  "a task may end without a node, but not run without one": [
    /on no node/,
    async (w, bug) => {
      await w.task("web1", unplaced);
      return (await w.task("web1", state(bug ? "RUNNING" : "SHUTDOWN"))).flatMap(backwardTransitions);
    },
  ],
});
