// Decides whether a drained node's host can be switched off. Pure. It can once all of this holds:
// - The other managers have a quorum without it.
// - No service needs a volume on it, and no move can still bring one back.
// - Its tasks have stopped, and their replacements have run for their monitor time.
//
// A step is `blocked` if only a user can help, or if Skep has already tried and failed.

import { millis } from "../../base/index.ts";
import type { DrainStatus, DrainStep } from "../../docker/index.ts";
import { type Node, NodeState, type Service, type Task } from "../../gen/skep/v1/objects.ts";
import { NodeAvailability, NodeRole } from "../../gen/skep/v1/specs.ts";
import { MovePhase, type Volume } from "../../gen/skep/v1/volume.ts";
import {
  createdAtMs,
  dataLabel,
  dataName,
  dataPolicyOf,
  drainMonitorMs,
  hasChosenPrefer,
  hasFailed,
  hasLocalMounts,
  isJob,
  isLive,
  isOnNode,
  isRunning,
  isWanted,
  nodeName,
  replacedIdOf,
  replacementOf,
  roleOf,
  statusAtMs,
  type VolumeMoves,
} from "../../model/index.ts";
import { slotKey, specOf, startTimeoutMsOf, type View, volumesToMove } from "../../store/index.ts";
import type { Control, ManagerStatus } from "../control/index.ts";
import { groupToMove, mustLeave } from "../volumes/mover/index.ts";
import { failuresOf } from "./explain/failures.ts";
import { hostname, slotName } from "./names.ts";

/** The most steps in the status of a drain; blocked ones come first. */
const stepsMax = 50;
/**
 * A replacement may fail once or twice while its database moves.
 * @limit Nodes: failures of a replacement after which `node update --wait` fails
 */
const failuresMax = 3;
/** @limit Nodes: time that `node update --wait` gives a replacement to start, or its own startup timeout if longer */
const startMaxMs = 10 * 60_000;
const worstFirst: readonly DrainStep["State"][] = ["blocked", "waiting", "stays"];

interface DrainFacts {
  readonly view: View;
  readonly node: Node;
  readonly managers: ReadonlyMap<string, ManagerStatus>;
  readonly moves: Pick<VolumeMoves, "progressOf">;
  readonly nowMs: number;
}

/** For a node that is not drained, only the quorum is checked. */
export function drainStatus(
  control: Pick<Control, "managerStatuses">,
  request: Omit<DrainFacts, "managers">,
): DrainStatus {
  const facts = { ...request, managers: control.managerStatuses.all() };
  const IsDrained = facts.node.spec?.availability === NodeAvailability.DRAIN;
  const steps = [...quorumSteps(facts), ...(IsDrained ? [...volumeSteps(facts), ...taskSteps(facts)] : [])];
  const sorted = steps.sort((a, b) => worstFirst.indexOf(a.State) - worstFirst.indexOf(b.State));
  return { IsDrained, Steps: sorted.slice(0, stepsMax), LeftOut: Math.max(0, steps.length - stepsMax) };
}

const blocked = (Message: string): DrainStep => ({ State: "blocked", Message });
const waiting = (Message: string): DrainStep => ({ State: "waiting", Message });
/** Something that remains on the node or stays down, but does not keep the host from being switched off. */
const stays = (Message: string): DrainStep => ({ State: "stays", Message });

function quorumSteps({ view, node, managers }: DrainFacts): readonly DrainStep[] {
  const voters = [...managers].filter(([, { isLearner }]) => !isLearner);
  const others = voters.filter(([id]) => id !== node.id);
  const silent = others.flatMap(([id, { reachability }]) => (reachability === "reachable" ? [] : hostname(view, id)));
  const isVoter = others.length < voters.length;
  const keepsQuorum = 2 * (others.length - silent.length) > voters.length;
  if (!isVoter || keepsQuorum) return [];
  const name = nodeName(node);
  const lost = `the managers would lose their quorum without ${name}`;
  if (silent.length > 0) return [blocked(`${lost}: bring back ${silent.join(", ")} first`)];
  if (others.length === 0) return [blocked(`${name} is the only manager: promote another node, and demote this one`)];
  if (node.spec?.desiredRole === NodeRole.WORKER) return [waiting(`demoting ${name}`)];
  return [blocked(`${lost}: run 'skep node demote ${name}', or promote a third manager`)];
}

