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
  #isLoaded = false;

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

  /** Deletes the lines of these services, and then their files. */
  async erase(serviceIds: ReadonlySet<string>): Promise<void> {
    const names = await this.#list();
    for (const { taskId, serviceId } of this.#entries.values())
      if (serviceIds.has(serviceId)) this.#entries.delete(taskId);
    for (const name of names)
      if (serviceIds.has(name.split(".")[1] ?? "")) await this.#directory.disk.remove(this.#pathOf(name));
  }

  /** Returns the kept lines of a service or a task in the order of time. A damaged file costs only its own lines. */
  async read(subscription: LogSubscription): Promise<readonly LogItem[]> {
    if (!this.#isLoaded) await this.#list();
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
      // @log Check the node's disk, which may be full.
      failureMessage: "storing the lines of failed tasks failed",
      recoveryMessage: "storing the lines of failed tasks recovered",
    };
    const problemLog = new ProblemLog(texts, log);
    for (;;) {
      const [stored] = await Promise.allSettled([this.#store(signal)]);
      signal.throwIfAborted();
      if (stored.status === "rejected") problemLog.failed({ error: messageOf(stored.reason) });
      else problemLog.recovered();
      kept.set(this.#entries.size);
      await this.#added.waitAtMost(clock, stored.status === "rejected" ? retryMs : sweepMs, signal);
    }
  }

  async #store(signal: AbortSignal): Promise<void> {
    const { disk, path } = this.#directory;
    const names = await this.#list();
    this.#dropSurplus();
    const wanted = new Set(this.#entries.values().map(nameOf));
    for (const name of names) if (!wanted.has(name)) await disk.remove(this.#pathOf(name));
    for (const entry of [...this.#entries.values()]) {
      if (!entry.unwritten) continue;
      signal.throwIfAborted();
      await disk.makeDirectory(path);
      await disk.replaceFile(this.#pathOf(nameOf(entry)), entry.unwritten);
      entry.unwritten = undefined;
    }
  }

  #dropSurplus(): void {
    for (const { taskId } of surplusOf([...this.#entries.values()], this.#modules.clock.now()))
      this.#entries.delete(taskId);
  }

  /** The first list adds the files of earlier daemons to the entries. */
  async #list(): Promise<readonly string[]> {
    const names = await this.#directory.disk.list(this.#directory.path);
    for (const name of this.#isLoaded ? [] : names) {
      const [, time, serviceId = "", taskId = ""] = /^(\d+)\.(\w+)\.(\w+)$/.exec(name) ?? [];
      if (time) this.#entries.set(taskId, { atMs: Number(time), serviceId, taskId });
    }
    this.#isLoaded = true;
    return names;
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
