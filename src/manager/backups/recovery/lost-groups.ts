// Plans `backup restore --all`: one node and one instant for each group of lost volumes.

import { mapAtMost, SwarmError } from "../../../base/index.ts";
import type { LostVolume, RestorePlan } from "../../../docker/index.ts";
import type { Node } from "../../../gen/skep/v1/objects.ts";
import type { Volume } from "../../../gen/skep/v1/volume.ts";
import { type BackupSnapshot, restoredLatest, type SnapshotRestoreRequest } from "../../../model/index.ts";
import { type BackupPlan, backupPlansOf, type View } from "../../../store/index.ts";
import { groupToMove } from "../../volumes/mover/index.ts";
import { instantWarnings, type SavedMember, snapshotInGroup } from "./instant.ts";
import { type Loss, lossSince } from "./loss.ts";
import { dumpedVolume, heldVolume, replicatedVolume, undecidedVolume, unsavedVolume } from "./steps.ts";

/** Each restic process needs about 60 MB to derive its key. */
export const listingsMax = 4;

type Snapshots = readonly BackupSnapshot[];

export interface LostGroupsModules {
  readonly store: View;
  readonly signal: AbortSignal;
  readonly snapshotsOf: (volume: string) => Promise<Snapshots>;
  readonly latestOf: (volume: string, snapshots: Snapshots) => BackupSnapshot;
  readonly canLoad: (volume: string) => boolean;
  readonly nodeFor: (members: readonly { volume: string; snapshot: BackupSnapshot }[]) => Promise<Node>;
  readonly plan: (request: SnapshotRestoreRequest, snapshots: Snapshots) => Promise<RestorePlan>;
}

type Saved = SavedMember & { readonly volume: string; readonly plan: BackupPlan | undefined };

/**
 * A lost volume either has a usable backup, or is `left` to the user. `blocks`: its data may still turn up on any node,
 * so the rest of its *group*, the volumes that must share a node with it, must wait.
 */
type Member = Saved | { readonly left: LostVolume; readonly blocks: boolean };

export class LostGroups {
  /** The snapshots of each volume that has a plan. */
  readonly listed = new Map<string, Snapshots>();
  readonly #modules: LostGroupsModules;
  readonly #plans: readonly BackupPlan[];

  constructor(modules: LostGroupsModules) {
    this.#modules = modules;
    this.#plans = backupPlansOf(modules.store);
  }

  /** Keeps the order of `losses`. */
  async describe(losses: readonly (readonly [Volume, Loss])[]): Promise<readonly LostVolume[]> {
    const lostIds = new Set(losses.flatMap(([{ id }, { kind }]) => (kind === "lost" ? id : [])));
    const described = new Map<string, LostVolume>();
    for (const [first] of losses) {
      if (described.has(first.id)) continue;
      const ids = new Set(groupToMove(this.#modules.store, first).volumes.map(({ id }) => id));
      const own = losses.filter(([{ id }]) => ids.has(id) && !described.has(id));
      const members = await mapAtMost(own, listingsMax, ([row, loss]) => this.#examine(row, loss, lostIds));
      for (const each of await this.#describeGroup(members)) described.set(each.Name, each);
    }
    return losses.flatMap(([{ id }]) => described.get(id) ?? []);
  }

  async #examine(row: Volume, loss: Loss, lostIds: ReadonlySet<string>): Promise<Member> {
    const { store, snapshotsOf, latestOf, canLoad } = this.#modules;
    // The data may still exist on some node, so the user must decide.
    if (loss.kind !== "lost") return { left: undecidedVolume(row, loss), blocks: true };
    const replicated = replicatedVolume(row, this.#plans, lostIds);
    if (replicated) return { left: replicated, blocks: false };
    try {
      const snapshots = await snapshotsOf(row.id);
      const none = store.cluster?.backups
        ? "the backup target has no snapshot of it"
        : "it has no standby and no backup";
      if (snapshots.length === 0) return { left: unsavedVolume(row, none), blocks: false };
      const latest = latestOf(row.id, snapshots);
      // The same holds if a node has an old copy that was written after this snapshot.
      const now = lossSince(loss, latest.timeMs);
      if (now.kind !== "lost") return { left: undecidedVolume(row, now), blocks: true };
      // A database dump has no files to put back, so it is of use only if it can be loaded.
      if (latest.kind === "dump" && !canLoad(row.id)) return { left: dumpedVolume(row), blocks: false };
      return { volume: row.id, snapshots, latest, plan: this.#plans.find(({ id }) => id === row.id) };
    } catch (error) {
      return { left: { Name: row.id, Message: this.#reasonOf(error) }, blocks: true };
    }
  }

  async #describeGroup(members: readonly Member[]): Promise<readonly LostVolume[]> {
    const saved = members.filter((each) => "volume" in each);
    const others = members.filter((each) => "left" in each);
    const blocker = others.find(({ blocks }) => blocks)?.left.Name;
    const planned =
      blocker === undefined
        ? await this.#planGroup(saved).catch((error: unknown) =>
            saved.map(({ volume }) => ({ Name: volume, Message: this.#reasonOf(error) })),
          )
        : saved.map(({ volume }) => heldVolume(volume, blocker));
    return [...planned, ...others.map(({ left }) => left)];
  }

  async #planGroup(saved: readonly Saved[]): Promise<readonly LostVolume[]> {
    const [first] = saved;
    if (first === undefined) return [];
    // If the group's last backup was interrupted, the members that it had saved go back to the one before, so that all
    // are from one instant. A member that a user has restored since its last backup keeps that snapshot.
    const backedUp = saved.filter(({ snapshots, plan }) => !restoredLatest(snapshots, plan?.record.restoredSnapshot));
    const scheduled = backedUp.filter(({ plan }) => plan?.pattern && !plan.dump);
    const members = saved.map((each) => ({
      ...each,
      snapshot: backedUp.includes(each) ? snapshotInGroup(each, scheduled) : each.latest,
    }));
    const { id: nodeId } = await this.#modules.nodeFor(members);
    return mapAtMost(members, listingsMax, async ({ volume, snapshots, snapshot, latest, plan }) => {
      // `{}` asks for the default snapshot. An incidental one, made only for another service's backup, needs its id.
      const choice = snapshot === latest && !latest.isIncidental ? {} : { id: snapshot.id };
      const json = await this.#modules.plan({ volume, nodeId, choice }, snapshots);
      // A service that only reads can tie volumes to one node that were never backed up together. Times are compared
      // only among those that were.
      const peers = members.filter((each) => each.plan?.group === plan?.group);
      const warnings = peers.at(-1)?.volume === volume ? instantWarnings(peers.map((each) => each.snapshot)) : [];
      this.listed.set(volume, snapshots);
      return { Name: volume, Group: first.volume, Plan: { ...json, Warnings: [...json.Warnings, ...warnings] } };
    });
  }

  /** Throws if the target is unreachable, because each volume would wait for the same timeout. */
  #reasonOf(error: unknown): string {
    if (!(error instanceof SwarmError) || error.kind === "Unavailable" || this.#modules.signal.aborted) throw error;
    return error.message;
  }
}
