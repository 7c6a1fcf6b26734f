// The daemon's part of the leases. It passes the leader's orders to the guard, keeps the holds on the disk, and tells the
// guard of each container before that starts. docs/internals/standby.md has the design.

import { type Environment, messageOf, ProblemLog, sleep, Wake } from "../../../base/index.ts";
import { type Hold, type LeaseOrder, type LeaseReport, Shutdown } from "../../../gen/skep/v1/lease.ts";
import { deepEqual, isWithin } from "../../../model/index.ts";
import type { Journal } from "../../journal.ts";
import { Semaphore } from "../../tasks/semaphore.ts";
import type { GuardReply, GuardRequest } from "./guard.ts";

/** The interval at which the daemon checks that the guard runs. */
const checkMs = 1_000;
const shutdownPollMs = 100;
/** @limit Volumes: time that a host's shutdown waits for tasks with `skep.snapshots=failover` to stop and be copied */
const shutdownMs = 45_000;
const noGuard: GuardReply = { nonce: "", holds: [], witnessed: [] };

export interface LeaseGuard {
  /** Starts or replaces the process if `isNeeded`. Undefined: none runs. */
  ask(request: GuardRequest, isNeeded: boolean): Promise<GuardReply | undefined>;
  /** Ends the process, and forgets its holds. */
  end(): Promise<void>;
}

/** A task that has not ended. */
export interface LeaseUser {
  /** The volumes and directories that it mounts. */
  readonly sources: readonly string[];
  readonly containerIds: readonly string[];
  readonly mayRun: boolean;
  readonly hasEnded: boolean;
  wake(): void;
}

export interface LeasesModules extends Pick<Environment, "clock" | "log"> {
  readonly leaseGuard: LeaseGuard;
  readonly store: Journal["write"];
  /** `isActive` has changed. */
  readonly changed: () => void;
}

/**
 * A *hold* is a failover lease without which this node's tasks must not write, because a standby may take over. The
 * *guard*, a process of its own, freezes those tasks when the lease expires.
 */
export class Leases {
  readonly users = new Set<LeaseUser>();
  readonly #modules: LeasesModules;
  readonly #turns = new Semaphore(() => 1);
  readonly #activated = new Wake();
  readonly #never = new AbortController().signal;
  /** What was last given to the disk, and what the disk has confirmed. */
  #written: readonly Hold[] = [];
  #stored: readonly Hold[] = [];
  /**
   * The holds that the leader has sent and the guard has yet to confirm. A task that starts meanwhile needs them too.
   */
  #offered: readonly Hold[] = [];
  #reply = noGuard;
  /** The wall time at which each hold was last renewed after it had expired. */
  readonly #thawedMs = new Map<string, number>();
  #shutdown: "none" | "stopping" | "saved" = "none";

  constructor(modules: LeasesModules) {
    this.#modules = modules;
  }

  /**
   * Whether the node holds a lease, or witnesses one as another node's standby. A leader must then keep talking to it.
   */
  get isActive(): boolean {
    return this.#holds.length > 0 || this.#reply.witnessed.length > 0;
  }

  get #holds(): readonly Hold[] {
    return [...this.#written, ...this.#offered];
  }

  /** Call it before any task runs. */
  recall(holds: readonly Hold[] = []): void {
    this.#written = this.#stored = holds;
  }

