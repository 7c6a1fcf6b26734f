// Finds new bind mounts that would miss files, because a parent or a child of their directory is written on another
// node. It also finds the node on which a new service sees all of them. Pure.

import { shellQuote } from "../../../base/index.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  type ChangeFinding,
  type DataChange,
  dataUsesOf,
  groupKeyOf,
  isWithin,
  type LocalData,
  replicasOf,
} from "../../../model/index.ts";
import {
  allowsNode,
  type DataUser,
  dataUserForSpec,
  homedVolumesOf,
  nestedHomesOf,
  nodeNameById,
  splitTreeRemedies,
  type TreePart,
  treeMountsOf,
  treeNeighboursOf,
  treePartsOf,
  treePartsText,
  type View,
} from "../../../store/index.ts";
import type { NodeFacts } from "./facts.ts";

/** Checks only new mounts. One that a service already has is reported by the problem `data-split` instead. */
export function splitTrees(view: View, change: DataChange, facts: NodeFacts): readonly ChangeFinding[] {
  // Rollbacks are exempt, both of a stack (`rollback`) and of one service (`return`).
  if (change.cause === "rollback" || change.cause === "return") return [];
  return change.after.flatMap((spec) => {
    const user = userOf(view, spec);
    const before = change.before.find(({ annotations }) => annotations?.name === user.serviceName);
    const known = before ? dataUsesOf(before, "").map(({ id }) => id) : [];
    const mounts = treeMountsOf(view, user).filter(({ id }) => !known.includes(id));
    if (mounts.length === 0) return [];
    const members = [...change.after, ...change.staying].filter(
      (each) => groupKeyOf(spec) && groupKeyOf(each) === groupKeyOf(spec),
    );
    const groupNodeId = members.flatMap((each) => homesOf(view, userOf(view, each)))[0]?.nodeId;
    return [
      ...unseenParts(view, user, mounts),
      ...mounts.flatMap((mount) => unseenWrites(view, user, mount, groupNodeId)),
      ...apartFromGroup(view, user, groupNodeId, facts),
      ...mounts.flatMap((mount) => apartFromHome(view, user, mount, before !== undefined, facts)),
    ];
  });
}

/** The node that a new service should start on for its bind mounts, so that its group can start there too. */
export function directoryNodeOf(view: View, spec: ServiceSpec, facts: NodeFacts): string | undefined {
  const user = userOf(view, spec);
  // Neighbours are placed tasks that mount a parent or a child of the directory. One that mounts a parent is followed
  // only if the directory has no files of its own yet.
  const neighbours = treeMountsOf(view, user).flatMap((own) =>
    treeNeighboursOf(view, user.serviceName, own).filter(
      ({ mount }) => !isWithin(own.id, mount.id) || facts.contentOf(own.id) !== "files",
    ),
  );
  return (
    neededNodeOf(view, user, facts) ?? neighbours.find(({ task }) => allowsNode(view, spec, task.nodeId))?.task.nodeId
  );
}

/** The node that the service's data ties it to: a home, or else the only node with files in one of its directories. */
function neededNodeOf(view: View, user: DataUser, facts: NodeFacts): string | undefined {
  const [row] = [...homedVolumesOf(view, user), ...nestedHomesOf(view, user)];
  if (row) return row.home;
  return treeMountsOf(view, user)
    .map(({ id, isOnlyCopy }) => (isOnlyCopy ? facts.onlyNodeWith(id) : undefined))
    .find((nodeId) => nodeId && allowsNode(view, user.spec, nodeId));
}

