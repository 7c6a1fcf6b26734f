// Keeps Docker's swarm and Skep from writing the same data while they share an engine. The first writer stays. A task
// of Skep waits for a container of Docker, and a container of Docker that comes second is removed. Docker starts its
// containers without asking, so such a container may run for a moment. The guard reports that.

import { type Counter, childController, type Environment, messageOf, Wake } from "../../base/index.ts";
import type { ContainerEvent, ContainerSummary, Engine } from "../../engine/index.ts";
import type { MigrationState } from "../../gen/skep/v1/dispatcher.ts";
import type { DockerConflict } from "../../gen/skep/v1/objects.ts";
import { dataName, deepEqual } from "../../model/index.ts";
import { taskFromLabels, taskLabel } from "../../worker/container/names.ts";
import { ContainerWatch } from "../../worker/tasks/container-watch.ts";
import { type Writer, writerOfContainer } from "../../worker/volumes/write-conflicts.ts";
import { type OutsideWriters, type StartBlocker } from "../../worker/volumes/write-gate.ts";
import { type Intruder, intrudersAmong, isDockerTask, isWriting, reportedConflicts, sharedData } from "./conflicts.ts";

/** The removal of a container that never ran is reported for this long. Docker's next attempt renews the report. */
const reportMs = 10 * 60_000;
/** The removed containers that are remembered, in case their start is reported late. */
const removedMax = 1_000;

const taskContainers = { [taskLabel]: "" };
const remedy = "Stop deploying to the old swarm, and stop that service there.";

export interface GuardModules extends Environment {
  readonly engine: Engine;
  readonly isOwn: (container: ContainerSummary) => boolean;
  readonly isEngineUnresponsive: () => boolean;
  /** The conflicts have changed. */
  readonly changed: () => void;
}

interface Removal extends Omit<Intruder, "container"> {
  readonly name: string;
  hasRun: boolean;
}

export class DockerSwarmGuard implements OutsideWriters {
  readonly #modules: GuardModules;
  readonly #watch: ContainerWatch;
  readonly #migrationChanged = new Wake();
  #removedCounter: Counter | undefined;
  #overlapCounter: Counter | undefined;
  #migration: MigrationState | undefined;
  #signal: AbortSignal | undefined;
  /** Docker's running containers, from the last list before a start. */
  #dockerWriters: readonly Writer[] = [];
  /** By the container's id. */
  readonly #removals = new Map<string, Removal>();
  readonly #removing = new Set<string>();
  /** By service: when a container was last removed. */
  readonly #removedAtMs = new Map<string, number>();
  /** By service: the warning that a Docker container ran beside it. It stays as long as Skep runs the service. */
  readonly #overlaps = new Map<string, string>();
  /** Services whose containers Docker ran first. */
  #stillRunning: readonly string[] = [];
  #conflicts: readonly DockerConflict[] = [];

