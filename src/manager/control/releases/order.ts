// Keeps an older CI run from overwriting a newer one, by comparing the run numbers of `--auto`. Commits cannot give
// that order, because checkouts are shallow and branches get rebased.

import { millis, SwarmError, wallTime } from "../../../base/index.ts";
import { type AutoRun, type ReleaseOrigin, StackRecord } from "../../../gen/skep/v1/releases.ts";
import { existingStacks, type Transaction, type View } from "../../../store/index.ts";
import { Stack } from "./stack.ts";

/** The time for which an `--auto` run number causes older runs to be skipped, even after a removal. */
const runKeptMs = 24 * 3_600_000;
/** @limit Stacks: removed stacks whose last run is remembered; the oldest is evicted first */
const removedMax = 1_000;

interface Run extends Pick<ReleaseOrigin, "auto" | "commit"> {
  readonly isOfPreview: boolean;
  readonly isRemoval: boolean;
}

/**
 * Says why a run must do nothing. Undefined: it may go on.
 * @throws if the newer run is old, because the CI may have reset its numbers, and then no deploy would ever run
 */
export function supersededText(view: View, stack: string, run: Run, nowMs: number): string | undefined {
  const number = run.auto;
  const newest = view.table("stack").get(stack)?.auto;
  if (number === undefined || newest === undefined || number >= newest.number) return undefined;
  // Whoever may deploy previews must not make the deploy of an ordinary stack skip.
  if (newest.isOfPreview && !run.isOfPreview && !run.isRemoval) return undefined;
  const commit = newest.commit && ` (${newest.commit.slice(0, 7)})`;
  const text = `run ${newest.number}${commit} of ${stack} is newer than run ${number}`;
  if (!run.isRemoval) rejectRerun(new Stack(view, stack), number, text, isRecent(newest, nowMs));
  if (isRecent(newest, nowMs)) return text;
  // The newer run is more than a day old. If the stack has been removed, there is nothing to overwrite.
  if (!existingStacks(view).has(stack)) return undefined;
  throw new SwarmError(
    "FailedPrecondition",
    `${text}, and more than a day old. If your CI has reset its run numbers, deploy once without --auto`,
  );
}

/** Fails for a job that someone runs again to get its release back, as GitLab's rollback button does. */
function rejectRerun(stack: Stack, run: number, superseded: string, wouldSkip: boolean): void {
  const deploys = stack.releases.filter(({ origin, rollbackTo }) => origin?.auto !== undefined && !rollbackTo);
  const own = deploys.find(({ origin }) => origin?.auto === run);
  // No error is needed if the stack is gone, or already runs this job's release.
  if (stack.services.size === 0 || (own?.result === "converged" && stack.matches(own))) return;
  // If even the oldest stored deploy is from a later run, this job is too old to be merely late, so it is a rerun whose
  // release has left the history. (The history has been trimmed if release 1 is gone.) Any other job without a release
  // of its own is just late, and is not rejected here.
  const isBeforeHistory = !stack.release(1) && run < (deploys.at(-1)?.origin?.auto ?? 0);
  if (!own && !(isBeforeHistory && wouldSkip)) return;
  const fix =
    own?.result === "converged"
      ? `To return to its release, run 'skep stack rollback --to ${own.number} ${stack.name}'`
      : "To deploy its commit anyway, omit --auto";
  throw new SwarmError("FailedPrecondition", `${superseded}, so repeating that job changed nothing. ${fix}`);
}

/** Stores the number of an automatic run. Any other deploy clears it. */
export function noteRun(
  tx: Transaction,
  stack: string,
  { auto, commit, isOfPreview, isRemoval }: Run,
  nowMs: number,
): void {
  const row = tx.table("stack").get(stack);
  if (auto === undefined) return row?.auto && !isRemoval ? tx.put("stack", { ...row, auto: undefined }) : undefined;
  forgetRemovedStacks(tx, stack, nowMs);
  const run = { number: auto, commit, isOfPreview, at: wallTime(nowMs) };
  tx.put("stack", { ...(row ?? StackRecord.fromPartial({ id: stack })), auto: run });
}

/** Notes that the stack gets automatic deploys, although the first was refused. */
export function noteRefusal(tx: Transaction, id: string): void {
  if (!tx.table("stack").get(id)) tx.put("stack", StackRecord.fromPartial({ id }));
}

/** Deletes the rows of removed stacks, except those with a recent run or with the user who removed them. */
function forgetRemovedStacks(tx: Transaction, except: string, nowMs: number): void {
  const existing = existingStacks(tx);
  const newestFirst = [...tx.table("stack").all()]
    .filter(({ id }) => id !== except && !existing.has(id))
    .sort((a, b) => (b.meta?.version ?? 0) - (a.meta?.version ?? 0));
  for (const [at, { id, auto, removedBy }] of newestFirst.entries())
    if (at >= removedMax - 1 || !(removedBy || (auto && isRecent(auto, nowMs)))) tx.delete("stack", id);
}

/** A time in the future comes from a clock that was wrong, and must not make runs skip for years. */
function isRecent({ at }: AutoRun, nowMs: number): boolean {
  return Math.abs(nowMs - millis(at)) < runKeptMs;
}
