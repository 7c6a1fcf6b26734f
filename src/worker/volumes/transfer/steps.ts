// Carries out one step of a transfer: finds the volumes in the engine, refuses what would harm them, and leaves the
// files to `VolumeFiles`.
//
// A staging copy is the volume NAME.skep-staging-ID, so it is on the right file system under any `data-root`. INSTALL
// renames the old `_data` into the volume NAME.skep-aside-TIME, which only a user removes. Stopped containers can still
// name the volume. The engine cannot change labels, so the volume then keeps its older labels. A staging copy goes when
// the leader discards it, when the volume's next transfer begins, or after one to two idle hours. The copy of a
// backup goes sooner: see worker/backups/scratch-copies.ts.

import { isKind, messageOf, SwarmError } from "../../../base/index.js";
import type { EngineVolume } from "../../../engine/index.js";
import { Quiesce, TransferStep, type TreeSize } from "../../../gen/skep/v1/transfer.js";
import { copyName, dataName, deepEqual, isFolderPath, parseCopyName, type Restic } from "../../../model/index.js";
import type { DumpLoader } from "../../backups/dump-loader.js";
import { ScratchCopies, scratchLabels } from "../../backups/scratch-copies.js";
import { BackupSteps, type BackupStepsModules } from "../../backups/steps.js";
import type { EngineModules } from "../../engine-modules.js";
import { toCopyUser } from "../copies.js";
import { type DeletionModules, deletionsLabel, keepDeleted, withDeletions } from "./deletions.js";
import type { ArchiveFacts, Step, StepResult, TransferKey, VolumeFiles, WhileStill } from "./files.js";
import { replacingLabels, stagingBaseOf, VolumesAndFolders } from "./folders.js";
import type { QuiesceOutcome, Quiescer } from "./quiescer.js";
import { inOnePause } from "./shared-pause.js";
import { withTrueStates } from "./true-states.js";

export interface TransferStepsModules
  extends EngineModules,
    DeletionModules,
    Pick<BackupStepsModules, "nodeId" | "execs"> {
  readonly files: VolumeFiles;
  readonly quiescer: Quiescer;
  readonly restic?: Restic | undefined;
  readonly loader?: DumpLoader | undefined;
  /** Whether a step of this move runs. */
  readonly isBusy: (moveId: string) => boolean;
}

