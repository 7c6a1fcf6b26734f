// Checks that no feature lowers a service's healthy tasks below what its update rules allow. It looks at each order to
// stop the last healthy task of a slot on a sound node. Faults, drains and the last pass of a copy are not its concern.

import { millis } from "../../../../src/base/index.ts";
import { NodeState, type Service, type Task, TaskState, UpdateState } from "../../../../src/gen/skep/v1/objects.ts";
import { NodeAvailability, UpdateOrder } from "../../../../src/gen/skep/v1/specs.ts";
import { deepEqual, isReady, replicasOf } from "../../../../src/model/index.ts";
import { type RowChange, slotKeyOf, specOf, taskSpecOf, type View } from "../../../../src/store/index.ts";
import { isCanary } from "../../../support/tasks.ts";
import { hasLostOwner, hasRefusedSidecar, hasWritingSidecar, stopsForGroup } from "./groups.ts";
import { hasOneWriter, isSwitching } from "./homes.ts";
import { satisfiesAll } from "./placement.ts";

export class HealthyCheck {
  /** By service: the tasks that are to fill the slots which the present update, or a feature, has emptied. */
  readonly #filling = new Map<string, { readonly update: string; readonly taskIds: readonly string[] }>();
  /** By service: the version of the spec under which the autoscaler last changed the replicas. */
  readonly #autoscaledAt = new Map<string, number>();

  /** `part` wrote `changes`; `view` includes them. */
  written(part: string, changes: readonly RowChange[], view: View): readonly string[] {
    if (part === "autoscaler") return changes.flatMap((change) => this.#autoscaled(change, view) ?? []);
    const stops = changes.flatMap((change) => emptiedBy(change, view) ?? []);
    return [...new Set(stops.map(({ serviceId }) => serviceId))].flatMap((id) => {
      const service = view.table("service").get(id);
      const own = stops.filter(({ serviceId }) => serviceId === id);
      if (service === undefined) return [];
      const isAutoscaled = this.#autoscaledAt.get(id) === service.specVersion;
      const wrong = scaleViolation(service, own, isAutoscaled, view) ?? this.#replaceViolation(service, own, view);
      return wrong ? [`${service.name} ${wrong}`] : [];
    });
  }

  #autoscaled(change: RowChange, view: View): string | undefined {
    if (change.table !== "service" || !change.row || !change.previous) return undefined;
    const { row, previous } = change;
    if (deepEqual(specOf(view, row).mode, specOf(view, previous).mode)) return undefined;
    this.#autoscaledAt.set(row.id, row.specVersion);
    const state = row.updateStatus?.state;
    const isPaused = state === UpdateState.PAUSED || state === UpdateState.ROLLBACK_PAUSED;
    if (isPaused && !row.updateStatus?.canary && !row.updateStatus?.isPausedByUser)
      return `${row.name} was autoscaled after its update failed`;
    const isUpdating = isPaused || state === UpdateState.UPDATING || state === UpdateState.ROLLBACK_STARTED;
    const shrinks = (replicasOf(specOf(view, row)) ?? 0) < (replicasOf(specOf(view, previous)) ?? 0);
    return isUpdating && shrinks ? `${row.name} was scaled down during an update` : undefined;
  }

  #replaceViolation(service: Service, stops: readonly Task[], view: View): string | undefined {
    const replaced = stops.filter((task) => !isScaledAway(task));
    const [first] = replaced;
    if (first === undefined) return undefined;
    const status = service.updateStatus;
    if (status?.canary) return `lost the old task ${first.id} while canaries wait`;
    const spec = specOf(view, service);
    const config = status?.state === UpdateState.ROLLBACK_STARTED ? spec.rollback : spec.update;
    if (config?.order === UpdateOrder.START_FIRST && !hasOneWriter(first, view) && !hasWritingSidecar(first, view))
      return `lost task ${first.id} before its replacement ran`;
    const update = `${service.revision} ${millis(status?.startedAt)}`;
    const earlier = this.#filling.get(service.id);
    // A write that a crash lost is made again, so a task may come twice.
    const taskIds = [
      ...new Set([
        ...(earlier?.update === update ? earlier.taskIds.filter((id) => isOnItsWay(id, view)) : []),
        ...replaced.map((task) => slotOf(task, view).find(isWanted)?.id ?? task.id),
      ]),
    ];
    this.#filling.set(service.id, { update, taskIds });
    const parallelism = config?.parallelism ?? 1;
    if (parallelism === 0 || taskIds.length <= parallelism) return undefined;
    return `has ${taskIds.length} slots stopped, with a parallelism of ${parallelism}`;
  }
}

