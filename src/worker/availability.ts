// Keeps new connections away from this node's tasks while they are about to stop, or have stopped with their engine.
// The node tells the leader along with its engine's health, and the leader tells all balancers.
//
// An engine without live restore stops its containers when it restarts. They count as interrupted from its silence
// until they are ready again.
//
// After a reboot, the leader still has the tasks as running. The node names them in its session's first message, so the
// write that makes it Ready also keeps them out of the balancers. Each one returns as soon as it is ready.
//
// When the host shuts down, the order matters:
// 1. The proxy closes its ports, so clients go to another address. It finishes its requests while all tasks still serve.
// 2. The balancers take the tasks out, and the tasks finish their connections.
// 3. Only then does the daemon say that it leaves, because the other nodes reset all its connections at that moment.

import { type Environment, settledWithin, sleep, Wake } from "../base/index.ts";
import type { Engine } from "../engine/index.ts";
import { EndpointState, type EngineHealth, type TaskAssignment } from "../gen/skep/v1/dispatcher.ts";
import { deepEqual } from "../model/index.ts";
import { clusterLabel } from "./container/names.ts";
import { type CountConnections, drain } from "./drain/drain.ts";
import type { EngineWatch } from "./engine-watch.ts";
import type { Networks } from "./network/index.ts";
import type { Sites } from "./sites/sites.ts";
import type { Tasks } from "./tasks/tasks.ts";

/** The time that open requests get when a host shuts down, first in its proxy and then in its tasks. */
const finishMs = 5_000;
/** Without a leader, no balancer takes the tasks out. */
const leaderMs = 2_000;
/** The other nodes get their rows together with this one, and need this long to apply them. */
const balancersMs = 500;
const rowsPollMs = 50;
/** The time that other replicas are preferred after an engine's restart, while its tasks are not ready. */
const resumeMaxMs = 60_000;
const resumePollMs = 250;

export interface AvailabilityModules extends Pick<Environment, "clock"> {
  readonly engine: Pick<Engine, "list">;
  readonly connections?: CountConnections | undefined;
  readonly engineWatch: Pick<EngineWatch, "health" | "info" | "isUnresponsive">;
  readonly tasks: Pick<Tasks, "running" | "resumingIds" | "find">;
  readonly networks: Pick<Networks, "rows">;
  readonly sites: Pick<Sites, "close">;
  /** Sends `health` to the leader. */
  readonly report: () => void;
}

export class Availability {
  readonly #modules: AvailabilityModules;
  readonly #engineChanged = new Wake();
  readonly #tasksChanged = new Wake();
  #isShuttingDown = false;
  #hasInterruptedTasks = false;
  /** The tasks that the leader may count as ready, although they have not been since the daemon started. */
  #resumingIds: readonly string[] = [];

  constructor(modules: AvailabilityModules) {
    this.#modules = modules;
  }

  get health(): EngineHealth {
    return {
      ...this.#modules.engineWatch.health,
      ...(this.#isShuttingDown && { isShuttingDown: true }),
      ...(this.#hasInterruptedTasks && { hasInterruptedTasks: true }),
      ...(this.#resumingIds.length > 0 && { resuming: { taskIds: this.#resumingIds } }),
    };
  }

  /** The engine became unresponsive, recovered, or changed its description. */
  engineChanged(): void {
    const { engineWatch, tasks, report } = this.#modules;
    const stopsTasks = engineWatch.isUnresponsive && !engineWatch.info?.hasLiveRestore;
    this.#hasInterruptedTasks ||= stopsTasks && tasks.running.length > 0;
    this.#engineChanged.notify();
    report();
  }

  /** A task has become idle or ready, or was told to stop. */
  tasksChanged(): void {
    this.#tasksChanged.notify();
  }

  /** Call it after the tasks are restored, and before the agent runs. */
  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([this.#followTasks(signal), this.#followEngine(signal)]);
  }

  async #followTasks(signal: AbortSignal): Promise<never> {
    const { clock, tasks, report } = this.#modules;
    for (;;) {
      const taskIds = tasks.resumingIds;
      if (!deepEqual(taskIds, this.#resumingIds)) {
        this.#resumingIds = taskIds;
        report();
        // Each report makes the leader write the node's row, so tasks that start together share one.
        await sleep(clock, resumePollMs, signal);
      }
      await this.#tasksChanged.wait(signal);
    }
  }

  async #followEngine(signal: AbortSignal): Promise<never> {
    const { clock, engineWatch, report } = this.#modules;
    for (;;) {
      await this.#engineChanged.wait(signal);
      const endMs = clock.monotonic() + resumeMaxMs;
      while (this.#hasInterruptedTasks && !engineWatch.isUnresponsive) {
        const isOver = clock.monotonic() >= endMs || (await this.#haveResumed(signal));
        if (isOver && !engineWatch.isUnresponsive) {
          this.#hasInterruptedTasks = false;
          report();
        } else await sleep(clock, resumePollMs, signal);
      }
    }
  }

  /** Takes the steps 1 and 2. Never rejects. */
  async prepareShutdown(): Promise<void> {
    const { sites, report } = this.#modules;
    await this.#bounded((signal) => sites.close(signal));
    this.#isShuttingDown = true;
    report();
    await this.#bounded((signal) => this.#drainTasks(signal));
  }

  async #bounded(step: (signal: AbortSignal) => Promise<void>): Promise<void> {
    const controller = new AbortController();
    await settledWithin(this.#modules.clock, finishMs, step(controller.signal));
    controller.abort(new Error("the host shuts down"));
  }

  async #drainTasks(signal: AbortSignal): Promise<void> {
    const { clock, tasks, connections } = this.#modules;
    // Only a task with an overlay address is behind a balancer.
    const served = tasks.running.map(({ assignment }) => assignment).filter(({ addresses }) => addresses.length > 0);
    if (served.length === 0) return;
    for (const endMs = clock.monotonic() + leaderMs; served.some((task) => this.#isInBalancer(task));) {
      if (clock.monotonic() >= endMs) return;
      await sleep(clock, rowsPollMs, signal);
    }
    await sleep(clock, balancersMs, signal);
    await Promise.all(
      served.map(async (task) => {
        const observed = tasks.find(task.id)?.container.observed;
        // Only a running container has connections to wait for.
        if (!connections || !observed || "kind" in observed || observed.state.kind !== "running") return 0;
        const { pid } = observed.state;
        const count = (ports?: readonly number[]) => connections(pid, ports);
        return drain(task, { clock, count, hasOtherTasks: () => true, report: () => {} }, signal);
      }),
    );
  }

  #isInBalancer({ addresses }: TaskAssignment): boolean {
    const { rows } = this.#modules.networks;
    return addresses.some(({ networkId, ip }) => rows.get(networkId)?.endpointAt(ip)?.state === EndpointState.SERVING);
  }

  /** Asks the engine too, because a task may not have noticed yet that its container has stopped. */
  async #haveResumed(signal: AbortSignal): Promise<boolean> {
    const { engine, tasks } = this.#modules;
    const listed = await engine.list({ [clusterLabel]: "" }, signal).catch(() => []);
    const started = new Set(listed.flatMap(({ id, state }) => (state === "running" || state === "paused" ? id : [])));
    return tasks.running.every(({ assignment, containerId }) => {
      const task = tasks.find(assignment.id);
      // The balancers already know of a task that is unhealthy or told to stop, so neither is awaited.
      return (
        !task?.isWanted || task.status.container?.health === "unhealthy" || (started.has(containerId) && !task.isIdle)
      );
    });
  }
}
