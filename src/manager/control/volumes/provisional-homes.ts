// Gives a home to the data in a checkout on a server, so that backups can save it. Such a directory had files before
// Skep mounted it, and its task may run on any node that has it. The home therefore lasts only while no other node does.

import { groupBy } from "../../../base/index.js";
import { NodeState } from "../../../gen/skep/v1/objects.js";
import type { Volume } from "../../../gen/skep/v1/volume.js";
import {
  asksForOneHome,
  bringsSettings,
  dataPolicyOf,
  firstRowOf,
  hasOneSlot,
  isCopyLost,
  isOnNode,
  isWanted,
  isWithin,
  mayBeSettings,
  type NodeCopies,
  type NodeVolumes,
  savesCheckouts,
} from "../../../model/index.js";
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
  mayWrite,
  mountedPathsOf,
  type PathUse,
  type Transaction,
  type View,
} from "../../../store/index.js";
import { holdersOf, isUserHome, lookTimeoutMs } from "./adoption.js";

/** Interval between checks of which nodes have the data directories of a checkout. */
const periodMs = 60_000;
/** The first task of a deploy usually has its node by then. */
const afterChangeMs = 5_000;

type Modules = LoopModules & { readonly volumes: Pick<NodeVolumes, "list"> };

export class ProvisionalHomes extends LeaderLoop<Modules> {
  readonly tables = ["cluster", "service", "mountedFolder"] as const;
  readonly #jobs = this.newJobs(1);

  override onChanges(): void {
    if (this.modules.store.cluster?.backups) this.wakeWithin(afterChangeMs);
  }

  async work(): Promise<number | void> {
    if (this.isTimerSet || this.#jobs.has("update") || directoriesToCheck(this.modules.store).length === 0) return;
    this.#jobs.start("update", () => updateProvisionalHomes(this.modules));
    return periodMs;
  }
}

/** A request that depends on these homes calls it first, instead of waiting for the loop. */
export async function updateProvisionalHomes({ store, writer, volumes }: Modules): Promise<void> {
  const names = directoriesToCheck(store);
  if (names.length === 0) return;
  const responses = await volumes.list({ names, isBrief: true, withinMs: lookTimeoutMs });
  await writer.update((tx) => {
    const paths = groupBy(mountedPathsOf(tx), ({ path }) => path);
    for (const id of directoriesToCheck(tx).filter((each) => names.includes(each))) {
      const row = tx.table("volume").get(id);
      const mounted = paths.get(id) ?? [];
      if (row) review(tx, row, mounted, responses);
      else adopt(tx, id, mounted, responses);
    }
  });
}

function directoriesToCheck(view: View): readonly string[] {
  const { backups } = view.cluster ?? {};
  // A restored swarm needs these homes to restore their data.
  if (backups?.isSuspended || !mayWrite(view, "volume.provisionalHome")) return [];
  const homed = savesCheckouts(view.cluster) ? homedDirectories(view) : [];
  const homeless = (savesCheckouts(view.cluster) ? mountedPathsOf(view) : []).flatMap((each) =>
    ownerOf(view, each) && !view.table("volume").get(each.path) && !homed.some((home) => isWithin(each.path, home))
      ? each.path
      : [],
  );
  const provisional = [...view.table("volume").all()].filter(hasProvisionalHome).map(({ id }) => id);
  return [...new Set([...homeless, ...provisional])];
}

/** The writer for whose sake the path needs a home: without one, `backup run` would fail. */
function ownerOf(view: View, { path, role, isInProject, writers }: MountedPath): PathUse | undefined {
  if (role !== "data" || !isInProject || isUserHome(path)) return undefined;
  // A task that may start without its data would leave a home, but it waits for a directory without one.
  if (writers.some(({ spec }) => !hasOneSlot(spec) || dataPolicyOf(spec, view.cluster) === "prefer")) return undefined;
  // Settings never fail a `backup run`, and the backup of the project's files has them.
  const isSettings = (target: string) =>
    bringsSettings(target) || (mayBeSettings(target) && !view.table("mountedFolder").get(path)?.isChanged);
  return writers.find(
    ({ spec, mount: { source, target } }) => source === path && !declinesBackup(spec, target) && !isSettings(target),
  );
}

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

/** A tool that only `compose run` starts has no task of its own. */
function belongsOn(view: View, { service, spec }: PathUse, nodeId: string): boolean {
  const tasks = [...view.table("task").by("service", service.id)].filter(isWanted);
  const homes = homedVolumesOf(view, dataUserForSpec(view, { serviceId: service.id, slot: 1 }, spec));
  const nodeIds = [...tasks.map((task) => task.nodeId), ...homes.map(({ home }) => home)];
  return nodeIds.every((each) => each === nodeId) && (tasks.some(isOnNode) || allowsNode(view, spec, nodeId));
}

function review(tx: Transaction, row: Volume, mounted: readonly MountedPath[], responses: readonly NodeCopies[]): void {
  if (row.move || row.arrival || row.isUnverified) return;
  const isPinned = mounted.some(({ writers }) => writers.some(({ spec }) => asksForOneHome(spec)));
  if (isPinned || row.stale.length + row.oldCopies.length > 0)
    return tx.put("volume", { ...row, provisionalHome: undefined });
  const isLost = isCopyLost(row) || !responses.some(({ node, copies }) => node.id === row.home && copies);
  // A fresh clone on another node must not take the place of data that a restore can bring back.
  if (isLost && savesCheckouts(tx.cluster) && tx.table("backup").get(row.id)?.last) return;
  // The home outlasts `down`, and a deploy from another checkout, whose project directory no longer contains the path.
  const isOwned = mounted.some((each) => ownerOf(tx, { ...each, isInProject: true }));
  const isNeeded = savesCheckouts(tx.cluster) && (mounted.length === 0 || isOwned);
  if (!isNeeded || holdersOf(row.id, responses).some(({ node }) => node.id !== row.home)) tx.delete("volume", row.id);
}
