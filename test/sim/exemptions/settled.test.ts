// The exemptions of the checks on the final state, each with a bug just outside it.

import { messageOf } from "../../../src/base/index.ts";
import { TaskState, UpdateState } from "../../../src/gen/skep/v1/objects.ts";
import { NodeRole } from "../../../src/gen/skep/v1/specs.ts";
import type { View } from "../../../src/store/index.ts";
import { misroutedPacket } from "../../simulator/cluster/checks/packets.ts";
import { containersOf } from "../../simulator/cluster/containers.ts";
import { SimCluster, type SimServiceOptions } from "../../simulator/cluster/index.ts";
import { Model } from "../../simulator/cluster/model.ts";
import { toDesiredService } from "../../simulator/cluster/service-options.ts";
import {
  convergenceProblem,
  pausedBy,
  resolveCandidate,
  unreportedStops,
  watchPulls,
} from "../../simulator/cluster/settled.ts";
import { serviceSpec } from "../../simulator/cluster/spec.ts";
import { aHost, edges, type Fixture, state, stopped } from "./rows.ts";

type Options = Partial<SimServiceOptions>;

/** A cluster with the hosts n1 and n2, which run the tasks that the store calls running. The row n3 has no host. */
function clusterOf({ store }: Fixture, { members = ["n1", "n2"], imageOf = (_taskId: string) => "nginx:latest" } = {}) {
  const running = [...store.table("task").all()].filter(
    ({ status }) => status?.state === state("RUNNING").status.state,
  );
  const hosts = members.map((name) => {
    const own = running.filter(({ nodeId }) => nodeId === name).map(({ id }) => [id, {}]);
    return aHost(name, Object.fromEntries(own), { payloads: { files: new Map() } });
  });
  const containers = containersOf(hosts).map((each) => ({ ...each, image: imageOf(each.taskId) }));
  const time = { nowMs: 0 };
  const cluster = {
    store,
    members: hosts,
    voters: [],
    managers: { raftLeader: {} },
    clock: { monotonic: () => time.nowMs },
    checks: { restProblem: () => "the swarm does not come to rest" },
    prometheus: { loads: new Map() },
    node: (name: string) => store.table("node").get(name),
    containers: () => containers,
    running: (name: string) => containers.filter(({ serviceName }) => serviceName === name),
  };
  return { cluster: cluster as unknown as SimCluster, time };
}

/** What is still missing after `restMs` without a change. */
function problem(w: Fixture, wanted: Record<string, Options>, { restMs = 10_000, hasPolicies = false, ...more } = {}) {
  const { cluster, time } = clusterOf(w, more);
  const model = new Model(hasPolicies);
  for (const [name, options] of Object.entries(wanted)) model.set(name, toDesiredService({ name, ...options }));
  convergenceProblem(cluster, model);
  time.nowMs += restMs;
  return convergenceProblem(cluster, model);
}

const waits = { nodeId: "", ...state("PENDING"), wait: { reason: "waiting for its data (volume data is on n1)" } };
const notOnN1 = { constraints: ["node.hostname!=n1"] };
const short = /db runs \d of \d/;

/** The task db1 waits for the volume on n1, or where `row` says. */
async function waiting(w: Fixture, options: Options, row = {}): Promise<Record<string, Options>> {
  const db = { volume: "data", ...options };
  await w.service("db", db);
  await w.volume(row);
  await w.task("db1", waits);
  return { db };
}

const lostHome = { home: "n3" };

