// Decides the next step towards the managers that users want, from the node rows and the members of the Raft cluster.
// Pure.
//
// MB1 A raft id is retired (`removedRaftIds`) before its member is removed. So it never becomes a member again: the
//    node may have dropped its log by then.
// MB2 A member votes only once it has caught up. One is removed only while the others have a quorum that answers.
// MB3 The leader never removes itself: it hands over, and the next leader removes it.
// MB4 The swarm's level rises once every member announced that it reads the new one, and never falls.

import { type ConfChange, ConfChangeKind } from "../../gen/skep/raft/v1/raft.ts";
import type { Node } from "../../gen/skep/v1/objects.ts";
import { NodeRole } from "../../gen/skep/v1/specs.ts";
import { isDesiredManager } from "../../model/index.ts";
import { nodeLevel } from "../../store/index.ts";
import type { KnownManager } from "./directory.ts";

export interface RoleContext {
  readonly self: KnownManager;
  /** Nodes that are managers, or are being promoted or demoted. */
  readonly nodes: readonly Node[];
  readonly removedRaftIds: readonly number[];
  readonly voters: readonly number[];
  readonly learners: readonly number[];
  /** What the leader knows of another member. */
  progressOf(raftId: number): MemberProgress;
  /** The swarm's level of the stored format. */
  readonly level: number;
}

export interface MemberProgress {
  /** Whether it answered just now. */
  readonly isReachable: boolean;
  /** Whether it has nearly all of the leader's entries. */
  readonly isCaughtUp: boolean;
  /** The last entry that it is known to have. */
  readonly match: number;
}

export type RoleStep =
  /** The leader's own row lacks its address, as in data of a single manager, or has an old one. */
  | { readonly kind: "announce" }
  /** worker → manager: from now on the node may fetch a manager's certificate and ask to join the Raft cluster. */
  | { readonly kind: "grant"; readonly nodeId: string }
  /** manager → worker, once the node is no longer a member. */
  | { readonly kind: "withdraw"; readonly nodeId: string }
  /** The raft id can never be a member again. */
  | { readonly kind: "write off"; readonly raftId: number }
  | { readonly kind: "change"; readonly change: ConfChange }
  | { readonly kind: "hand over"; readonly to: number }
  | { readonly kind: "raise level"; readonly level: number }
  /** No step is possible now: only time or another member can change that. */
  | { readonly kind: "wait"; readonly raftId: number; readonly reason: string }
  | { readonly kind: "rest" };

type Decide = (context: RoleContext) => RoleStep | undefined;

const decisions: readonly Decide[] = [
  announce,
  promote,
  demote,
  removeLearner,
  removeVoter,
  addLearner,
  addVoter,
  raiseLevel,
];

export function nextRoleStep(context: RoleContext): RoleStep {
  let waits: RoleStep | undefined;
  for (const decide of decisions) {
    const step = decide(context);
    if (step === undefined) continue;
    if (step.kind !== "wait") return step;
    waits ??= step;
  }
  return waits ?? { kind: "rest" };
}

function announce({ self, nodes, removedRaftIds }: RoleContext): RoleStep | undefined {
  const own = nodes.find(({ id }) => id === self.nodeId);
  if (own === undefined || !isDesiredManager(own) || removedRaftIds.includes(self.raftId)) return undefined;
  const isAnnounced = own.manager?.raftId === self.raftId && own.manager.addr === self.addr;
  return isAnnounced ? undefined : { kind: "announce" };
}

function promote({ nodes }: RoleContext): RoleStep | undefined {
  const node = nodes.find((each) => isDesiredManager(each) && each.role === NodeRole.WORKER);
  return node && { kind: "grant", nodeId: node.id };
}

/** The last step of a demotion: finds a node that has left the Raft cluster, but whose row still says manager. */
function demote({ nodes, voters, learners, removedRaftIds }: RoleContext): RoleStep | undefined {
  const node = nodes.find(({ role, manager, ...rest }) => {
    const isMember = manager !== undefined && (voters.includes(manager.raftId) || learners.includes(manager.raftId));
    const isRetired = manager !== undefined && removedRaftIds.includes(manager.raftId);
    const mustLeave = !isDesiredManager(rest) || isRetired;
    return mustLeave && !isMember && (role === NodeRole.MANAGER || manager !== undefined);
  });
  return node && { kind: "withdraw", nodeId: node.id };
}

