// One run of this node's manager. It includes the consensus, its loops, the links to other managers, and the port that
// other nodes call.

import { join } from "node:path";
import { isIpv6, messageOf, Scope, SwarmError, sleep } from "../../base/index.ts";
import { NodeRole } from "../../gen/skep/v1/specs.ts";
import { RemovedNodes } from "../../manager/ca/index.ts";
import { BlobDirectory } from "../../manager/images/host/index.ts";
import { Manager, type ManagerFiles, type ManagerModules, type NewSwarm } from "../../manager/index.ts";
import { atOnce, nextTurn } from "../../raft/host/index.ts";
import {
  askForImage,
  caBinding,
  dispatcherBinding,
  execBinding,
  type ForwardHandler,
  forwardBinding,
  imagesBinding,
  joinMembers,
  LeaderLink,
  leaveMembers,
  logsBinding,
  type ManagerCalls,
  membersBinding,
  pipeBinding,
  type RaftCalls,
  RaftLinks,
  type RelayHandler,
  RpcServer,
  raftBinding,
} from "../../rpc/index.ts";
import { newestLevel } from "../../store/index.ts";
import { AccessGate, type ClientApi } from "../access/index.ts";
import { hostOf, splitAddress } from "../connection/address.ts";
import type { LeaderChangeNotifier } from "../connection/leader-changes.ts";
import type { NodeIdentity } from "../identity/index.ts";
import { AutolockReconciler, type NodeKeys } from "../keys/index.ts";
import { type MembershipRecord, withoutForcingFlag, withoutJoiningFlag } from "../storage/membership-record.ts";
import { directories, type State } from "../storage/state.ts";
import { createBackup } from "../storage/state-file.ts";
import { announce, type MembershipStatus } from "./announce.ts";
import { LeaderLinks } from "./leader-links.ts";
import { renewUnrecordedCertificate } from "./unrecorded-certificate.ts";

/**
 * When this manager wants to join or leave, each other manager may take this long to answer. Then the next one is
 * asked.
 */
const callTimeoutMs = 3_000;
/** Time between two tries to leave. */
const leaveRetryMs = 50;

/** The options for the first start of a manager. */
export type Bootstrap = { readonly kind: "new swarm"; readonly newSwarm: NewSwarm } | undefined;

export interface ManagerRuntimeOptions {
  readonly bootstrap: Bootstrap;
  /** Called when the manager cannot continue. */
  readonly onFatal: (error: Error) => void;
  /** Called when the others removed it from the Raft cluster for good. */
  readonly onReplaced: (by: string | undefined) => void;
}

export interface ManagerRuntimeModules extends Omit<ManagerModules, "transport" | "nextTurn" | "atOnce" | "sealer"> {
  /** The release of this daemon. */
  readonly version: string;
  readonly state: Pick<State, "dataDir">;
  readonly record: MembershipRecord;
  readonly identity: NodeIdentity;
  /** The keys that encrypt the log and the snapshots. */
  readonly keys: NodeKeys;
  /** Answers an API request that another manager received. */
  readonly answer: ForwardHandler;
  /** Serves the clients with a credential. Absent: the port serves only nodes. */
  readonly clientApi?: ClientApi;
  /** Answers the requests that other nodes relay for their tasks. */
  readonly answerTask?: RelayHandler;
  /** Reports possible changes of the leader. */
  readonly leaderChanges: LeaderChangeNotifier;
}

export class ManagerRuntime {
  readonly manager: Manager;
  /** Connections to the others, for requests that the leader answers. */
  readonly leaderLinks: LeaderLinks;
  readonly #modules: ManagerRuntimeModules;
  readonly #raftId: number;
  readonly #links: RaftLinks;
  readonly #gate: AccessGate | undefined;
  readonly #server: RpcServer;
  readonly #scope: Scope;
  /** The host:port of a member that says that this one was removed. */
  #removedBy: string | undefined;
  #isLoaded = false;

