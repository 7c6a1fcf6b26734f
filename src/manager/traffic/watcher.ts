// The leader's loop that promotes canaries once they have received traffic. While all canaries of a service are
// running, it asks the nodes for the request counts of the service's tasks.

import { Ages, append } from "../../base/index.ts";
import type { UsageSample } from "../../docker/index.ts";
import type { TaskTraffic } from "../../gen/skep/v1/dispatcher.ts";
import type { Task } from "../../gen/skep/v1/objects.ts";
import { canaryPromoteAfter, type NodeCaller, roleOf, statusAtMs, trafficNoteOf } from "../../model/index.ts";
import { LeaderLoop, type RowChange, specOf, type View, type WriterModules } from "../../store/index.ts";
import { blocksPromotion } from "./decide.ts";
import { evaluateTraffic, type TrafficAssessment } from "./evaluate.ts";
import { changed, isWatched, servingTasks, youngestCanary } from "./rows.ts";
import { type Tally, tallied } from "./tally.ts";

/** Minimum interval between samples of a canary's traffic. */
const periodMinMs = 2_000;
/** The period grows with the tasks on a node and with the watched services, so the cost of counting stops growing. */
const periodPerCountMs = 200;
const answerWaitMs = 10_000;
const openRoundsMax = 50;

export interface TrafficWatcherModules extends WriterModules {
  readonly calls: Pick<NodeCaller, "call">;
  /** The fresh usage samples of a service's tasks, by the task's id. */
  readonly samplesOf: (serviceId: string) => Readonly<Record<string, UsageSample>>;
}

/** The count of one service since its youngest canary started. Times are monotonic. */
interface Count {
  /** The id of that canary. */
  readonly epoch: string;
  readonly beganMs: number;
  readonly tallies: ReadonlyMap<string, Tally>;
  readonly endedRequests: number;
  readonly assessment: TrafficAssessment;
  /** When the assessment last changed between blocking the promotion and allowing it. */
  readonly sinceMs: number;
  readonly wasBlocked: boolean;
}

interface Watch {
  nextMs: number;
  count?: Count;
}

/** By task ID: its count, or the reason why its node has none. */
type Counts = ReadonlyMap<string, TaskTraffic | string>;

export class TrafficWatcher extends LeaderLoop<TrafficWatcherModules> {
  readonly tables = ["service"] as const;
  readonly #watches = new Map<string, Watch>();
  /** The age of each service's youngest canary. It outlasts a pause, and a step of the wall clock. */
  readonly #ages = new Ages(this.modules.clock);

  override *rebuild(): Iterable<unknown> {
    for (const { id } of this.modules.store.table("service").all()) yield this.#track(id);
  }

  override onChanges(changes: readonly RowChange[]): void {
    for (const { id } of changes) this.#track(id);
  }

