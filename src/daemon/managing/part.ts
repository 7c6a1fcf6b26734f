// Starts, restarts and ends the manager part of a node according to the node's role, without any effect on its worker.
// If the part breaks it is started again, with growing delays. Meanwhile the worker uses the other managers.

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
} from "../../base/index.js";
import { addressTowards, splitAddress } from "../connection/address.js";
import type { KeyRing } from "../keys/index.js";
import { withoutManager } from "../storage/membership-record.js";
import type { State } from "../storage/state.js";
import type { Beginning, Managing, ManagingModules } from "./managing.js";

/** The bound for finding this node's address towards a manager. */
const addressMs = 5_000;
const readyPollMs = 10;
/** The longest wait before a broken part is started again. If a part ran for longer than this, the backoff is reset. */
const retryMaxMs = 60_000;
const retry = { firstMs: 1_000, maxMs: retryMaxMs };
/** The same for the only manager: without it the swarm cannot be changed. */
const retryAloneMaxMs = 5_000;
const retryAlone = { firstMs: 1_000, maxMs: retryAloneMaxMs };

/** The disk must accept this many bytes before a part that broke again is started. */
const trialBytes = 1024 * 1024;
const trialPath = "disk.trial";

export interface ManagerPartModules extends Omit<ManagingModules, "keys"> {
  readonly state: Pick<State, "removeManager">;
  /** The host:port of managers, the most likely leader first. */
  readonly managers: () => readonly string[];
  /** Contains a manager's keys while the node is one. */
  readonly keyRing: KeyRing;
  /** Called after a bug: the daemon cannot continue. */
  readonly onFatal: (error: Error) => void;
}

export class ManagerPart {
  readonly #modules: ManagerPartModules;
  readonly #wake = new Wake();
  #isWanted = false;
  /** Whether the others removed this member for good. Then it joins again with a new raft id. */
  #isReplaced = false;
  #managing: Managing | undefined;
  #startedAtMs = 0;
  #failure: string | undefined;
  #failureChanged: () => void = () => {};
  #failures = 0;
  #isAlone = false;
  /** Monotonic; undefined: no further try is planned. */
  #retryAtMs: number | undefined;
  readonly #trouble: ProblemLog;

  constructor(modules: ManagerPartModules) {
    this.#modules = modules;
    const texts = {
      level: "error",
      failureMessage: "manager failed, worker keeps running",
      recoveryMessage: "manager recovered",
    } as const;
    this.#trouble = new ProblemLog(texts, modules.log);
  }

  /** The running manager; absent on a worker, and while the part is broken. */
  get managing(): Managing | undefined {
    return this.#managing;
  }

  /** The reason why it does not run although it should. */
  get failure(): string | undefined {
    return this.#isWanted ? this.#failure : undefined;
  }

  /** Calls `listener` when `failure` may have changed. */
  onFailure(listener: () => void): void {
    this.#failureChanged = listener;
  }