  private constructor(options: ManagerRuntimeOptions, modules: ManagerRuntimeModules) {
    this.#modules = modules;
    const { record, identity, clock, log } = modules;
    const { raftId } = record.current;
    if (raftId === undefined) throw new SwarmError("FailedPrecondition", "this node is not a Raft member");
    this.#raftId = raftId;
    this.#links = this.#newLinks();
    this.manager = this.#newManager(options);
    this.leaderLinks = new LeaderLinks({
      clock,
      addrs: () => this.#otherRaftIds.flatMap((id) => this.manager.addressOf(id) ?? []),
      newLink: () => new LeaderLink({ credentials: () => identity.current, clock, log }),
    });
    this.#gate = modules.clientApi && this.#newGate(modules.clientApi);
    this.#server = this.#newServer();
    this.#scope = new Scope(log, (component, error) => options.onFatal(new Error(`${component}: ${messageOf(error)}`)));
  }

  /** Opens the port, then loads the log. Rejects with the reason if it cannot, and leaves nothing open. */
  static async start(options: ManagerRuntimeOptions, modules: ManagerRuntimeModules): Promise<ManagerRuntime> {
    const runtime = new ManagerRuntime(options, modules);
    try {
      await runtime.#server.listen();
      await runtime.manager.start();
      runtime.#isLoaded = true;
      // The whole log has been read, so it is known which old encryption keys nothing needs.
      await modules.keys.forgetUnused();
      // The flag says that a new manager's Raft log is still empty. `record` is this node's membership file.
      if (modules.record.current.isJoining) await modules.record.change(withoutJoiningFlag);
      runtime.#scope.start("node keys", (signal) => runtime.#newAutolockReconciler().run(signal));
      runtime.#scope.start("own certificate", (signal) => runtime.#renewUnrecordedCertificate(signal));
      runtime.#scope.start("membership", (signal) => runtime.#maintainMembership(options.onReplaced, signal));
      return runtime;
    } catch (error) {
      await runtime.stop();
      throw error;
    }
  }

