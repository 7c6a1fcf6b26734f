// Derives the backup settings of each volume, and of the swarm's state, from the `skep.backup` labels of its services.
// The backup loop and all status views use these *plans*.

import { append } from "../../base/index.ts";
import type { BackupRecord } from "../../gen/skep/v1/backup_record.ts";
import { NodeState, type Service } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import type { Volume } from "../../gen/skep/v1/volume.ts";
import {
  backupDefaults,
  backupDump,
  backupDumpPath,
  backupKeep,
  backupLabels,
  backupReplicas,
  backupSchedule,
  backupShrink,
  type CronPattern,
  checkoutIdOf,
  continuesBackups,
  dataUsesOf,
  dumpableDataOf,
  hasLocalMounts,
  isBindDirectory,
  isCheckoutId,
  isCopyLost,
  isDataSource,
  isDirectoryPath,
  isGlobal,
  isJob,
  isResponsive,
  isVolumeName,
  localDataOf,
  lossText,
  mayStartEmpty,
  nodeName,
  stateId,
} from "../../model/index.ts";
import { specOf } from "../joins.ts";
import { nameKey } from "../schema.ts";
import type { View } from "../view.ts";
import { backupRecordOf } from "./backups.ts";
import { type Checkout, checkoutsOf } from "./checkouts.ts";
import { backupGroupsOf } from "./groups.ts";

export interface BackupPlan {
  readonly id: string;
  readonly record: BackupRecord;
  /** Undefined: the state, or a volume that has left the swarm. */
  readonly row: Volume | undefined;
  /** The service whose labels count. */
  readonly service: Service | undefined;
  /** As `BackupRecord.labels`. */
  readonly labels: Readonly<Record<string, string>>;
  /** Undefined: no run is ever due. */
  readonly pattern: CronPattern | undefined;
  readonly keepMs: number;
  readonly dump: readonly string[] | undefined;
  /** This run saves the files, although the volume's backups are dumps. */
  readonly skipsDump?: boolean;
  readonly blocker: BackupBlocker | undefined;
  /** The volume of the first replica, if `skep.backup.replicas` says that it has the same data. It may be this volume. */
  readonly savedAs?: string | undefined;
  /** Its size and the age of its files are no sign of a loss. */
  readonly mayShrink?: boolean;
  /** The same for all volumes that are backed up together. Absent: it has no row. */
  readonly group?: string;
  /** Present for the files of a project, which have no row. */
  readonly checkout?: Checkout;
}

export interface BackupBlocker {
  /** `brief`: a run waits for its end. `fault`: the backup becomes late. `nothing`: there is nothing that Skep could save. */
  readonly kind: "brief" | "fault" | "nothing";
  /** It follows "because". */
  readonly text: string;
}

/** Plans the backups of the volumes and of the state. The state comes last. It reads every service. */
export function backupPlansOf(view: View): readonly BackupPlan[] {
  const writersOf = writersIn(view);
  const rows = [...view.table("volume").all()].filter(({ id }) => !isBindDirectory(id) || savesDirectory(id));
  const checkouts = checkoutsOf(view).flatMap((each) => (each.paths.length > 0 ? checkoutPlan(view, each) : []));
  const checkoutIds = new Set(checkouts.map(({ id }) => id));
  const left = [...view.table("backup").all()].filter(
    ({ id }) => id !== stateId && !view.table("volume").get(id) && !checkoutIds.has(id),
  );
  const groupOf = backupGroupsOf(view, rows, writersOf);
  const volumes = [
    ...rows.map((row) => ({ ...volumePlan(view, row.id, row, writersOf(row)), group: groupOf(row.id) })),
    ...checkouts,
    ...left.map(({ id }) => volumePlan(view, id, undefined, [])),
  ];
  const keepMs = volumes.reduce((most, plan) => Math.max(most, plan.keepMs), backupDefaults.keepMs);
  const state = { id: stateId, record: backupRecordOf(view, stateId), row: undefined, service: undefined, labels: {} };
  return [...volumes, { ...state, pattern: patternOf({}), keepMs, dump: undefined, blocker: undefined }];
}

/** Whether the volume or the state has other data than its latest backup, and no user has confirmed that. */
export function hasUnconfirmedData({ id, record, row, blocker, checkout }: BackupPlan): boolean {
  if (id === stateId || checkout) return record.isUnconfirmed;
  if (row === undefined || blocker?.kind === "nothing" || isCopyLost(row) || row.isUnverified) return false;
  // It also counts if the volume on the node, identified by its `mark`, is not the one that was last backed up.
  return record.isUnconfirmed || (record.last !== undefined && !!row.copy?.mark && !continuesBackups(record, row));
}

