// The log subscriptions on this leader: what each node is asked for, and where its lines go.
//
// The leader announces a subscription in the session. The node answers on a connection of its own, so a slow reader
// cannot delay heartbeats. The positions exist only in the leader's memory, so an election ends the stream.

import { type Environment, messageOf, newId, SwarmError, sleep } from "../../base/index.ts";
import type { LogBatch, LogReadOptions, LogSubscriptions } from "../../gen/skep/v1/logs.ts";
import type { LogPart, LogSelector } from "../../model/index.ts";
import { LeaderLoop, type RowChange, type WriterModules } from "../../store/index.ts";
import { DeletedTasks } from "./deleted-tasks.ts";
import { nextBatch, Subscription } from "./subscription.ts";
import { texts } from "./texts.ts";

/** @limit Logs and dashboards: concurrent `service logs` requests */
export const subscriptionsMax = 100;
/** Time between two checks of which nodes have the tasks that are followed. */
const retargetIntervalMs = 100;

const tooManyText = `the leader is already serving the maximum of ${subscriptionsMax} log requests: close a request first`;
const nothing: LogSubscriptions = { subscriptions: [] };

export class LogBroker extends LeaderLoop<WriterModules & Environment> {
  readonly tables = ["task", "node"] as const;
  readonly deletedTasks = new DeletedTasks(this.modules.clock);
  readonly #subscriptions = new Map<string, Subscription>();
  /** Requests by node, made when needed and dropped when one changes. */
  readonly #requestsByNode = new Map<string, LogSubscriptions>();
  readonly #listeners: ((nodeId: string) => void)[] = [];
  readonly #toRetarget = new Set<Subscription>();
  readonly #count = this.modules.metrics.gauge("skep_log_subscriptions", "Requests for logs that this leader serves.");
  #isStopped = false;

  /** Starts a request for logs, which the signal ends. Its lines are kept from now on, so read them once and soon. */
  subscribe(selector: LogSelector, read: LogReadOptions, signal: AbortSignal): AsyncIterable<LogPart> {
    if (this.#isStopped) throw new SwarmError("Unavailable", texts.leaderChanged);
    if (this.#subscriptions.size >= subscriptionsMax) throw new SwarmError("ResourceExhausted", tooManyText);
    const id = newId(this.modules.random);
    const hooks = { touched: (nodeId: string) => this.#touched(nodeId), onEnd: () => this.#ended(id) };
    const modules = { ...this.modules, ...hooks, deletedTasks: this.deletedTasks };
    const subscription = new Subscription({ id, selector, read }, modules);
    this.#subscriptions.set(id, subscription);
    this.#count.set(this.#subscriptions.size);
    signal.addEventListener("abort", () => subscription.end(), { once: true });
    subscription.begin();
    return subscription.parts(signal);
  }

  /** All current requests to a node. The object stays the same until one of them changes. */
  of(nodeId: string): LogSubscriptions {
    if (this.#subscriptions.size === 0) return nothing;
    return this.#requestsByNode.getOrInsertComputed(nodeId, () => ({
      subscriptions: [...this.#subscriptions.values()].flatMap((each) => each.requestTo(nodeId) ?? []),
    }));
  }

  onChange(listener: (nodeId: string) => void): void {
    this.#listeners.push(listener);
  }

  /** Takes a node's lines for one subscription. Resolves when it has sent everything, or no more is wanted. */
  async publish(nodeId: string, batches: AsyncIterable<LogBatch>, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.modules;
    const iterator = batches[Symbol.asyncIterator]();
    try {
      const first = await nextBatch(iterator, signal, clock);
      await this.#subscriptions.get(first?.subscriptionId ?? "")?.publish(nodeId, first, iterator, signal);
    } catch (error) {
      const isForbidden = error instanceof SwarmError && error.kind === "PermissionDenied";
      // @log A node sent logs for another node's tasks. The node is faulty, or its key is compromised.
      if (isForbidden) log.warn("published logs refused", { node: nodeId, reason: messageOf(error) });
      throw error;
    } finally {
      // The iterator may be waiting for a batch that never comes, so its end is not awaited.
      void iterator.return?.().then(undefined, () => undefined);
    }
  }

  /** When this manager stops leading, every stream ends and says why. Rejects with the signal's reason. */
  override async run(signal: AbortSignal): Promise<void> {
    try {
      await super.run(signal);
    } finally {
      this.#isStopped = true;
      for (const subscription of this.#subscriptions.values()) subscription.end(texts.leaderChanged);
    }
  }

  override *rebuild(): Iterable<unknown> {
    for (const subscription of this.#subscriptions.values()) yield this.#toRetarget.add(subscription);
  }

  override onChanges(changes: readonly RowChange[]): void {
    for (const subscription of this.#subscriptions.values())
      if (changes.some((change) => subscription.dependsOn(change))) this.#toRetarget.add(subscription);
    if (this.#toRetarget.size > 0) this.wakeup.notify();
  }

  /** Updates one subscription per turn, because a service may have many tasks. */
  async work(signal: AbortSignal): Promise<void> {
    if (this.#toRetarget.size === 0) return;
    for (const subscription of this.#toRetarget) {
      await this.modules.store.turns.next(signal);
      this.#toRetarget.delete(subscription);
      subscription.retarget();
    }
    await sleep(this.modules.clock, retargetIntervalMs, signal);
  }

  #touched(nodeId: string): void {
    this.#requestsByNode.delete(nodeId);
    for (const listener of this.#listeners) listener(nodeId);
  }

  #ended(id: string): void {
    this.#subscriptions.delete(id);
    this.#count.set(this.#subscriptions.size);
    this.#requestsByNode.clear();
  }
}
