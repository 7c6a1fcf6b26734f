// Runs the steps of volume moves, backups and restores that the leader requests of this node. A step ends when the
// leader stops repeating its request.

import {
  childController,
  type Metrics,
  messageOf,
  type Random,
  SwarmError,
  sleep,
  type Timer,
} from "../../../base/index.ts";
import { type TransferOrder, type TransferReport, TransferStep } from "../../../gen/skep/v1/transfer.ts";
import type { Restic } from "../../../model/index.ts";
import type { DumpLoader } from "../../backups/dump-loader.ts";
import type { BackupStepsModules } from "../../backups/steps.ts";
import type { EngineModules } from "../../engine-modules.ts";
import type { PullModules } from "../../images/missing.ts";
import type { ProjectFiles } from "../../project-files/project-files.ts";
import type { PoolMover } from "../pools/mover.ts";
import type { QuiescedVolumes } from "../quiesced.ts";
import type { OpenPipe, TransferKey, VolumeFiles } from "./files.ts";
import { type PauseGuard, timerPauseGuard } from "./pause-guard.ts";
import { Quiescer } from "./quiescer.ts";
import { TransferSteps } from "./steps.ts";
import type { SyncStateModules } from "./sync-state.ts";

/** Longer than the leader waits for a silent node. */
const leaseMs = 30_000;
/**
 * The time between two sweeps. A sweep removes the temporary copies of each move that had no step since the last one.
 */
const sweepMs = 60 * 60_000;

export interface TransferJobsModules
  extends EngineModules,
    Pick<PullModules, "imageCollector">,
    SyncStateModules,
    Pick<BackupStepsModules, "nodeId" | "execs"> {
  /** Absent: the engine is on another host. */
  readonly volumeFiles?: VolumeFiles | undefined;
  readonly pauseGuard?: PauseGuard | undefined;
  readonly restic?: Restic | undefined;
  readonly loader?: DumpLoader | undefined;
  readonly projectFiles?: ProjectFiles | undefined;
  readonly poolMover?: PoolMover | undefined;
  readonly random: Random;
  readonly quiesced: QuiescedVolumes;
  readonly metrics: Metrics;
}

/** The session in which an order came. */
export interface OrderSession {
  report(report: TransferReport): void;
  readonly pipe: OpenPipe | undefined;
}

interface Job {
  readonly order: TransferOrder;
  readonly life: AbortController;
  orderer: OrderSession;
  lease?: Timer;
  outcome?: TransferReport["outcome"];
  progress?: TransferReport["progress"];
}

const sourceSteps: ReadonlySet<TransferStep> = new Set([
  TransferStep.CHECK,
  TransferStep.SCAN,
  TransferStep.SEND,
  TransferStep.DIGEST,
]);

const replacingSteps: ReadonlySet<TransferStep> = new Set([
  TransferStep.INSTALL,
  TransferStep.ERASE,
  TransferStep.SET_ASIDE,
  TransferStep.POOL_SWITCH,
  TransferStep.STANDBY_PROMOTE,
]);

export class TransferJobs {
  readonly #modules: TransferJobsModules;
  readonly #steps: TransferSteps | undefined;
  readonly #jobs = new Map<string, Job>();
  /** The jobs that have not ended yet, each with its end. */
  readonly #running = new Map<Job, Promise<void>>();
  /** The ids of the moves with a step since the last sweep. */
  readonly #recent = new Set<string>();
  #signal: AbortSignal | undefined;

