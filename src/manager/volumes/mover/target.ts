// Decides whether volumes can move, and to which node. Pure.

import { listSome } from "../../../base/index.ts";
import { type Node, NodeState } from "../../../gen/skep/v1/objects.ts";
import { NodeAvailability } from "../../../gen/skep/v1/specs.ts";
import type { Volume } from "../../../gen/skep/v1/volume.ts";
import {
  dataLabel,
  dataName,
  dataPolicyOf,
  isCopyLost,
  lossText,
  nestedText,
  nodeName,
  zoneOf,
} from "../../../model/index.ts";
import { firstFilterFailure, nodeInfoOf, placementRequest, replacingOn } from "../../../scheduler/index.ts";
import { anonymousVolumesOf, derived, networkIdsOf, type View, visitorsCutOffFrom } from "../../../store/index.ts";
import { consentBlocker, oddPathBlocker } from "./directories.ts";
import { type MoveFacts, noFacts, sourceBlocker, targetBlocker } from "./facts.ts";
import { type Group, groupToMove, isLive, type VolumeConsumer } from "./group.ts";
import { standbyOfAll } from "./standby.ts";

/** The most nodes whose reasons a refusal lists. */
const reasonsMax = 3;

export type PlannedMove =
  | { readonly group: Group; readonly to: Node; readonly blocker?: undefined }
  | { readonly group: Group; readonly to?: undefined; readonly blocker: string };

/**
 * The move that a drain or a constraint would cause for the volume. Its *group* is all volumes that must move with it
 * from their current node, the `home`, together with their `users`, the replicas that mount them.
 */
export function plannedMove(view: View, volume: Volume, facts: MoveFacts): PlannedMove {
  const group = groupToMove(view, volume);
  const blocker =
    groupBlocker(view, group) ??
    pinBlocker(view, group) ??
    consentBlocker(view, group) ??
    sourceBlocker(view, group, facts);
  if (blocker !== undefined) return { group, blocker };
  const reasons: string[] = [];
  for (const node of rankedNodes(view, group)) {
    const reason =
      nodeBlocker(view, group, node) ?? targetBlocker(view, group, node.id, facts) ?? pathBlocker(view, group, node);
    if (reason === undefined) return { group, to: node };
    reasons.push(`${nodeName(node)}: ${reason}`);
  }
  if (reasons.length === 0) return { group, blocker: "the swarm has no other node" };
  const more = reasons.length > reasonsMax ? [`${reasons.length - reasonsMax} more`] : [];
  return { group, blocker: `no other node can take it (${[...reasons.slice(0, reasonsMax), ...more].join("; ")})` };
}

/** Why the group cannot move to this node; undefined: it can. */
export function blockerTo(view: View, group: Group, node: Node, facts = noFacts): string | undefined {
  const reason = nodeBlocker(view, group, node) ?? targetBlocker(view, group, node.id, facts);
  return (
    groupBlocker(view, group) ??
    sourceBlocker(view, group, facts) ??
    (reason && `node ${nodeName(node)} cannot take it: ${reason}`)
  );
}

/** Names the nodes that reach a task of the group now, and would not reach it there. A user's own move may lose them. */
export function pathBlocker(view: View, { users, home }: Group, node: Node): string | undefined {
  const lost = users.flatMap(({ task }) => (task?.nodeId === home ? visitorsCutOffFrom(view, node.id, task) : []));
  const names = [...new Set(lost.map(nodeName))];
  return names.length > 0
    ? `it is unreachable over the overlay network from ${listSome(names, reasonsMax)}`
    : undefined;
}

function groupBlocker(view: View, { home, volumes, users }: Group): string | undefined {
  const node = view.table("node").get(home);
  if (node === undefined) return `its node ${home} was removed`;
  if (node.status?.state === NodeState.DOWN) return `its node ${nodeName(node)} is down`;
  if (volumes.some(({ isUnverified }) => isUnverified))
    return "the nodes have not yet reported which copy is the newest";
  const lost = volumes.find(isCopyLost);
  if (lost) return `${dataName(lost.id)} ${lossText(lost, nodeName(node))}`;
  const odd = oddPathBlocker({ volumes });
  if (odd) return odd;
  // A volume that is to retain an anonymous volume's files is still empty while `from` lists their old place.
  const { service, path } = volumes.find(({ keptAt }) => keptAt?.from.length)?.keptAt ?? {};
  if (service)
    return `the files of ${service} at ${path} are only moved into it when a new task starts: 'skep service update --force ${service}' starts one`;
  const [nested] = users.flatMap(({ service, spec }) => anonymousVolumesOf(view, service, spec).nested);
  if (nested) return `${nestedText(nested)} ('skep service explain ${nested.service}' suggests a fix)`;
  // Slot 0 stands for a global service.
  const everywhere = users.find(({ slot, task }) => slot === 0 && task !== undefined);
  return everywhere && `the global service ${everywhere.service.name} uses a volume of that name on each node`;
}

