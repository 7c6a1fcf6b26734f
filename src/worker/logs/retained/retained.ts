// What a node keeps under `--log-retention`: the logs of stopped containers, and the failed and slow requests of sites.

import { type Environment, messageOf, ProblemLog, settledWithin, Wake } from "../../../base/index.ts";
import type { Engine } from "../../../engine/index.ts";
import type { SessionState } from "../../../gen/skep/v1/dispatcher.ts";
import type { LogDirectory } from "../failed-logs.ts";
import { fillPercentOf } from "./bounds.ts";
import { LogCopier } from "./copier.ts";
import { RetainedFiles, type RetainedFilesModules } from "./files.ts";
import { RetainedRequests, type RetainedRequestsModules } from "./requests.ts";

/** Between two checks of the free space. */
const sweepMs = 10_000;
const offSweepMs = 600_000;
/** The access log of a busy site lasts about two seconds. */
const requestsMs = 1_000;
/** The longest that a disk which hangs delays the end of the daemon or of its membership. */
const diskWaitMs = 2_000;

export type RetainedLogsModules = Environment &
  RetainedFilesModules &
  RetainedRequestsModules & { readonly engine: Engine };

export class RetainedLogs {
  readonly files: RetainedFiles;
  readonly copier: LogCopier;
  readonly requests: RetainedRequests;
  readonly #settingChanged = new Wake();
  readonly #modules: RetainedLogsModules;
  #isRemoved = false;
  /** Monotonic. */
  #sweepMs = 0;

  constructor(directory: LogDirectory, modules: RetainedLogsModules) {
    this.#modules = modules;
    this.files = new RetainedFiles(directory, modules);
    this.copier = new LogCopier(this.files, modules);
    this.requests = new RetainedRequests(this.files, modules);
  }

  set({ logRetentionMs = 0, diskLimit }: Pick<SessionState, "logRetentionMs" | "diskLimit">): void {
    this.files.setting = { retentionMs: this.#isRemoved ? 0 : logRetentionMs, fillPercent: fillPercentOf(diskLimit) };
    this.#sweepMs = 0;
    this.#settingChanged.notify();
  }

  /** Deletes all files, and retains nothing from now on. If that fails, `run` tries again. */
  async removeAll(): Promise<void> {
    this.#isRemoved = true;
    this.set({});
    await settledWithin(this.#modules.clock, diskWaitMs, this.files.sweep());
  }

  /** Stores the last requests. Call it after `run`. */
  async flushed(): Promise<void> {
    if (this.files.isOn) await settledWithin(this.#modules.clock, diskWaitMs, this.requests.store());
  }

  /** Rejects only with the signal's reason. */
  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([this.#keepStoring(signal), this.copier.run(signal)]);
  }

  async #keepStoring(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#modules;
    const texts = {
      // @log Check the node's disk, which may be full.
      failureMessage: "storing retained logs failed",
      recoveryMessage: "storing retained logs recovered",
    };
    const problemLog = new ProblemLog(texts, log);
    for (;;) {
      if (clock.monotonic() >= this.#sweepMs) {
        this.#sweepMs = clock.monotonic() + sweepMs;
        await this.files.sweep().then(
          () => problemLog.recovered(),
          (error: unknown) => problemLog.failed({ error: messageOf(error) }),
        );
        if (this.files.isOn) this.copier.wake.notify();
      }
      await this.#settingChanged.waitAtMost(clock, this.files.isOn ? requestsMs : offSweepMs, signal);
      if (this.files.isOn) await this.requests.store();
    }
  }
}
