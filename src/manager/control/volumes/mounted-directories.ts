// Records when each bind-mounted directory was first mounted writable, so that a later change of its files can be
// attributed to a task. It also remembers the directories of removed services.

import { millis, wallTime } from "../../../base/index.ts";
import type { Service } from "../../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  type HeldData,
  hasOneSlot,
  isBindDirectory,
  isDirectoryPath,
  stackOf,
  withPlainSlashes,
  writtenDataOf,
} from "../../../model/index.ts";
import { exactKey, servicesBy, specOf, type Transaction, type View, writtenBy } from "../../../store/index.ts";
import type { Forgotten } from "../projects/room.ts";
import { makeRoom } from "../services/make-room.ts";

/** @limit Volumes: removed services whose directories Skep remembers */
const servicesMax = 1_000;
/** @limit Volumes: directories whose first mount time Skep remembers */
const mountedMax = 5_000;

/** The time from which a changed file may be a task's. Undefined: no service is known to have had the directory. */
export function mountedSinceMs(view: View, path: string): number | undefined {
  const row = view.table("mountedFolder").get(withPlainSlashes(path));
  if (row) return millis(row.since);
  const times = servicesWriting(view, path).map((service) => firstMountedMs(view, service, path));
  return times.length === 0 ? undefined : Math.min(...times);
}

/**
 * When the service first mounted a directory that has no row, because an earlier version of Skep mounted it. That is
 * the time of the first revision with the mount, if the revision before it is still stored. Otherwise the mount may be
 * older, so the service's creation counts.
 */
function firstMountedMs(view: View, service: Service, path: string): number {
  const revisions = [...view.table("revision").by("service", service.id)].sort((a, b) => a.number - b.number);
  const first = revisions.find(({ spec }) => spec && writes(spec, path));
  return millis(
    (first && revisions.some(({ number }) => number === first.number - 1) ? first : service).meta?.createdAt,
  );
}

export function servicesWriting(view: View, id: string): readonly Service[] {
  return servicesBy(view, "data", exactKey(id)).filter((each) => !each.oneOffOf && writes(specOf(view, each), id));
}

const writtenIds = new WeakMap<ServiceSpec, ReadonlySet<string>>();

function writes(spec: ServiceSpec, id: string): boolean {
  const find = () => new Set(writtenDataOf(spec).map((use) => withPlainSlashes(use.id)));
  return writtenIds.getOrInsertComputed(spec, find).has(withPlainSlashes(id));
}

export interface DirectoryChange {
  readonly before?: ServiceSpec | undefined;
  readonly after?: ServiceSpec | undefined;
  /** The nodes have just searched these directories. True: the tasks only read the directory. */
  readonly searched?: ReadonlyMap<string, boolean> | undefined;
}

/** Call it before the service's row changes. `sinceMs`: the time for a directory that no service has had. */
export function recordDirectories(
  tx: Transaction,
  { before, after, searched }: DirectoryChange,
  sinceMs: number,
): void {
  const directoriesOf = (spec: ServiceSpec | undefined) =>
    (spec ? writtenDataOf(spec) : []).map(({ id }) => id).filter(isDirectoryPath);
  const old = directoriesOf(before);
  const next = directoriesOf(after);
  for (const path of new Set([...old, ...next, ...(searched?.keys() ?? [])])) {
    const id = withPlainSlashes(path);
    const row = tx.table("mountedFolder").get(id);
    const isOnlyRead = searched?.get(path);
    // Forget a directory that was only read once its last service stops mounting it. A later checkout in the same place
    // has newer files, which would pass for a task's writes.
    if (isOnlyRead && old.includes(path) && !next.includes(path) && servicesWriting(tx, path).length <= 1) {
      if (row) tx.delete("mountedFolder", id);
    } else if (row === undefined || row.isOnlyRead !== (isOnlyRead ?? row.isOnlyRead)) {
      // The directory has no row yet, or the search has changed whether it is only read.
      const wasLeft = [...tx.table("leftFolders").all()].some(({ targets }) => Object.hasOwn(targets, id));
      // The time 0 makes every file count as written, for a directory that a removed service wrote or that has a home.
      const since = wallTime(mountedSinceMs(tx, path) ?? (wasLeft || tx.table("volume").get(path) ? 0 : sinceMs));
      if (!row && tx.table("mountedFolder").size >= mountedMax) makeRoom(tx, "mountedFolder", mountedMax);
      tx.put("mountedFolder", { ...row, id, meta: row?.meta, since, isOnlyRead: isOnlyRead ?? false });
    }
  }
}

/** Notes whether a file has changed since the directory was mounted, or else since Skep has known the directory. */
export function recordLastChange(tx: Transaction, path: string, changedMs: number): void {
  const row = tx.table("mountedFolder").get(withPlainSlashes(path));
  if (row === undefined) return;
  const isChanged = changedMs >= (millis(row.since) || millis(row.meta?.createdAt));
  if (isChanged !== (row.isChanged ?? false)) tx.put("mountedFolder", { ...row, isChanged });
}

/** Notes the directories that a removed service wrote. The limit on its mounts bounds them. */
export function recordLeftDirectories(tx: Transaction, name: string, spec: ServiceSpec): Forgotten {
  const directories = [...writtenBy(spec)].filter((paths) => paths.every(isDirectoryPath));
  if (directories.length === 0 || !hasOneSlot(spec)) return [];
  const dropped = makeRoom(tx, "leftFolders", servicesMax);
  tx.put("leftFolders", { id: name, meta: undefined, targets: Object.fromEntries(directories), stack: stackOf(spec) });
  return dropped.map((service) => `directories of ${service}`);
}

/** The directories of the stack's removed services, and of removed services with these names. */
export function leftDirectoriesOf(
  view: View,
  stack: string | undefined,
  names: readonly string[],
): readonly HeldData[] {
  const left = [...view.table("leftFolders").all()]
    .filter((row) => names.includes(row.id) || (stack !== undefined && row.stack === stack))
    .flatMap(({ id: service, targets }) => Object.entries(targets).map(([id, target]) => ({ service, id, target })));
  // A directory whose home names one of the services counts too. Its path in the container is unknown, hence "".
  const homed = [...new Set(names.flatMap((name) => [...view.table("volume").by("service", name)]))]
    .filter(
      ({ id, home, service }) =>
        home && isBindDirectory(id) && names.includes(service) && !left.some((each) => each.id === id),
    )
    .map(({ id, service }) => ({ service, id, target: "" }));
  // A row without a home means that a user has given the data up.
  const isForgotten = (id: string): boolean => view.table("volume").get(id)?.home === "";
  return [...left, ...homed].filter(
    // A directory that is known only by its home is left out if a service still writes it.
    ({ id, target }) => !isForgotten(id) && (target || servicesWriting(view, id).length === 0),
  );
}
