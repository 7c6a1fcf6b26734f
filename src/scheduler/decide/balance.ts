// Finds the next step of a rebalance. Each step takes a task from the worst node to the best node, so few steps are needed.
// Each step also makes the swarm strictly better, in the order of a node's cost, so the steps come to an end. Pure.
//
// For example, `web` has three tasks on h1, and h2 has just joined:
//
// 1. `#source` takes one task off h1. Putting it back would cost 2, the number of the service's other tasks there.
// 2. `#bestStep` finds h2 with the cost 0, so the step has the cause `spread`, and `apply` records it.
// 3. The next task would cost 1 on either node. That is no gain, so the search ends.

import { attributeReader, nodeTopology, zoneOf } from "../../model/index.ts";
import { passesAll } from "./filters.ts";
import type { NodeInfo, Occupant } from "./node-info.ts";
import type { NodeSet } from "./node-set.ts";
import { type Group, reserveOnNode } from "./place.ts";

/** A service whose tasks may be rebalanced. */
export interface Subject {
  readonly group: Group;
  /** Its tasks that may be replaced. `apply` takes out the task of a step, so no task is replaced twice. */
  readonly replaceable: Set<string>;
  /** The only permitted step takes a task to the zone of the stack's data. */
  readonly isOnlyForZone?: boolean;
  /** By task: the tasks of its group that follow it to another node. */
  readonly followers?: ReadonlyMap<string, readonly string[]>;
  /** Whether the node may get a task, if the filters agree. */
  isTarget(info: NodeInfo): boolean;
}

/** `load`: the service is spread well, but the old node has at least two tasks more than the new node. */
export type StepCause = "affinity" | "zone" | "spread" | "load";

export interface RebalanceStep {
  readonly subject: Subject;
  readonly taskId: string;
  readonly from: NodeInfo;
  readonly to: NodeInfo;
  readonly cause: StepCause;
}

/** A search that yields between its steps. */
type Search = Generator<void, RebalanceStep | undefined>;

/**
 * How bad a node is for one more task. Lower is better, and the first entry that differs decides:
 *
 * 1. whether the task breaks an affinity rule there
 * 2. the service's tasks in the node's branch, with one entry for each placement preference
 * 3. the unmet wishes of its affinity
 * 4. whether the service would still have no task in a zone with its data
 * 5. the service's tasks on the node
 * 6. all tasks on the node
 */
type Cost = readonly number[];

export class Balance {
  readonly #nodes: NodeSet;
  readonly #nowMs: number;
  readonly #jobTasks = new Map<NodeInfo, number>();

  /** `jobIds`: the tasks of these services come and go, so they are no load. */
  constructor(nodes: NodeSet, jobIds: Iterable<string>, nowMs: number) {
    this.#nodes = nodes;
    this.#nowMs = nowMs;
    for (const id of jobIds) {
      // A service's *holders* are the nodes that run its tasks.
      for (const info of nodes.holders(id) ?? [])
        this.#jobTasks.set(info, (this.#jobTasks.get(info) ?? 0) + info.countOf(id));
    }
  }

