// The parts that always run on a manager: the Raft member and the store. While it leads, everything else runs too.

import { asError, InvariantError, messageOf, newId, SwarmError, sleep, type Timer } from "../base/index.ts";
import type { Message } from "../gen/skep/raft/v1/messages.ts";
import type { Membership } from "../gen/skep/raft/v1/raft.ts";
import type { Quorum } from "../model/index.ts";
import { RaftMember, type RaftModules, type RaftOptions, type RaftStatus, type StateMachine } from "../raft/index.ts";
import { isLeadershipLost, migrate, Store, type Writer } from "../store/index.ts";
import { claimWaitMs, dataHoldOf, removeDeadLocks } from "./backups/index.ts";
import { bootstrapSwarm, type NewSwarm } from "./bootstrap.ts";
import type { KeyPair, Pki } from "./ca/index.ts";
import { type Control, defaultIngress, type ManagerStatuses } from "./control/index.ts";
import type { ManagerFiles, ManagerHost } from "./host-modules.ts";
import { ImageReplica } from "./images/index.ts";
import { exposeData, watchProblems } from "./insight/index.ts";
import { LeaderWatch } from "./journal/index.ts";
import { LeaderRuntime } from "./leader-runtime.ts";
import { localControl } from "./local-control.ts";
import {
  asStoreError,
  Directory,
  type KnownManager,
  managerStatusesOf,
  PeerActivity,
  QuorumWatch,
  raftTickSettings,
  removeOtherMembers,
  StateAge,
  snapshotSettings,
} from "./members/index.ts";
import { namedLog } from "./named-log.ts";
import { UsageCopy } from "./usage/index.ts";

export interface ManagerOptions {
  readonly nodeId: string;
  /** The swarm of this node's certificate. A log of another swarm is refused. */
  readonly clusterId?: string;
  /** The host:port at which other nodes reach this manager. */
  readonly advertiseAddr: string;
  readonly raftId: number;
  /** Set on the first start of a new swarm's first manager. */
  readonly newSwarm: NewSwarm | undefined;
  /** The log may be empty: the leader of the swarm that this manager joins will fill it. */
  readonly join?: boolean;
  /** Removes every other manager, so that this manager is the only Raft member. */
  readonly forceNewCluster?: boolean;
  /** The other managers, from the answer to Join. They are used until the store has better information. */
  readonly peers?: readonly KnownManager[];
  /** Called when this manager cannot continue: its disk failed, or there is a bug. */
  readonly onFatal: (error: Error) => void;
  /** Called when the leader may have changed, when this manager's leading work begins or ends, and when it has caught up. */
  readonly onLeader?: () => void;
  /** Freezes every row deeply, for simulations. */
  readonly freezeRows?: boolean;
  /** Overrides the library's log sizes and ticks, for simulations. */
  readonly raftSizes?: Pick<
    RaftOptions,
    "tickMs" | "segmentBytes" | "snapshotEntries" | "trailingEntries" | "laggingEntriesMax"
  >;
}

export interface ManagerModules extends Omit<RaftModules, "stateMachine">, Partial<ManagerHost & ManagerFiles> {
  readonly pki: Pki;
  /** This manager's certificate while it is valid, for external CAs. */
  readonly ownCertificate?: () => KeyPair | undefined;

  /** The writer that a part of the leading work uses. The simulation sees here which part writes what. */
  readonly writerOf?: (part: string, writer: Writer) => Writer;
}

/** After a part of the leading work failed, all of it starts again after this time. */
const restartDelayMs = 1_000;
/** A manager that stops waits this long for another one to take over. */
const handOverMs = 1_000;
/** If no manager could take over just now, the next try comes after this time. */
const handOverRetryMs = 100;

