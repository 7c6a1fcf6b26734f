// Records a *home* node for the data in a checkout on a host, so backups can save it. Such a directory had files before
// Skep mounted it, and its task may run on any node that has it. The home therefore lasts only while no other node does.
// checkout-writes.ts has the rules for a directory that a task has written.

import { NodeState } from "../../../gen/skep/v1/objects.ts";
import type { Volume } from "../../../gen/skep/v1/volume.ts";
import {
  asksForOneHome,
  bringsSettings,
  firstRowOf,
  isCopyLost,
  isOnNode,
  isWanted,
  isWithin,
  mayBeSettings,
  type NodeCopies,
  type NodeVolumes,
  savesCheckouts,
  staleNodesOf,
} from "../../../model/index.ts";
import {
  allowsNode,
  dataUserForSpec,
  declinesBackup,
  hasProvisionalHome,
  homedDirectories,
  homedVolumesOf,
  LeaderLoop,
  type LoopModules,
  type MountedPath,
  mountedPathsOf,
  type PathUse,
  type Transaction,
  type View,
} from "../../../store/index.ts";
import { holdersOf, lookTimeoutMs } from "./adoption.ts";
import {
  listWrittenCopies,
  localHoldersOf,
  searchWrites,
  soleWritersOf,
  unlistedNodesOf,
  type Writes,
} from "./checkout-writes.ts";

/** Interval between checks of which nodes have the data directories of a checkout. */
const periodMs = 60_000;
/** The first task of a deploy usually has its node by then. */
const afterChangeMs = 5_000;

type Modules = LoopModules & { readonly volumes: Pick<NodeVolumes, "list"> };

export class ProvisionalHomes extends LeaderLoop<Modules> {
  readonly tables = ["cluster", "service", "mountedFolder"] as const;
  readonly #jobs = this.newJobs(1);

  override onChanges(): void {
    const { store } = this.modules;
    if (store.cluster?.backups || store.table("mountedFolder").size > 0) this.wakeWithin(afterChangeMs);
  }

