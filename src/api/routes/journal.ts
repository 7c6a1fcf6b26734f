// GET /skep/v1/journal: what happened in the swarm. Docker has no such call.

import { millis } from "../../base/index.ts";
import { type Journal, type JournalEntry, toJson } from "../../docker/index.ts";
import type { JournalEvent } from "../../gen/skep/v1/journal.ts";
import {
  changesKeptSinceMs,
  journalDaysMs,
  journalEventsMax,
  journalHeadOf,
  type View,
} from "../../manager/control/index.ts";
import { logTimeText, nodeName } from "../../model/index.ts";
import type { LeaderCall } from "../call.ts";
import { printable } from "../decode/body.ts";
import { Filters } from "../filters.ts";
import { type ApiResponse, jsonText } from "../http.ts";
import { eventsFor } from "../journal/events.ts";
import { coverageOf, foundingMs, periodOf } from "../past-usage.ts";
import { atLeader, type Route } from "../route.ts";
import { invalid } from "../texts.ts";
import { readCount } from "./audit.ts";

export const journalRoutes: readonly Route[] = [atLeader("GET", "/skep/v1/journal", ["read", "swarm", "view"], read)];

const fixedValues = {
  kind: Object.keys(journalEventsMax),
  severity: ["failure", "warning", "ok", "info"],
  type: ["swarm", "node", "stack", "service", "volume", "registry"],
};
const filterKeys = [...Object.keys(fixedValues), "service", "stack", "node", "volume"];

function read({ control, query, rights }: LeaderCall): ApiResponse {
  const { view } = control;
  const nowMs = control.swarmTime();
  const period = periodOf(query);
  const filters = readFilters(query.get("filters"));
  const tail = readCount(query, "tail") ?? Number.POSITIVE_INFINITY;
  const { events, unreadMs } = eventsFor(control, rights, period);
  const found = events.filter((event) => matches(view, filters, event));
  const journal: Journal = {
    At: timeText(nowMs),
    IsRecording: journalHeadOf(view) !== undefined,
    Entries: found.slice(Math.max(0, found.length - tail)).map(encodeEntry),
    Truncated: found.length > tail,
    ...coverageOf(control, period.sinceMs, gapsOf(view, filters, period.sinceMs || nowMs - journalDaysMs, unreadMs)),
  };
  return jsonText(toJson(journal));
}

function readFilters(text: string): Filters {
  const filters = Filters.parse(text, filterKeys);
  for (const [key, values] of Object.entries(fixedValues)) {
    const wrong = filters.get(key)?.find((value) => !values.includes(value));
    if (wrong !== undefined) throw invalid(`invalid filter '${key}=${printable(wrong)}': use ${values.join(", ")}`);
  }
  return filters;
}

/** Names count too, because the journal outlives the objects. */
function matches(view: View, filters: Filters, event: JournalEvent): boolean {
  const { objectType, objectId, objectName } = event;
  const is = (type: string, name: string) => objectType === type && (name === objectName || name === objectId);
  return (
    filters.some("kind", (kind) => kind === event.kind) &&
    filters.some("severity", (severity) => severity === event.severity) &&
    filters.some("type", (type) => type === objectType) &&
    filters.some("stack", (stack) => stack === event.stack) &&
    filters.some("volume", (volume) => is("volume", volume)) &&
    filters.some("service", (input) => {
      const name = view.table("service").get(input)?.name ?? input;
      return is("service", name) || event.services.includes(name);
    }) &&
    filters.some("node", (input) => {
      const node = view.table("node").get(input);
      return is("node", input) || event.node === (node ? nodeName(node) : input);
    })
  );
}

function gapsOf(view: View, filters: Filters, sinceMs: number, unreadMs: number): readonly string[] {
  const head = journalHeadOf(view);
  if (head === undefined) return [];
  const hasBegunLate = head.beganMs > millis(view.cluster?.meta?.createdAt) + foundingMs;
  const ofSwarm = [...view.table("journalEvent").by("object", view.cluster?.id ?? "")];
  const restores = ofSwarm.flatMap((each) =>
    each.kind === "restore" && each.action === "succeeded" ? each.lastMs : [],
  );
  const dropped = Object.entries(head.droppedMs).filter(([kind]) => filters.some("kind", (each) => each === kind));
  const upTo = (untilMs: number, text: string) =>
    untilMs >= Math.max(1, sinceMs) ? [text.replace("%s", logTimeText(untilMs))] : [];
  return [
    upTo(hasBegunLate ? head.beganMs : 0, "The journal began at %s, and has only a part of the earlier entries."),
    upTo(changesKeptSinceMs(view), "The audit trail has dropped the users' changes before %s."),
    upTo(unreadMs, "The changes of users before %s are left out: end the period there to see them."),
    ...restores.map((ms) => upTo(ms, "The swarm was restored at %s, and lacks the entries since its backup.")),
    ...dropped.map(([kind, ms]) => upTo(ms, `Some entries of the kind ${kind} up to %s were dropped for space.`)),
  ].flat();
}

const timeText = (ms: number): string => new Date(ms).toISOString();

function encodeEntry(event: JournalEvent): JournalEntry {
  return {
    ID: event.id,
    Time: timeText(event.firstMs),
    LastTime: timeText(event.lastMs),
    Count: event.count,
    Kind: event.kind as JournalEntry["Kind"],
    Action: event.action,
    Severity: event.severity as JournalEntry["Severity"],
    Object: { Type: event.objectType as JournalEntry["Object"]["Type"], ID: event.objectId, Name: event.objectName },
    Stack: event.stack,
    Node: event.node,
    Message: event.message,
    ...(event.release > 0 && { Release: event.release, Services: event.services }),
    ...(event.problem && { Problem: event.problem.replace(/:.*/s, "") }),
  };
}