  /** Whether it votes, or its log names it as a voter. Then it can answer for the swarm. */
  get isReady(): boolean {
    return this.manager.membership.voters.includes(this.#raftId);
  }

  get hasLeader(): boolean {
    return this.manager.raftStatus.leader !== undefined;
  }

  /** Whether the Raft cluster has no other member. */
  get isAlone(): boolean {
    const { voters, learners } = this.manager.membership;
    return voters.length + learners.length <= 1;
  }

  /**
   * Leaves the Raft cluster for good, and hands over leadership first. Asks until a leader has agreed, or rejects with
   * the last failure.
   */
  async leave(signal: AbortSignal): Promise<void> {
    const { identity, clock } = this.#modules;
    await this.manager.handOver();
    for (;;) {
      try {
        return await this.#callManagersInOrder((addr, each) => leaveMembers(addr, identity.current, each), signal);
      } catch (error) {
        if (signal.aborted || !(error instanceof SwarmError) || error.kind !== "Unavailable") throw error;
        // The next leader may need a moment to begin.
        await sleep(clock, leaveRetryMs, signal).catch(() => Promise.reject(error));
      }
    }
  }

  /** Hands over leadership, ends the work, then the calls of other nodes. */
  async stop(): Promise<void> {
    await this.#scope.stop("the manager is stopping");
    await this.manager.stop();
    this.#gate?.close();
    await this.#server.close();
    this.leaderLinks.close();
    await this.#links.close();
  }

  #newLinks(): RaftLinks {
    const { identity, clock, log, metrics } = this.#modules;
    return new RaftLinks(
      { raftId: this.#raftId },
      {
        clock,
        log,
        metrics,
        credentials: () => identity.current,
        addressOf: (raftId) => this.manager.addressOf(raftId),
        // While the log is replayed, the membership passes through ids of the past.
        peers: () => (this.#isLoaded ? this.#otherRaftIds : []),
        unreachable: (raftId) => this.manager.unreachable(raftId),
        connectionBroken: (raftId) => this.manager.connectionBroken(raftId),
        refused: (by, reason) => this.manager.refusedBy(by, reason),
        removed: (by) => {
          this.#removedBy = this.manager.addressOf(by);
        },
      },
    );
  }

  #newManager({ bootstrap, onFatal }: ManagerRuntimeOptions): Manager {
    const { nodeId, advertiseAddr, isJoining = false, isForcing = false, peers = [] } = this.#modules.record.current;
    const { identity, state, clock } = this.#modules;
    return new Manager(
      {
        nodeId,
        advertiseAddr,
        raftId: this.#raftId,
        peers,
        onFatal,
        newSwarm: bootstrap?.newSwarm,
        onLeader: this.#modules.leaderChanges.notify,
        join: isJoining,
        forceNewCluster: isForcing,
      },
      {
        ...this.#modules,
        ownCertificate: () => (identity.isValidNow ? identity.current : undefined),
        saveState: () =>
          createBackup(
            { nodeId, skepVersion: this.#modules.version, key: undefined },
            { ...this.#modules, manager: this.manager },
          ),
        usageDisk: this.#modules.disk,
        imageFiles: {
          blobs: new BlobDirectory(join(state.dataDir, directories.images), this.#modules),
          askManager: (addr, request, signal) =>
            askForImage({ addr, credentials: identity.current }, request, { clock, signal }),
        },
        nextTurn,
        atOnce,
        transport: this.#links,
        sealer: this.#modules.keys.newSealer(),
      } satisfies ManagerModules & ManagerFiles,
    );
  }

  /** Has the leader replace a certificate that this manager issued to itself while there was no leader. */
  #renewUnrecordedCertificate(signal: AbortSignal): Promise<never> {
    const { clock, identity } = this.#modules;
    const recorded = (): string | undefined =>
      this.hasLeader
        ? this.manager.caughtUpStore?.table("node").get(identity.nodeId)?.certificate?.fingerprint
        : undefined;
    return renewUnrecordedCertificate({ clock, identity, recorded }, signal);
  }

  #newAutolockReconciler(): AutolockReconciler {
    return new AutolockReconciler({ ...this.#modules, store: this.manager.store });
  }

  /** Authenticates the API clients that connect to the manager's port with a credential. */
  #newGate(api: ClientApi): AccessGate {
    const { record } = this.#modules;
    const { store } = this.manager;
    return new AccessGate({
      ...this.#modules,
      api,
      view: store,
      readIndex: () => this.manager.readIndex(),
      ownNames: () => [
        hostOf(record.current.advertiseAddr),
        store.table("node").get(record.current.nodeId)?.description?.hostname ?? "",
      ],
    });
  }

  #newServer(): RpcServer {
    const { identity, clock, log, metrics, answer, record } = this.#modules;
    const { manager } = this;
    const { images } = manager;
    const calls: ManagerCalls = {
      root: () => manager.caughtUpStore?.cluster?.rootCa?.certificate ?? identity.current.root,
      leader: () => manager.leading,
      leaderAddr: () => manager.leaderAddr(),
    };
    const removed = new RemovedNodes(manager.store);
    const { host, port } = splitAddress(record.current.listenAddr);
    // The default address covers only IPv4, and `::` covers both families.
    const isOnIpv6 = host === "0.0.0.0" && isIpv6(hostOf(record.current.advertiseAddr));
    return new RpcServer(
      { host: isOnIpv6 ? "::" : host, port },
      {
        identity,
        clock,
        log,
        metrics,
        apiClients: this.#gate,
        bindings: [
          caBinding(calls, log),
          dispatcherBinding(calls, log),
          membersBinding(calls, log),
          logsBinding(calls, log),
          execBinding(() => manager.leading?.execs, log),
          pipeBinding(() => manager.leading?.transfers, log),
          ...(images ? [imagesBinding((nodeId, request) => images.answer(nodeId, request), log)] : []),
          forwardBinding(
            {
              handle: answer,
              relay: this.#modules.answerTask,
              leaderAddr: () => manager.leaderAddr(),
              isWorker: (id) => isWorker(id, manager),
            },
            log,
          ),
          raftBinding(raftCalls(this.#raftId, manager), { clock, log }),
        ],
        isRemoved: (nodeId) => removed.has(nodeId),
      },
    );
  }

  get #otherRaftIds(): readonly number[] {
    const { voters, learners } = this.manager.membership;
    const storedPeers = this.#modules.record.current.peers?.map(({ raftId }) => raftId) ?? [];
    const members = voters.length > 0 ? [...voters, ...learners] : storedPeers;
    // A manager that is promoted again meets its earlier id in the log.
    const { nodeId } = this.#modules.record.current;
    return members.filter((raftId) => raftId !== this.#raftId && this.manager.nodeIdOf(raftId) !== nodeId);
  }

  async #maintainMembership(replaced: ManagerRuntimeOptions["onReplaced"], signal: AbortSignal): Promise<never> {
    const { record } = this.#modules;
    // The user ran `swarm init --force-new-cluster`, and this manager has not led since.
    if (record.current.isForcing) {
      // The other managers are marked as removed when this manager becomes the leader.
      await this.manager.untilLeading(signal);
      await record.change(withoutForcingFlag);
    }
    return this.#announce(replaced, signal);
  }

  #announce(replaced: ManagerRuntimeOptions["onReplaced"], signal: AbortSignal): Promise<never> {
    const { clock, log, record, identity } = this.#modules;
    return announce(
      {
        clock,
        log,
        replaced: () => replaced(this.#removedBy),
        membershipStatus: () => this.#membershipStatus(),
        join: (until) => {
          const request = { raftId: this.#raftId, addr: record.current.advertiseAddr, level: newestLevel };
          const { leading } = this.manager;
          // A leader registers itself directly, unless another manager says that it was removed.
          if (leading && this.#removedBy === undefined) return leading.members.join(record.current.nodeId, request);
          return this.#callManagersInOrder((addr, each) => joinMembers(addr, identity.current, request, each), until);
        },
        joined: async ({ peers }) => {
          this.manager.setPeers(peers);
          await record.change((membership) => ({ ...membership, peers }));
        },
      },
      signal,
    );
  }

  #membershipStatus(): MembershipStatus {
    const { record } = this.#modules;
    const { voters, learners } = this.manager.membership;
    const { hasLeader } = this;
    return {
      isMember: [...voters, ...learners].includes(this.#raftId) && this.#removedBy === undefined,
      hasLeader,
      leaderlessMs: hasLeader ? 0 : this.manager.quorum().noLeaderForMs,
      knownAddr: this.manager.addressOf(this.#raftId),
      ownAddr: record.current.advertiseAddr,
    };
  }

  /** Asks managers that may know the leader, one after the other, until one answers. An error response counts too. */
  async #callManagersInOrder<T>(
    call: (addr: string, signal: AbortSignal) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    const { peers = [], advertiseAddr, managers } = this.#modules.record.current;
    // A removed member may still follow another removed one, after a new cluster was forced without both.
    const candidates = [
      this.#removedBy ?? "",
      this.manager.leaderAddr(),
      ...managers,
      ...peers.map(({ addr }) => addr),
    ];
    let last: unknown = new SwarmError("Unavailable", "no other manager of the swarm is known");
    for (const addr of new Set(candidates)) {
      if (addr === "" || addr === advertiseAddr) continue;
      const callSignal = AbortSignal.any([signal, AbortSignal.timeout(callTimeoutMs)]);
      try {
        return await call(addr, callSignal);
      } catch (error) {
        signal.throwIfAborted();
        const shouldTryNext = callSignal.aborted || (error instanceof SwarmError && error.kind === "Unavailable");
        if (!shouldTryNext) throw error;
        last = callSignal.aborted ? new SwarmError("Unavailable", `${addr} did not respond in time`) : error;
      }
    }
    throw last;
  }
}

function raftCalls(raftId: number, manager: Manager): RaftCalls {
  return {
    raftId,
    nodeIdOf: (id) => manager.nodeIdOf(id),
    isRemoved: (id) => manager.isRemoved(id),
    step: (message) => manager.step(message),
    receiveSnapshot: (message, chunks) => manager.receiveSnapshot(message, chunks),
    connectionBroken: (id) => manager.connectionBroken(id),
  };
}

/**
 * Whether the node is not a manager, and is not asked to be one. An unknown node counts as a worker only on the leader,
 * where it must have been removed. A follower may just not have heard of it yet.
 */
function isWorker(nodeId: string, { store, leading }: Manager): boolean {
  const node = store.table("node").get(nodeId);
  if (node === undefined) return leading !== undefined;
  return node.spec?.desiredRole === NodeRole.WORKER && node.role === NodeRole.WORKER;
}
