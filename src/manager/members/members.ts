// Answers managers that ask the leader to let them join or leave the Raft cluster. It only changes the rows;
// role-manager.ts then changes the members.

import { SwarmError, sleep, splitHostPort } from "../../base/index.ts";
import type { JoinMembersRequest, JoinMembersResponse } from "../../gen/skep/v1/members.ts";
import { type Node, NodeState } from "../../gen/skep/v1/objects.ts";
import { NodeRole, NodeSpec } from "../../gen/skep/v1/specs.ts";
import { isDesiredManager } from "../../model/index.ts";
import {
  anyManager,
  isLeadershipLost,
  levelTooLowError,
  NotLeader,
  oldestRunningLevel,
  type Transaction,
  tooOldText,
  type View,
  type WriterModules,
} from "../../store/index.ts";
import { demotionError, type ManagerStatuses } from "../control/index.ts";
import { type Consensus, membersOf } from "./consensus.ts";
import type { Directory } from "./directory.ts";
import { retireRaftIds } from "./role-manager.ts";

/**
 * The maximum number of members of the Raft cluster: each further one makes every write slower.
 * @limit Nodes: managers
 */
const membersMax = 31;
/** How long a manager that leaves waits for the answer. Its removal is decided before that. */
const leaveMs = 8_000;
const leavePollMs = 25;
/** Raft ids are random in 1 … 2^52. */
const raftIdMax = 2 ** 52;

export interface MembersModules extends WriterModules {
  readonly consensus: Consensus;
  readonly directory: Directory;
  readonly managerStatuses: ManagerStatuses;
  /** Aborts when this leadership ends. */
  readonly signal: AbortSignal;
}

export class Members {
  readonly #modules: MembersModules;

  constructor(modules: MembersModules) {
    this.#modules = modules;
  }

  /**
   * Lets the node join under this raft id, or change its address; a repeat changes nothing. AlreadyExists: the raft id
   * was a member before or belongs to another node. The caller must draw a new id and begin with an empty log.
   * FailedPrecondition: the node is not meant to be a manager.
   */
  async join(nodeId: string, { raftId, addr, level }: JoinMembersRequest): Promise<JoinMembersResponse> {
    const { writer, directory } = this.#modules;
    await retryableOnLeaderChange(
      writer.update((tx) => {
        const node = tx.table("node").get(nodeId);
        if (node?.manager?.raftId === raftId && node.manager.addr === addr && isDesiredManager(node)) return;
        const refusal = joinError({ nodeId, node, raftId, addr, level }, tx);
        if (refusal) throw refusal;
        if (node) admitMember(tx, node, { raftId, addr });
      }),
    );
    return { peers: [...directory.all()] };
  }

  /** Makes the node a worker and removes its member. Resolves once it is no longer a member. */
  async leave(nodeId: string): Promise<void> {
    const { writer, managerStatuses } = this.#modules;
    await retryableOnLeaderChange(
      writer.update((tx) => {
        const node = tx.table("node").get(nodeId);
        if (node === undefined || !isDesiredManager(node)) return;
        const refusal = demotionError(node, tx, managerStatuses);
        if (refusal) throw refusal;
        const spec = NodeSpec.fromPartial({ ...node.spec, desiredRole: NodeRole.WORKER });
        tx.put("node", { ...node, spec, specVersion: tx.version + 1 });
      }),
    );
    await retryableOnLeaderChange(this.#waitForRemoval(nodeId));
  }

  async #waitForRemoval(nodeId: string): Promise<void> {
    const { clock, signal } = this.#modules;
    const endMs = clock.monotonic() + leaveMs;
    while (!this.#isRemoved(nodeId)) {
      if (signal.aborted) throw new NotLeader();
      if (clock.monotonic() >= endMs) {
        throw new SwarmError("DeadlineExceeded", "the other managers have not removed this manager yet");
      }
      await sleep(clock, leavePollMs);
    }
  }

  #isRemoved(nodeId: string): boolean {
    const { store, consensus } = this.#modules;
    const node = store.table("node").get(nodeId);
    if (node === undefined) return true;
    const members = membersOf(consensus.membership);
    return node.manager === undefined ? node.role === NodeRole.WORKER : !members.includes(node.manager.raftId);
  }
}

interface JoinCandidate extends JoinMembersRequest {
  readonly nodeId: string;
  readonly node: Node | undefined;
}

function joinError({ nodeId, node, raftId, addr, level = 1 }: JoinCandidate, view: View): SwarmError | undefined {
  if (node === undefined) return new SwarmError("PermissionDenied", `node ${nodeId} is not a node of this swarm`);
  if (!isDesiredManager(node)) {
    return new SwarmError("FailedPrecondition", `node ${nodeId} has the worker role: promote it first`);
  }
  if (!Number.isSafeInteger(raftId) || raftId < 1 || raftId > raftIdMax) {
    return new SwarmError("InvalidArgument", `invalid raft id ${raftId}: must be from 1 to 2^52`);
  }
  if (addr === "" || addr.startsWith(":")) {
    return new SwarmError("InvalidArgument", `invalid address "${addr}": other managers could not reach it`);
  }
  // `level` is the newest format of the store that the joining node's version of Skep can read.
  if (level < oldestRunningLevel) return new SwarmError("FailedPrecondition", tooOldText);
  const isTooOld = levelTooLowError(view.cluster, level, `node ${nodeId}`);
  return isTooOld ?? raftIdError(nodeId, raftId, view) ?? memberLimitError(node, view) ?? moveError(node, addr);
}

/**
 * Lets a member move only to the host that has the node's session. Raft sends a member's messages only to its stored
 * address, so a clone gets no entry to acknowledge and no request for its vote.
 */
function moveError({ id, manager, status }: Node, addr: string): SwarmError | undefined {
  if (manager === undefined || status?.state !== NodeState.READY) return undefined;
  const host = splitHostPort(addr, 0)?.host;
  if (host === status.addr || host === splitHostPort(manager.addr, 0)?.host) return undefined;
  return new SwarmError("Unavailable", `node ${id} is still running at ${status.addr}`);
}

function raftIdError(nodeId: string, raftId: number, view: View): SwarmError | undefined {
  if (view.cluster?.removedRaftIds.includes(raftId)) {
    return new SwarmError(
      "AlreadyExists",
      `raft id ${raftId} was a member before: join with an empty log and a new id`,
    );
  }
  const other = [...view.table("node").by("raft", String(raftId))].find(({ id }) => id !== nodeId);
  return other && new SwarmError("AlreadyExists", `raft id ${raftId} belongs to node ${other.id}`);
}

function memberLimitError(node: Node, view: View): SwarmError | undefined {
  const members = [...view.table("node").by("manager", anyManager)].filter(({ manager }) => manager !== undefined);
  if (node.manager !== undefined || members.length < membersMax) return undefined;
  return new SwarmError("ResourceExhausted", `the swarm already has the maximum of ${membersMax} managers`);
}

/** A node that lost its log comes with a new raft id. Its old one never returns. */
function admitMember(tx: Transaction, node: Node, manager: NonNullable<Node["manager"]>): void {
  if (node.manager && node.manager.raftId !== manager.raftId) retireRaftIds(tx, [node.manager.raftId]);
  tx.put("node", { ...node, manager });
}

/** Turns a lost leadership into an error for the caller. The caller may ask again safely, and the error says so. */
async function retryableOnLeaderChange<T>(work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    if (!isLeadershipLost(error)) throw error;
    throw new SwarmError("Unavailable", "the swarm leader changed during the request; try again", { cause: error });
  }
}
