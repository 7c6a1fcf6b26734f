// Keeps a CI deploy from undoing a manual change to a stack. Such a change puts the stack on *hold*, and a deploy with
// `--auto` is then refused. Pure.
//
// For example:
//
// 1. The CI deploys release 7 of `shop`.
// 2. Ana fixes an outage with `service update --image` on `shop_web`. The service now differs from release 7, which is
//    the hold `drift`.
// 3. The next push is refused with the message of `heldText`.
// 4. A deploy without `--auto` makes release 8, which ends the hold. If it overwrites Ana's image, `droppedHotfixes`
//    words the warning.
//
// A rollback, a deploy of uncommitted changes, a stop, a paused update and a removal are holds too.

import { humanDuration, listSome, millis } from "../../../base/index.ts";
import type { Service } from "../../../gen/skep/v1/objects.ts";
import type { Release, ReleaseOrigin } from "../../../gen/skep/v1/releases.ts";
import { isStopped, payloadKinds, referencesOf } from "../../../model/index.ts";
import { previewOf } from "../../../store/index.ts";
import { isMinor, memberOf, type Stack } from "./stack.ts";

interface Hold {
  readonly kind: "rollback" | "dirty" | "drift" | "stop" | "pause" | "removal";
  /** Follows "is held:". It names the parts of a spec, and no value. */
  readonly reason: string;
  readonly sinceMs?: number;
  /** Absent: the branch needs the fix. */
  readonly fix?: string;
}

const namedMax = 3;

function holdOf(stack: Stack): Hold | undefined {
  // A preview, the temporary stack of a pull request, is never held.
  if (previewOf(stack.view, stack.name)) return undefined;
  // The releases of a removed stack stay for a moment.
  if (stack.services.size === 0) return removalHold(stack);
  const standing = standingRelease(stack, stack.releases[0]);
  return (
    driftHold(stack) ??
    releaseHold(standing) ??
    serviceRollbackHold(stack, standing) ??
    stopHold(stack) ??
    pauseHold(stack)
  );
}

/** The hold for lists and dashboards. A stack without automatic deploys has nothing to hold back. */
export function shownHoldOf(stack: Stack): Hold | undefined {
  // This table has a row only for such stacks, and for previews.
  return stack.view.table("stack").get(stack.name) && holdOf(stack);
}

/** The refusal of an automatic deploy or removal. Undefined: it may go on. */
export function heldText(stack: Stack, origin: ReleaseOrigin, nowMs: number, isRemoval = false): string | undefined {
  const hold = origin.auto === undefined ? undefined : holdOf(stack);
  if (hold === undefined || (isRemoval && hold.kind === "removal")) return undefined;
  const age = hold.sinceMs ? `, ${humanDuration(Math.max(0, nowMs - hold.sinceMs)).toLowerCase()} ago` : "";
  const commit = isRemoval ? "" : origin.commit.slice(0, 7);
  const remedy = isRemoval
    ? "Remove it without --auto"
    : (hold.fix ?? "When the branch has the fix, deploy once without --auto");
  const result = commit ? `Commit ${commit} was not deployed` : "Nothing was changed";
  return `Stack ${stack.name} is held: ${hold.reason}${age}. ${result}.\n${remedy}.`;
}

/** Whether a user's deploy must make a release even if it changes nothing. Otherwise the hold would never end. */
export function needsRelease(stack: Stack, origin: ReleaseOrigin): boolean {
  if (origin.auto !== undefined || origin.isDirty || !stack.view.table("stack").get(stack.name)) return false;
  return hasManualSpecs(stack) || (origin.commit !== "" && otherManualCommit(stack, origin) !== undefined);
}

/** Whether the stack has a hold that only a new release ends. */
export function hasManualSpecs(stack: Stack): boolean {
  const kind = shownHoldOf(stack)?.kind;
  return kind === "drift" || kind === "rollback" || kind === "dirty";
}

/** The origin of the running release, if a user deployed it from another commit. Only Git can order the two. */
export function otherManualCommit(stack: Stack, { commit }: ReleaseOrigin): ReleaseOrigin | undefined {
  if (stack.services.size === 0 || previewOf(stack.view, stack.name)) return undefined;
  const origin = standingRelease(stack, stack.releases[0])?.origin;
  return origin?.commit && origin.commit !== commit && origin.auto === undefined ? origin : undefined;
}

/** Names the changes by hand that a deploy replaces. `rotated`: the secrets and configs that it gives new content. */
export function droppedHotfixes(before: Stack, after: Stack, rotated: readonly string[]): readonly string[] {
  return before.hotfixes().flatMap(({ name, changes }) => {
    const old = before.services.get(name);
    const next = after.services.get(name);
    // The deploy removes a service that was added by hand, or recreates one that was removed by hand.
    if (!old !== !next && changes[0] === (old ? "added" : "removed"))
      return `${name} was ${changes[0]} manually, and this deploy ${old ? "removes it" : "recreates it"}.`;
    if (!old || !next) return [];
    const spec = before.specOf(old);
    const replaced = [
      ...before.changesBetween(spec, after.specOf(next)),
      ...payloadKinds
        .filter((kind) => referencesOf(spec.task?.container, kind).some((each) => rotated.includes(each.name)))
        .map((kind) => `${kind}s`),
    ];
    const parts = changes.filter((part) => replaced.includes(part) && !isMinor([part]));
    return parts.length === 0
      ? []
      : `${name} was changed manually, and this deploy overwrites those changes: ${parts.join(", ")}.`;
  });
}

