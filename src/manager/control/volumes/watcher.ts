// Periodically scans the writable bind mounts that Skep has assumed to be only read: those that two stacks share, and
// configuration that is not backed up. Once a task writes there, the problem `data-shared` or `data-unsaved` appears.

import type { Service } from "../../../gen/skep/v1/objects.ts";
import type { MountedFolder } from "../../../gen/skep/v1/volume.ts";
import {
  bringsSettings,
  isDirectoryPath,
  mayBeSettings,
  type NodeVolumes,
  writtenDataOf,
} from "../../../model/index.ts";
import {
  dataSharedWithTwins,
  LeaderLoop,
  type LoopModules,
  mapInSteps,
  pinned,
  specOf,
  type View,
} from "../../../store/index.ts";
import { NodeFacts } from "./facts.ts";
import { recordDirectories, recordLastChange } from "./mounted-directories.ts";

/**
 * Interval between scans of a directory that two stacks share, or of settings that are not backed up.
 */
const periodMs = 60_000;

type Modules = LoopModules & { readonly volumes: Pick<NodeVolumes, "list"> };

export class SharedDirectoryWatcher extends LeaderLoop<Modules> {
  readonly tables = ["mountedFolder", "cluster"] as const;
  readonly #jobs = this.newJobs(1);
  /** The rows of the directories that this leader has found written. Another search would only cost the node time. */
  readonly #written = new WeakSet<MountedFolder>();

  async work(stop: AbortSignal): Promise<number | void> {
    const { store } = this.modules;
    if (this.isTimerSet) return;
    using view = pinned(store);
    const sharedBy = (service: Service) => dataSharedWithTwins(view, specOf(view, service));
    const shared = new Set((await store.turns.finish(mapInSteps(view.table("service").all(), sharedBy), stop)).flat());
    const rows = store.table("mountedFolder");
    const watched = [...shared, ...unsavedSettingsOf(store, (row) => !this.#written.has(row))];
    const search = async (signal: AbortSignal): Promise<void> => {
      for (const [id, isOnlyRead] of await searchDirectories(this.modules, watched, signal)) {
        const row = rows.get(id);
        if (row && !isOnlyRead) this.#written.add(row);
      }
    };
    if (watched.length > 0 && !this.#jobs.has("search")) this.#jobs.start("search", search);
    if (watched.length + rows.size > 0) return periodMs;
  }
}

/** Finds out at once whether tasks write what may be settings, where the watcher has no result yet. */
export async function searchNewSettings(modules: Modules): Promise<void> {
  const { store } = modules;
  const isUndecided = (row?: MountedFolder) => row !== undefined && !row.isOnlyRead && !row.isChanged;
  const names = unsavedSettingsOf(store, isUndecided).filter((id) => isUndecided(store.table("mountedFolder").get(id)));
  if (names.length > 0) await searchDirectories(modules, names);
}

/** The writable directories without a home that may hold only settings. `isOpen`: whether a search can tell more. */
function unsavedSettingsOf(view: View, isOpen: (row: MountedFolder) => boolean): readonly string[] {
  return (view.cluster?.backups ? [...view.table("service").all()] : [])
    .flatMap((service) => writtenDataOf(specOf(view, service)))
    .flatMap(({ id, mount: { target } }) => {
      const row = view.table("mountedFolder").get(id);
      // A mount target that is known for settings is always watched, even without a row, which the search then creates.
      // One that only may hold settings is watched while its row is undecided.
      const isWatched = bringsSettings(target) ? isDirectoryPath(id) : mayBeSettings(target) && row && isOpen(row);
      return isWatched && !view.table("volume").get(id)?.home ? id : [];
    });
}

/** Stores and returns for each directory whether its tasks only read it. */
async function searchDirectories(
  { store, writer, volumes, clock }: Modules,
  names: readonly string[],
  signal?: AbortSignal,
): Promise<ReadonlyMap<string, boolean>> {
  const facts = new NodeFacts(store);
  await facts.settle(volumes, clock, () => names.map((id) => facts.isOnlyRead(id)));
  if (signal?.aborted) return new Map();
  const searched = facts.searchedDirectories;
  await writer.update((tx) => {
    recordDirectories(tx, { searched }, 0);
    for (const id of searched.keys()) recordLastChange(tx, id, facts.lastSeenChangeMs(id));
  });
  return searched;
}
