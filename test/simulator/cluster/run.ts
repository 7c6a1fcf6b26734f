// Carries out a plan: a swarm, its user and its faults, with checks all the time. Then the faults end. Now everything
// must become what the user wants, and stay so.

import { messageOf } from "../../../src/base/index.ts";
import { NodeState } from "../../../src/gen/skep/v1/objects.ts";
import { hasCrashedEngine } from "../../../src/model/index.ts";
import { SeededRandom } from "../random.ts";
import { digestMismatch } from "./checks/network.ts";
import { misroutedPacket } from "./checks/packets.ts";
import { checkNoProblemLeft } from "./checks/problems.ts";
import { checkSameRows } from "./checks/same.ts";
import { SimCluster } from "./cluster.ts";
import { checkReturn, restartDatabase } from "./data/settle.ts";
import { dataCpus } from "./data/workload.ts";
import { type EndFault, faultNamed } from "./faults/index.ts";
import { loseAllButOne } from "./forced.ts";
import { settleGroup } from "./groups.ts";
import { Model } from "./model.ts";
import { type Plan, type Step } from "./plan.ts";
import { policies } from "./policies/index.ts";
import { faultFreeMix } from "./raft-lines.ts";
import { isCrashLooping, longestGraceMs, zoneLabel } from "./service-options.ts";
import {
  convergenceProblem,
  eligible,
  laggingManagers,
  pausedBy,
  resolveCandidate,
  statusSummary,
  unreportedStops,
  unsettledNetworks,
  watchPulls,
} from "./settled.ts";
import { workNamed } from "./workload.ts";

export interface SeedResult {
  readonly seed: number;
  /** The first failure; undefined for a good run. */
  readonly failure: string | undefined;
  readonly stack: string | undefined;
  readonly virtualMs: number;
  /** The time from the end of the faults to the wanted state; undefined when that never came. */
  readonly convergedInMs: number | undefined;
  /** The events, one per line, with the transcript in between. Empty unless it was asked for. */
  readonly transcript: readonly string[];
  /** Counts of what the run contained, for the totals. */
  readonly counts: Readonly<Record<string, number>>;
}

/** Every request is answered within this time. A host that leaves also waits for its containers to stop. */
const requestMaxMs = 60_000 + longestGraceMs;
/** A slot that failed often waits up to 5 minutes, and so does a pull that hangs. */
const convergeMaxMs = 15 * 60_000;
/** The time for nodes to come back before any of them gets a request. */
const nodesReturnMaxMs = 60_000;
/** The time in which the leader begins with the last requests. Before that, everything may seem to be done. */
const leaderReactionMs = 300;
/** The time in which the last follower applies the leader's entries. */
const catchUpMaxMs = 5_000;
/** The final state is checked after every event, and this often: changes of the voters are no events. */
const recheckMs = 1_000;
/** The time from a commit to the kernels of all nodes. */
const programmedMs = 1_000;
/** The mover repeats a failed move after a wait. If that disturbs the final state, the state must come again. */
const moveRetriesMax = 2;
const outstandingMax = 6;
/** Enough for nine replicas of four services with their reservations on one node. */
const cpus = 16;

interface Observation {
  readonly changeCount: number;
  readonly atMs: number;
  readonly problem: string | undefined;
  /** That problem, or otherwise a problem of the overlay networks, which is more costly to find. */
  readonly mismatch: string | undefined;
}

/** Never rejects: a failure is in the result. */
export async function runPlan(plan: Plan, isTraced = false): Promise<SeedResult> {
  const { seed, managers, hosts, linkDelayMs, isEncoded, snapshotEntries } = plan;
  const raftSizes = {
    tickMs: plan.tickMs,
    snapshotEntries,
    trailingEntries: Math.ceil(snapshotEntries / 4),
  };
  let failure: unknown;
  let run: Run | undefined;
  let convergedInMs: number | undefined;
  try {
    const cluster = await SimCluster.start({
      seed,
      managers,
      hosts,
      linkDelayMs,
      isEncoded,
      raftSizes,
      areManagersHosts: true,
      hasData: plan.hasData === true,
      engine: { cpus: plan.hasData ? dataCpus : cpus, ...(plan.hasSlowEngines && { pullMs: 600, startMs: 600 }) },
      isSilent: !isTraced,
    });
    run = new Run(cluster, new Model(plan.hasPolicies));
    cluster.lines.mix = plan.mix;
    for (const step of plan.steps) await run.step(step);
    await run.endAll();
    convergedInMs = await run.converge(plan.stableMs);
    await checkNoProblemLeft(cluster);
    if (plan.isForced) await run.force(new SeededRandom(seed).fork("survivor"), plan.stableMs);
  } catch (error) {
    failure = error;
  }
  return {
    seed,
    failure: failure === undefined ? undefined : messageOf(failure),
    stack: failure instanceof Error ? failure.stack : undefined,
    convergedInMs,
    virtualMs: run?.cluster.clock.monotonic() ?? 0,
    transcript: run?.cluster.trace.lines ?? [],
    counts: run?.counts ?? {},
  };
}

