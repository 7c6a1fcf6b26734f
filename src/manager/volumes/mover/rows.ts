// Writes the phases of a volume move to the store. Each write changes all volumes of the move together, and nothing if
// the move has already ended.

import { millis, truncate, type WallTime } from "../../../base/index.ts";
import {
  HomeCopyState,
  type MovedSlot,
  type MoveFailure,
  MovePhase,
  type Volume,
  type VolumeMove,
} from "../../../gen/skep/v1/volume.ts";
import { copyTransitions, type FoundCopy } from "../../../model/index.ts";
import { passSourceOn, type Transaction, type View } from "../../../store/index.ts";
import { directoriesOf, outermost } from "./directories.ts";
import { asideSuffix } from "./old-copies.ts";

/** Bounds the size of a row, because the message may come from a program on a node. */
const messageMax = 1_000;
const triedMax = 32;

/** The fields of a new move that has stopped no task yet, and is not the way back of another move. */
export const plainMove = { running: [], undoes: undefined } as const;

export function volumesOfMove(view: View, moveId: string): readonly Volume[] {
  return [...view.table("volume").by("move", moveId)];
}

/** Stores a new move. An earlier failure stays until the move has ended, so that the tasks may still run at home. */
export function beginMove(tx: Transaction, volumes: readonly Volume[], move: VolumeMove): void {
  for (const volume of volumes) tx.put("volume", { ...volume, move, arrival: undefined });
}

/**
 * Enters the phase in which the tasks stop and the last pass copies the remaining changes. `running`: the slots that
 * ran until now. `present`: the volumes of which the target has a copy, which the last pass sets aside.
 */
export function beginSwitch(
  tx: Transaction,
  moveId: string,
  running: readonly MovedSlot[],
  present: ReadonlySet<string>,
): void {
  const volumes = volumesOfMove(tx, moveId);
  const directories = outermost(directoriesOf({ volumes }));
  for (const volume of volumes) {
    if (volume.move === undefined) continue;
    const move = { ...volume.move, phase: MovePhase.SWITCHING, running };
    const found = (copy: FoundCopy) => copyTransitions.copyFound(volume, tx.table("node"), [move.to], copy);
    // The last pass puts the directory at its path on the target, and the move may still fail after that.
    if (directories.includes(volume))
      tx.put("volume", {
        ...found({ state: "superseded", suffix: asideSuffix(millis(move.startedAt), moveId) }),
        move,
      });
    else tx.put("volume", { ...(present.has(volume.id) ? found({ state: "foreign" }) : volume), move });
  }
}

/**
 * Makes the target the *home*, the node that has the volumes' data. Earlier failures stay on record until the tasks
 * have started, so that a move back goes on counting them.
 */
export function finishMove(tx: Transaction, moveId: string, to: string, at: WallTime): void {
  const volumes = volumesOfMove(tx, moveId);
  const directories = outermost(directoriesOf({ volumes }));
  for (const volume of volumes) {
    const { move, home: from } = volume;
    const suffix = directories.includes(volume) ? asideSuffix(millis(at), moveId) : undefined;
    // An *arrival* watches whether the tasks that ran before the move start on the new home. If not, the data returns.
    const arrival = move?.running.length ? { move, from, at } : undefined;
    // A move back records the failure of the move that it undoes.
    const failure = move?.undoes ?? (arrival && volume.failure);
    const copy = { state: HomeCopyState.PRESENT, mark: "" };
    const moved = copyTransitions.homeChanged(volume, tx.table("node"), { by: "move", to, suffix });
    passSourceOn(tx, volume, to);
    tx.put("volume", { ...moved, failure, arrival, copy });
  }
}

export function endArrival(tx: Transaction, row: Volume): undefined {
  for (const volume of arrivedWith(tx, row)) tx.put("volume", { ...volume, arrival: undefined, failure: undefined });
}

/** Begins the move back. The tasks are down already, so the return begins with its last pass. */
export function beginReturn(
  tx: Transaction,
  row: Volume,
  { id, message, at }: { id: string; message: string; at: WallTime },
): void {
  const { move, from: to = "" } = row.arrival ?? {};
  if (move === undefined) return;
  const undoes = failureOf(row, { move, message, at });
  const back = {
    id,
    to,
    phase: MovePhase.SWITCHING,
    isRequested: move.isRequested,
    startedAt: at,
    running: [],
    undoes,
  };
  beginMove(tx, arrivedWith(tx, row), back);
}

function arrivedWith(view: View, { home, arrival }: Volume): readonly Volume[] {
  return [...view.table("volume").by("home", home)].filter((each) => each.arrival?.move?.id === arrival?.move?.id);
}

/** Ends a move that nobody needs any more. */
export function dropMove(tx: Transaction, moveId: string): void {
  for (const volume of volumesOfMove(tx, moveId)) tx.put("volume", { ...volume, move: undefined });
}

export interface FailedMove {
  readonly move: Pick<VolumeMove, "id" | "to" | "isRequested">;
  readonly message: string;
  readonly at: WallTime;
  /** Nothing was copied, so another node can be tried at once. */
  readonly isTargetUnfit?: boolean;
  /** The volumes that the target already has under their own names. */
  readonly installed?: ReadonlySet<string>;
}

export function failMove(tx: Transaction, volumes: readonly Volume[], failed: FailedMove): void {
  const { to } = failed.move;
  for (const volume of volumes) {
    const next = failed.installed?.has(volume.id)
      ? copyTransitions.copyFound(volume, tx.table("node"), [to], { state: "superseded" })
      : volume;
    tx.put("volume", { ...next, move: undefined, failure: failureOf(volume, failed) });
  }
}

export function failureOf({ failure: earlier }: Volume, { move, message, at, isTargetUnfit }: FailedMove): MoveFailure {
  const { id, to, isRequested } = move;
  const others = earlier?.tried.filter((nodeId) => nodeId !== to) ?? [];
  const tried = to === "" ? others : [...others, to].slice(-triedMax);
  // `count` drives the backoff. It does not grow if there was no target, or the first time that a target is unfit.
  const isFirstRefusal = isTargetUnfit && !earlier?.tried.includes(to) && tried.length < triedMax;
  const count = (earlier?.count ?? 0) + Number(to !== "" && !isFirstRefusal);
  return { id, to, isRequested, message: truncate(message, messageMax), at, count, tried };
}
