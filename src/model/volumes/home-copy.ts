// Tells from a volume's row whether its home node has lost the data, and whether a task may start with an empty volume.

import { type HomeCopy, HomeCopyState, type Volume } from "../../gen/skep/v1/volume.ts";

export const optionalCopy: HomeCopy = { state: HomeCopyState.OPTIONAL, mark: "" };

/** Whether the home has said that it lacks the data. */
export function isCopyLost({ copy }: Volume): boolean {
  return copy?.state === HomeCopyState.MISSING || copy?.state === HomeCopyState.REPLACED;
}

export function mayStartEmpty({ copy }: Volume): boolean {
  return copy?.state === HomeCopyState.OPTIONAL;
}

/** What follows `volume db` for a lost copy. */
export function lossText({ copy }: Volume, home: string): string {
  return copy?.state === HomeCopyState.REPLACED
    ? `was replaced on ${home} by a different one with the same name`
    : `is missing on ${home}`;
}
