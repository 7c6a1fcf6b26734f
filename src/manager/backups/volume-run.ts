// Saves the volumes of one group: first the dumps, and then the files in one shared pause. Applications write a file
// before the row that refers to it, so in this order every dumped row has its file.
//
// A staging copy gives the shortest pause, and keeps the target out of it. Without spare room, restic reads the volumes
// where they are. In both ways, a node that knows the last snapshot reads only what has changed since.
//
// If a pause would be too long, each service gets its own. A service that is still too busy fails its backup, until
// that is overdue. Then its containers are stopped for the last pass of a staging copy.
//
// A restore point lets its deploy go on as soon as the staging copies are complete. From then on they are the only
// source: they outlast a failed upload and a change of leader, and no other way of saving replaces them.

import {
  atMost,
  hasErrorCode,
  isKind,
  isNoSpace,
  messageOf,
  millis,
  newId,
  SwarmError,
  sleep,
  wallTime,
} from "../../base/index.ts";
import type { BackupSource, LastSnapshot } from "../../gen/skep/v1/backup_record.ts";
import { NodeState } from "../../gen/skep/v1/objects.ts";
import {
  type Draft,
  type DumpCommand,
  NewSnapshot,
  type TransferResult,
  TransferStep,
  type TreeSize,
} from "../../gen/skep/v1/transfer.ts";
import {
  dataName,
  hasSpareRoom,
  mayStartEmpty,
  mayStopForBackup,
  nodeRepository,
  withPipefail,
} from "../../model/index.ts";
import { type BackupPlan, backupPlansOf, backupRecordOf, changePoints, isInPool, specOf } from "../../store/index.ts";
import { hostnamesForBackup, StagingSnapshot, type StepOrder } from "../volumes/transfer/index.ts";
import { isIncidental, type Work } from "./due.ts";
import { dumpTaskOf } from "./dump-task.ts";
import type { FoundData } from "./generation.ts";
import { beginSnapshot, prepareRepository, type RunContext } from "./run.ts";
import { baselineOf, contentsOf, isUsuallyEmptied, leastBytes, suddenLoss } from "./sudden-loss.ts";
import { Displaced } from "./target.ts";

/** @limit Backups: time that a dump waits for a running task */
const taskWaitMs = 120_000;
const pollMs = 500;
/** @limit Backups: time that a restore point waits for the target to respond */
const claimWaitMs = 30_000;

const pauseRemedy =
  "Skep retries, and stops the task for the last pass once the backup is overdue. To avoid that, back up a dump with the label skep.backup.dump, or keep the engine's data on XFS, which supports reflink copies.";
const roomRemedy =
  "The disk has too little free space for a staging copy: free some space, or back up a dump with the label skep.backup.dump.";

/** Each volume gets one outcome, unless it only came along with volumes that all failed. */
export type Report = (plan: BackupPlan, outcome: Outcome) => Promise<void>;
type Outcome = { last: LastSnapshot } | Failure;

export interface Failure {
  readonly error: unknown;
  /** Present once a restore point has its copy. True: the upload is tried again. */
  readonly keepsCopy?: boolean;
}

class RemovedCopy extends SwarmError {
  constructor(volume: string) {
    super("Aborted", `the staging copy of ${volume} was removed`);
  }
}

type Room = "spare" | "tight";

interface Member {
  readonly plan: BackupPlan;
  readonly source: BackupSource;
}

/** The instant that a copy shows, and how long the writers were paused for it. */
interface Instant {
  readonly timeMs: number;
  readonly pauseMs: number;
}

interface Upload extends Pick<TransferResult, "saved" | "shortBytes"> {
  readonly timeMs: number;
  readonly generation: number;
}

export class VolumeRun {
  readonly #work: Work;
  readonly #context: RunContext;
  readonly #report: Report;
  readonly #home: string;
  readonly #moveId: string;
  /** The id of each volume's last snapshot. */
  readonly #parents: Record<string, string>;
  readonly #outcomes = new Map<BackupPlan, Outcome>();
  /** The volumes whose staging copy is a restore point that is not uploaded yet. */
  readonly #kept = new Set<string>();
  #mayHaveRemains = false;

