// The steps of a transfer that differ for data in a pool.
//
// A backup reads a restore point. A restore fills a second directory inside the pool, from a restore point or from its
// staging copy, and INSTALL swaps the two. A move to this node and SET_ASIDE first take the old copy out of the pool.

import { SwarmError } from "../../../base/index.ts";
import type { EngineVolume } from "../../../engine/index.ts";
import { type Draft, TransferStep } from "../../../gen/skep/v1/transfer.ts";
import { copyName, dataName, isBindDirectory, poolFamily } from "../../../model/index.ts";
import { promoteStandby } from "../promotion/step.ts";
import { StandbySteps } from "../standby/steps.ts";
import { type Step, type StepResult, stagingTreePath, type VolumeFiles } from "../transfer/files.ts";
import type { ReplacementSteps } from "../transfer/replacement.ts";
import { refuseRunning, type StepVolumes, stepsOfVolumes } from "../transfer/step-volumes.ts";
import { type SyncStateModules, syncStateLabel, withSyncState } from "../transfer/sync-state.ts";
import { PoolKeeper, type PoolKeeperModules } from "./keeper.ts";
import type { PoolMember } from "./pools.ts";

export interface PoolStepsModules extends PoolKeeperModules, SyncStateModules {
  readonly files: VolumeFiles;
  readonly volumes: StepVolumes;
  readonly replacements: ReplacementSteps;
}

export class PoolSteps {
  readonly keeper: PoolKeeper;
  readonly #modules: PoolStepsModules;
  readonly #standbys: StandbySteps;

  constructor(modules: PoolStepsModules) {
    this.#modules = modules;
    this.#standbys = new StandbySteps({ ...modules, pools: modules.mover.pools, files: modules.mover.files });
    this.keeper = new PoolKeeper(modules);
  }

