// Holds the newest usage report of each node, and adds the totals to the history at each tick.

import { type Environment, sleep, Wake } from "../../base/index.ts";
import type { DiskUsage, HostShares, Usage, UsageHistory, UsageSample } from "../../docker/index.ts";
import type { DiskSpace, TaskUsage, UsageReport } from "../../gen/skep/v1/dispatcher.ts";
import { NodeState, TaskState } from "../../gen/skep/v1/objects.ts";
import { usagePeriodMs, usageTasksMax } from "../../model/index.ts";
import type { Store } from "../../store/index.ts";
import { Histories } from "./histories.ts";
import { diskUseOf } from "./past/series.ts";
import { noUsage, Totals } from "./totals.ts";

/** A report expires after this many of the node's reporting intervals. */
const periodsValid = 3;
/** @limit Logs and dashboards: nodes, or services, with a usage history */
const sumHistoriesMax = 1_000;
/** @limit Logs and dashboards: tasks with a usage history */
const taskHistoriesMax = 10_000;

const tables = ["node", "service", "task"] as const;

interface UsageCollectorModules extends Pick<Environment, "clock" | "log"> {
  readonly store: Store;
  readonly disksOf?: (nodeId: string) => readonly DiskSpace[];
}

interface Filter {
  readonly serviceId?: string | undefined;
  readonly nodeId?: string | undefined;
}

/** The samples cover the monotonic time from `sinceMs` to `atMs`. */
interface Report extends UsageReport {
  readonly sinceMs: number;
  readonly atMs: number;
}