  constructor(work: Work, report: Report, context: RunContext) {
    this.#work = work;
    this.#context = context;
    this.#report = report;
    this.#home = work.plans[0]?.row?.home ?? "";
    this.#moveId = work.point?.run || newId(context.random);
    this.#parents = Object.fromEntries(
      work.plans.flatMap(({ id, record: { isPrepared, last } }) => (isPrepared && last ? [[id, last.id]] : [])),
    );
  }

  /** @throws the failure of all volumes that have no outcome yet */
  async run(): Promise<void> {
    const { signal } = this.#context;
    const { point } = this.#work;
    // The claim is read while the node copies.
    const claimed = this.#requireClaim();
    claimed.catch(() => undefined);
    try {
      if (point?.at) await this.#uploadPoints({ timeMs: millis(point.at), pauseMs: 0 }, claimed);
      else await this.#saveFiles(await this.#saveDumps(claimed), claimed);
    } finally {
      // A script may restore as soon as it hears an outcome, and the cleanup keeps the volumes locked.
      if (this.#outcomes.size > 0) await this.cleanUp(signal);
      for (const [plan, outcome] of this.#outcomes) await this.#report(plan, outcome);
    }
  }

  /** Removes the staging copies. A node that has lost the leader removes them itself. */
  async cleanUp(signal: AbortSignal): Promise<void> {
    if (!this.#mayHaveRemains || this.#isHomeDown) return;
    const moveId = this.#moveId;
    const from = this.#home;
    const to = this.#home;
    const { copier } = this.#context;
    const volumes = this.#work.plans.flatMap(({ id }) => (this.#kept.has(id) ? [] : id));
    await Promise.all(volumes.map((volume) => copier.discard({ volume, moveId, from, to }, signal)));
    this.#mayHaveRemains = signal.aborted;
  }

  async #requireClaim(): Promise<void> {
    const { target, clock, signal } = this.#context;
    const claimed = target.requireClaim(signal).then(() => true);
    const { point } = this.#work;
    if (!(await (point && !point.at ? atMost(clock, claimWaitMs, claimed) : claimed)))
      throw new SwarmError("Unavailable", `the backup target did not respond within ${claimWaitMs / 1_000} s`);
  }

  /** Stores the time of the points, which lets their deploy go on, and uploads their copies. */
  async #uploadPoints(instant: Instant, claimed: Promise<void>): Promise<void> {
    const { writer, pacing, signal } = this.#context;
    const { plans, point } = this.#work;
    const volumes = plans.map(({ id }) => id);
    for (const id of volumes) this.#kept.add(id);
    const copied = { at: wallTime(instant.timeMs), run: this.#moveId, nodeId: this.#home };
    if (point && !point.at) await writer.update((tx) => changePoints(tx, point.release.id, volumes, copied));
    // A node that has lost its leader keeps a copy only if a step asks for it soon.
    else
      await Promise.allSettled(volumes.map((id) => this.#step(id, { step: TransferStep.PREPARE, isSnapshot: true })));
    for (const plan of plans) {
      const outcome = await outcomeOf(claimed.then(() => this.#uploadPoint(plan, instant)));
      const error = "error" in outcome ? outcome.error : undefined;
      if (error instanceof Displaced) throw error;
      signal.throwIfAborted();
      const isLost = error instanceof RemovedCopy || lacksRoom(error);
      const keepsCopy = "error" in outcome && !isLost && pacing.mayRetryUpload(plan.id);
      if (!keepsCopy) this.#kept.delete(plan.id);
      this.#outcomes.set(plan, "error" in outcome ? { error, keepsCopy } : outcome);
    }
  }

  async #uploadPoint(plan: BackupPlan, instant: Instant): Promise<LastSnapshot> {
    const { target, signal } = this.#context;
    // An earlier try may have saved the snapshot, and failed to report it.
    const mayBeSaved = this.#work.point?.at && plan.record.isPrepared;
    const listed = mayBeSaved ? await target.restic.snapshots(target.repositoryOf(plan.id), signal) : [];
    const { id, bytes = 0 } = listed.find(({ run }) => run === this.#moveId) ?? {};
    if (id) return { id, bytes, at: wallTime(instant.timeMs), isEmpty: false, pauseMs: 0, isDump: false };
    return this.#uploadCopy({ plan, source: await this.#sourceOf(plan) }, instant);
  }

  /** Returns the plans whose files are still to be saved. */
  async #saveDumps(claimed: Promise<void>): Promise<readonly BackupPlan[]> {
    const { plans } = this.#work;
    for (const plan of plans.filter(({ dump }) => dump)) {
      await claimed;
      try {
        const dump = await this.#dumpCommand(plan);
        if (dump === undefined) continue;
        this.#outcomes.set(plan, { last: await this.#uploadDump({ plan, source: await this.#sourceOf(plan) }, dump) });
      } catch (error) {
        this.#outcomes.set(plan, { error });
      }
    }
    return plans.filter((plan) => !this.#outcomes.has(plan));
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
    const followsDump = [...this.#outcomes.values()].some((outcome) => "last" in outcome);
    if (!members.some(({ plan }) => followsDump || this.#work.due.has(plan.id))) return;
    try {
      for (const [{ plan }, outcome] of await this.#saveInSomeWay(members, claimed)) this.#outcomes.set(plan, outcome);
    } catch (error) {
      const services = [...Map.groupBy(members, ({ plan }) => plan.service?.id).values()];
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
    await this.cleanUp(this.#context.signal);
    const outcomes = await this.#saveInSomeWay(members, claimed).catch((error: unknown) =>
      members.map((member) => [member, { error }] as const),
    );
    for (const [{ plan }, outcome] of outcomes)
      this.#outcomes.set(plan, "last" in outcome ? { last: { ...outcome.last, isSeparate: true } } : outcome);
  }

  async #prepare(plan: BackupPlan): Promise<BackupSource> {
    const { target } = this.#context;
    const repository = nodeRepository(target.restic, target.repositoryOf(plan.id));
    await this.#step(plan.id, { step: TransferStep.CHECK, repository });
    return this.#sourceOf(plan);
  }

  /** Tries a copy in spare room, then no copy, and last a copy that leaves the tasks no more than their room. */
  async #saveInSomeWay(members: readonly Member[], claimed: Promise<void>): Promise<Map<Member, Outcome>> {
    // The node reads a snapshot of the pool, which needs no copy.
    if (!this.#work.point && members.every(({ plan }) => isInPool(plan.row)))
      return this.#saveInPlace(members, claimed);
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
    await this.#requireRoom(members, room);
    const instant = await this.#copy(members, claimed);
    const outcomes = new Map<Member, Outcome>();
    if (this.#work.point) return this.#uploadPoints(instant, claimed).then(() => outcomes);
    for (const member of members) {
      const outcome = await outcomeOf(this.#uploadCopy(member, instant));
      if ("error" in outcome && lacksRoom(outcome.error)) throw outcome.error;
      outcomes.set(member, outcome);
    }
    return outcomes;
  }

  /** Makes the empty staging copies, and throws unless all of them fit together. */
  async #requireRoom(members: readonly Member[], room: Room): Promise<void> {
    const { copier } = this.#context;
    const sum = { bytes: 0, files: 0 };
    for (const volume of members.map(({ plan }) => plan.id)) {
      const { size, changedBytes } = await this.#step(volume, { step: TransferStep.SCAN, parents: this.#parents });
      const staging = await this.#step(volume, { step: TransferStep.PREPARE, isSnapshot: true });
      sum.bytes += staging.canClone ? 0 : changedBytes;
      sum.files += size?.files ?? 0;
      if (room === "tight") copier.checkFreeSpace({ volume, to: this.#home, isSnapshot: true }, sum, staging);
      else if (staging.free && !hasSpareRoom(sum, staging.free))
        throw new SwarmError("ResourceExhausted", "a staging copy would leave too little disk space for the tasks");
    }
  }

  async #saveInPlace(members: readonly Member[], claimed: Promise<void>): Promise<Map<Member, Outcome>> {
    const { signal } = this.#context;
    const volumes = members.map(({ plan }) => plan.id);
    await this.cleanUp(signal);
    await claimed;
    const result = await this.#draft(volumes);
    const pauseMs = this.#pauseOf(volumes.join(", "), result);
    const outcomes = new Map<Member, Outcome>();
    for (const [at, member] of members.entries())
      outcomes.set(member, await outcomeOf(this.#publish(member, result.drafts[at], pauseMs)));
    return outcomes;
  }

  async #draft(volumes: readonly string[]): Promise<TransferResult> {
    const { target, jobs, clock, progress } = this.#context;
    const repositories = [];
    for (const id of volumes)
      repositories.push(
        nodeRepository(target.restic, target.repositoryOf(id), await prepareRepository(id, this.#context)),
      );
    const [volume = "", ...companions] = volumes;
    progress("uploading");
    return this.#step(volume, {
      step: TransferStep.DRAFT,
      companions,
      repositories,
      parents: this.#parents,
      snapshot: NewSnapshot.fromPartial({ timeMs: Math.floor(clock.now()), hostname: jobs.nameOf(this.#home) }),
      onProgress: ({ doneBytes, totalBytes }) => progress("uploading", doneBytes, totalBytes),
    });
  }

  async #publish(member: Member, draft: Draft | undefined, pauseMs: number): Promise<LastSnapshot> {
    if (draft?.tree === undefined) throw new SwarmError("Internal", "the node did not report a draft snapshot");
    await this.#requireSameSource(member);
    const size = { bytes: draft.tree.diskBytes, files: draft.tree.files };
    return this.#uploadFiles(member, size, { timeMs: draft.timeMs, pauseMs }, draft);
  }

  /** Fills the staging copies. A target that does not answer costs the tasks no pause. */
  async #copy(members: readonly Member[], claimed: Promise<void>): Promise<Instant> {
    const { random, clock, log, progress } = this.#context;
    const mayStop =
      new Set(members.map(({ plan }) => plan.service?.id)).size === 1 &&
      members.some(({ plan }) => mayStopForBackup(plan.record, plan.pattern, clock.now()));
    let requestedMs = 0;
    const [volume = "", ...companions] = members.map(({ plan }) => plan.id);
    const snapshot = new StagingSnapshot({
      step: async (order) => {
        if (order.quiesce) await claimed;
        requestedMs = Math.floor(clock.now());
        return this.#step(volume, { ...order, companions, parents: this.#parents });
      },
      progress: () => progress("copying"),
      random,
      skipsIdlePause: true,
      refuseStop: (why) => {
        if (why.code !== "long-pause") return why;
        return mayStop ? undefined : new SwarmError(why.kind, `${why.message}. ${pauseRemedy}`, { code: why.code });
      },
    });
    const { result, whyStopped } = await snapshot.take();
    // @log The backup was overdue, and the volume changes too fast for a pause. A dump needs neither.
    if (whyStopped) log.warn("tasks were stopped for a backup", { volume, reason: whyStopped });
    // The request's latency makes this time too early at worst, so no later write seems to be in the backup.
    return { timeMs: requestedMs + (result.copiedAfterMs ?? 0), pauseMs: this.#pauseOf(volume, result) };
  }

  #pauseOf(volume: string, { quiescedMs, notResumed }: TransferResult): number {
    const { log } = this.#context;
    // @log Skep retries. If this recurs, fix the cause that the line gives.
    if (notResumed) log.warn("a task may still be paused after its backup", { volume, reason: notResumed });
    return quiescedMs;
  }

  async #requireSameSource({ plan, source }: Member): Promise<void> {
    if ((await this.#sourceOf(plan)).mark !== source.mark)
      throw new SwarmError("Aborted", `${dataName(plan.id)} was replaced during its backup`);
  }

  async #uploadCopy(member: Member, instant: Instant): Promise<LastSnapshot> {
    await this.#requireSameSource(member);
    const { size, pass } = await this.#step(member.plan.id, { step: TransferStep.PREPARE, isSnapshot: true });
    // A copy that was removed and made again must not pass for an emptied volume.
    if (size && pass === "") throw new RemovedCopy(member.plan.id);
    return this.#uploadFiles(member, size, instant);
  }

  async #uploadFiles(
    member: Member,
    size: TreeSize | undefined,
    { timeMs, pauseMs }: Instant,
    draft?: Draft,
  ): Promise<LastSnapshot> {
    const { store, clock } = this.#context;
    const record = backupRecordOf(store, member.plan.id);
    const { contents, loss } = await this.#compareFiles(member.plan, size);
    // The volume's own directory is an entry too.
    const isEmpty = size !== undefined && size.files <= 1;
    const found = { isEmpty: isEmpty && !isUsuallyEmptied(record, clock.now()), loss };
    const upload = await this.#upload(member, found, { draft, timeMs });
    const saved = { ...savedOf(upload), ...(draft?.saved && { bytes: draft.saved.bytes }) };
    const image = this.#imageOf(member.plan);
    return {
      ...saved,
      isEmpty,
      pauseMs,
      isDump: false,
      image,
      contents: { ...contents, generation: upload.generation },
    };
  }

  #imageOf({ service }: BackupPlan): string | undefined {
    return service && specOf(this.#context.store, service).task?.container?.image;
  }

  async #compareFiles(plan: BackupPlan, size: TreeSize | undefined) {
    const { id, mayShrink } = plan;
    const { store, clock } = this.#context;
    const record = backupRecordOf(store, id);
    const { ages } = await this.#step(id, { step: TransferStep.CHECK, agesAtMs: millis(record.last?.at) });
    const contents = contentsOf(size?.bytes ?? 0, ages);
    const loss = mayShrink ? undefined : suddenLoss(record, contents, false, clock.now());
    const before = record.last?.image;
    const image = this.#imageOf(plan);
    return { contents, loss: loss && before && image && before !== image ? { ...loss, hasNewImage: true } : loss };
  }

  /** The first dump after a backup or restore of files has no dump to compare with, so the files are compared. */
  async #lossBeforeFirstDump(plan: BackupPlan): Promise<FoundData["loss"]> {
    if (baselineOf(backupRecordOf(this.#context.store, plan.id), false) === undefined) return undefined;
    const { size } = await this.#step(plan.id, { step: TransferStep.SCAN });
    return size && (await this.#compareFiles(plan, size)).loss;
  }

  /** Saves a dump. Only its end shows a loss, so the node drops such a dump, and it runs again in a new generation. */
  async #uploadDump(member: Member, dump: DumpCommand): Promise<LastSnapshot> {
    const { store, clock } = this.#context;
    const record = backupRecordOf(store, member.plan.id);
    const nowMs = clock.now();
    const guarded = { ...dump, leastBytes: member.plan.mayShrink ? 0 : leastBytes(record, true, nowMs) };
    const found = { isEmpty: false, loss: await this.#lossBeforeFirstDump(member.plan) };
    let upload = await this.#upload(member, found, { dump: guarded });
    if (upload.shortBytes !== undefined) {
      const loss = suddenLoss(record, contentsOf(upload.shortBytes), true, nowMs);
      upload = await this.#upload(member, { isEmpty: false, loss }, { dump });
    }
    const saved = savedOf(upload);
    const contents = { ...contentsOf(saved.bytes), generation: upload.generation };
    return { ...saved, isEmpty: false, pauseMs: 0, isDump: true, contents };
  }

  async #upload(
    { plan, source }: Member,
    found: Pick<FoundData, "isEmpty" | "loss">,
    content: { readonly dump?: DumpCommand; readonly draft?: Draft | undefined; readonly timeMs?: number },
  ): Promise<Upload> {
    const { target, jobs, clock, progress } = this.#context;
    const { dump, draft, timeMs = Math.floor(clock.now()) } = content;
    const begun = await beginSnapshot(plan.record, { source, ...found }, this.#context);
    const { generation, number, isUnconfirmed, nodeKeyId } = begun;
    const hostname = jobs.nameOf(this.#home);
    const writer = target.settings.claim;
    const step = dump ? "dumping" : "uploading";
    progress(step);
    const { saved, shortBytes } = await this.#step(plan.id, {
      ...(dump ? { step: TransferStep.DUMP, dump } : stepOfFiles(draft)),
      repository: nodeRepository(target.restic, target.repositoryOf(plan.id), nodeKeyId),
      snapshot: {
        timeMs,
        generation,
        number,
        isUnconfirmed,
        hostname,
        writer,
        run: this.#moveId,
        isIncidental: isIncidental(plan, this.#work),
        replicaHostnames: dump ? undefined : hostnamesForBackup(plan.id, this.#home, this.#context),
      },
      onProgress: ({ doneBytes, totalBytes }) => progress(step, doneBytes, totalBytes),
    });
    return { saved, shortBytes, timeMs, generation };
  }

  /** Asks the home which copy it has, because the row may be a minute old. */
  async #sourceOf({ id }: BackupPlan): Promise<BackupSource> {
    const { store, volumes, jobs } = this.#context;
    const [answer] = await volumes.list({ names: [id], nodeIds: [this.#home], marks: [] });
    const home = jobs.nameOf(this.#home);
    if (!answer?.copies)
      throw new SwarmError("Unavailable", `node ${home} ${answer?.unanswered.message ?? "has left"}`);
    const copy = answer.copies.find(({ name }) => name === id);
    if (copy === undefined) throw new SwarmError("FailedPrecondition", `volume ${id} is missing on ${home}`);
    const row = store.table("volume").get(id);
    if (row?.home !== this.#home) throw new SwarmError("Aborted", `volume ${id} was moved during its backup`);
    const known = row.copy?.mark;
    if (known && !copy.mark)
      throw new SwarmError("FailedPrecondition", `${home} cannot read the identity marker of volume ${id}`);
    if (known && copy.mark !== known && !mayStartEmpty(row))
      throw new SwarmError(
        "FailedPrecondition",
        `volume ${id} was replaced on ${home} by a different one with the same name`,
      );
    return { nodeId: this.#home, mark: copy.mark ?? "" };
  }

  /** Undefined: the files are saved, because the service has no task, or has lost the label. */
  async #dumpCommand({ id }: BackupPlan): Promise<DumpCommand | undefined> {
    const { store, clock, signal } = this.#context;
    for (const endMs = clock.monotonic() + taskWaitMs; ; await sleep(clock, pollMs, signal)) {
      const plan = backupPlansOf(store).find((each) => each.id === id);
      if (plan?.row?.home !== this.#home) throw new SwarmError("Aborted", `volume ${id} was moved during its backup`);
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

  get #isHomeDown(): boolean {
    return this.#context.store.table("node").get(this.#home)?.status?.state === NodeState.DOWN;
  }

  async #step(volume: string, order: StepOrder): Promise<TransferResult> {
    const { jobs, signal } = this.#context;
    // A timeout for each member would keep the group locked while a user tries to restore it.
    if (this.#isHomeDown) throw new SwarmError("Unavailable", `node ${jobs.nameOf(this.#home)} is down`);
    this.#mayHaveRemains = true;
    return jobs.run(this.#home, { volume, moveId: this.#moveId, ...order }, signal);
  }
}

function lacksRoom(error: unknown): boolean {
  return isKind(error, "ResourceExhausted") || isNoSpace(error);
}

function savedOf({ saved, timeMs }: Upload): Pick<LastSnapshot, "id" | "at" | "bytes"> {
  if (!saved?.id) throw new SwarmError("Internal", "the node did not report a snapshot");
  return { id: saved.id, at: wallTime(timeMs), bytes: saved.bytes };
}

function stepOfFiles(draft: Draft | undefined) {
  if (!draft?.saved || !draft.tree) return { step: TransferStep.UPLOAD };
  return { step: TransferStep.PUBLISH, snapshotId: draft.saved.id, tree: draft.tree };
}

function outcomeOf(saving: Promise<LastSnapshot>): Promise<Outcome> {
  return saving.then(
    (last) => ({ last }),
    (error: unknown) => ({ error }),
  );
}
