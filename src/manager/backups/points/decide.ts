// Chooses the work for restore points. A deploy or a rollback is waiting, so it goes before all other work. Pure.

import { dataName } from "../../../model/index.ts";
import {
  allPoints,
  type BackupPlan,
  isDataStep,
  isOpenPoint,
  type OwnedPoint,
  type View,
} from "../../../store/index.ts";
import type { Situation, Work } from "../due.ts";

export interface PointDecision {
  readonly starts: readonly Work[];
  readonly failures: readonly (OwnedPoint & { readonly error: string })[];
  /** No other backup or check may work on these volumes, because it would delay a point, or remove its copy. */
  readonly reserved: ReadonlySet<string>;
}

export function decidePoints(
  view: View,
  { plans, running, mustWait }: Pick<Situation, "plans" | "running" | "mustWait">,
): PointDecision {
  const planOf = new Map(plans.map((plan) => [plan.id, plan]));
  const busy = new Set(running.flatMap((work) => work.plans.map(({ id }) => id)));
  // A restore point is a backup taken just before a deploy. It is first copied on its node, which sets `at`, and then
  // uploaded. A point in a storage pool needs no upload, and in-pools.ts takes it.
  const open = allPoints(view).filter((point) => isOpenPoint(point) && !point.isInPool);
  const uploading = new Set(open.flatMap(({ at, volume }) => (at ? volume : [])));
  const failures: PointDecision["failures"][number][] = [];
  const starts: Work[] = [];
  // The points of one request and one backup group are taken together, so they start or fail together.
  const runs = Map.groupBy(open, ({ owner, run, volume }) => `${owner} ${run || planOf.get(volume)?.group}`);
  for (const points of runs.values()) {
    const [first] = points;
    const error = points.map((each) => obstacleOf(view, each, planOf.get(each.volume))).find(Boolean);
    if (error) failures.push(...points.map((each) => ({ ...each, error })));
    const members = points.flatMap(({ volume }) => planOf.get(volume) ?? []);
    // A new copy also waits for a passing obstacle, and for the upload of the volume's earlier point.
    const isHeld = ({ id, blocker }: BackupPlan): boolean =>
      busy.has(id) || mustWait(id) || (!first?.at && (blocker !== undefined || uploading.has(id)));
    if (error || members.some(isHeld)) continue;
    starts.push({
      kind: "volumes",
      plans: members.map((plan) => asFiles(plan, first)),
      due: new Set(members.map(({ id }) => id)),
      point: first,
    });
  }
  // The volumes whose data a stack's rollback is restoring.
  const restoring = [...view.table("stackLock").all()].flatMap(
    ({ rollback }) => rollback?.steps.filter(isDataStep) ?? [],
  );
  return {
    starts,
    failures,
    reserved: new Set([...open.map(({ volume }) => volume), ...restoring.map(({ name }) => name)]),
  };
}

/** Says why a point has failed for good. Undefined: it can go on, or only has to wait for a `brief` blocker. */
function obstacleOf(view: View, { at, volume, nodeId }: OwnedPoint, plan?: BackupPlan): string | undefined {
  const settings = view.cluster?.backups;
  if (settings?.isSuspended !== false) return `backups are ${settings ? "suspended" : "off"}`;
  if (plan?.row === undefined) return `${dataName(volume)} was removed`;
  if (at) return plan.row.home === nodeId ? undefined : `${dataName(volume)} was moved before its upload`;
  const { blocker } = plan;
  return blocker && blocker.kind !== "brief"
    ? `${dataName(volume)} cannot be backed up, because ${blocker.text}`
    : undefined;
}

/**
 * Makes the plan save files, because a dump has no local copy, and may have no command that loads it. A user's request
 * for a backup stays open if this run saves files in place of a dump, or only uploads an earlier copy.
 */
function asFiles(plan: BackupPlan, point: OwnedPoint | undefined): BackupPlan {
  const { dump, record } = plan;
  const unasked = { ...record, requested: record.answered };
  return { ...plan, dump: undefined, skipsDump: dump !== undefined, record: dump || point?.at ? unasked : record };
}