class Run {
  readonly cluster: SimCluster;
  readonly #model: Model;
  /** Requests without an answer yet. */
  readonly #outstanding = new Set<Promise<void>>();
  #refused: unknown;
  #faults = 0;
  #requests = 0;
  #forced = 0;
  #endedMs = 0;
  /** The tasks that had stopped when the faults ended, without the managers knowing. */
  #unreportedIds: readonly string[] = [];
  /** A pull that began to hang during the faults fails only minutes after their end. */
  #stalledIds = watchPulls(undefined);
  #mismatchSinceMs: number | undefined;
  #lastObservation: Observation = { changeCount: Number.NaN, atMs: 0, problem: undefined, mismatch: undefined };
  #faultEnds: { readonly atMs: number; readonly what: string; readonly end: EndFault }[] = [];

  constructor(cluster: SimCluster, model: Model) {
    this.#model = model;
    this.cluster = cluster;
  }

  get counts(): Readonly<Record<string, number>> {
    const { hosts, managers } = this.cluster;
    const { version: revision = 0 } = managers.store ?? {};
    const addresses = managers.store?.table("address").size ?? 0;
    const nodes = hosts.length;
    return {
      faults: this.#faults,
      requests: this.#requests,
      revisions: revision,
      addresses,
      nodes,
      managers: managers.all.length,
      refused: this.cluster.refused,
      forced: this.#forced,
      ...this.cluster.data?.counts,
    };
  }

  async step(step: Step): Promise<void> {
    await this.#advance(step.afterMs);
    const random = new SeededRandom(step.detail);
    if (step.kind === "user") this.#startRequest(step.what, random);
    else this.#injectFault(step, random);
  }