edges("a service may wait for its data", {
  "for a home that has left the swarm, but not for a home that is there": [
    short,
    async (w, bug) => problem(w, await waiting(w, {}, bug ? {} : lostHome)),
  ],
  "under pin, but not under prefer": [
    short,
    async (w, bug) => problem(w, await waiting(w, { dataPolicy: bug ? "prefer" : "pin" }, lostHome)),
  ],
  "if its task says so, but not with another reason": [
    short,
    async (w, bug) => {
      const wanted = await waiting(w, {}, lostHome);
      if (bug) await w.task("db1", { wait: { reason: "no suitable node" } });
      return problem(w, wanted);
    },
  ],
  "at the scheduler, but not at the allocator": [
    short,
    async (w, bug) => {
      const wanted = await waiting(w, {}, lostHome);
      if (bug) await w.task("db1", state("NEW"));
      return problem(w, wanted);
    },
  ],
  "if its constraint excludes a pinned home, but not a home whose data follows": [
    short,
    async (w, bug) => problem(w, await waiting(w, { ...notOnN1, dataPolicy: bug ? "follow" : "pin" })),
  ],
  "after a move that failed, but only if its constraint excludes the home": [
    short,
    async (w, bug) => problem(w, await waiting(w, bug ? {} : notOnN1, { failure: { message: "no room" } })),
  ],
  "as a newcomer to another service's volume, but not once that service is gone": [
    short,
    async (w, bug) => {
      const wanted = await waiting(w, notOnN1, { service: "owner" });
      if (!bug) await w.service("owner", { replicas: 0 });
      return problem(w, { ...wanted, ...(!bug && { owner: { replicas: 0 } }) });
    },
  ],
  "if its other task has the home's host port, but not without a host port": [
    short,
    async (w, bug) => {
      const wanted = await waiting(w, { replicas: 2, isVolumeReadOnly: true, ...(!bug && { hostPort: 80 }) });
      await w.task("db2", { slot: 2 });
      return problem(w, wanted);
    },
  ],
  "if its other task fills the home's limit of replicas, but not if that task is elsewhere": [
    short,
    async (w, bug) => {
      const wanted = await waiting(w, { replicas: 2, isVolumeReadOnly: true, maxReplicasPerNode: 1 });
      await w.task("db2", { slot: 2, nodeId: bug ? "n2" : "n1" });
      return problem(w, wanted);
    },
  ],
  "beside a task that hangs on a row without a host, but not on a real node": [
    short,
    async (w, bug) => {
      const wanted = await waiting(w, { replicas: 2 }, lostHome);
      await w.task("db2", { slot: 2, nodeId: bug ? "n2" : "n3", ...state("ASSIGNED") });
      return problem(w, wanted);
    },
  ],
  "while its old task stops on the lost home, but not on a real node": [
    /db has 1 tasks that are not RUNNING/,
    async (w, bug) => {
      const wanted = await waiting(w, {}, lostHome);
      await w.task("db2", { nodeId: bug ? "n2" : "n3", ...stopped });
      return problem(w, wanted);
    },
  ],
  "once nothing has changed for 6 s, and no sooner": [
    short,
    async (w, bug) => problem(w, await waiting(w, {}, lostHome), { restMs: bug ? 5_999 : 6_000 }),
  ],
});

const canary = { labels: { "skep.canary": "1" } };
const autoscaled = { labels: { "skep.autoscale.max": "3" } };

function unasked(w: Fixture, options: Options): string | undefined {
  try {
    resolveCandidate("web", [toDesiredService({ name: "web", ...options })], clusterOf(w).cluster);
    return undefined;
  } catch (error) {
    return messageOf(error);
  }
}

edges("the final state", {
  "an autoscaled service may have other replicas than were asked for, but not none": [
    /nobody ever asked/,
    async (w, bug) => {
      await w.service("web", { ...autoscaled, replicas: bug ? 0 : 1 });
      return unasked(w, { ...autoscaled, replicas: 3 });
    },
  ],
  "an autoscaled service may rest below its first replicas, but not above them": [
    /does not fit its load/,
    async (w, bug) => {
      await w.service("web", { ...autoscaled, replicas: 2 });
      for (const slot of [1, 2]) await w.task(`web${slot}`, { slot });
      return problem(w, { web: { ...autoscaled, replicas: bug ? 1 : 3 } });
    },
  ],
  "a service with canaries may have another image than was asked for, but not other replicas": [
    /nobody ever asked/,
    async (w, bug) => {
      await w.service("web", { ...canary, replicas: bug ? 2 : 1 });
      return unasked(w, { ...canary, image: "nginx:2" });
    },
  ],
  "a service with canaries may run the image of its spec, but not the image that it rolled back": [
    /of another image/,
    async (w, bug) => {
      await w.service("web", canary);
      await w.task("web1");
      const imageOf = () => (bug ? "nginx:2" : "nginx:latest");
      return problem(w, { web: { ...canary, image: "nginx:2" } }, { imageOf } as object);
    },
  ],
  "a row without a host may lack its role, but not a real node": [
    /not every node has the role/,
    async (w, bug) => {
      await w.node(bug ? "n2" : "n3", { node: { spec: { desiredRole: NodeRole.MANAGER } } });
      return problem(w, {});
    },
  ],
  "a task may hang on a row without a host, but not without a node": [
    /not RUNNING/,
    async (w, bug) => {
      await w.service("web");
      await w.task("web1");
      await w.task("web2", { nodeId: bug ? "" : "n3", ...state("PENDING") });
      return problem(w, { web: {} });
    },
  ],
  "a slot keeps five ended tasks, but not six": [
    /7 tasks are kept/,
    async (w, bug) => {
      await w.service("web");
      await w.task("web0");
      for (let at = bug ? 6 : 5; at > 0; at--) await w.task(`web${at}`, { ...stopped, ...state("FAILED") });
      return problem(w, { web: {} });
    },
  ],
  "a service keeps twenty older specs, but no more": [
    /22 revisions are kept/,
    async (w, bug) => {
      for (let count = bug ? 22 : 21; count > 0; count--) await w.service("web", { replicas: 0 });
      return problem(w, { web: { replicas: 0 } });
    },
  ],
  "a swarm without policies need not rest, but one with policies must": [
    /does not come to rest/,
    async (w, bug) => problem(w, {}, { hasPolicies: bug }),
  ],
  "a global service skips a node that its constraint excludes, but not a node without a label": [
    /web runs 1 of 2/,
    async (w, bug) => {
      const web = { mode: "global", constraints: ["node.labels.zone!=b"] } as const;
      await w.node("n2", { labels: bug ? {} : { zone: "b" } });
      await w.service("web", web);
      await w.task("web1", { slot: 0 });
      return problem(w, { web });
    },
  ],
  "a job's slot may complete twice, but only if one of its tasks was told to stop": [
    /has completed a slot twice/,
    async (w, bug) => {
      const job = { mode: "replicated-job", replicas: 1 } as const;
      await w.service("job", job);
      await w.task("job1", { ...state("COMPLETE"), slot: 1, desiredState: TaskState[bug ? "COMPLETE" : "SHUTDOWN"] });
      await w.task("job2", { ...state("COMPLETE"), slot: 1, desiredState: TaskState.COMPLETE });
      return problem(w, { job });
    },
  ],
  "a job's slot may complete twice, but not in place of another slot": [
    /1 of 2 are complete/,
    async (w, bug) => {
      const job = { mode: "replicated-job", replicas: 2 } as const;
      await w.service("job", job);
      for (const at of [1, 2, 3])
        await w.task(`job${at}`, {
          slot: at === 3 && !bug ? 2 : 1,
          ...state("COMPLETE"),
          desiredState: TaskState.SHUTDOWN,
        });
      return problem(w, { job });
    },
  ],
  "a global job skips a node that its constraint excludes, but not a node without a label": [
    /is not complete on n2/,
    async (w, bug) => {
      const job = { mode: "global-job", constraints: ["node.labels.zone!=b"] } as const;
      await w.node("n2", { labels: bug ? {} : { zone: "b" } });
      await w.service("job", job);
      await w.task("job1", { slot: 0, ...state("COMPLETE") });
      return problem(w, { job });
    },
  ],
});

