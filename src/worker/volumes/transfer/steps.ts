// Carries out one step of a transfer: chooses the code for it, watches the scratch copy of a backup or a restore, and
// leaves the files to `VolumeFiles`.
//
// A staging copy is the volume NAME.skep-staging-ID, so it is on the right file system under any `data-root`. For a bind
// directory, its files are beside that directory instead. It is removed when the leader discards it, when the volume's
// next transfer begins, or after one to two idle hours. The copy of a backup is removed sooner: see
// worker/backups/scratch-copies.ts.

import { isKind, messageOf, type Random, SwarmError } from "../../../base/index.ts";
import type { EngineVolume } from "../../../engine/index.ts";
import { TransferStep, type TreeSize } from "../../../gen/skep/v1/transfer.ts";
import { isDirectoryPath, parseCopyName, type Restic } from "../../../model/index.ts";
import type { DumpLoader } from "../../backups/dump-loader.ts";
import { ScratchCopies, scratchLabels } from "../../backups/scratch-copies.ts";
import { BackupSteps, type BackupStepsModules, type WithPoint } from "../../backups/steps.ts";
import type { EngineModules } from "../../engine-modules.ts";
import { type PullModules, pullIfMissing } from "../../images/missing.ts";
import type { PoolMover } from "../pools/mover.ts";
import { PoolSteps } from "../pools/steps.ts";
import { replacingLabels, stagingBaseOf } from "./directories.ts";
import type { ArchiveFacts, Step, StepResult, TransferKey, VolumeFiles } from "./files.ts";
import type { Quiescer } from "./quiescer.ts";
import { ReplacementSteps } from "./replacement.ts";
import { snapshotStep } from "./snapshot.ts";
import {
  refuseRunning,
  refuseUnmovable,
  StepVolumes,
  stagingName,
  stagingRemovedError,
  stepsOfVolumes,
} from "./step-volumes.ts";
import { restoredLabelsOf, type SyncStateModules, storedStateOf, withSyncState } from "./sync-state.ts";

export interface TransferStepsModules
  extends EngineModules,
    Pick<PullModules, "imageCollector">,
    SyncStateModules,
    Pick<BackupStepsModules, "nodeId" | "execs" | "quiesced"> {
  readonly files: VolumeFiles;
  readonly quiescer: Quiescer;
  readonly random: Random;
  readonly poolMover?: PoolMover | undefined;
  readonly restic?: Restic | undefined;
  readonly loader?: DumpLoader | undefined;
  /** Whether a step of this move runs. */
  readonly isBusy: (moveId: string) => boolean;
}

/**
 * A watched copy is deleted when its disk runs low. `isOrphan`: an earlier daemon left it. `keepsRoom`: it is not
 * deleted for lack of space. `kept`: the space that must stay free.
 */
interface WatchOptions {
  readonly isOrphan?: boolean;
  readonly keepsRoom?: boolean;
  readonly kept?: TreeSize;
}

/** The steps that work in a staging copy which exists before and after them. */
const stagingSteps: ReadonlySet<TransferStep> = new Set([
  TransferStep.SNAPSHOT,
  TransferStep.RECEIVE,
  TransferStep.UNPACK,
  TransferStep.COMMIT,
  TransferStep.UPLOAD,
  TransferStep.DOWNLOAD,
]);

export class TransferSteps {
  readonly scratch: ScratchCopies;
  /** Undefined: the host has no pools. */
  readonly pools: PoolSteps | undefined;
  readonly #modules: TransferStepsModules;
  readonly #backups: BackupSteps;
  readonly #volumes: StepVolumes;
  readonly #replacements: ReplacementSteps;