  /** Ends every fault, lets every node take tasks, and resumes everything that a fault paused. */
  async endAll(): Promise<void> {
    const { cluster } = this;
    for (const { what, end } of this.#faultEnds.splice(0)) this.#end(what, end);
    cluster.lines.mix = faultFreeMix;
    for (const host of cluster.members) this.#repair(host.name);
    cluster.disturb();
    cluster.trace.say("simulation", "all faults are over");
    this.#endedMs = cluster.clock.monotonic();
    this.#unreportedIds = unreportedStops(cluster.containers(), cluster.managers.store);
    this.#stalledIds = watchPulls(cluster.managers.store);
    const withStatus = (error: unknown): never => {
      throw new Error(`${messageOf(error)}: ${statusSummary(cluster).join("; ")}`, { cause: error });
    };
    await cluster
      .eventually("every request is answered", () => this.#outstanding.size === 0, requestMaxMs)
      .catch(withStatus);
    this.#throwOnRejectedRequests();
    await cluster.eventually("every node is back", () => this.#areNodesBack(), nodesReturnMaxMs).catch(withStatus);
    for (const [name, candidates] of this.#model.uncertain) {
      this.#model.known(name, resolveCandidate(name, candidates, cluster));
    }
    if (cluster.data) await checkReturn(cluster);
    await this.#makeSchedulable();
    await settleGroup(cluster, this.#model);
    if (cluster.data) await restartDatabase(cluster, this.#model);
    if (this.#model.hasPolicies)
      for (const policy of Object.values(policies)) await policy.settle?.(cluster, this.#model);
    await cluster.advance(leaderReactionMs);
  }

  /** Waits until the cluster reaches the desired state, and checks that it stays there. */
  async converge(stableMs: number, retriesLeft = moveRetriesMax): Promise<number> {
    const { cluster } = this;
    const isFinal = (): boolean => (this.#problem() ?? this.#mismatch()) === undefined;
    const untilFinal = () => cluster.eventually("every service is what its user wants", isFinal, convergeMaxMs);
    await untilFinal()
      .catch(async (error: unknown) => {
        const hasForced = await this.#forceCrashers();
        const hasResumed = await this.#resumeLatePauses();
        if (!hasForced && !hasResumed) throw error;
        return untilFinal();
      })
      // A paused update may have had nothing left to replace.
      .then(async () => (await this.#resumeLatePauses()) && untilFinal())
      .catch((error: unknown) => {
        const problem = convergenceProblem(cluster, this.#model) ?? unsettledNetworks(cluster, this.#model);
        throw new Error(`${messageOf(error)}: ${problem}`, { cause: error });
      });
    const tookMs = cluster.clock.monotonic() - this.#endedMs;
    try {
      await cluster.throughout(
        "it stays so",
        () => this.#problem() === undefined && !this.#areNetworksLate(),
        stableMs,
      );
    } catch (error) {
      const isRetry = [...cluster.store.table("volume").all()].some(({ move, failure }) => move && failure);
      // A node that went down several times gets its tasks late.
      const isLate = [...cluster.store.table("service").all()].some(({ rebalance }) => rebalance?.move);
      if ((isRetry || isLate) && retriesLeft > 0) return this.converge(stableMs, retriesLeft - 1);
      throw new Error(`${messageOf(error)}: ${this.#problem() ?? this.#mismatch()}`, { cause: error });
    }
    await cluster.eventually("every kernel has what the rows say", () => this.#mismatch() === undefined, catchUpMaxMs);
    const stray = misroutedPacket(cluster.members, cluster.store);
    if (stray !== undefined) throw new Error(stray);
    await cluster.eventually("all managers have all", () => laggingManagers(cluster).length === 0, catchUpMaxMs);
    await cluster.eventually("who leads is sure of it", () => cluster.leading !== undefined, catchUpMaxMs);
    await this.#checkLocalState();
    checkSameRows(cluster.managers.all);
    return tookMs;
  }

  /** Loses all managers but one. Then everything must become as wanted again, without them. */
  async force(random: SeededRandom, stableMs: number): Promise<void> {
    const { cluster } = this;
    if (cluster.managers.all.length < 2) return;
    this.#forced += 1;
    await loseAllButOne(cluster, random);
    this.#endedMs = cluster.clock.monotonic();
    await this.#makeSchedulable();
    await cluster.advance(leaderReactionMs);
    await this.converge(stableMs);
  }

  /** Lets time pass, and ends faults that are due. */
  async #advance(ms: number): Promise<void> {
    const untilMs = this.cluster.clock.monotonic() + ms;
    for (;;) {
      const due = this.#faultEnds.filter(({ atMs }) => atMs <= untilMs).sort((a, b) => a.atMs - b.atMs)[0];
      const restMs = (due?.atMs ?? untilMs) - this.cluster.clock.monotonic();
      if (restMs > 0) await this.cluster.advance(restMs);
      this.#throwOnRejectedRequests();
      if (!due) return;
      this.#faultEnds = this.#faultEnds.filter((each) => each !== due);
      this.#end(due.what, due.end);
    }
  }

  #end(what: string, end: EndFault): void {
    this.cluster.trace.say("simulation", `over: ${what}`);
    end();
  }

  #startRequest(name: string, random: SeededRandom): void {
    // With many open requests, the user waits for an answer.
    if (this.#outstanding.size >= outstandingMax || !this.cluster.managers.store) return;
    const request = workNamed(name)?.(this.cluster, this.#model, random);
    if (!request) return;
    this.cluster.trace.say("simulation", `user: ${name}`);
    this.#requests += 1;
    this.#outstanding.add(request);
    request
      .catch((error: unknown) => {
        this.#refused ??= new Error(`the user's "${name}" was refused: ${messageOf(error)}`, { cause: error });
      })
      .finally(() => this.#outstanding.delete(request));
  }

  #injectFault({ what, lastsMs }: Step, random: SeededRandom): void {
    const begun = faultNamed(what)?.(this.cluster, random);
    if (!begun) return;
    this.#faults += 1;
    this.cluster.trace.say("simulation", begun.what);
    const { end, extraMs = 0 } = begun;
    if (end) this.#faultEnds.push({ atMs: this.cluster.clock.monotonic() + lastsMs + extraMs, what: begun.what, end });
  }

  /** Repairs what several faults have left behind together. */
  #repair(name: string): void {
    const host = this.cluster.host(name);
    host.powerOn();
    if (host.link.isCut) host.healLine();
    host.recoverEngine();
    host.resumeDaemon();
    host.skew(1);
    host.startDaemon();
    this.cluster.managers.get(name)?.repairDisk();
    void this.cluster.managers.get(name)?.restart();
  }

  #areNodesBack(): boolean {
    const { cluster } = this;
    if (!cluster.leading) return false;
    return cluster.members.every((host) => {
      return cluster.node(host.name).status?.state === NodeState.READY && host.isConnected;
    });
  }

  /** Gives capacity or a node to services that lack it, and stabilizes crash-looping services. */
  async #makeSchedulable(): Promise<void> {
    const { cluster } = this;
    const { user } = cluster;
    const requests: Promise<void>[] = cluster.members.map(({ nodeId }) => user.setAvailability(nodeId, "ACTIVE"));
    const [first] = cluster.members.filter(({ name }) => name !== "m1");
    const needsZone = [...this.#model.services.values()].some(
      ({ options: serviceOptions }) => eligible(serviceOptions, cluster).length === 0,
    );
    await cluster.do(Promise.all(requests));
    if (first && needsZone) await cluster.do(user.setLabel(first.nodeId, zoneLabel, "a"));
    await this.#freeAddresses();
    for (const [name, wanted] of this.#model.services) {
      const { options: serviceOptions, replicas, image } = wanted;
      const room = eligible(serviceOptions, cluster).length;
      const isBounded =
        (serviceOptions.hostPort !== undefined || serviceOptions.maxReplicasPerNode !== undefined) && replicas > room;
      if (room === 0) {
        await cluster.do(user.remove(name));
        this.#model.set(name, undefined);
        continue;
      }
      if (serviceOptions.mode === "replicated" && isBounded) {
        await cluster.do(user.scale(name, room));
        this.#model.set(name, { ...wanted, replicas: room });
      }
      await cluster.do(isCrashLooping(serviceOptions) ? user.stabilize(name, image) : user.setImage(name, image));
      // After an engine crashed twice soon after a task's start, the task waits until a user asks for it again.
      if (cluster.tasks(name).some(hasCrashedEngine)) await cluster.do(user.force(name));
    }
  }

  /**
   * Forces an update of the services that crashed an engine. A node may report that a task crashed its engine only
   * after the user has checked. False: no task crashed its engine.
   */
  async #forceCrashers(): Promise<boolean> {
    const { cluster } = this;
    const crashers = [...cluster.store.table("service").all()].filter(({ name, revision }) =>
      cluster.tasks(name).some((task) => task.revision === revision && hasCrashedEngine(task)),
    );
    for (const { name } of crashers) await cluster.do(cluster.user.force(name));
    if (crashers.length > 0) await cluster.advance(leaderReactionMs);
    return crashers.length > 0;
  }

  /** Resumes the updates that a fault paused only after the user's last request. False: there is none. */
  async #resumeLatePauses(): Promise<boolean> {
    const { cluster } = this;
    const paused = pausedBy([...this.#unreportedIds, ...this.#stalledIds(cluster.store)], cluster);
    for (const name of paused) await cluster.do(cluster.user.steer("resume", name));
    if (paused.length > 0) await cluster.advance(leaderReactionMs);
    return paused.length > 0;
  }

  /** Removes services from networks that are too small for all of them. */
  async #freeAddresses(): Promise<void> {
    const { cluster } = this;
    for (const [network, size] of this.#model.networks) {
      let left = size - cluster.members.length;
      for (const [name, { options: serviceOptions, replicas }] of this.#model.services) {
        if (!serviceOptions.networks?.includes(network)) continue;
        const tasks = serviceOptions.mode?.startsWith("global") ? cluster.members.length : replicas;
        // During an update a task may have another one beside it.
        left -= 1 + 2 * tasks;
        if (left >= 0) continue;
        await cluster.do(cluster.user.remove(name));
        this.#model.set(name, undefined);
      }
    }
  }

  /** Checks that a node remembers its own tasks, and no others. */
  async #checkLocalState(): Promise<void> {
    const tasks = this.cluster.store.table("task");
    for (const host of this.cluster.members) {
      const foreign = (await host.storedTaskIds()).filter((id) => tasks.get(id)?.nodeId !== host.nodeId);
      if (foreign.length > 0)
        throw new Error(`${host.name} remembers tasks that are not its own: ${foreign.join(" ")}`);
      const mismatch = await digestMismatch(host, this.cluster.store);
      if (mismatch !== undefined) throw new Error(mismatch);
    }
  }

  /** Whether a kernel lags. Expired addresses are deleted at any time, and each node learns it a little later. */
  #areNetworksLate(): boolean {
    const nowMs = this.cluster.clock.monotonic();
    if (this.#mismatch() === undefined) this.#mismatchSinceMs = undefined;
    else this.#mismatchSinceMs ??= nowMs;
    return this.#mismatchSinceMs !== undefined && nowMs - this.#mismatchSinceMs > programmedMs;
  }

  /** Called after every timer, so it checks only when something has happened. */
  #problem(): string | undefined {
    return this.#observe().problem;
  }

  #mismatch(): string | undefined {
    return this.#observe().mismatch;
  }

  #observe(): Observation {
    const { changeCount, clock } = this.cluster;
    const isOld =
      changeCount !== this.#lastObservation.changeCount || clock.monotonic() >= this.#lastObservation.atMs + recheckMs;
    if (isOld) {
      const problem = convergenceProblem(this.cluster, this.#model);
      this.#lastObservation = {
        changeCount,
        atMs: clock.monotonic(),
        problem,
        mismatch: problem ?? unsettledNetworks(this.cluster, this.#model),
      };
    }
    return this.#lastObservation;
  }

  #throwOnRejectedRequests(): void {
    if (this.#refused !== undefined) throw this.#refused;
  }
}
