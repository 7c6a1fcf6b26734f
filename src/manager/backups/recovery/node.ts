// Chooses the node on which a volume is restored. Pure.

import { listSome, listSomeClauses, SwarmError } from "../../../base/index.ts";
import type { Node } from "../../../gen/skep/v1/objects.ts";
import { NodeAvailability } from "../../../gen/skep/v1/specs.ts";
import { Volume } from "../../../gen/skep/v1/volume.ts";
import {
  type BackupSnapshot,
  copyReserveBytes,
  crowdsTasks,
  isBindDirectory,
  isCopyLost,
  megabytes,
  type NodeCopies,
  nodeName,
} from "../../../model/index.ts";
import { derived, groupVolumesOf, type View } from "../../../store/index.ts";
import { type Group, groupToMove, nodeBlocker, rankedNodes } from "../../volumes/mover/index.ts";
import { overwriteHint, successorOf } from "../../volumes/transfer/index.ts";
import { isDown, isEmpty } from "./loss.ts";

/** The most nodes whose reasons a refusal lists. */
const reasonsMax = 5;

export interface NodeQuery {
  readonly volume: string;
  readonly snapshot: Pick<BackupSnapshot, "bytes" | "tree" | "hostname">;
  /** The nodes' copies of the volume, and their space. */
  readonly answers: readonly NodeCopies[];
  /** The present files give their space to the restore. */
  readonly overwrites?: boolean | undefined;
}

type Sized = Pick<NodeQuery, "volume" | "snapshot">;

/**
 * A *group* is the volumes that must stay on one node, and its `users` are the replicas that mount them. Unless
 * `givenNode` leaves no choice, this takes the best node that can run those replicas and has the space.
 */
export function chooseNode(view: View, query: NodeQuery): Node {
  const group = groupOf(view, query.volume);
  const given = givenNode(view, group, query);
  if (given) return given;
  const home = view.table("node").get(group.home);
  const reasons: string[] = [];
  const tied = nodeOfOtherMembers(view, group);
  const live = tied ? [tied] : [...(home ? [home] : []), ...rankedNodes(view, group)].filter((each) => !isDown(each));
  // If no service mounts the volume, `nodeBlocker` accepts a paused node. But the first task would stay pending there.
  const isPaused = ({ spec }: Node) => group.users.length === 0 && spec?.availability === NodeAvailability.PAUSE;
  // Paused nodes come last, and before them those that may lack the space.
  const rankOf = (node: Node): number => 2 * Number(isPaused(node)) + Number(mayLackRoom(node, query));
  for (const node of live.sort((a, b) => rankOf(a) - rankOf(b))) {
    const reason = nodeBlocker(view, group, node) ?? blockerForDownload(node, query) ?? crowding(node, query);
    if (reason === undefined) return node;
    reasons.push(`${nodeName(node)}: ${reason}`);
  }
  const text = reasons.length === 0 ? "all are down" : listSomeClauses(reasons, reasonsMax);
  throw new SwarmError("FailedPrecondition", `no node can store volume ${query.volume} (${text})`);
}

/** Sums up a group as one volume. Directories count only without named volumes, because they may be on another disk. */
export function combinedSize(members: readonly Sized[]): Sized {
  const named = members.filter(({ volume }) => !isBindDirectory(volume));
  return (named.length > 0 ? named : members).reduce(({ volume, snapshot: sum }, { snapshot }) => ({
    volume,
    snapshot: {
      hostname: sum.hostname,
      bytes: sum.bytes + snapshot.bytes,
      tree: (sum.tree ?? snapshot.tree) && { diskBytes: spaceOf(sum) + spaceOf(snapshot), files: 0, digest: "" },
    },
  }));
}

/** Why the node cannot download the backup beside its present files. Undefined: nothing is known to prevent it. */
export function blockerForDownload(node: Node, query: NodeQuery): string | undefined {
  const { volume, snapshot, answers, overwrites } = query;
  if (isDown(node)) return "it is down";
  const answer = answers.find((each) => each.node.id === node.id);
  if (answer?.copies === undefined) return "it is not responding";
  const { copyObstacle, freeBytes = Number.POSITIVE_INFINITY } = answer;
  const needed = spaceOf(snapshot) + copyReserveBytes;
  // A directory may be on another disk than the volumes. The first step of its restore measures that disk.
  if (freeBytes < needed && !isBindDirectory(volume)) {
    const text = `the data needs ${megabytes(needed)}, but the node has only ${megabytes(freeBytes)} free`;
    // A node that already has the volume's files may still have enough space, if the restore overwrites them.
    if (!holdersOf(query).some(({ id }) => id === node.id)) return text;
    if (!overwrites) return `${text} while keeping the existing files. ${overwriteHint}`;
  }
  return copyObstacle || undefined;
}

