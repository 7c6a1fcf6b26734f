// One member: the loop around the core. It steps, takes a Ready, sends, writes, applies, and advances. A Ready says
// what to do, and the loop reports the results back. Appends are sent before the member's own sync, promises after it.
// A single voter gathers proposals during a write, and puts them into the next one (group commit). With other members,
// proposals enter the log at once. So a majority of followers need not wait for the disk of a slow leader, and the next
// write takes what gathered in the log.
//
// - An input changes only the core, and schedules a *turn*. The turn does the resulting work, so inputs are batched.
// - An error of the disk, the core or the state machine ends the member for good, and the `onFatal` listeners learn of
//   it.
// - A leader whose process has stalled must not answer reads from its state until a majority confirms it. Writes go
//   on.
//
// For example, the leader's virtual machine is paused for a minute, and the others elect a successor:
//
// 1. The process resumes, and its first input is a read. Its core still believes that it leads.
// 2. `leadingTerm` sees how late the ticker is, and asks the followers for a confirmation. It returns undefined.
// 3. Their responses have a later term, so the member becomes a follower. It has served no outdated read.

import { asError, invariant, messageOf } from "../base/index.ts";
import type { Message } from "../gen/skep/raft/v1/messages.ts";
import {
  type ConfChange,
  type Entry,
  EntryKind,
  type Membership,
  type SnapshotMeta,
} from "../gen/skep/raft/v1/raft.ts";
import { type ConfChangeRejection, emptyMembership } from "./core/conf.ts";
import { RaftCore } from "./core/core.ts";
import type { Persist, ProgressStatus, Ready } from "./core/types.ts";
import { type Loaded, load } from "./load.ts";
import { normalizeTicks, type RaftOptions, withDefaults } from "./options.ts";
import { Outgoing } from "./outgoing.ts";
import { createParts, type Parts, type RaftModules } from "./parts.ts";
import { buildStatus } from "./status.ts";
import { type Leadership, NotLeaderError, type RaftNode, type RaftStatus } from "./types.ts";

/** `stopping`: what is under way is finished, and nothing new is accepted. */
type Phase = "new" | "running" | "stopping" | "stopped" | "failed";

export class RaftMember implements RaftNode {
  #options: Required<RaftOptions>;
  readonly #modules: RaftModules;
  readonly #parts: Parts;
  readonly #outgoing: Outgoing;
  readonly #fatalListeners: ((error: Error) => void)[] = [];
  #core: RaftCore | undefined;
  #phase: Phase = "new";
  #loading: Promise<Loaded> | undefined;
  /** A write of the log, or the installation of a snapshot. */
  #persisting: Promise<void> | undefined;
  #isTurnScheduled = false;

