// Tells what a planned change does to the data of the tasks that it replaces.

import type { DataStep, PlannedData } from "../../../docker/index.ts";
import type { Service, Task } from "../../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { type Volume, VolumeMove } from "../../../gen/skep/v1/volume.ts";
import {
  copyTransitions,
  hasLocalMounts,
  hasOneSlot,
  isBindDirectory,
  isGlobal,
  localDataOf,
  nodesInUseOf,
} from "../../../model/index.ts";
import type { PlannedPlacement } from "../../../scheduler/index.ts";
import {
  dataUserForSpec,
  isBoundToHome,
  isGrouped,
  slotsWithData,
  type Transaction,
  taskSpecOf,
  volumesToMove,
} from "../../../store/index.ts";
import { isLive, type MoveFacts, movesWith, plannedMove } from "../../volumes/mover/index.ts";
import { compareNatural, hostname, slotName } from "../names.ts";
import type { TaskToPlace } from "../trial.ts";
import { volumesListedMax } from "./data.ts";

/** The most moves that one plan simulates, because each ranks every node. Further volumes appear as waiting. */
const movesTriedMax = 100;
const worstFirst: readonly DataStep["Effect"][] = [
  "left behind",
  "waits",
  "cannot move",
  "unused",
  "copied",
  "new",
  "stays",
];

type BlockedMoves = Map<string, ReturnType<typeof plannedMove>>;

/** Keyed by the *draft*: the transaction, never committed, in which all services of a plan simulate their changes. */
const blockedByPlan = new WeakMap<Transaction, BlockedMoves>();

/** One for each plan. */
export class DataPlanner {
  readonly #draft: Transaction;
  readonly #facts: MoveFacts;
  readonly #steps: DataStep[] = [];
  /** The former *home* of each volume that moved in the draft: the node that has its data. */
  readonly #movedFrom = new Map<string, string>();
  /** The move that has failed for each volume, so that a *group* of volumes that move together is tried once. */
  readonly #blocked: BlockedMoves;
  #tries = 0;

  constructor(draft: Transaction, facts: MoveFacts) {
    this.#blocked = blockedByPlan.getOrInsertComputed(draft, () => new Map());
    this.#draft = draft;
    this.#facts = facts;
  }

  /** The worst effects come first. Empty: no data is concerned. */
  get planned(): PlannedData {
    const rank = ({ Effect }: DataStep): number => worstFirst.indexOf(Effect);
    const steps = this.#steps.toSorted((a, b) => rank(a) - rank(b) || compareNatural(a.Volume, b.Volume));
    const DataLeftOut = Math.max(0, steps.length - volumesListedMax);
    return steps.length === 0 ? {} : { Data: steps.slice(0, volumesListedMax), DataLeftOut };
  }