/** The disk space that a restore is known to need. An old snapshot (format 4) does not record it, and gives 0. */
export function spaceOf({ tree }: NodeQuery["snapshot"]): number {
  return tree?.diskBytes ?? 0;
}

/** Why the volume's tasks will not run on a node that a user chose. */
export function blockerForTasks(view: View, volume: string, node: Node): string | undefined {
  const group = groupOf(view, volume);
  if (group.home === node.id || group.users.length === 0) return undefined;
  const known = knownBlockers(view);
  const byNode = known.byUsers.getOrInsertComputed(group.users, () => new Map());
  return byNode.getOrInsertComputed(node, () => nodeBlocker(known.view, group, node));
}

/** The volumes of a group have the same users, and a search for lost volumes asks for each of them. */
const knownBlockers = derived((view) => ({
  view,
  byUsers: new WeakMap<Group["users"], Map<Node, string | undefined>>(),
}));

/** The nodes that have files under the name. */
export function holdersOf({ volume, answers }: Omit<NodeQuery, "snapshot">): readonly Node[] {
  const hasFiles = ({ copies }: NodeCopies) => copies?.some((copy) => copy.name === volume && !isEmpty(copy));
  return answers.filter(hasFiles).map(({ node }) => node);
}

/** The volume's *home*, the node that should have its data, unless it is out of reach or lacks the data. */
export function liveHome(view: View, row: Volume | undefined): Node | undefined {
  const home = view.table("node").get(row?.home ?? "");
  return row && home && !isDown(home) && !isCopyLost(row) ? home : undefined;
}

/** Why the data would take space that the node's tasks need. The node that the data came from has had it before. */
function crowding(node: Node, { volume, snapshot, answers }: NodeQuery): string | undefined {
  const answer = answers.find((each) => each.node.id === node.id);
  const bytes = spaceOf(snapshot);
  const freeBytes = answer?.copies && answer.freeBytes;
  if (freeBytes === undefined || isBindDirectory(volume) || nodeName(node) === snapshot.hostname) return undefined;
  if (!crowdsTasks(bytes, freeBytes)) return undefined;
  return `its tasks would have only ${megabytes(freeBytes - bytes)} of free space left; select it with --node to restore there anyway`;
}

/** Whether a snapshot that records only its files' length, as in format 4, fits only if those files are sparse. */
function mayLackRoom({ id }: Node, { snapshot, answers }: NodeQuery): boolean {
  const answer = answers.find(({ node }) => node.id === id);
  const freeBytes = (answer?.copies && answer.freeBytes) ?? Number.POSITIVE_INFINITY;
  return snapshot.tree === undefined && freeBytes < snapshot.bytes + copyReserveBytes;
}

function groupOf(view: View, id: string): Group {
  return groupToMove(view, view.table("volume").get(id) ?? Volume.fromPartial({ id }));
}

/** The node that has data of another service of the group, for example because that was restored first. */
function nodeOfOtherMembers(view: View, { users }: Group): Node | undefined {
  // The members of a group share one list.
  const lists = new Set(users.map(({ service, slot }) => groupVolumesOf(view, { serviceId: service.id, slot })));
  return [...lists].flat().flatMap((row) => liveHome(view, row) ?? [])[0];
}

/**
 * The node that leaves no choice: the home of this volume or of another one of the same replica, the node on which a
 * task is already starting without the data, or the only node that has files under the name.
 */
function givenNode(view: View, { users }: Group, query: NodeQuery): Node | undefined {
  // `ids` are the volumes that a replica mounts. A global task, with slot 0, ties none of them to a node.
  const tied = [...new Set(users.flatMap(({ slot, ids }) => (slot > 0 ? [ids] : [])))].flatMap((ids) => [...ids]);
  const [home] = [query.volume, ...tied].flatMap((id) => liveHome(view, view.table("volume").get(id)) ?? []);
  if (home) return home;
  // The swarm knows the volume, but its home is down or has lost the data. A task may be starting elsewhere without it.
  if (view.table("volume").get(query.volume))
    return view.table("node").get(successorOf(view, query.volume)?.nodeId ?? "");
  const holders = holdersOf(query);
  if (holders.length < 2) return holders[0];
  const names = listSome(holders.map(nodeName).toSorted(), reasonsMax, holders.length);
  throw new SwarmError(
    "InvalidArgument",
    `volume ${query.volume} has no home node, and exists on ${names}: choose one with --node`,
  );
}
