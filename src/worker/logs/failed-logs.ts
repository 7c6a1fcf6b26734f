// Keeps the last lines of failed tasks beyond their containers. Each task has one file, whose name is all the index.
// Lines wait in memory until they are written, so a slow or full disk delays no task.

import { type Disk, type Environment, messageOf, ProblemLog, Wake } from "../../base/index.ts";
import { LogBatch, type LogLine, type LogSubscription } from "../../gen/skep/v1/logs.ts";
import { byTimestamp, logOwnerTest } from "../../model/index.ts";
import { failureItem, type LogItem } from "./batches.ts";
import { type FailedTask, surplusOf } from "./retention.ts";

const sweepMs = 3_600_000;
const retryMs = 60_000;

export interface LogDirectory {
  readonly disk: Disk;
  readonly path: string;
}

interface Entry extends FailedTask {
  /** The content, until the file is written. */
  unwritten?: Uint8Array | undefined;
}

export class FailedLogs {
  readonly #directory: LogDirectory;
  readonly #modules: Environment;
  /** By the id of the task. */
  readonly #entries = new Map<string, Entry>();
  readonly #added = new Wake();
  /** The names of the files to remove. */
  readonly #unwanted = new Set<string>();
  #loading: Promise<void> | undefined;

  constructor(directory: LogDirectory, modules: Environment) {
    this.#directory = directory;
    this.#modules = modules;
  }

  has(taskId: string): boolean {
    return this.#entries.has(taskId);
  }

  add(task: FailedTask, lines: readonly LogLine[]): void {
    if (this.has(task.taskId)) return;
    const unwritten = LogBatch.encode({ subscriptionId: "", lines: [...lines], failures: [] }).finish();
    this.#entries.set(task.taskId, { ...task, unwritten });
    this.#dropSurplus();
    this.#added.notify();
  }

  /** Returns the kept lines of a service or a task in the order of time. A damaged file costs only its own lines. */
  async read(subscription: LogSubscription): Promise<readonly LogItem[]> {
    await this.#load();
    const lines: LogLine[] = [];
    const failures: LogItem[] = [];
    for (const entry of [...this.#entries.values()].filter(logOwnerTest(subscription))) {
      try {
        const content = entry.unwritten ?? (await this.#directory.disk.readFile(this.#pathOf(nameOf(entry))));
        if (content) lines.push(...decoded(content, entry));
      } catch (error) {
        failures.push(failureItem(`its saved logs cannot be read: ${messageOf(error)}`, entry.taskId));
      }
    }
    return [...failures, ...lines.sort(byTimestamp).map((line) => ({ timestamp: line.timestamp, line }))];
  }

  /** Keeps the directory equal to the entries. Rejects only with the signal's reason. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, log, metrics } = this.#modules;
    const kept = metrics.gauge("skep_worker_failed_logs", "Failed tasks whose last lines this node keeps.");
    const texts = {
      // @log The disk is full or broken. The lines stay in memory, and the node retries each minute.
      failureMessage: "storing the lines of failed tasks failed",
      recoveryMessage: "storing the lines of failed tasks recovered",
    };
    const problemLog = new ProblemLog(texts, log);
    for (;;) {
      let waitMs = sweepMs;
      try {
        await this.#store(signal);
        problemLog.recovered();
      } catch (error) {
        signal.throwIfAborted();
        problemLog.failed({ error: messageOf(error) });
        waitMs = retryMs;
      }
      kept.set(this.#entries.size);
      await this.#added.waitAtMost(clock, waitMs, signal);
    }
  }

  async #store(signal: AbortSignal): Promise<void> {
    const { disk, path } = this.#directory;
    await this.#load();
    this.#dropSurplus();
    for (const name of this.#unwanted) {
      await disk.remove(this.#pathOf(name));
      this.#unwanted.delete(name);
    }
    for (const entry of [...this.#entries.values()]) {
      if (!entry.unwritten) continue;
      signal.throwIfAborted();
      await disk.makeDirectory(path);
      await disk.replaceFile(this.#pathOf(nameOf(entry)), entry.unwritten);
      entry.unwritten = undefined;
      if (!this.has(entry.taskId)) this.#unwanted.add(nameOf(entry));
    }
  }

  #dropSurplus(): void {
    for (const entry of surplusOf([...this.#entries.values()], this.#modules.clock.now())) {
      this.#entries.delete(entry.taskId);
      if (!entry.unwritten) this.#unwanted.add(nameOf(entry));
    }
  }

  /** Lists the files of earlier daemons, until that has succeeded once. */
  #load(): Promise<void> {
    this.#loading ??= this.#list().catch((error: unknown) => {
      this.#loading = undefined;
      throw error;
    });
    return this.#loading;
  }

  async #list(): Promise<void> {
    for (const name of await this.#directory.disk.list(this.#directory.path)) {
      const [, time, serviceId = "", taskId = ""] = /^(\d+)\.(\w+)\.(\w+)$/.exec(name) ?? [];
      if (time === undefined) this.#unwanted.add(name);
      else this.#entries.set(taskId, { atMs: Number(time), serviceId, taskId });
    }
  }

  #pathOf(name: string): string {
    return `${this.#directory.path}/${name}`;
  }
}

function nameOf({ atMs, serviceId, taskId }: FailedTask): string {
  return `${Math.floor(atMs)}.${serviceId}.${taskId}`;
}

function decoded(content: Uint8Array, { taskId }: FailedTask): readonly LogLine[] {
  const { lines } = LogBatch.decode(Buffer.from(content));
  if (lines.length === 0 || lines.some((line) => line.taskId !== taskId)) throw new Error("the file is corrupt");
  return lines;
}
