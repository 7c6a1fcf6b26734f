// Checks that no task starts away from its home unasked, and that no home changes without a cause. Pure. It reads the
// forms that workloads use, in the simplest way: one volume, and at most the service and the slot in its name.

import { NodeState, type Task, TaskState } from "../../../../src/gen/skep/v1/objects.ts";
import { PublishMode, type ServiceSpec } from "../../../../src/gen/skep/v1/specs.ts";
import { HomeCopyState, MovePhase, type Volume } from "../../../../src/gen/skep/v1/volume.ts";
import { isOnNode, keptMountsOf, settingOf } from "../../../../src/model/index.ts";
import { type RowChange, specOf, taskSpecOf, type View } from "../../../../src/store/index.ts";

const slotTemplate = "{{.Task.Slot}}";

/** `part` wrote `changes`; `view` includes them. */
export function homeViolations(part: string, changes: readonly RowChange[], view: View): readonly string[] {
  if (part === "mover") return changes.flatMap((change) => earlyMove(change, view) ?? []);
  if (part !== "scheduler") return [];
  const wrong: string[] = [];
  for (const change of changes) {
    if (change.table === "task" && change.row?.status?.state === TaskState.ASSIGNED) {
      const problem = placementProblem(change.row, view);
      if (problem !== undefined) wrong.push(`task ${change.id} was given node ${change.row.nodeId}, but ${problem}`);
    } else if (change.table === "volume" && change.previous && change.row?.home !== change.previous.home) {
      if (!mayChange(change.previous)) wrong.push(`volume ${change.id} lost its home ${change.previous.home}`);
    }
  }
  return wrong;
}

/** The node on which the task belongs; undefined: it may run anywhere. */
export function homeOf(task: Task, view: View): string | undefined {
  const use = volumeUse(task, view);
  const row = use && view.table("volume").get(use.name);
  if (use === undefined || row === undefined || row.home === "") return undefined;
  const isScaledUp = use.isReplicated && use.isWritten && !use.isOnlyCopy && row.service === use.spec.annotations?.name;
  return isScaledUp && task.slot !== Math.max(1, row.slot) ? undefined : row.home;
}

/** Whether the task is on its home and follows its data, so that neither a drain nor a constraint takes it away. */
export function staysUntilMoved(task: Task, view: View): boolean {
  return homeOf(task, view) === task.nodeId && policyOf(task, view) === "follow";
}

/** Whether the task's volume is in the last pass of a copy, for which its tasks stop. */
export function isSwitching(task: Task, view: View): boolean {
  const row = view.table("volume").get(volumeUse(task, view)?.name ?? "");
  return row?.home === task.nodeId && row.move?.phase === MovePhase.SWITCHING;
}

/** Whether the slot alone writes its volume, or kept the volume's home when its service grew. */
export function hasOneWriter(task: Task, view: View): boolean {
  const spec = currentSpec(task, view);
  const mount = keptMountsOf(spec)[0] ?? spec.task?.container?.mounts[0];
  if (!mount?.source || mount.readOnly || (spec.annotations?.labels["skep.data.writers"] ?? "one") !== "one")
    return false;
  if (volumeUse(task, view, spec)?.isTogether) return false;
  const row = view.table("volume").get(mount.source);
  const keptHome = row !== undefined && row.service === spec.annotations?.name && task.slot === Math.max(1, row.slot);
  return keptHome || spec.mode?.$case === "global" || volumeUse(task, view, spec)?.isOnlyCopy === true;
}

/** A home changes only in the last phase of a move, when no task can write to the old copy any more. */
function earlyMove(change: RowChange, view: View): string | undefined {
  if (change.table !== "volume" || !change.previous || change.row?.home === change.previous.home) return undefined;
  const { id, home, move } = change.previous;
  if (move === undefined && isOutOfReach(change.previous, view)) return undefined;
  if (move?.phase !== MovePhase.SWITCHING || move.to !== change.row?.home)
    return `volume ${id} moved without a last pass`;
  const left = [...view.table("task").by("node", home)].find(
    (task) => isOnNode(task) && volumeUse(task, view)?.name === id,
  );
  return left && `volume ${id} left ${home}, where task ${left.id} may still run`;
}

