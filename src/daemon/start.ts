// The ways to become a running member: a new swarm, a backup, a join token, or the node's earlier membership.

import { join } from "node:path";
import type { InitOptions, JoinOptions, RestoreOptions } from "../api/index.ts";
import { type Metrics, messageOf, newId, SwarmError, settledWithin } from "../base/index.ts";
import type { Engine } from "../engine/index.ts";
import { parseUnlockKey } from "../manager/ca/index.ts";
import type { ManagerHost } from "../manager/index.ts";
import type { ReadBackup } from "../manager/state-file/index.ts";
import { duplicateError } from "../model/index.ts";
import type { ForwardHandler, RelayHandler } from "../rpc/index.ts";
import { LevelState } from "../worker/host/index.ts";
import type { ApiSocket, WorkerHost } from "../worker/index.ts";
import type { ClientApi } from "./access/index.ts";
import { hostOf } from "./connection/address.ts";
import { Connector } from "./connection/connector.ts";
import { LeaderChangeNotifier } from "./connection/leader-changes.ts";
import { type Interfaces, newAddressOf } from "./connection/own-address.ts";
import { adopt, type IdentityModules, joinSwarm, loadIdentity, type NodeIdentity } from "./identity/index.ts";
import { KeyRing, sealerFor } from "./keys/index.ts";
import { loadManager } from "./load-manager.ts";
import { type Bootstrap, findManager, findOriginal, ManagerSupervisor, newRaftId } from "./managing/index.ts";
import { isManager, Member, type MemberModules, type MemberOptions } from "./member.ts";
import { sha256 } from "./storage/digest.ts";
import { MembershipRecord, withAdvertiseAddr } from "./storage/membership-record.ts";
import { directories, type State, type SwarmMembership } from "./storage/state.ts";

/** A new swarm must have a leader and a ready first node within this time. */
const initTimeoutMs = 20_000;
/** A silent engine delays the creation of a swarm by this time at most. */
const initReadyMs = 5_000;

export interface MemberStarterOptions extends MemberOptions {
  /** The address at which other nodes reach this one, if it has changed. */
  readonly advertiseAddr?: { readonly host: string; readonly port: number } | undefined;
  /** Called when the daemon cannot continue. */
  readonly onFatal: (error: Error) => void;
}

export interface MemberStarterModules extends Omit<IdentityModules, "keyAtRest">, Partial<WorkerHost & ManagerHost> {
  readonly state: State;
  /** The network devices whose addresses a swarm of one may follow. */
  readonly interfaces: Interfaces;
  readonly engine: Engine;
  readonly apiSocket?: () => ApiSocket | undefined;
  readonly metrics: Metrics;
  /** Answers an API request that another manager received. */
  readonly answer: ForwardHandler;
  /** Serves the clients with a credential. Absent: the port serves only nodes. */
  readonly clientApi?: ClientApi;
  /** Answers a request that another node relayed for one of its tasks. */
  readonly answerTask?: RelayHandler;
}

export class MemberStarter {
  /** Possible changes of the leader, from every member that this class starts. */
  readonly leaderChanges = new LeaderChangeNotifier();
  readonly #options: MemberStarterOptions;
  readonly #modules: MemberStarterModules;
  /** Once opened, the keys stay open for the lifetime of the daemon. */
  #keyRing: KeyRing | undefined;

  constructor(options: MemberStarterOptions, modules: MemberStarterModules) {
    this.#options = options;
    this.#modules = modules;
  }

