// Tells what the changes of several services would do together. All of them go into one draft, and their tasks compete
// for the same nodes.
//
// A task that finds no node waits, and takes the capacity that another change frees later. So the order of the request
// does not decide. The plan places each service as soon as it fits. Among those that fit, a service that stops its
// tasks first comes last, because the others take their capacity while its tasks still stop.

import type { Planned } from "../../../docker/index.ts";
import { UpdateOrder } from "../../../gen/skep/v1/specs.ts";
import { effectiveUpdateConfig, isJob, updatesReaders } from "../../../model/index.ts";
import { buildNodeSetInSteps, type NodeSet } from "../../../scheduler/index.ts";
import { pinned, type Transaction } from "../../../store/index.ts";
import type { Control, StackRequest } from "../../control/index.ts";
import { isRollingBack } from "../../orchestrator/index.ts";
import { noFacts } from "../../volumes/mover/index.ts";
import { isUnplaced, place, placedMax, placeSurgeTasks, type ServiceChange, tasksToPlace } from "../trial.ts";
import { putPlacedTask } from "./placing.ts";
import { draftChange, inTurns, type PlanInputs, planChange, type Turn } from "./plan.ts";

/**
 * Scheduling dry runs per stack plan.
 * After this many trials, the remaining services are placed in their order.
 */
const trialsMax = 5_000;
/**
 * Services without a node for which a stack's plan lists the checks of each node; the others get only the reason.
 * Checking a node reads all its tasks.
 */
const explainedMax = 10;

/** One plan for each change, in the order of the request. */
export async function planStack(
  control: Control,
  request: StackRequest,
  nowMs: number,
  turn: Turn,
  facts = noFacts,
): Promise<readonly Planned[]> {
  using before = pinned(control.view);
  const { changed, draft, ids, removedIds } = await inTurns(control.services.dryRunAll(request, before), turn);
  const nodes = await inTurns(buildNodeSetInSteps(before, nowMs), turn);
  for (const id of removedIds) dropTasks(draft, nodes, id);
  const members: Member[] = [];
  for (const [at, asked] of request.changes.entries())
    members.push({ ...(await inTurns(draftChange(before, draft, ids[at] ?? "", nowMs, changed), turn)), asked });
  const plans = await inTurns(new StackPlanner({ before, nodes, nowMs, facts }, draft, members).run(), turn);
  return members.flatMap((member) => plans.get(member) ?? []);
}

type StackInputs = PlanInputs & { readonly nodes: NodeSet };

interface Member extends ServiceChange {
  readonly asked: StackRequest["changes"][number];
}

interface Trial {
  readonly placed: number;
  readonly fits: boolean;
  /** No new task has capacity beside the old tasks, so the old tasks stay. */
  readonly isBlocked: boolean;
}

class StackPlanner {
  readonly #inputs: StackInputs;
  readonly #draft: Transaction;
  /** The members without a plan, by name. */
  readonly #open: Map<string, Member>;
  readonly #plans = new Map<Member, Planned>();
  #trials = 0;
  #explained = 0;

  constructor(inputs: StackInputs, draft: Transaction, members: readonly Member[]) {
    const ordered = members.toSorted((a, b) => Number(stopsFirst(a)) - Number(stopsFirst(b)));
    this.#inputs = inputs;
    this.#draft = draft;
    this.#open = new Map(ordered.map((member) => [member.service.name, member]));
  }

