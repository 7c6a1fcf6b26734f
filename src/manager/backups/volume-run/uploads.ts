// Makes a backup of a staging copy, a draft or a dump, after comparing it with the last backup for a sudden loss of data.

import { millis, SwarmError, wallTime } from "../../../base/index.ts";
import type { LastSnapshot } from "../../../gen/skep/v1/backup_record.ts";
import {
  type Draft,
  type DumpCommand,
  type TransferResult,
  TransferStep,
  type TreeSize,
} from "../../../gen/skep/v1/transfer.ts";
import { nodeRepository } from "../../../model/index.ts";
import { type BackupPlan, backupRecordOf, specOf } from "../../../store/index.ts";
import { hostnamesForBackup } from "../../volumes/transfer/index.ts";
import { isIncidental, type Work } from "../due.ts";
import type { FoundData } from "../generation.ts";
import { beginSnapshot, type RunContext } from "../run.ts";
import { baselineOf, contentsOf, isUsuallyEmptied, leastBytes, suddenLoss } from "../sudden-loss.ts";
import type { Home, Member } from "./home.ts";
import type { Instant } from "./outcome.ts";

interface Upload extends Pick<TransferResult, "saved" | "shortBytes"> {
  readonly timeMs: number;
  readonly generation: number;
}

export class Uploads {
  readonly #work: Work;
  readonly #home: Home;
  readonly #context: RunContext;

  constructor(work: Work, home: Home, context: RunContext) {
    this.#work = work;
    this.#home = home;
    this.#context = context;
  }

  async uploadCopy(member: Member, instant: Instant): Promise<LastSnapshot> {
    await this.#home.requireSameSource(member);
    const { size, pass } = await this.#home.step(member.plan.id, { step: TransferStep.PREPARE, isSnapshot: true });
    // A copy that was removed and made again must not pass for an emptied volume.
    if (size && pass === "") throw new RemovedCopy(member.plan.id);
    return this.#uploadFiles(member, size, instant);
  }

  /**
   * Turns a *draft*, a snapshot that the node took in place and that does not count yet, into a backup. The
   * node's files are compared meanwhile, but nothing is stored or written before `claimed` has resolved.
   */
  async publish(
    member: Member,
    draft: Draft | undefined,
    pauseMs: number,
    claimed: Promise<void>,
  ): Promise<LastSnapshot> {
    if (draft?.tree === undefined) throw new SwarmError("Internal", "the node did not report a draft snapshot");
    await this.#home.requireSameSource(member);
    const size = { bytes: draft.tree.diskBytes, files: draft.tree.files };
    return this.#uploadFiles(member, size, { timeMs: draft.timeMs, pauseMs }, draft, claimed);
  }

  /**
   * Saves a dump. Its size is known only at its end. If it is so small that data seems lost, the node drops it, and it
   * runs again as the start of a new *generation*: a separate series of snapshots, which leaves the earlier ones
   * intact.
   */
  async uploadDump(member: Member, dump: DumpCommand): Promise<LastSnapshot> {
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

  async #uploadFiles(
    member: Member,
    size: TreeSize | undefined,
    { timeMs, pauseMs }: Instant,
    draft?: Draft,
    claimed?: Promise<void>,
  ): Promise<LastSnapshot> {
    const { store, clock } = this.#context;
    const record = backupRecordOf(store, member.plan.id);
    const { contents, loss } = await this.#compareFiles(member.plan, size);
    // The volume's own directory is an entry too.
    const isEmpty = size !== undefined && size.files <= 1;
    const found = { isEmpty: isEmpty && !isUsuallyEmptied(record, clock.now()), loss };
    await claimed;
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

  /**
   * The image that has written the files. A restore point is taken during a deploy, before the new image starts, so it
   * gets an earlier image than that of the current spec.
   */
  #imageOf({ service, record }: BackupPlan): string | undefined {
    if (this.#work.point?.at) return record.last?.image;
    if (this.#work.point && service?.awaitedPoint) return service.awaitedPoint.formerImage || undefined;
    return service && specOf(this.#context.store, service).task?.container?.image;
  }

  async #compareFiles(plan: BackupPlan, size: TreeSize | undefined) {
    const { id, mayShrink } = plan;
    const { store, clock } = this.#context;
    const record = backupRecordOf(store, id);
    const { ages } = await this.#home.step(id, { step: TransferStep.CHECK, agesAtMs: millis(record.last?.at) });
    const contents = contentsOf(size?.bytes ?? 0, ages);
    const loss = mayShrink ? undefined : suddenLoss(record, contents, false, clock.now());
    const before = record.last?.image;
    const image = this.#imageOf(plan);
    return { contents, loss: loss && before && image && before !== image ? { ...loss, hasNewImage: true } : loss };
  }

  /** The first dump after a backup or restore of files has no dump to compare with, so the files are compared. */
  async #lossBeforeFirstDump(plan: BackupPlan): Promise<FoundData["loss"]> {
    if (baselineOf(backupRecordOf(this.#context.store, plan.id), false) === undefined) return undefined;
    const { size } = await this.#home.step(plan.id, { step: TransferStep.SCAN });
    return size && (await this.#compareFiles(plan, size)).loss;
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
    const hostname = jobs.nameOf(this.#home.id);
    const writer = target.settings.claim;
    const step = dump ? "dumping" : "uploading";
    progress(step);
    const { saved, shortBytes } = await this.#home.step(plan.id, {
      ...(dump ? { step: TransferStep.DUMP, dump } : stepOfFiles(draft, plan.id, this.#home.parents)),
      repository: nodeRepository(target.restic, target.repositoryOf(plan.id), nodeKeyId),
      snapshot: {
        timeMs,
        generation,
        number,
        isUnconfirmed,
        hostname,
        writer,
        run: this.#home.moveId,
        isIncidental: isIncidental(plan, this.#work),
        replicaHostnames: dump ? undefined : hostnamesForBackup(plan.id, this.#home.id, this.#context),
      },
      onProgress: ({ doneBytes, totalBytes }) => progress(step, doneBytes, totalBytes),
    });
    return { saved, shortBytes, timeMs, generation };
  }
}

export class RemovedCopy extends SwarmError {
  constructor(volume: string) {
    super("Aborted", `the staging copy of ${volume} was removed`);
  }
}

function savedOf({ saved, timeMs }: Upload): Pick<LastSnapshot, "id" | "at" | "bytes"> {
  if (!saved?.id) throw new SwarmError("Internal", "the node did not report a snapshot");
  return { id: saved.id, at: wallTime(timeMs), bytes: saved.bytes };
}

/** Chooses the node's step: upload a local restore point, upload the staging copy, or publish a saved draft. */
function stepOfFiles(draft: Draft | undefined, volume: string, parents: Home["parents"]) {
  if (draft?.pointId && draft.tree)
    return { step: TransferStep.UPLOAD, pointOf: volume, snapshotId: draft.pointId, tree: draft.tree, parents };
  if (!draft?.saved || !draft.tree) return { step: TransferStep.UPLOAD };
  return { step: TransferStep.PUBLISH, snapshotId: draft.saved.id, tree: draft.tree };
}
