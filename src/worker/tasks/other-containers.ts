// Cleans up the Skep containers on this engine that belong to no task of this node.
//
// One with this node's labels is removed (W4). One of another node is removed only if the leader says that the node was
// removed (R-1022). That node is usually this host before its data directory was deleted, but several daemons may share
// an engine.

import { isKind, messageOf } from "../../base/index.ts";
import type { ContainerSummary } from "../../engine/index.ts";
import type { NodeStandings } from "../../gen/skep/v1/dispatcher.ts";
import { hasTaskName, nodeFromLabels, taskFromLabels, taskIdOf } from "../container/names.ts";
import type { RemovalModules } from "../engine-modules.ts";
import type { RetainedLogs } from "../logs/retained/retained.ts";
import { type Writer, type WriterState, writerOfContainer } from "../volumes/write-conflicts.ts";
import type { AbortFanOut } from "./abort-fan-out.ts";
import type { Semaphore } from "./semaphore.ts";

/** Time between two lists while a task waits for one of these containers. */
const refreshIntervalMs = 2_000;
/** Bounds the size of a question to the leader. */
const queriedNodesMax = 100;

export interface OtherContainersModules extends RemovalModules {
  readonly stops: Semaphore;
  readonly retainedLogs?: RetainedLogs | undefined;
  readonly abortFanOut: AbortFanOut;
  readonly hasTask: (taskId: string) => boolean;
  /** Lists the containers again. */
  readonly refresh: () => void;
  /** Asks the leader about other nodes. Without a session the question is dropped. */
  readonly askNodes: (nodeIds: readonly string[]) => void;
}

/** A running container that no known daemon manages. */
export interface Leftover {
  readonly name: string;
  /** Its node, if that is a node of this swarm. */
  readonly nodeId: string | undefined;
}

export class OtherContainers {
  readonly #node: { readonly nodeId: string; readonly clusterId: string };
  readonly #modules: OtherContainersModules;
  /** By id. Undefined before the first list. */
  #listed: Map<string, ContainerSummary> | undefined;
  #listedAtMs = 0;
  /** Other nodes whose daemons manage their containers. */
  #readyNodes: ReadonlySet<string> = new Set();
  /** Containers that are being removed, by id. */
  readonly #removing = new Set<string>();
  /** Containers that could not be removed yet, by id. */
  readonly #removalFailed = new Set<string>();

  constructor(node: { readonly nodeId: string; readonly clusterId: string }, modules: OtherContainersModules) {
    this.#node = node;
    this.#modules = modules;
  }

