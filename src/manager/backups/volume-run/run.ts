// Saves the volumes of one group: first the dumps, and then the files in one shared pause. Applications write a file
// before the row that refers to it, so in this order every dumped row has its file.
//
// A staging copy gives the shortest pause, and keeps the target out of it. Without spare room, restic reads the volumes
// where they are. In both ways, a node that knows the last snapshot reads only what has changed since.
//
// If a pause would be too long, each service gets its own. A service that is still too busy fails its backup, until
// that is overdue. Then its containers are stopped for the last pass of a staging copy.
//
// A restore point lets its tasks start as soon as the staging copies are complete. From then on they are the only
// source: they outlast a failed upload and a change of leader, and no other way of saving replaces them.

import { atMost, hasErrorCode, isKind, messageOf, millis, SwarmError, sleep, wallTime } from "../../../base/index.ts";
import type { BackupSource, LastSnapshot } from "../../../gen/skep/v1/backup_record.ts";
import { type DumpCommand, TransferStep } from "../../../gen/skep/v1/transfer.ts";
import { nodeRepository, withPipefail } from "../../../model/index.ts";
import { type BackupPlan, backupPlansOf, changePoints, isInPool, type OwnedPoint } from "../../../store/index.ts";
import type { Work } from "../due.ts";
import { dumpTaskOf } from "../dump-task.ts";
import { holdMsMax, untilDue, untilStarted } from "../points/last-moment.ts";
import type { RunContext } from "../run.ts";
import { Displaced } from "../target.ts";
import { Copies, type Room } from "./copies.ts";
import { Home, type Member } from "./home.ts";
import { type Instant, lacksRoom, type Outcome, outcomeOf, type Report } from "./outcome.ts";
import { RemovedCopy, Uploads } from "./uploads.ts";

/** The time that a dump waits for a running task. */
const taskWaitMs = 120_000;
const pollMs = 500;
/** The time that a restore point waits for the target to respond. */
const claimWaitMs = 30_000;

const roomRemedy =
  "The disk has too little free space for a staging copy: free some space, or back up a dump with the label skep.backup.dump.";

export class VolumeRun {
  readonly #work: Work;
  readonly #context: RunContext;
  readonly #report: Report;
  readonly #home: Home;
  readonly #copies: Copies;
  readonly #uploads: Uploads;
  readonly #outcomes = new Map<BackupPlan, Outcome>();

  constructor(work: Work, report: Report, context: RunContext) {
    this.#work = work;
    this.#context = context;
    this.#report = report;
    this.#home = new Home(work, context);
    this.#copies = new Copies(this.#home, context);
    this.#uploads = new Uploads(work, this.#home, context);
  }

