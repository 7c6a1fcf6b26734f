// The entries that the journal takes from the audit trail: what users changed. The trail itself is for admins, so only
// the fields that every role can read elsewhere are used.

import type { AuditRecord } from "../../gen/skep/v1/audit.ts";
import type { JournalEvent } from "../../gen/skep/v1/journal.ts";
import { type Happening, journalEventOf, specOf, type View } from "../../manager/control/index.ts";
import { stackOf } from "../../model/index.ts";

/** By object and action: the journal's action, and the words after the object's name. */
const changes: Readonly<Record<string, readonly [action: string, words: string]>> = {
  "service create": ["created", "was created"],
  "service update": ["updated", "was updated"],
  "service restart": ["restarted", "was restarted"],
  "service remove": ["removed", "was removed"],
  "service rollback": ["requested", "was rolled back"],
  "stack stop": ["stopped", "was stopped"],
  "stack start": ["started", "was started"],
  "stack restart": ["restarted", "was restarted"],
  "stack remove": ["removed", "was removed"],
  "node remove": ["removed", "was removed"],
};

const availabilities: Readonly<Record<string, readonly [action: string, words: string]>> = {
  drain: ["drained", "was drained"],
  pause: ["paused", "was paused"],
  active: ["activated", "was made active"],
};

export interface UserChange extends JournalEvent {
  /** The names of the changed parts of a service. */
  readonly parts: readonly string[];
}

/** `showsUser`: the caller may read the trail. */
export function changeOf(view: View, record: AuditRecord, showsUser: boolean): UserChange | undefined {
  const { object, objectId, name, user } = record;
  const found = record.result === "ok" && (changes[`${object} ${record.action}`] ?? nodeChange(record));
  if (!found) return undefined;
  const [action, words] = found;
  const parts = object === "service" ? record.changes : [];
  const by = showsUser && user !== "local" ? ` by ${user}` : "";
  const kind: Happening["kind"] = object === "node" ? "node" : record.action === "rollback" ? "rollback" : "deploy";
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
    message: `${object.charAt(0).toUpperCase()}${object.slice(1)} ${name} ${words}${by}${parts.length > 0 ? `: ${parts.join(", ")}` : ""}.`,
  });
  return { ...event, parts };
}

function nodeChange({ object, changes }: AuditRecord): readonly [string, string] | undefined {
  if (object !== "node") return undefined;
  const to = (field: string) => changes.find((each) => each.startsWith(`${field} `))?.split(" → ")[1];
  const role = to("Role");
  const becomes = role && ([role === "manager" ? "promoted" : "demoted", `was made a ${role}`] as const);
  return availabilities[to("Availability") ?? ""] ?? (becomes || undefined);
}

/** For a record below format 11. Empty for a service that is gone: a name alone does not prove its stack. */
function presentStack(view: View, { objectId }: AuditRecord): string {
  const service = view.table("service").get(objectId);
  return (service && stackOf(specOf(view, service))) ?? "";
}
