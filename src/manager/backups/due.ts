// Decides which backups and repository checks start now, by their schedules, the users' requests and the limits on
// concurrency. The cluster state waits for the volumes. Pure.

import { millis } from "../../base/index.ts";
import { hasOpenRequest, isCheckDue, nextRunMs, stateId } from "../../model/index.ts";
import type { BackupPlan, OwnedPoint } from "../../store/index.ts";

/** Concurrent volume backups. */
const runsMax = 4;
/** Concurrent backups per node. */
const runsPerNodeMax = 2;
/** Time that the state backup waits for the volume backups. */
const stateWaitMsMax = 15 * 60_000;

/** One run, or one check. The plans of a run share a pause. */
export interface Work {
  readonly kind: "volumes" | "state" | "check";
  readonly plans: readonly BackupPlan[];
  /** The ids that called for the work. The others only come along. */
  readonly due: ReadonlySet<string>;
  /** The run takes restore points, and this is one of them. With a time, only their upload is left. */
  readonly point?: OwnedPoint | undefined;
}

export interface Situation {
  readonly plans: readonly BackupPlan[];
  readonly running: readonly Work[];
  /** Whether a restore or a user's archive has locked the volume, or its record backs off after a disturbed run. */
  readonly mustWait: (id: string) => boolean;
  /** How long the state has waited for the volumes. */
  readonly stateWaitedMs: number;
  readonly nowMs: number;
}

export interface Decision {
  readonly starts: readonly Work[];
  /** Their requests cannot be met. */
  readonly refused: readonly BackupPlan[];
  readonly isStateWaiting: boolean;
  /** Something is due, and must wait. */
  readonly isWaiting: boolean;
}

export function decide({ plans, running, mustWait, stateWaitedMs, nowMs }: Situation): Decision {
  const busy = new Set(running.flatMap((work) => work.plans.map(({ id }) => id)));
  const dueMs = new Map(plans.map(({ id, record, pattern }) => [id, nextRunMs(record, pattern, nowMs) ?? Infinity]));
  const dueOf = ({ id }: BackupPlan): number => dueMs.get(id) ?? Infinity;
  // A `brief` obstacle only delays a run. Any other rules it out.
  const isBlocked = ({ blocker }: BackupPlan): boolean => blocker !== undefined && blocker.kind !== "brief";
  const allDue = plans.filter((plan) => dueOf(plan) <= nowMs && !busy.has(plan.id));
  const due = allDue.filter((plan) => plan.id !== stateId && !isBlocked(plan)).sort((a, b) => dueOf(a) - dueOf(b));
  const dueIds = new Set(due.map(({ id }) => id));

  // When one volume of a group is due, the group's other scheduled volumes are saved with it. A dump puts load on its
  // database, so it runs only when it is due itself.
  const groups = Map.groupBy(
    plans.filter(
      (plan) =>
        (plan.row ?? plan.checkout) && !isBlocked(plan) && ((plan.pattern && !plan.dump) || dueIds.has(plan.id)),
    ),
    groupKey,
  );
  const runs = running.filter(({ kind }) => kind === "volumes");
  const starts: Work[] = [];
  for (const key of new Set(due.map(groupKey))) {
    const group = groups.get(key) ?? [];
    const others = [...runs, ...starts];
    const isFull =
      others.length >= runsMax ||
      others.filter((work) => nodeOf(work.plans[0]) === nodeOf(group[0])).length >= runsPerNodeMax;
    if (isFull || group.some(({ id, blocker }) => blocker || busy.has(id) || mustWait(id))) continue;
    starts.push({ kind: "volumes", plans: group, due: dueIds });
  }

  // The backup of the swarm's own state waits for the volume backups that are running or due.
  const state = allDue.find(({ id }) => id === stateId);
  const areVolumesOpen = runs.length + due.length > 0;
  // A state with a revoked credential that the target lacks is saved at once.
  const mayStateWait = state !== undefined && state.record.revocationRequest === undefined;
  const isStateWaiting = mayStateWait && areVolumesOpen && stateWaitedMs < stateWaitMsMax;
  if (state && !isStateWaiting && !mustWait(stateId)) starts.push(alone("state", state));

  const taken = new Set([...busy, ...starts.flatMap((work) => work.plans.map(({ id }) => id))]);
  const [unchecked] = plans
    .filter(({ id, record }) => isCheckDue(record, nowMs) && !taken.has(id) && !dueIds.has(id) && !mustWait(id))
    .sort((a, b) => millis(a.record.check?.at) - millis(b.record.check?.at));
  // No check starts while a backup of the state has failed or is requested, because the target may be unreachable.
  const isTargetInDoubt = plans.some(({ id, record }) => id === stateId && (record.failure || hasOpenRequest(record)));
  if (unchecked && !isTargetInDoubt && !running.some(({ kind }) => kind === "check"))
    starts.push(alone("check", unchecked));

  return {
    starts,
    refused: allDue.filter((plan) => isBlocked(plan) && hasOpenRequest(plan.record)),
    isStateWaiting,
    isWaiting: [...due, ...(state ? [state] : [])].some(({ id }) => !taken.has(id)),
  };
}

/** Whether the run saves the volume only because a user has named the data of another service, or in place of its dump. */
export function isIncidental({ id, service, skipsDump }: BackupPlan, { plans, due }: Work): boolean {
  if (skipsDump) return true;
  const causes = plans.filter((plan) => due.has(plan.id));
  return (
    !due.has(id) &&
    causes.every((plan) => hasOpenRequest(plan.record) && (plan.dump || plan.service?.id !== service?.id))
  );
}

const nodeOf = (plan: BackupPlan | undefined) => plan?.row?.home ?? plan?.checkout?.nodeId;

function groupKey({ id, group = id }: BackupPlan): string {
  return group;
}

function alone(kind: Work["kind"], plan: BackupPlan): Work {
  return { kind, plans: [plan], due: new Set([plan.id]) };
}