function volumeSteps(facts: DrainFacts): readonly DrainStep[] {
  const { view, node } = facts;
  return [...view.table("volume").all()].flatMap((volume) => {
    const { id, home, move, arrival } = volume;
    // A volume's home is the node that has its data. `arrival` is set after a move, while that can still be undone.
    if (move && [home, move.to].includes(node.id)) return moveStep(facts, volume, move);
    if (home === node.id) return homeStep(facts, volume);
    return arrival?.from === node.id
      ? waiting(`starting the tasks of the ${dataName(id)} on ${hostname(view, home)}`)
      : [];
  });
}

function moveStep({ view, moves }: DrainFacts, { id, home }: Volume, move: NonNullable<Volume["move"]>): DrainStep {
  const data = dataName(id);
  const to = hostname(view, move.to);
  // A backup or restore stops the volume's writers with a move to the node where it already is.
  if (move.to === home) return waiting(`waiting for a backup or restore of the ${data}`);
  const last = move.undoes ? `moving the ${data} back to ${to}` : `copying the last changes of the ${data} to ${to}`;
  const { doneBytes: DoneBytes = 0, totalBytes: TotalBytes = 0 } = moves.progressOf(move.id) ?? {};
  return {
    ...waiting(move.phase === MovePhase.COPYING ? `copying the ${data} to ${to}` : last),
    DoneBytes,
    TotalBytes,
  };
}

/** For a volume on the node that is not moving. */
function homeStep({ view, node }: DrainFacts, volume: Volume): DrainStep {
  const data = dataName(volume.id);
  const name = nodeName(node);
  if (mustLeave(view, volume)) {
    const { failure } = volume;
    // After a user's own move, or a target that lacked something, the mover tries the next node at once.
    const hadUnfitTarget = failure !== undefined && failure.to !== "" && failure.count === 0;
    if (!failure || failure.isRequested || hadUnfitTarget) return waiting(`preparing the move of the ${data}`);
    const what = failure.to === "" ? `cannot leave ${name}` : `did not move to ${hostname(view, failure.to)}`;
    return blocked(`the ${data} ${what}: ${failure.message}`);
  }
  // The volume will not move. That blocks the drain if a replica needs it, unless its service has chosen the data
  // policy `prefer`, and so may start elsewhere without it.
  const user = groupToMove(view, volume).users.find(
    ({ slot, ids, spec }) => slot > 0 && ids.has(volume.id) && !hasChosenPrefer(spec, view.cluster),
  );
  if (user === undefined) return stays(`the ${data} stays on ${name}`);
  const isPinned = dataPolicyOf(user.spec, view.cluster) === "pin";
  const advice = isPinned ? `and has ${dataLabel}=pin` : "see 'skep volume ls'";
  const why = isDown(node) ? "which is down" : advice;
  return blocked(`${user.service.name} needs the ${data} on ${name}, ${why}`);
}

function taskSteps(facts: DrainFacts): readonly DrainStep[] {
  const { view } = facts;
  const slots = new Map<string, Task>();
  for (const task of view.table("task").all())
    if (isAffected(facts, task)) slots.getOrInsertComputed(slotKey(task.serviceId, task.slot, task.nodeId), () => task);
  return [...slots].flatMap(([key, task]) => {
    const service = view.table("service").get(task.serviceId);
    return (service && slotStep(facts, service, task, [...view.table("task").by("slot", key)])) ?? [];
  });
}

