// Asks the nodes for their copies, and removes copies from nodes and rows.

import {
  encodeVolumeNode,
  isReachable,
  type SwarmVolume,
  type SwarmVolumeCopy,
  type SwarmVolumeList,
  type VolumeRemoval,
} from "../../docker/index.ts";
import { Volume } from "../../gen/skep/v1/volume.ts";
import {
  copyName,
  isBindDirectory,
  type NodeCopies,
  type NodeVolumes,
  parseCopyName,
  type RemovedCopy,
  redactOptions,
  staleNodesOf,
  withSuspects,
} from "../../model/index.ts";
import type { LeaderCall } from "../call.ts";
import { seesLabelled } from "../redact/sight.ts";
import { leaderPart } from "../to-leader.ts";
import { keptForAdmin } from "./kept-for-admin.ts";

/**
 * Timeout for a node to list its volumes.
 * A call may list first and then measure or remove, and must end within 25 s.
 */
const listTimeoutMs = 8_000;
/** Timeout for a node to list its volumes with sizes. */
const measureTimeoutMs = 14_000;

export function requireNodeVolumes({ shared }: LeaderCall): NodeVolumes {
  return leaderPart({ shared }, "volumes");
}

export interface SurveyRequest {
  /** Absent: all named volumes, and the bind-mounted directories that have a home. */
  readonly names?: readonly string[];
  readonly measure: boolean;
}

/** Lists each volume with its copies on all nodes. A directory is looked for only on the nodes that its row names. */
export async function survey(call: LeaderCall, { names, measure }: SurveyRequest): Promise<SwarmVolumeList> {
  const { view } = call.control;
  const volumes = requireNodeVolumes(call);
  const stored = () => view.table("volume");
  const rows = () => (names ? [...new Set(names)].flatMap((name) => stored().get(name) ?? []) : [...stored().all()]);
  const withinMs = measure ? measureTimeoutMs : listTimeoutMs;
  const queriedRows = rows();
  const directories = queriedRows.filter(({ id }) => isBindDirectory(id));
  const isSaving = (name: string): boolean =>
    call.shared.modules.node.leading()?.backups?.progressOf(name) !== undefined;
  // A backup may end while the nodes answer.
  const wereSaving = new Set(queriedRows.map(({ id }) => id).filter(isSaving));
  const isBeingSaved = (name: string): boolean => wereSaving.has(name) || isSaving(name);
  const [named, bound] = await Promise.all([
    volumes.list({ names: names?.filter((name) => !isBindDirectory(name)), measure, withinMs }),
    volumes.list({
      names: directories.flatMap(({ id, oldCopies }) => [
        id,
        ...oldCopies.map(({ suffix }) => copyName(id, "aside", suffix)),
      ]),
      nodeIds: directories.flatMap((row) => [
        row.home,
        ...staleNodesOf(row),
        ...row.oldCopies.map(({ nodeId }) => nodeId),
      ]),
      measure,
      withinMs,
    }),
  ]);
  const insight = await call.shared.modules.insight();
  const ids = new Set(queriedRows.map(({ id }) => id));
  const rowsOf = (isDirectory: boolean) =>
    rows().filter(({ id }) => ids.has(id) && isBindDirectory(id) === isDirectory);
  const found = [
    ...insight.buildSurvey(view, rowsOf(false), named, isBeingSaved),
    ...insight.buildSurvey(view, rowsOf(true), bound, isBeingSaved),
  ];
  const shown = (copy: SwarmVolumeCopy): SwarmVolumeCopy =>
    seesLabelled(call.rights, copy.Labels) ? copy : { ...copy, Options: redactOptions(copy.Options) };
  const withStandby = (name: string): Pick<SwarmVolume, "Standby"> => {
    const { nodeId, ageMs, takesOver } = call.shared.modules.node.leading()?.standbys?.ofVolume(name) ?? {};
    if (!nodeId) return {};
    const age = ageMs !== undefined && { Age: Math.round(ageMs / 1_000) };
    return {
      Standby: { Node: encodeVolumeNode(nodeId, view.table("node"), ""), ...age, ...(takesOver && { Failover: true }) },
    };
  };
  return {
    Volumes: found.map((volume) => ({ ...volume, Copies: volume.Copies.map(shown), ...withStandby(volume.Name) })),
    Warnings: [...new Set([...named, ...bound].flatMap(nodeWarning))],
  };
}

