// Keeps an automatic deploy from undoing a manual change that only the CLI can detect, such as a deployed commit that
// was never pushed, or a rotated secret. The leader has neither the files nor the Git history.

import { escapeControls, plural } from "../../base/index.ts";
import type { StackLockResponse } from "../../docker/index.ts";
import { type Candidate, type PayloadChange } from "../deploy/decide/facts.ts";
import { CliError } from "../errors.ts";
import type { Io } from "../io.ts";
import { containsCommit } from "./source.ts";

/** Fails unless the checkout contains the commit that a user has deployed, such as a hotfix that was never pushed. */
export async function requireManualCommit(
  stack: string,
  { ManualRelease }: StackLockResponse,
  directory: string,
  io: Io,
): Promise<void> {
  if (ManualRelease === undefined) return;
  const { Author, Commit } = ManualRelease;
  const isContained = await containsCommit(directory, Commit, io);
  const deployed = escapeControls(`${Author} deployed commit ${Commit.slice(0, 7)}`);
  if (isContained === false)
    throw new HeldError(
      stack,
      `${deployed}, which this branch does not contain`,
      "Merge that commit. If it was squashed or rebased, or is not needed, deploy once without --auto",
    );
  if (isContained === undefined)
    io.stderr.write(
      `WARNING: ${deployed} manually, and this checkout has too little Git history to tell whether the deploy undoes it. ` +
        "Set 'fetch-depth: 0' for actions/checkout, or GIT_DEPTH=0 on GitLab.\n",
    );
}

/**
 * Returns a warning for each manual rotation that the deploy overwrites.
 * @throws instead, for an automatic deploy, and for a value that a rotation has replaced
 */
export function checkRotations(stack: string, payloads: readonly PayloadChange[], isAuto: boolean): readonly string[] {
  return payloads.flatMap(({ action, kind, name, origin, rotatedBy, isRevoked }) => {
    if (action !== "rotate" || (!rotatedBy && !isRevoked)) return [];
    const reason = `${escapeControls(rotatedBy ?? "someone")} changed the ${kind} ${name}`;
    const otherwise = isRevoked
      ? `return to the old value with 'skep secret rotate ${name} FILE'`
      : "deploy once without --auto";
    if (isAuto) throw new HeldError(stack, reason, `Give the CI the same content, or ${otherwise}`);
    if (isRevoked)
      throw new CliError(
        `${origin}: the secret ${name} has a value that a rotation has replaced. ` +
          `Put the current value in its file or variable, or ${otherwise}.`,
      );
    return `${reason} manually, and this deploy overwrites it.`;
  });
}

/** What the deploy does with replicas that a user has set. Undefined: the service was not scaled manually. */
export function manualScaleOf({ name, spec, present }: Candidate, isAuto: boolean) {
  const replicas = present?.Spec.Mode.Replicated?.Replicas ?? undefined;
  const wanted = spec.Mode.Replicated?.Replicas;
  // `ScaledFrom` is the deployed number of replicas, and is set if a user has scaled the service since. An automatic
  // deploy keeps the user's number as long as the file still has the deployed one.
  if (present?.ScaledFrom === undefined || replicas === undefined) return undefined;
  if (replicas === wanted) return { isKept: false };
  const isKept = isAuto && wanted === present.ScaledFrom;
  const changed =
    wanted === undefined ? "keeps that number, because the Compose file sets none" : `scales it to ${wanted}`;
  const result = isKept ? `keeps that number, although the Compose file has ${wanted}` : changed;
  return { isKept, warning: `${name} was scaled manually to ${plural(replicas, "replica")}. This deploy ${result}.` };
}

export class HeldError extends CliError {
  readonly reason: string;

  constructor(stack: string, reason: string, fix: string) {
    super(`Stack ${stack} is held: ${reason}. Nothing was changed.\n${fix}.`);
    this.reason = reason;
  }
}
