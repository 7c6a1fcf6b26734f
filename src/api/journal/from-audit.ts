// The entries that the journal takes from the audit trail: what users changed. The trail itself is for admins, so only
// the fields that every role can read elsewhere are used.

import type { AuditRecord } from "../../gen/skep/v1/audit.ts";
import type { JournalEvent } from "../../gen/skep/v1/journal.ts";
import { journalEventOf, specOf, type View } from "../../manager/control/index.ts";
import { stackOf } from "../../model/index.ts";

/** The journal's word for each action of the audit trail that it lists. */
const actions: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  service: { create: "created", update: "updated", restart: "restarted", remove: "removed", rollback: "requested" },
  stack: { stop: "stopped", start: "started", restart: "restarted", remove: "removed" },
  node: { remove: "removed" },
};
const availabilities: Readonly<Record<string, string>> = { drain: "drained", pause: "paused", active: "activated" };
/** A message says "was" and the action, or these words instead of the action. */
const words: Readonly<Record<string, string>> = {
  requested: "rolled back",
  activated: "made active",
  promoted: "made a manager",
  demoted: "made a worker",
};

export interface UserChange extends JournalEvent {
  /** The names of the changed parts of a service. */
  readonly parts: readonly string[];
}

/** `showsUser`: the caller may read the trail. */
export function changeOf(view: View, record: AuditRecord, showsUser: boolean): UserChange | undefined {
  const { object, objectId, name, user } = record;
  const action = record.result === "ok" && (actions[object]?.[record.action] ?? nodeAction(record));
  if (!action) return undefined;
  const parts = object === "service" ? record.changes : [];
  const by = showsUser && user !== "local" ? ` by ${user}` : "";
  const what = `${name} was ${words[action] ?? action}${by}${parts.length > 0 ? `: ${parts.join(", ")}` : ""}`;
  const kind = object === "node" ? "node" : record.action === "rollback" ? "rollback" : "deploy";
  const event = journalEventOf({
    id: `audit-${record.number}`,
    kind,
    action,
    severity: "info",
    firstMs: record.timeMs,
    objectType: object,
    objectId: objectId || name,
    objectName: name,
    stack: object === "stack" ? name : object === "service" ? (record.stack ?? presentStack(view, record)) : "",
    node: object === "node" ? name : "",
    message: `${object.charAt(0).toUpperCase()}${object.slice(1)} ${what}.`,
  });
  return { ...event, parts };
}

function nodeAction({ object, changes }: AuditRecord): string | undefined {
  if (object !== "node") return undefined;
  const to = (field: string) => changes.find((each) => each.startsWith(`${field} `))?.split(" → ")[1];
  const role = to("Role");
  return availabilities[to("Availability") ?? ""] ?? (role && (role === "manager" ? "promoted" : "demoted"));
}

/** For a record below format 11. Empty for a service that is gone: a name alone does not prove its stack. */
function presentStack(view: View, { objectId }: AuditRecord): string {
  const service = view.table("service").get(objectId);
  return (service && stackOf(specOf(view, service))) ?? "";
}
