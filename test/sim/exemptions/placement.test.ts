// The exemptions of the checks on placements and homes, each with a bug just outside it.

import type { Task } from "../../../src/gen/skep/v1/objects.ts";
import type { DeepPartial } from "../../../src/gen/skep/v1/specs.ts";
import { HomeCopyState, MovePhase, type Volume } from "../../../src/gen/skep/v1/volume.ts";
import { brokenAffinities } from "../../simulator/cluster/checks/affinity.ts";
import { homeViolations } from "../../simulator/cluster/checks/homes.ts";
import { doublePorts, misplacements } from "../../simulator/cluster/checks/placement.ts";
import { copiesWith, staleOn } from "../../support/copies.ts";
import { down, drained, edges, type Fixture, state, stopped } from "./rows.ts";

const assign = (w: Fixture, id: string, fields: DeepPartial<Task> = {}) =>
  w.task(id, { ...state("ASSIGNED"), ...fields });

edges("placement fits", {
  "a task that follows its data returns to a drained home, but not a pinned task": [
    /it is not active/,
    async (w, bug) => {
      await w.service("db", { volume: "data", dataPolicy: bug ? "pin" : "follow" });
      await w.volume();
      await w.node("n1", drained);
      return misplacements(await assign(w, "db1"), w.store);
    },
  ],
  "a task that follows its data may break a constraint on its home, but on no other node": [
    /does not satisfy/,
    async (w, bug) => {
      await w.service("db", { volume: "data", constraints: ["node.hostname==n3"] });
      await w.volume();
      return misplacements(await assign(w, "db1", { nodeId: bug ? "n2" : "n1" }), w.store);
    },
  ],
  "a task that reserves only memory may join a node without free CPU, but not one that reserves CPU": [
    /nanoCpus \d+ are too many/,
    async (w, bug) => {
      await w.service("big", { nanoCpus: 5e9 });
      await w.task("big1");
      await w.service("web", { memoryBytes: 1, nanoCpus: bug ? 1 : 0 });
      return misplacements(await assign(w, "web1"), w.store);
    },
  ],
  "an ended task reserves nothing, but a stopping task does": [
    /nanoCpus \d+ are too many/,
    async (w, bug) => {
      await w.service("web", { nanoCpus: 3e9 });
      await w.task("web1", { ...stopped, ...state(bug ? "RUNNING" : "SHUTDOWN") });
      return misplacements(await assign(w, "web2"), w.store);
    },
  ],
  "a stopping task is no replica of its node, but a starting task is": [
    /2 replicas are more than 1/,
    async (w, bug) => {
      await w.service("web", { replicas: 2, maxReplicasPerNode: 1 });
      await w.task("web1", { ...state("STARTING"), ...(!bug && stopped) });
      return misplacements(await assign(w, "web2", { slot: 2 }), w.store);
    },
  ],
  "an ended task holds no host port, but a stopping task does": [
    /hold host port 80/,
    async (w, bug) => {
      await w.service("web", { hostPort: 80 });
      await w.task("web1", { ...stopped, ...state(bug ? "RUNNING" : "SHUTDOWN") });
      await assign(w, "web2");
      return doublePorts(w.store);
    },
  ],
});

const avoids = (name: string) => ({ labels: { "skep.anti-affinity": name } });
const needs = (name: string) => ({ labels: { "skep.affinity": name } });