  /** Keeps the guard running. Rejects only with the signal's reason. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#modules;
    const texts = {
      // @log Tasks with `skep.snapshots=failover` cannot start, and no standby takes over from this node by itself.
      failureMessage: "starting the guard of the leases failed",
      recoveryMessage: "starting the guard of the leases recovered",
    };
    const problemLog = new ProblemLog(texts, log);
    for (;;) {
      await this.#ask().then(
        () => problemLog.recovered(),
        (error: unknown) => problemLog.failed({ error: messageOf(error) }),
      );
      await (this.isActive ? sleep(clock, checkMs, signal) : this.#activated.wait(signal));
    }
  }

  /** Never rejects. */
  async answer(order: LeaseOrder): Promise<LeaseReport> {
    // During a shutdown of the host, `isSaved` says that the standbys have the last writes of the stopped tasks.
    if (order.isSaved && this.#stage === Shutdown.STOPPED) this.#shutdown = "saved";
    const reply = await this.#ask(order).catch(messageOf);
    const { nonce, holds, witnessed } = typeof reply === "string" ? noGuard : reply;
    const isStored = (key: string): boolean => this.#stored.some((hold) => hold.key === key);
    return {
      number: order.number,
      nonce,
      holds: holds.map(({ id, key, volumes, isEnforced, unwitnessedMs }) => ({
        id,
        // The key tells the leader that it may rely on this lease, so it is sent only once that survives a reboot.
        key: isEnforced && isStored(key) ? key : "",
        volumes,
        unwitnessedMs,
      })),
      witnessed,
      shutdown: this.#stage,
      error: typeof reply === "string" ? reply : "",
    };
  }

  isNeededBy(user: LeaseUser): boolean {
    return this.#holds.some((hold) => needs(user, hold));
  }

  /** Whether the task's container may start now. If so, the guard knows it. */
  async admits(user: LeaseUser): Promise<boolean> {
    const reply = await this.#ask().catch(() => undefined);
    if (reply === undefined || this.mustStop(user)) return false;
    return reply.holds.every((hold) => hold.isValid || !needs(user, hold));
  }

  /** The wall time until which the guard has kept the task frozen: infinite while it does, and 0 if it never has. */
  frozenUntilMs(user: Pick<LeaseUser, "sources">): number {
    const holds = this.#reply.holds.filter((hold) => needs(user, hold));
    return Math.max(0, ...holds.map(({ id, isValid }) => (isValid ? (this.#thawedMs.get(id) ?? 0) : Infinity)));
  }

  mustStop(user: LeaseUser): boolean {
    return this.#shutdown !== "none" && this.isNeededBy(user);
  }

  /** Stops the tasks, and waits until the leader has copied their last writes, so that a failover loses nothing. */
  async prepareShutdown(): Promise<void> {
    const { clock, log } = this.#modules;
    if (!this.#reply.holds.some(({ isValid }) => isValid)) return;
    this.#shutdown = "stopping";
    for (const user of this.users) user.wake();
    for (const endMs = clock.monotonic() + shutdownMs; this.#stage !== Shutdown.SAVED;) {
      // @log The standby lacks the last writes. Let this host return, or run `skep backup restore --all`.
      if (clock.monotonic() >= endMs) return log.warn("the last writes were not copied before the shutdown");
      await sleep(clock, shutdownPollMs, this.#never);
    }
  }

  /** Call it when the node has left its swarm, and has no containers. Never rejects. */
  async removeAll(): Promise<void> {
    const remove = async (): Promise<void> => {
      if (this.isActive) await this.#modules.leaseGuard.end();
      this.#take(noGuard);
    };
    await this.#turns.run(0, remove, this.#never).catch(() => undefined);
  }

  get #stage(): Shutdown {
    if (this.#shutdown !== "stopping") return this.#shutdown === "saved" ? Shutdown.SAVED : Shutdown.NONE;
    return this.users.values().some((user) => user.mayRun && this.isNeededBy(user))
      ? Shutdown.STOPPING
      : Shutdown.STOPPED;
  }

  #ask(order?: LeaseOrder): Promise<GuardReply> {
    const ask = async (): Promise<GuardReply> => {
      const wasActive = this.isActive;
      if (order) this.#offered = order.holds;
      const isNeeded = this.isActive || (order !== undefined && order.witnessed.length + order.revoked.length > 0);
      const request = { stored: this.#written, users: this.#usersByHold(), order };
      try {
        return this.#take((await this.#modules.leaseGuard.ask(request, isNeeded)) ?? noGuard);
      } finally {
        if (this.isActive !== wasActive) this.#modules.changed();
        if (this.isActive && !wasActive) this.#activated.notify();
      }
    };
    return this.#turns.run(0, ask, this.#never);
  }

  #usersByHold(): GuardRequest["users"] {
    const entries = Map.groupBy(this.#holds, ({ id }) => id)
      .entries()
      .flatMap(([id, holds]) => {
        const users = [...this.users].filter((user) => !user.hasEnded && holds.some((hold) => needs(user, hold)));
        return users.length > 0 ? [[id, users.flatMap(({ containerIds }) => containerIds)] as const] : [];
      });
    return Object.fromEntries(entries);
  }

  #take(reply: GuardReply): GuardReply {
    const { clock, log, store } = this.#modules;
    for (const { id, isValid, volumes } of reply.holds) {
      const wasValid = this.#reply.holds.find((hold) => hold.id === id)?.isValid ?? isValid;
      // @log The node reaches neither a leader nor the standby, which may take over. The tasks go on if it does not.
      if (wasValid && !isValid) log.warn("lease expired", { volumes: volumes.join(", ") });
      if (wasValid || !isValid) continue;
      log.info("lease renewed", { volumes: volumes.join(", ") });
      this.#thawedMs.set(id, clock.now());
    }
    const leases = reply.holds.map(({ id, key, volumes, witness }) => ({ id, key, volumes, witness }));
    this.#reply = reply;
    this.#offered = [];
    if (deepEqual(leases, this.#written)) return reply;
    this.#written = leases;
    store({ kind: "leases", leases, mustSync: true }, () => (this.#stored = leases));
    return reply;
  }
}

function needs({ sources }: Pick<LeaseUser, "sources">, { volumes }: Hold): boolean {
  return sources.some((source) => volumes.some((id) => isWithin(source, id)));
}
