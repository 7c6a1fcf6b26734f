// The relation of this host to a swarm, with its transitions: inactive → pending → active → inactive.

import {
  type ApiResponse,
  type ForwardedRequest,
  type InitOptions,
  type JoinOptions,
  joinTimeout,
  type LeaderParts,
  type LeaderProxy,
  managerStarting,
  type RestoreOptions,
  refusalText,
  type SwarmNode,
  type SwarmNodeState,
} from "../api/index.ts";
import { type Clock, exponentialMs, type Log, messageOf, ProblemLog, SwarmError, sleep } from "../base/index.ts";
import { parseUnlockKey } from "../manager/ca/index.ts";
import type { Control } from "../manager/control/index.ts";
import type { NetworkAttacher, Quorum } from "../model/index.ts";
import { hostOf } from "./connection/address.ts";
import { LeaderRoute } from "./connection/leader-route.ts";
import { NodeLockedError } from "./keys/index.ts";
import { loadManager } from "./load-manager.ts";
import type { Member } from "./member.ts";
import type { MemberStarter } from "./start.ts";
import type { State, SwarmMembership } from "./storage/state.ts";

/**
 * How long a request to join waits, as in Docker. After that the node continues in the background.
 * @limit Requests: timeout for `swarm join`, which then continues in the background
 */
const joinWaitMs = 20_000;
/** The most manager addresses that a member tries for one `swarm join`. */
const newAddressesMax = 8;
const sessionPollMs = 100;
/** The first wait between two tries to start the node as a member. */
const retryFirstMs = 100;
const retryMaxMs = 30_000;

const texts = {
  alreadyMember:
    'This node is already part of a swarm. Use "docker swarm leave" to leave this swarm and join another one.',
  noSessionYet:
    "The manager's address was saved, but no leader has accepted this node yet. It keeps trying: see 'skep system status'.",
  notMember: "This node is not part of a swarm",
  notLocked: "swarm is not locked",
  notManager: "This node is not a manager: only a manager can force a new cluster.",
} as const;

type Phase =
  | { readonly kind: "inactive" }
  | { readonly kind: "pending"; readonly nodeAddr: string }
  | { readonly kind: "locked"; readonly nodeAddr: string }
  | {
      readonly kind: "error";
      readonly nodeId: string;
      readonly nodeAddr: string;
      readonly error: string;
      /** Resolves once no part of the member runs any more. */
      readonly stopped?: Promise<void>;
    }
  | { readonly kind: "active"; readonly member: Member };

export interface LocalNodeModules {
  readonly state: State;
  readonly starter: MemberStarter;
  /** The version of this daemon. */
  readonly version: string;
  readonly clock: Clock;
  readonly log: Log;
}

export class LocalNode implements SwarmNode {
  readonly #modules: LocalNodeModules;
  readonly #startedAtMs: number;
  readonly #leaderRoute = new LeaderRoute();
  #phase: Phase = { kind: "inactive" };
  /** Ends the current attempt to start, if the node leaves meanwhile. */
  #attempt = new AbortController();
  /** Settles once no attempt to start writes to the data directory. */
  #startSettled: Promise<unknown> = Promise.resolve();

  constructor(modules: LocalNodeModules) {
    this.#modules = modules;
    this.#startedAtMs = modules.clock.now();
  }

  /** The running membership, if there is one. */
  get member(): Member | undefined {
    return this.#phase.kind === "active" ? this.#phase.member : undefined;
  }

  /** The volumes and directories whose data lives on this node. */
  onlyCopies(): readonly string[] {
    return this.member?.onlyCopies ?? [];
  }

  /**
   * Whether this member has no session with a manager. A clone of another node never gets one, so it does not count.
   */
  isStranded(): boolean {
    return this.member?.isConnected === false && this.member.membership.duplicateError === undefined;
  }

  async relayTask(taskId: string, request: ForwardedRequest): Promise<ApiResponse> {
    if (this.member === undefined) throw new SwarmError("Unavailable", texts.notMember);
    return await this.member.taskRelay.send(taskId, request);
  }