/** Whether the task is on the node, or has to complete its drain. */
function isAffected({ view, node }: DrainFacts, task: Task): boolean {
  if (task.nodeId === node.id) return isOnNode(task);
  if (task.drainedFrom.includes(node.id)) {
    const slot = [...view.table("task").by("slot", slotKey(task.serviceId, task.slot, task.nodeId))];
    return !slot.some((next) => replacedIdOf(next) === task.id && roleOf(next) !== "canary");
  }
  // A task that was stored below format 11 names no drain. The old task's row may be gone by now.
  const replacement = createdAtMs(task) >= millis(node.drainingSince) ? replacementOf(task) : undefined;
  if (replacement === undefined) return false;
  const old = view.table("task").get(replacement.of);
  return old ? old.nodeId === node.id : replacement.cause === "drain" || replacement.cause === "move";
}

/** Undefined: the slot does not need the node, or the step of its volume covers it. */
function slotStep(facts: DrainFacts, service: Service, first: Task, tasks: readonly Task[]): DrainStep | undefined {
  const { view, node, nowMs } = facts;
  const spec = specOf(view, service);
  const name = slotName(view, service.name, first);
  const isHere = !isDown(node) && tasks.some((task) => task.nodeId === node.id && isOnNode(task));
  const stopping = isHere ? waiting(`stopping ${name}`) : undefined;
  // The tasks of global services (slot 0) and of jobs only have to stop.
  if (first.slot === 0 || isJob(spec)) return stopping;
  if (volumesToMove(view, spec, first).length > 0) return undefined;

  const elsewhere = tasks.filter((task) => task.nodeId !== node.id);
  const running = elsewhere.find((task) => isWanted(task) && isRunning(task));
  if (running) {
    const isNew = Math.abs(nowMs - statusAtMs(running)) < drainMonitorMs(spec);
    return stopping ?? (isNew ? waiting(`verifying ${name} on ${hostname(view, running.nodeId)}`) : undefined);
  }
  const failed = elsewhere.filter((task) => hasFailed(task) && createdAtMs(task) >= millis(node.drainingSince));
  const [failure] = failed.length > 0 ? failuresOf(view, service, [tasks], nowMs).failures : [];
  // The history may be too short to hold all failures.
  const failures = Math.max(failed.length, ...failed.map(({ earlierFailures = 0 }) => earlierFailures + 1));
  const isHopeless = failure?.GivenUp || failures >= failuresMax;
  if (failure && isHopeless) return blocked(`${name} fails on ${failure.Node}: ${failure.Error}`);
  const next = elsewhere.find(isLive);
  if (next) return startStep(facts, service, next, name);
  return tasks.some(isWanted) ? waiting(`replacing ${name}`) : stopping;
}

function startStep({ view, node, nowMs }: DrainFacts, service: Service, task: Task, name: string): DrainStep {
  const { reason, queriedVolume, fitsElsewhere } = task.wait ?? {};
  const endsByItself = queriedVolume !== undefined || fitsElsewhere;
  if (task.nodeId === "" && reason && !endsByItself) {
    const serves = (other: Task): boolean => other.nodeId !== node.id && isWanted(other) && isRunning(other);
    // A replica without local data can be done without while another one runs elsewhere.
    const isSpare =
      !hasLocalMounts(specOf(view, service)) && [...view.table("task").by("service", service.id)].some(serves);
    return isSpare
      ? stays(`${service.name} continues without ${name}: ${reason}`)
      : blocked(`${name} cannot run on another node: ${reason}`);
  }
  const isLate = nowMs - statusAtMs(task) > Math.max(startMaxMs, startTimeoutMsOf(view, task));
  const place = task.nodeId === "" ? "" : ` on ${hostname(view, task.nodeId)}`;
  return isLate ? blocked(`${name} does not become ready${place}`) : waiting(`starting ${name}${place}`);
}

function isDown({ status }: Node): boolean {
  return status?.state === NodeState.DOWN;
}
