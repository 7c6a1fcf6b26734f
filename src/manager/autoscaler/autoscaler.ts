// The loop: once in each period of the usage samples, it decides for every autoscaled service and writes the changes.
//
// For example, `web` has 2 replicas, which use twice their CPU target:
//
// 1. `#observe` turns the tasks' samples into the service's load, and `decide` asks for 4 replicas.
// 2. That is a step up, so `roomFor` counts the tasks that the nodes can take. If one fits, `decide` returns 3.
// 3. `write` stores that count in `autoscaledReplicas`, and the orchestrator starts the task.

import { settledWithin } from "../../base/index.ts";
import type { UsageSample } from "../../docker/index.ts";
import type { Service, Task } from "../../gen/skep/v1/objects.ts";
import {
  type Autoscaling,
  activityOf,
  autoscalingOf,
  isDeferred,
  isRunning,
  isUpdating,
  isWanted,
  type ProxyFacts,
  replicasOf,
  roleOf,
  sidecarLabel,
  stableRevisionOf,
  usagePeriodMs,
  withNote,
  withoutNote,
} from "../../model/index.ts";
import { buildNodeSetInSteps, type NodeSet } from "../../scheduler/index.ts";
import {
  LeaderLoop,
  type RowChange,
  revisionOf,
  specOf,
  type Transaction,
  type WriterModules,
} from "../../store/index.ts";
import { hasUpdate } from "../orchestrator/index.ts";
import { type Starts, startsOf } from "./ages.ts";
import { type Decision, decide, type History, type Observation } from "./decide.ts";
import { loadOf } from "./load.ts";
import { type HttpGet, QueryResults } from "./prometheus.ts";
import { roomFor } from "./room.ts";

/** A round waits this long for Prometheus. A later result counts in the next round. */
const queryWaitMs = 2_000;
/** Each change is a transaction of its own, because a service with many ports has a large row. */
const openWritesMax = 50;
/** The request rate is the mean over this time. */
const requestWindowMs = 10_000;

export interface AutoscalerModules extends WriterModules {
  /** The fresh samples of all running tasks, by the task's id. */
  readonly samples: (signal: AbortSignal) => Promise<ReadonlyMap<string, UsageSample>>;
  /** When the time began that the samples of a node cover, by the monotonic clock. */
  readonly sampledSinceMs: (nodeId: string) => number | undefined;
  readonly httpGet?: HttpGet;
  readonly proxies?: ProxyFacts;
}

interface Change {
  /** The row that the decision is based on. */
  readonly seen: Service;
  /** Undefined: the service does not scale automatically any more. */
  readonly decision: Decision | undefined;
}

interface Tracked {
  readonly specVersion: number;
  history?: History;
  starts?: Starts;
}

export class Autoscaler extends LeaderLoop<AutoscalerModules> {
  readonly tables = ["service", "cluster"] as const;
  readonly #queries = new QueryResults(this.modules.clock, this.modules.httpGet ?? withoutHttp);
  /** The services that scale automatically, or still have a count from that time. */
  readonly #services = new Map<string, Tracked>();

  override *rebuild(): Iterable<unknown> {
    for (const { id } of this.modules.store.table("service").all()) yield this.#track(id);
  }

  override onChanges(changes: readonly RowChange[]): void {
    for (const { table, id } of changes) {
      if (table === "service") this.#track(id);
      else if (this.#services.size > 0) this.wakeWithin(usagePeriodMs);
    }
  }

  async work(signal: AbortSignal): Promise<number | void> {
    if (this.#services.size === 0) return;
    // While the timer is pending, something else has woken the loop, and the round is not due yet.
    if (!this.isTimerSet) await this.#round(signal);
    return usagePeriodMs;
  }

  /** Follows a change of a service. A new spec drops the service's history. */
  #track(id: string): void {
    const service = this.modules.store.table("service").get(id);
    if (service === undefined || !this.#needsDecisions(service)) {
      this.#services.delete(id);
    } else if (this.#services.get(id)?.specVersion !== service.specVersion) {
      this.#services.set(id, { specVersion: service.specVersion });
      this.wakeWithin(usagePeriodMs);
    }
  }

  #needsDecisions(service: Service): boolean {
    // A sidecar's count comes from its owner.
    if (sidecarLabel.of(specOf(this.modules.store, service))) return false;
    // A service that should have no tasks, such as one of a stopped stack, has nothing to scale.
    if (!activityOf(service).hasTasks) return false;
    const hasAutoscaledCount = service.autoscaledReplicas !== undefined;
    return hasAutoscaledCount || this.#policyOf(service) !== undefined;
  }

