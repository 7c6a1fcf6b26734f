// The step STANDBY_PROMOTE: makes a standby's snapshot the data of this node's volumes and directories.
//
// It first gives each member an empty volume or directory, or a set-aside copy for the files that it has in the same pool.
// None of that loses data if the step ends there. One write of the pool's manifest then decides the promotion.

import { SwarmError } from "../../../base/index.ts";
import type { EngineVolume } from "../../../engine/index.ts";
import type { StandbyMember, StandbySnapshot } from "../../../gen/skep/v1/transfer.ts";
import { copyName, dataName, isBindDirectory } from "../../../model/index.ts";
import type { PoolMover } from "../pools/mover.ts";
import type { PoolMember, PoolPromotion, PromotedMember } from "../pools/pools.ts";
import type { Step, StepResult } from "../transfer/files.ts";
import type { ReplacementSteps } from "../transfer/replacement.ts";
import { refuseRunning, refuseUnmovable, type StepVolumes, type StepVolumesModules } from "../transfer/step-volumes.ts";
import { keepSyncStates, syncStateLabel } from "../transfer/sync-state.ts";

export interface PromotionModules extends StepVolumesModules {
  readonly mover: PoolMover;
  readonly volumes: StepVolumes;
  readonly replacements: ReplacementSteps;
}

export async function promoteStandby(step: Step, modules: PromotionModules): Promise<StepResult> {
  const { order, signal } = step;
  const { id = "", epoch = 0, snapshot: wanted } = order.standby ?? {};
  const copy = modules.mover.pools.standbys.find(id);
  if (copy === undefined) throw new SwarmError("NotFound", "it has no copy of that pool");
  copy.interrupt(new SwarmError("Aborted", "the standby is being promoted"));
  return copy.exclusively(async () => {
    const { index, pool } = copy;
    if (index === undefined) throw new SwarmError("NotFound", "its standby was deleted");
    if (epoch < index.epoch) throw new SwarmError("Aborted", `its standby is in epoch ${index.epoch}, not ${epoch}`);
    const snapshot = index.snapshots.find(({ uuid }) => uuid === wanted?.uuid);
    if (snapshot === undefined) throw new SwarmError("NotFound", "its standby no longer has that snapshot");
    const members = [order.volume, ...order.companions].map((name) => memberIn(snapshot, name));
    const promotion = { id: `${order.moveId}-${snapshot.epoch}-${snapshot.sequence}`, pool, snapshot };
    // A repeated step skips the promotion if the pool's manifest already records it.
    if (modules.mover.memberOf(order.volume)?.promotion?.id !== promotion.id)
      await promote(promotion, members, step, modules);
    await copy.store({ ...index, epoch, isReceiving: false });
    return { promotion: { asides: await finish(members, step, modules) } };
  }, signal);
}

function memberIn({ members }: StandbySnapshot, name: string): StandbyMember {
  const member = members.find(({ id }) => id === name);
  if (member) return member;
  throw new SwarmError("NotFound", `its standby has no ${dataName(name)}`);
}

async function promote(
  promotion: Omit<PoolPromotion, "members">,
  members: readonly StandbyMember[],
  step: Step,
  modules: PromotionModules,
): Promise<void> {
  const { mover, volumes, log } = modules;
  const present = mover.pools.members.filter(({ pool }) => pool === promotion.pool);
  for (const { id } of [...members, ...present]) {
    const volume = await volumes.find(id, step.signal);
    if (volume) refuseUnmovable(volume);
    if (volume) refuseRunning(volume);
    const obstacle = isBindDirectory(id) ? await mover.pools.obstacleOf(id) : "";
    if (obstacle) throw new SwarmError("FailedPrecondition", `${dataName(id)} cannot be replaced: ${obstacle}`);
  }
  const placed: PromotedMember[] = [];
  for (const member of members) placed.push(await place(member, promotion.pool, step, modules));
  step.signal.throwIfAborted();
  await mover.pools.promote({ ...promotion, members: placed });
  log.info("standby's snapshot installed", { pool: promotion.pool, names: members.map(({ id }) => id).join(", ") });
}

/** Prepares the path that will link to the member's files. */
async function place(
  member: StandbyMember,
  pool: string,
  step: Step,
  modules: PromotionModules,
): Promise<PromotedMember> {
  const { mover, volumes, files, syncedDirectories } = modules;
  const { order, signal } = step;
  const { id } = member;
  const { [syncStateLabel]: _, ...labels } = member.labels;
  const known = mover.memberOf(id);
  if (known && known.pool !== pool) await mover.moveAtOnce(id, "", order.moveId, signal);
  if (isBindDirectory(id)) await syncedDirectories?.createParents?.(id);
  const volume = await volumes.create(id, labels, signal);
  const { path, mark, labels: own } = await mover.describe(id, signal);
  const isInPool = known?.pool === pool;
  const aside =
    isInPool || (await hasFiles(volume, modules)) ? await createAside(path, volume, step, modules) : undefined;
  if (aside && !isInPool) await files.setAside(volume, { ...volume, mountpoint: aside.path });
  return { id, path, mark, labels: own, aside };
}

/** A crash while a volume was being set aside has left it without its directory. */
async function hasFiles(volume: EngineVolume, { files }: PromotionModules): Promise<boolean> {
  return (await files.directories?.exists(volume.mountpoint)) !== false && !(await files.isEmpty(volume));
}

async function createAside(
  path: string,
  volume: EngineVolume,
  { signal }: Step,
  { replacements, clock }: PromotionModules,
): Promise<Pick<PoolMember, "id" | "path">> {
  if (isBindDirectory(volume.name)) {
    const aside = copyName(path, "aside", new Date(clock.now()).toISOString().replace(/[-:.]/g, ""));
    return { id: aside, path: aside };
  }
  const { name, mountpoint } = await replacements.createAside(volume, signal);
  return { id: name, path: mountpoint };
}

/** Returns the names of the set-aside copies. A repeated step gets here too, because a crash may have come before. */
async function finish(members: readonly StandbyMember[], { signal }: Step, modules: PromotionModules) {
  const { mover, volumes } = modules;
  const asides: Record<string, string> = {};
  for (const { id, labels } of members) {
    await mover.repair([id], signal);
    const aside = mover.memberOf(id)?.promotion?.aside;
    if (aside) asides[id] = aside;
    // This label lists the project files that were deleted from the directory, so that they do not return.
    const state = isBindDirectory(id) && labels[syncStateLabel];
    const path = state && (await volumes.find(id, signal))?.mountpoint;
    if (state && path) await keepSyncStates([path], { labels: { [path]: state } }, modules);
  }
  return asides;
}
