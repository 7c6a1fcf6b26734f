// Gives the container its project files, and keeps its synced directories at the desired version while it lives.

import { backoffMs, isKind, messageOf, millis, settledWithin, sleep, truncate } from "../../base/index.ts";
import type { CreateContainer } from "../../engine/index.ts";
import { TaskState } from "../../gen/skep/v1/objects.ts";
import type { DeployedFiles } from "../../gen/skep/v1/projects.ts";
import { deepEqual, isTerminal, pullingText, sentFilesOf } from "../../model/index.ts";
import type { Claim } from "../project-files/claims.ts";
import { claimedVersionsOf, type ProjectFiles, type TaskSync } from "../project-files/project-files.ts";
import type { LocalTask } from "../tasks/local-task.ts";
import type { TaskModules } from "../tasks/modules.ts";
import { isRunning } from "../tasks/step.ts";
import type { MakeTaskStep, TaskStep } from "./task-step.ts";

const conflictsShownMax = 5;
const progressMs = 2_000;
const backoff = { firstMs: 1_000, maxMs: 30_000 };
/** A user may resolve a conflict on the node. */
const conflictBackoff = { firstMs: 15_000, maxMs: 300_000 };
/** Delay of a task's final status while the previous project files are restored. */
const restoreWaitMs = 10_000;

/** Downloads the files that a deploy has uploaded, and mounts the read-only ones. */
export const fetchedFilesStep: MakeTaskStep = (task, { projectFiles, clock }) => {
  const release = projectFiles?.lease(task);
  if (!projectFiles || !release) return undefined;
  let early: Promise<unknown> | undefined;
  let hasImage = false;
  let reportedMs: number | undefined;
  const onProgress = (imageId: string, text: string): void => {
    if (!hasImage) return;
    reportedMs ??= clock.monotonic();
    if (clock.monotonic() - reportedMs < progressMs || task.status.state !== TaskState.PREPARING) return;
    reportedMs = clock.monotonic();
    task.announce({ message: pullingText(imageId.replace(/@.*/, ""), `project files, ${text}`) });
  };
  return {
    /** Begins to fetch while the engine pulls the image. `prepare` repeats what has failed. */
    follow(): undefined {
      if (!task.isWanted || task.status.state !== TaskState.PREPARING) return;
      early ??= Promise.allSettled([
        projectFiles.fetchSynced({ task: task.assignment, signal: task.waits, onProgress }),
      ]);
    },
    async prepare(config) {
      const request = await requestOf(task, projectFiles);
      hasImage = true;
      await early;
      return projectFiles.mountedIn(config, { ...request, onProgress });
    },
    release,
  };
};

/** Merges those files into the task's writable bind mounts, its *synced directories*. */
export const syncedFilesStep: MakeTaskStep = (task, modules) => {
  const { projectFiles } = modules;
  const hasFiles = task.assignment.spec?.container?.mounts.some(sentFilesOf);
  return projectFiles && hasFiles ? new SyncedFiles(task, projectFiles, modules) : undefined;
};

class SyncedFiles implements TaskStep {
  readonly #task: LocalTask;
  readonly #files: ProjectFiles;
  readonly #modules: TaskModules;
  /** The version of the files that this task wants while it lives. Among the node's claims, the latest deploy wins. */
  #claim: Claim | undefined;
  /** The versions from the leader that the claim has. */
  #claimed: readonly DeployedFiles[] = [];
  /** Whether an earlier daemon started the task, and this daemon has not checked its files yet. */
  #isUnchecked: boolean;
  #isWithdrawing = false;
  #isRetryPending = false;
  #failures = 0;
  #conflictChecks = 0;