function removeLearner(context: RoleContext): RoleStep | undefined {
  const raftId = context.learners.find((each) => !isWantedMember(each, context));
  return raftId === undefined ? undefined : removal(raftId, context);
}

/** Chooses a voter to remove. Other members go first. The leader goes last, because it has to hand over. */
function removeVoter(context: RoleContext): RoleStep | undefined {
  const { self, voters } = context;
  const unwanted = voters.filter((each) => !isWantedMember(each, context));
  const other = unwanted.find((each) => each !== self.raftId);
  if (other !== undefined) {
    if (hasQuorumWithout(other, context)) return removal(other, context);
    return { kind: "wait", raftId: other, reason: "without it the swarm would lose quorum" };
  }
  return unwanted.length === 0 ? undefined : handOver(context);
}

/** Hands over to a voter that stays and answers, and among those to the one with the most entries. */
function handOver(context: RoleContext): RoleStep {
  const { self, voters } = context;
  const candidates = voters
    .filter((each) => each !== self.raftId && isWantedMember(each, context) && context.progressOf(each).isReachable)
    .sort((a, b) => context.progressOf(b).match - context.progressOf(a).match);
  const [to] = candidates;
  if (to === undefined) return { kind: "wait", raftId: self.raftId, reason: "no other manager can take over from it" };
  return { kind: "hand over", to };
}

function addLearner({ nodes, voters, learners, removedRaftIds }: RoleContext): RoleStep | undefined {
  for (const node of nodes) {
    const raftId = node.manager?.raftId;
    if (raftId === undefined || !isDesiredManager(node) || removedRaftIds.includes(raftId)) continue;
    if (!voters.includes(raftId) && !learners.includes(raftId)) return change(ConfChangeKind.ADD_LEARNER, raftId);
  }
  return undefined;
}

/** Takes the first learner that may vote (MB2). One that is not ready does not hold up the others. */
function addVoter(context: RoleContext): RoleStep | undefined {
  const wanted = context.learners.filter((each) => isWantedMember(each, context));
  const ready = wanted.find((each) => context.progressOf(each).isReachable && context.progressOf(each).isCaughtUp);
  if (ready !== undefined) return change(ConfChangeKind.ADD_VOTER, ready);
  const [first] = wanted;
  if (first === undefined) return undefined;
  const reason = context.progressOf(first).isReachable ? "it has not caught up yet" : "it is not responding";
  return { kind: "wait", raftId: first, reason };
}

/** The step that raises the level, once all managers read a higher one (MB4). */
function raiseLevel({ nodes, level }: RoleContext): RoleStep | undefined {
  const common = commonLevel(nodes);
  return common > level ? { kind: "raise level", level: common } : undefined;
}

/** The lowest level that a member announced, future voters included. 0: not all have announced one. */
export function commonLevel(nodes: Iterable<Node>): number {
  const announced = [...nodes].filter(({ manager }) => manager !== undefined).map(nodeLevel);
  return announced.length === 0 ? 0 : Math.min(...announced);
}

/** The next step in the removal of a member (MB1, MB2). */
function removal(raftId: number, { removedRaftIds }: RoleContext): RoleStep {
  if (!removedRaftIds.includes(raftId)) return { kind: "write off", raftId };
  return change(ConfChangeKind.REMOVE, raftId);
}

function change(kind: ConfChangeKind, member: number): RoleStep {
  return { kind: "change", change: { kind, member } };
}

function isWantedMember(raftId: number, { nodes, removedRaftIds }: RoleContext): boolean {
  if (removedRaftIds.includes(raftId)) return false;
  return nodes.some((node) => node.manager?.raftId === raftId && isDesiredManager(node));
}

/** Whether more than half of the remaining voters answer. The leader itself always does. */
function hasQuorumWithout(raftId: number, context: RoleContext): boolean {
  const staying = context.voters.filter((each) => each !== raftId);
  const answering = staying.filter((each) => each === context.self.raftId || context.progressOf(each).isReachable);
  return answering.length >= Math.floor(staying.length / 2) + 1;
}
