// Starts, restarts and ends the manager runtime of a node according to the node's role, without any effect on its
// worker. If the runtime breaks it is started again, with growing delays. Meanwhile the worker uses the other managers.

import {
  backoffMs,
  type Disk,
  InvariantError,
  joinAddress,
  messageOf,
  ProblemLog,
  type Random,
  SwarmError,
  sleep,
  Wake,
} from "../../base/index.ts";
import { addressTowards, splitAddress } from "../connection/address.ts";
import type { KeyRing } from "../keys/index.ts";
import { loadManager } from "../load-manager.ts";
import { withoutManager } from "../storage/membership-record.ts";
import type { State } from "../storage/state.ts";
import type { Bootstrap, ManagerRuntime, ManagerRuntimeModules } from "./runtime.ts";

/** The bound for finding this node's address towards a manager. */
const addressTimeoutMs = 5_000;
const readyPollMs = 10;
/**
 * The longest wait before a broken runtime is started again. If a runtime ran for longer than this, the backoff is
 * reset.
 */
const retryMaxMs = 60_000;
const retry = { firstMs: 1_000, maxMs: retryMaxMs };
/** The same for the only manager: without it the swarm cannot be changed. */
const onlyManagerRetryMaxMs = 5_000;
const onlyManagerRetry = { firstMs: 1_000, maxMs: onlyManagerRetryMaxMs };

/** The disk must accept this many bytes before a runtime that broke again is started. */
const diskProbeBytes = 1024 * 1024;
const diskProbePath = "disk.trial";

export interface ManagerSupervisorModules extends Omit<ManagerRuntimeModules, "keys"> {
  readonly state: Pick<State, "dataDir" | "removeManager" | "removeLog">;
  /** The host:port of managers, the most likely leader first. */
  readonly managers: () => readonly string[];
  /** Contains a manager's keys while the node is one. */
  readonly keyRing: KeyRing;
  /** Called after a bug: the daemon cannot continue. */
  readonly onFatal: (error: Error) => void;
}

export class ManagerSupervisor {
  /** Gives the public address of a node behind NAT, once a leader has seen it. */
  outsideHost: () => string | undefined = () => undefined;
  readonly #modules: ManagerSupervisorModules;
  readonly #wake = new Wake();
  #shouldRun = false;
  /** Whether the others removed this member for good. Then it joins again with a new raft id. */
  #isReplaced = false;
  #runtime: ManagerRuntime | undefined;
  #startedAtMs = 0;
  #failure: string | undefined;
  #failureChanged: () => void = () => {};
  #failures = 0;
  #isOnlyManager = false;
  /** Monotonic; undefined: no further try is planned. */
  #retryAtMs: number | undefined;
  readonly #problemLog: ProblemLog;

  constructor(modules: ManagerSupervisorModules) {
    this.#modules = modules;
    const texts = {
      level: "error",
      // @log The disk failed, or the port is in use. Skep retries.
      failureMessage: "manager failed, worker keeps running",
      recoveryMessage: "manager recovered",
    } as const;
    this.#problemLog = new ProblemLog(texts, modules.log);
  }

  /** The running manager; absent on a worker, and while the runtime is broken. */
  get runtime(): ManagerRuntime | undefined {
    return this.#runtime;
  }

  /** The reason why it does not run although it should. */
  get failure(): string | undefined {
    return this.#shouldRun ? this.#failure : undefined;
  }

  /** Calls `listener` when `failure` may have changed. */
  onFailure(listener: () => void): void {
    this.#failureChanged = listener;
  }

  /** `no`: this node runs no manager. `starting`: it should, but the manager is broken or does not vote yet. */
  get state(): "no" | "starting" | "ready" {
    if (!this.#shouldRun || this.#isDuplicate) return "no";
    return this.#runtime?.isReady ? "ready" : "starting";
  }

  /** Ends the runtime, because the record now says that this host is a duplicate. Its files stay on disk. */
  onDuplicated(): void {
    this.#wake.notify();
  }

  /** Whether another host runs as this same node, as after a VM was cloned. This one must not act as a manager. */
  get #isDuplicate(): boolean {
    return this.#modules.record.current.duplicateError !== undefined;
  }

