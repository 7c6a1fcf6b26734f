// Collects the agents' status reports from all sessions, and stores them in few transactions.

import { type Clock, type Counter, type Metrics, wallTime } from "../../base/index.ts";
import { StatusReport } from "../../gen/skep/v1/dispatcher.ts";
import { isServing } from "../../model/index.ts";
import {
  recordUnnamedVolumes,
  recordUsedConsents,
  rowsWithAnonymousPaths,
  type Transaction,
  type Writer,
  withLateWrites,
} from "../../store/index.ts";
import { acceptStatus } from "./accept-status.ts";

/** Statuses in one transaction; one report alone may hold more. */
const statusesMax = 500;
/** Bytes in one transaction, as the agents sent them. The store would take twice as many. */
const bytesMax = 512 * 1024;
/** The largest report, in statuses and bytes. Agents send far smaller ones. */
const reportStatusesMax = 2_000;
const reportBytesMax = 256 * 1024;

/** The session that gets an acknowledgement once its report is stored. */
export interface ReportSender {
  readonly nodeId: string;
  acknowledge(reportNumber: number): void;
}

interface QueuedReport {
  readonly from: ReportSender;
  readonly report: StatusReport;
  readonly bytes: number;
}

export class StatusReports {
  readonly #clock: Clock;
  readonly #writer: Writer;
  readonly #statuses: Counter;
  #waiting: QueuedReport[] = [];

  constructor(modules: { readonly clock: Clock; readonly writer: Writer; readonly metrics: Metrics }) {
    this.#clock = modules.clock;
    this.#writer = modules.writer;
    this.#statuses = modules.metrics.counter("skep_dispatcher_statuses_total", "Task statuses received from agents.", [
      "result",
    ]);
  }

  /** False: the report is larger than a correct agent sends. Each session bounds how many of its reports wait. */
  add(from: ReportSender, report: StatusReport): boolean {
    const bytes = StatusReport.encode(report).finish().length;
    if (report.tasks.length > reportStatusesMax || bytes > reportBytesMax) return false;
    this.#waiting.push({ from, report, bytes });
    return true;
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  /** Stores as many reports as fit into one transaction, then acknowledges them. The others keep waiting. */
  async store(): Promise<void> {
    const batch = this.#take();
    if (batch.length === 0) return;
    try {
      const results = await this.#writer.update((tx) => this.#apply(tx, batch));
      for (const [result, count] of results) this.#statuses.add(count, { result });
    } catch (error) {
      this.#waiting = [...batch, ...this.#waiting];
      throw error;
    }
    for (const { from, report } of batch) from.acknowledge(report.number);
  }

  #take(): readonly QueuedReport[] {
    let statuses = 0;
    let bytes = 0;
    let count = 0;
    for (const waiting of this.#waiting) {
      statuses += waiting.report.tasks.length;
      bytes += waiting.bytes;
      if (count > 0 && (statuses > statusesMax || bytes > bytesMax)) break;
      count += 1;
    }
    return this.#waiting.splice(0, count);
  }

  #apply(tx: Transaction, batch: readonly QueuedReport[]): ReadonlyMap<string, number> {
    const now = wallTime(this.#clock.now());
    const results = new Map<string, number>();
    for (const { from, report } of batch) {
      for (const { taskId, status } of report.tasks) {
        if (status === undefined) continue;
        const stored = tx.table("task").get(taskId);
        // The result is "accepted", or why the report is dropped. "same" means that the stored status already equals
        // it.
        const answer = acceptStatus(stored, from.nodeId, withLateWrites(tx, stored, status), now);
        if (answer.kind === "accepted") tx.setStatus(taskId, answer.status);
        if (answer.kind === "accepted" || answer.why === "same") rememberAnonymousPaths(tx, taskId);
        // Record the task's anonymous volumes (`unnamed`). An agent repeats its statuses in each session, so this also
        // picks up the volumes of running tasks that an earlier Skep version started.
        const isCurrent = answer.kind === "accepted" || (answer.why === "same" && stored && isServing(stored));
        const task = isCurrent && status.container?.unnamed && tx.table("task").get(taskId);
        if (task) recordUnnamedVolumes(tx, task, now);
        const reported = answer.kind === "accepted" && tx.table("task").get(taskId);
        if (reported) recordUsedConsents(tx, reported);
        const result = answer.kind === "accepted" ? "accepted" : answer.why;
        results.set(result, (results.get(result) ?? 0) + 1);
      }
    }
    return results;
  }
}

function rememberAnonymousPaths(tx: Transaction, taskId: string): void {
  const task = tx.table("task").get(taskId);
  for (const row of task ? rowsWithAnonymousPaths(tx, task) : []) tx.put("volume", row);
}