edges("packets arrive", {
  "a task from before its service had a port gets no clients, but a later task must": [
    /outside to w1:8080 reach/,
    async (_, bug) => {
      const cluster = await SimCluster.start({ hosts: 1 });
      await cluster.do(cluster.user.create({ name: "web", replicas: 2, updateDelayMs: 600_000 }));
      await cluster.advance(3_000);
      const { endpoint } = serviceSpec({ name: "web", ports: [8080] });
      await cluster.do(cluster.user.update("web", (spec) => ({ ...spec, endpoint })));
      await cluster.advance(10_000);
      // The bug: the store says that the old task has the new spec.
      const { store } = cluster;
      const tasks = store.table("task");
      const newer = { get: (id: string) => ({ ...tasks.get(id), revision: 2 }) };
      const view = { table: (name: "task") => (name === "task" ? newer : store.table(name)) } as unknown as View;
      return misroutedPacket(cluster.hosts, bug ? view : store);
    },
  ],
});

/** The faults end while the container of web1 is dead, and that of web2 runs. Then `failed` pauses the update. */
async function latePause(w: Fixture, failed: string, known: keyof typeof TaskState = "RUNNING") {
  const message = `update paused due to failure or early termination of task ${failed}`;
  await w.service("web");
  await w.task("web1", state(known));
  await w.task("web2", { slot: 2 });
  const stops = unreportedStops(containersOf([aHost("n1", { web1: { phase: "exited" }, web2: {} })]), w.store);
  await w.service("web", {}, { updateStatus: { state: UpdateState.PAUSED, message } });
  return pausedBy(stops, clusterOf(w).cluster).includes("web") ? undefined : "web stays paused";
}

/** The faults end while web1 has this state. Then it is rejected with `err`, and pauses the update. */
async function lateRejection(w: Fixture, known: keyof typeof TaskState, err = "pulling a made no progress for 120 s") {
  const message = "update paused due to failure or early termination of task web1";
  await w.service("web");
  await w.task("web1", state(known));
  const stalledIds = watchPulls(w.store);
  await w.task("web1", { status: { state: TaskState.REJECTED, err } });
  await w.service("web", {}, { updateStatus: { state: UpdateState.PAUSED, message } });
  return pausedBy(stalledIds(w.store), clusterOf(w).cluster).includes("web") ? undefined : "web stays paused";
}

edges("the user resumes an update once more", {
  "for a pull that hung during the faults, but not for one that began after them": [
    /web stays paused/,
    (w, bug) => lateRejection(w, bug ? "PENDING" : "PREPARING"),
  ],
  "for a pull that timed out, but not for another rejection": [
    /web stays paused/,
    (w, bug) => lateRejection(w, "PREPARING", bug ? "invalid mount" : undefined),
  ],
  "for a task that a fault ended, but not for a task that fails after the faults": [
    /web stays paused/,
    (w, bug) => latePause(w, bug ? "web2" : "web1"),
  ],
  "for a failure that was reported late, but not for one that the last request should have cleared": [
    /web stays paused/,
    (w, bug) => latePause(w, "web1", bug ? "FAILED" : "RUNNING"),
  ],
});