/** The release whose state the stack has. A deploy that has failed and left no trace ends no hold. */
function standingRelease(stack: Stack, release: Release | undefined): Release | undefined {
  // `isRequested`: a user asked for this rollback, so it stands. An automatic one counts as the release it returned to.
  if (release === undefined || release.isRequested) return release;
  const { result, changed, rollbackTo, number } = release;
  const isUndone =
    result === "rolled back" || (changed.length === 0 && result !== "converged" && result !== "deploying");
  const earlier = rollbackTo || isUndone ? stack.release(rollbackTo || number - 1) : undefined;
  return earlier ? standingRelease(stack, earlier) : release;
}

function releaseHold(release: Release | undefined): Hold | undefined {
  if (release === undefined) return undefined;
  const { origin, isRequested, rollbackTo, changed, meta } = release;
  const sinceMs = millis(meta?.createdAt);
  if (isRequested)
    return { kind: "rollback", reason: `${origin?.author} rolled it back to release ${rollbackTo}`, sinceMs };
  if (origin?.isDirty && origin.auto === undefined)
    return { kind: "dirty", reason: `${origin.author} deployed uncommitted changes`, sinceMs };
  // A release without `origin` records the manual changes that a deploy found. It stands if that deploy failed and
  // returned to them.
  if (origin || changed.length === 0) return undefined;
  return { kind: "drift", reason: `someone changed ${listSome(changed, namedMax)}` };
}

function driftHold(stack: Stack): Hold | undefined {
  const texts = stack
    .differences()
    .flatMap(({ name, changes }) => (isMinor(changes) ? [] : `${name} (${changes.join(", ")})`));
  return texts.length === 0 ? undefined : { kind: "drift", reason: `someone changed ${listSome(texts, namedMax)}` };
}

/** A stopped service that the Compose file lacks (an orphan) is no hold, because no deploy would start it. */
function stopHold(stack: Stack): Hold | undefined {
  const fix = `Run 'skep stack start ${stack.name}', or deploy once without --auto`;
  if (stack.isStopped) return { kind: "stop", reason: "it is stopped", fix };
  const names = [...stack.services.values()].flatMap((service) =>
    isStopped(service) && !memberOf(stack.releases[0], service.name)?.isOrphan && !isSkippedMigration(service, stack)
      ? service.name
      : [],
  );
  return names.length === 0 ? undefined : { kind: "stop", reason: `someone stopped ${listSome(names, namedMax)}`, fix };
}

/** A start leaves the migration of a failed or undone release stopped, and the next deploy must be able to fix it. */
function isSkippedMigration(service: Service, stack: Stack): boolean {
  const { releases } = stack;
  if (!stack.runsOnce(service)) return false;
  const own = releases.find(({ changed }) => changed.includes(service.name));
  if (own?.result !== "converged") return true;
  return releases.some(({ number, rollbackTo }) => rollbackTo > 0 && rollbackTo < own.number && own.number < number);
}

/**
 * Finds a rollback during a release that never converged, such as a rejected canary, which leaves no drift. That of the
 * release's own author does not count, because a job may run `stack deploy || service rollback`.
 */
function serviceRollbackHold({ services, releases }: Stack, standing: Release | undefined): Hold | undefined {
  for (const { name, rolledBack, updateStatus } of services.values()) {
    const sinceMs = millis(updateStatus?.startedAt);
    if (!rolledBack?.user || !standing || sinceMs < millis(standing.meta?.createdAt)) continue;
    const undone = releases.find(({ meta }) => millis(meta?.createdAt) <= sinceMs);
    if (undone?.result !== "converged" && undone?.origin?.author !== rolledBack.user)
      return { kind: "rollback", reason: `${rolledBack.user} rolled back ${name}`, sinceMs };
  }
  return undefined;
}

/** A new spec would resume the update. */
function pauseHold({ services }: Stack): Hold | undefined {
  const name = [...services.values()].find(({ updateStatus }) => updateStatus?.isPausedByUser)?.name;
  if (name === undefined) return undefined;
  const fix = `Run 'skep service resume ${name}', or deploy a fix without --auto`;
  return { kind: "pause", reason: `someone paused the update of ${name}`, fix };
}

function removalHold({ view, name }: Stack): Hold | undefined {
  const user = view.table("stack").get(name)?.removedBy;
  if (user === undefined) return undefined;
  return { kind: "removal", reason: `${user} removed it`, fix: "To recreate it, deploy once without --auto" };
}