  constructor(task: LocalTask, files: ProjectFiles, modules: TaskModules) {
    this.#task = task;
    this.#files = files;
    this.#modules = modules;
    const { status, memo } = task;
    this.#isUnchecked = this.#isLive && status.state >= TaskState.STARTING;
    // `order` ranks the claim among those of other tasks. If the task's local record lacks it, its start time stands
    // in.
    const runningSince = status.state === TaskState.RUNNING ? status.timestamp : undefined;
    const order = memo.filesOrder ?? (runningSince && millis(runningSince));
    if (this.#isUnchecked && order !== undefined) this.#addClaim(order);
  }

  /** Fills missing paths before the engine would create them as empty directories. */
  async prepare(config: CreateContainer): Promise<CreateContainer> {
    await this.#files.sync({ ...(await requestOf(this.#task, this.#files)), onlyIf: "empty" });
    return config;
  }

  /** A first start fails without its files. A restart must also work while no manager is reachable. */
  beforeStart(): Promise<void> {
    this.#addClaim();
    this.#isUnchecked = false;
    return this.#task.status.state === TaskState.RUNNING ? this.#syncOrRetry() : this.#sync({ isFirstStart: true });
  }

  follow(): undefined {
    const { isConfirmed, container } = this.#task;
    if (!this.#isLive) void this.#withdraw();
    else if (this.#isUnchecked && isConfirmed && isRunning(container.observed)) {
      this.#isUnchecked = false;
      this.#claimed = this.#task.assignment.files;
      void this.#addClaim().refresh();
    } else if (this.#claim && this.#claimed !== this.#task.assignment.files) {
      this.#claimed = this.#task.assignment.files;
      if (!this.#isUnchecked) void this.#claim.refresh();
    }
  }

  /** By the time a deploy learns that this task has failed, the previous files are back. */
  holdsReport(state: TaskState): boolean {
    if (!isTerminal(state)) return false;
    void this.#withdraw();
    return this.#isWithdrawing;
  }

  get #isLive(): boolean {
    return this.#task.isWanted && !isTerminal(this.#task.status.state);
  }

  #addClaim(known = this.#task.memo.filesOrder): Claim {
    if (this.#claim) return this.#claim;
    const { assignment, memo } = this.#task;
    const { claims } = this.#files;
    // A `service run` gets the files of the tasks that run beside it.
    const order = assignment.spec?.isOneOff ? 0 : (known ?? claims.nextOrder(this.#modules.clock.now()));
    if (order !== memo.filesOrder) this.#task.note({ filesOrder: order });
    this.#claimed = assignment.files;
    const versions = new WeakMap<readonly DeployedFiles[], ReturnType<Claim["versions"]>>();
    // Only a start fills an empty path, because only a start has checked that no data is lost.
    this.#claim = {
      versions: () =>
        versions.getOrInsertComputed(this.#claimed, () =>
          claimedVersionsOf({ ...assignment, files: this.#claimed }, order),
        ),
      refresh: () => this.#syncOrRetry("filled"),
    };
    claims.add(this.#claim);
    return this.#claim;
  }

  async #withdraw(): Promise<void> {
    const claim = this.#claim;
    if (claim === undefined) return;
    this.#claim = undefined;
    this.#isWithdrawing = true;
    await settledWithin(this.#modules.clock, restoreWaitMs, this.#files.claims.withdraw(claim));
    this.#isWithdrawing = false;
    this.#task.wake.notify();
  }

  async #sync(options: Pick<TaskSync, "onlyIf" | "isFirstStart">): Promise<void> {
    const task = this.#task;
    await this.#files.repairCopies(task.assignment, task.waits);
    const hasSynced = claimedVersionsOf(task.assignment, 0).size > 0;
    const request = hasSynced && (await requestOf(task, this.#files, { hasContainer: true }));
    const conflicts = request ? await this.#files.sync({ ...request, ...options }) : [];
    const paths = conflicts.slice(0, conflictsShownMax).map((path) => truncate(path, 256));
    // A conflict is a file that has changed both in the project and on the node. The node's version is kept.
    const keptFiles = conflicts.length === 0 ? undefined : { paths, count: conflicts.length };
    const { status } = task;
    const isNews = this.#failures > 0 || !deepEqual(keptFiles, status.container?.keptFiles);
    this.#failures = 0;
    this.#conflictChecks = keptFiles ? this.#conflictChecks + 1 : 0;
    if (keptFiles && this.#isLive && !this.#isRetryPending) void this.#retry(conflictBackoff, this.#conflictChecks);
    if (!isNews || !status.container || !this.#isLive) return;
    const { state, message } = status;
    task.report({ state, message }, { ...status, container: { ...status.container, keptFiles } });
  }

  /** Resolves after the first attempt. A failure appears as the task's error until a retry succeeds. */
  async #syncOrRetry(onlyIf?: TaskSync["onlyIf"]): Promise<void> {
    const task = this.#task;
    try {
      await this.#sync({ onlyIf });
    } catch (error) {
      if (task.waits.aborted || !this.#isLive) return;
      this.#failures += 1;
      if (!isKind(error, "Unavailable")) task.announce({ err: messageOf(error) });
      // @log The task may see another release's files. Skep retries. Check the node's free space.
      if (this.#failures === 1) this.#modules.log.warn("syncing project files failed", { task: task.name, error });
      if (!this.#isRetryPending) void this.#retry(backoff, this.#failures);
    }
  }

  async #retry(delays: typeof backoff, count: number): Promise<void> {
    const { clock, random } = this.#modules;
    this.#isRetryPending = true;
    await Promise.allSettled([sleep(clock, backoffMs(delays, count, random), this.#task.waits)]);
    this.#isRetryPending = false;
    if (!this.#task.waits.aborted) await this.#claim?.refresh();
  }
}

/** The owner is stored, because the image's tag may later point to another image. */
async function requestOf(task: LocalTask, files: ProjectFiles, { hasContainer = false } = {}): Promise<TaskSync> {
  const owner = task.memo.owner ?? (await files.ownerOf(task.assignment, task.waits, hasContainer));
  if (task.memo.owner === undefined) task.note({ owner });
  return { task: task.assignment, owner, signal: task.waits };
}