  /** @throws the failure of all volumes that have no outcome yet */
  async run(): Promise<void> {
    const { signal } = this.#context;
    const { point } = this.#work;
    // The *claim* shows that no other swarm has taken over the target. It is read while the node copies.
    // The upload cannot begin beside it, because restic writes to the target as soon as it has derived its key.
    const claimed = this.#requireClaim();
    claimed.catch(() => undefined);
    try {
      // `point` is set if the run takes a deploy's restore point. With `at`, it is copied, and only its upload is left.
      if (point?.at) await this.#uploadPoints({ timeMs: millis(point.at), pauseMs: 0 }, claimed);
      else await this.#saveFiles(await this.#saveDumps(claimed), claimed);
    } finally {
      // A script may restore as soon as it hears an outcome, and the cleanup keeps the volumes locked.
      if (this.#outcomes.size > 0) await this.#home.cleanUp(signal);
      for (const [plan, outcome] of this.#outcomes) await this.#report(plan, outcome);
    }
  }

  cleanUp(signal: AbortSignal): Promise<void> {
    return this.#home.cleanUp(signal);
  }

  async #requireClaim(): Promise<void> {
    const { target, clock, signal } = this.#context;
    const claimed = target.requireClaim(signal).then(() => true);
    const { point } = this.#work;
    if (!(await (point && !point.at ? atMost(clock, claimWaitMs, claimed) : claimed)))
      throw new SwarmError("Unavailable", `the backup target did not respond within ${claimWaitMs / 1_000} s`);
  }

  /** Stores the time of the points, which lets their tasks start, and uploads their copies. */
  async #uploadPoints(instant: Instant, claimed: Promise<void>): Promise<void> {
    const { writer, pacing, signal } = this.#context;
    const { plans, point } = this.#work;
    const volumes = plans.map(({ id }) => id);
    for (const id of volumes) this.#home.kept.add(id);
    const copied = { at: wallTime(instant.timeMs), run: this.#home.moveId, nodeId: this.#home.id };
    if (point && !point.at) await writer.update((tx) => changePoints(tx, point, volumes, copied));
    // A node that has lost its leader keeps a copy only if a step asks for it soon.
    else
      await Promise.allSettled(
        volumes.map((id) => this.#home.step(id, { step: TransferStep.PREPARE, isSnapshot: true })),
      );
    // `isHeld`: the volumes' writers are still paused, and resume once the deploy's tasks have started.
    if (point && instant.isHeld) await this.#endPause(point);
    for (const plan of plans) {
      const outcome = await outcomeOf(claimed.then(() => this.#uploadPoint(plan, instant)));
      const error = "error" in outcome ? outcome.error : undefined;
      if (error instanceof Displaced) throw error;
      signal.throwIfAborted();
      const isLost = error instanceof RemovedCopy || lacksRoom(error);
      // After a failed upload, the copy stays for another try, unless it is gone or the disk is short of space.
      const keepsCopy = "error" in outcome && !isLost && pacing.mayRetryUpload(plan.id);
      if (!keepsCopy) this.#home.kept.delete(plan.id);
      this.#outcomes.set(plan, "error" in outcome ? { error, keepsCopy } : outcome);
    }
  }

  async #endPause(point: OwnedPoint): Promise<void> {
    await untilStarted(point, this.#context, this.#context.signal);
    // The node ends the pause by itself a little later.
    const result = await this.#home.step(point.volume, { step: TransferStep.RESUME }).catch(() => undefined);
    if (result) this.#copies.pauseOf(point.volume, result);
  }

  /**
   * Delays the pause until the target has answered, so that an unreachable one costs the tasks no pause. A restore
   * point also waits for the last moment before the deploy's tasks start.
   */
  async #untilPauseIsDue(claimed: Promise<void>): Promise<void> {
    const { point, plans } = this.#work;
    await claimed;
    if (point)
      await untilDue(
        point,
        plans.map(({ id }) => id),
        this.#context,
        this.#context.signal,
      );
  }

  async #uploadPoint(plan: BackupPlan, instant: Instant): Promise<LastSnapshot> {
    const { target, signal } = this.#context;
    // An earlier try may have saved the snapshot, and failed to report it.
    const mayBeSaved = this.#work.point?.at && plan.record.isPrepared;
    const listed = mayBeSaved ? await target.restic.snapshots(target.repositoryOf(plan.id), signal) : [];
    const { id, bytes = 0 } = listed.find(({ run }) => run === this.#home.moveId) ?? {};
    if (id) return { id, bytes, at: wallTime(instant.timeMs), isEmpty: false, pauseMs: 0, isDump: false };
    return this.#uploads.uploadCopy({ plan, source: await this.#home.sourceOf(plan) }, instant);
  }

  /** Returns the plans whose files are still to be saved. */
  async #saveDumps(claimed: Promise<void>): Promise<readonly BackupPlan[]> {
    const { plans } = this.#work;
    for (const plan of plans.filter(({ dump }) => dump)) {
      await claimed;
      try {
        const dump = await this.#dumpCommand(plan);
        if (dump === undefined) continue;
        this.#outcomes.set(plan, {
          last: await this.#uploads.uploadDump({ plan, source: await this.#home.sourceOf(plan) }, dump),
        });
      } catch (error) {
        this.#outcomes.set(plan, { error });
      }
    }
    return plans.filter((plan) => !this.#outcomes.has(plan));
  }

  /** Undefined: the files are saved, because the service has no task, or has lost the label. */
  async #dumpCommand({ id }: BackupPlan): Promise<DumpCommand | undefined> {
    const { store, clock, signal } = this.#context;
    for (const endMs = clock.monotonic() + taskWaitMs; ; await sleep(clock, pollMs, signal)) {
      const plan = backupPlansOf(store).find((each) => each.id === id);
      if (plan?.row?.home !== this.#home.id)
        throw new SwarmError("Aborted", `volume ${id} was moved during its backup`);
      const task = dumpTaskOf(store, plan);
      if (task === "idle" || plan.dump === undefined) return undefined;
      if (task !== "starting") return { taskId: task.id, argv: withPipefail(plan.dump) };
      if (clock.monotonic() >= endMs)
        throw new SwarmError(
          "FailedPrecondition",
          `service ${plan.service?.name} has no running task in which to run the dump command`,
        );
    }
  }

  async #saveFiles(plans: readonly BackupPlan[], claimed: Promise<void>): Promise<void> {
    const members: Member[] = [];
    for (const plan of plans) {
      await this.#prepare(plan).then(
        (source) => members.push({ plan, source }),
        // A part of a group is no restore point.
        (error: unknown) => (this.#work.point ? Promise.reject(error) : this.#report(plan, { error })),
      );
    }
    // Files that are not due themselves are saved only beside a dump or a due volume of their group.
    const followsDump = [...this.#outcomes.values()].some((outcome) => "last" in outcome);
    if (!members.some(({ plan }) => followsDump || this.#work.due.has(plan.id))) return;
    try {
      for (const [{ plan }, outcome] of await this.#saveInSomeWay(members, claimed)) this.#outcomes.set(plan, outcome);
    } catch (error) {
      const services = [...Map.groupBy(members, ({ plan }) => plan.service?.id).values()];
      // Separate pauses cannot help a single service, and would not give a restore point its single instant.
      const isWhole = services.length === 1 || this.#work.point !== undefined;
      if (isWhole || this.#context.signal.aborted || isKind(error, "Unavailable")) throw error;
      await claimed;
      // @log The backups of the group's services are from different instants.
      this.#context.log.warn("backing up a group in separate pauses", {
        volume: members[0]?.plan.id,
        reason: messageOf(error),
      });
      for (const own of services) await this.#saveSeparately(own, claimed);
    }
  }

  /** Saves one service's volumes, so that a member that is too busy or keeps restarting costs the others no backup. */
  async #saveSeparately(members: readonly Member[], claimed: Promise<void>): Promise<void> {
    await this.#home.cleanUp(this.#context.signal);
    const outcomes = await this.#saveInSomeWay(members, claimed).catch((error: unknown) =>
      members.map((member) => [member, { error }] as const),
    );
    for (const [{ plan }, outcome] of outcomes)
      this.#outcomes.set(plan, "last" in outcome ? { last: { ...outcome.last, isSeparate: true } } : outcome);
  }

  async #prepare(plan: BackupPlan): Promise<BackupSource> {
    const { target } = this.#context;
    const repository = nodeRepository(target.restic, target.repositoryOf(plan.id));
    await this.#home.step(plan.id, { step: TransferStep.CHECK, repository });
    return this.#home.sourceOf(plan);
  }