  /**
   * The running containers, which a new task may have to wait for if they write its volumes. `removed`: it is about to
   * go. `foreign`: no known daemon manages it. `wanted`: another node's daemon does. Undefined before the first list.
   */
  get writers(): readonly { readonly writer: Writer; readonly writerState: WriterState }[] | undefined {
    if (!this.#listed) return undefined;
    return this.#running.flatMap((container): { writer: Writer; writerState: WriterState }[] => {
      const writer = writerOfContainer(container);
      if (this.isOwn(container) || this.#removing.has(container.id)) return [{ writer, writerState: "removed" }];
      if (!this.#isManagedElsewhere(container)) return [{ writer, writerState: "foreign" }];
      // In a global service each node is a slot of its own.
      return writer.slot === 0 ? [] : [{ writer, writerState: "wanted" }];
    });
  }

  get leftovers(): readonly Leftover[] {
    return this.#running
      .filter(
        (container) =>
          !this.isOwn(container) && !this.#removing.has(container.id) && !this.#isManagedElsewhere(container),
      )
      .map((container) => ({ name: container.name, nodeId: this.#otherNodeOf(container) }));
  }

  isOwn({ labels }: ContainerSummary): boolean {
    const { nodeId, clusterId } = nodeFromLabels(labels);
    return nodeId === this.#node.nodeId && clusterId === this.#node.clusterId;
  }

  /** Takes a list of all Skep containers. `knowsAllTasks`: a leader has sent its whole set. */
  listed(containers: readonly ContainerSummary[], knowsAllTasks: boolean): void {
    const others = containers.filter((each) => hasTaskName(each) && !this.#hasTask(each));
    this.#listed = new Map(others.map((container) => [container.id, container]));
    this.#listedAtMs = this.#modules.clock.monotonic();
    for (const id of this.#removalFailed) if (!this.#listed.has(id)) this.#removalFailed.delete(id);
    if (!knowsAllTasks) return;
    for (const container of others) if (this.isOwn(container)) void this.#remove(container, "no task");
    const nodeIds = new Set(others.flatMap((container) => this.#otherNodeOf(container) ?? []));
    if (nodeIds.size > 0) this.#modules.askNodes([...nodeIds].slice(0, queriedNodesMax));
  }

  /** Takes the leader's answer about other nodes. */
  applyNodeStatuses({ ready, removed }: NodeStandings): void {
    this.#readyNodes = new Set(ready);
    for (const container of this.#listed?.values() ?? []) {
      if (removed.includes(this.#otherNodeOf(container) ?? "")) void this.#remove(container, "a removed node");
    }
  }

  /** Asks for a new list. No events tell of these containers, so a waiting task asks for lists. */
  requestRefresh(): void {
    const nowMs = this.#modules.clock.monotonic();
    if (nowMs - this.#listedAtMs < refreshIntervalMs) return;
    this.#listedAtMs = nowMs;
    this.#modules.refresh();
  }

  get #running(): readonly ContainerSummary[] {
    return [...(this.#listed?.values() ?? [])].filter(
      (container) => ["running", "paused", "restarting"].includes(container.state) && !this.#hasTask(container),
    );
  }

  #isManagedElsewhere(container: ContainerSummary): boolean {
    return this.#readyNodes.has(this.#otherNodeOf(container) ?? "");
  }

  #hasTask(container: ContainerSummary): boolean {
    return this.isOwn(container) && this.#modules.hasTask(taskIdOf(container));
  }

  #otherNodeOf({ labels }: ContainerSummary): string | undefined {
    const { nodeId, clusterId } = nodeFromLabels(labels);
    return clusterId === this.#node.clusterId && nodeId !== this.#node.nodeId ? nodeId : undefined;
  }

  /** Never rejects: the next list leads to another try. */
  async #remove(container: ContainerSummary, owner: "no task" | "a removed node"): Promise<void> {
    const { id, name } = container;
    if (this.#removing.has(id)) return;
    this.#removing.add(id);
    const { log, abortFanOut } = this.#modules;
    const isFirst = !this.#removalFailed.has(id);
    if (isFirst) log.info(`container of ${owner} is removed`, { container: name });
    try {
      await abortFanOut.withSignal((signal) => this.#stopAndRemove(container, signal));
      this.#listed?.delete(id);
      this.#removalFailed.delete(id);
    } catch (error) {
      if (abortFanOut.hasEnded) return;
      this.#removalFailed.add(id);
      const fields = { container: name, error: messageOf(error) };
      // @log Skep retries. If this recurs, fix the cause that the line gives.
      log[isFirst ? "warn" : "debug"]("removing a leftover container failed", fields);
    } finally {
      this.#removing.delete(id);
    }
  }

  /** It goes by the name, because a task may have adopted the container since the list. */
  async #stopAndRemove(container: ContainerSummary, signal: AbortSignal): Promise<void> {
    const { engine, stops, retainedLogs, clock } = this.#modules;
    const { id, name, labels } = container;
    try {
      await stops.run(0, () => engine.stop(name, undefined, signal), signal);
    } catch (error) {
      if (!isKind(error, "NotFound")) throw error;
    }
    const task = { ...taskFromLabels(labels), taskId: taskIdOf(container), source: id, endedMs: clock.now() };
    if (retainedLogs && this.isOwn(container)) await retainedLogs.copier.beforeRemoval(task, signal);
    if (this.#modules.anonymous) await this.#modules.anonymous.setAside(name, signal);
    await engine.remove(name, signal);
  }
}