  state(): SwarmNodeState {
    const phase = this.#phase;
    switch (phase.kind) {
      case "inactive":
        return { local: "inactive" };
      case "pending":
        return { local: "pending", nodeId: "", nodeAddr: phase.nodeAddr };
      case "locked":
        return { local: "locked", nodeAddr: hostOf(phase.nodeAddr) };
      case "error":
        return { local: "error", nodeId: phase.nodeId, nodeAddr: phase.nodeAddr, error: phase.error };
      case "active":
        return phase.member.state();
      default:
        return phase satisfies never;
    }
  }

  onLeaderChange(fn: () => void): () => void {
    return this.#modules.starter.leaderChanges.listen(fn);
  }

  control(): Control | undefined {
    return this.member?.control();
  }

  leading(): LeaderParts | undefined {
    return this.member?.manager?.leading;
  }

  attacher(): NetworkAttacher | undefined {
    return this.member?.attacher;
  }

  /** The container's last pause for a backup. One before the daemon's start is unknown, so it counts as ending then. */
  lastPause(containerId: string): ReturnType<Member["lastPause"]> {
    return this.member?.lastPause(containerId) ?? { atMs: this.#startedAtMs, isOver: true };
  }

  /** Keeps a stopped Compose container from being restarted, or ends that. False: nothing changed. */
  async setHold(containerId: string, isHeld: boolean, signal: AbortSignal): Promise<boolean> {
    return (await this.member?.setHold(containerId, isHeld, signal)) ?? false;
  }

  leader(): LeaderProxy | undefined {
    return this.#leaderRoute.to(this.member?.supervisor.runtime);
  }

  quorum(): Quorum | undefined {
    return this.member?.manager?.quorum();
  }

  tooOldManagers(): string | undefined {
    return this.member?.tooOldManagers;
  }

  /** Read-only access to this manager's own copy of the swarm's state, which needs no leader. */
  localControl(): Control | undefined {
    const manager = this.member?.manager;
    return manager?.caughtUpStore && manager.localControl;
  }

  stateAgeMs(): number | undefined {
    return this.member?.manager?.stateAgeMs;
  }

  async readIndex(signal: AbortSignal): Promise<void> {
    const manager = this.member?.manager;
    if (manager === undefined) throw new SwarmError("Unavailable", texts.notMember);
    signal.throwIfAborted();
    await manager.readIndex();
  }

  /** inactive → active, as the first manager of a new swarm. After a failure nothing is left behind. */
  async init(options: InitOptions): Promise<string> {
    const { state, starter } = this.#modules;
    const known = options.forceNewCluster ? await state.membership() : undefined;
    if (known) return this.#forceNewCluster(known, options);
    return this.#createSwarm(options.advertiseAddr, "swarm created", (signal) => starter.init(options, signal));
  }

  /** inactive → active, as the only manager of the swarm in a backup. After a failure nothing is left behind. */
  async restore(options: RestoreOptions, backup: AsyncIterable<Uint8Array>): Promise<string> {
    const { starter } = this.#modules;
    const { member } = this;
    // This node is a worker: it runs no manager.
    if (member?.supervisor.state === "no") return this.#restoreOnWorker(member, options, backup);
    return this.#createSwarm(options.advertiseAddr, "swarm restored", (signal) =>
      starter.restore(options, backup, signal),
    );
  }