  async work(): Promise<number | void> {
    if (this.isTimerSet || this.#jobs.has("update") || directoriesToCheck(this.modules.store).length === 0) return;
    this.#jobs.start("update", () => this.update());
    return periodMs;
  }

  /** Resolves once the homes reflect every earlier write and clone, as a drain needs. */
  update(): Promise<void> {
    return updateProvisionalHomes(this.modules);
  }
}

/** A request that depends on these homes calls it first, instead of waiting for the loop. */
export async function updateProvisionalHomes(modules: Modules): Promise<void> {
  const { store, writer, volumes } = modules;
  const directories = directoriesToCheck(store).filter(
    (each) => hasSeveralHosts(store) || savesCheckouts(store.cluster) || each.row,
  );
  if (directories.length === 0) return;
  const names = directories.map(({ id }) => id);
  const responses = await volumes.list({ names, isBrief: true, withinMs: lookTimeoutMs });
  const searches = new Map(directories.map((each) => [each.id, nodesToSearch(store, each, responses)]));
  const found = await searchWrites(store, searches, modules);
  await writer.update((tx) => {
    for (const directory of directoriesToCheck(tx)) {
      const { id, row, mounted } = directory;
      const writes = found.get(id);
      // Skip a directory that was not searched, or whose data is on its way to a node or has yet to be verified.
      if (writes === undefined || row?.move || row?.arrival || row?.isUnverified) continue;
      if (recordWrites(tx, directory, responses, writes)) continue;
      if (row) review(tx, directory, row, responses, writes);
      else if (savesCheckouts(tx.cluster)) adopt(tx, id, mounted, responses);
    }
  });
}

/** A data directory of a checkout that has no permanent home. */
interface Directory {
  readonly id: string;
  /** Its row, if it has a provisional home. */
  readonly row: Volume | undefined;
  /** One for each stack that mounts it. */
  readonly mounted: readonly MountedPath[];
  readonly writers: readonly PathUse[];
}

function directoriesToCheck(view: View): readonly Directory[] {
  // A restored swarm needs these homes to restore their data.
  if (view.cluster?.backups?.isSuspended) return [];
  const paths = Map.groupBy(mountedPathsOf(view), ({ path }) => path);
  const homed = paths.size > 0 ? homedDirectories(view) : [];
  const homeless = [...paths].flatMap(([id, mounted]) => {
    const writers = mounted.flatMap((each) => soleWritersOf(view, each));
    const hasRow = writers.length > 0 && (view.table("volume").get(id) || homed.some((home) => isWithin(id, home)));
    return writers.length === 0 || hasRow ? [] : { id, row: undefined, mounted, writers };
  });
  const provisional = [...view.table("volume").all()].filter(hasProvisionalHome).map((row) => {
    // The home outlasts a deploy from another checkout, whose project directory no longer contains the path.
    const mounted = (paths.get(row.id) ?? []).map((each) => ({ ...each, isInProject: true }));
    return { id: row.id, row, mounted, writers: mounted.flatMap((each) => soleWritersOf(view, each)) };
  });
  return [...homeless, ...provisional];
}

function hasSeveralHosts(view: View): boolean {
  return [...view.table("node").all()].filter(({ description }) => description?.engine).length > 1;
}

/** Whether a task writes the directory. One that no service mounts counts too, since `compose down` keeps its data. */
const isInUse = ({ mounted, writers }: Directory): boolean => writers.length > 0 || mounted.length === 0;

/** The node that becomes the permanent home if the directory is written there. */
function lastingHomeOf(view: View, directory: Directory, responses: readonly NodeCopies[]): string | undefined {
  const { id, row, mounted } = directory;
  if (!isInUse(directory)) return undefined;
  if (row) return row.home;
  const writers = mounted.flatMap(({ writers }) => writers);
  const fitting = localHoldersOf(id, responses).filter((nodeId) =>
    writers.every((each) => belongsOn(view, each, nodeId)),
  );
  return fitting.length === 1 ? fitting[0] : undefined;
}

/**
 * The nodes that must search the directory for changed files. A search reads the whole tree, so it runs only if a task
 * could start on another node, or if the provisional home could be dropped.
 */
function nodesToSearch(view: View, directory: Directory, responses: readonly NodeCopies[]): readonly string[] {
  const { id, row, writers } = directory;
  const holders = localHoldersOf(id, responses);
  const isAtRisk = hasSeveralHosts(view) || (row !== undefined && !isNeededByBackups(view, directory));
  const home = isAtRisk ? lastingHomeOf(view, directory, responses) : undefined;
  const used = holders.length > 1 && isInUse(directory) ? unlistedNodesOf(view, id, writers) : [];
  return holders.filter((nodeId) => nodeId === home || used.includes(nodeId));
}

/** True: the directory has got a permanent home. */
function recordWrites(
  tx: Transaction,
  directory: Directory,
  responses: readonly NodeCopies[],
  writes: Writes,
): boolean {
  const { id, row, writers } = directory;
  const written = [...writes].flatMap(([nodeId, isWritten]) => (isWritten ? nodeId : []));
  const home = written.find((nodeId) => nodeId === lastingHomeOf(tx, directory, responses));
  listWrittenCopies(
    tx,
    id,
    written.filter((nodeId) => nodeId !== home),
  );
  if (home === undefined) return false;
  const user = { id, service: writers[0]?.service.name ?? "", slot: 1 };
  tx.put("volume", row ? { ...row, provisionalHome: undefined } : firstRowOf(tx.table("node"), home, user));
  return true;
}

/** The writer for whose sake the path needs a home: without one, `backup run` would fail. */
function ownerOf(view: View, mounted: MountedPath): PathUse | undefined {
  // Settings never fail a `backup run`, and the backup of the project's files has them.
  const isSettings = (target: string) =>
    bringsSettings(target) || (mayBeSettings(target) && !view.table("mountedFolder").get(mounted.path)?.isChanged);
  return soleWritersOf(view, mounted).find(
    ({ spec, mount: { target } }) => !declinesBackup(spec, target) && !isSettings(target),
  );
}

/** Whether backups need the home. They still do after `compose down`, when no service mounts the directory. */
function isNeededByBackups(view: View, { mounted }: Directory): boolean {
  return savesCheckouts(view.cluster) && (mounted.length === 0 || mounted.some((each) => ownerOf(view, each)));
}

/** Gives the directory a provisional home if exactly one node has files in it, and all its writers belong there. */
function adopt(tx: Transaction, id: string, mounted: readonly MountedPath[], responses: readonly NodeCopies[]): void {
  const [owner] = mounted.flatMap((each) => ownerOf(tx, each) ?? []);
  const [holder, ...others] = holdersOf(id, responses);
  const isUnknown = responses.some(
    ({ node, unanswered }) => unanswered && node.description?.engine && node.status?.state !== NodeState.DOWN,
  );
  if (!owner || !holder || others.length > 0 || isUnknown || holder.copy.isFile || holder.copy.isShared) return;
  const home = holder.node.id;
  // The scheduler gives a firm home to the data of a task that it has yet to place.
  if (!mounted.flatMap(({ writers }) => writers).every((each) => belongsOn(tx, each, home))) return;
  const row = firstRowOf(tx.table("node"), home, { id, service: owner.service.name, slot: 1 });
  tx.put("volume", { ...row, provisionalHome: home });
}

/**
 * Whether the writer has no task or home on another node. Without a placed task, as for a tool that only `compose run`
 * starts, its constraints must allow this node.
 */
function belongsOn(view: View, { service, spec }: PathUse, nodeId: string): boolean {
  const tasks = [...view.table("task").by("service", service.id)].filter(isWanted);
  const homes = homedVolumesOf(view, dataUserForSpec(view, { serviceId: service.id, slot: 1 }, spec));
  const nodeIds = [...tasks.map((task) => task.nodeId), ...homes.map(({ home }) => home)];
  return nodeIds.every((each) => each === nodeId) && (tasks.some(isOnNode) || allowsNode(view, spec, nodeId));
}

/** Makes a provisional home permanent, keeps it, or drops it once backups do not need it or another node has a copy. */
function review(
  tx: Transaction,
  directory: Directory,
  row: Volume,
  responses: readonly NodeCopies[],
  writes: Writes,
): void {
  const isPinned = directory.mounted.some(({ writers }) => writers.some(({ spec }) => asksForOneHome(spec)));
  // The home becomes permanent if a label asks for one, or if the row lists older copies that must not be forgotten.
  if (isPinned || staleNodesOf(row).length + row.oldCopies.length > 0)
    return tx.put("volume", { ...row, provisionalHome: undefined });
  const isSilent = !responses.some(({ node, copies }) => node.id === row.home && copies);
  // A fresh clone on another node must not take the place of data that a restore can bring back.
  if ((isCopyLost(row) || isSilent) && savesCheckouts(tx.cluster) && tx.table("backup").get(row.id)?.last) return;
  // Only the home can tell that no task has written there.
  const isUnsearched = writes.has(row.home) && writes.get(row.home) === undefined;
  if (isUnsearched || (isSilent && isInUse(directory))) return;
  if (!isNeededByBackups(tx, directory) || holdersOf(row.id, responses).some(({ node }) => node.id !== row.home))
    tx.delete("volume", row.id);
}
