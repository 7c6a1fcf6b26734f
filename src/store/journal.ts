// The rows of the journal.
//
// Rules:
// - An event that repeats the latest entry of its object within 15 minutes raises the count of that row. So "down, back,
//   down" stays three rows. A release never repeats another.
// - Each kind has its own room, so a crash loop deletes no deploy.
// - A full kind loses its oldest event if that is 30 days old. Otherwise the object with the most events loses its
//   oldest, so one service cannot push out the others.
// - Age alone deletes nothing, so a wrong clock cannot empty the journal.

import { sortableMs, truncate } from "../base/index.ts";
import { JournalEvent, JournalHead, JournalMark, type Leaderless } from "../gen/skep/v1/journal.ts";
import type { Transaction } from "./draft.ts";
import type { View } from "./view.ts";

/** @limit History: journal entries of problems, and of deploys */
const manyEventsMax = 1_000;
/** @limit History: journal entries of crashes, of OOM kills, of nodes, and of backups */
const someEventsMax = 500;
/** @limit History: journal entries of rollbacks, of elections, of moves, and of restores */
const fewEventsMax = 200;
/** @limit History: characters in the message of a journal entry */
export const journalMessageMax = 400;
/** The longest time between two repeats that share a journal entry. */
const repeatMs = 15 * 60_000;
export const journalDaysMs = 30 * 24 * 3_600_000;
const nameMax = 256;
export const journalHeadId = "head";

export const journalEventsMax = {
  problem: manyEventsMax,
  deploy: manyEventsMax,
  rollback: fewEventsMax,
  crash: someEventsMax,
  oom: someEventsMax,
  node: someEventsMax,
  election: fewEventsMax,
  move: fewEventsMax,
  backup: someEventsMax,
  restore: fewEventsMax,
} as const;

export interface Happening extends Partial<JournalEvent> {
  readonly kind: keyof typeof journalEventsMax;
  readonly action: string;
  readonly severity: "failure" | "warning" | "ok" | "info";
  readonly firstMs: number;
  readonly message: string;
}

/** Stores the event, or counts it as a repeat. `isOutdated`: a user has changed the object since that entry. */
export function addToJournal(
  tx: Transaction,
  happening: Happening,
  nowMs: number,
  isOutdated = (_entry: JournalEvent): boolean => false,
): void {
  const event = journalEventOf(happening);
  const latest = [...tx.table("journalEvent").by("object", event.objectId)]
    .filter((each) => !areSideBySide(each, event))
    .reduce((a: JournalEvent | undefined, b) => (a && Number(a.id) > Number(b.id) ? a : b), undefined);
  if (latest && isRepeat(latest, event) && !isOutdated(latest))
    return tx.put("journalEvent", withRepeat(latest, event));
  const ofKind = [...tx.table("journalEvent").by("kind", event.kind)];
  const { lastNumber = 0, droppedMs = {} } = journalHeadOf(tx) ?? {};
  const dropped = ofKind.length >= journalEventsMax[happening.kind] ? leastNeeded(ofKind, nowMs) : undefined;
  if (dropped) tx.delete("journalEvent", dropped.id);
  // `droppedMs` remembers, by kind, the time of the newest event that was deleted. The journal is incomplete before it.
  const untilMs = Math.min(nowMs, Math.max(dropped?.lastMs ?? 0, droppedMs[event.kind] ?? 0));
  const loss = dropped && { droppedMs: { ...droppedMs, [event.kind]: untilMs } };
  changeJournalHead(tx, { lastNumber: lastNumber + 1, ...loss }, nowMs);
  tx.put("journalEvent", { ...event, id: String(lastNumber + 1) });
}

export function journalEventOf(happening: Happening): JournalEvent {
  const { firstMs, lastMs = firstMs, count = 1, message, objectId = "", objectName = "", node = "" } = happening;
  return JournalEvent.fromPartial({
    ...happening,
    lastMs,
    count,
    message: truncate(message, journalMessageMax),
    objectId: truncate(objectId, nameMax),
    objectName: truncate(objectName, nameMax),
    node: truncate(node, nameMax),
  });
}

/** The tasks of a service crash independently on each node, so each node has its own latest crash. */
function areSideBySide(a: JournalEvent, b: JournalEvent): boolean {
  return a.node !== b.node && [a, b].every(({ kind }) => kind === "crash" || kind === "oom");
}

export function isRepeat(a: JournalEvent, b: JournalEvent): boolean {
  return (
    b.firstMs - a.lastMs <= repeatMs &&
    a.firstMs - b.lastMs <= repeatMs &&
    a.release === 0 &&
    a.objectId === b.objectId &&
    a.severity === b.severity &&
    a.message === b.message
  );
}

export function withRepeat(event: JournalEvent, { firstMs, lastMs, count }: JournalEvent): JournalEvent {
  return {
    ...event,
    firstMs: Math.min(event.firstMs, firstMs),
    lastMs: Math.max(event.lastMs, lastMs),
    count: Math.min(event.count + count, 2 ** 32 - 1),
  };
}

function leastNeeded(events: readonly JournalEvent[], nowMs: number): JournalEvent | undefined {
  const timeOf = ({ lastMs }: JournalEvent): number => sortableMs(lastMs, nowMs);
  const oldestFirst = events.toSorted((a, b) => timeOf(a) - timeOf(b) || Number(a.id) - Number(b.id));
  const expired = oldestFirst.find(({ lastMs }) => lastMs < nowMs - journalDaysMs);
  // All previews count as one object, so that many short-lived ones cannot push out the other objects.
  const byObject = Map.groupBy(oldestFirst, (event) => (event.isOfPreview ? "" : event.objectName));
  return expired ?? [...byObject.values()].reduce((a, b) => (b.length > a.length ? b : a))[0];
}

/** Undefined until the first event. */
export function journalHeadOf(view: View): JournalHead | undefined {
  return view.table("journalMark").get(journalHeadId)?.head;
}

export function changeJournalHead(tx: Transaction, changes: Partial<JournalHead>, nowMs: number): void {
  const head = journalHeadOf(tx) ?? JournalHead.fromPartial({ beganMs: nowMs });
  tx.put("journalMark", { ...JournalMark.fromPartial({ id: journalHeadId }), head: { ...head, ...changes } });
}

/** The last time of 30 s or more in which no manager led. The next leader stores it right after its election. */
export function lastLeaderless(view: View): Leaderless | undefined {
  return journalHeadOf(view)?.leaderless;
}