export class Manager {
  readonly store: Store;
  readonly images: ImageReplica | undefined;
  readonly usageCopy: UsageCopy | undefined;
  readonly #options: ManagerOptions;
  readonly #modules: ManagerModules;
  readonly #raft: RaftMember;
  readonly #self: KnownManager;
  readonly #directory: Directory;
  /** The managers as this one sees them. */
  readonly #managerStatuses: ManagerStatuses;
  readonly #peerActivity: PeerActivity;
  readonly #quorum: QuorumWatch;
  readonly #stateAge: StateAge;
  readonly #leaderWatch: LeaderWatch;
  readonly #lifetime = new AbortController();
  #localControl: Control | undefined;
  #leaderRuntime: LeaderRuntime | undefined;
  /** The writer of the current term; absent while not leading. */
  #writer: Writer | undefined;
  /** Earlier leading work that has not ended yet. */
  #previousStopped: Promise<void> = Promise.resolve();
  #copyingImages: Promise<void> | undefined;
  #restart: Timer | undefined;
  #hasRemovedOthers = false;
  #startedMs = Number.POSITIVE_INFINITY;
  readonly #waiters = new Set<() => void>();

  constructor(options: ManagerOptions, modules: ManagerModules) {
    this.#options = options;
    this.#modules = { ...modules, log: namedLog(modules.log, (node) => this.#directory.hostnameOf(node)) };
    const { clock, metrics, nextTurn } = modules;
    const { nodeId, raftId, advertiseAddr: addr, peers = [], newSwarm, join = false, freezeRows = false } = options;
    const { forceNewCluster = false, raftSizes } = options;
    this.store = new Store(
      { freeze: freezeRows },
      {
        clock,
        metrics,
        nextTurn,
        log: { propose: (data, term) => this.#raft.propose(data, term).catch(asStoreError) },
      },
    );
    this.#raft = new RaftMember(
      {
        ...raftSizes,
        id: raftId,
        directory: "raft",
        bootstrap: newSwarm !== undefined,
        join,
        forceNewCluster,
        ticks: () => raftTickSettings(this.store),
        // A caller that sets its own sizes keeps them, whatever the cluster's spec says.
        snapshots: () => (raftSizes?.snapshotEntries === undefined ? snapshotSettings(this.store) : undefined),
      },
      { ...modules, stateMachine: stateMachineOf(this.store) },
    );
    this.#self = { nodeId, raftId, addr };
    exposeData(metrics, () => this.leading && this.store);
    this.#directory = new Directory(this.#self, peers, this.store);
    this.images = this.#newImageReplica();
    this.usageCopy = modules.usageDisk && new UsageCopy({ ...modules, disk: modules.usageDisk });
    this.#peerActivity = new PeerActivity(clock);
    const seen = { raftId, directory: this.#directory, peerActivity: this.#peerActivity };
    this.#managerStatuses = managerStatusesOf({ ...seen, consensus: this.#raft });
    this.#quorum = new QuorumWatch({ ...seen, clock, metrics, store: this.store, status: () => this.#raft.status });
    this.#stateAge = new StateAge({
      raftId,
      clock,
      store: this.store,
      consensus: this.#raft,
      onFirstConfirmation: () => options.onLeader?.(),
    });
    this.#leaderWatch = new LeaderWatch(raftId, modules);
    this.#raft.onLeader(() => this.#leaderWatch.leaderIs(this.#raft.leader, this.#raft.term));
    this.#raft.onLeadership(({ leading, term }) => (leading ? this.#becomeLeader(term) : this.#stepDown()));
    this.#raft.onLeader(() => this.#quorum.leaderChanged());
    this.#raft.onLeader(() => options.onLeader?.());
    this.#raft.onFatal(options.onFatal);
  }

  /**
   * The parts that only the leader has. Absent while this manager does not lead, or stalled for so long that it may
   * have lost leadership.
   */
  get leading(): LeaderRuntime | undefined {
    // Checks the clock: a process that was stopped may get a read before its first tick.
    return this.#raft.leadingTerm() === undefined ? undefined : this.#leaderRuntime;
  }

  get raftStatus(): RaftStatus {
    return this.#raft.status;
  }

  /** Whether the Raft member leads. Use it for checks at each request, since the whole status costs more. */
  get isRaftLeader(): boolean {
    return this.#raft.leader === this.#self.raftId;
  }

  get term(): number {
    return this.#raft.term;
  }

  /** The store for every reader that is not the leader. Undefined while it has only a part of the swarm's history. */
  get caughtUpStore(): Store | undefined {
    return this.#stateAge.hasCaughtUp ? this.store : undefined;
  }

  /** The store lacks no change that is older than this. Undefined until this manager has caught up. */
  get stateAgeMs(): number | undefined {
    return this.#stateAge.ms;
  }

  /** Reads the state applied here, whether there is a leader or not. Every write is refused. */
  get localControl(): Control {
    this.#localControl ??= localControl({
      ...this.#modules,
      store: this.store,
      managerStatuses: this.#managerStatuses,
      signal: this.#lifetime.signal,
    });
    return this.#localControl;
  }

  addressOf(raftId: number): string | undefined {
    return this.#directory.addressOf(raftId);
  }

  nodeIdOf(raftId: number): string | undefined {
    return this.#directory.nodeIdOf(raftId);
  }

  /**
   * The host:port of the leader. "" if none is known, or if this manager leads but has not begun, or is not sure that
   * it still does.
   */
  leaderAddr(): string {
    const { leader } = this.#raft;
    if (leader === undefined || (leader === this.#self.raftId && this.leading === undefined)) return "";
    return this.#directory.addressOf(leader) ?? "";
  }

  /** The members of the Raft cluster, by raft id, as of the last entry applied here. */
  get membership(): Membership {
    return this.#raft.membership;
  }

  /** Sets the managers from the answer to Join. Their messages are accepted before the store lists them. */
  setPeers(peers: readonly KnownManager[]): void {
    this.#directory.setPeers(peers);
  }

  /** All managers known now, to be remembered for the next start. */
  get managers(): readonly KnownManager[] {
    return this.#directory.all();
  }

  /**
   * Why this manager's host must not start tasks that write data. The swarm first checks that no other swarm, such as
   * one restored from its backup, has claimed its backup target. Only a single manager waits for that check.
   */
  dataHold(): ReturnType<typeof dataHoldOf> {
    const isStarting = this.#modules.clock.monotonic() - this.#startedMs < claimWaitMs;
    // The check is part of the leading work. Until that runs, it counts as pending for `claimWaitMs` after the start.
    const isPending = this.#leaderRuntime?.claimCheck.isPending ?? isStarting;
    return dataHoldOf(this.store, isPending && this.membership.voters.length <= 1);
  }

  quorum(): Quorum {
    return this.#quorum.now();
  }

  /**
   * Loads the log from disk; rejects if it is damaged or belongs to another node or swarm. Resolves before this manager
   * leads.
   */
  async start(): Promise<void> {
    await this.#leaderWatch.load();
    await this.#raft.start();
    this.#startedMs = this.#modules.clock.monotonic();
    this.#checkLogOwner();
    this.#quorum.start();
    if (!this.#lifetime.signal.aborted) this.#stateAge.start();
    const source = {
      view: this.store,
      managerStatuses: this.#managerStatuses,
      proxies: () => this.leading?.control.proxies(),
      diskContentsOf: (nodeId: string) => this.leading?.control.diskContentsOf(nodeId),
    };
    this.#copyingImages = this.images?.run(this.#lifetime.signal).catch((error: unknown) => {
      if (!this.#lifetime.signal.aborted) this.#options.onFatal(asError(error));
    });
    const caughtUpStore = () => this.caughtUpStore;
    removeDeadLocks({ ...this.#modules, caughtUpStore }, this.#lifetime.signal).catch(() => undefined);
    void watchProblems(
      { ...this.#modules, ...source, turns: this.store.turns, isLeading: () => this.leading !== undefined },
      this.#lifetime.signal,
    );
  }

  /** Hands over leadership if possible, then ends the leading work, then the Raft member. The files on disk stay. */
  async stop(): Promise<void> {
    this.#restart?.cancel();
    const { clock } = this.#modules;
    await Promise.race([this.handOver(), sleep(clock, handOverMs, this.#lifetime.signal)]);
    this.#restart?.cancel();
    this.#quorum.stop();
    this.#stateAge.stop();
    this.#lifetime.abort(new Error("the manager is stopping"));
    await this.#leaderRuntime?.stop("the manager is stopping");
    await Promise.all([this.#leaderWatch.stop(), this.#raft.stop()]);
    await this.#copyingImages;
    await this.#previousStopped;
    await this.usageCopy?.close();
  }

  /** True once this manager no longer leads; false: no other manager could take over. */
  async handOver(): Promise<boolean> {
    if (this.#raft.status.role !== "leader") return true;
    if (this.#raft.membership.voters.length <= 1) return false;
    if (await this.#raft.handOver()) return true;
    await sleep(this.#modules.clock, handOverRetryMs);
    return this.#raft.handOver();
  }

  /** Resolves once this manager's store has everything that was acknowledged before the call. */
  readIndex(): Promise<number> {
    return this.#stateAge.readIndex();
  }

  /** Takes a message of another member. */
  step(message: Message): void {
    this.#peerActivity.note(message.from);
    this.#raft.step(message);
  }

  receiveSnapshot(message: Message, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    this.#peerActivity.note(message.from);
    return this.#raft.receiveSnapshot(message, chunks);
  }

  /** Tells Raft that a message to this member was lost. */
  unreachable(raftId: number): void {
    this.#raft.unreachable(raftId);
  }

  /** The connection to this member broke, in either direction. */
  connectionBroken(raftId: number): void {
    this.#peerActivity.markDisconnected(raftId);
    this.#raft.connectionBroken(raftId);
  }

  /** This member runs, and has refused a connection. */
  refusedBy(raftId: number, reason: string): void {
    this.#peerActivity.markRefusing(raftId, reason);
  }

  /** Whether a raft id is marked as removed and is no member any more. Until then its messages still count. */
  isRemoved(raftId: number): boolean {
    if (!this.store.cluster?.removedRaftIds.includes(raftId)) return false;
    return !this.membership.voters.includes(raftId) && !this.membership.learners.includes(raftId);
  }

  /** Resolves once this manager leads and its work has begun. Rejects with the signal's reason. */
  async untilLeading(signal: AbortSignal): Promise<LeaderRuntime> {
    for (;;) {
      signal.throwIfAborted();
      if (this.#leaderRuntime) return this.#leaderRuntime;
      await new Promise<void>((resolve) => {
        this.#waiters.add(resolve);
        signal.addEventListener("abort", () => resolve(), { once: true });
      });
    }
  }

  #newImageReplica(): ImageReplica | undefined {
    const { imageFiles } = this.#modules;
    const own = { nodeId: this.#self.nodeId, store: this.store, readIndex: () => this.readIndex() };
    return imageFiles && new ImageReplica({ ...this.#modules, ...imageFiles, ...own, managers: () => this.managers });
  }

  /** not leading → leading. The first leader of a new swarm writes its first rows before anything else. */
  #becomeLeader(term: number): void {
    const writer = this.store.lead(term);
    this.#writer = writer;
    this.#startOrFail(writer);
  }

  #startOrFail(writer: Writer): void {
    this.#startLeaderRuntime(writer).catch((error: unknown) => {
      if (!isLeadershipLost(error)) this.#options.onFatal(asError(error));
      else if (this.#writer === writer) this.#scheduleRestart(writer);
    });
  }

  async #startLeaderRuntime(writer: Writer): Promise<void> {
    await this.#previousStopped;
    // Only now does the store have everything that was committed before this start.
    this.#checkLogOwner();
    await this.#writeFirstRows(writer);
    if (this.#writer !== writer) return;
    const leading = new LeaderRuntime(
      { onFailure: (component, error) => this.#onComponentFailure(writer, component, error) },
      {
        ...this.#modules,
        store: this.store,
        writer,
        self: this.#self,
        managerStatuses: this.#managerStatuses,
        consensus: this.#raft,
        readIndex: () => this.readIndex(),
        imageReplica: this.images,
        usageCopy: this.usageCopy,
        directory: this.#directory,
        peerActivity: this.#peerActivity,
        election: () => this.#leaderWatch.election,
      },
    );
    this.#leaderRuntime = leading;
    leading.start();
    this.#options.onLeader?.();
    for (const waiter of this.#waiters) waiter();
    this.#waiters.clear();
  }

  async #writeFirstRows(writer: Writer): Promise<void> {
    const { newSwarm, raftId, advertiseAddr: addr, forceNewCluster = false } = this.#options;
    if (newSwarm && this.store.cluster === undefined) {
      await bootstrapSwarm(newSwarm, { raftId, addr }, writer, this.#modules.random);
    }
    const { random, log } = this.#modules;
    await migrate(this.store, writer, { newIngress: () => defaultIngress(newId(random)), log });
    if (!forceNewCluster || this.#hasRemovedOthers) return;
    await removeOtherMembers(this.#self, writer);
    this.#hasRemovedOthers = true;
  }

  /** leading → not leading. Queued writes are rejected before the parts are told to stop. */
  #stepDown(): void {
    this.#writer = undefined;
    this.store.stepDown();
    this.#stopLeaderRuntime("leadership ended");
  }

  #stopLeaderRuntime(reason: string): void {
    this.#restart?.cancel();
    const leading = this.#leaderRuntime;
    this.#leaderRuntime = undefined;
    this.#options.onLeader?.();
    if (leading) this.#previousStopped = leading.stop(reason);
  }

  /**
   * Handles a failed part of the leader. A bug ends the process. Any other failure ends this leading work: another
   * manager takes over, or this one begins again if it is alone.
   */
  #onComponentFailure(writer: Writer, component: string, error: Error): void {
    if (this.#writer !== writer) return;
    if (error instanceof InvariantError) return this.#options.onFatal(error);
    // Writes are refused during a handover, which may still fail.
    this.#stopLeaderRuntime(`component ${component} failed`);
    this.#scheduleRestart(writer);
    if (isLeadershipLost(error)) return;
    // @log Bug.
    this.#modules.log.error("control loop failed, restarting the leader's loops", {
      component,
      error: messageOf(error),
    });
    void this.#handOverAfterFailure();
  }

  #scheduleRestart(writer: Writer): void {
    this.#restart?.cancel();
    this.#restart = this.#modules.clock.after(restartDelayMs, () => {
      if (this.#writer === writer && !this.#lifetime.signal.aborted) this.#startOrFail(writer);
    });
  }

  /**
   * Refuses another node's log. A copied data directory would make this manager pose as the node it was copied from.
   */
  #checkLogOwner(): void {
    const { nodeId, raftId } = this.#self;
    const { clusterId } = this.#options;
    const loadedId = this.store.cluster?.id;
    if (clusterId !== undefined && loadedId !== undefined && loadedId !== clusterId) {
      throw new SwarmError(
        "FailedPrecondition",
        `the Raft log belongs to swarm ${loadedId}, but this node belongs to swarm ${clusterId}`,
      );
    }
    const owner = this.#directory.nodeIdOf(raftId);
    if (owner !== undefined && owner !== nodeId) {
      throw new SwarmError("FailedPrecondition", `the Raft log belongs to node ${owner}, but this is node ${nodeId}`);
    }
  }

  async #handOverAfterFailure(): Promise<void> {
    if (await this.handOver()) this.#modules.log.info("leadership transferred after a failure");
  }
}

function stateMachineOf(store: Store): StateMachine {
  return {
    apply: (entry) => store.apply(entry),
    snapshot: () => store.snapshot(),
    restore: (chunks) => store.restore(chunks),
  };
}