type Labels = EngineVolume["labels"];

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
  readonly #modules: TransferStepsModules;
  readonly #backups: BackupSteps;
  readonly #volumes: VolumesAndFolders;

  constructor(modules: TransferStepsModules) {
    this.#modules = modules;
    this.#volumes = new VolumesAndFolders(modules.engine, modules.files.folders);
    this.scratch = new ScratchCopies(modules);
    this.#backups = new BackupSteps(modules);
  }

  async run(step: Step): Promise<StepResult> {
    const { order } = step;
    // These texts become parts of paths.
    const odd = [order.volume, ...order.companions].find(
      (name) => !/^[a-zA-Z0-9][\w.-]*$/.test(name) && !isFolderPath(name),
    );
    if (odd !== undefined) {
      throw new SwarmError("InvalidArgument", `${JSON.stringify(odd)} is not a valid volume name`);
    }
    if (order.moveId === "" || !/^[a-zA-Z0-9]+$/.test(order.moveId + order.pass + order.base)) {
      throw new SwarmError("InvalidArgument", "transfer IDs may contain only letters and digits");
    }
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
      const staging = copy?.kind === "staging" && (await this.#find(name, signal));
      if (staging) await this.#watch({ volume: copy.volume, moveId: copy.suffix }, staging, { isOrphan: true });
    }
  }

  #watch(key: TransferKey, staging: EngineVolume, { isOrphan, keepsRoom, kept }: WatchOptions = {}): Promise<void> {
    const room = async () => (keepsRoom ? undefined : this.#modules.files.room(staging));
    const remove = (signal: AbortSignal) => this.#discard(key, signal);
    return this.scratch.add({ name: staging.name, room, kept, remove }, isOrphan);
  }

  /** Lets the copy of a restore give way from now on, when less than `kept` is free. */
  async #watchRestore(step: Step, kept: TreeSize): Promise<void> {
    const staging = await this.#staging(step);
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
    if (signal.aborted || !(stagingSteps.has(order.step) || (order.step === TransferStep.PACK && order.isSnapshot)))
      return false;
    const found = await this.#modules.engine.describeVolumes(signal, stagingName(order)).catch(() => undefined);
    return found?.length === 0;
  }

  async #carryOut(step: Step): Promise<StepResult> {
    const { files } = this.#modules;
    const { order, signal } = step;
    switch (order.step) {
      case TransferStep.CHECK:
        return this.#check(step);
      case TransferStep.SCAN:
        return files.scan(await this.#source(step), step);
      case TransferStep.SEND:
        return files.send(await this.#source(step), step);
      case TransferStep.DIGEST:
        return this.#runThenCheckIdle(files.digest(await this.#source(step), step), step);
      case TransferStep.PACK:
        return this.#pack(step);
      case TransferStep.SNAPSHOT:
        return this.#snapshot(step);
      case TransferStep.PREPARE:
        return this.#prepare(step);
      case TransferStep.RECEIVE:
        return files.receive(await this.#staging(step), step);
      case TransferStep.UNPACK:
        return files.unpack(await this.#staging(step), step);
      case TransferStep.COMMIT:
        return files.commit(await this.#staging(step), step);
      case TransferStep.INSTALL:
        return this.#install(step);
      case TransferStep.UPLOAD:
        return this.#upload(step);
      case TransferStep.LOAD:
        return this.#backups.load(await this.#staging(step), step);
      case TransferStep.DUMP:
        return this.#backups.dump(step);
      case TransferStep.SAVE_PATHS:
        return this.#backups.savePaths(step);
      case TransferStep.RESTORE_PATHS:
        return this.#backups.restorePaths(step);
      case TransferStep.DOWNLOAD:
        return this.#backups.download(await this.#staging(step), step);
      case TransferStep.ERASE:
        return this.#erase(step);
      case TransferStep.SET_ASIDE:
        return this.#setAside(step);
      case TransferStep.DRAFT:
        return this.#backups.draft(await Promise.all(stepsOfVolumes(step).map((own) => this.#source(own))), step);
      case TransferStep.PUBLISH:
        return this.#publish(step);
      case TransferStep.TEST_RESTORE:
        return this.#testRestore(step);
      case TransferStep.PULL:
        return this.#pull(step);
      case TransferStep.DISCARD:
        return this.#discard(order, signal).then(() => ({}));
      default:
        throw new SwarmError(
          "Unimplemented",
          `its Skep version does not support step ${order.step} of a transfer: upgrade it`,
        );
    }
  }

  /** Removes what crashed moves left behind. */
  async sweep(isKept: (moveId: string) => boolean, signal: AbortSignal): Promise<void> {
    await this.#discardStagings(({ moveId }) => !isKept(moveId), signal);
    await this.#modules.files.forgetAllBut(isKept);
  }

  async #check(step: Step): Promise<StepResult> {
    const volume = await this.#source(step);
    await this.#modules.files.check(volume);
    await this.#backups.check(step);
    const { agesAtMs } = step.order;
    if (agesAtMs !== undefined) return { ages: await this.#modules.files.ages?.(volume, agesAtMs, step.signal) };
    return factsOf(step.order.isFinal ? await withDeletions(volume, this.#modules) : volume);
  }

  /** Pulls a missing image. The task pulls a tag again when it starts, and falls back to this image. */
  async #pull({ order: { image, registryAuth, platform }, signal }: Step): Promise<StepResult> {
    const { engine } = this.#modules;
    if (await engine.hasImage(image, signal)) return {};
    await engine
      .pull(image, registryAuth, () => {}, signal, platform)
      .catch((error: unknown) => {
        throw new SwarmError("FailedPrecondition", `it could not pull the image ${image}: ${messageOf(error)}`);
      });
    return {};
  }

  async #pack(step: Step): Promise<StepResult> {
    const { files } = this.#modules;
    const volume = await this.#source(step);
    const facts = factsOf(await withDeletions(volume, this.#modules));
    if (step.order.isSnapshot) return files.pack(await this.#staging(step), facts, step);
    const pack = (signal: AbortSignal): Promise<StepResult> => files.pack(volume, facts, { ...step, signal });
    const { value, ...outcome } = await this.#modules.quiescer.run([volume], step.order.quiesce, pack, step.signal);
    await this.#source(step);
    return { ...value, ...outcome };
  }

  async #upload(step: Step): Promise<StepResult> {
    const volume = await withDeletions(await this.#source(step), this.#modules);
    return this.#backups.upload(volume, await this.#staging(step), factsOf(volume), step);
  }

  async #publish(step: Step): Promise<StepResult> {
    const volume = await withDeletions(await this.#source(step), this.#modules);
    return this.#backups.publish(volume, factsOf(volume), step);
  }

  async #erase(step: Step): Promise<StepResult> {
    const { files, log } = this.#modules;
    const volume = await this.#find(step.order.volume, step.signal);
    if (volume === undefined) return {};
    refuseUnmovable(volume);
    refuseRunning(volume);
    await files.erase(volume, await this.#staging(step), step.signal);
    log.info("volume erased for a restore", { name: volume.name });
    return {};
  }

  async #setAside({ order, signal }: Step): Promise<StepResult> {
    const directory = isFolderPath(order.volume) ? await this.#find(order.volume, signal) : undefined;
    if (directory === undefined) return {};
    refuseRunning(directory);
    signal.throwIfAborted();
    const aside = copyName(directory.mountpoint, "aside", order.moveId);
    await this.#modules.files.folders?.rename(directory.mountpoint, aside);
    this.#modules.log.info("directory set aside", { path: order.volume, aside });
    return { aside };
  }

  /** Leaves the volume's other staging copies alone, so it needs no lock and delays no restore or move. */
  async #testRestore(step: Step): Promise<StepResult> {
    const { order, signal } = step;
    const live = order.load && (await this.#source(step));
    const staging = await this.#create(stagingName(order), scratchLabels, signal);
    await this.#watch(order, staging);
    try {
      return await this.#watched(step, (own) => this.#backups.testRestore(staging, own, live));
    } catch (error) {
      // A prune may have taken the files, which says nothing about the backup.
      throw isKind(error, "ResourceExhausted") || (await this.#find(staging.name, signal))
        ? error
        : stagingRemovedError(order);
    } finally {
      // After a failure, the watch removes the copy.
      await this.#discard(order, new AbortController().signal).then(
        () => this.scratch.forget(staging.name),
        () => undefined,
      );
    }
  }

  async #snapshot(step: Step): Promise<StepResult> {
    const { files, quiescer, clock } = this.#modules;
    const { order, signal } = step;
    const startedMs = clock.monotonic();
    const volumes: EngineVolume[] = [];
    const snapshots: ((whileStill: WhileStill) => Promise<StepResult>)[] = [];
    for (const own of stepsOfVolumes(step)) {
      const volume = await this.#source(own);
      const staging = await this.#staging(own);
      volumes.push(volume);
      snapshots.push((whileStill) => files.snapshot(volume, staging, own, whileStill));
    }
    if (order.quiesce === Quiesce.NONE || order.expectsIdle) {
      const results: StepResult[] = [];
      for (const snapshot of snapshots) results.push(await snapshot((work) => work(signal)));
      return sumOf(results);
    }
    let outcome: QuiesceOutcome | undefined;
    let copiedAfterMs = 0;
    const results = await inOnePause(snapshots, async (work) => {
      const timed = (own: AbortSignal) =>
        work(own).finally(() => {
          copiedAfterMs = Math.floor(clock.monotonic() - startedMs);
        });
      const { value, ...rest } = await quiescer.run(volumes, order.quiesce, timed, signal);
      outcome = rest;
      return value;
    });
    return { ...sumOf(results), ...outcome, copiedAfterMs };
  }

  /** Also refuses if a container was started meanwhile. */
  async #runThenCheckIdle(work: Promise<StepResult>, step: Step): Promise<StepResult> {
    const result = await work;
    await this.#source(step);
    return result;
  }

  async #prepare(step: Step): Promise<StepResult> {
    const { files, isBusy } = this.#modules;
    const { order, signal } = step;
    const present = order.isSnapshot ? undefined : await this.#find(order.volume, signal);
    await files.check(present);
    if (present) {
      refuseUnmovable(present);
      // A restore prepares its copy while the tasks still run.
      if (!order.isRestore) refuseRunning(present);
      const installed = order.isFresh ? undefined : await files.installed(present, order);
      if (installed) return { isInstalled: true, pass: installed.pass, idMapping: idMappingOf(present) };
    }
    let staging = await this.#find(stagingName(order), signal);
    if (staging === undefined) {
      // The remains of an earlier move would take the space that this move needs.
      await this.#discardStagings(
        ({ volume, moveId }) => volume === stagingBaseOf(order.volume) && !isBusy(moveId),
        signal,
      );
      staging = await this.#create(
        stagingName(order),
        order.isSnapshot ? scratchLabels : replacingLabels(order.volume),
        signal,
      );
    }
    refuseUnmovable(staging);
    await files.check(staging);
    // A restore ends with its leader too. The step that fills its copy says what must stay free.
    if (order.isSnapshot || order.isRestore) await this.#watch(order, staging, { keepsRoom: order.isRestore });
    const source = order.isSnapshot ? await this.#find(order.volume, signal) : undefined;
    return {
      canClone: source !== undefined && (await files.canClone(source, staging)),
      ...(await files.prepare(staging, step, order.isRestore ? present : undefined)),
      idMapping: idMappingOf(staging),
      ...(order.isRestore && present && { hasFiles: !(await files.isEmpty(present)) }),
    };
  }

  async #install(step: Step): Promise<StepResult> {
    const { engine, files, log } = this.#modules;
    const { order, signal } = step;
    const name = order.volume;
    const { [deletionsLabel]: deletions, ...labels } = order.labels;
    const old = await this.#find(name, signal);
    const installed = old && (await files.installed(old, order));
    if (installed) return { aside: installed.aside };
    const staging = await this.#staging(step);
    if (old) refuseUnmovable(old);
    if (old) refuseRunning(old);
    const aside = old && !(await files.isEmpty(old)) ? await this.#createAside(old, signal) : undefined;
    let isAside = false;
    // An engine cannot change labels, and cannot remove a volume that a stopped container names.
    if (old && !order.isRestore && !deepEqual(old.labels, labels)) {
      if (old.containers.length === 0) {
        if (aside) await files.setAside(old, aside);
        isAside = true;
        await engine.removeVolume(name, signal);
        // @log The data was transferred, but the engine cannot change the labels of the target volume.
      } else log.warn("volume keeps its old labels: a stopped container still uses it", { name });
    }
    const target = await this.#create(name, labels, signal);
    refuseRunning(target);
    if (deletions) await keepDeleted(deletions, staging, target, this.#modules);
    await files.install({ staging, target, aside: isAside ? undefined : aside }, step);
    log.info("volume installed", { name, ...(aside && { olderCopy: aside.name }) });
    // The data is in place, so the step must not fail any more. A sweep removes the empty rest.
    await this.#volumes.removeStaging(staging, signal).catch(() => undefined);
    return { aside: aside?.name ?? "" };
  }

  /** Creates the set-aside copy. Without Docker's own labels, so that the removal of a stack leaves the copy alone. */
  async #createAside({ name, labels }: EngineVolume, signal: AbortSignal): Promise<EngineVolume> {
    const own = Object.entries(labels).filter(([key]) => !key.startsWith("com.docker."));
    for (let atMs = this.#modules.clock.now(); ; atMs += 1_000) {
      const asideName = copyName(name, "aside", new Date(atMs).toISOString().replace(/[-:]|\.\d+/g, ""));
      if (!(await this.#find(asideName, signal))) return this.#create(asideName, Object.fromEntries(own), signal);
    }
  }

  async #discardStagings(isOver: (key: TransferKey) => boolean, signal: AbortSignal): Promise<void> {
    for (const name of await this.#modules.engine.volumes({}, signal)) {
      const copy = parseCopyName(name);
      const key = copy?.kind === "staging" ? { volume: copy.volume, moveId: copy.suffix } : undefined;
      if (key && isOver(key)) await this.#discard(key, signal);
    }
  }

  /** Removes a staging copy. The files go first, because an engine with a full disk cannot remove a volume. */
  async #discard(key: TransferKey, signal: AbortSignal): Promise<void> {
    const { files, loader, log } = this.#modules;
    await loader?.removeLeftOver(signal);
    const staging = await this.#find(stagingName(key), signal);
    const own = staging && isPlain(staging) ? staging : undefined;
    await files.discard(key, own, signal);
    if (own === undefined || own.containers.length > 0) return;
    await this.#volumes.removeStaging(own, signal);
    log.info("staging copy removed", { name: own.name });
  }

  async #source({ order, signal }: Step): Promise<EngineVolume> {
    const volume = await this.#find(order.volume, signal);
    if (volume === undefined) throw new SwarmError("NotFound", `it has no ${dataName(order.volume)}`);
    refuseUnmovable(volume);
    if (order.isFinal) refuseRunning(volume);
    return volume;
  }

  async #staging({ order, signal }: Step): Promise<EngineVolume> {
    const staging = await this.#find(stagingName(order), signal);
    if (staging === undefined) throw stagingRemovedError(order);
    refuseUnmovable(staging);
    return staging;
  }

  /** Creates a volume. An existing volume stays as it is. */
  async #create(name: string, labels: Labels, signal: AbortSignal): Promise<EngineVolume> {
    await this.#volumes.create(name, labels, signal);
    const volume = await this.#find(name, signal);
    if (volume === undefined) throw new SwarmError("Aborted", `volume ${name} was removed`);
    return volume;
  }

  async #find(name: string, signal: AbortSignal): Promise<EngineVolume | undefined> {
    const { engine } = this.#modules;
    const volume = await this.#volumes.find(name, signal);
    return volume && { ...volume, containers: await withTrueStates(volume.containers, engine, signal) };
  }
}

