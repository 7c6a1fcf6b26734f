// Lets the newest run of a CI win. Commits cannot give that order, because checkouts are shallow and branches get rebased.

import { millis, SwarmError, wallTime } from "../../../base/index.js";
import { type AutoRun, type ReleaseOrigin, StackRecord } from "../../../gen/skep/v1/releases.js";
import { existingStacks, type Transaction, type View } from "../../../store/index.js";

/** @limit Stacks: time for which an `--auto` run number causes older runs to be skipped, even after a removal */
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
  if (isRecent(newest, nowMs)) return text;
  if (!existingStacks(view).has(stack)) return undefined;
  throw new SwarmError(
    "FailedPrecondition",
    `${text}, and more than a day old. If your CI has reset its run numbers, deploy once without --auto`,
  );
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

function forgetRemovedStacks(tx: Transaction, except: string, nowMs: number): void {
  const existing = existingStacks(tx);
  const newestFirst = [...tx.table("stack").all()]
    .filter(({ id }) => id !== except && !existing.has(id))
    .sort((a, b) => (b.meta?.version ?? 0) - (a.meta?.version ?? 0));
  for (const [at, { id, auto }] of newestFirst.entries())
    if (at >= removedMax - 1 || !auto || !isRecent(auto, nowMs)) tx.delete("stack", id);
}

/** A time in the future comes from a clock that was wrong, and must not make runs skip for years. */
function isRecent({ at }: AutoRun, nowMs: number): boolean {
  return Math.abs(nowMs - millis(at)) < runKeptMs;
}