  constructor(modules: TransferStepsModules) {
    this.#modules = modules;
    this.#volumes = new StepVolumes(modules);
    this.#replacements = new ReplacementSteps(this.#volumes, modules);
    this.scratch = new ScratchCopies(modules);
    this.#backups = new BackupSteps(modules);
    const { poolMover: mover } = modules;
    this.pools =
      mover && new PoolSteps({ ...modules, mover, volumes: this.#volumes, replacements: this.#replacements });
  }

  async run(step: Step): Promise<StepResult> {
    const { order } = step;
    // These texts become parts of paths.
    const odd = [order.volume, ...order.companions].find(
      (name) => !/^[a-zA-Z0-9][\w.-]*$/.test(name) && !isDirectoryPath(name),
    );
    if (odd !== undefined) {
      throw new SwarmError("InvalidArgument", `${JSON.stringify(odd)} is not a valid volume name`);
    }
    if (order.moveId === "" || !/^[a-zA-Z0-9]+$/.test(order.moveId + order.pass + order.base)) {
      throw new SwarmError("InvalidArgument", "transfer IDs may contain only letters and digits");
    }
    if (order.step === TransferStep.RESUME) return { notResumed: await this.#modules.quiescer.release(order.moveId) };
    if (order.step === TransferStep.DISCARD) this.scratch.forget(stagingName(order));
    if (order.keptFree) await this.#watchRestore(step, order.keptFree);
    return this.#watched(step, (own) =>
      this.#carryOut(own).catch(async (error: unknown) => {
        throw (await this.#hasLostStaging(own, error)) ? stagingRemovedError(order) : error;
      }),
    );
  }

  endLeftOverDumps(): void {
    this.#backups.endLeftOverDumps();
  }

  /** Watches the scratch copies that an earlier daemon left. */
  async adoptScratchCopies(signal: AbortSignal): Promise<void> {
    for (const name of await this.#modules.engine.volumes(scratchLabels, signal)) {
      const copy = parseCopyName(name);
      const staging = copy?.kind === "staging" && (await this.#volumes.find(name, signal));
      if (staging) await this.#watch({ volume: copy.volume, moveId: copy.suffix }, staging, { isOrphan: true });
    }
  }

  #watch(key: TransferKey, staging: EngineVolume, { isOrphan, keepsRoom, kept }: WatchOptions = {}): Promise<void> {
    const room = async () => (keepsRoom ? undefined : this.#modules.files.room(staging));
    const remove = (signal: AbortSignal) => this.#volumes.discard(key, signal);
    return this.scratch.add({ name: staging.name, room, kept, remove }, isOrphan);
  }

  /** From this step on, the copy of a restore is deleted if its disk has less than `kept` free. */
  async #watchRestore(step: Step, kept: TreeSize): Promise<void> {
    const staging = await this.#volumes.staging(step);
    this.scratch.forget(staging.name);
    await this.#watch(step.order, staging, { kept });
  }

  /** Ends `work` when one of the step's scratch copies must go. */
  #watched(step: Step, work: (step: Step) => Promise<StepResult>): Promise<StepResult> {
    const names = stepsOfVolumes(step).map(({ order }) => stagingName(order));
    return this.scratch.during(names, (signal) => work({ ...step, signal }), step.signal);
  }