/** The step for its own volume, and for each companion. */
function stepsOfVolumes(step: Step): readonly Step[] {
  const { order } = step;
  return [...new Set([order.volume, ...order.companions])].map((volume) => ({ ...step, order: { ...order, volume } }));
}

function factsOf(volume: EngineVolume): ArchiveFacts {
  return { labels: volume.labels, idMapping: idMappingOf(volume) };
}

/** The result of a SNAPSHOT of several volumes. */
function sumOf(results: readonly StepResult[]): StepResult {
  const sum = (of: (result: StepResult) => number | undefined): number =>
    results.reduce((total, result) => total + (of(result) ?? 0), 0);
  return {
    size: { bytes: sum(({ size }) => size?.bytes), files: sum(({ size }) => size?.files) },
    quiescedMs: sum(({ quiescedMs }) => quiescedMs),
    isUnchanged: results.every(({ isUnchanged }) => isUnchanged),
    incomplete: results.find(({ incomplete }) => incomplete)?.incomplete ?? "",
  };
}

function stagingName({ volume, moveId }: TransferKey): string {
  return copyName(stagingBaseOf(volume), "staging", moveId);
}

function stagingRemovedError(key: TransferKey): SwarmError {
  return new SwarmError("Aborted", `the staging copy ${stagingName(key)} was removed, perhaps by a prune: try again`);
}

/** With a driver or an option, the files are not simply a folder of the engine. */
function isPlain({ driver, options }: EngineVolume): boolean {
  return driver === "local" && Object.keys(options).length === 0;
}

function refuseUnmovable(volume: EngineVolume): void {
  if (isPlain(volume)) return;
  const { name, driver, options } = volume;
  const keys = Object.keys(options).toSorted().join(", ");
  const reason = driver === "local" ? `has driver options (${keys})` : `has the driver ${driver}`;
  throw new SwarmError("FailedPrecondition", `volume ${name} ${reason}, and Skep copies only plain local volumes`);
}

function refuseRunning({ name, containers }: EngineVolume): void {
  const user = containers.find((each) => toCopyUser(each).isRunning);
  if (user)
    throw new SwarmError("FailedPrecondition", `container ${user.name} is using ${dataName(name)}: stop it first`);
}

/** With userns-remap, the engine keeps its data in a folder that is named after the ids of the mapped root. */
function idMappingOf({ mountpoint }: EngineVolume): string {
  return /\/(\d+\.\d+)\/volumes\/[^/]+\/_data$/.exec(mountpoint)?.[1] ?? "";
}
