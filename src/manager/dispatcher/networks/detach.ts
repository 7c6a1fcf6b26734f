// Delays the request to stop a task until every node has removed the task from its load balancer (DP7). None of this is
// stored: a new leader asks the nodes again.
//
// For example, an update shuts down `web.1`, whose network spans h1 and h2:
//
// 1. `note` sees the task's new desired state, and begins a *round*: it asks both nodes to confirm their tables.
// 2. Meanwhile `delaysStop` is true, so the task's node is not told to stop it.
// 3. Both nodes confirm, and `release` is called. A node that does not is awaited for 2 s, or 10 s if it is connected.

import type { Counter, Environment, Timer } from "../../../base/index.ts";
import { NodeState, type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import { isWanted, nodeName, overlayUnsupportedReason, stateOf } from "../../../model/index.ts";
import { networkOwnerOf, type RowChange, type View } from "../../../store/index.ts";
import type { NetworkFeeds } from "./feeds.ts";

/** How long to wait for a node that has no session. */
const detachMs = 2_000;
/**
 * The wait for a connected node to take a stopping task out of its load balancer. A node that is connected but busy
 * still sends requests to the task.
 */
const detachMsMax = 10_000;
/** The maximum number of silent nodes that one line of the log names. */
const namedMax = 5;

export interface DetachModules extends Omit<Environment, "random"> {
  readonly store: View;
  readonly feeds: NetworkFeeds;
  readonly hasSession: (nodeId: string) => boolean;
  /** Asks a node to answer once its kernel has all rows that the feeds have now. */
  readonly ask: (nodeId: string, round: number) => void;
  /** The task's node may now be told to stop the task. */
  readonly release: (task: Task) => void;
}

/** Tasks that stopped serving together. Each node answers once for all of them. */
interface Round {
  readonly tasks: readonly Task[];
  /** The nodes that have not answered yet. */
  readonly unacknowledged: Set<string>;
  timer: Timer;
}

export class Detach {
  readonly #modules: DetachModules;
  readonly #timeouts: Counter;
  /** The open rounds by number, oldest first. */
  readonly #rounds = new Map<number, Round>();
  /** Leaving tasks by id, until they have ended. */
  readonly #tasks = new Map<string, "waiting" | "released">();
  #lastRound = 0;

  constructor(modules: DetachModules) {
    this.#modules = modules;
    const help = "Times that tasks were stopped before every node had taken them out of its balancer.";
    // @metric The leader's log names the nodes.
    this.#timeouts = modules.metrics.counter("skep_dispatcher_detach_timeouts_total", help);
  }

  /** Whether the task's node must not be told to stop it yet. */
  delaysStop(task: Task): boolean {
    return this.#isLeaving(task) && this.#tasks.get(task.id) !== "released";
  }

  /** Notes what was committed. The feeds must have these changes already. */
  note(changes: readonly RowChange[]): void {
    const leaving: Task[] = [];
    for (const change of changes) {
      if (change.table !== "task") continue;
      if (change.row && this.#isLeaving(change.row)) leaving.push(change.row);
      else this.#tasks.delete(change.id);
    }
    this.#begin(leaving);
  }

  /** Finds the leaving tasks when leadership begins, and after events were lost. */
  *rebuild(): Iterable<void> {
    const { store } = this.#modules;
    const leaving = new Map<string, Task>();
    for (const { owner } of store.table("address").all()) {
      const task = owner?.$case === "taskId" ? store.table("task").get(owner.value) : undefined;
      if (task && this.#isLeaving(task)) leaving.set(task.id, task);
      yield;
    }
    for (const task of store.table("task").all()) {
      if (task.ownerTaskId && this.#isLeaving(task)) leaving.set(task.id, task);
      yield;
    }
    for (const id of this.#tasks.keys()) if (!leaving.has(id)) this.#tasks.delete(id);
    this.#begin([...leaving.values()]);
  }

  /** Asks the open questions again. The node has a new session, which knows no earlier question. */
  connected(nodeId: string): void {
    for (const [number, { unacknowledged }] of this.#rounds)
      if (unacknowledged.has(nodeId)) this.#modules.ask(nodeId, number);
  }

  /** An answer also counts for all earlier rounds. */
  answered(nodeId: string, upTo: number): void {
    for (const [number, round] of this.#rounds) {
      if (number > upTo) return;
      if (round.unacknowledged.delete(nodeId) && round.unacknowledged.size === 0) this.#end(number, round);
    }
  }

  /** leading → not leading. */
  close(): void {
    for (const { timer } of this.#rounds.values()) timer.cancel();
    this.#rounds.clear();
  }

  /** Whether the task runs in an overlay network and should stop. */
  #isLeaving(task: Task): boolean {
    if (isWanted(task) || stateOf(task) !== TaskState.RUNNING) return false;
    return networkOwnerOf(this.#modules.store, task).networkIds.some(
      (id) => this.#modules.feeds.networkOf(id) !== undefined,
    );
  }

  #begin(leaving: readonly Task[]): void {
    const tasks = leaving.filter(({ id }) => !this.#tasks.has(id));
    if (tasks.length === 0) return;
    for (const { id } of tasks) this.#tasks.set(id, "waiting");
    this.#lastRound += 1;
    const number = this.#lastRound;
    const timer = this.#modules.clock.after(detachMs, () => this.#onTimeout(number, round));
    const round: Round = { tasks, unacknowledged: this.#nodesInNetworksOf(tasks), timer };
    this.#rounds.set(number, round);
    for (const nodeId of round.unacknowledged) this.#modules.ask(nodeId, number);
    if (round.unacknowledged.size === 0) this.#end(number, round);
  }

  /** A node without a session counts until it is DOWN. Its kernel still balances, as during a change of the leader. */
  #nodesInNetworksOf(tasks: readonly Task[]): Set<string> {
    const { feeds, store } = this.#modules;
    const nodeIds = new Set<string>();
    for (const networkId of new Set(tasks.flatMap((task) => networkOwnerOf(store, task).networkIds))) {
      for (const nodeId of feeds.of(networkId)?.members ?? []) {
        const node = store.table("node").get(nodeId);
        if (node && node.status?.state !== NodeState.DOWN && overlayUnsupportedReason(node) === "") nodeIds.add(nodeId);
      }
    }
    return nodeIds;
  }

  #onTimeout(number: number, round: Round, waitedMs = detachMs): void {
    const { clock, hasSession, log, store } = this.#modules;
    if (waitedMs < detachMsMax && [...round.unacknowledged].some(hasSession)) {
      round.timer = clock.after(detachMs, () => this.#onTimeout(number, round, waitedMs + detachMs));
      return;
    }
    const named = [...round.unacknowledged].slice(0, namedMax).flatMap((id) => store.table("node").get(id) ?? []);
    const fields = {
      tasks: round.tasks.length,
      silent: round.unacknowledged.size,
      nodes: named.map(nodeName).join(", "),
    };
    log.info("stopping tasks before all nodes removed them from their load balancers", fields);
    this.#timeouts.add();
    this.#end(number, round);
  }

  /** waiting → released. */
  #end(number: number, { tasks, timer }: Round): void {
    timer.cancel();
    this.#rounds.delete(number);
    for (const task of tasks) {
      if (this.#tasks.has(task.id)) this.#tasks.set(task.id, "released");
      this.#modules.release(task);
    }
  }
}