  /** Returns undefined if the step is left to the ordinary code, which handles data outside pools. */
  async run(step: Step): Promise<StepResult | undefined> {
    const { mover, volumes } = this.#modules;
    const { order, signal } = step;
    const { volume: id, moveId } = order;
    const ofStandby = order.standby && (await this.#standbys.run(step));
    if (ofStandby) return ofStandby;
    // This discards only the copy in the pool. The ordinary code then discards its own, even after a failure here.
    if (order.step === TransferStep.DISCARD)
      return mover.pools.discard(id, moveId).then(
        () => undefined,
        () => undefined,
      );
    await mover.repair([id, ...order.companions], signal);
    const member = mover.memberOf(id);
    // A *member* is a volume or directory in a pool. A set-aside one is old data, whose deletion must wait for this
    // step.
    if (member?.isAside) this.keeper.postpone(id);
    switch (order.step) {
      case TransferStep.POOL_COPY:
        return { isInstalled: !(await mover.copy(id, order.pool ?? "", moveId, signal)) };
      case TransferStep.POOL_SWITCH:
        // The leader repeats its order to a restarted daemon.
        if (poolFamily(member?.pool ?? "") !== poolFamily(order.pool ?? "")) await mover.switch(id, signal, true);
        return {};
      case TransferStep.TAKE_POINT: {
        const pool = this.#poolOf(step, "FailedPrecondition");
        const { point, ...outcome } = await this.keeper.takePoint(pool, "deploy", signal, order);
        return { saved: { id: point.id, bytes: 0, addedBytes: 0 }, ...outcome };
      }
      case TransferStep.STANDBY_PROMOTE:
        return promoteStandby(step, this.#modules);
      case TransferStep.READ_POINT:
        return mover.pools
          .withPoint(id, order.snapshotId, (root) => mover.pools.sendEntry(root, step))
          .then(() => ({}));
      case TransferStep.DOWNLOAD:
        return order.pointOf === undefined ? undefined : this.download(await volumes.staging(step), step);
      // A request with repositories asks restic to read the live files, which the ordinary code does.
      case TransferStep.DRAFT:
        return order.repositories.length > 0 ? undefined : this.#draft(step);
      default:
        return member && this.#runOnMember(member, step);
    }
  }

  /** Fills a staging copy from a restore point. The copy for a whole member is made inside its pool instead. */
  async download(staging: EngineVolume, step: Step): Promise<StepResult> {
    const { mover, files, volumes } = this.#modules;
    const { order, signal } = step;
    const { volume: id, pointOf = id, entry } = order;
    const copy = async (source: string): Promise<void> => {
      if (entry || !mover.memberOf(id))
        return files.fill(staging, (path, own) => mover.pools.copyTree(source, path, own, entry?.path), step);
      // After a restart of the daemon, COMMIT must not take the empty staging copy for the restored files.
      await files.discard(order, staging, signal);
      await mover.pools.stage(id, source, order.moveId, signal);
    };
    // Without the id of a restore point, `pointOf` names a set-aside copy, whose files are the source.
    if (order.snapshotId !== "") await mover.pools.withPoint(pointOf, order.snapshotId, copy);
    else {
      this.keeper.postpone(pointOf);
      await mover.repair([pointOf], signal);
      const aside = { ...step, order: { ...order, volume: pointOf, isFinal: true } };
      const { mountpoint } = await volumes.source(aside);
      await copy((await files.directories?.resolve(mountpoint)) ?? mountpoint);
      // A prune may have taken files during the copy.
      await volumes.source(aside);
    }
    const original = await volumes.find(order.snapshotId === "" ? id : pointOf, signal);
    return { labels: original ? (await withSyncState(original, this.#modules)).labels : {} };
  }

  async #runOnMember(member: PoolMember, step: Step): Promise<StepResult | undefined> {
    const { mover } = this.#modules;
    const { order, signal } = step;
    const moveOut = () => mover.moveAtOnce(member.id, "", order.moveId, signal).then(() => undefined);
    switch (order.step) {
      case TransferStep.PREPARE:
        // A move to this node takes the old copy out of the pool. A backup leaves it there.
        if (!order.isRestore) return order.isSnapshot ? undefined : moveOut();
        return (await mover.pools.installed(member.id, order.moveId)) === undefined ? undefined : { isInstalled: true };
      case TransferStep.SET_ASIDE:
        return moveOut();
      case TransferStep.ERASE:
        throw new SwarmError("FailedPrecondition", `${dataName(member.id)} is in a pool, and cannot be erased`);
      case TransferStep.COMMIT:
        return order.isRestore ? this.#commit(step) : undefined;
      case TransferStep.INSTALL:
        return this.#install(member, step);
      default:
        return undefined;
    }
  }

  async #commit(step: Step): Promise<StepResult> {
    const { mover, files, volumes } = this.#modules;
    const { order, signal } = step;
    if (mover.pools.stagedSize(order.volume, order.moveId) === undefined) {
      const staging = await volumes.staging(step);
      await files.commit(staging, step);
      await mover.pools.stage(order.volume, stagingTreePath(staging.mountpoint), order.moveId, signal);
      // A prune may have taken files during the copy.
      await files.snapshotPath(staging);
    }
    return { size: mover.pools.stagedSize(order.volume, order.moveId) };
  }

  async #install({ id, path }: PoolMember, step: Step): Promise<StepResult> {
    const { mover, files, volumes, replacements, syncedDirectories, clock, log } = this.#modules;
    const { order, signal } = step;
    const earlier = await mover.pools.installed(id, order.moveId);
    if (earlier !== undefined) return { aside: earlier };
    const old = await volumes.source(step);
    refuseRunning(old);
    const asideOf = async () => {
      if (!isBindDirectory(id))
        return replacements.createAside(old, signal).then((it) => ({ id: it.name, path: it.mountpoint }));
      const aside = copyName(path, "aside", new Date(clock.now()).toISOString().replace(/[-:.]/g, ""));
      return { id: aside, path: aside };
    };
    const aside = (await files.isEmpty(old)) ? undefined : await asideOf();
    signal.throwIfAborted();
    await mover.pools.install(id, order.moveId, aside);
    log.info("volume installed", { name: id, ...(aside && { olderCopy: aside.id }) });
    const state = isBindDirectory(id) && order.labels[syncStateLabel];
    // The data is in place, so the step must not fail any more.
    if (state) await syncedDirectories?.importState?.(old.mountpoint, old.mountpoint, state).catch(() => undefined);
    return { aside: aside?.id ?? "" };
  }

  /** The pool that has the step's volume and all its companions. */
  #poolOf({ order }: Step, kind: "Aborted" | "FailedPrecondition"): string {
    const { mover } = this.#modules;
    const pool = mover.memberOf(order.volume)?.pool;
    const outside = [order.volume, ...order.companions].find((id) => !pool || mover.memberOf(id)?.pool !== pool);
    if (outside === undefined && pool) return pool;
    throw new SwarmError(kind, `${dataName(outside ?? order.volume)} has left its pool`);
  }

  /**
   * Uses a restore point as the *draft* of a backup: the state that is yet to be uploaded. It does not change, so the
   * leader can check it for lost data first.
   */
  async #draft(step: Step): Promise<StepResult> {
    const { mover, files, clock } = this.#modules;
    const { order, signal } = step;
    const pool = this.#poolOf(step, "Aborted");
    const startMs = clock.monotonic();
    const newest = (await mover.pools.status(order.volume, false))?.points.at(-1);
    const { point, ...outcome } =
      newest && !(await mover.pools.hasChanged(pool, newest.id))
        ? { point: newest }
        : await this.keeper.takePoint(pool, "backup", signal);
    const timeMs = (order.snapshot?.timeMs ?? 0) + Math.floor(clock.monotonic() - startMs);
    const drafts: Draft[] = [];
    for (const own of stepsOfVolumes(step)) {
      const tree = await mover.pools.withPoint(own.order.volume, point.id, (path) => files.describe(path, own));
      drafts.push({ saved: undefined, pointId: point.id, tree, timeMs });
    }
    return { drafts, ...outcome };
  }
}