function nodeWarning({ node, unanswered }: NodeCopies): readonly string[] {
  return unanswered
    ? [`cannot list the volumes on ${node.description?.hostname || node.id}: ${unanswered.message}`]
    : [];
}

/** The row from which the states of a volume's copies follow. */
export function rowOf({ control: { view } }: LeaderCall, { Name: id }: SwarmVolume): Volume {
  return withSuspects(view.table("volume").get(id) ?? Volume.fromPartial({ id }), view.table("node"));
}

/**
 * Removes copies of the `surveyed` volumes from their nodes. A bind-mounted directory stays on its node, and leaves
 * only its row.
 */
export async function removeCopies(
  call: LeaderCall,
  asked: readonly SwarmVolumeCopy[],
  surveyed: readonly SwarmVolume[],
): Promise<VolumeRemoval> {
  // A deployer may not delete the ways back to earlier data, such as set-aside copies.
  const copies = asked.filter((copy) => !keptForAdmin(call, copy));
  const directories = copies.filter(({ Name }) => isBindDirectory(Name));
  const volumes = copies.filter(({ Name }) => !isBindDirectory(Name));
  const present = volumes.filter(({ Presence }) => Presence === "present");
  const nodeIds = new Set(present.map(({ Node }) => Node.ID));
  const outcomes = await Promise.all([...nodeIds].map((nodeId) => removeOnNode(call, nodeId, present)));
  const absent = volumes.filter((copy) => copy.Presence !== "present" && isReachable(copy));
  const removed = [...outcomes.flatMap(({ Removed }) => Removed), ...absent, ...directories];
  await call.control.volumeRecords.dropCopies(removalsOf(removed, surveyed));
  const silent = volumes.filter((copy) => !isReachable(copy));
  return {
    Removed: removed,
    Warnings: directories
      .filter(({ Presence }) => Presence !== "missing")
      .map(
        ({ Name, Node }) =>
          `the directory ${Name} was kept on ${Node.Hostname}: Skep never deletes the source of a bind mount`,
      ),
    Errors: [
      ...new Set(asked.flatMap((copy) => keptForAdmin(call, copy) ?? [])),
      ...outcomes.flatMap(({ Errors }) => Errors),
      ...silent.map(({ Name, Node }) => `${Node.Hostname}: remove ${Name}: the node is not responding`),
    ],
  };
}

/** Describes the removals for the volumes' rows, which must know whether a node still has an older, set-aside copy. */
function removalsOf(removed: readonly SwarmVolumeCopy[], surveyed: readonly SwarmVolume[]): readonly RemovedCopy[] {
  const keyOf = ({ Name, Node }: SwarmVolumeCopy): string => `${Node.ID} ${parseCopyName(Name)?.volume ?? Name}`;
  const gone = new Set(removed);
  const left = surveyed.flatMap(({ Copies }) => Copies.filter((copy) => copy.Role === "set aside" && !gone.has(copy)));
  const withSetAside = new Set(left.map(keyOf));
  return removed.map((copy) => ({
    name: copy.Name,
    nodeId: copy.Node.ID,
    mayHaveSetAside: withSetAside.has(keyOf(copy)),
  }));
}

async function removeOnNode(
  call: LeaderCall,
  nodeId: string,
  all: readonly SwarmVolumeCopy[],
): Promise<Pick<VolumeRemoval, "Removed" | "Errors">> {
  const copies = all.filter(({ Node }) => Node.ID === nodeId);
  const names = copies.map(({ Name }) => Name);
  const { removed, errors } = await requireNodeVolumes(call).remove(nodeId, names);
  return {
    Removed: copies.filter(({ Name }) => errors.length === 0 || removed.includes(Name)),
    Errors: errors.map((text) => `${copies[0]?.Node.Hostname}: ${text}`),
  };
}
