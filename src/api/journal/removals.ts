// Finds the removed services whose logs and requests belong to a period, and says which are gone.

import { millis, wallTime } from "../../base/index.ts";
import { Tombstone } from "../../gen/skep/v1/tombstone.ts";
import { forgottenUntilMs, journalDaysMs, notedSinceMs, recordsAfter, type View } from "../../manager/control/index.ts";
import { type LogGap, logTimeText, type PastRange, readsLogsOf } from "../../model/index.ts";
import type { LeaderCall } from "../call.ts";

export interface Removed extends Tombstone {
  /** Its stack is only a guess, so a deployer of some stacks gets none of its lines. */
  readonly isWithheld?: boolean;
}

/**
 * The removed nodes, and the removed services of the caller's stacks, oldest first. Each has left a *tombstone*: a row
 * with its name and lifetime. Removals from before level 11 of the stored format are only in the audit trail.
 */
export function removals({ control, rights }: LeaderCall) {
  const { view } = control;
  const all: Removed[] = [...view.table("tombstone").all()];
  const deploys = [...view.table("journalEvent").by("kind", "deploy")];
  // The trail is not needed once tombstones have been written for as long as the journal reaches back.
  const records = notedSinceMs(view) > control.swarmTime() - journalDaysMs ? recordsAfter(view, 0) : [];
  for (const { object, action, result, objectId: id, name, timeMs } of records) {
    const isNode = object === "node";
    const isRemoval = (isNode || object === "service") && action === "remove" && result === "ok";
    if (!isRemoval || view.table("tombstone").get(id)) continue;
    // The stack is guessed from a deploy of that service, or else from its name: `shop_web` → `shop`.
    const stack = deploys.find(({ services }) => services.includes(name))?.stack ?? /^(.+?)_/.exec(name)?.[1];
    const tombstone = Tombstone.fromPartial({ id, isNode, name, stack, meta: { createdAt: wallTime(timeMs) } });
    all.unshift({ ...tombstone, isWithheld: !isNode && !readsLogsOf(rights, undefined) });
  }
  const services = all.filter(({ isNode, stack }) => !isNode && readsLogsOf(rights, stack));
  return { services, nodes: all.filter(({ isNode }) => isNode) };
}

/** Says what these removals may have cost a period. `createdMs`: since when the services existed. */
export function removalGaps(view: View, removed: readonly Removed[], period: PastRange, createdMs: number) {
  const gaps: LogGap[] = [];
  for (const each of removed) {
    // A node that was down before its removal has no logs after that time.
    const endMs = each.downMs ?? removedMs(each);
    if (endMs < period.sinceMs || each.createdMs > period.untilMs) continue;
    if (each.isWithheld) gaps.push({ text: withheldText(each) });
    const text = `it was removed from the swarm with its logs up to ${logTimeText(endMs)}`;
    if (each.isNode && endMs >= createdMs) gaps.push({ node: each, text });
  }
  const forgottenMs = forgottenUntilMs(view);
  const text = `the swarm has forgotten the services and nodes that were removed before ${logTimeText(forgottenMs)}`;
  return forgottenMs > period.sinceMs ? [...gaps, { text }] : gaps;
}

export const withheldText = ({ name }: Removed): string =>
  `only an admin can read the logs of the ${name} that was removed before the upgrade`;

export const removedMs = ({ meta }: Removed): number => millis(meta?.createdAt);
