// Evaluates nodes by the affinity rules of one service. Pure.
//
// A service declares its rules in labels. Each applies to a *domain*: one node, or all nodes with the same value of a
// label. The census counts each service's tasks by domain: `all` of them, and those `staying` on a node that is neither
// down nor drained. For example, `web` must run with `cache`, and prefers to avoid `batch`:
//
// 1. A node without a staying task of `cache` breaks a required rule, and is excluded.
// 2. Of the other nodes, one with two tasks of `batch` has two unmet wishes, and ranks lower.
// 3. When `cache` is placed, `web` is its *follower*, and attracts it to a node where `web` runs without it.

import type { Node } from "../../gen/skep/v1/objects.ts";
import { type DeclaredRule, nodeTopology } from "../../model/index.ts";
import type { Census } from "./census.ts";

export interface Rule extends DeclaredRule {
  /** Empty: no service has the name. */
  readonly serviceId: string;
  /** True: the other service has declared the rule about this one. */
  readonly isTheirs: boolean;
  /** The services that require each other in a circle with this rule. Empty: there is no circle. */
  readonly cycle: readonly string[];
}

export interface Rules {
  readonly serviceId: string;
  readonly list: readonly Rule[];
  /** True: the service's data ties it to a node. It then avoids the tasks of others, but not their data. */
  readonly hasHome: boolean;
}

export class Affinity {
  readonly rules: Rules;
  /** Whether a placed task changes the result for other nodes than its own. */
  readonly dependsOnOwnTasks: boolean;
  readonly #census: Census;
  readonly #replaced: readonly Node[];
  readonly #required: readonly Rule[];
  readonly #wishes: readonly Rule[];
  readonly #followers: readonly Rule[];

  /** `replaced`: the nodes of the service's tasks that the new task replaces. Those tasks do not count. */
  constructor(rules: Rules, census: Census, replaced: readonly Node[] = []) {
    this.rules = rules;
    this.#census = census;
    this.#replaced = replaced;
    const isFollower = (rule: Rule): boolean => rule.kind === "with" && rule.isTheirs;
    this.#followers = rules.list.filter(isFollower);
    this.#required = rules.list.filter((rule) => rule.isRequired && !isFollower(rule));
    this.#wishes = rules.list.filter((rule) => !rule.isRequired && !isFollower(rule));
    this.dependsOnOwnTasks = rules.list.some(
      (rule) =>
        rule.cycle.length > 0 ||
        (rule.topology !== nodeTopology && (rule.serviceId === rules.serviceId || isFollower(rule))),
    );
  }

  replacing(nodes: readonly Node[]): Affinity {
    return new Affinity(this.rules, this.#census, nodes);
  }

  /** The first required rule that a task on this node would break. */
  brokenRule(node: Node): Rule | undefined {
    for (const rule of this.#required) {
      if (rule.kind === "with" ? !this.#isWith(rule, node) : this.#countAvoided(rule, node) > 0) return rule;
    }
    return undefined;
  }

  /** One for each wished service that is missing, and one for each task that should be elsewhere. */
  unmetWishes(node: Node): number {
    let unmet = 0;
    for (const rule of this.#wishes)
      unmet += rule.kind === "with" ? Number(!this.#isWith(rule, node)) : this.#countAvoided(rule, node);
    return unmet;
  }

  /** The number of services that want to be with this service, and run without it in the node's domain. */
  waitingFollowers(node: Node): number {
    let waiting = 0;
    for (const { serviceId, topology } of this.#followers) {
      const { staying, domainOf } = this.#census.tally(serviceId, topology);
      if (staying.has(domainOf(node)) && this.#countOwn(topology, node) === 0) waiting += 1;
    }
    return waiting;
  }

  #isWith({ serviceId, topology, cycle }: Rule, node: Node): boolean {
    const { staying, domainOf } = this.#census.tally(serviceId, topology);
    if (staying.size > 0 || cycle.length === 0) return staying.has(domainOf(node));
    // Services in a circle would wait for each other forever. So the first task goes anywhere, and the others join it.
    const begun = cycle.map((id) => this.#census.tally(id, topology).staying).filter(({ size }) => size > 0);
    return begun.length === 0 || begun.some((each) => each.has(domainOf(node)));
  }

  /**
   * Counts the avoided service's tasks in the node's domain. Where it has none, a node with its data (its *home*)
   * counts as one, so that nothing takes the place of a database while it restarts.
   */
  #countAvoided({ serviceId, topology }: Rule, node: Node): number {
    if (serviceId === this.rules.serviceId) return this.#countOwn(topology, node);
    const { all, homes, domainOf } = this.#census.tally(serviceId, topology);
    const domain = domainOf(node);
    return all.get(domain) ?? Number(homes.size > 0 && !this.rules.hasHome && homes.has(domain));
  }

  #countOwn(topology: string, node: Node): number {
    const { all, domainOf } = this.#census.tally(this.rules.serviceId, topology);
    const domain = domainOf(node);
    let count = all.get(domain) ?? 0;
    for (const each of this.#replaced) if (count > 0 && domainOf(each) === domain) count -= 1;
    return count;
  }
}

/** `affinity with db`, `anti-affinity of web by node.labels.zone` */
export function ruleName({ kind, isTheirs, service, topology }: Rule): string {
  const by = topology === nodeTopology ? "" : ` by ${topology}`;
  return `${kind === "with" ? "affinity" : "anti-affinity"} ${isTheirs ? "of" : "with"} ${service}${by}`;
}

/** Why a node breaks the rule, as a clause. */
export function ruleDetail({ kind, isTheirs, service, serviceId, topology }: Rule): string {
  if (serviceId === "") return `it must run with ${service}, but there is no such service`;
  const place = topology === nodeTopology ? "it" : `its ${topology}`;
  if (kind === "with") return `${place} has no task of ${service}`;
  return `${place} has ${service}, ${isTheirs ? "whose anti-affinity excludes this service" : "which this service's anti-affinity excludes"}`;
}
