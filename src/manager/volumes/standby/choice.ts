// Decides which nodes can be a pool's standby, and which of them is best. Pure.

import { type Node, NodeState } from "../../../gen/skep/v1/objects.ts";
import type { Standby } from "../../../gen/skep/v1/standby.ts";
import type { StandbyReport } from "../../../gen/skep/v1/transfer.ts";
import { megabytes, zoneOf } from "../../../model/index.ts";
import { agentCan, type View } from "../../../store/index.ts";
import { type Group, groupToMove, type MoveFacts, nodeBlocker, targetBlocker } from "../mover/index.ts";
import { stateIn } from "./orders.ts";

/** A pool needs more space than its data, because it keeps a part of its file free and has a minimum size. */
const spareFactor = 4 / 3;
const spareBytes = 512 * 1024 * 1024;

export interface NodeAnswers {
  readonly facts: MoveFacts;
  readonly candidate: StandbyReport;
}

/**
 * A *standby* keeps a copy of a pool of volumes, whose original is on the node `row.home`. This ranks the other nodes
 * for it, best first: in another zone, with an earlier copy to build on, with the fewest standbys and tasks.
 */
export function rankedCandidates(view: View, row: Standby): readonly Node[] {
  const home = view.table("node").get(row.home);
  const scoreOf = (node: Node): readonly number[] => [
    Number(home !== undefined && zoneOf(node) === zoneOf(home)),
    Number(!row.former.includes(node.id)),
    [...view.table("standby").by("node", node.id)].length,
    [...view.table("task").by("node", node.id)].length,
  ];
  return [...view.table("node").all()]
    .filter(({ id }) => id !== row.home && id !== row.nodeId)
    .map((node) => ({ node, score: scoreOf(node) }))
    .sort((a, b) => a.score.reduce((order, value, at) => order || value - (b.score[at] ?? 0), 0))
    .map(({ node }) => node);
}

/** Why the tasks could not run on the node, together with all others that would come from the same home. */
export function placementBlocker(view: View, row: Standby, node: Node): string | undefined {
  if (node.status?.state === NodeState.DOWN) return "it is down";
  if (!agentCan(node, "keepsStandbys")) return "its Skep version has no standbys";
  const present = [...view.table("standby").by("node", node.id)].filter(({ home }) => home === row.home);
  // If the standby is here already, only those with smaller IDs count. So a node that is too small sheds only some.
  const others = row.nodeId === node.id ? present.filter(({ id }) => id < row.id) : present;
  return nodeBlocker(view, groupOf(view, [...others, row]), node);
}

/** Why the node cannot hold the copy, or could not use it. */
export function hostBlocker(view: View, row: Standby, node: Node, answers: NodeAnswers): string | undefined {
  const source = answers.facts.get(row.home);
  const target = answers.facts.get(node.id);
  if (!source?.copies || !target?.copies) return "it or the home did not respond";
  const obstacle = target.poolObstacle ?? "its engine has no pools";
  if (obstacle) return `it cannot make a pool: ${obstacle}`;
  if (source.idMapping !== target.idMapping) return "its engine maps user ids differently (userns-remap)";
  const usedBytes = Math.max(
    0,
    ...row.volumes.map((id) => source.copies.find(({ name }) => name === id)?.pool?.usedBytes ?? 0),
  );
  const hasBytes = stateIn(answers.candidate, row.id)?.usedBytes ?? 0;
  const neededBytes = Math.ceil(spareFactor * (usedBytes - hasBytes)) + spareBytes;
  const { roomBytes } = answers.candidate;
  if (neededBytes > roomBytes)
    return `the copy needs ${megabytes(neededBytes)}, and it can spare ${megabytes(roomBytes)}`;
  return targetBlocker(view, groupOf(view, [row]), node.id, answers.facts);
}

/** The data of these rows, which have one home, and the slots that would run on their standby. */
export function groupOf(view: View, rows: readonly Standby[]): Group {
  const groups = rows
    .flatMap(({ volumes }) => volumes.flatMap((id) => view.table("volume").get(id) ?? []))
    .map((volume) => groupToMove(view, volume));
  const users = new Map(
    groups.flatMap((group) => group.users.map((user) => [`${user.service.id} ${user.slot}`, user])),
  );
  const volumes = [...new Set(groups.flatMap((group) => group.volumes))];
  return { home: rows[0]?.home ?? "", volumes, users: [...users.values()] };
}