/** Reports an autoscaler that stops healthy tasks. A user may scale to any number, by Docker's rules. */
function scaleViolation(
  service: Service,
  stops: readonly Task[],
  isAutoscaled: boolean,
  view: View,
): string | undefined {
  const { mode } = specOf(view, service);
  if (mode?.$case !== "replicated" || !stops.some(isScaledAway)) return undefined;
  const tasks = [...view.table("task").by("service", service.id)].filter((task) => isWanted(task) && !isCanary(task));
  const kept = isAutoscaled ? tasks.filter(isHealthy) : tasks;
  // An update in the same write may stop a task that the scale-down kept. The update's rules evaluate that.
  const replaced = stops.filter((task) => !isScaledAway(task));
  const slots = new Set([...kept, ...replaced].map(({ slot }) => slot)).size;
  return slots < mode.value.replicas ? `was scaled down to ${slots} of ${mode.value.replicas} tasks` : undefined;
}

/** The task, if the change told the last healthy task of a slot to stop and nothing forced that. */
function emptiedBy(change: RowChange, view: View): Task | undefined {
  if (change.table !== "task" || !change.row || !change.previous) return undefined;
  const { row, previous } = change;
  const service = view.table("service").get(row.serviceId);
  if (!service || !isHealthy(previous) || isWanted(row) || row.jobIteration !== undefined) return undefined;
  // `skep move back` stops all tasks of the service that it holds, and so does `stack stop`.
  if (service.imported?.isHeld || service.stoppedAt) return undefined;
  const node = view.table("node").get(row.nodeId);
  if (node?.status?.state !== NodeState.READY || node.spec?.availability === NodeAvailability.DRAIN) return undefined;
  // A pod that lacks a sidecar, or that does not serve yet, has no healthy task to lose.
  if (hasLostOwner(row, view) || stopsForGroup(row, view) || hasRefusedSidecar(row, view)) return undefined;
  if (view.table("task").get(row.ownerTaskId ?? "")?.status?.state === TaskState.STARTING) return undefined;
  const specs = [taskSpecOf(view, row), specOf(view, service)];
  if (isSwitching(row, view) || specs.some((spec) => !satisfiesAll(spec, node))) return undefined;
  return slotOf(row, view).some(isHealthy) ? undefined : row;
}

const slotOf = (task: Task, view: View): readonly Task[] => [...view.table("task").by("slot", slotKeyOf(task))];
const isWanted = (task: Task): boolean => task.desiredState <= TaskState.COMPLETE;
const isScaledAway = (task: Task): boolean => task.desiredState === TaskState.REMOVE;
const isSilent = ({ outage }: Task): boolean => outage !== undefined && outage.endedAt === undefined;

/** Whether the task serves. A canary does not count, because a rollback may end it at any time. */
function isHealthy(task: Task): boolean {
  return isWanted(task) && isReady(task) && !isCanary(task) && !isSilent(task);
}

/**
 * Whether a task is about to run. A task on a node that is down is not, also in the moment before the orchestrator
 * marks or stops it. Nor is a task that waits for a node which a user has paused.
 */
function isOnItsWay(taskId: string, view: View): boolean {
  const task = view.table("task").get(taskId);
  if (task === undefined || !isWanted(task) || isSilent(task) || task.restart?.overdueAt) return false;
  const node = view.table("node").get(task.nodeId);
  const state = task.status?.state ?? TaskState.NEW;
  if (node?.status?.state === NodeState.DOWN) return false;
  if (node?.spec?.availability === NodeAvailability.PAUSE && state < TaskState.ASSIGNED) return false;
  return state < TaskState.RUNNING;
}