/** The volume that the service's dump stands for. */
export function dumpedVolumeOf(spec: ServiceSpec, serviceId: string, slot: number): string | undefined {
  if (backupDump.of(spec) === undefined) return undefined;
  const path = backupDumpPath.of(spec);
  const named = dataUsesOf(spec, serviceId, slot).find(({ mount }) => mount.target === path);
  const [only, ...others] = dumpableDataOf(spec, serviceId, slot).filter(({ place }) => place === "local");
  return named?.id ?? (others.every(({ id }) => id === only?.id) ? only?.id : undefined);
}

/** Whether backups include this bind mount. */
export function savesDirectory(path: string): boolean {
  return isDirectoryPath(path) && isDataSource(path);
}

function checkoutPlan(view: View, found: Checkout): BackupPlan {
  const id = checkoutIdOf(found.stack);
  const record = backupRecordOf(view, id);
  // The files of a stopped project stay where they were.
  const checkout = { ...found, nodeId: found.nodeId || (record.last?.paths?.nodeId ?? "") };
  const blocker = checkoutBlocker(view, checkout.nodeId);
  const pattern = blocker?.kind === "nothing" ? undefined : patternOf({});
  const facts = { row: undefined, service: undefined, labels: {}, keepMs: backupDefaults.keepMs, dump: undefined };
  return { id, record, checkout, pattern, blocker, ...facts };
}

function checkoutBlocker(view: View, nodeId: string): BackupBlocker | undefined {
  if (nodeId === "") return { kind: "nothing", text: "no task has used it yet" };
  const node = view.table("node").get(nodeId);
  if (node === undefined) return { kind: "fault", text: "its node has left the swarm" };
  if (node.status?.state === NodeState.DOWN) return { kind: "fault", text: `its node ${nodeName(node)} is down` };
  return isResponsive(node) ? undefined : { kind: "brief", text: `its node ${nodeName(node)} is not responding` };
}

function volumePlan(view: View, id: string, row: Volume | undefined, writers: readonly Service[]): BackupPlan {
  const record = backupRecordOf(view, id);
  const slot = Math.max(1, row?.slot ?? 0);
  const savedAs = (each: Service) => firstReplicaVolume(specOf(view, each), each.id, id, slot);
  const skips = (each: Service): boolean => (savedAs(each) ?? id) !== id;
  // The labels decide, and the service that owns the row wins a tie.
  const rankOf = (each: Service): number =>
    2 * labelRank(specOf(view, each), skips(each)) + Number(each.name === row?.service);
  const [service] = writers.toSorted((a, b) => rankOf(b) - rankOf(a));
  const spec = service && specOf(view, service);
  // A job may outlast its service, and must not undo that service's labels.
  const lasting = spec && (!isJob(spec) || isLabelled(spec)) ? lastingLabelsOf(spec) : record.labels;
  const labels = service && skips(service) ? { ...lasting, [backupSchedule.name]: "off" } : lasting;
  // Of the reasons against a backup, driver options come first. Next is an id that names a project's files, which get
  // here only when nothing mounts them. Then comes a lost directory that no service writes.
  const isGivenUp = service === undefined && row !== undefined && isBindDirectory(id) && isCopyLost(row);
  const ofRow = isGivenUp ? goneDirectory : blockerOf(view, row);
  const ofData = isCheckoutId(id) ? unmounted : ofRow;
  const blocker = service && hasDriverOptions(view, service, id, slot) ? driverOptions : ofData;
  return {
    id,
    record,
    row,
    service,
    labels,
    pattern: blocker?.kind === "nothing" ? undefined : patternOf(labels, defaultScheduleOf(view)),
    keepMs: backupKeep.parse(labels[backupKeep.name] ?? "") ?? backupDefaults.keepMs,
    dump: spec && dumpedVolumeOf(spec, service.id, slot) === id ? backupDump.of(spec) : undefined,
    blocker,
    mayShrink: spec !== undefined && backupShrink.of(spec) === "allow",
    savedAs: service && savedAs(service),
  };
}

/** Returns the volume that slot 1 mounts in the place of this slot's volume, if backups save only the first replica. */
function firstReplicaVolume(spec: ServiceSpec, serviceId: string, id: string, slot: number): string | undefined {
  if (backupReplicas.of(spec) !== "first") return undefined;
  const use = dataUsesOf(spec, serviceId, slot).find((each) => each.id === id);
  return dataUsesOf(spec, serviceId, 1).find(({ mount }) => mount === use?.mount)?.id;
}

