// Saves volumes of one home: their files after one shared pause, or a dump.

import { messageOf, newId, SwarmError, sleep, wallTime } from "../../base/index.js";
import type { BackupSource, LastSnapshot } from "../../gen/skep/v1/backup_record.js";
import { type DumpCommand, type TransferResult, TransferStep } from "../../gen/skep/v1/transfer.js";
import { mayStartEmpty, nodeRepository } from "../../model/index.js";
import { type BackupPlan, backupPlansOf } from "../../store/index.js";
import { Snapshot, type StepOrder } from "../volumes/transfer/index.js";
import type { Work } from "./due.js";
import { dumpTaskOf } from "./dump-task.js";
import { beginSnapshot, type RunContext } from "./run.js";

/** @limit Backups: wait of a dump for a running task */
const taskWaitMs = 120_000;
const pollMs = 500;

const pauseRemedy =
  "Save a dump with the label skep.backup.dump, or keep the engine's data on XFS, which clones files.";

/** Each volume gets one outcome, unless it only came along with volumes that all failed. */
export type Report = (plan: BackupPlan, outcome: { last: LastSnapshot } | { error: unknown }) => Promise<void>;

interface Member {
  readonly plan: BackupPlan;
  readonly source: BackupSource;
}

export class VolumeRun {
  readonly #work: Work;
  readonly #context: RunContext;
  readonly #report: Report;
  readonly #home: string;
  readonly #moveId: string;

  constructor(work: Work, report: Report, context: RunContext) {
    this.#work = work;
    this.#context = context;
    this.#report = report;
    this.#home = work.plans[0]?.row?.home ?? "";
    this.#moveId = newId(context.random);
  }

  /** @throws the failure of all volumes that have no outcome yet */
  async run(): Promise<void> {
    const { target, signal } = this.#context;
    const [first] = this.#work.plans;
    // The claim is read while the node copies.
    const claimed = target.requireClaim(signal);
    claimed.catch(() => undefined);
    const dump = first?.dump && (await this.#dumpCommand(first));
    if (first === undefined || dump === undefined) return this.#saveFiles(claimed);
    const member = { plan: first, source: await this.#sourceOf(first) };
    await claimed;
    await this.#report(first, { last: await this.#upload(member, { isEmpty: false, pauseMs: 0 }, dump) });
  }

  /** Removes the staging copies. */
  async cleanUp(leadership: AbortSignal): Promise<void> {
    const [moveId, from, to] = [this.#moveId, this.#home, this.#home];
    for (const { id: volume } of this.#work.plans)
      await this.#context.copier.discard({ volume, moveId, from, to }, leadership);
  }

  async #saveFiles(claimed: Promise<void>): Promise<void> {
    const { plans, due } = this.#work;
    const members: Member[] = [];
    for (const plan of plans) {
      await this.#prepare(plan).then(
        (source) => members.push({ plan, source }),
        (error: unknown) => this.#report(plan, { error }),
      );
    }
    if (!members.some(({ plan }) => due.has(plan.id))) return;
    const pauseMs = await this.#copy(members, claimed);
    for (const member of members) {
      const outcome = await this.#uploadCopy(member, pauseMs).then(
        (last) => ({ last }),
        (error: unknown) => ({ error }),
      );
      await this.#report(member.plan, outcome);
    }
  }

  async #prepare(plan: BackupPlan): Promise<BackupSource> {
    const { copier, target } = this.#context;
    const { id: volume } = plan;
    const repository = nodeRepository(target.restic, target.repositoryOf(volume));
    await this.#step(volume, { step: TransferStep.CHECK, repository });
    const source = await this.#sourceOf(plan);
    const { size } = await this.#step(volume, { step: TransferStep.SCAN });
    const staging = await this.#step(volume, { step: TransferStep.PREPARE, isSnapshot: true });
    try {
      copier.checkFreeSpace({ volume, to: this.#home }, size, staging);
    } catch (error) {
      throw new SwarmError("ResourceExhausted", `${messageOf(error)}. A dump (skep.backup.dump) needs no space.`);
    }
    return source;
  }

  /** Returns the length of the pause. A target that does not answer costs the tasks no pause. */
  async #copy(members: readonly Member[], claimed: Promise<void>): Promise<number> {
    const { random, progress, log } = this.#context;
    const [volume = "", ...companions] = members.map(({ plan }) => plan.id);
    const snapshot = new Snapshot({
      step: async (order) => {
        if (order.quiesce) await claimed;
        return this.#step(volume, { ...order, companions });
      },
      progress: () => progress("copying"),
      random,
      refuseStop: (why) =>
        new SwarmError("DeadlineExceeded", why.includes("pause of") ? `${why}. ${pauseRemedy}` : why),
    });
    const { result } = await snapshot.take();
    // @log The node keeps trying to resume the container.
    if (result.notResumed)
      log.warn("a task may still be paused after its backup", { volume, reason: result.notResumed });
    return result.quiescedMs;
  }

  async #uploadCopy(member: Member, pauseMs: number): Promise<LastSnapshot> {
    const { plan, source } = member;
    if ((await this.#sourceOf(plan)).mark !== source.mark)
      throw new SwarmError("Aborted", `volume ${plan.id} was replaced during its backup`);
    const { size } = await this.#step(plan.id, { step: TransferStep.PREPARE, isSnapshot: true });
    // The volume's own folder is an entry too.
    return this.#upload(member, { isEmpty: size !== undefined && size.files <= 1, pauseMs });
  }

  async #upload(
    { plan, source }: Member,
    { isEmpty, pauseMs }: Pick<LastSnapshot, "isEmpty" | "pauseMs">,
    dump?: DumpCommand,
  ): Promise<LastSnapshot> {
    const { target, jobs, clock, progress } = this.#context;
    const timeMs = Math.floor(clock.now());
    const begun = await beginSnapshot(plan.record, { source, isEmpty }, this.#context);
    const { generation, number, isUnconfirmed, nodeKeyId } = begun;
    const [hostname, writer] = [jobs.nameOf(this.#home), target.settings.claim];
    const step = dump ? "dumping" : "uploading";
    progress(step);
    const { saved } = await this.#step(plan.id, {
      ...(dump ? { step: TransferStep.DUMP, dump } : { step: TransferStep.UPLOAD }),
      repository: nodeRepository(target.restic, target.repositoryOf(plan.id), nodeKeyId),
      snapshot: { timeMs, generation, number, isUnconfirmed, hostname, writer },
      onProgress: ({ doneBytes, totalBytes }) => progress(step, doneBytes, totalBytes),
    });
    if (!saved?.id) throw new SwarmError("Internal", `node ${hostname} named no snapshot`);
    return { id: saved.id, at: wallTime(timeMs), bytes: saved.bytes, isEmpty, pauseMs, isDump: dump !== undefined };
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
    if (known && !copy.mark) throw new SwarmError("FailedPrecondition", `${home} cannot read the mark of volume ${id}`);
    if (known && copy.mark !== known && !mayStartEmpty(row))
      throw new SwarmError("FailedPrecondition", `volume ${id} was replaced on ${home} by another of that name`);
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
      if (task !== "starting") return { taskId: task.id, argv: plan.dump };
      if (clock.monotonic() >= endMs)
        throw new SwarmError("FailedPrecondition", `service ${plan.service?.name} has no running task for the dump`);
    }
  }

  #step(volume: string, order: StepOrder): Promise<TransferResult> {
    const { jobs, signal } = this.#context;
    return jobs.run(this.#home, { volume, moveId: this.#moveId, ...order }, signal);
  }
}