/** Only then may a restore give the volume another home. */
function isOutOfReach({ home, copy }: Volume, view: View): boolean {
  const isLost = copy?.state === HomeCopyState.MISSING || copy?.state === HomeCopyState.REPLACED;
  return isLost || (view.table("node").get(home)?.status?.state ?? NodeState.DOWN) === NodeState.DOWN;
}

export function policyOf(task: Task, view: View): string {
  const { annotations } = currentSpec(task, view);
  return annotations?.labels["skep.data"] || settingOf("data-policy", view.cluster, annotations?.name);
}

function placementProblem(task: Task, view: View): string | undefined {
  const use = volumeUse(task, view);
  if (use === undefined) return undefined;
  const row = view.table("volume").get(use.name);
  // A `service run` follows a home, and makes none.
  const needsHome = use.isOnlyCopy && !view.table("service").get(task.serviceId)?.oneOffOf;
  if (row === undefined) return needsHome ? `its volume ${use.name} got no home` : undefined;
  const home = homeOf(task, view);
  if (home === undefined || home === task.nodeId) return undefined;
  const isGivenUp = row.keptAt !== undefined && !use.spec.task?.container?.mounts.length && isOutOfReach(row, view);
  const hasWarning = (policyOf(task, view) === "prefer" || isGivenUp) && row.warning !== undefined;
  return hasWarning ? undefined : `its volume ${use.name} is on ${home}`;
}

/** The scheduler changes a home only for a task under prefer, or for a copy that it could not ask for before. */
function mayChange({ home, successor, copies, isUnverified }: Volume): boolean {
  return home === "" || successor !== "" || copies.some(({ isUnasked }) => isUnasked) || isUnverified;
}

interface VolumeUse {
  readonly name: string;
  readonly spec: ServiceSpec;
  readonly isReplicated: boolean;
  readonly isWritten: boolean;
  readonly isOnlyCopy: boolean;
  /** Several replicas share the volume on its home. */
  readonly isTogether: boolean;
}

function volumeUse(task: Task, view: View, mounting = taskSpecOf(view, task)): VolumeUse | undefined {
  const mount = keptMountsOf(mounting)[0] ?? mounting.task?.container?.mounts[0];
  if (!mount?.source) return undefined;
  const spec = currentSpec(task, view);
  const { mode } = spec;
  const hasSlot = mount.source.includes(slotTemplate);
  if ((mode?.$case !== "replicated" && mode?.$case !== "replicatedJob") || (hasSlot && task.slot === 0))
    return undefined;
  const slots = mode.$case === "replicated" ? mode.value.replicas : mode.value.totalCompletions;
  const hasHostPort = spec.endpoint?.ports.some((port) => port.publishMode === PublishMode.HOST && port.publishedPort);
  const hasSlotData = spec.task?.container?.mounts.some(
    ({ source, readOnly }) => !readOnly && source.includes(slotTemplate),
  );
  const spreads = hasSlotData || hasHostPort || !!spec.task?.placement?.maxReplicas;
  const isAsked =
    spec.isPinned === true ||
    spec.sharesVolumes === true ||
    spec.annotations?.labels["skep.data.writers"] === "replicas";
  const isTogether = mode.$case === "replicated" && slots > 1 && isAsked && !spreads;
  return {
    isTogether,
    name: mount.source
      .replace(slotTemplate, String(task.slot))
      .replace("{{.Service.Name}}", spec.annotations?.name ?? ""),
    spec,
    isReplicated: mode.$case === "replicated",
    isWritten: !mount.readOnly,
    isOnlyCopy: !mount.readOnly && (hasSlot || slots <= 1 || isTogether),
  };
}

function currentSpec(task: Task, view: View): ServiceSpec {
  const service = view.table("service").get(task.serviceId);
  return service === undefined ? taskSpecOf(view, task) : specOf(view, service);
}
