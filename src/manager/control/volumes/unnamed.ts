// Carries the files in a service's anonymous volumes over to its next spec, and refuses or warns of a change that would
// lose them.

import type { WallTime } from "../../../base/index.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  acceptFindings,
  acceptsEmptyVolumes,
  allMountsOf,
  anonymousKeptDays,
  type ChangeFinding,
  canaryCount,
  dataLabel,
  hasOneSlot,
  hasOneTask,
  isDisposable,
  isGlobal,
  isJob,
  isKeptMount,
  isUnnamedAt,
  keptMount,
  keptMountsOf,
  nodeName,
  replacesAllTasks,
  replicasOf,
  retainsForOneWriter,
  retainsImageFiles,
  stackOf,
} from "../../../model/index.ts";
import {
  type KeptVolume,
  keptVolumesOf,
  nameKey,
  rowsForChange,
  startedTasksOf,
  type Transaction,
  taskSpecOf,
  unnamedVolumesOf,
  type View,
  withKeptVolumes,
} from "../../../store/index.ts";

/**
 * Stores the rows that give the service's anonymous volumes a name, so that tasks of this spec get their files. In such
 * a row, `keptAt.from` lists the volumes that still have the files, until the next task moves them over.
 */
export function keepUnnamedVolumes(tx: Transaction, serviceId: string, spec: ServiceSpec): void {
  for (const row of rowsForChange(tx, serviceId, spec)) tx.put("volume", row);
}

/** As after Docker Compose's `down`, the next service of this name gets its image's files again. */
export function releaseUnnamedVolumes(tx: Transaction, spec: ServiceSpec, releasedAt: WallTime): void {
  if (isJob(spec) || !retainsImageFiles(spec.annotations?.labels)) return;
  const own = keptMountsOf(spec).filter(isKeptMount);
  for (const row of keptVolumesOf(tx, spec))
    if (row.keptAt.from.length === 0 && own.some(({ source }) => source === row.id))
      tx.put("volume", { ...row, keptAt: { ...row.keptAt, releasedAt, isRenewed: undefined } });
}

/** The first task of this new service, or of its `pre_start` step, sets the files of its anonymous volumes aside. */
export function renewUnnamedVolumes(tx: Transaction, spec: ServiceSpec, releasedAt: WallTime): void {
  for (const row of keptVolumesOf(tx, spec)) {
    const { service, path, from } = row.keptAt;
    if (from.length === 0 && row.id === keptMount(service, stackOf(spec), path).source)
      tx.put("volume", { ...row, keptAt: { ...row.keptAt, releasedAt, isRenewed: true } });
  }
}

/**
 * Finds each path whose written files the service would no longer see. That refuses the change if a single replica
 * wrote them, and a task takes its place. `after` is the spec as it would be stored, and undefined for a removal.
 * `renamed`: the new service that takes the place of a removed one. The view may have the change already.
 */
export function unnamedLosses(
  view: View,
  before: ServiceSpec,
  after?: ServiceSpec,
  renamed?: ServiceSpec,
): readonly ChangeFinding[] {
  const service = before.annotations?.name ?? "";
  const [{ id = "" } = {}] = view.table("service").by("name", nameKey(service));
  const next = after ?? renamed;
  if (isJob(before) || acceptsEmptyVolumes((next ?? before).annotations?.labels)) return [];
  const rows = after ? keptVolumesAfter(view, id, after) : keptVolumesOf(view, before);
  const resolved = after ? withKeptVolumes(view, after, rows) : renamed;
  const mounted = resolved ? allMountsOf(resolved).map(({ source }) => source) : [];
  // Only the service itself takes over the files that are still in other volumes.
  const used = rows.filter((row) => after && mounted.includes(row.id));
  const pending = rows.filter((row) => !after && row.keptAt.from.length > 0).map((row) => row.id);
  // These are the volumes whose files the next task will see. Any other written volume is a loss.
  const followed = new Set([...mounted, ...used.flatMap(({ keptAt }) => keptAt.from)]).difference(new Set(pending));
  const findings = new Map<string, ChangeFinding>();
  const loses = `${next?.annotations?.name ?? service} ${next ? "would start without" : "leaves behind"}`;
  const refusal = (path: string, volume?: string): ChangeFinding => ({
    service: next?.annotations?.name ?? service,
    text: `${loses} the files that ${renamed ? service : "it"} wrote at ${path}`,
    remedies: after ? [remedy(after, path), accept] : renameRemedies(service, path, volume),
  });
  const replaced = startedTasksOf(view, id).filter(
    (task) => !after || replicasOf(after) === 0 || replacesAllTasks(taskSpecOf(view, task), after),
  );
  // First come the anonymous volumes that Skep retains under a name. A task may still have those of an earlier spec.
  const retained = [before, ...replaced.map((task) => taskSpecOf(view, task))].flatMap((spec) => keptMountsOf(spec));
  for (const { source, target } of retained.filter((mount) => !followed.has(mount.source))) {
    const volume = pending.includes(source) ? undefined : source;
    const place = volume
      ? `They stay in the volume ${source}. To use them in another service, mount that volume as an external volume`
      : "They stay as a set-aside copy in 'skep volume ls'";
    findings.set(
      target,
      next ? refusal(target, volume) : { service, text: `${loses} the files that it wrote at ${target}. ${place}` },
    );
  }
  // Then come the other anonymous volumes, which end with their task. Directories such as /tmp do not count.
  for (const task of replaced) {
    const node = view.table("node").get(task.nodeId);
    for (const { path, name, isWritten } of unnamedVolumesOf(task)) {
      const isAnonymous = task.status?.container?.anonymousVolumes?.paths.includes(path);
      if (!isAnonymous || !isWritten || isDisposable(path) || followed.has(name) || findings.has(path)) continue;
      const text = `${service} ${after ? "will start without" : "leaves behind"} the files that it wrote at ${path}. They stay${node ? ` on ${nodeName(node)}` : ""} for ${anonymousKeptDays} days, as a set-aside copy in 'skep volume ls'`;
      const how = after
        ? `To keep them, first mount a new named volume there, while the service has one replica. To accept the loss, set the label ${dataLabel}=prefer`
        : "To keep them, first mount a new named volume there, in a separate deploy";
      const isSingle =
        hasOneSlot(before) && !isGlobal(before) && next !== undefined && !(after && onlyRestarts(before, after));
      findings.set(path, isSingle ? refusal(path) : { service, text: `${text}. ${how}` });
    }
  }
  return [...findings.values(), ...(after && resolved ? hiddenImageFiles(before, resolved, used) : [])];
}

