// Joins the journal's own events with the releases and the audit trail.

import { append, millis } from "../../base/index.ts";
import type { Rights } from "../../gen/skep/v1/access.ts";
import type { JournalEvent } from "../../gen/skep/v1/journal.ts";
import type { Release } from "../../gen/skep/v1/releases.ts";
import {
  type Control,
  isRepeat,
  journalEventOf,
  recordsAfter,
  releaseEventOf,
  releaseId,
  type View,
  withRepeat,
} from "../../manager/control/index.ts";
import { hasPermission, managesStack, type PastRange } from "../../model/index.ts";
import { skewMaxMs } from "../past-usage.ts";
import { changeOf, type UserChange } from "./from-audit.ts";

/** The audit record of a change is made a moment after its release. */
const recordDelayMs = 50;

/** @limit History: changes of users in one answer of `system history` */
const changesMax = 2_000;
/** A release that overlaps the period has made its changes within this time of it. */
const marginMs = 3_600_000;
/** The trail is read until this many records in a row are too old, because a few may have the time of a wrong clock. */
const olderRecordsMax = 100;
const aheadText = "The leader's clock was ahead, so this happened at or before the time shown.";

/** What the caller may see of the period, oldest first. `unreadMs`: changes of users before this time are left out. */
export function eventsFor(control: Control, rights: Rights, period: PastRange) {
  const { view } = control;
  const nowMs = control.swarmTime();
  const stored = [...view.table("journalEvent").all()].sort((a, b) => Number(b.id) - Number(a.id));
  // The journal has a release only once it has ended, so those that still deploy get an entry here.
  const running = [...view.table("release").all()].filter(({ result }) => result === "deploying");
  const entryOf = (row: Release) => {
    const event = releaseEventOf(row);
    const firstMs = Math.min(control.swarmTime(event.firstMs), nowMs);
    return journalEventOf({ ...event, id: row.id, firstMs, lastMs: nowMs });
  };
  const own = [...running.map(entryOf), ...stored];
  const recorded = changesNear(view, period, hasPermission(rights, "admin"));
  const { parts, others } = splitByRelease(recorded, own);
  const detailed = own.map((event) => (event.release ? withRelease(view, rights, event, parts.get(event)) : event));
  const all = [...inThePast(detailed, nowMs), ...inThePast(others, nowMs)].sort((a, b) => a.firstMs - b.firstMs);
  const inPeriod = merged(all).filter(({ firstMs, lastMs }) => lastMs >= period.sinceMs && firstMs <= period.untilMs);
  const events = inPeriod.filter((event) => maySee(rights, event));
  return { events, unreadMs: recorded[changesMax - 1]?.firstMs ?? 0 };
}

/** Newest first. */
function changesNear(view: View, { sinceMs, untilMs }: PastRange, showsUser: boolean): readonly UserChange[] {
  const changes: UserChange[] = [];
  let older = 0;
  for (const record of recordsAfter(view, 0)) {
    older = record.timeMs < sinceMs - marginMs ? older + 1 : 0;
    const change = older === 0 && record.timeMs <= untilMs + marginMs && changeOf(view, record, showsUser);
    if (change) changes.push(change);
    if (changes.length >= changesMax || older >= olderRecordsMax) break;
  }
  return changes;
}

/** A caller with some stacks sees those, and the nodes and the swarm on which they run. */
function maySee(rights: Rights, { objectType, stack }: JournalEvent): boolean {
  if (rights.stacks.length === 0 || objectType === "node" || objectType === "swarm") return true;
  return rights.stacks.includes(stack);
}

/** A change that a release has made is a part of that release's entry. A removal always has its own. */
function splitByRelease(changes: readonly UserChange[], events: readonly JournalEvent[]) {
  const releases = new Map<string, JournalEvent[]>();
  for (const event of events) for (const name of event.services) append(releases, name, event);
  const parts = new Map<JournalEvent, UserChange[]>();
  const others = changes.filter((change) => {
    const { objectType, objectName, firstMs: atMs } = change;
    const candidates = objectType === "service" && change.action !== "removed" ? releases.get(objectName) : undefined;
    const release = candidates?.find((each) => atMs >= each.firstMs - recordDelayMs && atMs <= each.lastMs);
    if (release) append(parts, release, change);
    return release === undefined;
  });
  return { parts, others };
}

/** Adds the changes, the origin and the cause. */
function withRelease(view: View, rights: Rights, event: JournalEvent, parts: readonly UserChange[] = []): JournalEvent {
  // An entry from before level 11 of the stored format does not say who deployed what, so the release's row is asked.
  // A row that is newer than the entry belongs to another release: the stack was removed and deployed again.
  const row = event.origin === undefined && view.table("release").get(releaseId(event.stack, event.release));
  const { origin, cause } = row && millis(row.meta?.createdAt) <= event.lastMs ? releaseEventOf(row) : event;
  const changed = event.services.map((name) => {
    const change = parts.findLast(({ objectName }) => objectName === name);
    const what = change && (change.parts.join(", ") || change.action);
    return what ? `${name} (${what})` : name;
  });
  const sentences = [
    event.message,
    changed.length > 0 ? `Changed: ${changed.join(", ")}.` : "No service was changed.",
    origin,
    cause && managesStack(rights, event.stack) && `Cause: ${cause}.`,
  ];
  return { ...event, message: sentences.filter(Boolean).join(" ") };
}

/**
 * Takes events newest first, and returns them oldest first. A time in the future comes from a clock that has been set
 * back since. Such an event gets the time of the next one.
 */
function inThePast(events: readonly JournalEvent[], nowMs: number): readonly JournalEvent[] {
  let nextMs = nowMs;
  const moved = events.map((event) => {
    const isAhead = event.lastMs > nowMs + skewMaxMs;
    if (!isAhead) nextMs = event.firstMs;
    return isAhead ? { ...event, firstMs: nextMs, lastMs: nextMs, message: `${event.message} ${aheadText}` } : event;
  });
  return moved.reverse();
}

/** Counts each event that repeats the latest entry of its object. A release is an entry of its services too. */
function merged(oldestFirst: readonly JournalEvent[]): readonly JournalEvent[] {
  const kept: JournalEvent[] = [];
  const latestAt = new Map<string, number>();
  for (const event of oldestFirst) {
    const at = latestAt.get(event.objectName) ?? -1;
    const latest = kept[at];
    if (latest && isRepeat(latest, event)) kept[at] = withRepeat(latest, event);
    else {
      for (const name of [event.objectName, ...event.services]) latestAt.set(name, kept.length);
      kept.push(event);
    }
  }
  return kept;
}