  constructor(modules: TransferJobsModules) {
    this.#modules = modules;
    const { volumeFiles: files, pauseGuard = timerPauseGuard(modules.engine, modules.clock) } = modules;
    const quiescer = new Quiescer({ ...modules, pauseGuard });
    this.#steps = files && new TransferSteps({ ...modules, files, quiescer, isBusy: (moveId) => this.#isBusy(moveId) });
  }

  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([this.#sweep(signal), this.#steps?.pools?.keeper.run(signal)]);
  }

  async #sweep(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#modules;
    this.#signal = signal;
    this.#steps?.endLeftOverDumps();
    try {
      await this.#modules.pauseGuard?.resumeLeftOver();
      await this.#adoptScratchCopies(signal);
      for (;;) {
        await sleep(clock, sweepMs, signal);
        await this.#steps
          ?.sweep((moveId) => this.#recent.has(moveId) || this.#isBusy(moveId), signal)
          // @log Skep retries. If this recurs, fix the cause that the line gives.
          .catch((error: unknown) => log.warn("removing old staging copies failed", { error: messageOf(error) }));
        this.#recent.clear();
      }
    } finally {
      for (const job of this.#jobs.values()) job.lease?.cancel();
      this.#steps?.scratch.close();
    }
  }

  /**
   * Handles the leader's request for a step. The first one starts it. Each repeat renews its lease and gets a report.
   */
  ordered(order: TransferOrder, orderer: OrderSession): void {
    const { jobId } = order;
    if (order.step === TransferStep.CANCEL) return this.#end(jobId, "the leader canceled the step");
    if (this.#signal === undefined) return;
    const job = this.#jobs.get(jobId) ?? this.#start({ order, orderer, life: childController(this.#signal) });
    job.orderer = orderer;
    job.lease?.cancel();
    job.lease = this.#modules.clock.after(leaseMs, () => this.#end(jobId, "the leader stopped responding"));
    this.#recent.add(order.moveId);
    orderer.report({ jobId, outcome: job.outcome, progress: job.progress });
  }

  get hasScratchCopy(): boolean {
    return Boolean(this.#steps?.scratch.count);
  }

  /** Ends the steps that would replace a volume, because the next leader may start a task on that volume. */
  sessionEnded(): void {
    this.#steps?.scratch.sessionEnded();
    for (const { order, life } of this.#running.keys()) {
      if (replacingSteps.has(order.step))
        life.abort(new SwarmError("Unavailable", "it lost its connection to the leader"));
    }
  }

  /** Tries until the engine answers, which may start later than the daemon. */
  async #adoptScratchCopies(signal: AbortSignal): Promise<void> {
    for (;;) {
      try {
        if (this.#steps) await this.#modules.loader?.removeLeftOver(signal);
        return await this.#steps?.adoptScratchCopies(signal);
      } catch {
        await sleep(this.#modules.clock, leaseMs, signal);
      }
    }
  }

  /** Starts a step, after ending and awaiting an earlier leader's steps on the same files. */
  #start(job: Job): Job {
    const earlier = [...this.#running].filter(([{ order }]) => jobsConflict(order, job.order));
    for (const [{ life }] of earlier) life.abort(new SwarmError("Aborted", "a newer request superseded the step"));
    const ended = Promise.all(earlier.map(([, end]) => end)).then(async () => {
      job.outcome = await this.#runStep(job);
      job.life.abort(new SwarmError("Aborted", "the step has ended"));
      this.#running.delete(job);
      job.orderer.report({ jobId: job.order.jobId, outcome: job.outcome, progress: job.progress });
    });
    this.#running.set(job, ended);
    this.#jobs.set(job.order.jobId, job);
    return job;
  }

  async #runStep(job: Job): Promise<TransferReport["outcome"]> {
    const { order, orderer } = job;
    const { signal } = job.life;
    try {
      if (!this.#steps) throw new SwarmError("Unimplemented", "its engine is remote, so it cannot access volumes");
      signal.throwIfAborted();
      const result = await this.#steps.run({
        order,
        signal,
        onProgress: (progress) => {
          job.progress = progress;
        },
        pipe: (outgoing) => {
          if (!orderer.pipe) throw new SwarmError("Unavailable", "its session does not support file transfers");
          return orderer.pipe(order.jobId, outgoing, signal);
        },
      });
      const texts = { idMapping: "", pass: "", incomplete: "", digest: "", aside: "", notResumed: "" };
      return {
        $case: "result",
        value: {
          ...texts,
          labels: {},
          donePaths: [],
          leftPaths: {},
          isInstalled: false,
          isPausedForSpace: false,
          isVerified: false,
          size: undefined,
          free: undefined,
          saved: undefined,
          changedBytes: 0,
          quiescedMs: 0,
          runs: [],
          drafts: [],
          canClone: false,
          ...result,
        },
      };
    } catch (thrown) {
      const error: unknown = signal.aborted ? signal.reason : thrown;
      const { kind = "Unknown", code } = error instanceof SwarmError ? error : {};
      return { $case: "failure", value: { kind, message: messageOf(error), code } };
    }
  }

  #end(jobId: string, reason: string): void {
    const job = this.#jobs.get(jobId);
    this.#jobs.delete(jobId);
    job?.lease?.cancel();
    job?.life.abort(new SwarmError("Aborted", reason));
  }

  #isBusy(moveId: string): boolean {
    return [...this.#running.keys()].some(({ order }) => order.moveId === moveId);
  }
}

/** Whether `b` must end the earlier `a`. For a snapshot, one node is both the source and the target. */
function jobsConflict(a: TransferKey & { step: TransferStep }, b: TransferKey & { step: TransferStep }): boolean {
  if ([a.step, b.step].includes(TransferStep.STANDBY_LIST)) return false;
  // A real restore needs the room of its test.
  if (a.volume === b.volume && a.step === TransferStep.TEST_RESTORE && b.step === TransferStep.PREPARE) return true;
  if (a.volume !== b.volume || a.moveId !== b.moveId) return false;
  // Within one transfer, a step ends an earlier one of the same side, source or target. DISCARD concerns both sides.
  return sourceSteps.has(a.step) === sourceSteps.has(b.step) || [a.step, b.step].includes(TransferStep.DISCARD);
}