  /** Tries a copy in spare room, then no copy, and last a copy that leaves the tasks no more than their room. */
  async #saveInSomeWay(members: readonly Member[], claimed: Promise<void>): Promise<Map<Member, Outcome>> {
    // The node reads a snapshot of the pool, which needs no copy.
    if (!this.#work.point && members.every(({ plan }) => isInPool(plan.row)))
      return this.#saveFromPool(members, claimed);
    try {
      return await this.#saveCopies(members, claimed, "spare");
    } catch (error) {
      if (!lacksRoom(error)) throw error;
      this.#context.log.info("backing up without a copy", { volume: members[0]?.plan.id, reason: messageOf(error) });
    }
    try {
      return await this.#saveInPlace(members, claimed);
    } catch (error) {
      if (!hasErrorCode(error, "long-pause")) throw error;
      return this.#saveCopies(members, claimed, "tight").catch((last: unknown) => {
        throw lacksRoom(last) ? new SwarmError("DeadlineExceeded", `${messageOf(error)}. ${roomRemedy}`) : last;
      });
    }
  }

  /** Fails for all members if one copy loses its room, because their backups must show one moment. */
  async #saveCopies(members: readonly Member[], claimed: Promise<void>, room: Room): Promise<Map<Member, Outcome>> {
    await this.#copies.requireRoom(members, room);
    const instant = await this.#copies.copy(
      members,
      () => this.#untilPauseIsDue(claimed),
      this.#work.point && holdMsMax,
    );
    const outcomes = new Map<Member, Outcome>();
    if (this.#work.point) return this.#uploadPoints(instant, claimed).then(() => outcomes);
    for (const member of members) {
      const outcome = await outcomeOf(this.#uploads.uploadCopy(member, instant));
      if ("error" in outcome && lacksRoom(outcome.error)) throw outcome.error;
      outcomes.set(member, outcome);
    }
    return outcomes;
  }

  /** All uploads begin at once, because a restore point is sure to stay only while it is being read. */
  async #saveFromPool(members: readonly Member[], claimed: Promise<void>): Promise<Map<Member, Outcome>> {
    const volumes = members.map(({ plan }) => plan.id);
    const result = await this.#copies.draftInPool(volumes);
    const pauseMs = this.#copies.pauseOf(volumes.join(", "), result);
    const upload = async (member: Member, at: number) =>
      [member, await outcomeOf(this.#uploads.publish(member, result.drafts[at], pauseMs, claimed))] as const;
    const outcomes = await Promise.all(members.map(upload));
    // Without the claim, the whole run fails.
    await claimed;
    return new Map(outcomes);
  }

  async #saveInPlace(members: readonly Member[], claimed: Promise<void>): Promise<Map<Member, Outcome>> {
    const { signal } = this.#context;
    const volumes = members.map(({ plan }) => plan.id);
    await this.#home.cleanUp(signal);
    await this.#untilPauseIsDue(claimed);
    const result = await this.#copies.draft(volumes);
    const pauseMs = this.#copies.pauseOf(volumes.join(", "), result);
    const outcomes = new Map<Member, Outcome>();
    for (const [at, member] of members.entries())
      outcomes.set(member, await outcomeOf(this.#uploads.publish(member, result.drafts[at], pauseMs, claimed)));
    return outcomes;
  }
}