  /**
   * Creates a swarm with this node as the first manager. Resolves when the node leads and has a session with itself.
   */
  async init(options: InitOptions, signal: AbortSignal): Promise<Member> {
    const { random, clock, pki } = this.#modules;
    const { createCluster } = await loadManager({ isOnlyManager: true });
    const expiry = options.spec.ca?.nodeCertExpiry;
    const cluster = await createCluster(
      {
        ...(expiry && { nodeExpiryMs: expiry.seconds * 1000 }),
        ca: options.spec.ca,
        autoLock: options.spec.encryption?.autoLockManagers,
      },
      { clock, random, pki },
    );
    const keyRing = this.#newKeyRing();
    await keyRing.create(cluster.unlockKey);
    const identity = await adopt(cluster, { ...this.#modules, keyAtRest: keyRing });
    const { listenAddr, advertiseAddr, dataPathAddr } = options;
    const record = this.#newRecord({
      format: 1,
      clusterId: cluster.clusterId,
      nodeId: cluster.nodeId,
      // The supervisor would store its own ID before the swarm exists. After a crash, neither start nor init would work.
      raftId: newRaftId(random),
      listenAddr,
      advertiseAddr,
      dataPathAddr,
      managers: [advertiseAddr],
    });
    const newSwarm = { ...options, cluster, hostname: this.#options.name };
    return this.#startAsLeader({ record, identity, keyRing }, { kind: "new swarm", newSwarm }, signal);
  }

  /** Continues with a manager's state as the only manager. Resolves when it leads. */
  async forceNewCluster(membership: SwarmMembership, options: InitOptions, signal: AbortSignal): Promise<Member> {
    // Addresses that are not given stay the same.
    const advertiseAddr = options.advertiseAddr || membership.advertiseAddr;
    const listenAddr = options.listenAddr || membership.listenAddr;
    const dataPathAddr = options.dataPathAddr || membership.dataPathAddr;
    const addresses = { listenAddr, advertiseAddr, dataPathAddr };
    const others = { managers: [advertiseAddr], peers: [], isForcing: true, followedDevice: undefined };
    const record = this.#newRecord({ ...membership, ...addresses, ...others, duplicateError: undefined });
    const stored = await this.#loadStoredIdentity();
    // This host was found to be a clone of a manager. It may take over only if the original no longer responds.
    const original = membership.duplicateError && (await findOriginal(membership, stored.identity.current, signal));
    if (original)
      throw new SwarmError(
        "FailedPrecondition",
        `this manager is still running at ${original}: shut that host down first`,
      );
    // After a crash from here on, the next start continues this. Otherwise the other managers would be accepted again.
    await record.write();
    return this.#startAsLeader({ record, ...stored }, undefined, signal);
  }

  /**
   * Creates the swarm of a backup again, with this node as its only manager. Resolves when it leads. Nothing is changed
   * before the whole backup was read.
   */
  async restore(options: RestoreOptions, backup: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<Member> {
    const { restoredNodeId } = await loadManager();
    const { advertiseAddr } = options;
    const read = await this.#readBackup(options, backup);
    const addresses = [hostOf(advertiseAddr), ...this.#modules.interfaces().flatMap((each) => each.addresses)];
    const nodeId = restoredNodeId(read, { hostname: this.#options.name, advertiseAddr, addresses });
    return this.#startAsLeader(await this.#storeRestored(read, { ...options, nodeId }, signal), undefined, signal);
  }

  /**
   * Reads a backup of the worker's swarm, and returns the step that restarts the worker as its only manager. If that
   * step fails, the node's files are those of a worker again.
   */
  async prepareRestoreOn(
    worker: Member,
    options: RestoreOptions,
    backup: AsyncIterable<Uint8Array>,
  ): Promise<(signal: AbortSignal) => Promise<Member>> {
    const { state } = this.#modules;
    const read = await this.#readBackup(options, backup);
    const { nodeId, clusterId, dataPathAddr } = worker.membership;
    if (read.header.clusterId !== clusterId)
      throw new SwarmError(
        "FailedPrecondition",
        "the backup belongs to another swarm than this node: choose a backup of its own swarm",
      );
    // A worker also lacks a session while its engine is down, or while the managers have no quorum.
    const running = await findManager(
      worker.knownManagers.managers,
      worker.identity.current,
      new AbortController().signal,
    );
    if (running)
      throw new SwarmError(
        "FailedPrecondition",
        `a manager of this swarm is still running at ${running}, so a restore would split the swarm. Run 'skep system status' there, or shut that host down first`,
      );
    if (read.store.table("node").get(nodeId) === undefined)
      throw new SwarmError(
        "FailedPrecondition",
        "this node is not in the backup, which is older than its join. Run 'skep swarm leave --force', which stops its tasks but keeps its volumes, and restore again",
      );
    return async (signal) => {
      const own = { nodeId, taskIds: worker.taskIds, dataPathAddr: options.dataPathAddr || dataPathAddr };
      await worker.stop();
      try {
        const stored = await this.#storeRestored(read, { ...options, ...own, worker: worker.membership }, signal);
        await stored.record.write();
        return await this.#startAsLeader(stored, undefined, signal);
      } catch (error) {
        const identity = { credentials: worker.identity.current, nodeId, clusterId };
        await adopt(identity, { ...this.#modules, keyAtRest: this.#newKeyRing() });
        await state.setMembership(worker.membership);
        throw error;
      }
    };
  }

  async #readBackup(
    { unlockKey, laterStates }: RestoreOptions,
    backup: AsyncIterable<Uint8Array>,
  ): Promise<ReadBackup> {
    const { readBackup } = await loadManager();
    const sealerOf = (key: Uint8Array) => sealerFor("backup", key);
    const sealer = unlockKey === undefined ? undefined : sealerOf(parseUnlockKey(unlockKey));
    return readBackup(backup, { ...this.#modules, newDigest: sha256, sealer, sealerOf }, laterStates);
  }

  /** Writes the keys, the log and the certificate of the restored manager. `worker`: the membership of a worker. */
  async #storeRestored(
    read: ReadBackup,
    options: RestoreOptions & {
      readonly nodeId: string;
      readonly taskIds?: ReadonlySet<string>;
      readonly worker?: SwarmMembership;
    },
    signal: AbortSignal,
  ): Promise<StoredMemberState> {
    const { clock, disk, log, random, state } = this.#modules;
    const { recreateCluster, restoredSnapshot, seedMember } = await loadManager();
    const { nodeId, taskIds, listenAddr, advertiseAddr, dataPathAddr, lastSnapshot, worker } = options;
    const { clusterId } = read.header;
    const cluster = await recreateCluster(read.cluster, nodeId, this.#modules);
    signal.throwIfAborted();
    const keyRing = this.#newKeyRing();
    await keyRing.create(cluster.unlockKey);
    const raftId = newRaftId(random);
    const nowMs = clock.now();
    const manager = {
      nodeId,
      raftId,
      addr: advertiseAddr,
      certificate: cluster.nodeCertificate,
      joinTokens: cluster.rootCa.joinTokens,
      ingressId: newId(random),
      nowMs,
      lastSnapshot,
      taskIds,
    };
    const seed = { disk, log, sealer: keyRing.managerKeys.newSealer() };
    const snapshot = await restoredSnapshot(read, manager, options.isDrill);
    await seedMember({ id: raftId, directory: directories.raft }, seed, snapshot);
    const own = { raftId, listenAddr, advertiseAddr, dataPathAddr };
    // After a crash, the certificate decides whether a worker has become the manager. With autolock, it needs the unlock
    // key either way. Without the Raft ID, its start would delete the new log and keys.
    if (worker) await state.setMembership({ ...worker, ...own });
    const identity = await adopt(cluster, { ...this.#modules, keyAtRest: keyRing });
    const record = this.#newRecord({ format: 1, clusterId, nodeId, ...own, managers: [advertiseAddr] });
    return { record, identity, keyRing };
  }

  /** Gets a certificate with the token. Resolves when the node is a member, before its first session. */
  async join(options: JoinOptions, signal: AbortSignal, isInBackground: () => boolean): Promise<Member> {
    const { remoteAddrs, joinToken: token, availability, listenAddr, advertiseAddr, dataPathAddr } = options;
    const joinOptions = { remoteAddrs, token, availability, hostname: this.#options.name, signal, isInBackground };
    const keyRing = this.#newKeyRing();
    const { identity, managerAddr } = await joinSwarm(joinOptions, { ...this.#modules, keyAtRest: keyRing });
    const record = this.#newRecord({
      format: 1,
      clusterId: identity.clusterId,
      nodeId: identity.nodeId,
      listenAddr,
      advertiseAddr,
      dataPathAddr,
      managers: [managerAddr, ...remoteAddrs.filter((addr) => addr !== managerAddr)],
    });
    // From here on the node is a member, whatever happens: after a crash the next start continues.
    await record.write();
    const parts = this.#createParts({ record, identity, keyRing });
    if (isManager(identity.role)) await parts.supervisor.begin(undefined, signal);
    return this.#startMember(parts);
  }

  /**
   * Starts with the node's earlier membership. If the manager runtime does not start and there are others, the node
   * works as a worker meanwhile.
   */
  async resume(membership: SwarmMembership, signal: AbortSignal): Promise<Member> {
    // Only a manager has a Raft ID. A crash during a demotion may leave its log and keys, which must not lock a worker.
    if (membership.raftId === undefined) {
      await this.#modules.state.removeLog();
      this.forget();
    }
    const { identity, keyRing } = await this.#loadStoredIdentity();
    if (membership.raftId === undefined && !isManager(identity.role)) await this.#modules.state.removeManager();
    signal.throwIfAborted();
    const record = this.#newRecord(membership);
    // After a reboot, this host may be a clone of a manager that still runs, such as a restored VM snapshot. A clone
    // starts no manager, because two Raft members would then vote under one ID.
    if (membership.raftId !== undefined && membership.bootId !== this.#options.bootId)
      await markIfDuplicate(record, identity, signal);
    if (record.current.duplicateError !== undefined)
      return this.#startMember(this.#createParts({ record, identity, keyRing }));
    const advertiseAddr = this.#options.advertiseAddr ?? this.#followedAddress(membership);
    if (advertiseAddr) await record.change((known) => withAdvertiseAddr(known, advertiseAddr));
    // The user's address may be behind NAT, and so on no device.
    if (this.#options.advertiseAddr) await record.change((known) => ({ ...known, followedDevice: undefined }));
    const parts = this.#createParts({ record, identity, keyRing });
    const { supervisor, connector } = parts;
    if (isManager(identity.role)) {
      try {
        await supervisor.begin(undefined, signal);
      } catch (error) {
        const others = connector.managers.filter((addr) => addr !== record.current.advertiseAddr);
        if (signal.aborted || others.length === 0) throw error;
        supervisor.reportFailure(error);
      }
    }
    return this.#startMember(parts);
  }

  /** The new address of a swarm of one, if its host has lost the old address. */
  #followedAddress(membership: SwarmMembership): MemberStarterOptions["advertiseAddr"] {
    const host = newAddressOf(membership, this.#modules.interfaces());
    if (host === undefined) return undefined;
    // @log The swarm's only node advertises its new address. Update the DNS records and clients that have the old address.
    this.#modules.log.warn("host address changed", { from: hostOf(membership.advertiseAddr), to: host });
    return { host, port: 0 };
  }

  /** For the first manager, or the only one. Resolves once the membership is stored. After a rejection nothing runs. */
  async #startAsLeader(storedState: StoredMemberState, bootstrap: Bootstrap, signal: AbortSignal): Promise<Member> {
    const bounded = AbortSignal.any([signal, AbortSignal.timeout(initTimeoutMs)]);
    const parts = this.#createParts(storedState);
    const { manager } = await parts.supervisor.begin(bootstrap, bounded);
    const member = await this.#startMember(parts);
    try {
      await manager.untilLeading(bounded);
      await settledWithin(this.#modules.clock, initReadyMs, member.untilConnected());
      await parts.record.write();
      return member;
    } catch (error) {
      await member.stop();
      throw new SwarmError("Unavailable", `the new swarm failed to start: ${messageOf(error)}`, { cause: error });
    }
  }

  /**
   * Opens the keys of a locked node for the lifetime of this daemon. Rejects with Unauthenticated if the key is wrong;
   * then nothing has changed.
   */
  async unlock(unlockKey: Uint8Array): Promise<void> {
    this.#keyRing = await KeyRing.open(unlockKey, this.#modules);
  }

  /** Drops the key ring, because its file is gone. */
  forget(): void {
    this.#keyRing = undefined;
  }

  /**
   * Loads keys and identity from the data directory. Rejects with NodeLockedError when it needs an unlock key first.
   */
  async #loadStoredIdentity(): Promise<{ readonly keyRing: KeyRing; readonly identity: NodeIdentity }> {
    this.#keyRing ??= await KeyRing.open(undefined, this.#modules);
    const keyRing = this.#keyRing;
    const identity = await loadIdentity({ ...this.#modules, keyAtRest: keyRing });
    if (identity) return { keyRing, identity };
    throw new SwarmError("FailedPrecondition", "the node's certificate is missing: leave the swarm and join again");
  }

  #newKeyRing(): KeyRing {
    this.#keyRing = new KeyRing(undefined, this.#modules);
    return this.#keyRing;
  }

  #newRecord(membership: SwarmMembership): MembershipRecord {
    return new MembershipRecord(this.#modules.state, { ...membership, bootId: this.#options.bootId });
  }

  /** Makes the parts of a membership, and connects them with each other. */
  #createParts({ record, identity, keyRing }: StoredMemberState): Parts {
    const { clock, random, log } = this.#modules;
    const manager = () => supervisor.runtime?.manager;
    const connector = new Connector(record.current.managers, {
      clock,
      random,
      credentials: () => identity.current,
      local: () => {
        const leading = manager()?.leading;
        if (leading === undefined) return undefined;
        const { dispatcher, logs, execs, transfers } = leading;
        return { dispatcher, logs, execs, transfers, address: hostOf(record.current.advertiseAddr) };
      },
      own: () => ({
        addr: supervisor.state === "no" ? "" : record.current.advertiseAddr,
        leaderAddr: manager()?.leaderAddr() ?? "",
      }),
      changed: (managers) => {
        record
          .change((membership) => ({ ...membership, managers }))
          .catch((error: unknown) => {
            // @log Check the node's disk, which may be full.
            log.warn("saving the list of managers to disk failed", { error: messageOf(error) });
          });
      },
    });
    const supervisor: ManagerSupervisor = new ManagerSupervisor({
      ...this.#modules,
      version: this.#options.version,
      record,
      identity,
      keyRing,
      onFatal: this.#options.onFatal,
      leaderChanges: this.leaderChanges,
      managers: () => connector.managers,
    });
    return { record, identity, connector, supervisor };
  }

  async #startMember(parts: Parts): Promise<Member> {
    const { state } = this.#modules;
    try {
      const workerState = await LevelState.open(join(state.dataDir, directories.worker), this.#modules.log);
      const member = new Member(this.#options, { ...this.#modules, ...parts, workerState });
      member.start();
      return member;
    } catch (error) {
      await parts.supervisor.stop();
      throw error;
    }
  }
}

/** Looks for the manager on other hosts, and stores the result, so that a restart in the same boot need not wait. */
async function markIfDuplicate(record: MembershipRecord, identity: NodeIdentity, signal: AbortSignal): Promise<void> {
  const { nodeId, managers } = record.current;
  const addr = await findOriginal(record.current, identity.current, signal);
  const mark = addr && {
    duplicateError: duplicateError(nodeId, hostOf(addr)),
    managers: [...new Set([addr, ...managers])],
  };
  // If the disk is full, the next daemon looks again.
  await record.change((known) => ({ ...known, ...mark })).catch(() => undefined);
}

/** The parts of a membership that are stored on disk. */
interface StoredMemberState {
  readonly record: MembershipRecord;
  readonly identity: NodeIdentity;
  readonly keyRing: KeyRing;
}

type Parts = Pick<MemberModules, "record" | "identity" | "connector" | "supervisor">;