  /** active → pending → active: a worker becomes the only manager. Containers keep running, also after a failure. */
  async #restoreOnWorker(worker: Member, options: RestoreOptions, backup: AsyncIterable<Uint8Array>): Promise<string> {
    const { starter, log } = this.#modules;
    const start = await starter.prepareRestoreOn(worker, options, backup);
    // A manager may have returned during the download.
    if (this.member !== worker || !this.isStranded()) throw new SwarmError("Unavailable", texts.alreadyMember);
    this.#restartAttempt("the swarm is being restored");
    const { signal } = this.#attempt;
    this.#setPhase({ kind: "pending", nodeAddr: options.advertiseAddr });
    try {
      this.#becomeActive(await this.#runStartAttempt(start));
    } catch (error) {
      if (!signal.aborted) void this.resume();
      throw error;
    }
    const { nodeId, clusterId } = worker.membership;
    log.info("swarm restored", { nodeId, clusterId });
    return nodeId;
  }

  async #createSwarm(
    nodeAddr: string,
    successMessage: string,
    start: (signal: AbortSignal) => Promise<Member>,
  ): Promise<string> {
    const { log } = this.#modules;
    this.#becomePending(nodeAddr);
    const { signal } = this.#attempt;
    try {
      const member = await this.#runStartAttempt(start);
      this.#becomeActive(member);
      const { nodeId, clusterId } = member.membership;
      log.info(successMessage, { nodeId, clusterId });
      return nodeId;
    } catch (error) {
      // If another caller ended the attempt, that caller cleans up.
      if (!signal.aborted) await this.#becomeInactive();
      throw error;
    }
  }

  /** This manager's own store as a backup file. */
  async backup(_signal?: AbortSignal, key?: string): Promise<AsyncIterable<Uint8Array>> {
    const { member } = this;
    const manager = member?.manager;
    if (member === undefined || !manager?.caughtUpStore) throw new SwarmError("Unavailable", managerStarting);
    const { clock, log, version } = this.#modules;
    const { createBackup } = await loadManager();
    return createBackup({ nodeId: member.membership.nodeId, skepVersion: version, key }, { manager, clock, log });
  }

  /**
   * active or error → active, as the only manager of its swarm. After a failure the node returns to its previous state.
   */
  async #forceNewCluster(known: SwarmMembership, options: InitOptions): Promise<string> {
    const { state, starter, log } = this.#modules;
    if (known.raftId === undefined) throw new SwarmError("FailedPrecondition", texts.notManager);
    const quorum = this.quorum();
    // Another manager is alive and only refuses this one's connections, so a new cluster would split the swarm.
    const refusal = quorum && refusalText(quorum);
    if (refusal)
      throw new SwarmError("FailedPrecondition", `${refusal} To force a new cluster, stop that daemon first.`);
    const before = this.member;
    this.#restartAttempt("a new cluster is forced");
    this.#setPhase({ kind: "pending", nodeAddr: options.advertiseAddr });
    await before?.stop();
    try {
      const member = await this.#runStartAttempt((signal) => starter.forceNewCluster(known, options, signal));
      this.#becomeActive(member);
      log.info("new cluster forced with this manager as its only member", {
        nodeId: known.nodeId,
        clusterId: known.clusterId,
      });
      return known.nodeId;
    } catch (error) {
      await state.setMembership(known).finally(() => void this.resume());
      throw error;
    }
  }

  /**
   * inactive → pending → active, as a member of the token's swarm. The node is a member as soon as it has its
   * certificate. If that or its first session takes longer than the caller waits, the attempt continues.
   */
  async join(options: JoinOptions): Promise<void> {
    const { member } = this;
    // A disconnected member may repeat the join with its own swarm's token, to learn a manager's new address.
    if (member && this.isStranded() && member.onlyAddsAddress(options))
      return this.#reconnect(member, options.remoteAddrs);
    this.#becomePending(options.advertiseAddr);
    const { clock, log } = this.#modules;
    const { signal } = this.#attempt;
    let hasTimedOut = false;
    const joined = this.#join(options, () => hasTimedOut);
    const timeout = sleep(clock, joinWaitMs, signal).then(() => {
      hasTimedOut = true;
      throw new SwarmError("Unavailable", joinTimeout);
    });
    joined.catch((error: unknown) => {
      // @log A join that continued in the background was refused. The node is inactive again.
      if (hasTimedOut && !signal.aborted) log.error("joining the swarm failed", { error: messageOf(error) });
    });
    await Promise.race([joined, timeout]);
  }

  /** Tells a member without a session where a manager is now, and waits for the session. Nothing restarts. */
  async #reconnect(member: Member, addrs: readonly string[]): Promise<void> {
    const { clock } = this.#modules;
    const { signal } = this.#attempt;
    const deadlineMs = clock.monotonic() + joinWaitMs;
    const tried = addrs.slice(0, newAddressesMax);
    const added = await Promise.all(tried.map((addr) => member.addManagerAddress(addr, signal)));
    if (!added.includes(true)) {
      const cause = `No manager of this swarm responds at ${tried.join(", ")}: check the address and the firewall.`;
      throw new SwarmError("Unavailable", `${cause} ${texts.alreadyMember}`);
    }
    while (!member.isConnected) {
      if (this.#phase.kind === "error") throw new SwarmError("Unavailable", this.#phase.error);
      if (clock.monotonic() >= deadlineMs) throw new SwarmError("Unavailable", texts.noSessionYet);
      await sleep(clock, sessionPollMs, signal);
    }
  }

  async #join(options: JoinOptions, isInBackground: () => boolean): Promise<void> {
    const { starter, log } = this.#modules;
    const { signal } = this.#attempt;
    let member: Member;
    try {
      member = await this.#runStartAttempt((signal) => starter.join(options, signal, isInBackground));
    } catch (error) {
      if (!signal.aborted) await this.#becomeInactive();
      throw error;
    }
    this.#becomeActive(member);
    log.info("swarm joined", { nodeId: member.membership.nodeId, clusterId: member.membership.clusterId });
    await Promise.all([member.untilConnected(), member.supervisor.untilReady(signal)]);
  }

  /**
   * active, pending, error → inactive. The leader replaces this node's tasks, and its containers and all its data are
   * removed.
   */
  async leave(force: boolean): Promise<void> {
    const phase = this.#phase;
    if (phase.kind === "inactive") throw new SwarmError("Unavailable", texts.notMember);
    this.#restartAttempt("the node is leaving the swarm");
    if (phase.kind === "active") await phase.member.leave(force);
    // The parts of the broken membership may still be ending.
    if (phase.kind === "error") await phase.stopped;
    await this.#startSettled;
    await this.#becomeInactive();
    this.#modules.log.info("swarm left");
  }

  /**
   * locked → pending → active; a wrong key changes nothing. Resolves when the node has started, or after the first
   * failure.
   */
  async unlock(key: string): Promise<void> {
    const phase = this.#phase;
    if (phase.kind !== "locked") throw new SwarmError("AlreadyExists", texts.notLocked);
    await this.#modules.starter.unlock(parseUnlockKey(key));
    // Another request may have unlocked the node, or made it leave, in the meantime.
    if (this.#phase !== phase) throw new SwarmError("AlreadyExists", texts.notLocked);
    this.#modules.log.info("node unlocked");
    await new Promise<void>((resolve) => {
      void this.resume(resolve).then(resolve);
    });
  }

  /**
   * Starts the node as the member that it was when it stopped. Tries again in the background for as long as needed.
   * `onFirstFailure` is called after the first failure.
   */
  async resume(onFirstFailure: () => void = () => {}): Promise<void> {
    const { state, starter, clock, log } = this.#modules;
    const membership = await state.membership();
    if (membership === undefined) return;
    const { signal } = this.#attempt;
    const { nodeId, advertiseAddr: nodeAddr } = membership;
    this.#setPhase({ kind: "pending", nodeAddr });
    const texts = {
      level: "error",
      // @log Skep retries. If this recurs, fix the cause that the line gives.
      failureMessage: "starting as a swarm member failed",
      recoveryMessage: "swarm member started",
    } as const;
    const problemLog = new ProblemLog(texts, log);
    for (let failures = 1; !signal.aborted; failures++) {
      const waitMs = exponentialMs({ firstMs: retryFirstMs, maxMs: retryMaxMs }, failures);
      try {
        // A failed attempt may have stored a Raft ID.
        const resume = async () => starter.resume((await state.membership()) ?? membership, signal);
        this.#becomeActive(await this.#runStartAttempt(resume));
        return problemLog.recovered();
      } catch (error) {
        if (signal.aborted) return;
        if (error instanceof NodeLockedError) return this.#becomeLocked(nodeAddr);
        problemLog.failed({ error: messageOf(error), retryMs: waitMs });
        this.#setPhase({ kind: "error", nodeId, nodeAddr, error: messageOf(error) });
        onFirstFailure();
        await sleep(clock, waitMs, signal).catch(() => undefined);
      }
    }
  }

  /** Called before the daemon stops: tells the others, which then answer the requests that still come here. */
  async retire(machineIsStopping: boolean): Promise<void> {
    this.#attempt.abort(new SwarmError("Unavailable", "the daemon is stopping"));
    await this.member?.retire(machineIsStopping ? "leaving" : "restarting");
  }

  /** Stops the node's work. The node stays a member. Its containers keep running, unless the machine shuts down. */
  async stop(): Promise<void> {
    await this.member?.stop();
  }

  /** If the attempt is ended meanwhile, nothing of it keeps running. */
  async #runStartAttempt(start: (signal: AbortSignal) => Promise<Member>): Promise<Member> {
    const { signal } = this.#attempt;
    const starting = start(signal).then(async (member) => {
      if (signal.aborted) await member.stop();
      signal.throwIfAborted();
      return member;
    });
    this.#startSettled = starting.catch(() => undefined);
    return starting;
  }

  /** Ends the current attempt to start, and begins a new one. */
  #restartAttempt(why: string): void {
    this.#attempt.abort(new SwarmError("Aborted", why));
    this.#attempt = new AbortController();
  }

  #setPhase(phase: Phase): void {
    this.#phase = phase;
    this.#modules.starter.leaderChanges.notify();
  }

  #becomePending(nodeAddr: string): void {
    if (this.#phase.kind !== "inactive") throw new SwarmError("Unavailable", texts.alreadyMember);
    this.#setPhase({ kind: "pending", nodeAddr });
  }

  #becomeActive(member: Member): void {
    this.#setPhase({ kind: "active", member });
    member.onEnd((error) => this.#becomeError(member, error));
    member.watchAddress(() => void this.#restartMember(member));
  }

  /** active → pending → active, with the host's new address. Containers keep running. */
  async #restartMember(member: Member): Promise<void> {
    const { signal } = this.#attempt;
    if (this.member !== member || signal.aborted) return;
    this.#setPhase({ kind: "pending", nodeAddr: member.membership.advertiseAddr });
    // A failure to stop is ignored here. If a part still runs, the next start fails and reports it.
    this.#startSettled = member.stop().catch(() => undefined);
    await this.#startSettled;
    if (!signal.aborted) await this.resume();
  }

  /** active → error: the node was removed from the swarm, or is broken. `swarm leave` ends this state. */
  #becomeError(member: Member, error: Error): void {
    if (this.member !== member) return;
    const { nodeId, advertiseAddr } = member.membership;
    const stopped = member.stop().catch((failure: unknown) => {
      // @log The daemon exited anyway. The next start checks everything.
      this.#modules.log.error("graceful shutdown failed", { error: messageOf(failure) });
    });
    this.#setPhase({ kind: "error", nodeId, nodeAddr: advertiseAddr, error: error.message, stopped });
  }

  /** pending → locked: the node waits for its key. Its containers keep running. */
  #becomeLocked(nodeAddr: string): void {
    this.#setPhase({ kind: "locked", nodeAddr });
    // @log Run `skep swarm unlock`. Until then the node is inactive, but its containers keep running.
    this.#modules.log.warn("swarm is locked: waiting for 'docker swarm unlock'");
  }

  /**
   * Removes the swarm's files, and makes the node inactive. Files that cannot be removed would disturb the next swarm.
   * So the node reports the failure, and another `swarm leave` tries again.
   */
  async #becomeInactive(): Promise<void> {
    try {
      await this.#modules.state.clear();
    } catch (error) {
      const text = `the swarm's data on this node cannot be removed: ${messageOf(error)}; try 'swarm leave --force' again`;
      this.#setPhase({ kind: "error", nodeId: "", nodeAddr: "", error: text });
      throw new SwarmError("Unknown", text, { cause: error });
    }
    this.#modules.starter.forget();
    this.#setPhase({ kind: "inactive" });
  }
}