  constructor(modules: GuardModules) {
    this.#modules = modules;
    this.#watch = new ContainerWatch(taskContainers, {
      ...modules,
      onEvent: (event) => this.#onEvent(event),
      onList: (containers) => this.#onList(containers),
      onUnresponsive: () => {},
      isUnresponsive: modules.isEngineUnresponsive,
    });
  }

  /** Undefined: no migration is under way. */
  get migration(): MigrationState | undefined {
    return this.#migration;
  }

  get conflicts(): readonly DockerConflict[] {
    return this.#conflicts;
  }

  /** Returns whether the state differs from the last state. */
  setMigration(migration: MigrationState | undefined): boolean {
    if (deepEqual(migration, this.#migration)) return false;
    // A *released* service runs in Skep and must not run in Docker. Its reports are dropped when it goes back to
    // Docker, and all reports when the migration ends.
    const wasReleased = this.#migration?.releasedServices ?? [];
    const ended = migration ? wasReleased.filter((name) => !migration.releasedServices.includes(name)) : undefined;
    for (const reports of [this.#overlaps, this.#removedAtMs])
      for (const service of ended ?? [...reports.keys()]) reports.delete(service);
    this.#stillRunning = [];
    this.#migration = migration;
    this.#migrationChanged.notify();
    this.#watch.refresh();
    this.#publish();
    return true;
  }

  /** Watches the engine whenever a migration is under way. */
  async run(signal: AbortSignal): Promise<void> {
    this.#signal = signal;
    for (;;) {
      while (!this.#migration) await this.#migrationChanged.wait(signal);
      this.#makeCounters();
      const own = childController(signal);
      const untilEnded = async (): Promise<void> => {
        while (this.#migration) await this.#migrationChanged.wait(own.signal);
      };
      await Promise.race([this.#watch.run(own.signal), untilEnded()]).finally(() =>
        own.abort(new Error("the migration has ended")),
      );
    }
  }

  /** Lists Docker's writers again. An older list may lack a container that Docker has just started. */
  list(signal: AbortSignal): Promise<void> | undefined {
    return this.#migration && this.#listWriters(signal);
  }

  async #listWriters(signal: AbortSignal): Promise<void> {
    const containers = await this.#modules.engine.list(taskContainers, signal);
    this.#dockerWriters = containers.filter((each) => isDockerTask(each) && isWriting(each)).map(writerOfContainer);
  }

  blockerFor(own: Writer): StartBlocker | undefined {
    for (const docker of this.#dockerWriters) {
      const data = this.#migration && sharedData(this.#migration, own, docker);
      if (data === undefined) continue;
      return {
        message: `waiting for ${docker.name} to stop, because it still writes to ${data}`,
        err: `container ${docker.name} of the Docker swarm still writes to ${data}: stop its service in Docker`,
      };
    }
    return undefined;
  }

  #makeCounters(): void {
    const { metrics } = this.#modules;
    const removedHelp = "Containers of Docker's swarm that this node removed, because Skep runs their service.";
    const overlapHelp = "Containers of Docker's swarm that ran before this node removed them.";
    this.#removedCounter = metrics.counter("skep_move_docker_containers_removed_total", removedHelp);
    this.#overlapCounter = metrics.counter("skep_move_docker_containers_started_total", overlapHelp);
    this.#removedCounter.add(0);
    this.#overlapCounter.add(0);
  }

  /**
   * Removes a new Docker container of a released service straight from its event. Listing the containers first would be
   * too slow, because Docker starts one within milliseconds of creating it.
   */
  #onEvent({ action, containerId, labels }: ContainerEvent): void {
    const name = labels["name"] ?? "";
    const service = taskFromLabels(labels).serviceName;
    if (action === "create" && isDockerTask({ name, labels }) && this.#migration?.releasedServices.includes(service))
      void this.#remove(containerId, { name, service, data: undefined, hasRun: false });
    const removal = this.#removals.get(containerId);
    if (action === "start" && removal) this.#noteRun(removal);
    if (action === "create" || action === "start" || action === "die") this.#watch.refresh();
  }

  #onList(containers: readonly ContainerSummary[]): void {
    const own = containers.filter(this.#modules.isOwn);
    const stillRunning = new Set<string>();
    for (const { container, service, data } of this.#migration
      ? intrudersAmong(this.#migration, own, containers)
      : []) {
      const { id, name } = container;
      const hasRun = isWriting(container);
      // A running container that shares no data with a task here is only reported. All other intruders are removed.
      if (hasRun && data === undefined && !this.#removals.has(id)) stillRunning.add(service);
      else void this.#remove(id, { name, service, data, hasRun });
    }
    this.#stillRunning = [...stillRunning];
    this.#publish();
  }

  /** Kills the container, because a database that shuts down in order writes to its files. Never rejects. */
  async #remove(id: string, found: Removal): Promise<void> {
    const { engine, log } = this.#modules;
    const signal = this.#signal;
    if (signal === undefined || this.#removing.has(id)) return;
    this.#removing.add(id);
    const removed = engine.remove(id, signal);
    this.#noteRemoval(id, found);
    try {
      await removed;
    } catch (error) {
      const fields = { container: found.name, error: messageOf(error) };
      // @log A volume may have two writers now. Remove the service in Docker.
      if (!signal.aborted) log.error("cannot remove a container of Docker's swarm", fields);
    } finally {
      this.#removing.delete(id);
    }
  }

  #noteRemoval(id: string, found: Removal): void {
    const { log, clock } = this.#modules;
    const removal = this.#removals.get(id) ?? { ...found, hasRun: false };
    if (!this.#removals.has(id)) {
      this.#removals.set(id, removal);
      const [oldest = ""] = this.#removals.keys();
      if (this.#removals.size > removedMax) this.#removals.delete(oldest);
      this.#removedCounter?.add();
      // @log A migrated service was restarted in the Docker swarm. `skep move start` parks it again. If the service was
      // newly created there, remove it.
      log.warn("removing a container of Docker's swarm", { container: found.name, service: found.service });
    }
    this.#removedAtMs.set(found.service, clock.monotonic());
    if (found.hasRun) this.#noteRun(removal);
    this.#publish();
  }

  #noteRun(removal: Removal): void {
    if (removal.hasRun) return;
    removal.hasRun = true;
    const { name, service, data } = removal;
    this.#overlapCounter?.add();
    // @log A migrated service was restarted in the Docker swarm, and its container ran. Check the service's data.
    this.#modules.log.error("a container of Docker's swarm ran beside Skep's service", { container: name, service });
    const written = data === undefined ? "the service's data" : dataName(data);
    const text =
      `Docker's container ${name} ran at the same time as ${service} until Skep killed it. ` +
      `Both may have written to ${written}: check the data for corruption. ${remedy}`;
    if (!this.#overlaps.has(service)) this.#overlaps.set(service, text);
    this.#publish();
  }

  /** The worst conflict of each service. */
  #publish(): void {
    const messages = new Map(this.#overlaps);
    const add = (service: string, text: string): unknown => messages.has(service) || messages.set(service, text);
    for (const service of this.#stillRunning)
      add(service, `Docker Swarm still runs ${service}, which must run in only one swarm. ${remedy}`);
    for (const [service, atMs] of this.#removedAtMs) {
      if (this.#modules.clock.monotonic() - atMs > reportMs) this.#removedAtMs.delete(service);
      else
        add(
          service,
          `Docker Swarm tried to start a task that conflicts with ${service}, and Skep removed it. ${remedy}`,
        );
    }
    const conflicts = reportedConflicts(messages);
    if (deepEqual(conflicts, this.#conflicts)) return;
    this.#conflicts = conflicts;
    this.#modules.changed();
  }
}