  /** Gives the volumes that follow these tasks their next home in the draft. Returns the tasks that can be replaced. */
  move<T extends Pick<Task, "serviceId" | "slot" | "nodeId">>(
    service: Service,
    spec: ServiceSpec,
    tasks: readonly T[],
  ): readonly T[] {
    if (!hasLocalMounts(spec) && !isGrouped(this.#draft, spec)) return tasks;
    return tasks.filter((task) => {
      const [volume] = volumesToMove(this.#draft, spec, task);
      if (volume === undefined) return true;
      const known = this.#blocked.get(volume.id);
      if (known === undefined && ++this.#tries > movesTriedMax) return true;
      const move = known ?? plannedMove(this.#draft, volume, this.#facts);
      const { group, to, blocker } = move;
      if (to === undefined) {
        if (!known) for (const { id } of movesWith(this.#draft, volume)) this.#blocked.set(id, move);
        this.#note("cannot move", volume, slotName(this.#draft, service.name, task), { Reason: blocker });
        // A placed task stays with its data, so it is not replaced. One without a node can be.
        return task.nodeId === "";
      }
      for (const each of group.volumes) {
        this.#movedFrom.set(each.id, each.home);
        // The move in the draft makes the next trial count the volume on its target.
        const moved = copyTransitions.homeChanged(each, this.#draft.table("node"), { by: "move", to: to.id });
        this.#draft.put("volume", {
          ...moved,
          copy: each.copy,
          move: VolumeMove.fromPartial({ id: "planned", to: to.id }),
        });
      }
      return true;
    });
  }

  /** The same for the slots that have no task. `home`: only the data on this node. */
  moveIdle(service: Service, spec: ServiceSpec, home?: string): void {
    const view = this.#draft;
    if (!hasLocalMounts(spec) || isGlobal(spec)) return;
    const live = new Set([...view.table("task").by("service", service.id)].filter(isLive).map(({ slot }) => slot));
    for (const slot of slotsWithData(view, service).filter((each) => !live.has(each))) {
      const idle = { serviceId: service.id, slot, nodeId: "" };
      const volumes = volumesToMove(view, spec, idle).filter((volume) => home === undefined || volume.home === home);
      if (volumes.length > 0) this.move(service, spec, [idle]);
      for (const { id } of volumes) {
        const row = view.table("volume").get(id);
        if (row && this.#movedFrom.has(id))
          this.#note("copied", row, slotName(view, service.name, idle), { To: hostname(view, row.home) });
      }
    }
  }

  /** Notes where each new task's data is, compared with the task's node. */
  placed(tasks: readonly TaskToPlace[], placements: readonly PlannedPlacement[]): void {
    const nodeIds = new Map(placements.map(({ taskId, nodeId }) => [taskId, nodeId]));
    for (const task of tasks)
      if (task.slot > 0 && hasLocalMounts(task.spec)) this.#placed(task, nodeIds.get(task.taskId));
  }

  /**
   * Notes the data that these tasks have, and that the new `spec` does not mount. Without one, their slots are removed.
   */
  dropped(service: Service, tasks: readonly Task[], spec: ServiceSpec | undefined): void {
    const view = this.#draft;
    for (const task of tasks) {
      const taskSpec = taskSpecOf(view, task);
      if (!hasLocalMounts(taskSpec)) continue;
      const kept = new Set(spec ? localDataOf(spec, service.id, task.slot).map(({ id }) => id) : []);
      for (const { id, isOnlyCopy } of localDataOf(taskSpec, service.id, task.slot)) {
        const row = view.table("volume").get(id);
        if (row?.home && isOnlyCopy && !kept.has(id)) this.#note("unused", row, slotName(view, service.name, task));
      }
    }
  }

  #placed(task: TaskToPlace, nodeId: string | undefined): void {
    const view = this.#draft;
    const user = dataUserForSpec(view, task, task.spec);
    for (const data of user.data) {
      const row = view.table("volume").get(data.id);
      // No node is known to have this data, so a volume starts empty.
      if (!row?.home || row.copy?.isAbsent) {
        if (data.isOnlyCopy && !isBindDirectory(data.id))
          this.#steps.push({ Volume: data.id, Task: task.name, Effect: "new" });
        if (nodeId !== undefined && data.isWritten && hasOneSlot(task.spec))
          this.#noteUnhomed(data.id, task.name, nodeId);
      } else if (isBoundToHome(view, user, data, row)) {
        // The data exists, and this slot is the one that uses it.
        const To = nodeId === undefined ? undefined : hostname(view, nodeId);
        this.#note(this.#effectOf(row, nodeId), row, task.name, To === undefined ? {} : { To });
      }
    }
  }

  /**
   * Notes the files that a task leaves behind in a project's directory without a home. Such a task may start on any
   * node that has a clone of the project.
   */
  #noteUnhomed(id: string, Task: string, nodeId: string): void {
    const view = this.#draft;
    const replicas = isBindDirectory(id) && view.table("replicaCopies").get(id);
    const inUse = replicas ? nodesInUseOf(replicas) : [];
    for (const from of inUse.filter((each) => each !== nodeId && view.table("node").get(each)))
      this.#steps.push({
        Volume: id,
        Task,
        Effect: "left behind",
        From: hostname(view, from),
        To: hostname(view, nodeId),
      });
  }

  #effectOf({ id, home }: Volume, nodeId: string | undefined): DataStep["Effect"] {
    if (nodeId === undefined) return "waits";
    if (nodeId !== home) return "left behind";
    return this.#movedFrom.has(id) ? "copied" : "stays";
  }

  #note(Effect: DataStep["Effect"], row: Volume, Task: string, more: Pick<DataStep, "To" | "Reason"> = {}): void {
    const home = this.#movedFrom.get(row.id) ?? row.home;
    const From = this.#draft.table("node").get(home) ? hostname(this.#draft, home) : row.hostname || home;
    this.#steps.push({ Volume: row.id, Task, Effect, From, ...more });
  }
}
