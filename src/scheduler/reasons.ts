// Computes why pending tasks find no node, for their "no suitable node" message. That reads every node, so the result
// is shared by all tasks with the same requirements, and its refresh is rate-limited.

import { type Clock, type Timer } from "../base/index.ts";
import type { ClusterState } from "./cluster.ts";
import { countRejections, explain } from "./decide/filters.ts";
import type { PendingGroup } from "./pending.ts";

/** Reasons are refreshed at most this often, and refreshing takes at most a tenth of the time. */
const refreshMs = 1_000;
const refreshShare = 10;

/** A reason, and the tasks that are to show it. */
export interface ReasonUpdate {
  readonly taskIds: readonly string[];
  readonly reason: string;
  readonly group: PendingGroup;
}

export class Reasons {
  readonly #cluster: ClusterState;
  readonly #clock: Clock;
  readonly #onRefreshDue: () => void;
  /** Reasons by needs, for groups that are tried without a change in between. */
  readonly #cache = new Map<string, string>();
  #nextAtMs = 0;
  #timer: Timer | undefined;

  /** `onRefreshDue`: called when a refresh that had to wait is due. */
  constructor(cluster: ClusterState, clock: Clock, onRefreshDue: () => void) {
    this.#cluster = cluster;
    this.#clock = clock;
    this.#onRefreshDue = onRefreshDue;
  }

  /** After a try that found no node: the reason, for those tasks of the group that do not show it yet. */
  updateAfterFailure(group: PendingGroup): ReasonUpdate | undefined {
    // Every task already shows a reason, so computing it again is left to the next refresh.
    if (group.reported?.taskIds.size === group.tasks.size) {
      this.#cluster.reasonsAreStale = true;
      return undefined;
    }
    return this.#updateFor(group, this.#reasonFor(group));
  }

  /** Withholds a reason from tasks that wait for the task they replace. They get it later, if it still holds. */
  postpone({ group }: ReasonUpdate, taskIds: readonly string[]): void {
    for (const id of taskIds) group.reported?.taskIds.delete(id);
    if (taskIds.length > 0) this.#cluster.reasonsAreStale = true;
  }

  /** Clears the cache, because placing tasks may have changed the reasons. */
  forget(): void {
    this.#cache.clear();
  }

  /** Whether a refresh may begin now. If it has to wait, `onRefreshDue` is called when it is due. */
  isDue(): boolean {
    if (!this.#cluster.reasonsAreStale || !this.#cluster.pending.hasBlocked) return false;
    const restMs = this.#nextAtMs - this.#clock.monotonic();
    if (restMs <= 0) return true;
    this.#timer ??= this.#clock.after(restMs, () => {
      this.#timer = undefined;
      this.#onRefreshDue();
    });
    return false;
  }

  /** All waiting groups whose reason has changed. */
  *refresh(): Generator<ReasonUpdate | undefined, void> {
    const beganAt = this.#clock.monotonic();
    this.#cluster.reasonsAreStale = false;
    this.#cache.clear();
    try {
      for (const groups of [...this.#cluster.pending.blocked()]) {
        for (const group of [...groups]) yield this.#updateFor(group, this.#reasonFor(group));
      }
    } finally {
      const tookMs = this.#clock.monotonic() - beganAt;
      this.#nextAtMs = this.#clock.monotonic() + Math.max(refreshMs, refreshShare * tookMs);
    }
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #updateFor(group: PendingGroup, reason: string): ReasonUpdate | undefined {
    const known = group.reported?.reason === reason ? group.reported.taskIds : undefined;
    const taskIds = known === undefined ? [...group.tasks] : [...group.tasks].filter((id) => !known.has(id));
    group.reported = { taskIds: new Set(group.tasks), reason };
    return taskIds.length === 0 ? undefined : { taskIds, reason, group };
  }

  #reasonFor(group: PendingGroup): string {
    const { classKey, maxReplicas } = group.needs;
    // A limit of replicas per node depends on the service's own tasks, so other services cannot share that reason.
    const key = maxReplicas > 0 ? `${classKey} ${maxReplicas} ${group.serviceId}` : classKey;
    return this.#cache.getOrInsertComputed(key, () => explain(countRejections(this.#cluster.nodes.all(), group)));
  }
}
