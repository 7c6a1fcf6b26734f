// Plans the restore of a volume from a snapshot: chooses the node, and refuses what cannot work. It changes nothing.

import { SwarmError } from "../../../base/index.ts";
import { encodeSnapshot, encodeVolumeNode, type RestorePlan } from "../../../docker/index.ts";
import type { Node } from "../../../gen/skep/v1/objects.ts";
import type { Volume } from "../../../gen/skep/v1/volume.ts";
import type { NodeVolumes } from "../../../model/index.ts";
import {
  type BackupSnapshot,
  dataName,
  isCopyLost,
  nodeName,
  type SnapshotRestoreRequest,
} from "../../../model/index.ts";
import { rejoinedNodes } from "../../../scheduler/index.ts";
import { isInPool, type View } from "../../../store/index.ts";
import { requireReplaceable, requireUnconverted } from "../../volumes/transfer/index.ts";
import type { SnapshotCatalog } from "./catalog.ts";
import { laterJobWarnings } from "./later-jobs.ts";
import { type AssignmentOf, type LoadOrders, loaderOf } from "./load.ts";
import { blockerForDownload, blockerForTasks, chooseNode, combinedSize, holdersOf, liveHome } from "./node.ts";

interface Plan {
  readonly snapshot: BackupSnapshot;
  /** Undefined: the snapshot is a dump, and is not loaded. */
  readonly node: Node | undefined;
  readonly json: RestorePlan;
}

export interface RestorePlannerModules {
  readonly store: View;
  readonly volumes: Pick<NodeVolumes, "list">;
  readonly taskAssignment: AssignmentOf;
  readonly catalog: SnapshotCatalog;
}

export class RestorePlanner {
  readonly #modules: RestorePlannerModules;

  constructor(modules: RestorePlannerModules) {
    this.#modules = modules;
  }

  async plan(request: SnapshotRestoreRequest, snapshots: readonly BackupSnapshot[]): Promise<Plan> {
    const { store, volumes } = this.#modules;
    const { volume: original, as: volume = original, choice = {} } = request;
    if (!request.wantsDump) requireUnconverted(store, volume, original);
    const snapshot = this.#modules.catalog.choose(original, snapshots, choice);
    // A restore point in a node's storage pool can be restored only on that node.
    const nodeId = snapshot.poolNodeId ?? request.nodeId;
    requirePoolAllows(store, request, snapshot);
    const Snapshot = encodeSnapshot(snapshot);
    const warnings = [
      ...this.#modules.catalog.newerWarnings(request, snapshots, snapshot),
      ...(volume === original || request.isInto ? laterJobWarnings(store, volume, snapshot.timeMs) : []),
    ];
    if (snapshot.kind === "dump" && (request.wantsDump || !this.loaderFor(request))) {
      if (nodeId !== undefined || request.as !== undefined || request.overwrites) throw dumpRefusal(original);
      return { snapshot, node: undefined, json: { Snapshot, Warnings: warnings } };
    }
    // Only the absence of files matters here, and the data of a home is not worth its measurement.
    const measure = liveHome(store, store.table("volume").get(volume)) === undefined;
    const answers = await volumes.list({ names: [volume], measure, asksRoom: true });
    const query = { volume, snapshot, answers, overwrites: request.overwrites };
    if (request.as !== undefined) (request.isInto ? requireKnown : requireUnused)(store, query);
    const node = nodeId === undefined ? chooseNode(store, query) : store.table("node").get(nodeId);
    if (node === undefined) throw new SwarmError("NotFound", `node ${nodeId} is no longer in the swarm`);
    const blocker = blockerForDownload(node, query);
    const kind = answers.some((each) => each.node.id === node.id && each.copies) ? "FailedPrecondition" : "Unavailable";
    if (blocker !== undefined)
      throw new SwarmError(kind, `node ${nodeName(node)} cannot store volume ${volume}: ${blocker}`);
    const row = requireReplaceable(store, { volume, nodeId: node.id, isHomeOff: true });
    const unfit = blockerForTasks(store, volume, node);
    // The node that has the data, its *home*, is down but may still be running. The user must confirm that it is off.
    const isHomeSilent = row !== undefined && row.home !== "" && !isCopyLost(row) && !liveHome(store, row);
    const json = {
      Snapshot,
      Node: encodeVolumeNode(node.id, store.table("node")),
      Replaces: holdersOf(query).some(({ id }) => id === node.id),
      ...(isHomeSilent && { SilentHome: silentHomeName(store, row) }),
      Warnings: unfit ? [...warnings, `the tasks of ${volume} cannot run on ${nodeName(node)}: ${unfit}`] : warnings,
    };
    return { snapshot, node, json };
  }

  async nodeForGroup(members: Parameters<typeof combinedSize>[0]): Promise<Node> {
    const { store, volumes } = this.#modules;
    const { volume, snapshot } = combinedSize(members);
    const answers = await volumes.list({ names: [volume], measure: true, asksRoom: true });
    return chooseNode(store, { volume, snapshot, answers });
  }

  /** Finds the service that will run on the data. A new volume has none, so the original's service loads it. */
  loaderFor({ volume, as = volume, isInto }: SnapshotRestoreRequest): LoadOrders | undefined {
    return loaderOf(this.#modules.store, isInto ? as : volume, this.#modules.taskAssignment);
  }
}

export function dumpRefusal(volume: string): SwarmError {
  const text = `the snapshot of volume ${volume} is a dump, which can only be written to standard output, not restored to a node or volume, unless the service has the label skep.backup.load`;
  return new SwarmError("FailedPrecondition", text);
}

/** A restore point cannot leave its node, and erasing data in a pool would free no space. */
function requirePoolAllows(
  view: View,
  request: SnapshotRestoreRequest,
  { poolNodeId, hostname }: BackupSnapshot,
): void {
  const { volume: original, as: volume = original, nodeId, overwrites } = request;
  const row = view.table("volume").get(volume);
  if (overwrites && (poolNodeId || isInPool(row)))
    throw new SwarmError("FailedPrecondition", "--overwrite does not work with a pool: restore without it");
  if (poolNodeId && [nodeId, row?.home].some((each) => each && each !== poolNodeId)) {
    const text = `the restore point is on ${hostname}, and can be restored only there: use --as with a new name, and move that volume`;
    throw new SwarmError("FailedPrecondition", text);
  }
}

/** Refuses a name that already has data, because a restore under a new name must replace nothing. */
export function requireUnused(view: View, query: Parameters<typeof holdersOf>[0]): void {
  const { volume } = query;
  const row = view.table("volume").get(volume);
  const hasData = row !== undefined && row.home !== "" && !row.copy?.isAbsent;
  if (!hasData && holdersOf(query).length === 0) return;
  const text = `volume ${volume} already exists: choose another name for --as`;
  throw new SwarmError("AlreadyExists", text);
}

/** Refuses a mistyped name, which would otherwise make a volume that nothing uses. */
function requireKnown(view: View, query: Parameters<typeof holdersOf>[0]): void {
  if (view.table("volume").get(query.volume) || holdersOf(query).length > 0) return;
  const text = `the swarm has no ${dataName(query.volume)}: --into takes a name that 'skep volume ls' lists, and --as a new name`;
  throw new SwarmError("NotFound", text);
}

export function silentHomeName(view: View, row: Volume): string {
  const home = view.table("node").get(row.home);
  const name = home ? nodeName(home) : row.hostname || row.home;
  return rejoinedNodes(view, row).length > 0 ? `the former ${name}` : name;
}
