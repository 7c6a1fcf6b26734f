// Reads the counters of this node's running containers in rounds, and reports their usage. A node without running
// tasks asks its engine nothing, and reports only what its host uses.

import { type Counter, type Environment, mapAtMost, messageOf, sleep } from "../../base/index.ts";
import type { ContainerStats, Engine } from "../../engine/index.ts";
import { type HostUsage, type TaskAssignment, type UsageReport } from "../../gen/skep/v1/dispatcher.ts";
import { sidecarIn, usagePeriodMs, usageTasksMax } from "../../model/index.ts";
import { AbortFanOut } from "../tasks/abort-fan-out.ts";
import { type HostCounters, hostUsageBetween, type ReadHostCounters, usageBetween } from "./rates.ts";

/** The period is at least this long for each task. So the cost of sampling stops growing at 50 tasks. */
const periodPerTaskMs = 200;
/** The maximum number of calls at once. Engine 20.10 needs up to a second for any number of them. */
const callsMax = 25;
/** A rate needs two readings. So a new container is also read this long before its first round. */
const firstSampleDelayMs = 1_000;

export interface RunningTask {
  readonly assignment: TaskAssignment;
  readonly containerId: string;
}

export interface Sample extends RunningTask {
  /** Undefined: the engine gave no counters. */
  readonly stats: ContainerStats | undefined;
}

interface UsageSamplerModules extends Omit<Environment, "random"> {
  readonly engine: Pick<Engine, "stats">;
  /** Absent: the engine is on another host. */
  readonly readHostCounters?: ReadHostCounters | undefined;
  readonly running: () => readonly RunningTask[];
  readonly report: (report: UsageReport) => void;
}

export class UsageSampler {
  /** The readings of the last round, and what the host used in it. */
  readings: readonly Sample[] = [];
  host: HostUsage | undefined;
  readonly #modules: UsageSamplerModules;
  readonly #failures: Counter;
  readonly #calls = new AbortFanOut();
  #hostCounters: HostCounters | undefined;

  constructor(modules: UsageSamplerModules) {
    this.#modules = modules;
    this.#failures = modules.metrics.counter("skep_worker_stats_failures_total", "Failed readings of a task's usage.");
  }

  /** Rejects with the signal's reason. */
  async run(signal: AbortSignal): Promise<never> {
    const { clock, running, log } = this.#modules;
    let wasFull = false;
    signal.addEventListener("abort", () => this.#calls.end(signal.reason), { once: true });
    try {
      for (;;) {
        const startMs = clock.monotonic();
        const all = running();
        const tasks = all.slice(0, usageTasksMax);
        const count = all.length - tasks.length;
        // @log The node runs too many tasks. Usage figures, and the autoscaler, leave out `count` of them.
        if (count > 0 && !wasFull) log.warn("usage of some tasks is not sampled", { count });
        wasFull = count > 0;
        const periodMs = Math.max(usagePeriodMs, tasks.length * periodPerTaskMs);
        await this.#sampleAll(tasks, periodMs, signal);
        // A slow engine still gets half a period of rest.
        await sleep(clock, Math.max(periodMs / 2, startMs + periodMs - clock.monotonic()), signal);
      }
    } finally {
      this.readings = [];
      this.host = undefined;
    }
  }

  async #sampleAll(running: readonly RunningTask[], periodMs: number, signal: AbortSignal): Promise<void> {
    const { clock, readHostCounters, report } = this.#modules;
    const readAll = (some: readonly RunningTask[]) => mapAtMost(some, callsMax, (task) => this.#read(task, signal));
    const earlier = new Map(this.readings.map(({ containerId, stats }) => [containerId, stats]));
    const added = running.filter(({ containerId }) => !earlier.has(containerId));
    for (const { containerId, stats } of await readAll(added)) earlier.set(containerId, stats);
    if (added.length > 0) await sleep(clock, firstSampleDelayMs, signal);
    this.readings = await readAll(running);
    const tasks = this.readings.flatMap(({ assignment, containerId, stats }) => {
      const before = earlier.get(containerId);
      return (before && stats && usageBetween(assignment.id, before, stats)) ?? [];
    });
    const counters = await readHostCounters?.();
    this.host = this.#hostCounters && counters && hostUsageBetween(this.#hostCounters, counters);
    this.#hostCounters = counters;
    signal.throwIfAborted();
    if (tasks.length > 0 || this.host) report({ tasks, periodMs, ...(this.host && { host: this.host }) });
  }

  async #read(task: RunningTask, ended: AbortSignal): Promise<Sample> {
    const { engine, log } = this.#modules;
    ended.throwIfAborted();
    try {
      const stats = await this.#calls.withSignal((signal) => engine.stats(task.containerId, signal));
      // The engine gives every container of a network namespace that namespace's traffic. Only its owner counts it.
      const isGuest = sidecarIn(task.assignment.spec?.container)?.options.includes("network");
      return { ...task, stats: stats && isGuest ? { ...stats, rxBytes: 0, txBytes: 0 } : stats };
    } catch (error) {
      this.#failures.add();
      log.debug("reading a task's usage failed", { task: task.assignment.id, error: messageOf(error) });
      return { ...task, stats: undefined };
    }
  }
}
