// Checks and stores a user's request to move a volume, or to cancel its move.

import { SwarmError, shellQuote, type WallTime } from "../../../base/index.js";
import { MovePhase, type Volume } from "../../../gen/skep/v1/volume.js";
import { isBindFolder, nodeName } from "../../../model/index.js";
import { type Transaction, type View } from "../../../store/index.js";
import { findNode } from "../../control/index.js";
import { moveGroupOf } from "./group.js";
import { beginMove, dropMove, plainMove } from "./rows.js";
import { blockerTo } from "./target.js";

interface MoveRequest {
  readonly id: string;
  readonly volume: string;
  readonly node: string;
  readonly now: WallTime;
}

/** Returns the id of the move, or "" if the volume is on that node. The same request again joins the first. */
export function requestMove(tx: Transaction, request: MoveRequest): string {
  const volume = homedVolume(tx, request.volume);
  const node = findNode(tx, request.node);
  if (isBindFolder(volume.id))
    throw cannotMoveError(
      volume,
      `it is a bind mount, and bind mounts are never copied to other nodes: 'skep volume convert ${shellQuote(volume.id)}' converts it to a volume`,
    );
  if (volume.move === undefined && volume.home === node.id) return "";
  if (volume.move?.to === node.id && volume.home !== node.id) return volume.move.id;
  const group = moveGroupOf(tx, volume);
  const busy = group.volumes.find(({ move }) => move !== undefined);
  const blocker = (busy && busyText(tx, busy)) ?? blockerTo(tx, group, node);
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
  if (move === undefined || move.to === home) throw refuse("is not being moved");
  if (!move.isRequested)
    throw refuse("is moving with its task: undo the drain or the constraint to keep it where it is");
  if (move.phase === MovePhase.SWITCHING) throw refuse("is in the last step of its move: move it back afterwards");
  dropMove(tx, move.id);
}

export function homedVolume(view: View, name: string): Volume {
  const volume = view.table("volume").get(name);
  if (volume?.home) return volume;
  throw new SwarmError("NotFound", `volume ${name} has no home: only a volume that is a task's only copy has one`);
}

function busyText(view: View, { id, home, move }: Volume): string {
  const target = view.table("node").get(move?.to ?? "");
  if (target === undefined || target.id === home) return `a backup or restore of ${id} is in progress`;
  return `${id} is being moved to ${nodeName(target)}`;
}

function cannotMoveError({ id }: Volume, why: string): SwarmError {
  return new SwarmError("FailedPrecondition", `volume ${id} cannot move: ${why}`);
}