  /** The values of NodeState. */
  get state(): "no" | "starting" | "ready" {
    if (!this.#isWanted) return "no";
    return this.#managing?.isReady ? "ready" : "starting";
  }

  /** The first start. Its failure goes to the caller. */
  async begin(beginning: Beginning, signal: AbortSignal): Promise<Managing> {
    this.#isWanted = true;
    return await this.#start(beginning, signal);
  }

  /**
   * off, or running → broken: the part is stopped and later started again, with a growing delay. One that is being
   * ended is not started again.
   */
  broke(error: unknown): void {
    const { clock, random, log } = this.#modules;
    const nowMs = clock.monotonic();
    if (!this.#isWanted) return log.warn("manager failed during shutdown", { error: messageOf(error) });
    if (this.#managing && nowMs - this.#startedAtMs > retryMaxMs) this.#failures = 0;
    if (this.#managing) this.#isAlone = this.#managing.isAlone;
    this.#failures += 1;
    this.#failure = messageOf(error);
    const retryMs = backoffMs(this.#isAlone ? retryAlone : retry, this.#failures, random);
    this.#retryAtMs = nowMs + retryMs;
    this.#trouble.failed({ error: this.#failure, retryMs: Math.round(retryMs) });
    this.#failureChanged();
    this.#wake.notify();
  }

  /** Sets whether the node should be a manager; `run` then starts or ends the part. */
  become(isManager: boolean): void {
    if (this.#isWanted === isManager) return;
    this.#isWanted = isManager;
    this.#recovered();
    this.#wake.notify();
  }

  /**
   * Resolves once this node is not a manager, or is part of the consensus and knows the leader. Rejects with the
   * signal's reason.
   */
  async untilReady(signal: AbortSignal): Promise<void> {
    while (this.#isWanted && !(this.#managing?.isReady && this.#managing.hasLeader)) {
      await sleep(this.#modules.clock, readyPollMs, signal);
    }
  }

  /** Starts and ends the part according to the node's role; rejects with the signal's reason. */
  async run(signal: AbortSignal): Promise<never> {
    const { clock } = this.#modules;
    for (;;) {
      signal.throwIfAborted();
      await this.#settle(signal);
      const retryAtMs = this.#retryAtMs ?? this.#steadyAtMs;
      if (retryAtMs === undefined) await this.#wake.wait(signal);
      else await this.#wake.waitAtMost(clock, Math.max(retryAtMs - clock.monotonic(), 0), signal);
    }
  }

  /** Ends the part; its files stay on disk. Call it after `run` has ended. */
  async stop(): Promise<void> {
    const managing = this.#managing;
    this.#managing = undefined;
    this.#modules.leaderNews.tell();
    await managing?.stop();
  }

  async #settle(signal: AbortSignal): Promise<void> {
    if (!this.#isWanted || this.#isReplaced) await this.#retire();
    if (!this.#isWanted) return;
    if (this.#failure !== undefined) await this.stop();
    if (this.#managing) return this.#isSteady();
    if (this.#modules.clock.monotonic() < (this.#retryAtMs ?? 0)) return;
    try {
      if (this.#failures > 1) await tryDisk(this.#modules.disk);
      await this.#start(undefined, signal);
      // After a failure this is logged only once the part has run for a while: on a full disk it breaks at its first
      // write.
      if (this.#failures === 0) this.#modules.log.info("manager started");
    } catch (error) {
      signal.throwIfAborted();
      this.broke(error);
    }
  }

  /** The monotonic time from which a part that broke before counts as repaired. */
  get #steadyAtMs(): number | undefined {
    return this.#managing && this.#failures > 0 ? this.#startedAtMs + retryMaxMs : undefined;
  }

  #isSteady(): void {
    const { clock } = this.#modules;
    if (clock.monotonic() < (this.#steadyAtMs ?? Number.POSITIVE_INFINITY)) return;
    this.#failures = 0;
    this.#trouble.recovered();
  }

  async #start(beginning: Beginning, signal: AbortSignal): Promise<Managing> {
    const { clock, keyRing, record } = this.#modules;
    this.#failure = undefined;
    this.#retryAtMs = undefined;
    if (record.current.raftId === undefined) await this.#enrol(beginning, signal);
    const { Managing } = await import("../on-demand/manager.js");
    const keys = keyRing.managerKeys;
    const events = {
      onFatal: (error: Error) => this.#onFatal(error),
      onReplaced: (by?: string) => this.#onReplaced(by),
    };
    this.#managing = await Managing.start({ beginning, ...events }, { ...this.#modules, keys });
    this.#startedAtMs = clock.monotonic();
    this.#failureChanged();
    this.#modules.leaderNews.tell();
    return this.#managing;
  }

  /**
   * no manager → a manager with its own raft id, an empty log and a new key. This is on disk before anything else
   * happens.
   */
  async #enrol(beginning: Beginning, signal: AbortSignal): Promise<void> {
    const { random, record, keyRing } = this.#modules;
    // A new swarm has keys already. The log of an earlier membership belongs to another member.
    if (keyRing.keys === undefined) await this.#renewKeys();
    const advertiseAddr = await this.#address(signal);
    const enrolled = { advertiseAddr, raftId: newRaftId(random) };
    const isJoining = beginning === undefined;
    await record.change((membership) => ({ ...membership, ...enrolled, ...(isJoining && { isJoining }) }));
  }

  async #renewKeys(): Promise<void> {
    const { state, keyRing } = this.#modules;
    await state.removeManager();
    await keyRing.create(undefined);
  }

  /**
   * The address at which the others reach this manager: the user's setting, otherwise this machine's address towards
   * one of them.
   */
  async #address(signal: AbortSignal): Promise<string> {
    const { advertiseAddr, listenAddr } = this.#modules.record.current;
    if (advertiseAddr !== "") return advertiseAddr;
    const [manager] = this.#modules.managers();
    if (manager === undefined) throw new SwarmError("FailedPrecondition", "no address to advertise is known");
    const bounded = AbortSignal.any([signal, AbortSignal.timeout(addressMs)]);
    return joinAddress(await addressTowards(manager, bounded), splitAddress(listenAddr).port);
  }

  /** manager → none. All files of the manager are removed. */
  async #retire(): Promise<void> {
    const { record, state, keyRing, identity, log } = this.#modules;
    this.#isReplaced = false;
    await this.stop();
    if (record.current.raftId === undefined) return;
    await keyRing.giveUp(() => identity.storeAgain());
    await record.change(withoutManager);
    await state.removeManager();
    log.info("this node left the raft cluster");
  }

  #onFatal(error: Error): void {
    if (error instanceof InvariantError) this.#modules.onFatal(error);
    else this.broke(error);
  }

  /** The manager that said so is asked first: the others may have been removed together with this one. */
  #onReplaced(by: string | undefined): void {
    const { log, record } = this.#modules;
    log.warn("this manager was removed from the raft cluster: rejoining with an empty log");
    this.#isReplaced = true;
    if (by !== undefined) {
      const managers = [by, ...record.current.managers.filter((addr) => addr !== by)];
      record.change((membership) => ({ ...membership, managers })).catch((error: unknown) => this.broke(error));
    }
    this.#wake.notify();
  }

  #recovered(): void {
    this.#failure = undefined;
    this.#failures = 0;
    this.#retryAtMs = undefined;
  }
}

/**
 * If the disk accepts nothing, a manager breaks at its first write, after many lines in the log. So this is checked
 * first.
 */
async function tryDisk(disk: Disk): Promise<void> {
  try {
    await disk.replaceFile(trialPath, new Uint8Array(trialBytes));
  } finally {
    await disk.remove(trialPath);
  }
}

/** Raft ids are random in 1 … 2^52, and are never used again. */
export function newRaftId(random: Random): number {
  const bytes = random.bytes(7);
  return 1 + (bytes.reduce((sum, byte) => sum * 256 + byte, 0) % 2 ** 52);
}
