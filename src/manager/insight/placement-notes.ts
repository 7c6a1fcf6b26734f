// The notes about affinity and rebalancing that follow from the rows, so that no loop has to store them.

import { groupBy, humanDuration } from "../../base/index.js";
import { stackLabel } from "../../docker/index.js";
import type { Service, Task } from "../../gen/skep/v1/objects.js";
import {
  declaredRulesOf,
  isOnNode,
  isRebalancedAutomatically,
  isWanted,
  type Note,
  nodeName,
  rebalanceMode,
  replicasOf,
} from "../../model/index.js";
import { placementRequest, replacingOn, ruleName } from "../../scheduler/index.js";
import { nameKey, slotKeyOf, specOf, type View } from "../../store/index.js";
import { blockerOf, steadyMsOf } from "../rebalancer/index.js";
import { slotName } from "./names.js";

/** A rule counts when a task is placed. A changed label, or a move of the other service, can break it later. */
export function affinityNote(view: View, service: Service): Note | undefined {
  const rules = declaredRulesOf(specOf(view, service));
  if (rules.length === 0) return undefined;
  const unknown = rules.find(({ service: name }) => [...view.table("service").by("name", nameKey(name))].length === 0);
  if (unknown !== undefined) {
    const isInStack = specOf(view, service).annotations?.labels[stackLabel] !== undefined;
    const hint = isInStack ? " Write /NAME for a service outside the stack." : "";
    return warning(
      "unknown-service",
      `An affinity rule refers to ${unknown.service}, but there is no such service.${hint}`,
    );
  }
  const broken = firstBrokenRule(view, service);
  const remedy =
    replicasOf(specOf(view, service)) === undefined ? "" : ` 'skep service rebalance ${service.name}' moves it.`;
  return broken === undefined ? undefined : warning("rule-broken", `${broken}${remedy}`);
}

/** Why a service with the label does not rebalance now. The swarm's default would put such a note on most services. */
export function rebalanceBlockerNote(view: View, service: Service): Note | undefined {
  if (rebalanceMode.of(specOf(view, service)) !== "auto" || service.rebalance?.move) return undefined;
  const blocker = blockerOf(view, service);
  return blocker && waiting(blocker.reason, `Tasks are not rebalanced, because ${blocker.text}.`);
}

export function rebalanceForecast(view: View, service: Service): Note | undefined {
  const spec = specOf(view, service);
  if (replicasOf(spec) === undefined || !isRebalancedAutomatically(spec, view.cluster)) return undefined;
  const blocker = blockerOf(view, service);
  if (blocker && !blocker.isTransient)
    return waiting(blocker.reason, `Tasks will not be rebalanced, because ${blocker.text}.`);
  const time = humanDuration(steadyMsOf(spec)).toLowerCase();
  return waiting("auto", `Tasks will move to a better node once that node has been stable for ${time}.`);
}

function firstBrokenRule(view: View, service: Service): string | undefined {
  const request = placementRequest(view, service.id, specOf(view, service), []);
  const tasks = [...view.table("task").by("service", service.id)].filter((task) => isWanted(task) && isOnNode(task));
  const nodesOf = (some: readonly Task[]) => some.flatMap(({ nodeId }) => view.table("node").get(nodeId) ?? []);
  for (const slot of groupBy(tasks, slotKeyOf).values()) {
    const [task] = slot;
    const nodes = nodesOf(slot);
    const { affinity } = replacingOn(request, nodes).needs;
    // A slot with two tasks is being replaced, so its better task counts.
    const rules = nodes.map((node) => affinity?.brokenRule(node));
    if (task && nodes[0] && rules[0] && !rules.includes(undefined))
      return `${slotName(view, service.name, task)} on ${nodeName(nodes[0])} violates the ${ruleName(rules[0])}.`;
  }
  return undefined;
}

function warning(reason: string, message: string): Note {
  return { feature: "affinity", kind: "warning", reason, message };
}

function waiting(reason: string, message: string): Note {
  return { feature: "rebalance", kind: "waiting", reason, message };
}
