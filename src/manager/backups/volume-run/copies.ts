// Has the *home*, the node with the data, read the files of a group of volumes at one instant: into local staging
// copies, or in place into draft snapshots.

import { SwarmError } from "../../../base/index.ts";
import { NewSnapshot, type Repository, type TransferResult, TransferStep } from "../../../gen/skep/v1/transfer.ts";
import { hasSpareRoom, mayStopForBackup, nodeRepository } from "../../../model/index.ts";
import { StagingSnapshot } from "../../volumes/transfer/index.ts";
import { prepareRepository, type RunContext } from "../run.ts";
import type { Home, Member } from "./home.ts";
import type { Instant } from "./outcome.ts";

const pauseRemedy =
  "Skep retries, and stops the task for the last pass once the backup is overdue. To avoid that, back up a dump with the label skep.backup.dump, or keep the engine's data on XFS, which supports reflink copies.";

/** `spare`: the copies leave the tasks plenty of space. `tight`: they leave only the reserve. */
export type Room = "spare" | "tight";

export class Copies {
  readonly #home: Home;
  readonly #context: RunContext;

  constructor(home: Home, context: RunContext) {
    this.#home = home;
    this.#context = context;
  }

  /** Makes the empty staging copies, and throws unless all of them fit together. */
  async requireRoom(members: readonly Member[], room: Room): Promise<void> {
    const { copier } = this.#context;
    const sum = { bytes: 0, files: 0 };
    for (const volume of members.map(({ plan }) => plan.id)) {
      const { size, changedBytes } = await this.#home.step(volume, {
        step: TransferStep.SCAN,
        parents: this.#home.parents,
      });
      const staging = await this.#home.step(volume, { step: TransferStep.PREPARE, isSnapshot: true });
      // A reflink copy shares the volume's blocks, and so takes no space.
      sum.bytes += staging.canClone ? 0 : changedBytes;
      sum.files += size?.files ?? 0;
      if (room === "tight") copier.checkFreeSpace({ volume, to: this.#home.id, isSnapshot: true }, sum, staging);
      else if (staging.free && !hasSpareRoom(sum, staging.free))
        throw new SwarmError("ResourceExhausted", "a staging copy would leave too little disk space for the tasks");
    }
  }

  /** Fills the staging copies. The last pass waits for `mayPause`. With `holdMs`, the writers stay paused after it. */
  async copy(members: readonly Member[], mayPause: () => Promise<void>, holdMs?: number): Promise<Instant> {
    const { random, clock, log, progress } = this.#context;
    // If a pause would be too long, the containers may be stopped instead, but only for one service whose backup is
    // overdue.
    const mayStop =
      new Set(members.map(({ plan }) => plan.service?.id)).size === 1 &&
      members.some(({ plan }) => mayStopForBackup(plan.record, plan.pattern, clock.now()));
    let requestedMs = 0;
    const [volume = "", ...companions] = members.map(({ plan }) => plan.id);
    const snapshot = new StagingSnapshot({
      step: async (order) => {
        if (order.quiesce) await mayPause();
        requestedMs = Math.floor(clock.now());
        return this.#home.step(volume, { ...order, companions, holdMs, parents: this.#home.parents });
      },
      progress: () => progress("copying"),
      random,
      // Idle writers usually need no pause. With `holdMs` they do, because they must not write during that time.
      skipsIdlePause: holdMs === undefined,
      refuseStop: (why) => {
        // The result is the error to throw. Undefined allows stopping the containers in place of a pause.
        if (why.code !== "long-pause") return why;
        return mayStop ? undefined : new SwarmError(why.kind, `${why.message}. ${pauseRemedy}`, { code: why.code });
      },
    });
    const { result, whyStopped } = await snapshot.take();
    // @log The backup was overdue, and the volume changes too fast for a pause. A dump needs neither.
    if (whyStopped) log.warn("tasks were stopped for a backup", { volume, reason: whyStopped });
    // The request's latency makes this time too early at worst, so no later write seems to be in the backup.
    const timeMs = requestedMs + (result.copiedAfterMs ?? 0);
    return { timeMs, pauseMs: this.pauseOf(volume, result), isHeld: result.isHeld };
  }

  /** Uploads the files from where they are, without a copy. A *draft* counts as no backup until it is published. */
  async draft(volumes: readonly string[]): Promise<TransferResult> {
    const { target } = this.#context;
    const repositories = [];
    for (const id of volumes)
      repositories.push(
        nodeRepository(target.restic, target.repositoryOf(id), await prepareRepository(id, this.#context)),
      );
    return this.#draft(volumes, repositories);
  }

  /** Without repositories, the node takes a restore point of the pool, and uploads nothing yet. */
  draftInPool(volumes: readonly string[]): Promise<TransferResult> {
    return this.#draft(volumes, []);
  }

  #draft(volumes: readonly string[], repositories: readonly Repository[]): Promise<TransferResult> {
    const { jobs, clock, progress } = this.#context;
    const [volume = "", ...companions] = volumes;
    progress("uploading");
    return this.#home.step(volume, {
      step: TransferStep.DRAFT,
      companions,
      repositories,
      parents: this.#home.parents,
      snapshot: NewSnapshot.fromPartial({ timeMs: Math.floor(clock.now()), hostname: jobs.nameOf(this.#home.id) }),
      onProgress: ({ doneBytes, totalBytes }) => progress("uploading", doneBytes, totalBytes),
    });
  }

  /** Returns how long the tasks were paused, and warns if one was not resumed. */
  pauseOf(volume: string, { quiescedMs, notResumed }: TransferResult): number {
    const { log } = this.#context;
    // @log Skep retries. If this recurs, fix the cause that the line gives.
    if (notResumed) log.warn("a task may still be paused after its backup", { volume, reason: notResumed });
    return quiescedMs;
  }
}