  /** A step that fixes a rule or the spread of one service. */
  *nextOfService(subject: Subject): Search {
    const { needs, serviceId } = subject.group;
    const holders = [...(this.#nodes.holders(serviceId) ?? [])];
    const isSimple = needs.affinity === undefined && needs.spread.length === 0;
    const costs = new Costs(subject.group, this.#nodes, (info) => this.#load(info));
    const isSpread = isSimple && holders.every((info) => info.countOf(serviceId) < 2);
    // A task is *near* if it runs in the zone of the stack's data. A service that lacks one always needs a search.
    if (!costs.lacksNearTask && (isSpread || subject.isOnlyForZone)) return undefined;
    const targets = [...this.#nodes.all()].filter((info) => !subject.isOnlyForZone || costs.isNear(info));
    const sources = holders
      .flatMap((info) => this.#source(subject, info, costs) ?? [])
      .sort((a, b) => compare(b.cost, a.cost) || byId(a.info, b.info));
    const tried = new Set<string>();
    for (const source of sources) {
      // If the worst node of a class has no better node, the other nodes of the class have none.
      const nodeClass = costs.classOf(source.info);
      if (tried.has(nodeClass)) continue;
      tried.add(nodeClass);
      const step = this.#bestStep(subject, source, targets, costs);
      if (step !== undefined && step.cause !== "load") return step;
      yield;
    }
    return undefined;
  }

  /** A step that relieves the fullest node for which there is one. It leaves its service spread as well as before. */
  *nextForLoad(subjects: ReadonlyMap<string, Subject>): Search {
    const fullestFirst = [...this.#nodes.all()]
      .filter(({ isReady }) => isReady)
      .sort((a, b) => this.#load(b) - this.#load(a) || byId(a, b));
    const known = new Map<Subject, Costs>();
    for (const info of fullestFirst) {
      const emptier = fullestFirst.filter((other) => this.#load(other) <= this.#load(info) - 2);
      if (emptier.length === 0) return undefined;
      for (const serviceId of [...info.services.keys()].sort(
        (a, b) => info.countOf(b) - info.countOf(a) || order(a, b),
      )) {
        const subject = subjects.get(serviceId);
        if (subject === undefined || subject.isOnlyForZone || subject.group.needs.isPacked) continue;
        const costs = known.getOrInsertComputed(
          subject,
          () => new Costs(subject.group, this.#nodes, (each) => this.#load(each)),
        );
        const source = this.#source(subject, info, costs);
        const step = source && this.#bestStep(subject, source, emptier, costs);
        if (step !== undefined) return step;
        yield;
      }
    }
    return undefined;
  }

  apply({ subject, taskId, to }: RebalanceStep): void {
    subject.replaceable.delete(taskId);
    for (const follower of this.#followers(subject, taskId)) this.#nodes.occupy(to, follower);
    reserveOnNode(this.#nodes, subject.group, taskId, to);
  }

  /** Picks a task. A paused node keeps its tasks. A task also stays if it is the last that other services run with. */
  #source(subject: Subject, info: NodeInfo, costs: Costs): Source | undefined {
    const { group, replaceable } = subject;
    const [occupant] = [...info.occupants.values()]
      .filter(({ taskId }) => replaceable.has(taskId))
      .sort((a, b) => order(a.taskId, b.taskId));
    if (occupant === undefined || !info.isReady) return undefined;
    const { affinity, isPacked } = group.needs;
    return this.#without(info, [occupant, ...this.#followers(subject, occupant.taskId)], costs, () => {
      const broken = affinity?.brokenRule(info.node);
      // Whether another service wants to run with this one, and would be left here without it.
      const isFollowed = (affinity?.waitingFollowers(info.node) ?? 0) > 0;
      // Services that require each other in a circle could follow each other forever.
      const isInCircle = isFollowed && broken !== undefined && broken.cycle.length > 0;
      const mustLeave = broken !== undefined && !isInCircle;
      const prefersToStay = isFollowed || isPacked;
      if (prefersToStay && !mustLeave) return undefined;
      return { info, occupant, cost: costs.of(info, broken !== undefined) };
    });
  }

  #bestStep(subject: Subject, source: Source, targets: Iterable<NodeInfo>, costs: Costs): RebalanceStep | undefined {
    const { info: from, occupant } = source;
    const penalties = this.#nodes.failures.penalties(subject.group.key, this.#nowMs);
    return this.#without(from, [occupant, ...this.#followers(subject, occupant.taskId)], costs, () => {
      let best = { info: from, cost: source.cost };
      for (const info of targets) {
        if (info === from || penalties.has(info)) continue;
        if (!subject.isTarget(info) || !passesAll(info, subject.group)) continue;
        const cost = costs.of(info, false);
        const byCost = compare(cost, best.cost);
        // A tie with the task's own node is no reason to move.
        const winsTie = byCost === 0 && best.info !== from && byId(info, best.info) < 0;
        if (byCost < 0 || winsTie) best = { info, cost };
      }
      if (best.info === from) return undefined;
      return { subject, taskId: occupant.taskId, from, to: best.info, cause: causeOf(source.cost, best.cost) };
    });
  }

  #followers({ followers }: Subject, taskId: string): readonly Occupant[] {
    return followers?.get(taskId)?.flatMap((id) => this.#nodes.nodeOfTask(taskId)?.occupants.get(id) ?? []) ?? [];
  }

  /** Runs `look` while a task and its followers are off their node. */
  #without<T>(info: NodeInfo, occupants: readonly Occupant[], costs: Costs, look: () => T): T {
    for (const { taskId } of occupants) this.#nodes.vacate(taskId);
    costs.count(info, -1);
    const result = look();
    costs.count(info, 1);
    for (const occupant of occupants) this.#nodes.occupy(info, occupant);
    return result;
  }

  #load(info: NodeInfo): number {
    return info.total - (this.#jobTasks.get(info) ?? 0);
  }
}

interface Source {
  readonly info: NodeInfo;
  readonly occupant: Occupant;
  /** The cost of putting the task back. */
  readonly cost: Cost;
}

/** The cost of one more task of a service on each node. It ranks nodes as the scheduler does. */
class Costs {
  readonly #group: Group;
  readonly #load: (info: NodeInfo) => number;
  /** The service's tasks by the path of their branch. */
  readonly #branches = new Map<string, number>();
  readonly #paths: (info: NodeInfo) => readonly string[];
  readonly #dataZones: ReadonlySet<string>;
  /** The service's tasks in those zones. */
  #nearTasks = 0;

  constructor(group: Group, nodes: NodeSet, load: (info: NodeInfo) => number) {
    this.#group = group;
    this.#load = load;
    this.#dataZones = nodes.zones?.withData(group) ?? new Set();
    const readers = group.needs.spread.flatMap((descriptor) => attributeReader(descriptor) ?? []);
    this.#paths = ({ node }) => {
      // With preferences for zone and rack, a node has two paths: `"eu"` and `"eu""rack-1"`.
      let path = "";
      return readers.map((read) => (path += JSON.stringify(read(node))));
    };
    for (const info of nodes.holders(group.serviceId) ?? []) this.count(info, info.countOf(group.serviceId));
  }

  get lacksNearTask(): boolean {
    return this.#dataZones.size > 0 && this.#nearTasks === 0;
  }

  isNear({ node }: NodeInfo): boolean {
    return this.#dataZones.has(zoneOf(node));
  }

  count(info: NodeInfo, by: number): void {
    if (this.isNear(info)) this.#nearTasks += by;
    for (const path of this.#paths(info)) this.#branches.set(path, (this.#branches.get(path) ?? 0) + by);
  }

  of(info: NodeInfo, isBroken: boolean): Cost {
    const { serviceId, needs } = this.#group;
    const branches = this.#paths(info).map((path) => this.#branches.get(path) ?? 0);
    const wishes = needs.affinity?.unmetWishes(info.node) ?? 0;
    // A packed service fills one node after the other, so a fuller node costs less.
    const counts = needs.isPacked ? [0, -this.#load(info)] : [info.countOf(serviceId), this.#load(info)];
    return [Number(isBroken), ...branches, wishes, Number(this.lacksNearTask && !this.isNear(info)), ...counts];
  }

  /** A node's class. Equal for nodes whose task, once it is gone, leaves all other nodes with the same cost. */
  classOf(info: NodeInfo): string {
    const { serviceId, needs } = this.#group;
    const domains = (needs.affinity?.rules.list ?? [])
      .filter((rule) => rule.serviceId === serviceId && rule.topology !== nodeTopology)
      .map(({ topology }) => attributeReader(topology)?.(info.node));
    return JSON.stringify([this.#paths(info).at(-1), domains, this.isNear(info)]);
  }
}

/** The first entry of the cost that the step improves. */
function causeOf(before: Cost, after: Cost): StepCause {
  const at = before.findIndex((value, each) => value !== after[each]);
  // The number of placement preferences varies, so the later entries are counted from the end.
  const entry = { brokenRule: 0, wishes: before.length - 4, zone: before.length - 3, allTasks: before.length - 1 };
  if (at === entry.allTasks) return "load";
  if (at === entry.zone) return "zone";
  return at === entry.brokenRule || at === entry.wishes ? "affinity" : "spread";
}

function compare(a: Cost, b: Cost): number {
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return (a[at] ?? 0) - (b[at] ?? 0);
  return 0;
}

function byId(a: NodeInfo, b: NodeInfo): number {
  return order(a.id, b.id);
}

function order(a: string, b: string): number {
  return a < b ? -1 : 1;
}