/** Warns if a mounted directory has *parts*, such as subdirectories with homes, on nodes where the task cannot run. */
function unseenParts(view: View, user: DataUser, mounts: readonly LocalData[]): readonly ChangeFinding[] {
  const service = user.serviceName;
  const trees = mounts
    .map((mount) => ({ id: mount.id, parts: treePartsOf(view, user, mount) }))
    .filter(({ parts }) => parts.length > 0);
  if (trees.length === 0) return [];
  const parts = trees.flatMap((each) => each.parts);
  const excluded = parts.filter(({ nodeId }) => !allowsNode(view, user.spec, nodeId));
  const needed = [...homesOf(view, user), ...parts].filter(({ nodeId }) => allowsNode(view, user.spec, nodeId));
  const lacks = `${service} cannot see all files in ${trees.map(({ id }) => id).join(", ")}`;
  if (!isSplit(needed))
    return excluded.length === 0
      ? []
      : [{ service, text: `${lacks}: ${treePartsText(view, excluded)}, which its constraints exclude` }];
  const text = `${lacks}, because a task runs on one node: ${treePartsText(view, needed)}`;
  // Only a warning, because a monitor may mount the tree and never look at that data.
  return [{ service, text: `${text}. Possible fix: ${splitTreeRemedies.join(", or ")}` }];
}

/** Finds the running services that mount a parent of a new writer's directory, on a node that the writer will not get. */
function unseenWrites(
  view: View,
  user: DataUser,
  own: LocalData,
  groupNodeId: string | undefined,
): readonly ChangeFinding[] {
  if (!own.isWritten) return [];
  const home = homesOf(view, user)[0]?.nodeId ?? groupNodeId;
  const nodeIds = home
    ? [home]
    : [...view.table("node").all()].flatMap(({ id }) => (allowsNode(view, user.spec, id) ? id : []));
  return treeNeighboursOf(view, user.serviceName, own)
    .filter(
      ({ mount, task, spec }) =>
        !isWithin(mount.id, own.id) &&
        !nodeIds.includes(task.nodeId) &&
        nodeIds.some((id) => allowsNode(view, spec, id)),
    )
    .map(({ service, mount, task }) => ({
      service: user.serviceName,
      text: `${service} mounts ${mount.id} on ${nodeNameById(view, task.nodeId)}, and will not see what ${user.serviceName} writes to ${own.id} on another node`,
    }));
}

/** Warns if the service's data is on another node than the data of its group, whose tasks should share a node. */
function apartFromGroup(
  view: View,
  user: DataUser,
  groupNodeId: string | undefined,
  facts: NodeFacts,
): readonly ChangeFinding[] {
  const own = groupNodeId && neededNodeOf(view, user, facts);
  if (!groupNodeId || !own || own === groupNodeId) return [];
  const text = `${user.serviceName} has its data on ${nodeNameById(view, own)}, and will run apart from its group, which has data on ${nodeNameById(view, groupNodeId)}. 'skep volume move' brings them together`;
  return [{ service: user.serviceName, text }];
}

/** Finds a directory that only another node than the service's home has. An update would stop its task for good. */
function apartFromHome(
  view: View,
  user: DataUser,
  { id, isOnlyCopy }: LocalData,
  isUpdate: boolean,
  facts: NodeFacts,
): readonly ChangeFinding[] {
  const [home] = homesOf(view, user);
  if (!home || !isOnlyCopy || user.policy === "prefer" || view.table("volume").get(id)) return [];
  const nodeId = facts.onlyNodeWith(id);
  if (!nodeId || nodeId === home.nodeId || ![nodeId, home.nodeId].every((each) => allowsNode(view, user.spec, each)))
    return [];
  const service = user.serviceName;
  const text = `${service} could not start, because a task runs on one node: ${treePartsText(view, [home, { path: id, nodeId }])}`;
  const remedies = [
    `'skep volume move ${shellQuote(home.path)} ${nodeNameById(view, nodeId)}'`,
    `copy ${id} to ${nodeNameById(view, home.nodeId)}`,
  ];
  const stopsTask = isUpdate && replicasOf(user.spec) !== 0;
  return [
    stopsTask ? { service, text, remedies } : { service, text: `${text}. Possible fix: ${remedies.join(", or ")}` },
  ];
}

function homesOf(view: View, user: DataUser): readonly TreePart[] {
  return homedVolumesOf(view, user).map(({ id, home }) => ({ path: id, nodeId: home }));
}

const isSplit = (parts: readonly TreePart[]): boolean => new Set(parts.map(({ nodeId }) => nodeId)).size > 1;
const userOf = (view: View, spec: ServiceSpec): DataUser => dataUserForSpec(view, { serviceId: "", slot: 1 }, spec);
