// Checks the required rules once more inside the transaction of the placements. The task that a placement relies on may
// have stopped since the decision, or its own placement may have been refused. A circle of rules may have been opened.

import type { Node, Task } from "../../gen/skep/v1/objects.ts";
import type { View } from "../../store/index.ts";
import type { Needs } from "../decide/needs.ts";
import { Affinity, type Rule } from "./affinity.ts";
import { type Census, censusOf } from "./census.ts";
import { isRequirement, withCurrentCycle } from "./rule-index.ts";
import { nodesOfSlot } from "./slot.ts";

export class Recheck {
  readonly #tx: View;
  readonly #census: Census;

  constructor(tx: View) {
    this.#tx = tx;
    // Counts each service's tasks by node or label value. The empty list leaves out where their volumes are.
    this.#census = censusOf(tx, () => []);
  }

  allows(task: Task, { affinity }: Needs, nodeId: string): boolean {
    if (affinity === undefined) return true;
    const node = this.#node(nodeId);
    const { serviceId, list } = affinity.rules;
    if (list.some((rule) => this.#requiresRemoved(rule))) return false;
    // A rule's *cycle* lists the services that require each other in a circle. Their labels may have changed since.
    const rules = { ...affinity.rules, list: list.map((rule) => withCurrentCycle(this.#tx, serviceId, rule)) };
    // The other tasks of this slot do not count, because this task replaces them.
    const current = new Affinity(rules, this.#census, nodesOfSlot(this.#tx, task));
    return node !== undefined && current.brokenRule(node) === undefined;
  }

  /** Counts a placement. The transaction has given the task a node. */
  placed({ serviceId }: Task, nodeId: string): void {
    const node = this.#node(nodeId);
    if (node !== undefined) this.#census.add(serviceId, node, 1);
  }

  /**
   * Whether the rule requires a service that is gone, whose tasks look wanted until the orchestrator's next write. A
   * rule with `isTheirs` was declared by the other service, so it requires nothing of this one.
   */
  #requiresRemoved(rule: Rule): boolean {
    return isRequirement(rule) && !rule.isTheirs && this.#tx.table("service").get(rule.serviceId) === undefined;
  }

  #node(id: string): Node | undefined {
    return this.#tx.table("node").get(id);
  }
}
