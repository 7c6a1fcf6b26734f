// Checks how many containers run at once in a slot or, for a global service, on a node. It is one, or two while
// start-first overlaps them. A job's execution may run no more than max-concurrent in total. Containers on a node that
// was given up do not count, because nobody can reach them. A task counts again once its node is back and keeps it.

import { append, millis } from "../../../../src/base/index.ts";
import { type Node, NodeState, type Task, TaskState } from "../../../../src/gen/skep/v1/objects.ts";
import { type ServiceSpec, UpdateOrder } from "../../../../src/gen/skep/v1/specs.ts";
import { type RowChange, revisionId, slotKeyOf, type View } from "../../../../src/store/index.ts";
import { isCanary } from "../../../support/tasks.ts";
import type { SimContainer } from "../containers.ts";

/** The leader waits no longer than this for a task to stop (orchestrator O2). */
const stopWaitMaxMs = 60_000;

/** The time of a check. */
export interface Instant {
  /** The time of the run. */
  readonly nowMs: number;
  readonly wallMs: number;
  /** How far any machine's clock has run ahead. */
  readonly gainedMs: number;
}

export class SlotsCheck {
  /** Tasks that were on a node when it was given up, and that were not kept since. */
  readonly #onDownNode = new Set<string>();
  /** Rejected and dismissed tasks, for which the leader does not wait. Each may run until its node learns that it must stop. */
  readonly #writtenOff = new Set<string>();
  /** By promoted canary: the tasks that its slot had at the promotion. It runs beside them until they have stopped. */
  readonly #promotedBeside = new Map<string, readonly string[]>();
  /** When each task was made. */
  readonly #createdAt = new Map<string, Instant>();

  committed(changes: readonly RowChange[], view: View, instant: Instant): void {
    for (const change of changes) {
      if (change.table === "task" && isCanary(change.previous) && change.row && !isCanary(change.row))
        this.#promotedBeside.set(
          change.id,
          otherTasksOfSlot(change.row, view).map(({ id }) => id),
        );
      if (change.table === "task" && !change.previous) this.#createdAt.set(change.id, instant);
      if (change.table === "task" && !change.row) this.#createdAt.delete(change.id);
      if (change.table === "node" && isGivenUp(change.row)) this.#markNodeDown(change.id, view);
      if (change.table === "task" && change.row?.status?.state === TaskState.REJECTED) this.#writtenOff.add(change.id);
    }
    for (const id of this.#onDownNode) {
      const task = view.table("task").get(id);
      if (task && isKept(task, view)) this.#countAgain(task, view);
    }
  }

  check(containers: readonly SimContainer[], view: View, instant: Instant): readonly string[] {
    const wrong: string[] = [];
    const slots = new Map<string, Task[]>();
    const jobs = new Map<string, number>();
    for (const { taskId, host, isRunning } of containers) {
      if (!isRunning || this.#onDownNode.has(taskId) || this.#writtenOff.has(taskId)) continue;
      const task = view.table("task").get(taskId);
      if (task === undefined) {
        wrong.push(`a container runs on ${host} for task ${taskId}, which is gone`);
        this.#writtenOff.add(taskId);
        continue;
      }
      // Each task of an owner has its own sidecars.
      const key = `${slotOf(task, view)}${task.ownerTaskId ? ` beside ${task.ownerTaskId}` : ""}`;
      append(slots, key, task);
      if (isOfPresentRun(task, view)) jobs.set(task.serviceId, (jobs.get(task.serviceId) ?? 0) + 1);
    }
    for (const [serviceId, count] of jobs) {
      const max = maxConcurrent(serviceId, view);
      if (count > max) wrong.push(`job ${serviceId} runs ${count} at once, and not ${max}`);
    }
    for (const [key, tasks] of slots) {
      const hasCanary = tasks.some((task) => this.#isCanaryBeside(task, tasks));
      const max = Math.max(...tasks.map((task) => allowedTaskCount(task, view))) + Number(hasCanary);
      const counted = tasks.filter((task) => !this.#hasStopWaitExpired(task, tasks, instant));
      if (counted.length > max) wrong.push(`slot ${key} runs ${counted.map(({ id }) => id).join(" and ")}`);
    }
    return wrong;
  }

  #isCanaryBeside(task: Task, slot: readonly Task[]): boolean {
    return isCanary(task) || slot.some(({ id }) => this.#promotedBeside.get(task.id)?.includes(id));
  }

  /** Whether the task was told to stop, and its successor has waited long enough for that. */
  #hasStopWaitExpired(task: Task, slot: readonly Task[], instant: Instant): boolean {
    return (
      task.desiredState >= TaskState.SHUTDOWN &&
      slot.some((other) => other.id !== task.id && this.#waitedMs(other, instant) > stopWaitMaxMs)
    );
  }

  /** The wait as any leader's clock may have measured it. */
  #waitedMs({ id, meta }: Task, { nowMs, wallMs, gainedMs }: Instant): number {
    const created = this.#createdAt.get(id);
    const byWallMs = wallMs - millis(meta?.createdAt);
    return created ? Math.max(byWallMs, nowMs - created.nowMs) + gainedMs - created.gainedMs : byWallMs;
  }

  #markNodeDown(nodeId: string, view: View): void {
    for (const task of view.table("task").by("node", nodeId)) this.#onDownNode.add(task.id);
  }

  /** Counts the task of a node that has returned. */
  #countAgain(task: Task, view: View): void {
    // The replacements that the outage began are dismissed now, but their nodes may have started them already.
    this.#onDownNode.delete(task.id);
    for (const other of otherTasksOfSlot(task, view))
      if (other.desiredState > TaskState.COMPLETE) this.#writtenOff.add(other.id);
  }
}

