// The leader's control loop for backups. It keeps a row in the `backup` table for each volume, starts the backups and
// checks that are due, and accepts users' requests for them.

import { messageOf, SwarmError } from "../../base/index.ts";
import type { BackupSettings } from "../../gen/skep/v1/objects.ts";
import {
  type BackupChoices,
  type BackupProgress,
  deepEqual,
  hasOpenRequest,
  type RunRequest,
  type ScheduledBackups,
  type SetupRequest,
  type SetupStep,
  settingOf,
  type TargetProbe,
} from "../../model/index.ts";
import {
  type BackupPlan,
  backupPlansOf,
  changePoints,
  isOpenPoint,
  LeaderLoop,
  pointsIn,
  type RowChange,
  requireWritable,
  type Transaction,
  type View,
} from "../../store/index.ts";
import { searchNewSettings, updateProvisionalHomes, Writes } from "../control/index.ts";
import { decide, type Work } from "./due.ts";
import { runJob } from "./job.ts";
import { exposeBackups } from "./metrics.ts";
import type { BackupModules } from "./modules.ts";
import { checkNodes } from "./node-checks.ts";
import { Pacing } from "./pacing.ts";
import { decidePoints } from "./points/decide.ts";
import { addRequests, change, recordFailure, requestedPlans, upToDate } from "./records.ts";
import { probeBackupTarget, setUp } from "./setup.ts";
import { Target } from "./target.ts";

/** A pass reads every service, so changes and waiting work cause at most one pass in this time. */
const soonMs = 1_000;
/** The wall clock may jump, so the loop reads it at each multiple of this time. */
const tickMs = 30_000;
/** The most rows in one transaction, far fewer than fit into an entry of the Raft log. */
const rowsPerWrite = 500;
/** A bound on concurrent jobs that is never reached, because `decide` starts fewer. */
const jobsMax = 100;

interface Job {
  readonly work: Work;
  readonly settings: BackupSettings;
  progress: Omit<BackupProgress, "request">;
}