  *run(): Generator<void, ReadonlyMap<Member, Planned>> {
    while (this.#open.size > 0) {
      const due = this.#due();
      this.#release(due.flatMap(({ diff }) => diff.removed));
      const waiting = yield* this.#settleFitting(due);
      if (waiting.length < due.length) continue;
      // Two services can change places, because each stops its tasks without waiting for capacity.
      if (this.#release(due.filter(stopsFirst).flatMap(({ diff }) => diff.replaced))) continue;
      // The tasks of a service that fits in part may be what the affinity of another service waits for.
      const partial = waiting.find(({ trial }) => trial.placed > 0);
      for (const { member, trial } of partial ? [partial] : waiting) yield* this.#settle(member, trial);
    }
    return this.#plans;
  }

  /** The members whose dependencies are all planned. If dependencies form a cycle, that is all remaining members. */
  #due(): readonly Member[] {
    const open = [...this.#open.values()];
    const due = open.filter(({ asked }) => !asked.after.some((name) => this.#open.has(name)));
    return due.length > 0 ? due : open;
  }

  /** Returns the members that do not fit yet. */
  *#settleFitting(members: readonly Member[]): Generator<void, readonly { member: Member; trial: Trial }[]> {
    const waiting: { member: Member; trial: Trial }[] = [];
    for (const member of members) {
      const trial = this.#try(member);
      if (trial.fits || this.#trials > trialsMax) yield* this.#settle(member, trial);
      else waiting.push({ member, trial });
      yield;
    }
    return waiting;
  }

  /** Tests whether the member's new tasks would find nodes. Afterwards the nodes are as before. */
  #try(member: Member): Trial {
    const { nodes, nowMs } = this.#inputs;
    const { diff } = member;
    this.#trials += 1;
    const restore = remember(nodes, member);
    const isBlocked = startsFirst(member) && placeSurgeTasks(this.#draft, member, nodes, nowMs).some(isUnplaced);
    const tasks = tasksToPlace(this.#draft, member, [...diff.added, ...diff.replaced].slice(0, placedMax));
    const placements = place(this.#draft, tasks, { nodes, leaving: diff.replaced.map(({ id }) => id), nowMs });
    for (const { taskId } of tasks) nodes.vacate(taskId);
    restore();
    const placed = placements.filter((each) => !isUnplaced(each)).length;
    return { placed, isBlocked, fits: !isBlocked && placed === tasks.length };
  }

  /** Plans the member, and leaves its tasks on the nodes and in the draft for the members that follow. */
  *#settle(member: Member, { isBlocked }: Trial): Generator<void, void> {
    const { nodes } = this.#inputs;
    const { service, spec, diff } = member;
    const restore = remember(nodes, member);
    const inputs = { ...this.#inputs, isBrief: this.#explained >= explainedMax };
    const planned = yield* planChange(member.asked, inputs, this.#draft, member);
    if (planned.plan.UnplacedWhy) this.#explained += 1;
    this.#plans.set(member, planned);
    this.#open.delete(service.name);
    // A start-first update that has no capacity for its first new task never begins, so its old tasks stay in place.
    if (isBlocked) {
      for (const { taskId } of tasksToPlace(this.#draft, member, diff.replaced)) nodes.vacate(taskId);
      restore();
    }
    // The draft follows the nodes: it keeps only the tasks, old or new, that have a place on one.
    for (const task of diff.replaced) {
      if (nodes.nodeOfTask(task.id)) this.#draft.put("task", task);
      else if (this.#draft.table("task").get(task.id)) this.#draft.delete("task", task.id);
    }
    for (const { taskId, slot } of tasksToPlace(this.#draft, member, [...diff.added, ...diff.replaced])) {
      const nodeId = nodes.nodeOfTask(taskId)?.id;
      if (nodeId !== undefined) putPlacedTask(this.#draft, service, { id: taskId, slot, nodeId });
      else if (this.#draft.table("task").get(taskId)) this.#draft.delete("task", taskId);
    }
    // A job gives its capacity back when it ends.
    if (isJob(spec)) dropTasks(this.#draft, nodes, service.id);
  }

  /** Takes tasks off their nodes. Returns whether that has freed anything. */
  #release(tasks: readonly { readonly id: string }[]): boolean {
    const freed = tasks.filter(({ id }) => this.#inputs.nodes.vacate(id) !== undefined);
    for (const { id } of freed) if (this.#draft.table("task").get(id)) this.#draft.delete("task", id);
    return freed.length > 0;
  }
}

function startsFirst({ service, spec }: ServiceChange): boolean {
  return effectiveUpdateConfig(spec, isRollingBack(service), updatesReaders(service)).order === UpdateOrder.START_FIRST;
}

function stopsFirst(change: ServiceChange): boolean {
  return change.diff.replaced.length > 0 && !startsFirst(change);
}

/** Notes where the tasks that the change replaces are. Returns a function that puts them back on those nodes. */
function remember(nodes: NodeSet, { diff }: ServiceChange): () => void {
  const places = diff.replaced.flatMap(({ id }) => {
    const info = nodes.nodeOfTask(id);
    const occupant = info?.occupants.get(id);
    return info && occupant ? { info, occupant } : [];
  });
  return () => places.forEach(({ info, occupant }) => nodes.occupy(info, occupant));
}

function dropTasks(draft: Transaction, nodes: NodeSet, serviceId: string): void {
  for (const { id } of [...draft.table("task").by("service", serviceId)]) {
    nodes.vacate(id);
    draft.delete("task", id);
  }
}