function pinBlocker(view: View, { users }: Group): string | undefined {
  const pinning = users.find(({ spec }) => dataPolicyOf(spec, view.cluster) === "pin");
  return pinning && `the service ${pinning.service.name} uses it with ${dataLabel}=pin`;
}

/** Tries all the group's tasks on the node together, because each could fit alone. */
export function nodeBlocker(view: View, group: Group, node: Node): string | undefined {
  if (node.status?.state === NodeState.DOWN) return "it is down";
  if (node.spec?.availability === NodeAvailability.DRAIN) return "it is drained";
  const info = nodeInfoOf(view, node);
  for (const { service, spec, slot } of arrivingAt(view, node.id, group).flatMap(needingRoom)) {
    const request = placementRequest(view, service.id, spec, networkIdsOf(view, spec));
    info.add({ ...request, taskId: `arriving-${service.id}-${slot}`, generic: [], isActive: true });
  }
  for (const { service, spec, slot, task } of needingRoom(group)) {
    const from = view.table("node").get(task?.nodeId ?? "");
    const request = replacingOn(placementRequest(view, service.id, spec, networkIdsOf(view, spec)), from ? [from] : []);
    const refusal = firstFilterFailure(request, info);
    if (refusal !== undefined) return `${refusal.detail}, for ${service.name}`;
    info.add({ ...request, taskId: `moved-${service.id}-${slot}`, generic: [], isActive: true });
  }
  return undefined;
}

/**
 * The slots that need capacity on the target: those that run on the home, and those of the service that owns the data.
 * Any other slot that is waiting may as well wait after the move.
 */
export function needingRoom({ users, home, volumes }: Group): readonly VolumeConsumer[] {
  return users.filter(
    ({ service, slot, task }) =>
      slot > 0 && (task?.nodeId === home || volumes.some((volume) => volume.service === service.name)),
  );
}

const movingVolumes = derived((view) => [...view.table("volume").all()].filter(({ move }) => move));

/** The other groups that are on their way to the node. */
function arrivingAt(view: View, nodeId: string, { volumes: own }: Group): readonly Group[] {
  const firsts = new Map<string, Volume>();
  for (const volume of movingVolumes(view)) {
    const isOther = volume.home !== nodeId && !own.some(({ id }) => id === volume.id);
    if (volume.move?.to === nodeId && isOther) firsts.set(volume.move.id, volume);
  }
  return [...firsts.values()].map((volume) => groupToMove(view, volume));
}

/**
 * The other nodes, best first. The standby has the data already. Otherwise members of one service stay apart, and the
 * data stays in its zone. The nodes of earlier failures come last.
 */
export function rankedNodes(view: View, { home, volumes, users }: Group): readonly Node[] {
  const services = new Set(users.map(({ service }) => service.id));
  const arriving = new Map<string, number>();
  for (const { move } of movingVolumes(view)) if (move) arriving.set(move.to, (arriving.get(move.to) ?? 0) + 1);
  const source = view.table("node").get(home);
  const standby = standbyOfAll(view, volumes);
  // Scores are compared entry by entry, and the lower one wins.
  const scoreOf = (node: Node): readonly number[] => {
    const { id } = node;
    const tasks = [...view.table("task").by("node", id)].filter(isLive);
    return [
      // The target of the last failed move comes last. Nodes that were never tried (-1) come before the others.
      Number(volumes[0]?.failure?.to === id),
      volumes[0]?.failure?.tried.indexOf(id) ?? -1,
      Number(id !== standby?.nodeId),
      tasks.filter(({ serviceId }) => services.has(serviceId)).length,
      Number(source !== undefined && zoneOf(node) !== zoneOf(source)),
      tasks.length + (arriving.get(id) ?? 0),
    ];
  };
  return [...view.table("node").all()]
    .filter(({ id }) => id !== home)
    .map((node) => ({ node, score: scoreOf(node) }))
    .sort((a, b) => a.score.reduce((order, value, at) => order || value - (b.score[at] ?? 0), 0))
    .map(({ node }) => node);
}
