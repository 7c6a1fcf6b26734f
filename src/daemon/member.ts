// One membership in a swarm while it runs: the worker always, and the manager runtime while the node is a manager. That
// depends on the certificate's role, which follows the role that the leader reports.

import type { JoinOptions, SwarmNodeState } from "../api/index.ts";
import { type Environment, messageOf, newId, Scope, SwarmError, settledWithin } from "../base/index.ts";
import type { Engine } from "../engine/index.ts";
import type { SessionState } from "../gen/skep/v1/dispatcher.ts";
import { NodeRole } from "../gen/skep/v1/specs.ts";
import { type Pki, parseJoinToken } from "../manager/ca/index.ts";
import type { Control } from "../manager/control/index.ts";
import type { Manager } from "../manager/index.ts";
import {
  isBehindNat,
  isPrivateAddress,
  type NetworkAttacher,
  type NetworkFault,
  outsideAddressesOf,
} from "../model/index.ts";
import { LeaderLink, managerAt } from "../rpc/index.ts";
import { newestLevel } from "../store/index.ts";
import {
  type ApiSocket,
  type DataPath,
  type Leftover,
  type LocalState,
  type TaskSummary,
  Worker,
  type WorkerHost,
} from "../worker/index.ts";
import { hostOf } from "./connection/address.ts";
import { AlternateAddresses } from "./connection/alternate-addresses.ts";
import type { Connector } from "./connection/connector.ts";
import { type Interfaces, watchOwnAddress } from "./connection/own-address.ts";
import { TaskRelay } from "./connection/task-relay.ts";
import { type Issuers, type NodeIdentity, RootFollower } from "./identity/index.ts";
import { RoleRenewal } from "./identity/role-renewal.ts";
import type { ManagerSupervisor } from "./managing/index.ts";
import type { MembershipRecord } from "./storage/membership-record.ts";
import type { SwarmMembership } from "./storage/state.ts";
import { tooOldManagersIn } from "./too-old.ts";

/** How long the shutdown notice waits for the leader. */
const shutdownNoticeTimeoutMs = 2_000;
/** How long a manager waits for another one to take over. */
const handOverMs = 1_000;
/** How long the containers of a node that leaves may take to stop. */
const removeTimeoutMs = 60_000;
/** How long a manager that leaves asks the others to remove it. */
const leaveTimeoutMs = 5_000;
/** How long a manager may take to respond at an address that the user has given. */
const newAddressMs = 8_000;

export interface MemberOptions {
  readonly bootId: string;
  readonly name: string;
  readonly version: string;
}

export interface MemberModules extends Environment, Partial<WorkerHost> {
  readonly record: MembershipRecord;
  readonly identity: NodeIdentity;
  readonly pki: Pick<Pki, "digest">;
  readonly connector: Connector;
  readonly interfaces: Interfaces;
  /** Already started if the node is a manager. */
  readonly supervisor: ManagerSupervisor;
  readonly engine: Engine;
  readonly apiSocket?: () => ApiSocket | undefined;
  readonly workerState: LocalState & { close(): Promise<void> };
}

export class Member {
  /** It connects when a task first needs it. */
  readonly taskRelay: TaskRelay;
  readonly #modules: MemberModules;
  readonly #worker: Worker;
  readonly #roleRenewal: RoleRenewal;
  readonly #roots: RootFollower;
  readonly #alternateAddresses: AlternateAddresses;
  readonly #scope: Scope;
  readonly #endListeners: ((error: Error) => void)[] = [];
  #state: SessionState | undefined;
  #isLeaving = false;
  #stopped: Promise<void> | undefined;
  readonly #connected = Promise.withResolvers<void>();