  async work(signal: AbortSignal): Promise<number | void> {
    const { clock, store } = this.modules;
    while (this.#watches.size > 0) {
      const watches = [...this.#watches].sort(([, a], [, b]) => a.nextMs - b.nextMs).slice(0, openRoundsMax);
      const waitMs = (watches[0]?.[1].nextMs ?? 0) - clock.monotonic();
      if (waitMs > 0) return waitMs;
      const due = watches.filter(([, { nextMs }]) => nextMs <= clock.monotonic());
      await Promise.all(due.map(([id, watch]) => this.#round(id, watch, signal)));
      await store.turns.next(signal);
    }
  }

  #track(id: string): void {
    const { store } = this.modules;
    const service = store.table("service").get(id);
    if (!service?.updateStatus?.canary) this.#ages.forget(id);
    // A service behind the built-in proxy (a *site*) is left to answer-watcher.ts, which compares status codes.
    if (!isWatched(store, service) || specOf(store, service).sites) this.#watches.delete(id);
    else if (!this.#watches.has(id)) {
      this.#watches.set(id, { nextMs: 0 });
      this.wakeup.notify();
    }
  }

  async #round(id: string, watch: Watch, signal: AbortSignal): Promise<void> {
    const { store, clock, writer } = this.modules;
    this.#track(id);
    const tasks = servingTasks(store, id);
    const byNode = new Map<string, string[]>();
    for (const task of tasks) append(byNode, task.nodeId, task.id);
    // The larger of two numbers: the service's tasks on its fullest node, and the watched services.
    const counts = [...byNode.values()].reduce((most, { length }) => Math.max(most, length), this.#watches.size);
    const periodMs = Math.max(periodMinMs, counts * periodPerCountMs);
    watch.nextMs = clock.monotonic() + periodMs;
    const youngest = youngestCanary(tasks);
    if (youngest === undefined) return;
    const before = watch.count?.epoch === youngest.id ? watch.count : undefined;
    // `served` means that a canary has received real traffic. That stays true, so the nodes are not asked again.
    const count =
      before?.assessment.kind === "served"
        ? before
        : this.#counted(before, youngest, tasks, await this.#ask(byNode, youngest.id, periodMs, signal));
    watch.count = count;
    const service = store.table("service").get(id);
    if (!service?.updateStatus?.canary) return;
    const ageMs = this.#ages.of(id, statusAtMs(youngest));
    const dueInMs = (canaryPromoteAfter.of(specOf(store, service)) ?? 0) - ageMs;
    watch.nextMs = clock.monotonic() + (dueInMs > 0 ? Math.min(dueInMs, periodMs) : periodMs);
    const observation = { ...count, ageMs, forMs: clock.monotonic() - count.sinceMs };
    // `changed` returns the service with its canaries promoted or its note updated, or undefined if neither is due.
    if (changed(store, youngest, observation, clock.now()) === undefined) return;
    await writer.update((tx) => {
      const next = changed(tx, youngest, observation, clock.now());
      if (next) tx.put("service", next);
    });
  }

  async #ask(
    byNode: ReadonlyMap<string, readonly string[]>,
    epoch: string,
    periodMs: number,
    signal: AbortSignal,
  ): Promise<Counts> {
    const { store, calls } = this.modules;
    const options = { withinMs: answerWaitMs + periodMs, signal };
    const counts = new Map<string, TaskTraffic | string>();
    const askNode = async ([nodeId, taskIds]: readonly [string, readonly string[]]): Promise<void> => {
      const node = store.table("node").get(nodeId);
      if (node === undefined) return;
      const answer = await calls.call(node, { $case: "countTraffic", value: { taskIds, epoch } }, options);
      const failure = (why: string) =>
        `${node.description?.hostname || nodeId} cannot count a task's requests (${why})`;
      const own = new Map("tasks" in answer ? answer.tasks.map((each) => [each.taskId, each]) : []);
      for (const id of taskIds) {
        const count = own.get(id);
        counts.set(
          id,
          count?.error === "" ? count : failure(count?.error ?? ("message" in answer ? answer.message : "no count")),
        );
      }
    };
    await Promise.all([...byNode].map(askNode));
    return counts;
  }

  #counted(before: Count | undefined, youngest: Task, tasks: readonly Task[], counts: Counts): Count {
    const { store, clock, samplesOf } = this.modules;
    const nowMs = clock.monotonic();
    const beganMs = before?.beganMs ?? nowMs;
    const isComplete = tasks.every(({ id }) => typeof counts.get(id) === "object");
    // Received bytes stand in for the requests that a node could not count.
    const samples = isComplete ? {} : samplesOf(youngest.serviceId);
    const tallyOf = (task: Task): Tally =>
      tallied(before?.tallies.get(task.id), {
        isCanary: roleOf(task) === "canary",
        isLate: statusAtMs(task) > statusAtMs(youngest),
        watchedMs: nowMs - beganMs,
        count: counts.get(task.id) ?? "the node of a task was removed",
        bytesPerSecond: usesHostNetwork(store, task) ? undefined : samples[task.id]?.RxBytesPerSecond,
      });
    const tallies = new Map(tasks.map((task) => [task.id, tallyOf(task)]));
    // An old task that has ended still proves that there was traffic, so the highest such count is kept.
    let endedRequests = before?.endedRequests ?? 0;
    for (const [id, { isCanary, requests }] of before?.tallies ?? [])
      if (!isCanary && !tallies.has(id)) endedRequests = Math.max(endedRequests, requests);
    const service = store.table("service").get(youngest.serviceId);
    // Canaries are *starved* if the old tasks got traffic that they missed. The service's stored note remembers that.
    const wasStarved = service !== undefined && trafficNoteOf(service)?.reason === "no-traffic";
    const assessment = evaluateTraffic({ running: [...tallies.values()], endedRequests, wasStarved });
    const isSame = before !== undefined && blocksPromotion(before.assessment) === blocksPromotion(assessment);
    const wasBlocked = wasStarved || before?.wasBlocked === true || assessment.kind === "starved";
    return {
      epoch: youngest.id,
      beganMs,
      tallies,
      endedRequests,
      assessment,
      sinceMs: isSame ? before.sinceMs : nowMs,
      wasBlocked,
    };
  }
}

/** The engine reports no bytes for such a task. */
function usesHostNetwork(view: View, { networkIds }: Task): boolean {
  return networkIds.some((id) => view.table("network").get(id)?.name === "host");
}
