// Decides which volumes and directories belong in a *pool*: a file system with snapshots on one node. Pure.
//
// `skep.snapshots` on one service counts for its whole backup group. Such groups of a stack share one pool on each
// node, so a pool keeps its name when a deploy joins or splits groups.

import type { Service, Task } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import type { Volume } from "../../gen/skep/v1/volume.ts";
import {
  dataUsesOf,
  isJob,
  isKeptMount,
  poolFamily,
  shownSlot,
  snapshotsLabel,
  stackOf,
  writtenDataOf,
} from "../../model/index.ts";
import { backupGroupsOf } from "../backups/groups.ts";
import { writersIn } from "../backups/plans.ts";
import { groupServicesOf, isGrouped } from "../groups/members.ts";
import { specOf } from "../joins.ts";
import type { View } from "../view.ts";
import { hasFirmHome } from "./homes.ts";

export interface PoolPlan {
  readonly row: Volume;
  readonly group: string;
  readonly writers: readonly Service[];
  /** The pool in which the data belongs. Empty: none. Undefined: no service says, so it stays where it is. */
  readonly pool: string | undefined;
  /** Why it cannot move in. */
  readonly obstacle: string | undefined;
  /** A service of its group asks for a copy on another node. */
  readonly wantsStandby: boolean;
  /** One also asks that this copy takes over by itself. */
  readonly wantsFailover: boolean;
}

/** Plans the data that is in a pool, or belongs in one. It reads every service. */
export function poolPlansOf(view: View): readonly PoolPlan[] {
  const writersOf = writersIn(view);
  const rows = [...view.table("volume").all()].filter(({ id }) => hasFirmHome(view, id));
  const groupOf = backupGroupsOf(view, rows, writersOf);
  return [...Map.groupBy(rows, ({ id }) => groupOf(id))].flatMap(([group, members]) => {
    const services = members.flatMap(writersOf);
    // A pool's *family* is its stack's name, or `service.NAME` outside a stack.
    const [family] = services.flatMap((each) => poolOfService(view, each) ?? []).sort();
    const wanted = family && poolAmong(members, family);
    const wantsStandby = services.some((each) => labelledWith(view, each, hasStandbyLabel).length > 0);
    const wantsFailover = services.some((each) => labelledWith(view, each, hasFailoverLabel).length > 0);
    return members.flatMap((row) => {
      if (wanted === undefined && row.pool === undefined) return [];
      const writers = writersOf(row);
      const specs = writers.map((each) => specOf(view, each));
      // Without the label, the data leaves its pool (""). But if only jobs write it, it stays where it is: a job may
      // outlast its service, and must not undo that service's label.
      const pool = wanted ?? (specs.every(isJob) ? undefined : "");
      const isUnnamed = specs.some((spec) =>
        dataUsesOf(spec).some(({ id, mount }) => id === row.id && isKeptMount(mount)),
      );
      const obstacle = pool && isUnnamed ? "it is an anonymous volume: mount it by its name" : undefined;
      return { row, group, writers, pool, obstacle, wantsStandby, wantsFailover };
    });
  });
}

/** The pool for each of a task's own volumes and directories, so that its node can move new data in before the start. */
export function poolsOfTask(view: View, task: Task, spec: ServiceSpec): Readonly<Record<string, string>> {
  const service = view.table("service").get(task.serviceId);
  const own = service && poolOfService(view, service);
  const data = own ? writtenDataOf(spec, task.serviceId, shownSlot(task)) : [];
  const rows = data.flatMap(({ id }) => view.table("volume").get(id) ?? []).filter(({ home }) => home === task.nodeId);
  const entries = data.flatMap(({ id, mount }) => {
    const row = view.table("volume").get(id);
    const isHome = row?.home === task.nodeId && hasFirmHome(view, id);
    return own && isHome && !isKeptMount(mount)
      ? [[id, poolAmong(rows, poolFamily(row.pool?.name ?? own))] as const]
      : [];
  });
  return Object.fromEntries(entries);
}

/** Whether the data's *home*, the node that has it, has last reported it inside a pool. */
export function isInPool(row: Volume | undefined): boolean {
  return !!row?.home && row.pool?.nodeId === row.home;
}

export function hasPoolLabel(spec: ServiceSpec): boolean {
  return (snapshotsLabel.of(spec) ?? "off") !== "off";
}

export function hasStandbyLabel(spec: ServiceSpec): boolean {
  return hasPoolLabel(spec) && snapshotsLabel.of(spec) !== "local";
}

export function hasFailoverLabel(spec: ServiceSpec): boolean {
  return snapshotsLabel.of(spec) === "failover";
}

/** A node may have several pools of a stack. Data joins the one that the rest of its group is in. */
function poolAmong(rows: readonly Volume[], family: string): string {
  const names = rows.flatMap((row) => (isInPool(row) && row.pool ? row.pool.name : []));
  return names.filter((name) => poolFamily(name) === family).sort()[0] ?? family;
}

function poolOfService(view: View, service: Service): string | undefined {
  const labelled = labelledWith(view, service, hasPoolLabel);
  return labelled.map((each) => stackOf(specOf(view, each)) ?? `service.${each.name}`).sort()[0];
}

/** Those among the service and the other members of its placement group that have the label. */
function labelledWith(view: View, service: Service, hasLabel: (spec: ServiceSpec) => boolean): readonly Service[] {
  const spec = specOf(view, service);
  const members = isGrouped(view, spec) ? groupServicesOf(view, service.id) : [{ service, spec }];
  return members.filter((each) => hasLabel(each.spec)).map((each) => each.service);
}

/** Whether any deploy may take a restore point. */
export function takesPoints(view: View): boolean {
  return view.cluster?.backups !== undefined || [...view.table("volume").by("pool", "any")].some(isInPool);
}
