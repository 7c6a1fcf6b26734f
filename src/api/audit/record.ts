// Makes the records of the audit trail. A record holds names and fixed words, never a value or the text of an error.

import { escapeControls, truncate } from "../../base/index.ts";
import type { AuditRecord as RecordJson } from "../../docker/index.ts";
import type { Rights } from "../../gen/skep/v1/access.ts";
import type { AuditRecord } from "../../gen/skep/v1/audit.ts";
import type { Ring } from "../../manager/control/index.ts";
import { hasPermission } from "../../model/index.ts";
import type { SharedState } from "../call.ts";
import type { Caller } from "../caller.ts";
import { callerFields } from "../changes.ts";

/** The longest name in a record, and the longest list of changes, in characters. */
const nameLengthMax = 128;
const changesLengthMax = 300;

export interface Subject {
  readonly id?: string | undefined;
  readonly name?: string | undefined;
  readonly changes?: readonly string[] | undefined;
  /** Only for a service. */
  readonly stack?: string | undefined;
}

export interface Outcome {
  readonly result: RecordJson["Result"];
  readonly reason?: string | undefined;
}

export interface Happening extends Subject, Outcome {
  readonly ring: Ring;
  readonly caller: Caller;
  /** Present if the record counts against the quota of a caller below admin. */
  readonly rights?: Rights;
  readonly action: string;
  readonly object: string;
}

export function recordOf(happening: Happening, shared: SharedState): AuditRecord {
  const { ring, caller, rights, action, object, result, reason = "" } = happening;
  const { clock, node } = shared.modules;
  return {
    number: 0,
    timeMs: Math.floor(node.control()?.swarmTime() ?? clock.now()),
    user: userOf(caller),
    auth: authOf(caller),
    address: caller.kind === "remote" ? shortened(caller.address) : "",
    node: shortened(callerFields(caller, shared).at),
    action,
    object,
    objectId: shortened(happening.id),
    name: shortened(happening.name),
    stack: happening.stack,
    changes: fitting(happening.changes ?? []),
    result,
    reason,
    count: 0,
    ring,
    quota: rights === undefined || hasPermission(rights, "admin") ? "" : quotaOf(caller),
  };
}

export function userOf(caller: Caller): string {
  if (caller.kind === "remote") return shortened(caller.name ?? "anonymous");
  return caller.kind === "task" ? shortened(`task ${caller.name}`) : caller.kind;
}

export function authOf(caller: Caller): RecordJson["Auth"] {
  if (caller.kind !== "remote") return ({ local: "socket", task: "task", unknown: "none" } as const)[caller.kind];
  if (caller.credentialId !== undefined) return "credential";
  return caller.name === undefined ? "tcp" : "certificate";
}

/** The name of the caller's quota. All tasks share one quota, because a deployer can make any number of tasks. */
function quotaOf(caller: Caller): string {
  return (caller.kind === "remote" && caller.credentialId) || "tasks";
}

function shortened(text = ""): string {
  return truncate(escapeControls(text.slice(0, nameLengthMax + 1)), nameLengthMax);
}

function fitting(changes: readonly string[]): readonly string[] {
  const kept: string[] = [];
  let length = 0;
  for (const change of changes) {
    const text = shortened(change);
    length += text.length;
    if (length > changesLengthMax) return [...kept, "…"];
    kept.push(text);
  }
  return kept;
}
