// The kinds of problems of volumes, of registry logins and of the whole swarm.

import { listSome, millis } from "../../../base/index.ts";
import type { ProblemSeverity, VolumeProblem, VolumeRecord } from "../../../docker/index.ts";
import type { Login } from "../../../gen/skep/v1/login.ts";
import { type Cluster, NodeState } from "../../../gen/skep/v1/objects.ts";
import { migrationConflicts, migrationText } from "../../../migration/insight/index.ts";
import { dataName } from "../../../model/index.ts";
import { nodeNameById, standbyOf } from "../../../store/index.ts";
import { credentialKinds } from "../access.ts";
import { withRestoreAdvice } from "../backups/dead-homes.ts";
import { swarmBackupKinds, volumeBackupKinds } from "../backups/problems.ts";
import { drillKinds } from "../drill.ts";
import { erasureKinds } from "../erasure.ts";
import { massFailureKinds } from "../mass-failure.ts";
import { previewKinds } from "../previews.ts";
import { splitVolumeKinds } from "../volumes/problems.ts";
import type { ProblemKinds, ProblemReport } from "./kind.ts";
import { releaseKinds } from "./release-kinds.ts";
import { webhookProblemKinds } from "./webhook-kinds.ts";

const namesMax = 5;

export const volumeKinds = {
  "volume-lost": {
    about: "The home node of a volume is down, has left the swarm or is missing the data.",
    find(record, swarm) {
      const { view } = swarm;
      const home = view.table("node").get(record.Home?.ID ?? "")?.status;
      const since =
        home?.state === NodeState.DOWN ? home.since : view.table("volume").get(record.Name)?.meta?.updatedAt;
      const report = volumeFinding(record, "lost home", "failure", millis(since));
      return report && withRestoreAdvice(report, record.Name, swarm);
    },
  },
  "volume-left-behind": {
    about: "A task has started without its data, or an old copy has writes that a restore has left behind.",
    find: (record) => volumeFinding(record, "left behind", "failure", record.Warning && Date.parse(record.Warning.At)),
  },
  "volume-move-failed": {
    about: "A volume could not be moved to another node.",
    find: (record) => volumeFinding(record, "failed move", "warning", record.Failure && Date.parse(record.Failure.At)),
  },
  "volume-anonymous": {
    about: "An anonymous volume is mounted inside another volume, so its files are neither moved nor backed up.",
    find: (record) => volumeFinding(record, "anonymous volume", "failure", undefined),
  },
  "volume-standby": {
    about:
      "A standby has missed three cycles, lacks an image, has no node on which its tasks could run, or would not take over by itself.",
    find({ Name, Home }, { view }) {
      const row = view.table("volume").get(Name);
      const { fault, failoverFault, volumes = [], nodeId } = (row && standbyOf(view, row)) ?? {};
      // A standby is a copy of the data on another node. Volumes that share a storage pool share their standby, so only
      // the first reports it. A home node (the one with the data) that is not ready has its own problem.
      if (!(fault || failoverFault) || volumes[0] !== Name || Home?.State !== "ready") return undefined;
      const subject = `The ${dataName(Name)} on ${Home.Hostname}${volumes.length > 1 ? ", with the rest of its pool," : ""}`;
      const state = nodeId ? `cannot rely on its standby ${nodeNameById(view, nodeId)}` : "has no standby";
      const remedy = "remove the cause or add a node, and Skep tries again";
      const message = fault ? `${subject} ${state}: ${fault}.` : `${subject} ${failoverFault}.`;
      return { severity: "warning", message, remedies: [remedy] };
    },
  },
  "volume-pool": {
    about: "Data cannot move into or out of its pool, or the pool is full or cannot be mounted.",
    find({ Name, Home }, { view }) {
      const { fault, nodeId } = view.table("volume").get(Name)?.pool ?? {};
      if (!fault) return undefined;
      const message = `The ${dataName(Name)} on ${Home?.Hostname} needs attention, because ${fault}.`;
      const remedy = `remove the cause, and Skep tries again: 'skep doctor --snapshots' checks the node`;
      // `nodeId` is set once the data is inside its storage pool, so that a fault of the pool affects the data itself.
      return { severity: nodeId ? "failure" : "warning", message, remedies: [remedy] };
    },
  },
  ...splitVolumeKinds,
  ...volumeBackupKinds,
} satisfies ProblemKinds<VolumeRecord>;

export const registryKinds = {
  "login-failed": {
    about: "The credential helper of a registry fails, so the stored login may expire.",
    // The failure may quote the helper's output, which only admins may read.
    find: ({ id, failure, meta }) =>
      failure === ""
        ? undefined
        : {
            severity: "warning",
            message: `The login for ${id} could not be refreshed.`,
            remedies: ["'skep registry ls' to see the error of the credential helper"],
            sinceMs: millis(meta?.updatedAt),
          },
  },
} satisfies ProblemKinds<Login>;

export const swarmKinds = {
  ...drillKinds,
  ...massFailureKinds,
  "two-managers": {
    about: "The swarm has two managers, so it loses quorum when either fails.",
    find: (_, { managers }) =>
      managers.size === 2
        ? {
            severity: "warning",
            message: "Two managers are worse than one, because the swarm loses quorum if either fails.",
            remedies: ["promote a third node", "demote one manager"],
          }
        : undefined,
  },
  "data-at-risk": {
    about:
      "A service of an upgraded swarm keeps the data policy `prefer`, because a task is not with its data or may not stay there.",
    find(_, { view }) {
      const names = view.cluster?.exceptions?.preferServices.toSorted() ?? [];
      const [first] = names;
      if (first === undefined || view.cluster?.spec?.dataPolicy) return undefined;
      return {
        severity: "warning",
        message: `${listSome(names, namesMax)} would start without data on another node after a failure. The data policy follow applies as soon as each task is on the node of its data, and may stay there.`,
        remedies: [
          `let ${first} run on the node that 'skep volume ls' shows for its data: start that node or change the constraints, then 'skep service update --force ${first}'`,
          `'skep service update --data-policy follow ${first}', which may stop a task to move its data, or make it wait for that data`,
          `'skep service update --data-policy prefer ${first}' if the data is only a cache`,
        ],
      };
    },
  },
  ...webhookProblemKinds,
  "migration-unfinished": {
    about: "A migration from Docker's swarm mode has started but is not finished.",
    find(_, { view }) {
      const message = migrationText(view);
      if (message === undefined) return undefined;
      return { severity: "warning", message, remedies: ["'skep move finish'", "'skep move back'"] };
    },
  },
  "migration-conflict": {
    about: "A migrated service is running in both Docker Swarm and Skep.",
    find(_, { view }) {
      const conflicts = migrationConflicts(view);
      if (conflicts.length === 0) return undefined;
      return { severity: "failure", message: conflicts.join(" "), remedies: ["'skep move status'"] };
    },
  },
  ...swarmBackupKinds,
  ...previewKinds,
  ...erasureKinds,
  ...releaseKinds,
  ...credentialKinds,
} satisfies ProblemKinds<Cluster>;

function volumeFinding(
  { Name, Problems }: VolumeRecord,
  kind: VolumeProblem["Kind"],
  severity: ProblemSeverity,
  sinceMs: number | undefined,
): ProblemReport | undefined {
  const found = Problems.filter(({ Kind }) => Kind === kind);
  if (found.length === 0) return undefined;
  const [first = `'skep volume inspect ${Name}'`, ...others] = new Set(found.flatMap(({ WouldHelp }) => WouldHelp));
  return { severity, message: found.map(({ Message }) => Message).join(" "), remedies: [first, ...others], sinceMs };
}