/** Refuses an update that would lose written files, or whose canary would write a retained volume too. */
export function checkUnnamedVolumes(view: View, serviceId: string, before: ServiceSpec, after: ServiceSpec): void {
  if (isJob(after)) return;
  acceptFindings(unnamedLosses(view, before, after));
  if (
    canaryCount.of(after) === undefined ||
    onlyRestarts(before, after) ||
    startedTasksOf(view, serviceId).length === 0
  )
    return;
  const resolved = withKeptVolumes(view, after, keptVolumesAfter(view, serviceId, after));
  if (!retainsForOneWriter(resolved)) return;
  const service = before.annotations?.name ?? "";
  const text = `a canary of ${service} cannot get the files that it wrote at ${keptMountsOf(resolved)[0]?.target} while the old task writes them`;
  acceptFindings([{ service, text, remedies: [`to keep the files, remove the label ${canaryCount.name}`, accept] }]);
}

function keptVolumesAfter(view: View, serviceId: string, spec: ServiceSpec): readonly KeptVolume[] {
  const changed = rowsForChange(view, serviceId, spec);
  const unchanged = keptVolumesOf(view, spec).filter((row) => !changed.some((each) => each.id === row.id));
  return [...unchanged, ...changed].filter((row): row is KeptVolume => row.keptAt !== undefined);
}

/** Refuses another image where a retained volume has the files of the present one. */
function hiddenImageFiles(
  before: ServiceSpec,
  after: ServiceSpec,
  used: readonly KeptVolume[],
): readonly ChangeFinding[] {
  const service = before.annotations?.name ?? "";
  if (retainsImageFiles(after.annotations?.labels) || !changesImage(before, after)) return [];
  return used
    .filter(({ id, keptAt }) => keptAt.hasImageFiles && keptMountsOf(after).some(({ source }) => source === id))
    .map(({ keptAt: { path } }) => ({
      service,
      text: `${service} has written to ${path}, where its image has files too, and that volume would hide the files of the new image`,
      remedies: [
        "to keep the written files, mount a new named volume there",
        `to get the new image's files instead, set the label ${dataLabel}=prefer`,
      ],
    }));
}

/** A tag that only gains or loses its digest may be the same image. */
function changesImage(before: ServiceSpec, after: ServiceSpec): boolean {
  const [[tag, digest] = [], [nextTag, nextDigest] = []] = [before, after].map(({ task }) =>
    task?.container?.image.split("@"),
  );
  return digest && nextDigest ? digest !== nextDigest : tag !== nextTag;
}

/** A stop, a restart, and the rotation of a secret or a config are never refused. */
function onlyRestarts(before: ServiceSpec, after: ServiceSpec): boolean {
  const { secrets = [], configs = [] } = before.task?.container ?? {};
  const container = after.task?.container && { ...after.task.container, secrets, configs };
  const task = after.task && { ...after.task, container, forceUpdate: before.task?.forceUpdate ?? 0 };
  return replicasOf(after) === 0 || !replacesAllTasks(before, { ...after, task });
}

export const accept = `to start without them, set the label ${dataLabel}=prefer`;

function remedy(after: ServiceSpec, path: string): string {
  if (!hasOneTask(after))
    return "to keep them, first mount a new named volume there, while the service has one replica and no canaries or autoscaling";
  if (!isUnnamedAt(after.task?.container?.mounts ?? [], path)) return "to keep them, mount a new local volume instead";
  return "to keep them, mount a new named volume there";
}

function renameRemedies(service: string, path: string, volume: string | undefined): readonly string[] {
  const keep = volume
    ? `to keep them, mount the volume ${volume} at ${path}, as an external volume`
    : `to keep them, first give ${service} a new named volume there, in a separate deploy`;
  return [keep, `to start without them, run 'skep service rm ${service}' first`];
}