  constructor(options: RaftOptions, modules: RaftModules) {
    this.#options = withDefaults(options);
    this.#modules = modules;
    this.#parts = createParts(this.#options, modules, (error) => this.#fail(error));
    const { transport, exchange, leadershipTracker, leadershipCheck } = this.#parts;
    leadershipTracker.onChange(({ leading }) => {
      // A pending check stays when leading begins, because the votes may be older than a stall.
      if (!leading) leadershipCheck.end();
    });
    this.#outgoing = new Outgoing({
      id: options.id,
      transport,
      exchange,
      withCore: (report) => this.#withCore(report),
    });
  }

  get status(): RaftStatus {
    const { snapshotIndex } = this.#parts.snapshotter;
    const { tickMs } = this.#options;
    return buildStatus({ core: this.#core, snapshotIndex, tickMs, isRunning: this.#phase === "running" });
  }

  /** The leader, as in `status`; undefined when none is known, or this member does not run. */
  get leader(): number | undefined {
    return this.#phase === "running" ? this.#core?.leader || undefined : undefined;
  }

  /** The same term as in `status`. */
  get term(): number {
    return this.#core?.term ?? 0;
  }

  /** The members, as of the last entry applied here. */
  get membership(): Membership {
    return this.#core?.membership ?? emptyMembership;
  }

  /** What this member knows of the others while it leads. */
  get peers(): readonly ProgressStatus[] {
    return this.#phase === "running" ? (this.#core?.progress ?? []) : [];
  }

  /** For checks from outside: read only. */
  get core(): RaftCore | undefined {
    return this.#core;
  }

  onLeadership(listener: (change: Leadership) => void): void {
    this.#parts.leadershipTracker.onChange(listener);
  }

  /** Calls `listener` when `leader` or `term` changes, and before and after a leader confirms its leadership. */
  onLeader(listener: () => void): void {
    this.#parts.leadershipTracker.onLeader(listener);
  }

  onFatal(listener: (error: Error) => void): void {
    this.#fatalListeners.push(listener);
  }

  async start(): Promise<void> {
    invariant(this.#phase === "new", "a member starts once", { phase: this.#phase });
    const { random, stateMachine } = this.#modules;
    this.#loading = load(this.#options, this.#parts.storage, stateMachine);
    const loaded = await this.#loading;
    const core = new RaftCore(this.#options, random, loaded.state);
    this.#core = core;
    this.#parts.snapshotter.begin(core, loaded.snapshotIndex);
    await this.#applyLoaded(core);
    if (this.#phase !== "new") return;
    this.#loadTickOptions(core);
    this.#phase = "running";
    this.#parts.ticker.start(() => this.#tick(core));
    // A single voter has nobody to wait for.
    if (core.status.membership.voters.length === 1) core.campaign();
    this.#scheduleTurn();
  }

  async stop(): Promise<void> {
    if (this.#phase === "running" || this.#phase === "new") this.#phase = "stopping";
    // If the member is stopped during its start, the log must be opened before it can be closed.
    await this.#loading?.catch(() => {});
    this.#parts.exchange.stop();
    // Proposals under way still get their answer; queued ones are never written.
    while (this.#persisting) await this.#persisting;
    await this.#parts.snapshotter.stop();
    if (this.#phase === "stopping") this.#shutDown(undefined);
    if (this.#phase !== "failed") this.#phase = "stopped";
    await this.#parts.storage.raftLog.close();
  }

  /**
   * The term in which this member leads. It reads the clock first, so call it before a read is answered from the state.
   * If the leader missed its ticks for half an election timeout, as a process does that was stopped, it may have a
   * successor. Then the result is undefined until a majority confirms that it has none.
   */
  leadingTerm(): number | undefined {
    this.#checkForStall();
    return this.#parts.leadershipCheck.isOpen ? undefined : this.#writingTerm;
  }

  /** Writes need no such confirmation, because a majority must accept them in this term anyway. */
  get #writingTerm(): number | undefined {
    return this.#phase === "running" ? this.#parts.leadershipTracker.term : undefined;
  }

  propose(data: Uint8Array, term: number): Promise<void> {
    this.#checkForStall();
    if (this.#writingTerm !== term) return Promise.reject(new NotLeaderError());
    const outcome = this.#parts.proposals.add(data, term);
    this.#scheduleTurnNow();
    return outcome;
  }

  /** A message from another member. */
  step(message: Message): void {
    this.#withCore((core) => core.step(message));
  }

  /**
   * Receives a snapshot from another member: its message, and its chunks on their own connection. Resolves once it is
   * completely on disk here, or turned out to be unnecessary. Rejects when it was not taken.
   */
  async receiveSnapshot(message: Message, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const meta = message.body?.$case === "snapshot" ? message.body.value.meta : undefined;
    if (!meta || !this.#core || this.#phase !== "running") throw new NotLeaderError();
    if (this.#core.wantsSnapshot(meta)) await this.#parts.exchange.receive(meta, chunks);
    this.step(message);
  }

  /**
   * Changes the membership by one member. Resolves once the change is applied here, or with the reason why it cannot be
   * made now. Rejects as `propose` does.
   */
  async proposeConfChange(change: ConfChange, term: number): Promise<ConfChangeRejection | undefined> {
    this.#checkForStall();
    if (!this.#core || this.#writingTerm !== term) throw new NotLeaderError();
    const index = this.#core.proposeConfChange(change);
    if (typeof index !== "number") return index;
    const applied = this.#parts.proposals.track(index, term);
    this.#scheduleTurn();
    await applied;
    // Otherwise all could restart with the old membership, when the removed member is already gone.
    while (this.#phase === "running" && !this.#core.isMembershipDurable) {
      await (this.#persisting ?? new Promise<void>((resolve) => this.#modules.nextTurn(resolve)));
    }
    return undefined;
  }

  /** Resolves with an index once this member's state has everything that any member acknowledged before the call. */
  readIndex(): Promise<number> {
    const core = this.#core;
    if (this.#phase !== "running" || !core) return Promise.reject(new NotLeaderError());
    const read = this.#parts.reads.add((context) => core.readIndex(context));
    this.#scheduleTurn();
    return read;
  }

  /**
   * Hands leadership to `to`, or to the voter with the most entries. True: this member no longer leads; false: it still
   * does.
   */
  handOver(to?: number): Promise<boolean> {
    const core = this.#core;
    if (this.#phase !== "running" || core?.role !== "leader") return Promise.resolve(true);
    const target = to ?? core.successor;
    if (target === undefined || !core.transferLeader(target)) return Promise.resolve(false);
    this.#scheduleTurn();
    return this.#parts.leadershipTracker.transferWaiters.wait();
  }

  /** Notes that a message to this member was lost. */
  unreachable(member: number): void {
    this.#withCore((core) => core.reportUnreachable(member));
  }

  /** The connection to this member broke, in either direction. If it leads, its process may be gone. */
  connectionBroken(member: number): void {
    this.#withCore((core) => {
      core.reportUnreachable(member);
      core.suspect(member);
    });
  }

  #withCore(run: (core: RaftCore) => void): void {
    const core = this.#core;
    this.#checkForStall();
    if (!core || this.#phase !== "running") return;
    this.#failOnError(() => run(core));
    this.#scheduleTurnNow();
  }

  /** Replays the committed entries from the disk, and yields between batches. */
  async #applyLoaded(core: RaftCore): Promise<void> {
    for (let ready = core.ready(); ready; ready = core.ready()) {
      this.#apply(core, ready.committed);
      await new Promise<void>((resolve) => this.#modules.nextTurn(resolve));
    }
  }

  #loadTickOptions(core: RaftCore): void {
    const configured = this.#options.ticks();
    if (!configured) return;
    const ticks = normalizeTicks(configured);
    this.#options = { ...this.#options, ...ticks };
    this.#parts.leadershipCheck.setElectionTimeout(ticks.electionTicks * this.#options.tickMs);
    core.setTicks(ticks);
  }

  #scheduleTurn(): void {
    if (this.#isTurnScheduled) return;
    this.#isTurnScheduled = true;
    this.#modules.nextTurn(() => this.#turn());
  }

  /** While the member is idle, there is nothing to gather. It handles an input as soon as the caller is done. */
  #scheduleTurnNow(): void {
    const { atOnce } = this.#modules;
    if (this.#isTurnScheduled || this.#persisting || atOnce === undefined) return this.#scheduleTurn();
    this.#isTurnScheduled = true;
    atOnce(() => this.#turn());
  }

  #turn(): void {
    this.#isTurnScheduled = false;
    const core = this.#core;
    if (!core || this.#phase !== "running") return;
    // With a single voter, proposals wait while a batch is being written. So one that was not handed to the core has
    // certainly not happened.
    if (!this.#persisting || !core.isAlone) this.#parts.proposals.dispatch(core.term, (data) => core.propose(data));
    this.#failOnError(() => this.#handleReady(core, core.ready()));
  }

  /**
   * Does the core's work, and wakes those who wait for a read or a change of leadership. Work may cause more, so
   * another turn follows.
   */
  #handleReady(core: RaftCore, ready: Ready | undefined): void {
    if (ready) this.#carryOut(core, ready);
    this.#parts.reads.answered(ready?.reads ?? []);
    this.#parts.reads.release(core.applied);
    this.#parts.leadershipTracker.observe(core);
    if (core.role !== "leader") this.#parts.exchange.stopSending();
    this.#parts.snapshotter.maybeSnapshot();
    if (ready) this.#scheduleTurn();
  }

  /** Sends first, so that the followers write while this member does. */
  #carryOut(core: RaftCore, { send, persist, sendAfterPersist, install, committed, probe }: Ready): void {
    this.#outgoing.send(send);
    if (persist) this.#persisting = this.#persist(core, persist, sendAfterPersist);
    else this.#outgoing.send(sendAfterPersist);
    if (install) this.#persisting = this.#install(core, install);
    this.#apply(core, committed);
    if (probe !== undefined) this.#outgoing.probe(probe);
  }

  /** Never rejects: a failure ends the member. */
  async #persist(core: RaftCore, persist: Persist, after: readonly Message[]): Promise<void> {
    const { clock } = this.#modules;
    const startedMs = clock.monotonic();
    try {
      await this.#parts.storage.raftLog.append(persist);
    } catch (error) {
      this.#persisting = undefined;
      return this.#fail(error);
    }
    this.#parts.persistSeconds.observe((clock.monotonic() - startedMs) / 1000);
    this.#persisting = undefined;
    if (this.#phase === "failed") return;
    this.#failOnError(() => {
      this.#outgoing.send(after);
      core.advance({ kind: "persisted" });
      // Applies these entries before anything new is accepted. So callers that waited for them can join the next batch.
      this.#handleReady(core, core.ready());
      this.#scheduleTurn();
    });
  }

  /** Never rejects: a failure ends the member. Nothing is written or applied during the installation. */
  async #install(core: RaftCore, meta: SnapshotMeta): Promise<void> {
    try {
      await this.#parts.snapshotter.stop();
      await this.#parts.exchange.install(meta);
    } catch (error) {
      this.#persisting = undefined;
      return this.#fail(error);
    }
    this.#persisting = undefined;
    if (this.#phase === "failed") return;
    this.#failOnError(() => {
      core.advance({ kind: "installed" });
      this.#parts.snapshotter.begin(core, meta.position?.index ?? 0);
      if (this.#phase !== "running") return;
      this.#handleReady(core, core.ready());
      this.#scheduleTurn();
    });
  }

  #apply(core: RaftCore, committed: readonly Entry[]): void {
    for (const { index, term, kind, data } of committed) {
      if (kind === EntryKind.NORMAL && data.length > 0) this.#modules.stateMachine.apply({ index, term, data });
      core.advance({ kind: "applied", index });
      this.#parts.snapshotter.applied(data.length);
      this.#parts.proposals.applied(index, term);
      this.#parts.appliedIndex.set(index);
    }
  }

  #tick(core: RaftCore): void {
    this.#checkForStall();
    if (this.#phase !== "running") return;
    this.#failOnError(() => core.tick());
    const { reads, leadershipCheck } = this.#parts;
    reads.tick();
    for (const member of core.newlySilent) void this.#outgoing.probeSilent(member);
    const needsConfirmation = leadershipCheck.isOpen ? leadershipCheck.needsRetry : core.isUnconfirmed;
    if (needsConfirmation && core.role === "leader") this.#confirmLeadership();
    // Heartbeats must not queue behind other work: a busy process may run only one queued function in each long turn.
    const { atOnce } = this.#modules;
    if (atOnce) atOnce(() => this.#turn());
    else this.#scheduleTurn();
  }

  /** Called before anything comes in or is sent, because new inputs may be as old as a stall. */
  #checkForStall(): void {
    const { ticker, leadershipCheck } = this.#parts;
    const { lateMs } = ticker;
    const core = this.#core;
    if (!leadershipCheck.isLongStall(lateMs) || core?.role !== "leader" || this.#phase !== "running") return;
    // A single voter continues.
    if (core.isAlone) return;
    ticker.resetDelay();
    // @log This manager stalled for `ms`. Requests wait while it confirms that it is still the leader.
    this.#modules.log.warn("raft leader stalled", { ms: Math.round(lateMs) });
    this.#confirmLeadership();
  }

  #confirmLeadership(): void {
    this.#parts.leadershipCheck.open(this.readIndex(), () => this.#parts.leadershipTracker.notifyLeaderListeners());
    this.#parts.leadershipTracker.notifyLeaderListeners();
  }

  #failOnError(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.#fail(error);
    }
  }

  /**
   * running → failed. Nothing was acknowledged that is not on disk, and nothing will be (S1). A leader hands over with
   * its last message.
   */
  #fail(error: unknown): void {
    if (this.#phase === "failed") return;
    this.#phase = "failed";
    if (this.#core) this.#outgoing.sendTimeoutNow(this.#core);
    // The listeners log the error. On a disk that stays full, the member fails again and again.
    this.#modules.log.debug("raft member failed", { error: messageOf(error) });
    this.#shutDown(error);
    const reason = asError(error);
    for (const listener of this.#fatalListeners) listener(reason);
  }

  #shutDown(cause: unknown): void {
    this.#parts.ticker.stop();
    this.#parts.reads.rejectAll();
    this.#parts.leadershipTracker.end(cause);
  }
}
