// Joins the rows of volumes with the copies that the nodes report.

import { append } from "../../../base/index.ts";
import {
  type CopyRole,
  encodeVolumeNode,
  encodeVolumeRecord,
  type SwarmVolume,
  type SwarmVolumeCopy,
  timeText,
  type VolumeNode,
  withNestedProblems,
} from "../../../docker/index.ts";
import { VolumeCopy } from "../../../gen/skep/v1/copies.ts";
import type { Volume } from "../../../gen/skep/v1/volume.ts";
import { isLocalVolume, type NodeCopies, parseCopyName, staleNodesOf } from "../../../model/index.ts";
import { nestedVolumesOf, possibleUsersOf } from "../../../store/index.ts";
import { copiesRowOf, nodesWriting, type View, type VolumeUser, volumeUsers } from "../../control/index.ts";

interface FoundCopy {
  readonly nodeId: string;
  readonly copy: VolumeCopy;
  readonly presence: SwarmVolumeCopy["Presence"];
}

/**
 * `rows`: those that the nodes were asked for. A copy that a row lists appears even if its node does not report it.
 * Staging and set-aside copies appear with the volume that they belong to.
 */
export function buildSurvey(
  view: View,
  rows: readonly Volume[],
  answers: readonly NodeCopies[],
  isBeingSaved: (name: string) => boolean,
): readonly SwarmVolume[] {
  const names = answers.flatMap(({ copies = [] }) =>
    copies.flatMap(({ name }) => [name, parseCopyName(name)?.volume ?? name]),
  );
  const candidates = possibleUsersOf(view, [...new Set([...rows.map(({ id }) => id), ...names])]);
  const users = volumeUsers(view, candidates);
  const nested = candidates.flatMap((service) => nestedVolumesOf(view, service));
  const nodes = view.table("node");
  const isOwn = (name: string): boolean => users.has(name) || view.table("volume").get(name) !== undefined;
  return [...copiesByVolume(rows, answers, isOwn)].map(([name, found]) => {
    const stored = view.table("volume").get(name);
    const named = users.get(name) ?? [];
    const copies = found.map((each) =>
      encodeCopy(
        each,
        encodeVolumeNode(each.nodeId, nodes, each.nodeId === stored?.home ? stored.hostname : ""),
        each.copy.name === name ? copyRole(view, each, stored, named) : extraCopyRole(each, stored, isBeingSaved(name)),
      ),
    );
    const services = named.map(({ service }) => service.name).sort();
    return {
      ...withNestedProblems(encodeVolumeRecord(copiesRowOf(view, name), services, view), nested),
      Copies: copies.sort((a, b) => Number(b.Role === "home") - Number(a.Role === "home")),
    };
  });
}

function copiesByVolume(
  rows: readonly Volume[],
  answers: readonly NodeCopies[],
  isOwn: (name: string) => boolean,
): ReadonlyMap<string, FoundCopy[]> {
  const byVolume = new Map<string, FoundCopy[]>(rows.map(({ id }) => [id, []]));
  for (const { node, copies = [] } of answers) {
    for (const copy of copies) {
      // A service may mount a set-aside copy. Then that copy is a volume of its own.
      const name = isOwn(copy.name) ? copy.name : (parseCopyName(copy.name)?.volume ?? copy.name);
      append(byVolume, name, { nodeId: node.id, copy, presence: "present" });
    }
  }
  const answered = new Set(answers.filter(({ copies }) => copies).map(({ node }) => node.id));
  for (const row of rows) {
    const name = row.id;
    const found = byVolume.get(name) ?? [];
    for (const nodeId of new Set([row.home, ...staleNodesOf(row)])) {
      if (nodeId === "" || found.some((each) => each.nodeId === nodeId && each.copy.name === name)) continue;
      const presence = answered.has(nodeId) ? "missing" : "unknown";
      found.push({ nodeId, copy: VolumeCopy.fromPartial({ name }), presence });
    }
  }
  return byVolume;
}

/**
 * `home` is the copy on the node that is on record as having the data. `stale` is an older one that no task writes,
 * such as a move leaves behind. `local` is any other copy on a node's disk, and `remote` has its data elsewhere.
 */
function copyRole(
  view: View,
  { nodeId, copy }: FoundCopy,
  row: Volume | undefined,
  users: readonly VolumeUser[],
): CopyRole {
  if (!isLocalVolume(copy.driver, copy.options)) return "remote";
  if (row?.home === nodeId) return "home";
  // A service that has grown to several replicas writes the copy of each of its nodes.
  const isShared = users.length > 0 && !users.some(({ isOnlyCopy }) => isOnlyCopy);
  if (!row || !staleNodesOf(row).includes(nodeId) || isShared) return "local";
  return users.some(({ service }) => nodesWriting(view, service.id, copy.name).includes(nodeId)) ? "local" : "stale";
}

/**
 * The role of a copy under one of Skep's own names: older data that was set aside, or the working copy of a move or a
 * backup. A working copy is `unfinished` if that job has ended.
 */
function extraCopyRole({ nodeId, copy }: FoundCopy, row: Volume | undefined, isBeingSaved: boolean): CopyRole {
  if (parseCopyName(copy.name)?.kind === "aside") return "set aside";
  return row?.move?.to === nodeId || (isBeingSaved && row?.home === nodeId) ? "staging" : "unfinished";
}

function encodeCopy({ copy, presence }: FoundCopy, node: VolumeNode, role: CopyRole): SwarmVolumeCopy {
  const { usage, formerPool, pool = formerPool } = copy;
  const [oldest, newest] = [pool?.points[0], pool?.points.at(-1)].map(
    (each) => each && new Date(each.timeMs).toISOString(),
  );
  return {
    Name: copy.name,
    Node: node,
    Role: role,
    Presence: presence,
    Driver: copy.driver,
    Options: copy.options,
    Labels: copy.labels,
    Mountpoint: copy.mountpoint,
    CreatedAt: copy.createdAt,
    Containers: copy.containers.filter(({ hasEnded }) => !hasEnded).map(({ name }) => name),
    ...(pool && {
      Pool: {
        Name: pool.name,
        Size: pool.sizeBytes,
        Used: pool.usedBytes,
        Points: pool.pointCount,
        ...(oldest && newest && { Oldest: oldest, Newest: newest }),
        ...(pool.pointsBytes !== undefined && { PointsSize: pool.pointsBytes }),
        ...(pool.keptUntilMs && { KeptUntil: new Date(pool.keptUntilMs).toISOString() }),
      },
    }),
    ...(usage && {
      Usage: {
        Size: usage.bytes,
        Files: usage.files,
        ...(usage.lastWrite && { LastWrite: timeText(usage.lastWrite) }),
        Partial: usage.isPartial,
      },
    }),
  };
}
