// Keeps a service's rollback target on its last revision that worked, when a user changes its spec.

import { type Service, UpdateState } from "../../../gen/skep/v1/objects.ts";
import { fallbackRevisionOf, isPausedByFailure } from "../../../model/index.ts";
import { lastGoodRevisionOf, type View } from "../../../store/index.ts";
import { changesTasks } from "./canaries.ts";

/**
 * Points the next rollback of `after` at the last good revision. A revision that replaces no task of that revision is
 * good at once. `after` has another revision than `before`.
 */
export function withLastGood(view: View, before: Service, after: Service): Service {
  const good = lastGoodRevisionOf(view, before);
  if (good === undefined) return after;
  // A second rollback undoes the first, unless the revision that it would bring back has failed.
  if (good === after.revision) return isPausedByFailure(before) ? { ...after, previousRevision: undefined } : after;
  // A change that replaces no task, such as a scaling, cannot fail, so the new revision is good too.
  const lastGoodRevision = changesTasks(view, { ...before, revision: good }, after) ? good : after.revision;
  return { ...after, previousRevision: good, lastGoodRevision };
}

/** Lets an update go on through a scaling or a repeated deploy. A new update would not watch the tasks that it has begun. */
export function withRunningUpdate(view: View, before: Service, after: Service): Service {
  const { updateStatus } = before;
  if (updateStatus?.state !== UpdateState.UPDATING || updateStatus.canary || after.updateStatus) return after;
  // The update goes on only if the revision has yet to prove itself, and the new spec replaces no further task.
  return fallbackRevisionOf(after) === undefined || changesTasks(view, before, after)
    ? after
    : { ...after, updateStatus };
}
