// Counts the wanted tasks of a service in each domain. A domain is one node, or all nodes with the same value of a
// label. A count is made when a rule first asks for it, so services without rules cost nothing.

import { type Node, NodeState } from "../../gen/skep/v1/objects.ts";
import { NodeAvailability } from "../../gen/skep/v1/specs.ts";
import { attributeReader, hasLocalMounts, isOnNode, isWanted, localDataOf, replicasOf } from "../../model/index.ts";
import { specOf, type View } from "../../store/index.ts";

export class Census {
  /**
   * The IDs of the services whose counts have changed. The scheduler retries the tasks concerned, and empties the set.
   */
  readonly changed = new Set<string>();
  readonly #source: CensusSource;
  /** By service, then by topology: the node attribute that defines a domain, such as `node.labels.rack`. */
  readonly #tallies = new Map<string, Map<string, Tally>>();

  constructor(source: CensusSource) {
    this.#source = source;
  }

  tally(serviceId: string, topology: string): Tally {
    return this.#tallies.get(serviceId)?.get(topology) ?? this.#count(serviceId, topology);
  }

  /** Updates the counts. The source has got or lost a task. */
  add(serviceId: string, node: Node, by: 1 | -1): void {
    const tallies = this.#tallies.get(serviceId);
    if (tallies === undefined) return;
    this.changed.add(serviceId);
    for (const tally of tallies.values()) addTasks(tally, node, by);
  }

  forget(serviceId: string): void {
    if (this.#tallies.delete(serviceId)) this.changed.add(serviceId);
  }

  /** Drops all counts, because a node has changed, or a volume has a new *home*: the node that stores its data. */
  forgetAll(): void {
    for (const serviceId of this.#tallies.keys()) this.forget(serviceId);
  }

  #count(serviceId: string, topology: string): Tally {
    const domainOf = attributeReader(topology) ?? (() => "");
    const homes = new Set(this.#source.homes(serviceId).map(domainOf));
    const tally = { domainOf, all: new Map(), staying: new Map(), homes };
    for (const [node, count] of this.#source.tasks(serviceId)) addTasks(tally, node, count);
    this.#tallies.getOrInsertComputed(serviceId, () => new Map()).set(topology, tally);
    return tally;
  }
}

export interface CensusSource {
  /** Nodes with a number of the service's wanted tasks. A node may come several times. */
  tasks(serviceId: string): Iterable<readonly [Node, number]>;
  homes(serviceId: string): readonly Node[];
}

/** The tasks of one service by domain. A domain without tasks has no entry. */
export interface Tally {
  readonly domainOf: (node: Node) => string;
  readonly all: Map<string, number>;
  /** Without the tasks on nodes that are down or drained. */
  readonly staying: Map<string, number>;
  /** The domains with the service's data. */
  readonly homes: ReadonlySet<string>;
}

/** A census of the stored rows. It does not follow later writes. */
export function censusOf(view: View, homes = (serviceId: string) => homesOf(view, serviceId)): Census {
  function* tasks(serviceId: string): Iterable<readonly [Node, number]> {
    for (const task of view.table("task").by("service", serviceId)) {
      const node = isWanted(task) && isOnNode(task) ? view.table("node").get(task.nodeId) : undefined;
      if (node !== undefined) yield [node, 1];
    }
  }
  return new Census({ tasks, homes });
}

/** The nodes to which the slots of a service are bound by their own data. */
export function homesOf(view: View, serviceId: string): readonly Node[] {
  const service = view.table("service").get(serviceId);
  const spec = service && specOf(view, service);
  if (spec === undefined || !hasLocalMounts(spec)) return [];
  const homes: Node[] = [];
  for (let slot = 1; slot <= (replicasOf(spec) ?? 0); slot++) {
    // `isOnlyCopy` marks the volumes and directories that get a home, usually because only this slot writes them.
    const own = localDataOf(spec, serviceId, slot).filter(({ isOnlyCopy }) => isOnlyCopy);
    if (own.length === 0) break;
    homes.push(...own.flatMap(({ id }) => view.table("node").get(view.table("volume").get(id)?.home ?? "") ?? []));
  }
  return homes;
}

function addTasks({ domainOf, all, staying }: Tally, node: Node, by: number): void {
  const domain = domainOf(node);
  const isLeaving = node.status?.state === NodeState.DOWN || node.spec?.availability === NodeAvailability.DRAIN;
  for (const counts of isLeaving ? [all] : [all, staying]) {
    const count = (counts.get(domain) ?? 0) + by;
    if (count > 0) counts.set(domain, count);
    else counts.delete(domain);
  }
}
