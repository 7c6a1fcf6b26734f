// Records a change at the leader. The record is part of the change's transaction, so neither exists without the other.

import { listSome } from "../../base/index.ts";
import type { Release } from "../../gen/skep/v1/releases.ts";
import { awaitPoint, type Transaction, underLock } from "../../manager/control/index.ts";
import { roleName, stackOf } from "../../model/index.ts";
import type { HandlerResult, LeaderCall } from "../call.ts";
import { changesBetween, objectState } from "../changes.ts";
import { actions, type Declaration } from "../route.ts";
import { recordOf, type Subject, userOf } from "./record.ts";

/** One request gets this many records. The last one counts the remaining objects. */
const recordsPerRequestMax = 200;
/** The actions that bring a spec. */
const specActions: ReadonlySet<string> = new Set(["create", "update", "run"]);
const namesMax = 10;

/** Runs a request and records it. Without a transaction, as in an exec, the response waits for the stored record. */
export async function withRecord(
  route: Declaration,
  { control, request, rights, id, query, shared }: LeaderCall,
  handle: () => HandlerResult | Promise<HandlerResult>,
): Promise<HandlerResult> {
  const { action, object } = route;
  // Actions without a log text, such as reads and plans, are not recorded.
  if (actions[action] === undefined) return handle();
  const { caller } = request;
  const recordFor = (subject: Subject) =>
    recordOf({ ring: "change", caller, rights, action, object, result: "ok", ...subject }, shared);
  let isRecorded = false;
  // Wraps the handler's write, inside its transaction. For a create, `write` returns the new object's id.
  const around = (tx: Transaction, write: () => string): string => {
    const before = objectState(tx, object, id);
    const isCreate = object === "service" && action === "create" && query.get("replaces") !== "";
    const replaced = isCreate ? [objectState(tx, object, query.get("replaces"))?.name ?? ""] : [];
    const old = action === "update" ? tx.table("service").get(before?.id ?? "") : undefined;
    // A deploy's requests carry the token of its stack's lock, and are refused once it has lost that lock.
    const result = underLock(tx, query.get("lock"), write);
    // If the new spec puts data at risk, as a new image may, its tasks wait until a restore point has saved the data.
    if (object === "service" && specActions.has(action)) awaitPoint(tx, old?.id ?? result, old, query.get("lock"));
    const after = action === "remove" ? undefined : objectState(tx, object, before?.id ?? result);
    const changes = before && after ? changesBetween(before, after) : listed("replaces", replaced);
    const known = after ?? before;
    const stack = known?.spec && (stackOf(known.spec) ?? "");
    const subject = { id: known?.id, name: known?.name ?? id, stack, changes };
    control.trail.add(tx, recordFor(withWrites(tx, route, subject)));
    return result;
  };
  const onWrite = (): void => {
    isRecorded = true;
  };
  const answer = await control.hooks.during(request.id, { author: userOf(caller), around, onWrite }, handle);
  if (isRecorded || "passToEngine" in answer || answer.status >= 400) return answer;
  // The handler wrote no transaction, so the records follow its lines for the change log, one for each object.
  const all = (answer.logFields ?? [{}]).map((fields) => subjectIn(fields, id));
  const records = all.slice(0, all.length > recordsPerRequestMax ? recordsPerRequestMax - 1 : undefined).map(recordFor);
  const rest = all.length - records.length;
  // A worker chooses the ids of its tasks' requests. It could repeat an id to act without a record.
  const recordId = caller.kind === "task" ? control.requestId() : request.id;
  await control.trail.addOnce(recordId, rest === 0 ? records : [...records, { ...recordFor({}), count: rest }]);
  return answer;
}

/** Adds what the path does not tell: the rows that the transaction has written. */
function withWrites(tx: Transaction, { action, object }: Declaration, subject: Subject): Subject {
  if (object === "service" && subject.name) return subject;
  const names: string[] = [];
  const services: string[] = [];
  const changes = [...(subject.changes ?? [])];
  let { id, name } = subject;
  for (const change of tx.pending ?? []) {
    if (change.kind === "delete" && change.table === "login") names.push(change.id);
    if (change.kind !== "put") continue;
    const { table, row } = change;
    if (table === "login" || (table === "backup" && object === "backups")) names.push(row.id);
    else if (table === "service") (object === "service" ? names : services).push(row.name);
    else if (table === "release" && object === "stack") changes.push(releaseText(row));
    else if (table === "stackLock" && object === "stack") {
      if (row.origin?.commit) changes.push(`commit ${row.origin.commit.slice(0, 7)}`);
      const steps = row.rollback?.steps.filter(({ kind }) => kind === "service");
      services.push(
        ...(steps ?? row.deploy?.services.filter(({ isPending }) => isPending) ?? []).map((each) => each.name),
      );
    } else if (table === "image") name = row.id;
    else if (table === "network" && object === "network") ({ id, name } = row);
    else if (table === "volume" && row.move) changes.push(`to ${hostnameOf(tx, row.move.to)}`);
    else if (table === "credential" && action === "create" && row.rights) {
      const { role, stacks, grants } = row.rights;
      changes.push(`role ${roleName(role)}`, ...listed("stacks", stacks), ...listed("grants", grants));
    }
  }
  return { id, name: name || listSome(names, namesMax), changes: [...changes, ...listed("services", services)] };
}

function releaseText({ number, result, rollbackTo }: Release): string {
  return `release ${number} ${result === "deploying" ? `returns to ${rollbackTo}` : result}`;
}

function listed(noun: string, names: readonly string[]): readonly string[] {
  return names.length === 0 ? [] : [`${noun} ${listSome([...new Set(names)], namesMax)}`];
}

function hostnameOf(tx: Transaction, nodeId: string): string {
  return tx.table("node").get(nodeId)?.description?.hostname || nodeId;
}

/** From the fields of a line in the change log. */
function subjectIn(
  fields: { readonly id?: string; readonly name?: string; readonly node?: string; readonly port?: number },
  input: string,
) {
  return {
    id: fields.id,
    name: fields.name ?? input,
    changes: fields.node ? [`on ${fields.node}`] : fields.port ? [`port ${fields.port}`] : [],
  };
}