export class BackupLoop extends LeaderLoop<BackupModules> implements ScheduledBackups {
  readonly tables = ["cluster", "backup", "volume", "service", "node", "release"] as const;
  readonly #writes = new Writes(this.modules);
  readonly #pacing = new Pacing(this.modules.clock);
  // @metric On the leader: `saved` or `failed`.
  readonly #runs = this.modules.metrics.counter("skep_backup_runs_total", "Backups of a volume or of the state.", [
    "result",
  ]);
  readonly #jobs = this.newJobs<Job>(jobsMax);
  // Since when the backup of the swarm's own state has been waiting for its turn.
  #stateWaitsSinceMs: number | undefined;
  #isSettingUp = false;

  override async run(signal: AbortSignal): Promise<void> {
    exposeBackups(this.modules, signal);
    return super.run(signal);
  }

  async probeBackupTarget(request: SetupRequest, signal: AbortSignal): Promise<TargetProbe> {
    const { use, hasKey, lastWrite } = await probeBackupTarget(request, this.modules, signal);
    return { use, hasKey, ...(lastWrite && { lastWrite }) };
  }

  async setUp(
    request: SetupRequest,
    onStep: (step: SetupStep) => void,
    signal: AbortSignal,
  ): Promise<readonly string[]> {
    if (this.#isSettingUp) throw new SwarmError("FailedPrecondition", "another 'skep backup init' is in progress");
    this.#isSettingUp = true;
    await setUp(request, onStep, this.modules, signal).finally(() => {
      this.#isSettingUp = false;
    });
    // One node's fault must not leave the other nodes without backups.
    return checkNodes(request.target.url, this.modules, signal);
  }

  async update(requestId: string, { verify, savesCheckouts, schedule }: BackupChoices): Promise<void> {
    await this.#writes.once(requestId, (tx) => {
      const { cluster } = tx;
      requireActive(cluster?.backups);
      if (!cluster?.backups) return "";
      if (schedule) requireWritable(tx, "cluster.backups.schedule", "Schedule");
      const chosen = {
        ...(schedule && { schedule }),
        ...(verify && { verify }),
        ...(savesCheckouts !== undefined && { savesCheckouts }),
      };
      tx.put("cluster", { ...cluster, backups: { ...cluster.backups, ...chosen } });
      // Backups of the projects' checkouts were just turned on. The first one does not wait for its schedule.
      if (savesCheckouts && settingOf("checkouts", cluster) === "off")
        for (const { id, checkout, pattern, blocker } of backupPlansOf(tx))
          if (checkout && pattern && blocker?.kind !== "fault")
            change(tx, id, ({ requested }) => ({ requested: requested + 1 }));
      return "";
    });
  }

  async turnOff(requestId: string): Promise<void> {
    await this.#writes.once(requestId, (tx) => {
      if (tx.cluster?.backups) tx.put("cluster", { ...tx.cluster, backups: undefined });
      return "";
    });
  }

  async request(requestId: string, request: RunRequest): Promise<ReadonlyMap<string, number>> {
    await searchNewSettings(this.modules);
    await updateProvisionalHomes(this.modules);
    await this.#writes.once(requestId, (tx) => {
      requireActive(tx.cluster?.backups);
      addRequests(tx, request);
      return "";
    });
    return new Map(requestedPlans(this.modules.store, request.volumes).map(({ id, record }) => [id, record.requested]));
  }

  progressOf(id: string): BackupProgress | undefined {
    for (const { work, progress } of this.#jobs.running) {
      const plan = work.plans.find((each) => each.id === id);
      if (plan) return { ...progress, request: plan.record.requested };
    }
    return undefined;
  }

  override onChanges(changes: readonly RowChange[]): void {
    const isUrgent = (change: RowChange): boolean =>
      pointsIn(change).some(isOpenPoint) || ["cluster", "backup"].includes(change.table);
    if (changes.some(isUrgent)) this.wakeup.notify();
    else if (this.#isUsed) this.wakeWithin(soonMs);
  }

  async work(signal: AbortSignal): Promise<void> {
    const { store, writer, clock, locks } = this.modules;
    if (this.#isUsed) await this.#updateRecords();
    const settings = store.cluster?.backups;
    const isOutdated = (job: Job): boolean => !deepEqual(job.settings, settings);
    this.#jobs.cancel(new SwarmError("Aborted", "the backup settings changed"), isOutdated);
    if (!this.#isUsed) return;
    const plans = backupPlansOf(store).filter(({ id }) => store.table("backup").get(id));
    const running = this.#jobs.running.map(({ work }) => work);
    const mustWait = (id: string): boolean => locks.has(id) || this.#pacing.isBackingOff(id);
    // The restore points of deploys go first. Their volumes are `reserved`, and other work on those is cancelled.
    const { reserved, failures, ...points } = decidePoints(store, { plans, running, mustWait });
    const isInTheWay = ({ work }: Job): boolean => !work.point && work.plans.some(({ id }) => reserved.has(id));
    this.#jobs.cancel(new SwarmError("Aborted", "a deploy or a rollback needs the volume"), isInTheWay);
    if (failures.length > 0)
      return writer.update((tx) => {
        for (const point of failures) changePoints(tx, point, [point.volume], { error: point.error });
        this.wakeup.notify();
      });
    if (settings === undefined || settings.isSuspended) return;
    const { starts, refused, isStateWaiting, isWaiting } = decide({
      plans,
      running: [...running, ...points.starts],
      mustWait: (id) => mustWait(id) || reserved.has(id),
      stateWaitedMs: clock.monotonic() - (this.#stateWaitsSinceMs ?? clock.monotonic()),
      nowMs: clock.now(),
    });
    this.#stateWaitsSinceMs = isStateWaiting ? (this.#stateWaitsSinceMs ?? clock.monotonic()) : undefined;
    for (const work of [...points.starts, ...starts]) {
      const job: Job = { work, settings, progress: { step: "preparing", doneBytes: 0, totalBytes: 0 } };
      this.#jobs.start(work.plans[0]?.id ?? "", (own) => this.#run(job, own, signal), job);
    }
    this.wakeWithin(isWaiting || reserved.size > 0 ? soonMs : tickMs - (clock.now() % tickMs));
    if (refused.length > 0) await writer.update((tx) => this.#refuse(tx, refused.slice(0, rowsPerWrite)));
  }

  /** Whether the loop has work. Records follow their volumes while backups are off, for a later `backup init`. */
  get #isUsed(): boolean {
    const { store } = this.modules;
    return store.cluster?.backups !== undefined || store.table("backup").size > 0;
  }

  async #updateRecords(): Promise<void> {
    const { store, writer, clock } = this.modules;
    const changesIn = (view: View) =>
      backupPlansOf(view)
        .map((plan) => ({ id: plan.id, next: upToDate(view, plan, clock.now()) }))
        .filter(({ id, next }) => next !== view.table("backup").get(id));
    if (changesIn(store).length === 0) return;
    await writer.update((tx) => {
      for (const { id, next } of changesIn(tx).slice(0, rowsPerWrite)) {
        if (next) tx.put("backup", next);
        else tx.delete("backup", id);
      }
    });
  }

  #refuse(tx: Transaction, plans: readonly BackupPlan[]): void {
    for (const { record, blocker } of plans.filter((plan) => hasOpenRequest(plan.record)))
      recordFailure(tx, record, `it cannot be backed up, because ${blocker?.text}`, this.modules.clock.now());
  }

  async #run(job: Job, signal: AbortSignal, leadership: AbortSignal): Promise<void> {
    const { work, settings } = job;
    await runJob(work, {
      ...this.modules,
      target: new Target(settings, this.modules),
      signal,
      leadership,
      pacing: this.#pacing,
      runs: this.#runs,
      progress: (step, doneBytes = 0, totalBytes = 0) => {
        job.progress = { step, doneBytes, totalBytes };
      },
    }).catch((error: unknown) => {
      // The work is still due, so this leader or the next repeats it.
      if (!signal.aborted) for (const { id } of work.plans) this.#pacing.backOff(id);
      this.modules.log.info("backup interrupted", { name: work.plans[0]?.id, reason: messageOf(error) });
    });
  }
}

function requireActive(settings: BackupSettings | undefined): void {
  if (settings?.isSuspended === false) return;
  const text = settings
    ? "backups are suspended: 'skep backup init' resumes them"
    : "the swarm has no backup target: 'skep backup init' sets one";
  throw new SwarmError("FailedPrecondition", text);
}