export class UsageCollector {
  readonly #modules: UsageCollectorModules;
  readonly #wakeup = new Wake();
  readonly #reports = new Map<string, Report>();
  /** A node or a service takes 16 kB. A task has one point a minute, and takes 2.6 kB. */
  readonly #histories = {
    node: new Histories(sumHistoriesMax, 1, (count) => this.#warnOfLimit("node", count)),
    service: new Histories(sumHistoriesMax, 1, (count) => this.#warnOfLimit("service", count)),
    task: new Histories(taskHistoriesMax, 60_000 / usagePeriodMs, (count) => this.#warnOfLimit("task", count)),
  };
  /** The last recorded tick: the monotonic time in periods. */
  #tick = 0;
  readonly #startedMs: number;

  constructor(modules: UsageCollectorModules) {
    this.#modules = modules;
    this.#startedMs = modules.clock.monotonic();
  }

  /** Replaces the node's report. */
  report(nodeId: string, { tasks, periodMs, host }: UsageReport): void {
    const atMs = this.#modules.clock.monotonic();
    // A slow engine makes a round longer than its period.
    const sinceMs = Math.min(atMs - periodMs, this.#reports.get(nodeId)?.atMs ?? atMs);
    this.#reports.set(nodeId, { tasks: tasks.slice(0, usageTasksMax), host, periodMs, sinceMs, atMs });
    this.#wakeup.notify();
  }

  current(filter: Filter): Usage {
    const totals = new Totals();
    // Runs the generator to its end, which fills `totals`.
    for (const _ of this.#count(totals, filter)) continue;
    // The count has dropped the reports that are no longer valid.
    const { Hosts = {}, Disks = {} } = filter.serviceId === undefined ? this.#machines(filter.nodeId) : {};
    return {
      Nodes: Object.fromEntries(totals.node),
      Services: Object.fromEntries(totals.service),
      Tasks: Object.fromEntries(totals.task),
      ...(Object.keys(Hosts).length > 0 && { Hosts }),
      ...(Object.keys(Disks).length > 0 && { Disks }),
    };
  }

  #machines(nodeId?: string) {
    const { store, disksOf } = this.#modules;
    const share = (value: number): number => Math.round(1000 * Math.min(1, Math.max(0, value || 0))) / 1000;
    const Hosts: Record<string, HostShares> = {};
    const Disks: Record<string, readonly DiskUsage[]> = {};
    for (const { id, status } of store.table("node").all()) {
      if ((nodeId ?? id) !== id || status?.state !== NodeState.READY) continue;
      const host = this.#reports.get(id)?.host;
      if (host) Hosts[id] = { CPUShare: share(host.cpuShare), MemoryShare: share(host.memoryShare) };
      const disks = disksOf?.(id) ?? [];
      if (disks.length > 0) Disks[id] = disks.map(encodeDisk);
    }
    return { Hosts, Disks };
  }

  /** The samples of all tasks by their id. It yields to other work meanwhile. */
  async samples(signal: AbortSignal): Promise<ReadonlyMap<string, UsageSample>> {
    return (await this.#totals(signal)).task;
  }

  /**
   * Like `current`, but just after an election it omits each service with a task on a node that has not reported yet,
   * because that sum would be too low. It yields to other work meanwhile.
   */
  async completeSums(signal: AbortSignal): Promise<Omit<Usage, "Tasks">> {
    const { store, clock } = this.#modules;
    const totals = await this.#totals(signal);
    const isNew = clock.monotonic() - this.#startedMs < periodsValid * usagePeriodMs;
    for (const { id, status } of isNew ? store.table("node").all() : []) {
      if (status?.state === NodeState.DOWN || this.#reports.has(id)) continue;
      for (const task of store.table("task").by("node", id))
        if (task.status?.state === TaskState.RUNNING) totals.service.delete(task.serviceId);
    }
    return {
      Nodes: Object.fromEntries([...this.#reports.keys()].map((id) => [id, totals.node.get(id) ?? noUsage])),
      Services: Object.fromEntries(totals.service),
      ...this.#machines(),
    };
  }

  /** When the time began that the node's samples cover, by the monotonic clock. */
  sampledSinceMs(nodeId: string): number | undefined {
    return this.#reports.get(nodeId)?.sinceMs;
  }

  history(table: (typeof tables)[number], id: string): UsageHistory {
    const { clock } = this.#modules;
    return this.#histories[table].read(id, this.#tick, clock.now() - clock.monotonic());
  }

  /** Rejects with the signal's reason. */
  async run(signal: AbortSignal): Promise<never> {
    const { store, clock } = this.#modules;
    for (;;) {
      if (this.#reports.size === 0 && tables.every((table) => this.#histories[table].isEmpty))
        await this.#wakeup.wait(signal);
      const tick = Math.max(this.#tick + 1, Math.ceil(clock.monotonic() / usagePeriodMs));
      await sleep(clock, Math.max(0, tick * usagePeriodMs - clock.monotonic()), signal);
      const totals = await this.#totals(signal);
      for (const table of tables) {
        const exists = (id: string) => store.table(table).get(id) !== undefined;
        await store.turns.run(this.#histories[table].record(tick, totals[table], exists), signal);
      }
      this.#tick = tick;
    }
  }

  #warnOfLimit(type: string, count: number): void {
    // @log The swarm has too many objects of this `type`, so some have no chart of the last hour.
    this.#modules.log.warn("no room for more usage histories", { type, count });
  }

  async #totals(signal: AbortSignal): Promise<Totals> {
    const totals = new Totals();
    await this.#modules.store.turns.run(this.#count(totals, {}), signal);
    return totals;
  }

  /** Adds one task to the totals in each step. */
  *#count(totals: Totals, { nodeId, serviceId }: Filter): Iterable<void> {
    for (const reporter of nodeId === undefined ? this.#reports.keys() : [nodeId]) {
      for (const usage of this.#validSamples(reporter)) {
        const task = this.#modules.store.table("task").get(usage.taskId);
        const runsThere = task?.nodeId === reporter && task.status?.state === TaskState.RUNNING;
        if (runsThere && (serviceId ?? task.serviceId) === task.serviceId) totals.add(task, usage);
        yield;
      }
    }
  }

  /** Drops the node's report if it is too old, or if the node is not ready. */
  #validSamples(nodeId: string): readonly TaskUsage[] {
    const { store, clock } = this.#modules;
    const report = this.#reports.get(nodeId);
    const isReady = store.table("node").get(nodeId)?.status?.state === NodeState.READY;
    if (report && isReady && clock.monotonic() < report.atMs + periodsValid * report.periodMs) return report.tasks;
    this.#reports.delete(nodeId);
    return [];
  }
}

function encodeDisk({ use, path, totalBytes, freeBytes }: DiskSpace): DiskUsage {
  return { Use: diskUseOf(use), Path: path, TotalBytes: totalBytes, FreeBytes: freeBytes };
}