  #policyOf(service: Service | undefined): Autoscaling | undefined {
    if (service === undefined) return undefined;
    const { store } = this.modules;
    const spec = specOf(store, service);
    const stable = stableRevisionOf(service);
    const policy = autoscalingOf(spec);
    if (policy === undefined || stable === undefined) return policy;
    // Canaries are running, and `stable` is the revision of the other tasks. Only those are measured, so a target in
    // percent refers to their resources.
    return autoscalingOf({ ...spec, task: revisionOf(store, service.id, stable).spec.task }) ?? policy;
  }

  async #round(signal: AbortSignal): Promise<void> {
    const { store, clock, writer } = this.modules;
    const queries = [...this.#services.keys()].flatMap(
      (id) => this.#policyOf(store.table("service").get(id))?.query ?? [],
    );
    await settledWithin(clock, queryWaitMs, this.#queries.refresh(queries, signal));
    const changes: Change[] = [];
    await store.turns.run(this.#decideAll(await this.modules.samples(signal), changes), signal);
    while (changes.length > 0) {
      const batch = changes.splice(0, openWritesMax);
      await Promise.all(batch.map((change) => writer.update((tx) => write(tx, change, clock.now()))));
    }
  }

  *#decideAll(samples: ReadonlyMap<string, UsageSample>, changes: Change[]): Iterable<void> {
    const { store, clock } = this.modules;
    let nodes: NodeSet | undefined;
    for (const [id, tracked] of this.#services) {
      yield;
      const service = store.table("service").get(id);
      if (service === undefined) this.#services.delete(id);
      if (service?.specVersion !== tracked.specVersion) continue;
      const policy = this.#policyOf(service);
      if (policy === undefined) {
        changes.push({ seen: service, decision: undefined });
        continue;
      }
      const observed = this.#observe(service, tracked, policy, samples);
      let decision = decide(policy, tracked.history, observed);
      // Reading all nodes and tasks is costly, so only a step up does it.
      if (decision.replicas > observed.replicas) {
        nodes ??= yield* buildNodeSetInSteps(store, clock.now());
        if (store.table("service").get(id)?.specVersion !== service.specVersion) continue;
        const room = roomFor(store, service, decision.replicas - observed.replicas, { nodes, nowMs: clock.now() });
        decision = decide(policy, tracked.history, { ...observed, room });
      }
      tracked.history = decision.history;
      if (applied(service, decision, 0) !== service) changes.push({ seen: service, decision });
    }
  }

  #observe(
    service: Service,
    tracked: Tracked,
    policy: Autoscaling,
    samples: ReadonlyMap<string, UsageSample>,
  ): Observation {
    const { store, clock, sampledSinceMs, proxies } = this.modules;
    const tasks = [...store.table("task").by("service", service.id)];
    const wanted = tasks.filter((task) => isWanted(task) && roleOf(task) !== "canary");
    const placed = wanted.filter(({ nodeId }) => nodeId !== "");
    const result = policy.query && this.#queries.of(policy.query);
    const nowMs = clock.monotonic();
    const running = placed.filter(isRunning);
    const starts = startsOf(tracked.starts, running, { wallMs: clock.now(), monotonicMs: nowMs });
    tracked.starts = starts;
    // A young task's sample includes part of its warm-up period.
    const isYoung = ({ id, nodeId }: Task): boolean => {
      const warmAtMs = (starts.tasks.get(id)?.startedMs ?? nowMs) + policy.warmUpMs;
      return policy.warmUpMs > 0 && (sampledSinceMs(nodeId) ?? nowMs) < warmAtMs;
    };
    const requestRate = policy.requests && proxies ? requestRateOf(proxies, service.id) : undefined;
    return {
      nowMs,
      replicas: replicasOf(specOf(store, service)) ?? 0,
      update: updateOf(service),
      isWarmingUp: running.some((task) => samples.has(task.id) && isYoung(task)),
      // Most nodes went down at once, and the replacements of their tasks are being delayed.
      hasDeferredTasks: wanted.some(isDeferred),
      // If a task already waits for a node, more would not fit either.
      room: placed.length < wanted.length ? 0 : Number.POSITIVE_INFINITY,
      load: loadOf(policy, placed, samples, { queryResult: result?.value, requestRate, isYoung }),
      queryFailure: result?.failure,
    };
  }
}

const withoutHttp: HttpGet = () => Promise.reject(new Error("this manager cannot send HTTP requests"));

/** The request rate. It is incomplete if a working proxy has not reported, because that one may have requests too. */
function requestRateOf(proxies: ProxyFacts, serviceId: string) {
  const recent = proxies.requests.recentOf(serviceId, requestWindowMs);
  const isKnown = (id: string): boolean =>
    proxies.requests.isCounting(id, requestWindowMs) || proxies.faultOf(id) !== "";
  return recent && { perSecond: recent.perSecond, isComplete: proxies.proxyNodes().every(({ id }) => isKnown(id)) };
}

/** `open`: an update is running, has canaries, or was paused by a user. `failed`: a failure has paused it. */
function updateOf(service: Service): Observation["update"] {
  if (!hasUpdate(service)) return "none";
  const mayContinue = isUpdating(service) || service.updateStatus?.canary || service.updateStatus?.isPausedByUser;
  return mayContinue ? "open" : "failed";
}

/** Drops the change if a user or the updater was quicker. */
function write(tx: Transaction, { seen, decision }: Change, nowMs: number): void {
  const service = tx.table("service").get(seen.id);
  if (service?.specVersion !== seen.specVersion || updateOf(service) !== updateOf(seen)) return;
  if (stableRevisionOf(service) !== stableRevisionOf(seen)) return;
  tx.put("service", applied(service, decision, nowMs));
}

/** The same object if the row needs no change. */
function applied(service: Service, decision: Decision | undefined, nowMs: number): Service {
  const noted = decision?.note ? withNote(service, decision.note, nowMs) : withoutNote(service, "autoscale");
  return noted.autoscaledReplicas === decision?.replicas ? noted : { ...noted, autoscaledReplicas: decision?.replicas };
}
