// The kinds of problems of the scheduled backups. An error may quote a dump's output or the target's address, so no
// message has it.

import { listSome, millis, shellQuote } from "../../../base/index.ts";
import type { VolumeRecord } from "../../../docker/index.ts";
import type { Cluster } from "../../../gen/skep/v1/objects.ts";
import { backupShrink, isCheckoutId, lateSinceMs, stateId } from "../../../model/index.ts";
import { type BackupPlan, backupPlansOf, hasUnconfirmedData } from "../../../store/index.ts";
import { timeText } from "../names.ts";
import type { ProblemKinds, ProblemReport, SwarmFacts } from "../problems/kind.ts";
import { areBackupsOn, mayBeUpgrade, suddenLossText } from "./backups.ts";

const seeError = "'skep backup ls' to see the error";

export const volumeBackupKinds = {
  "backup-failed": {
    about: "The last backup of a volume failed.",
    find: ({ Name }, swarm) => failed(plansOf(swarm).get(Name)),
  },
  "backup-late": {
    about: "The scheduled backup of a volume is more than two hours overdue.",
    find: ({ Name }, swarm) => late(plansOf(swarm).get(Name), swarm),
  },
  "backup-turned-off": {
    about: "A deployer's label has ended the backups of a volume, or made them rarer than weekly.",
    find({ Name }, swarm) {
      const plan = plansOf(swarm).get(Name);
      if (!plan?.record.isStoppedByDeployer) return undefined;
      const outcome = plan.pattern ? "is backed up less than once a week" : "is no longer backed up";
      return {
        severity: "warning",
        message: `Volume ${Name} ${outcome}, because a deployer has changed the backup labels of ${plan.service?.name ?? "its service"}. ${lastText(plan)}`,
        remedies: [
          "restore the labels, and deploy again",
          `'skep volume dismiss ${shellQuote(Name)}' as an admin to accept it`,
        ],
      };
    },
  },
  "backup-data-lost": {
    about: "A volume or its dump has suddenly lost most of its data. The earlier backups are kept.",
    find({ Name }, swarm) {
      const plan = plansOf(swarm).get(Name);
      const loss = plan?.pattern && hasUnconfirmedData(plan) && plan.record.loss;
      if (!loss) return undefined;
      const restore = `'skep backup restore ${shellQuote(Name)}' to restore the earlier data`;
      const accept = `'skep backup run --accept ${shellQuote(Name)}' if the current data is correct`;
      return {
        severity: "failure",
        message: `Volume ${Name} may have lost its data: ${suddenLossText(loss)}. The earlier backups are kept.`,
        remedies: [
          loss.isDump ? "check the database, and the command in skep.backup.dump" : "check the service's data",
          ...(mayBeUpgrade(loss) ? [accept, restore] : [restore, accept]),
          `the label ${backupShrink.name}=allow if it shrinks routinely, as when Redis rewrites its log`,
        ],
      };
    },
  },
  "backup-unconfirmed": {
    about: "A volume was replaced, emptied or rolled back, so a restore still uses its earlier data.",
    find({ Name }, swarm) {
      const plan = plansOf(swarm).get(Name);
      if (plan?.pattern === undefined || !hasUnconfirmedData(plan) || plan.record.loss) return undefined;
      return {
        severity: "warning",
        message: `Volume ${Name} no longer holds the same data set as its latest backup. It was replaced, emptied or rolled back, so its new backups are stored separately.`,
        remedies: [
          `'skep backup restore ${shellQuote(Name)}' to restore the earlier data`,
          `'skep backup run --accept ${shellQuote(Name)}' to continue with the new data`,
        ],
      };
    },
  },
} satisfies ProblemKinds<VolumeRecord>;

export const swarmBackupKinds = {
  "backups-suspended": {
    about:
      "The swarm was restored, or another swarm has taken over its backup target. If that swarm was restored from this one, the managers start no task that writes data.",
    find({ backups, isDrill }) {
      if (!backups?.isSuspended || isDrill) return undefined;
      if (backups.replacedBy !== undefined)
        return {
          severity: "failure",
          message: `This swarm was replaced by a swarm that was restored on ${backups.replacedBy}. Its managers start no task that writes data, and it makes no backups.`,
          remedies: [
            "'skep swarm leave --force' here, which keeps the volumes, and join the restored swarm",
            "'skep backup off' to run the tasks on the data here anyway",
          ],
        };
      return {
        severity: "warning",
        message: "Backups are suspended. The swarm was restored, or another swarm has taken over its backup target.",
        remedies: ["'skep backup init TARGET' to resume them", "'skep backup off' to disable them"],
      };
    },
  },
  "backup-of-state-failed": {
    about:
      "The last backup of the swarm's state failed, is two hours overdue, or is unconfirmed because the manager's disk was cloned or rolled back.",
    find(_, swarm) {
      const plan = plansOf(swarm).get(stateId);
      return late(plan, swarm) ?? failed(plan) ?? diverged(plan);
    },
  },
  "backup-of-files-failed": {
    about:
      "The last backup of a project's files on a server failed, for example because a saved file has disappeared, or it is two hours overdue.",
    find: (_, swarm) =>
      [...plansOf(swarm).values()].flatMap((plan) => {
        const report = plan.checkout && (vanished(plan) ?? late(plan, swarm) ?? failed(plan));
        return report ? { ...report, key: plan.id } : [];
      }),
  },
  "backup-check-failed": {
    about:
      "The integrity check of a backup repository failed, so its backups may be corrupt. A warning: the check could not finish, or has hit a download cap.",
    find: (_, swarm) => [...plansOf(swarm).values()].flatMap((plan) => capped(plan, swarm) ?? failedCheck(plan) ?? []),
  },
  "backup-restore-test-failed": {
    about:
      "The latest backup of a volume or of the swarm state failed its restore test. A warning: the test could not finish.",
    find: (_, swarm) =>
      [...plansOf(swarm).values()]
        .filter(({ record: { check } }) => check?.restoreTest?.failure || check?.restoreTest?.isStuck)
        .map(({ id, record: { check } }) => ({
          severity: check?.restoreTest?.failure ? "failure" : "warning",
          message: check?.restoreTest?.failure
            ? `The backup of ${subjectOf(id)} failed its restore test. Its older backups are kept until a test passes.`
            : `The restore test of ${subjectOf(id)} could not finish. It is retried weekly.`,
          remedies: [seeError, `'skep backup run --test-restore ${shellQuote(id)}' to back it up and test it again`],
          key: id,
        })),
  },
  "backup-cleanup-failed": {
    about: "Old backups could not be removed, so the backup target is filling up.",
    find: (_, swarm) =>
      [...plansOf(swarm).values()]
        .filter(({ record, pattern }) => pattern && (record.forgetFailure || record.check?.pruneFailure))
        .map(({ id }) => ({
          severity: "warning",
          message: `Old backups of ${subjectOf(id)} could not be removed.`,
          remedies: [seeError],
          key: id,
        })),
  },
} satisfies ProblemKinds<Cluster>;

