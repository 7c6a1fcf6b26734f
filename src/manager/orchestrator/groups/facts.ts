// Gives the orchestrator's rules the facts about a service's group, the services that must share its node. They include
// the tasks of a sidecar's owner, and whether a task must follow its group to another node.

import { type Service, type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  createdAtMs,
  fixedHostPortOf,
  isJob,
  isLive,
  isOnNode,
  isResponsive,
  isRunning,
  sidecarLabel,
  singleWriterDataOf,
  stateOf,
  statusAtMs,
} from "../../../model/index.ts";
import { firstFilterFailure, nodeInfoOf, placementRequest, replacingOn } from "../../../scheduler/index.ts";
import {
  boundVolumesOf,
  type GroupMember,
  groupMembersOf,
  heldDirectoryOf,
  isGrouped,
  isSingleWriterSlot,
  memberTasksOf,
  nodeOfGroup,
  ownersOf,
  podMembersOf,
  requiredMembersOf,
  sidecarTasksOf,
  slotKeyOf,
  specOf,
  type View,
} from "../../../store/index.ts";
import type { SlotId } from "../slot-ref.ts";

/** Undefined: the service runs on its own. */
export function groupFactsOf(view: View, service: Service, spec: ServiceSpec, groups: View): GroupFacts | undefined {
  return isGrouped(view, spec) ? new GroupFacts(view, service, spec, groups) : undefined;
}

export class GroupFacts {
  /** Whether the service has one task for each task of its owner. A job keeps its own count. */
  readonly followsOwner: boolean;
  readonly owner: Service | undefined;
  readonly #view: View;
  /** The state from which the members and their node are read. */
  readonly #groups: View;
  readonly #service: Service;
  readonly #spec: ServiceSpec;
  readonly #mustMove = new Map<Task, boolean>();
  #knownMembers: readonly GroupMember[] | undefined;

  constructor(view: View, service: Service, spec: ServiceSpec, groups: View) {
    this.#view = view;
    this.#groups = groups;
    this.#service = service;
    this.#spec = spec;
    this.followsOwner = sidecarLabel.of(spec) !== undefined && !isJob(spec);
    this.owner = ownersOf(view, spec)[0];
  }