  constructor(options: MemberOptions, modules: MemberModules) {
    this.#modules = modules;
    const { log, identity, supervisor } = modules;
    supervisor.outsideHost = () => this.#outsideHost;
    this.#scope = new Scope(log, (component, error) =>
      this.#notifyEnded(new Error(`${component}: ${messageOf(error)}`)),
    );
    this.#alternateAddresses = new AlternateAddresses({
      ...modules,
      alternateAddresses: identity.alternateAddresses,
      managerAt: (addr, signal) => managerAt(addr, identity.current, signal),
      tunnelHostsOf: (id) => this.#worker.tunnelHostsOf(id),
      isConnected: () => this.isConnected,
    });
    this.#worker = this.#newWorker(options);
    this.#roleRenewal = this.#newRoleRenewal();
    const link = new LeaderLink({ ...modules, credentials: () => identity.current });
    this.taskRelay = new TaskRelay({ clock: modules.clock, link, known: () => this.knownManagers });
    this.#roots = new RootFollower(modules);
    supervisor.onFailure(() => this.#worker.factsChanged());
    identity.onChange(() => {
      this.#worker.factsChanged();
      this.#roleRenewal.reconcile();
      if (!this.#isLeaving) supervisor.setRole(isManager(identity.role));
    });
  }

  /** Lets the worker look for the leader. */
  start(): void {
    const { clock, identity, record, supervisor } = this.#modules;
    this.#scope.start("membership record", (signal) => record.run(clock, signal));
    this.#scope.start("worker", (signal) => this.#worker.run(signal));
    this.#scope.start("certificate renewal", (signal) => identity.run(this.#issuers, signal));
    this.#scope.start("certificate validity", (signal) => identity.watchValidity(signal));
    this.#scope.start("root certificates", (signal) => this.#roots.run(signal));
    this.#scope.start("addresses of managers", (signal) => this.#alternateAddresses.run(signal));
    this.#scope.start("manager part", (signal) => supervisor.run(signal));
  }

  /** Calls `onMoved` when this node is a swarm of one, and its host has a new address. */
  watchAddress(onMoved: () => void): void {
    // Undefined: it cannot be told, because the node is leaving or has no session with a leader.
    const isAlone = (): boolean | undefined => {
      if (this.#isLeaving || !this.isConnected) return undefined;
      return this.manager?.caughtUpStore?.table("node").size === 1;
    };
    this.#scope.start("own address", (signal) => watchOwnAddress({ ...this.#modules, isAlone, onMoved }, signal));
  }

  get membership(): SwarmMembership {
    return this.#modules.record.current;
  }

  get supervisor(): ManagerSupervisor {
    return this.#modules.supervisor;
  }

  get manager(): Manager | undefined {
    return this.#modules.supervisor.runtime?.manager;
  }

  /** Whether this node has a session that a leader accepted. */
  get isConnected(): boolean {
    return this.#worker.isConnected;
  }

  /** Undefined unless the leader of this node's session is too old, or serves a manager that is. */
  get tooOldManagers(): string | undefined {
    return this.isConnected ? tooOldManagersIn(this.#state) : undefined;
  }

  get networkWarnings(): readonly string[] {
    return this.networkFaults.map(({ text }) => text);
  }

  get networkFaults(): readonly NetworkFault[] {
    return this.#worker.networkFaults;
  }

  /** Warnings about conflicts with Docker's own swarm mode on this host. */
  get dockerConflicts(): readonly string[] {
    return this.#worker.dockerConflicts;
  }

  /** The containers on this engine that belong to another node or another swarm. */
  get leftovers(): readonly Leftover[] {
    return this.#worker.leftovers;
  }

  get taskIds(): ReadonlySet<string> {
    return this.#worker.taskIds;
  }

  /** Asks the engine which of this node's tasks run. */
  taskSummary(signal: AbortSignal): Promise<TaskSummary> {
    return this.#worker.taskSummary(signal);
  }

  /** The managers, and the one with which this node has a session, as far as a worker knows. */
  get knownManagers(): { readonly managers: readonly string[]; readonly leader: string | undefined } {
    const { managers, last } = this.#modules.connector;
    return { managers, leader: this.isConnected ? last : undefined };
  }

  get attacher(): NetworkAttacher | undefined {
    return this.#worker.attacher;
  }

  /** The container's last pause for a backup. */
  lastPause(containerId: string): ReturnType<Worker["lastPause"]> {
    return this.#worker.lastPause(containerId);
  }

  /** Keeps a stopped Compose container from being restarted, or ends that. False: nothing changed. */
  setHold(containerId: string, isHeld: boolean, signal: AbortSignal): Promise<boolean> {
    return this.#worker.setHold(containerId, isHeld, signal);
  }

  get identity(): NodeIdentity {
    return this.#modules.identity;
  }

  /** Whether a join names this swarm at an address that the node does not dial yet, and changes no address of its own. */
  onlyAddsAddress({ joinToken, remoteAddrs, advertiseAddr, dataPathAddr }: JoinOptions): boolean {
    const { identity, connector, pki } = this.#modules;
    const { root } = identity.current;
    // During a root rotation, a node trusts two roots.
    const digests = [root, ...root.split(/(?=-----BEGIN )/)].map((pem) => pki.digest(pem));
    const dialled = connector.managers.map((addr) => identity.alternateAddresses.get(addr) ?? addr);
    return (
      digests.includes(parseJoinToken(joinToken).digest) &&
      remoteAddrs.some((addr) => !dialled.includes(addr)) &&
      ["", this.membership.advertiseAddr].includes(advertiseAddr) &&
      ["", this.membership.dataPathAddr].includes(dataPathAddr)
    );
  }

  /** Saves the address, if another manager of this swarm presents its certificate there. */
  async addManagerAddress(addr: string, signal: AbortSignal): Promise<boolean> {
    const { identity, connector, record } = this.#modules;
    const nodeId = await managerAt(
      addr,
      identity.current,
      AbortSignal.any([signal, AbortSignal.timeout(newAddressMs)]),
    );
    if (nodeId === undefined || nodeId === this.membership.nodeId) return false;
    // The address stands in for a known manager's usual one if it can, and is otherwise dialled as a further manager.
    if (!this.#alternateAddresses.use(nodeId, addr)) connector.add(addr);
    await record.write();
    return true;
  }

  /** Resolves after the first session. */
  untilConnected(): Promise<void> {
    return this.#connected.promise;
  }

  /** Calls `listener` when the membership ended by itself: the node was removed from the swarm, or a part is broken. */
  onEnd(listener: (error: Error) => void): void {
    this.#endListeners.push(listener);
  }

  control(): Control | undefined {
    return this.manager?.leading?.control;
  }

  state(): SwarmNodeState {
    const { nodeId, advertiseAddr } = this.membership;
    const { duplicateError } = this.membership;
    if (duplicateError !== undefined) return { local: "error", nodeId, nodeAddr: "", error: duplicateError };
    const known = this.#state?.managers ?? [];
    const nodeAddr = hostOf(advertiseAddr) || (this.#state?.node?.status?.addr ?? "");
    const addrs = this.#modules.connector.managers;
    const listed = known.length > 0 ? known : addrs.map((addr) => ({ nodeId: "", addr }));
    const managers = listed.map(({ nodeId, addr }) => ({
      nodeId,
      addr: this.identity.alternateAddresses.get(addr) ?? addr,
    }));
    const { state: manager, failure } = this.supervisor;
    const error = failure === undefined ? {} : { error: `the manager on this node is broken: ${failure}` };
    return { local: "active", nodeId, nodeAddr, manager, managers, ...error };
  }

  /** Lets the open requests finish, because the machine goes down. */
  prepareShutdown(): Promise<void> {
    return this.#worker.prepareShutdown();
  }

  /**
   * Tells the leader why the node goes, and hands over leadership, so that others answer from then on. Call it before
   * `stop`.
   */
  async retire(how: "restarting" | "leaving"): Promise<void> {
    await this.#sendShutdownNotice(how);
    const { manager } = this;
    if (manager) await settledWithin(this.#modules.clock, handOverMs, manager.handOver());
  }

  /**
   * Ends everything without telling anybody. Containers keep running. Once it resolves, nothing writes to the data
   * directory.
   */
  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  async #stop(): Promise<void> {
    this.#roleRenewal.end();
    this.taskRelay.close();
    await this.#scope.stop("the daemon is stopping");
    await this.#worker.flushed();
    await this.supervisor.stop();
    await this.#modules.identity.written();
    await this.#modules.record.close();
    await this.#modules.workerState.close();
  }

  /**
   * Leaves the swarm. A manager leaves the Raft cluster first. Rejects when the others cannot agree to that, unless
   * `force` is set. Then the node tells the leader, removes its containers, and ends.
   */
  async leave(force: boolean): Promise<void> {
    this.#isLeaving = true;
    try {
      await this.#leaveConsensus();
    } catch (error) {
      // Without `force` the node stays a member, and follows changes of its role again.
      this.#isLeaving = force;
      if (!force) throw error;
      // @log The manager left without a quorum. Remove it on another manager with `node demote` and `node rm`.
      this.#modules.log.warn("could not notify the managers that this manager is leaving", { error: messageOf(error) });
    }
    await this.#sendShutdownNotice("leaving");
    await this.#worker.removeAll(AbortSignal.timeout(removeTimeoutMs)).catch((error: unknown) => {
      // @log The node left the cluster too quickly, or its engine is slow. Find the containers with `docker ps --filter
      // label=skep.cluster.id`.
      this.#modules.log.warn("some containers could not be removed", { error: messageOf(error) });
    });
    await this.stop();
  }

  async #leaveConsensus(): Promise<void> {
    const { runtime } = this.supervisor;
    if (runtime === undefined || runtime.isAlone || this.membership.duplicateError !== undefined) return;
    await runtime.leave(AbortSignal.timeout(leaveTimeoutMs));
  }

  async #sendShutdownNotice(how: "restarting" | "leaving"): Promise<void> {
    const sent = how === "restarting" ? this.#worker.restarting() : this.#worker.leaving();
    await settledWithin(this.#modules.clock, shutdownNoticeTimeoutMs, sent);
  }

  #newWorker({ bootId, name, version }: MemberOptions): Worker {
    const { workerState: state, identity, connector, random } = this.#modules;
    const { nodeId, clusterId, advertiseAddr, duplicateError, sessionBootId } = this.membership;
    return new Worker(
      {
        nodeId,
        clusterId,
        bootId,
        instanceId: newId(random),
        sessionBootId,
        duplicateError,
        advertiseAddr: advertiseAddr === "" ? "" : hostOf(advertiseAddr),
      },
      {
        ...this.#modules,
        state,
        apiSocket: this.#modules.apiSocket?.(),
        dataPath: () => this.#dataPath,
        dataHold: () => this.manager?.dataHold(),
        usageCopy: () => this.manager?.usageCopy,
        managerHosts: (id) => this.#alternateAddresses.hostsOf(id),
        connect: (signal, patience) => connector.connect(signal, patience),
        daemonFacts: () => ({
          name,
          skepVersion: version,
          level: newestLevel,
          tlsInfo: identity.tlsInfo,
          managerError: this.supervisor.failure,
        }),
        stateChanged: (next) => this.#stateChanged(next),
        leaderIs: (addr) => connector.leaderIs(addr),
        removed: (message) => this.#notifyEnded(new SwarmError("PermissionDenied", message)),
        duplicated: (message) => this.#becomeDuplicate(message),
      },
    );
  }

  /** Another host runs as this node, such as a cloned VM. This host stops acting for the node until `swarm leave`. */
  #becomeDuplicate(duplicateError: string): void {
    this.#state = undefined;
    // If the disk is full, the leader refuses the next daemon again.
    this.#modules.record.change((known) => ({ ...known, duplicateError })).catch(() => undefined);
    this.supervisor.onDuplicated();
  }

  /** Handles a new role: gets a certificate for it, and then starts or ends the manager runtime. */
  #newRoleRenewal(): RoleRenewal {
    const { identity, clock, log } = this.#modules;
    return new RoleRenewal({
      clock,
      currentRole: () => identity.role,
      desiredRole: () => (this.#isLeaving ? undefined : this.#state?.node?.role),
      requestRenewal: (role) => {
        log.info("node role changed", { role: isManager(role) ? "manager" : "worker" });
        identity.renewSoon();
      },
    });
  }

  /** The volumes and directories whose data lives on this node, as the leader last reported. */
  get onlyCopies(): readonly string[] {
    return this.#state?.onlyCopies ?? [];
  }

  #stateChanged(state: SessionState): void {
    const reason = tooOldManagersIn(state);
    // @log This node was upgraded too far ahead of its managers. Containers keep running. Follow `reason`.
    if (reason && !tooOldManagersIn(this.#state)) this.#modules.log.error("the managers are too old", { reason });
    this.#state = state;
    const { bootId, sessionBootId } = this.membership;
    // Records that a leader has accepted this node since the host booted. A full disk must not end the node, and the
    // record's next write stores the field too.
    if (bootId !== sessionBootId)
      this.#modules.record.change((known) => ({ ...known, sessionBootId: bootId })).catch(() => undefined);
    this.#alternateAddresses.follow(
      state.managers,
      this.#modules.connector.last,
      // The leader sets this only in a large swarm.
      state.reconnectSpreadMs !== undefined,
    );
    this.#modules.connector.follow(state);
    this.#roots.follow(state);
    this.#connected.resolve();
    this.#roleRenewal.reconcile();
  }

  /**
   * The address from init or join, otherwise the one at which other nodes reach this node, otherwise its address
   * towards a manager.
   */
  get #dataPath(): DataPath {
    const { dataPathAddr, advertiseAddr } = this.membership;
    const host = (address: string | undefined): string => (address ? hostOf(address) : "");
    const [manager = ""] = this.#modules.connector.managers;
    const towards = host(this.identity.alternateAddresses.get(manager) ?? manager);
    return {
      address: dataPathAddr || host(advertiseAddr),
      towards,
      manager: host(manager),
      advertised: host(advertiseAddr),
    };
  }

  /** The public address of a node behind NAT. */
  get #outsideHost(): string | undefined {
    const node = this.#state?.node;
    return node && isBehindNat(node) ? outsideAddressesOf(node).find((host) => !isPrivateAddress(host)) : undefined;
  }

  /** The places that can renew this node's certificate. */
  get #issuers(): Issuers {
    return {
      local: () => this.manager?.leading?.ca,
      managers: () => this.#modules.connector.managers,
      store: () => this.manager?.caughtUpStore,
    };
  }

  #notifyEnded(error: Error): void {
    for (const listener of this.#endListeners) listener(error);
  }
}

/** Whether a node with this role runs a manager. */
export function isManager(role: NodeRole): boolean {
  return role === NodeRole.MANAGER;
}