const plansByScan = new WeakMap<SwarmFacts, ReadonlyMap<string, BackupPlan>>();

function plansOf(swarm: SwarmFacts): ReadonlyMap<string, BackupPlan> {
  const read = () => new Map(areBackupsOn(swarm.view) ? backupPlansOf(swarm.view).map((plan) => [plan.id, plan]) : []);
  return plansByScan.getOrInsertComputed(swarm, read);
}

function failed(plan: BackupPlan | undefined): ProblemReport | undefined {
  if (plan?.pattern === undefined || plan.record.failure === undefined) return undefined;
  return {
    severity: "warning",
    message: `The backup of ${subjectOf(plan.id)} failed. ${lastText(plan)}`,
    remedies: [seeError, `'skep backup run ${shellQuote(plan.id)}' to try again now`],
    sinceMs: millis(plan.record.failure.at),
  };
}

function vanished(plan: BackupPlan): ProblemReport | undefined {
  const { failure } = plan.record;
  if (plan.pattern === undefined || !failure?.vanishedPaths.length) return undefined;
  const id = shellQuote(plan.id);
  return {
    severity: "failure",
    message: `The project files at ${listSome(failure.vanishedPaths, 3)} have disappeared from their node, so ${plan.id} gets no new backups. ${lastText(plan)}`,
    remedies: [`'skep backup restore ${id}' to restore them`, `'skep backup run --accept ${id}' if you deleted them`],
    sinceMs: millis(failure.at),
  };
}

function capped({ id, record: { check } }: BackupPlan, { view }: SwarmFacts): ProblemReport | undefined {
  const isCorrupt = check?.failure && !check.isInconclusive;
  if (check?.cappedAt === undefined || isCorrupt || view.cluster?.backups?.verify === "off") return undefined;
  return {
    severity: "warning",
    message: `The backups of ${subjectOf(id)} are not verified, because the download has hit a cap of the backup target. Skep tries again after four weeks. A restore would hit the same cap.`,
    remedies: [
      `raise the cap at the provider, and run 'skep backup run --test-restore ${shellQuote(id)}'`,
      "'skep backup update --verify off' to download no data",
    ],
    sinceMs: millis(check.cappedAt),
    key: id,
  };
}

function failedCheck({ id, record: { check } }: BackupPlan): ProblemReport | undefined {
  if (!check?.failure) return undefined;
  return {
    severity: check.isInconclusive ? "warning" : "failure",
    message: check.isInconclusive
      ? `The integrity check of the backups of ${subjectOf(id)} could not finish. It is retried daily.`
      : `The backups of ${subjectOf(id)} failed their integrity check. They may be corrupt.`,
    remedies: [seeError, `'skep backup run --check ${shellQuote(id)}' after the repair`],
    sinceMs: millis(check.at),
    key: id,
  };
}

function diverged(plan: BackupPlan | undefined): ProblemReport | undefined {
  if (plan === undefined || !hasUnconfirmedData(plan)) return undefined;
  return {
    severity: "failure",
    message:
      "The target has backups that this swarm does not remember making, so its manager's disk was cloned or rolled back. A restore does not use its new backups.",
    remedies: ["'skep backup off' on a clone", `'skep backup run --accept ${stateId}' on the swarm that you keep`],
  };
}

function late(plan: BackupPlan | undefined, { nowMs }: SwarmFacts): ProblemReport | undefined {
  const sinceMs = plan && lateSinceMs(plan.record, plan.pattern, nowMs);
  if (plan === undefined || sinceMs === undefined) return undefined;
  const cause = plan.blocker ? `, because ${plan.blocker.text}` : "";
  return {
    severity: "failure",
    message: `The backup of ${subjectOf(plan.id)} is overdue${cause}. ${lastText(plan)}`,
    remedies: ["'skep backup ls' to see its state"],
    sinceMs,
  };
}

function subjectOf(id: string): string {
  if (isCheckoutId(id)) return id;
  return id === stateId ? "the swarm's state" : `volume ${id}`;
}

function lastText({ record: { last } }: BackupPlan): string {
  return last
    ? `The last successful backup is from ${timeText(millis(last.at)).slice(0, 16).replace("T", " ")} UTC.`
    : "It has never been backed up.";
}