  get ownerSpec(): ServiceSpec | undefined {
    return this.owner && specOf(this.#view, this.owner);
  }

  /** The owner's tasks in one slot, or in all. */
  ownerTasks(slot?: SlotId): readonly Task[] {
    if (this.owner === undefined) return [];
    const tasks = this.#view.table("task");
    const serviceId = this.owner.id;
    return [...(slot ? tasks.by("slot", slotKeyOf({ ...slot, serviceId })) : tasks.by("service", serviceId))];
  }

  /** Whether the task must be replaced on another node: its group is there, or its sidecar fits only there. */
  mustMove(task: Task): boolean {
    // The task of a global service (slot 0) belongs to its node, and a job's task runs to its end.
    if (task.slot === 0 || !isOnNode(task) || isJob(this.#spec)) return false;
    const lacksRoom = (sidecar: Task): boolean => isLive(sidecar) && sidecar.wait?.fitsElsewhere === true;
    return this.#mustMove.getOrInsertComputed(
      task,
      () => sidecarTasksOf(this.#view, task).some(lacksRoom) || this.#isLeftBehind(task),
    );
  }

  /**
   * Whether a member with `volumes_from` lacks the container of this finished task, on the node that a new task would get.
   * Only a member's task that was created after the end counts, so each one causes at most one run.
   */
  isMissed(finished: Task): boolean {
    if (finished.slot === 0 || stateOf(finished) !== TaskState.COMPLETE || isJob(this.#spec)) return false;
    const nodeId = nodeOfGroup(this.#groups, this.#service.id, finished.slot)?.nodeId ?? "";
    return this.#tasksOn(nodeId, finished.slot).some(
      (task) => task.status?.awaitedServiceId === this.#service.id && createdAtMs(task) > statusAtMs(finished),
    );
  }

  /** Whether a member writes a directory on the task's node. */
  holdsDirectory({ slot, nodeId }: Task): boolean {
    return this.#tasksOn(nodeId, slot).some((task) => heldDirectoryOf(this.#view, task) !== undefined);
  }

  /**
   * Whether two pods of the slot would write to the only copy of a sidecar's data, or need its host port. A pod is a
   * task together with its sidecars.
   */
  hasExclusiveSidecar(slot: number): boolean {
    return podMembersOf(this.#view, this.#service.id).some(({ service, spec }) => {
      if (service.id === this.#service.id || isJob(spec)) return false;
      const hasExclusiveResource = (singleWriterDataOf(spec) ?? fixedHostPortOf(spec)) !== undefined;
      return hasExclusiveResource || isSingleWriterSlot(this.#view, service, slot);
    });
  }

  /** A task follows only once the new node has proven usable, and never stops for a node that would refuse it. */
  #isLeftBehind(task: Task): boolean {
    const view = this.#view;
    const target = nodeOfGroup(this.#groups, this.#service.id, task.slot);
    const node = view.table("node").get(target?.nodeId ?? "");
    if (node === undefined || node.id === task.nodeId || !isResponsive(node)) return false;
    // A task with data is where the rules for its data have put it.
    if (boundVolumesOf(view, task).length > 0 || heldDirectoryOf(view, task)) return false;
    if (this.#mayTakeRoomOfOthers(task)) return false;
    const there = this.#tasksOn(node.id, task.slot);
    // The new node has proven usable if the group's data is there, or a member has its container there.
    if (!target?.data && !there.some((each) => stateOf(each) >= TaskState.READY)) return false;
    if (this.#lacksDirectoryBeside(there, task)) return false;
    // A task of this service is already there, so the node accepts it. Otherwise the scheduler's filters decide.
    if (there.some(({ serviceId }) => serviceId === task.serviceId)) return true;
    const request = placementRequest(view, task.serviceId, this.#spec, task.networkIds);
    const from = view.table("node").get(task.nodeId);
    return firstFilterFailure(replacingOn(request, from ? [from] : []), nodeInfoOf(view, node)) === undefined;
  }

  /**
   * Whether the scheduler has chosen this task's node for its slot after it placed the tasks `there`. Then their node
   * lacks a directory, and every further replacement would be placed here again. A withdrawn replacement shows that too.
   */
  #lacksDirectoryBeside(there: readonly Task[], task: Task): boolean {
    // `groupEpoch` counts the group's changes of node. `filledFolders` are the slot's bind-mounted directories with
    // content.
    const epoch = Math.max(-1, ...there.map(({ groupEpoch = 0 }) => groupEpoch));
    return [...this.#view.table("task").by("slot", slotKeyOf(task))].some(
      ({ nodeId, filledFolders, groupEpoch = 0 }) =>
        nodeId === task.nodeId && filledFolders.length > 0 && groupEpoch > epoch,
    );
  }

  /**
   * Whether a member that this service can do without is between two tasks. Its node only seems to have capacity then.
   */
  #mayTakeRoomOfOthers({ slot }: Task): boolean {
    const required = requiredMembersOf(this.#view, this.#members, this.#service.id) ?? this.#members;
    return this.#members
      .filter((member) => !required.includes(member))
      .some((member) => memberTasksOf(this.#view, member, slot).some((each) => isLive(each) && !isRunning(each)));
  }

  #tasksOn(nodeId: string, slot: number): readonly Task[] {
    const tasks = this.#members.flatMap((member) => memberTasksOf(this.#view, member, slot));
    return tasks.filter((task) => task.nodeId === nodeId && isLive(task) && isOnNode(task));
  }

  /** Whether the task is away from its group. No event tells when the group's node has capacity for it. */
  isApart(task: Task): boolean {
    if (!isLive(task) || !isOnNode(task) || isJob(this.#spec)) return false;
    return (nodeOfGroup(this.#groups, this.#service.id, task.slot)?.nodeId ?? task.nodeId) !== task.nodeId;
  }

  get #members(): readonly GroupMember[] {
    return (this.#knownMembers ??= groupMembersOf(this.#groups, this.#service.id));
  }
}