function isGivenUp(node: Node | undefined): boolean {
  return node === undefined || node.status?.state === NodeState.DOWN;
}

function otherTasksOfSlot(task: Task, view: View): readonly Task[] {
  return [...view.table("task").by("slot", slotKeyOf(task))].filter(({ id }) => id !== task.id);
}

/** Whether the task's node is back, and the task is to go on there. */
function isKept({ nodeId, desiredState, outage }: Task, view: View): boolean {
  const isBack = view.table("node").get(nodeId)?.status?.state === NodeState.READY;
  return isBack && desiredState <= TaskState.COMPLETE && (outage === undefined || outage.endedAt !== undefined);
}

/** In a global service each node is a slot. Executions of a job are counted separately. */
function slotOf({ serviceId, slot, nodeId, jobIteration }: Task, view: View): string {
  const isGlobal = modeOf(serviceId, view)?.startsWith("global") ?? slot === 0;
  return `${serviceId}/${isGlobal ? nodeId : slot}${jobIteration === undefined ? "" : `/${jobIteration}`}`;
}

/** Whether the task belongs to the job's current execution. */
function isOfPresentRun({ serviceId, jobIteration }: Task, view: View): boolean {
  if (modeOf(serviceId, view) !== "replicatedJob") return false;
  return (jobIteration ?? 0) === (view.table("service").get(serviceId)?.jobStatus?.iteration ?? 0);
}

function maxConcurrent(serviceId: string, view: View): number {
  const mode = specNow(serviceId, view)?.mode;
  return mode?.$case === "replicatedJob" ? mode.value.maxConcurrent : Number.POSITIVE_INFINITY;
}

function modeOf(serviceId: string, view: View): NonNullable<ServiceSpec["mode"]>["$case"] | undefined {
  return specNow(serviceId, view)?.mode?.$case;
}

function specNow(serviceId: string, view: View): ServiceSpec | undefined {
  const service = view.table("service").get(serviceId);
  return service && view.table("revision").get(revisionId(serviceId, service.revision))?.spec;
}

function allowedTaskCount(task: Task, view: View): number {
  const service = view.table("service").get(task.serviceId);
  const specs = [task.revision, service?.revision].map((number) =>
    number === undefined ? undefined : view.table("revision").get(revisionId(task.serviceId, number))?.spec,
  );
  const startsFirst = ({ update, sites }: ServiceSpec): boolean =>
    update === undefined || update.isOrderUnset ? sites !== undefined : update.order === UpdateOrder.START_FIRST;
  return specs.some((spec) => spec && startsFirst(spec)) ? 2 : 1;
}
