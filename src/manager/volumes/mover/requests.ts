// Checks and stores a user's request to move a volume, or to cancel its move.

import { listSome, SwarmError, type WallTime } from "../../../base/index.ts";
import { MovePhase, type Volume } from "../../../gen/skep/v1/volume.ts";
import {
  dataName,
  isBindDirectory,
  isWithin,
  lastNameOf,
  nodeName,
  pathsOverlap,
  permissionDenied,
} from "../../../model/index.ts";
import { homesInTree, type Transaction, type View } from "../../../store/index.ts";
import { adoptDirectories, findNode, volumeUsers } from "../../control/index.ts";
import { consentBlocker, directoriesOf } from "./directories.ts";
import { groupToMove } from "./group.ts";
import { beginMove, dropMove, plainMove } from "./rows.ts";
import { blockerTo } from "./target.ts";

interface MoveRequest {
  readonly id: string;
  readonly volume: string;
  readonly node: string;
  readonly now: WallTime;
  /**
   * Rows for the bind-mounted directories that must move with the volume (its *group*), and have no *home* yet: no node
   * is recorded as having their data.
   */
  readonly adopted: readonly Volume[];
  readonly mayMoveDirectories: boolean;
}

/** Returns the id of the move, or "" if the volume is on that node. The same request again joins the first. */
export function requestMove(tx: Transaction, request: MoveRequest): string {
  adoptDirectories(tx, request.adopted);
  const named = homedVolume(tx, request.volume);
  // A provisional home was assigned only for backups. The request makes it the user's choice, even if nothing moves.
  if (named.provisionalHome) tx.put("volume", { ...named, provisionalHome: undefined });
  const volume = homedVolume(tx, request.volume);
  const node = findNode(tx, request.node);
  if (volume.move === undefined && volume.home === node.id) return "";
  if (volume.move?.to === node.id && volume.home !== node.id) return volume.move.id;
  const group = groupToMove(tx, volume);
  const [directory] = directoriesOf(group);
  // A task controls the symlinks in its directory, and the nodes rename the directory as root.
  if (directory && !request.mayMoveDirectories)
    throw permissionDenied(`moving the directory ${directory.id} needs the role admin`, "needs-role-admin");
  const busy = group.volumes.find(({ move }) => move !== undefined);
  // Naming a directory is consent to move it. One that only comes along with a named volume needs separate consent.
  const unasked = directory?.id === volume.id ? undefined : consentBlocker(tx, group);
  const blocker = (busy && busyText(tx, busy)) ?? unasked ?? blockerTo(tx, group, node);
  if (blocker !== undefined) throw cannotMoveError(volume, blocker);
  const { id, now: startedAt } = request;
  beginMove(tx, group.volumes, {
    id,
    to: node.id,
    phase: MovePhase.COPYING,
    isRequested: true,
    startedAt,
    ...plainMove,
  });
  return id;
}

export function cancelMove(tx: Transaction, name: string): void {
  const { move, home } = homedVolume(tx, name);
  const refuse = (why: string): SwarmError => new SwarmError("FailedPrecondition", `volume ${name} ${why}`);
  // A backup or restore is stored as a move to the volume's own home.
  if (move === undefined || move.to === home) throw refuse("is not being moved");
  if (!move.isRequested)
    throw refuse("is moving with its task: undo the drain or the constraint to keep it where it is");
  if (move.phase === MovePhase.SWITCHING) throw refuse("is in the last step of its move: move it back afterwards");
  dropMove(tx, move.id);
}

export function homedVolume(view: View, name: string): Volume {
  const volume = view.table("volume").get(name);
  if (volume?.home) return volume;
  if (isBindDirectory(name))
    throw new SwarmError("NotFound", `directory ${name} has no home: ${directoryHint(view, name)}`);
  throw new SwarmError("NotFound", `volume ${name} has no home: only a volume that is a task's only copy has one`);
}

/** The directory's row, unless renaming it would take other data along. */
export function requireUnusedDirectory(view: View, path: string): Volume {
  const homed = homesInTree(view, path).flatMap(({ id }) => (id === path ? [] : id));
  const inner = [...volumeUsers(view).keys(), ...homed].find((each) => isWithin(each, path));
  if (inner === undefined) return homedVolume(view, path);
  const text = `the directory ${path} contains ${inner}, which a service mounts or which has a home: remove that first`;
  throw new SwarmError("FailedPrecondition", text);
}

/** A project keeps the path of the checkout that first deployed it. */
function directoryHint(view: View, path: string): string {
  const alike = [...view.table("volume").all()].flatMap(({ id, home }) =>
    home && isBindDirectory(id) && (lastNameOf(id) === lastNameOf(path) || pathsOverlap(id, path)) ? id : [],
  );
  return alike.length > 0
    ? `use a path from 'skep volume ls', such as ${listSome(alike, 3)}`
    : "no running service with one replica writes it on a node's own disk";
}

function busyText(view: View, { id, home, move }: Volume): string {
  const target = view.table("node").get(move?.to ?? "");
  if (target === undefined || target.id === home) return `a backup or restore of ${id} is in progress`;
  return `${id} is being moved to ${nodeName(target)}`;
}

function cannotMoveError({ id }: Volume, why: string): SwarmError {
  return new SwarmError("FailedPrecondition", `${dataName(id)} cannot move: ${why}`);
}