  /** The first start. Its failure goes to the caller. */
  async begin(bootstrap: Bootstrap, signal: AbortSignal): Promise<ManagerRuntime> {
    this.#shouldRun = true;
    return await this.#start(bootstrap, signal);
  }

  /**
   * Records that the runtime broke or failed to start. `run` stops it and starts it again after a growing delay, unless
   * the node is no longer a manager.
   */
  reportFailure(error: unknown): void {
    const { clock, random, log } = this.#modules;
    const nowMs = clock.monotonic();
    // @log No action is needed.
    if (!this.#shouldRun) return log.warn("manager failed during shutdown", { error: messageOf(error) });
    if (this.#runtime && nowMs - this.#startedAtMs > retryMaxMs) this.#failures = 0;
    if (this.#runtime) this.#isOnlyManager = this.#runtime.isAlone;
    this.#failures += 1;
    this.#failure = messageOf(error);
    const retryMs = backoffMs(this.#isOnlyManager ? onlyManagerRetry : retry, this.#failures, random);
    this.#retryAtMs = nowMs + retryMs;
    this.#problemLog.failed({ error: this.#failure, retryMs: Math.round(retryMs) });
    this.#failureChanged();
    this.#wake.notify();
  }

  /** Sets whether the node should be a manager; `run` then starts or ends the runtime. */
  setRole(isManager: boolean): void {
    if (this.#shouldRun === isManager) return;
    this.#shouldRun = isManager;
    this.#resetFailures();
    this.#wake.notify();
  }

  /**
   * Resolves once this node is not a manager, or is part of the consensus and knows the leader. Rejects with the
   * signal's reason.
   */
  async untilReady(signal: AbortSignal): Promise<void> {
    while (this.#shouldRun && !(this.#runtime?.isReady && this.#runtime.hasLeader)) {
      await sleep(this.#modules.clock, readyPollMs, signal);
    }
  }

  /** Starts and ends the runtime according to the node's role; rejects with the signal's reason. */
  async run(signal: AbortSignal): Promise<never> {
    const { clock } = this.#modules;
    for (;;) {
      signal.throwIfAborted();
      await this.#reconcile(signal);
      const retryAtMs = this.#retryAtMs ?? this.#stableAtMs;
      if (retryAtMs === undefined) await this.#wake.wait(signal);
      else await this.#wake.waitAtMost(clock, Math.max(retryAtMs - clock.monotonic(), 0), signal);
    }
  }

  /** Ends the runtime; its files stay on disk. Call it after `run` has ended. */
  async stop(): Promise<void> {
    const runtime = this.#runtime;
    this.#runtime = undefined;
    this.#modules.leaderChanges.notify();
    await runtime?.stop();
  }

  async #reconcile(signal: AbortSignal): Promise<void> {
    if (this.#isDuplicate) {
      this.#resetFailures();
      return this.stop();
    }
    if (!this.#shouldRun || this.#isReplaced) await this.#removeManager();
    if (!this.#shouldRun) return;
    if (this.#failure !== undefined) await this.stop();
    if (this.#runtime) return this.#resetBackoffIfStable();
    if (this.#modules.clock.monotonic() < (this.#retryAtMs ?? 0)) return;
    try {
      if (this.#failures > 1) await checkDiskWritable(this.#modules.disk);
      await this.#start(undefined, signal);
      // After a failure this is logged only once the runtime has run for a while: on a full disk it breaks at its first
      // write.
      if (this.#failures === 0) this.#modules.log.info("manager started");
    } catch (error) {
      signal.throwIfAborted();
      this.reportFailure(error);
    }
  }

  /** The monotonic time from which a runtime that broke before counts as repaired. */
  get #stableAtMs(): number | undefined {
    return this.#runtime && this.#failures > 0 ? this.#startedAtMs + retryMaxMs : undefined;
  }

  #resetBackoffIfStable(): void {
    const { clock } = this.#modules;
    if (clock.monotonic() < (this.#stableAtMs ?? Number.POSITIVE_INFINITY)) return;
    this.#failures = 0;
    this.#problemLog.recovered();
  }

  async #start(bootstrap: Bootstrap, signal: AbortSignal): Promise<ManagerRuntime> {
    const { clock, keyRing, record } = this.#modules;
    this.#failure = undefined;
    this.#retryAtMs = undefined;
    if (record.current.raftId === undefined) await this.#assignRaftId(signal);
    const { managers, advertiseAddr } = record.current;
    const { ManagerRuntime } = await loadManager({ isOnlyManager: managers.every((each) => each === advertiseAddr) });
    const keys = keyRing.managerKeys;
    const events = {
      onFatal: (error: Error) => this.#onFatal(error),
      onReplaced: (by?: string) => this.#onReplaced(by),
    };
    this.#runtime = await ManagerRuntime.start({ bootstrap, ...events }, { ...this.#modules, keys });
    this.#startedAtMs = clock.monotonic();
    this.#failureChanged();
    this.#modules.leaderChanges.notify();
    return this.#runtime;
  }

  /** Gives a manager that joins its Raft ID, an empty log and a new key. This is on disk before it does anything. */
  async #assignRaftId(signal: AbortSignal): Promise<void> {
    const { random, record, keyRing } = this.#modules;
    // The log of an earlier membership belongs to another member.
    if (keyRing.keys === undefined) await this.#renewKeys();
    const advertiseAddr = await this.#address(signal);
    await record.change((membership) => ({ ...membership, advertiseAddr, raftId: newRaftId(random), isJoining: true }));
  }

  async #renewKeys(): Promise<void> {
    const { state, keyRing } = this.#modules;
    await state.removeLog();
    await keyRing.create(undefined);
  }

  /**
   * The address at which the others reach this manager: the user's setting, otherwise this machine's address towards
   * one of them.
   */
  async #address(signal: AbortSignal): Promise<string> {
    const { advertiseAddr, listenAddr } = this.#modules.record.current;
    if (advertiseAddr !== "") return advertiseAddr;
    const outside = this.outsideHost();
    if (outside !== undefined) return joinAddress(outside, splitAddress(listenAddr).port);
    const [manager] = this.#modules.managers();
    if (manager === undefined) throw new SwarmError("FailedPrecondition", "no advertise address is known");
    const bounded = AbortSignal.any([signal, AbortSignal.timeout(addressTimeoutMs)]);
    return joinAddress(
      await addressTowards(this.#modules.identity.alternateAddresses.get(manager) ?? manager, bounded),
      splitAddress(listenAddr).port,
    );
  }

  /** Stops the manager and deletes its Raft log and keys. */
  async #removeManager(): Promise<void> {
    const { record, state, keyRing, identity, log } = this.#modules;
    this.#isReplaced = false;
    await this.stop();
    if (record.current.raftId === undefined) return;
    await keyRing.discardKeys(() => identity.rewriteKey());
    await record.change(withoutManager);
    // A manager that is about to rejoin keeps its stored images, because it may have the only copy of one.
    await (this.#shouldRun ? state.removeLog() : state.removeManager());
    log.info("this node left the raft cluster");
  }

  #onFatal(error: Error): void {
    if (error instanceof InvariantError) this.#modules.onFatal(error);
    else this.reportFailure(error);
  }

  /** The manager that said so is asked first: the others may have been removed together with this one. */
  #onReplaced(by: string | undefined): void {
    const { log, record } = this.#modules;
    // @log The manager was demoted while it was away, or a new cluster was forced without it. It gets all data from the
    // leader.
    log.warn("this manager was removed from the raft cluster: rejoining with an empty log");
    this.#isReplaced = true;
    if (by !== undefined) {
      const managers = [by, ...record.current.managers.filter((addr) => addr !== by)];
      record.change((membership) => ({ ...membership, managers })).catch((error: unknown) => this.reportFailure(error));
    }
    this.#wake.notify();
  }

  #resetFailures(): void {
    this.#failure = undefined;
    this.#failures = 0;
    this.#retryAtMs = undefined;
  }
}

/**
 * If the disk accepts nothing, a manager breaks at its first write, after many lines in the log. So this is checked
 * first.
 */
async function checkDiskWritable(disk: Disk): Promise<void> {
  try {
    await disk.replaceFile(diskProbePath, new Uint8Array(diskProbeBytes));
  } finally {
    await disk.remove(diskProbePath);
  }
}

/** Draws an id. Raft ids are random in 1 … 2^52, and are never used again. */
export function newRaftId(random: Random): number {
  const bytes = random.bytes(7);
  return 1 + (bytes.reduce((sum, byte) => sum * 256 + byte, 0) % 2 ** 52);
}
