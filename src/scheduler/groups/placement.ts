// Places a task whose service must share a node with others: a sidecar, or a member of a group. Pure. It only narrows
// the nodes, and leaves the choice among them to the rules for volumes and to the scorers.
//
// For example, `app` and `worker` form a group, and `proxy` is a sidecar of `app`. None of them has a volume:
//
// 1. `app` is placed first. `#anywhere` accepts only a node on which all three fit, and picks h1.
// 2. `worker` joins the group on h1 (`#near`), and `proxy` goes to the node of its owner's task (`#besideOwner`).
// 3. An update raises the reservation of `worker`, so the group no longer fits on h1 (`#mustLeave`). Its new task goes
//    to h2, which fits all three, and the orchestrator then moves the others.
//
// A group with a volume stays on the volume's node, so in step 3 the task would wait instead.

import { NodeState, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import {
  dataName,
  effectiveUpdateConfig,
  groupKeyOf,
  isGlobal,
  isJob,
  isLive,
  isOnNode,
  isReady,
  isResponsive,
  isUpdating,
  noSuitableNodeText,
  replacedIdOf,
  sidecarLabel,
  targetNodeOf,
  volumesFrom,
} from "../../model/index.ts";
import {
  type DataUser,
  dataUserForSpec,
  type GroupMember,
  type GroupNode,
  groupMembersOf,
  groupNodeOf,
  groupVolumesOf,
  hasStartingSource,
  homedVolumesOf,
  isGrouped,
  memberTasksOf,
  nodeIdsOfMembers,
  nodeNameById,
  nodeOfGroup,
  ownersOf,
  podMembersOf,
  requiredMembersOf,
  servingTaskBeside,
  switchingVolumeOf,
  taskSpecOf,
  volumesToMove,
} from "../../store/index.ts";
import { Candidates } from "../decide/candidates.ts";
import { activeFilters, countRejections, explain, type Filter } from "../decide/filters.ts";
import type { GroupNeeds } from "../decide/needs.ts";
import { isOnlyPaused, type NodeInfo } from "../decide/node-info.ts";
import type { NodeSet } from "../decide/node-set.ts";
import { type Group, mayExceedLimit } from "../decide/place.ts";
import { comparator } from "../decide/scorers.ts";
import { anyNode, type DataPlacement, type PlacementContext } from "../homes/decision.ts";
import { decideDataPlacement } from "../homes/placement.ts";
import { blockerFor, type DataWait, dataWait } from "../homes/waits.ts";
import { expectedNodeOf, groupNameOf, groupNeedsOf } from "./needs.ts";

/** As `decideDataPlacement`, for a task that may belong to a group. */
export function decidePlacement(user: DataUser, context: PlacementContext): DataPlacement {
  const { view, task } = context;
  const isSidecar = sidecarLabel.of(task ? taskSpecOf(view, task) : user.spec) !== undefined;
  const isMember = !isGlobal(user.spec) && isGrouped(view, user.spec);
  if (!isSidecar && !isMember) return decideDataPlacement(user, context);
  const key = groupKeyOf(user.spec);
  // A plan is a dry run. Only there, and only for a group with a label, do the members share one check.
  if (!context.isPlan || key === "") return new GroupDecision(user, context).choose(isSidecar);
  // A planned move of data may change the node of any group.
  const planKey = `${view.table("volume").writes} ${key}`;
  const verdicts = verdictsByPlan.getOrInsertComputed(context.nodes, () => new Map());
  const known = verdicts.get(planKey);
  const followed = known && new GroupDecision(user, context, podMembersOf(view, user.serviceId)).follow(known);
  if (followed) return followed;
  const decision = new GroupDecision(user, context);
  const placement = decision.choose(isSidecar);
  verdicts.set(planKey, decision.verdictOf(placement));
  return placement;
}

/**
 * What the check of a whole group has shown to a plan. Without it, each of 1,000 members would check the other 999. A
 * member for which the verdict does not hold gets the whole check again.
 */
type Verdict =
  | { readonly nodeId: string }
  /**
   * No node takes the group, until the nodes change. `refusal` names the member that does not fit, and is undefined if
   * that was the member which asked.
   */
  | { readonly refusal: DataPlacement | undefined; readonly changes: number };

const verdictsByPlan = new WeakMap<NodeSet, Map<string, Verdict | undefined>>();

/** Stands for the tasks of a service in `watched`, the list of IDs whose change makes the scheduler decide again. */
export const tasksKey = (serviceId: string): string => `tasks of ${serviceId}`;

/**
 * `ignoresOwn`: the group's present tasks do not count, because they would make way. `waived`: filters to skip.
 * `nodeId` tries only that node, and `others: []` ignores whether the other members fit.
 */
interface Search extends Partial<GroupNeeds> {
  readonly ignoresOwn?: boolean;
  readonly waived?: readonly Filter["name"][];
}

/** Whether the task waits because no node that was tried fits its group. */
function isRefusal(placement: DataPlacement): boolean {
  return placement.kind === "wait" && placement.wait.cause === "group";
}

function lacksDirectory(placement: DataPlacement): boolean {
  return placement.kind === "wait" && placement.wait.cause === "directory";
}

class GroupDecision {
  readonly #user: DataUser;
  readonly #context: PlacementContext;
  readonly #members: readonly GroupMember[];
  readonly #countsExpected: boolean;
  #knownOthers: GroupNeeds["others"] | undefined;
  /** The node on which the group is now. Its `data`, if present, names the volume or directory that keeps it there. */
  readonly #node: GroupNode | undefined;
  readonly #watched = new Set([anyNode]);

  /** `only`: the members that count, if not all do. */
  constructor(user: DataUser, context: PlacementContext, only?: readonly GroupMember[]) {
    const { view } = context;
    this.#user = user;
    this.#context = context;
    this.#members = only ?? groupMembersOf(view, user.serviceId);
    this.#countsExpected = only === undefined;
    this.#node = only ? groupNodeOf(view, only, user.slot) : nodeOfGroup(view, user.serviceId, user.slot);
  }

  choose(isSidecar: boolean): DataPlacement {
    const owner = isSidecar ? this.#ownerTask() : undefined;
    const placement = this.#awaitMove() ?? (isSidecar ? this.#besideOwner(owner) : this.#withGroupOrApart());
    const followsTasks = this.#hasLabel || isJob(this.#user.spec);
    const members = this.#members.flatMap(({ service: { id } }) => (followsTasks ? [id, tasksKey(id)] : id));
    const group = { ownerTaskId: owner?.id, nodeId: this.#node?.nodeId };
    const watched = [...this.#watched, ...members, this.#node?.data ?? anyNode];
    return { ...placement, watched, inputs: { ...placement.inputs, group } };
  }

  /** Applies the verdict to one *pod*, an owner with its sidecars. Undefined: it does not hold for that pod. */
  follow(verdict: Verdict): DataPlacement | undefined {
    if ("nodeId" in verdict) {
      if (this.#node?.data && this.#node.nodeId !== verdict.nodeId) return undefined;
      const placement = this.#search(verdict);
      return placement.kind === "node" && placement.inputs.blocker === undefined ? placement : undefined;
    }
    if (verdict.changes !== this.#context.nodes.changes || this.#node) return undefined;
    const alone = this.#search({});
    if (isRefusal(alone)) return alone;
    return alone.kind === "node" ? verdict.refusal : undefined;
  }

  /** Undefined: the placement says nothing about the other members, as when the group is split. */
  verdictOf(placement: DataPlacement): Verdict | undefined {
    const { view, nodes } = this.#context;
    const homes = groupVolumesOf(view, this.#user).map(({ home }) => home);
    if (placement.kind === "node") {
      const nodeId = placement.info.id;
      // Tasks follow the data, wherever they are now.
      const deciding = homes.length > 0 ? homes : nodeIdsOfMembers(view, this.#members);
      return deciding.every((id) => id === nodeId) ? { nodeId } : undefined;
    }
    const isFree = this.#node === undefined && this.#undecidedNode() === undefined;
    // Such a group may be split up by `#withGroupOrApart`, so one member's refusal says nothing about the others.
    const hasDivisible = this.#members.some(({ spec }) => volumesFrom.of(spec) ?? sidecarLabel.of(spec));
    if (!isRefusal(placement) || !isFree || hasDivisible) return undefined;
    return { refusal: isRefusal(this.#search({ others: [] })) ? undefined : placement, changes: nodes.changes };
  }

  /** The needs of the other members. A task that follows its data or its owner never asks for them. */
  get #others(): GroupNeeds["others"] {
    const { view, nodes } = this.#context;
    return (this.#knownOthers ??= groupNeedsOf(
      view,
      this.#members,
      this.#user,
      nodes.census,
      this.#countsExpected,
    ).others);
  }

  /** Makes the task wait while a move switches a volume from one node to another. Undefined: there is no such move. */
  #awaitMove(): DataPlacement | undefined {
    const { view, task } = this.#context;
    const { id = "", move } = (task && switchingVolumeOf(view, { ...task, nodeId: this.#node?.nodeId ?? "" })) ?? {};
    if (move === undefined) return undefined;
    this.#watched.add(id);
    return this.#wait(dataWait("moving", id, `${dataName(id)} is moving to ${nodeNameById(view, move.to)}`));
  }

  #besideOwner(owner: Task | undefined): DataPlacement {
    const { task } = this.#context;
    const nodeId = task ? owner?.nodeId : this.#plannedOwnerNode();
    const name = sidecarLabel.of(this.#user.spec)?.owner ?? "its owner";
    if (nodeId === undefined) return task ? this.#wait(`waiting for a task of ${name}`) : this.#search({});
    const placement = this.#on(nodeId, `its owner ${name} is`, true);
    const mayMoveOwner = !isJob(this.#user.spec) && !isGlobal(this.#user.spec);
    if (placement.kind !== "wait" || !mayMoveOwner || !this.#mustLeave(nodeId)) return placement;
    const elsewhere = this.#search({ ignoresOwn: true });
    if (elsewhere.kind !== "node") return placement;
    // A real sidecar cannot leave its owner, so it waits and notes that both would fit on another node. A planned one
    // is shown on that node.
    return task ? { ...placement, wait: { ...placement.wait, fitsElsewhere: true } } : elsewhere;
  }

  /** The orchestrator chooses the owner's task, except for a job. A job avoids tasks that an update will replace. */
  #ownerTask(): Task | undefined {
    const { view, task } = this.#context;
    const isUsable = (each: Task | undefined): each is Task => each !== undefined && isLive(each) && isOnNode(each);
    if (!task || !isJob(this.#user.spec)) return [view.table("task").get(task?.ownerTaskId ?? "")].find(isUsable);
    const [owner] = ownersOf(view, taskSpecOf(view, task));
    if (owner === undefined) return undefined;
    // Best is a task on whose node the job fits, and then one that is ready.
    const rank = (each: Task): number =>
      2 * Number(this.#on(each.nodeId, "", true).kind === "node") + Number(isReady(each));
    return [...view.table("task").by("service", owner.id)]
      .filter((each) => isUsable(each) && (task.nodeId === "" || each.nodeId === task.nodeId))
      .filter((each) => each.revision === owner.revision || !isUpdating(owner))
      .map((each) => ({ each, rank: rank(each) }))
      .sort((a, b) => b.rank - a.rank || a.each.slot - b.each.slot)[0]?.each;
  }

  #plannedOwnerNode(): string | undefined {
    const { view, nodes } = this.#context;
    const id = ownersOf(view, this.#user.spec)[0]?.id ?? "";
    const lacksSidecar = (info: NodeInfo) => info.isReady && info.countOf(id) > info.countOf(this.#user.serviceId);
    return [...(nodes.holders(id) ?? [])].find(lacksSidecar)?.id;
  }

  /** If no node can hold the whole group, a task goes without the members that it does not need. */
  #withGroupOrApart(): DataPlacement {
    const { view, task } = this.#context;
    const together = this.#withGroup();
    const isRefused = isRefusal(together);
    const required = requiredMembersOf(view, this.#members, this.#user.serviceId);
    if (required === undefined) return together;
    if (!isRefused && nodeIdsOfMembers(view, this.#members).length <= 1) return together;
    // The group is refused, or is spread over several nodes. It stays together if it fits once its tasks make way.
    const dataNode = this.#node?.data && { nodeId: this.#node.nodeId };
    if (this.#search({ ...dataNode, ignoresOwn: true }).kind === "node") return together;
    if (task && hasStartingSource(view, required)) return this.#wait("waiting for the services in its volumes_from");
    if (!isRefused) return together;
    const apart = new GroupDecision(this.#user, this.#context, required);
    const placement = apart.#withGroup();
    for (const id of apart.#watched) this.#watched.add(id);
    return placement;
  }

  #withGroup(): DataPlacement {
    const { view, task } = this.#context;
    // A task's own data comes first, and its rules know when it may leave its home.
    if (this.#node?.data && homedVolumesOf(view, this.#user).some(({ id }) => id === this.#node?.data))
      return this.#search({ others: [] });
    // Unless data ties the group down, first try the node that a rebalance chose, or on which the deploy found data.
    const target = this.#node?.data ? undefined : (targetNodeOf(task) ?? this.#expectedNode());
    const onTarget = target === undefined ? undefined : this.#search({ nodeId: target });
    if (onTarget?.kind === "node") return onTarget;
    const nodeId = this.#node?.nodeId ?? this.#undecidedNode();
    return nodeId === undefined ? this.#anywhere() : this.#near(nodeId);
  }

  /** A one-off task lacks the labels of its service, so it asks the other members. */
  #expectedNode(): string | undefined {
    const { serviceId, spec } = this.#user;
    const asksAll = spec.task?.isOneOff && !this.#node;
    return this.#members
      .filter(({ service }) => asksAll || service.id === serviceId)
      .flatMap((member) => expectedNodeOf(this.#context.view, member) ?? [])[0];
  }

  /** The node of a member whose placement is only planned, or is still being written. */
  #undecidedNode(): string | undefined {
    const others = this.#hasLabel ? this.#members : [];
    const holders = others.flatMap(({ service }) => [...(this.#context.nodes.holders(service.id) ?? [])]);
    return holders.find(({ isReady }) => isReady)?.id;
  }

  /** If no node fits the group, a task that has run before still restarts. Only the member that does not fit waits. */
  #anywhere(): DataPlacement {
    const { view, task } = this.#context;
    const whole = this.#searchPreferred() ?? this.#search({});
    if (!isRefusal(whole) || !replacedIdOf(task)) return whole;
    const isReachable = ({ nodeId }: Task) => isResponsive(view.table("node").get(nodeId));
    // A task of the same pod that still occupies a responsive node may stop and free capacity, so the task waits.
    const mayFreeRoom = this.#tasks(({ isInPod }) => isInPod).some((each) => isOnNode(each) && isReachable(each));
    return mayFreeRoom ? whole : this.#search({ others: [] });
  }

  /**
   * A node that also has the host ports and generic resources of the members to come. The task does not wait for one,
   * because a later step of the same deploy may free them.
   */
  #searchPreferred(): DataPlacement | undefined {
    const others = this.#others;
    if (!others.some(({ preferred }) => preferred)) return undefined;
    const placement = this.#search({
      others: others.map((each) => ({ ...each, needs: each.preferred ?? each.needs })),
    });
    return placement.kind === "node" ? placement : undefined;
  }

  /** Joins the group on its node, or leads the group to another node if it no longer fits there. */
  #near(nodeId: string): DataPlacement {
    const { view, task } = this.#context;
    const { spec } = this.#user;
    const there = this.#on(nodeId, `its group ${groupNameOf(this.#members)} is`, false);
    // Only one node has the directory, and nothing can move it.
    if (lacksDirectory(there)) return this.#search({ others: [] });
    if (spec.task?.isOneOff) return isRefusal(there) ? this.#search({ others: [] }) : there;
    const overlaps = task?.desiredState === TaskState.RUNNING && servingTaskBeside(view, task) !== undefined;
    // If the user chose start-first, the old and the new task must fit side by side. Skep's default order can fall back
    // to stop-first.
    const needsRoomForBoth = overlaps && !effectiveUpdateConfig(spec, false).isDefaultOrder;
    if (!this.#mustLeave(nodeId, !needsRoomForBoth)) return there;
    const elsewhere = this.#search({});
    return elsewhere.kind === "node" ? elsewhere : there;
  }

  /** Whether the group is free to move, and the node will not take it even after the replaced tasks have stopped. */
  #mustLeave(nodeId: string, ignoresOwn = true): boolean {
    if (this.#node?.data) return false;
    const trial = this.#search({ nodeId, ignoresOwn, waived: ["ready"] });
    return isRefusal(trial) || lacksDirectory(trial);
  }

  /**
   * Tries one node. A paused or drained node still takes a sidecar of its own task, and a task whose data has yet to
   * move away. A paused one takes any member of its group. `subject` begins the reason for a wait.
   */
  #on(nodeId: string, subject: string, isBesideOwner: boolean): DataPlacement {
    const { view, nodes } = this.#context;
    const info = nodes.get(nodeId);
    if (info === undefined) return this.#wait(`${subject} on a node that has left the swarm`);
    const awaitsMove = (): boolean => volumesToMove(view, this.#user.spec, this.#user).length > 0;
    const isUp = info.node.status?.state === NodeState.READY && !info.node.status.suspended;
    const takesNoNewTasks = isUp && !info.isReady;
    const isKept = takesNoNewTasks && (isBesideOwner || awaitsMove() || isOnlyPaused(info.node));
    const search = { nodeId, others: [], waived: isKept ? (["ready"] as const) : [] };
    const placement = this.#search(search);
    if (placement.kind === "node" && isKept) placement.inputs.keptHome = nodeId;
    if (!isRefusal(placement)) return placement;
    const request = this.#request(search);
    const failed = request.filters.find((filter) => !filter.passes(info, request));
    return failed
      ? this.#wait(`${noSuitableNodeText} (${blockerFor(subject, info, failed, request).text})`)
      : placement;
  }

  /** Returns a node or a wait, never "anywhere". */
  #search(search: Search): DataPlacement {
    const { view, nodes, nowMs } = this.#context;
    const group = this.#request(search);
    const { slot } = this.#user;
    const otherIds = new Set(group.needs.group?.others.map(({ serviceId }) => serviceId));
    const companions = this.#members
      .filter(({ service }) => otherIds.has(service.id))
      .map(({ service, spec }) => dataUserForSpec(view, { serviceId: service.id, slot }, spec));
    const placement = decideDataPlacement(this.#user, { ...this.#context, group, companions });
    for (const id of placement.watched) this.#watched.add(id);
    if (placement.kind !== "anywhere") return placement;
    const info = new Candidates(nodes, group, comparator({ ...group, nodes, nowMs }), 1).take();
    if (info) return { ...placement, kind: "node", info };
    return this.#wait(explain(countRejections(nodes.all(), group)));
  }

  #request({ ignoresOwn, waived = [], others = this.#others, ...narrowed }: Search): Group {
    const { group, task } = this.#context;
    const needs = { ...group.needs, group: { name: groupNameOf(this.#members), others, ...narrowed } };
    const own = ignoresOwn ? this.#tasks(() => true).map(({ id }) => id) : [];
    // Each filter sees the node without the tasks in `own`. The replica limit does not count the replaced task.
    const adapted = (filter: Filter): Filter => ({
      ...filter,
      passes: (info, request) =>
        filter.passes(own.some((id) => info.occupants.has(id)) ? info.without(own) : info, request) ||
        (filter.name === "max replicas" && mayExceedLimit(info, group, replacedIdOf(task))),
    });
    const filters = activeFilters(needs).filter(({ name }) => !waived.includes(name));
    return { ...group, needs, filters: filters.map(adapted) };
  }

  #wait(why: string | DataWait): DataPlacement {
    const wait: DataWait = typeof why === "string" ? { cause: "group", volume: "", reason: why } : why;
    return { kind: "wait", wait, watched: [], inputs: { signature: "", locations: new Map(), directories: new Map() } };
  }

  #tasks(isSelected: (member: GroupMember) => boolean): readonly Task[] {
    return this.#members.filter(isSelected).flatMap((each) => memberTasksOf(this.#context.view, each, this.#user.slot));
  }

  /** Whether the label `skep.group` defines the group. Otherwise it is only an owner with its sidecars. */
  get #hasLabel(): boolean {
    return this.#members.some(({ spec }) => groupKeyOf(spec) !== "");
  }
}
