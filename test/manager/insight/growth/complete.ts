// Adds what the remaining routes need to answer: releases, a job, a config, and the leader's parts. Only the nodes and
// restic are stand-ins.

import { systemRandom } from "../../../../src/base/host/index.ts";
import { silentLog, silentMetrics } from "../../../../src/base/index.ts";
import { Revision } from "../../../../src/gen/skep/v1/objects.ts";
import { Release } from "../../../../src/gen/skep/v1/releases.ts";
import { Recovery, type RecoveryModules } from "../../../../src/manager/backups/recovery/recovery.ts";
import { taskAssignment } from "../../../../src/manager/dispatcher/index.ts";
import { NodeCalls } from "../../../../src/manager/dispatcher/node-calls.ts";
import { Eraser } from "../../../../src/manager/erasure/index.ts";
import { TaskContainers } from "../../../../src/manager/exec/containers.ts";
import { UsageCollector } from "../../../../src/manager/usage/index.ts";
import { Mover } from "../../../../src/manager/volumes/mover/index.ts";
import { Promoter } from "../../../../src/manager/volumes/promotion/index.ts";
import { Archives, Copier, TransferJobs } from "../../../../src/manager/volumes/transfer/index.ts";
import { releaseId, revisionId, revisionOf } from "../../../../src/store/index.ts";
import { type swarmWith } from "./swarm.ts";

type Swarm = Awaited<ReturnType<typeof swarmWith>>;

export async function completeSwarm(swarm: Swarm): Promise<void> {
  const { client } = swarm;
  await client.post("/configs/create", { body: { Name: "settings", Data: "YQ==" } });
  const job = { Name: "nightly", Labels: { "skep.cron": "@daily" }, Mode: { ReplicatedJob: {} } };
  await client.post("/services/create", { body: { ...job, TaskTemplate: { ContainerSpec: { Image: "app" } } } });
  await addReleases(swarm);
  addLeaderParts(swarm);
}

/** Release 3 is in effect. In release 2 each service has another variable, and in release 1 also another name. */
async function addReleases({ change }: Swarm): Promise<void> {
  await change(({ tx }) => {
    const members = [...tx.table("service").all()].filter(({ name }) => name.startsWith("shop"));
    for (const [stack, services] of Map.groupBy(members, ({ name }) => name.split("_")[0] ?? "")) {
      for (const number of [1, 2, 3]) {
        const released = services.map(({ id, name, revision }) => {
          if (number === 3) return { name, serviceId: id, revision };
          const serviceId = `former${number}-${name}`;
          const former = number === 1 ? `${name}-former` : name;
          const { spec } = revisionOf(tx, id, revision);
          const container = { ...spec.task?.container, env: ["A=former"] };
          const changed = {
            ...spec,
            annotations: { ...spec.annotations, name: former },
            task: { ...spec.task, container },
          };
          tx.put(
            "revision",
            Revision.fromPartial({
              ...revisionOf(tx, id, revision),
              id: revisionId(serviceId, revision),
              serviceId,
              spec: changed,
            }),
          );
          return { name: former, serviceId, revision };
        });
        const fields = { stack, number, previous: number - 1, result: "converged", origin: {}, services: released };
        tx.put(
          "release",
          Release.fromPartial({ id: releaseId(stack, number), ...fields, changed: released.map(({ name }) => name) }),
        );
      }
    }
  });
}

function addLeaderParts({ store, writer, clock, node }: Swarm): void {
  const calls = new NodeCalls({ clock, sessionOf: () => undefined });
  const list = async () => Array.from(store.table("node").all(), (each) => ({ node: each, copies: [] }));
  const volumes = { list, remove: async () => ({ removed: [], errors: [] }), prune: async () => [] };
  const basics = { store, writer, clock, random: systemRandom, log: silentLog, metrics: silentMetrics, volumes };
  const modules = { ...basics, jobs: new TransferJobs({ ...basics, calls }), readIndex: async () => {} };
  const copier = new Copier(modules);
  const promoter = new Promoter(modules);
  const standbys = { cycleNow: () => Promise.reject(new Error("no node responds")) };
  const mover = new Mover({ ...modules, copier, promoter, standbys });
  const archives = new Archives({ ...modules, copier, moves: mover, signal: new AbortController().signal });
  const snapshot = {
    id: "a".repeat(64),
    kind: "files",
    timeMs: clock.now(),
    bytes: 1,
    generation: 1,
    number: 1,
    labels: {},
  };
  const restic = { snapshots: async () => [snapshot] } as unknown as RecoveryModules["restic"];
  // A plan uses neither control nor the backup target's writes.
  const forPlans = { ...modules, calls, stackBackups: { findUnowned: async () => [] } };
  Object.assign(node.parts, {
    mover,
    usage: new UsageCollector(modules),
    recovery: new Recovery({ ...modules, archives, promoter, taskAssignment, restic }),
    containers: new TaskContainers(store, calls),
    eraser: new Eraser(forPlans as unknown as ConstructorParameters<typeof Eraser>[0]),
    nodeImages: { findTag: async () => [] },
  });
}
