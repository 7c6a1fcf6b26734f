// The notes about affinity and rebalancing that follow from the rows, so that no loop has to store them.

import { humanDuration, listSome } from "../../base/index.ts";
import { stackLabel } from "../../docker/index.ts";
import type { Service, Task } from "../../gen/skep/v1/objects.ts";
import {
  declaredRulesOf,
  groupKeyOf,
  isLive,
  isOnNode,
  isRebalancedAutomatically,
  isServing,
  isWanted,
  type Note,
  nodeName,
  rebalanceMode,
  replicasOf,
  sidecarLabel,
} from "../../model/index.ts";
import { groupNameOf, placementRequest, replacingOn, ruleName } from "../../scheduler/index.ts";
import {
  type GroupMember,
  groupMembersOf,
  isGrouped,
  nameKey,
  nodeNameById,
  perGroup,
  requiredMembersOf,
  slotKeyOf,
  specOf,
  type View,
} from "../../store/index.ts";
import { blockerOf, steadyMsOf } from "../rebalancer/index.ts";
import { slotName } from "./names.ts";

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

/** Names the services that this one runs with. */
export function groupNote(view: View, service: Service): Note | undefined {
  const spec = specOf(view, service);
  const owner = sidecarLabel.of(spec)?.owner;
  const members = isGrouped(view, spec) ? groupMembersOf(view, service.id) : [];
  const others = members.flatMap((each) => (each.service.id === service.id ? [] : each.service.name));
  const note = { feature: "group", kind: "waiting", reason: "member" } as const;
  if (owner !== undefined && others.length > 0)
    return { ...note, message: `Each task runs beside a task of ${owner}.` };
  if (owner !== undefined)
    return {
      ...note,
      kind: "warning",
      reason: "no-owner",
      message: `No task starts until its owner ${owner} exists in the same stack.`,
    };
  if (others.length === 0) return undefined;
  return { ...note, message: `It runs with ${listSome(others, namedMax)} in the group ${groupNameOf(members)}.` };
}

const namedMax = 5;

/** A member stays behind if its own data is elsewhere, or if the group's node refuses it. */
export function splitGroupNote(view: View, service: Service): Note | undefined {
  if (groupKeyOf(specOf(view, service)) === "") return undefined;
  const all = groupMembersOf(view, service.id);
  // Set if the service depends on only a part of its group. A split then matters only within that part.
  const required = requiredMembersOf(view, all, service.id);
  const nodes = required ? splitNodesOf(view, required) : splitNodesOfGroup(view, service.id, 1);
  if (nodes.length === 0) return undefined;
  const message = `The group ${groupNameOf(required ?? all)} is split across ${listSome(nodes, namedMax)}. Move its data to one node that fits all members.`;
  return { feature: "group", kind: "warning", reason: "split", message };
}

const splitNodesOfGroup = perGroup(splitNodesOf);

/** The names of the members' nodes, if they have settled on several. */
function splitNodesOf(view: View, members: readonly GroupMember[]): readonly string[] {
  const tasks = members.flatMap((each) => [...view.table("task").by("service", each.service.id)].filter(isLive));
  const nodes = [...new Set(tasks.map(({ nodeId }) => nodeNameById(view, nodeId)))].sort();
  return nodes.length > 1 && tasks.every(isServing) ? nodes : [];
}

/**
 * Says why a service with the label `skep.rebalance=auto` is not being rebalanced. Services that only inherit the
 * swarm's setting get no note, because most of them would have one.
 */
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
  for (const slot of Map.groupBy(tasks, slotKeyOf).values()) {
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