edges("hard affinity holds at placement", {
  "a task may join the task of its own slot, but not that of another slot": [
    /beside a task of web/,
    async (w, bug) => {
      await w.service("web", { replicas: 2, ...avoids("web") });
      await w.task("web1");
      return brokenAffinities(await assign(w, "web2", { slot: bug ? 2 : 1 }), w.store);
    },
  ],
  "a task may join an avoided task that stops, but not one that starts": [
    /beside a task of db/,
    async (w, bug) => {
      await w.service("db");
      await w.task("db1", { ...state("STARTING"), ...(!bug && stopped) });
      await w.service("web", avoids("db"));
      return brokenAffinities(await assign(w, "web1"), w.store);
    },
  ],
  "a rule does not bind a task from before the rule, but a later task": [
    /without a task of db/,
    async (w, bug) => {
      await w.service("web");
      await w.service("web", needs("db"));
      return brokenAffinities(await assign(w, "web1", { revision: bug ? 2 : 1 }), w.store);
    },
  ],
  "a circle begins again if its node is lost, but not if that node is only suspended": [
    /without a task of db/,
    async (w, bug) => {
      await w.service("db", needs("web"));
      await w.service("web", needs("db"));
      await w.task("db1", { nodeId: "n2" });
      await w.node("n2", bug ? { suspended: true } : down);
      return brokenAffinities(await assign(w, "web1"), w.store);
    },
  ],
});

/** The scheduler moves the home of a row that has `before`. */
async function rehome(w: Fixture, before: DeepPartial<Volume>, part = "scheduler") {
  await w.volume(before);
  return homeViolations(part, await w.volume({ home: "n2" }), w.store);
}

const lostHome = /lost its home/;

edges("no task starts away from its home unasked", {
  "a forgotten volume gets a new home, but not a volume with stale copies": [
    lostHome,
    (w, bug) => rehome(w, { home: bug ? "n1" : "", copies: staleOn("n3") }),
  ],
  "a successor takes the home along, but a warning alone does not": [
    lostHome,
    (w, bug) => rehome(w, { successor: bug ? "" : "db2", warning: { message: "it started elsewhere" } }),
  ],
  "a node that was not asked may become the home, but not a node with a stale copy": [
    lostHome,
    (w, bug) => rehome(w, bug ? { copies: staleOn("n2") } : { copies: copiesWith({ unasked: ["n2"] }) }),
  ],
  "a home from a backup of the swarm may change, but not a home that lacks its data": [
    lostHome,
    (w, bug) => rehome(w, { isUnverified: !bug, copy: { state: HomeCopyState.MISSING } }),
  ],
  "a restore may leave a home that lacks its data, but not one that allows an empty start": [
    /without a last pass/,
    (w, bug) => rehome(w, { copy: { state: bug ? HomeCopyState.OPTIONAL : HomeCopyState.MISSING } }, "mover"),
  ],
  "a last pass changes the home to its target, but to no other node": [
    /without a last pass/,
    (w, bug) => rehome(w, { move: { to: bug ? "n3" : "n2", phase: MovePhase.SWITCHING } }, "mover"),
  ],
  "a last pass changes the home once its task has ended, but not while it stops": [
    /may still run/,
    async (w, bug) => {
      await w.service("db", { volume: "data" });
      await w.task("db1", { ...stopped, ...state(bug ? "RUNNING" : "SHUTDOWN") });
      return rehome(w, { move: { to: "n2", phase: MovePhase.SWITCHING } }, "mover");
    },
  ],
  "a `service run` makes no home, but another job does": [
    /got no home/,
    async (w, bug) => {
      await w.service("db", { volume: "data", mode: "replicated-job" }, bug ? {} : { oneOffOf: "other" });
      return homeViolations("scheduler", await assign(w, "db1"), w.store);
    },
  ],
  "a global service has no home, but a job does": [
    /its volume data is on n1/,
    async (w, bug) => {
      await w.service("db", { volume: "data", mode: bug ? "replicated-job" : "global" });
      await w.volume();
      return homeViolations("scheduler", await assign(w, "db1", { nodeId: "n2" }), w.store);
    },
  ],
  "a further replica of the volume's service may run elsewhere, but not a further reader": [
    /its volume data is on n1/,
    async (w, bug) => {
      await w.service("db", { volume: "data", replicas: 2, isVolumeReadOnly: bug });
      await w.volume();
      return homeViolations("scheduler", await assign(w, "db2", { nodeId: "n2", slot: 2 }), w.store);
    },
  ],
});
