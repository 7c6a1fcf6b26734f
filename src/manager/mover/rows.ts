// The mover's writes. Each changes all volumes of a move together, and nothing if the move is over.

import type { WallTime } from "../../base/index.js";
import { MovePhase, type Volume, type VolumeMove } from "../../gen/skep/v1/volume.js";
import type { Transaction, View } from "../../store/index.js";

/** Bounds the size of a row, because the message may come from a program on a node. */
const messageMax = 1_000;

export function volumesOfMove(view: View, moveId: string): readonly Volume[] {
  return [...view.table("volume").by("move", moveId)];
}

/** An earlier failure stays until the move has ended, so that the tasks may still run at home. */
export function beginMove(tx: Transaction, volumes: readonly Volume[], move: VolumeMove): void {
  for (const volume of volumes) tx.put("volume", { ...volume, move });
}

export function beginSwitch(tx: Transaction, moveId: string): void {
  for (const volume of volumesOfMove(tx, moveId)) {
    tx.put("volume", { ...volume, move: volume.move && { ...volume.move, phase: MovePhase.SWITCHING } });
  }
}

export function finishMove(tx: Transaction, moveId: string, to: string): void {
  for (const volume of volumesOfMove(tx, moveId)) {
    const stale = [...volume.stale.filter((id) => id !== to && id !== volume.home), volume.home];
    const hostname = tx.table("node").get(to)?.description?.hostname ?? "";
    tx.put("volume", {
      ...volume,
      home: to,
      hostname,
      stale,
      successor: "",
      move: undefined,
      failure: undefined,
      copy: undefined,
    });
  }
}

/** Ends a move that nobody needs any more. */
export function dropMove(tx: Transaction, moveId: string): void {
  for (const volume of volumesOfMove(tx, moveId)) tx.put("volume", { ...volume, move: undefined });
}

export interface MoveFailure {
  readonly move: Pick<VolumeMove, "id" | "to" | "isRequested">;
  readonly message: string;
  readonly at: WallTime;
  /** The volumes that the target already has under their own names. */
  readonly installed?: ReadonlySet<string>;
}

export function failMove(tx: Transaction, volumes: readonly Volume[], failed: MoveFailure): void {
  const { id, to, isRequested } = failed.move;
  const message = failed.message.slice(0, messageMax);
  for (const volume of volumes) {
    const count = (volume.failure?.count ?? 0) + Number(to !== "");
    const stale = failed.installed?.has(volume.id) ? [...new Set([...volume.stale, to])] : volume.stale;
    const failure = { id, to, isRequested, message, at: failed.at, count };
    tx.put("volume", { ...volume, stale, move: undefined, failure });
  }
}