/**
 * Of the services that write a volume, the highest decides: a dump (4), other labels (3), no labels (2), `off` (1), and
 * a job without labels (0). So one service's `off` never ends another's backups.
 */
function labelRank(spec: ServiceSpec, skipsVolume: boolean): number {
  if (!isLabelled(spec)) return isJob(spec) ? 0 : 2;
  if (skipsVolume || backupSchedule.of(spec) === "off") return 1;
  return backupDump.of(spec) ? 4 : 3;
}

function isLabelled(spec: ServiceSpec): boolean {
  return backupLabels.some((label) => label.of(spec) !== undefined);
}

function lastingLabelsOf(spec: ServiceSpec): Readonly<Record<string, string>> {
  const valid = [backupSchedule, backupKeep].filter((label) => label.of(spec) !== undefined);
  return Object.fromEntries(valid.map((label) => [label.name, label.textIn(spec) ?? ""]));
}

/** The schedule of the volumes without a label. */
export function defaultScheduleOf({ cluster }: View): string {
  return cluster?.backups?.schedule ?? backupDefaults.schedule;
}

function patternOf(
  labels: Readonly<Record<string, string>>,
  otherwise: string = backupDefaults.schedule,
): CronPattern | undefined {
  const schedule = backupSchedule.parse(labels[backupSchedule.name] ?? otherwise);
  return schedule === "off" ? undefined : schedule;
}

const goneDirectory: BackupBlocker = { kind: "nothing", text: "it no longer exists, and no service writes to it" };
const unmounted: BackupBlocker = { kind: "nothing", text: "no service mounts its paths" };
const driverOptions: BackupBlocker = { kind: "nothing", text: "it has driver options" };

function hasDriverOptions(view: View, service: Service, id: string, slot: number): boolean {
  return dataUsesOf(specOf(view, service), service.id, slot).some(
    (use) => use.id === id && Object.keys(use.mount.volume?.driver?.options ?? {}).length > 0,
  );
}

function blockerOf(view: View, row: Volume | undefined): BackupBlocker | undefined {
  if (!row?.home) return { kind: "nothing", text: "it has no home node" };
  if (row.copy?.isAbsent || !(isVolumeName(row.id) || isBindDirectory(row.id)))
    return { kind: "nothing", text: "its home node has no such volume" };
  const home = view.table("node").get(row.home);
  const name = home ? nodeName(home) : row.hostname || row.home;
  if (home === undefined) return { kind: "fault", text: `its home node ${name} has left the swarm` };
  if (home.status?.state === NodeState.DOWN) return { kind: "fault", text: `its home node ${name} is down` };
  if (isCopyLost(row)) return { kind: "fault", text: `it ${lossText(row, name)}` };
  if (row.isUnverified) return { kind: "fault", text: "the nodes have not reported which copy is the newest" };
  if (!isResponsive(home)) return { kind: "brief", text: `its home node ${name} is not responding` };
  if (row.move) return { kind: "brief", text: "it is being moved or restored" };
  return mayStartEmpty(row) && !row.copy?.mark && isAwaitingTask(view, row)
    ? { kind: "nothing", text: "no task has used it yet" }
    : undefined;
}

/** Whether the volume's first task has yet to start. The engine makes the volume with the first container. */
function isAwaitingTask(view: View, { home, service }: Volume): boolean {
  const tasks = [...view.table("service").by("name", nameKey(service))]
    .flatMap(({ id }) => [...view.table("task").by("service", id)])
    .filter(({ nodeId }) => nodeId === home);
  return tasks.length > 0 && tasks.every(({ status }) => !status?.container?.containerId);
}

/** Finds the services that write a row's volume. It reads the services once for each slot. */
export function writersIn(view: View): (row: Volume) => readonly Service[] {
  const bySlot = new Map<number, ReadonlyMap<string, readonly Service[]>>();
  const read = (slot: number): ReadonlyMap<string, readonly Service[]> => {
    const writers = new Map<string, Service[]>();
    for (const service of view.table("service").all()) {
      const spec = specOf(view, service);
      if (!hasLocalMounts(spec) || isGlobal(spec)) continue;
      for (const { id, isWritten } of localDataOf(spec, service.id, slot)) if (isWritten) append(writers, id, service);
    }
    return writers;
  };
  return ({ id, slot }) => bySlot.getOrInsertComputed(Math.max(1, slot), () => read(Math.max(1, slot))).get(id) ?? [];
}