  /** Whether a step failed because a prune took its staging copy. The error may come from any program or call. */
  async #hasLostStaging({ order, signal }: Step, error: unknown): Promise<boolean> {
    const text = messageOf(error);
    if (text.startsWith("ENOENT") && text.includes(`/${stagingName(order)}/`)) return true;
    // The upload of a restore point reads a snapshot of a pool, and has no staging copy to lose.
    const readsPoint = order.step === TransferStep.UPLOAD && order.pointOf !== undefined;
    if (
      signal.aborted ||
      readsPoint ||
      !(stagingSteps.has(order.step) || (order.step === TransferStep.PACK && order.isSnapshot))
    )
      return false;
    const found = await this.#modules.engine.describeVolumes(signal, stagingName(order)).catch(() => undefined);
    return found?.length === 0;
  }

  async #carryOut(step: Step): Promise<StepResult> {
    const { files } = this.#modules;
    const { order, signal } = step;
    const inPool = await this.pools?.run(step);
    if (inPool) return inPool;
    switch (order.step) {
      case TransferStep.CHECK:
        return this.#check(step);
      case TransferStep.CHECK_TARGET:
        return this.#backups.check(step).then(() => ({}));
      case TransferStep.SCAN:
        return files.scan(await this.#volumes.source(step), step);
      case TransferStep.SEND:
        return files.send(await this.#volumes.source(step), step);
      case TransferStep.DIGEST:
        return this.#runThenCheckIdle(files.digest(await this.#volumes.source(step), step), step);
      case TransferStep.PACK:
        return this.#pack(step);
      case TransferStep.SNAPSHOT:
        return snapshotStep(step, this.#volumes, this.#modules);
      case TransferStep.PREPARE:
        return this.#prepare(step);
      case TransferStep.RECEIVE:
        return files.receive(await this.#volumes.staging(step), step);
      case TransferStep.UNPACK:
        return this.#unpack(step);
      case TransferStep.COMMIT:
        return files.commit(await this.#volumes.staging(step), step);
      case TransferStep.INSTALL:
        return this.#replacements.install(step);
      case TransferStep.UPLOAD:
        return this.#upload(step);
      case TransferStep.LOAD:
        return this.#backups.load(await this.#volumes.staging(step), step);
      case TransferStep.DUMP:
        return this.#backups.dump(await this.#volumes.find(order.volume, step.signal), step);
      case TransferStep.SAVE_PATHS:
        return this.#backups.savePaths(step);
      case TransferStep.RESTORE_PATHS:
        return this.#backups.restorePaths(step);
      case TransferStep.DOWNLOAD:
        return this.#backups.download(await this.#volumes.staging(step), step);
      case TransferStep.ERASE:
        return this.#replacements.erase(step);
      case TransferStep.SET_ASIDE:
        return this.#replacements.setAside(step);
      case TransferStep.DRAFT:
        return this.#backups.draft(
          await Promise.all(stepsOfVolumes(step).map((own) => this.#volumes.source(own))),
          step,
        );
      case TransferStep.PUBLISH:
        return this.#publish(step);
      case TransferStep.TEST_RESTORE:
        return this.#testRestore(step);
      case TransferStep.PUT_BACK:
        return this.#putBack(step);
      case TransferStep.PULL:
        return pullIfMissing(this.#modules, order, signal).then(() => ({}));
      case TransferStep.DISCARD:
        return this.#volumes.discard(order, signal).then(() => ({}));
      default:
        throw new SwarmError(
          "Unimplemented",
          `its Skep version does not support step ${order.step} of a transfer: upgrade it`,
        );
    }
  }

  /** Removes what crashed moves left behind. */
  async sweep(isKept: (moveId: string) => boolean, signal: AbortSignal): Promise<void> {
    await this.#volumes.discardStagings(({ moveId }) => !isKept(moveId), signal);
    await this.#modules.files.forgetAllBut(isKept);
    await this.#modules.poolMover?.pools.discardAllBut(isKept);
  }

  async #check(step: Step): Promise<StepResult> {
    const volume = await this.#volumes.source(step);
    await this.#modules.files.check(volume);
    await this.#backups.check(step);
    const { agesAtMs } = step.order;
    if (agesAtMs !== undefined) return { ages: await this.#modules.files.ages?.(volume, agesAtMs, step.signal) };
    return factsOf(step.order.isFinal ? await withSyncState(volume, this.#modules) : volume);
  }

  async #pack(step: Step): Promise<StepResult> {
    const { files } = this.#modules;
    const volume = await this.#volumes.source(step);
    const facts = { ...(await this.#storedFactsOf(volume)), replicaHostnames: step.order.replicaHostnames };
    if (step.order.isSnapshot) return files.pack(await this.#volumes.staging(step), facts, step);
    const pack = (signal: AbortSignal): Promise<StepResult> => files.pack(volume, facts, { ...step, signal });
    const { value, ...outcome } = await this.#modules.quiescer.run([volume], step.order.quiesce, pack, step.signal);
    await this.#volumes.source(step);
    return { ...value, ...outcome };
  }

  async #unpack(step: Step): Promise<StepResult> {
    const { attachment, ...result } = await this.#modules.files.unpack(await this.#volumes.staging(step), step);
    return { ...result, labels: restoredLabelsOf({ ...result, attachment }) };
  }

  async #upload(step: Step): Promise<StepResult> {
    const volume = await this.#volumes.source(step);
    const { pointOf, snapshotId } = step.order;
    const { pools } = this.#modules.poolMover ?? {};
    if (pools && pointOf !== undefined) {
      const withPoint: WithPoint = (work) => pools.withPoint(pointOf, snapshotId, work);
      return this.#backups.uploadPoint(withPoint, await this.#storedFactsOf(volume), step);
    }
    return this.#backups.upload(volume, await this.#volumes.staging(step), await this.#storedFactsOf(volume), step);
  }

  async #publish(step: Step): Promise<StepResult> {
    const volume = await this.#volumes.source(step);
    return this.#backups.publish(volume, await this.#storedFactsOf(volume), step);
  }

  async #storedFactsOf(volume: EngineVolume): Promise<ArchiveFacts> {
    return { ...factsOf(volume), ...(await storedStateOf(volume, this.#modules)) };
  }

  /** Leaves the volume's other staging copies alone, so it needs no lock and delays no restore or move. */
  async #testRestore(step: Step): Promise<StepResult> {
    const live = step.order.load && (await this.#volumes.source(step));
    return this.#withScratchCopy(step, (staging, own) => this.#backups.testRestore(staging, own, live));
  }

  /** Writes to the volume only once the whole entry is on this node. */
  async #putBack(step: Step): Promise<StepResult> {
    const { entries } = this.#modules.files;
    const { entry, snapshotId } = step.order;
    if (entry === undefined || Buffer.from(entry.path).toString().split("/").includes(".."))
      throw new SwarmError("InvalidArgument", "the request specifies no path in the volume");
    if (entries === undefined) throw new SwarmError("Unimplemented", "its volumes have no files");
    const check = async (): Promise<boolean> => {
      const isThere = await entries.check(await this.#volumes.source(step), entry);
      if (isThere && !entry.mayReplace)
        throw new SwarmError("AlreadyExists", "the volume has this path: use --yes to confirm overwriting it");
      return isThere;
    };
    const hasFiles = await check();
    // Without a snapshot, the request only asks whether the path exists.
    if (snapshotId === "") return { hasFiles };
    return this.#withScratchCopy(step, async (staging, own) => {
      await (step.order.pointOf === undefined || !this.pools ? this.#backups : this.pools).download(staging, own);
      const outcome = { hasFiles: await check() };
      await entries.putBack(staging, await this.#volumes.source(own), entry, own.signal);
      return outcome;
    });
  }

  async #withScratchCopy(
    step: Step,
    work: (staging: EngineVolume, own: Step) => Promise<StepResult>,
  ): Promise<StepResult> {
    const { order, signal } = step;
    const staging = await this.#volumes.create(stagingName(order), scratchLabels, signal);
    await this.#watch(order, staging);
    try {
      return await this.#watched(step, (own) => work(staging, own));
    } catch (error) {
      // A prune may have taken the files, which says nothing about the backup.
      throw isKind(error, "ResourceExhausted") || (await this.#volumes.find(staging.name, signal))
        ? error
        : stagingRemovedError(order);
    } finally {
      // After a failure, the watch removes the copy.
      await this.#volumes.discard(order, new AbortController().signal).then(
        () => this.scratch.forget(staging.name),
        () => undefined,
      );
    }
  }

  /** Also refuses if a container was started meanwhile. */
  async #runThenCheckIdle(work: Promise<StepResult>, step: Step): Promise<StepResult> {
    const result = await work;
    await this.#volumes.source(step);
    return result;
  }

  async #prepare(step: Step): Promise<StepResult> {
    const { files, isBusy, poolMover } = this.#modules;
    const { order, signal } = step;
    const present = order.isSnapshot ? undefined : await this.#volumes.find(order.volume, signal);
    await files.check(present);
    if (present) {
      refuseUnmovable(present);
      // A restore prepares its copy while the tasks still run.
      if (!order.isRestore) refuseRunning(present);
      // This move may have put its copy in place already, for example under an earlier leader.
      const installed = order.isFresh ? undefined : await files.installed(present, order);
      if (installed) return { isInstalled: true, pass: installed.pass, idMapping: idMappingOf(present) };
    }
    let staging = await this.#volumes.find(stagingName(order), signal);
    if (staging === undefined) {
      // The remains of an earlier move would take the space that this move needs.
      await this.#volumes.discardStagings(
        ({ volume, moveId }) => volume === stagingBaseOf(order.volume) && !isBusy(moveId),
        signal,
      );
      staging = await this.#volumes.create(
        stagingName(order),
        // A backup's copy is labelled as temporary. A copy that will replace a directory lies beside that directory,
        // unless the directory is in a pool.
        order.isSnapshot ? scratchLabels : poolMover?.memberOf(order.volume) ? {} : replacingLabels(order.volume),
        signal,
      );
    }
    refuseUnmovable(staging);
    await files.check(staging);
    // A restore ends with its leader too. The step that fills its copy says what must stay free.
    if (order.isSnapshot || order.isRestore) await this.#watch(order, staging, { keepsRoom: order.isRestore });
    const source = order.isSnapshot ? await this.#volumes.find(order.volume, signal) : undefined;
    return {
      canClone: source !== undefined && (await files.canClone(source, staging, signal)),
      ...(await files.prepare(staging, step, order.isRestore ? present : undefined)),
      idMapping: idMappingOf(staging),
      ...(order.isRestore && present && { hasFiles: !(await files.isEmpty(present)) }),
    };
  }
}

function factsOf(volume: EngineVolume): ArchiveFacts {
  return { labels: volume.labels, idMapping: idMappingOf(volume) };
}

/** With userns-remap, the engine keeps its data in a directory that is named after the ids of the mapped root. */
function idMappingOf({ mountpoint }: EngineVolume): string {
  return /\/(\d+\.\d+)\/volumes\/[^/]+\/_data$/.exec(mountpoint)?.[1] ?? "";
}
