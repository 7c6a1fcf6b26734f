// Finds the objects and the rows of a stack that an erasure deletes. Pure, apart from the transaction.

import type { StackParts } from "../../gen/skep/v1/erasure.ts";
import type { JournalEvent } from "../../gen/skep/v1/journal.ts";
import type { Payload } from "../../gen/skep/v1/objects.ts";
import { payloadKinds, payloadName, stackIn, stackOf } from "../../model/index.ts";
import {
  issuedNameOf,
  orderedNameOf,
  type Rows,
  releasesOf,
  saveRevocation,
  sitesOf,
  specOf,
  type TableName,
  type Transaction,
  type View,
} from "../../store/index.ts";
import { currentPayloads, servicesUsing, versionsOf } from "../control/index.ts";
import { SparedData, storedImagesOf } from "./parts.ts";

export type RowKey = readonly [table: TableName, id: string];

export interface StackObject {
  readonly kind: "secret" | "config" | "network";
  readonly id: string;
  readonly name: string;
  /** Present: why it stays. */
  readonly reason: string | undefined;
}

/** The secrets, configs and networks with the stack's label. */
export function objectsOf(view: View, stack: string): readonly StackObject[] {
  const others = [...view.table("service").all()].filter((row) => stackOf(specOf(view, row)) !== stack);
  const projects = [...view.table("project").all()];
  const describe = (kind: StackObject["kind"], id: string, name: string, users: readonly { name: string }[]) => {
    // An object stays if a service of another stack uses it, or if any project's file declares it as external.
    const user = users.find((each) => others.some((other) => other === each));
    const declaring = projects.find(({ declared }) => declared?.externalObjects.includes(`${kind} ${name}`))?.id;
    // The stack's own file may declare it as external too.
    const ofProject = declaring && (declaring === stack ? "it is external" : `stack ${declaring} uses it`);
    return { kind, id, name, reason: user ? `service ${user.name} uses it` : ofProject };
  };
  const payloads = payloadKinds.flatMap((kind) =>
    [...currentPayloads(view, kind)]
      .filter((row) => stackOf(row.spec) === stack)
      .map((row) =>
        describe(kind, row.id, payloadName(row), servicesUsing(view, kind, versionsOf(view, kind, payloadName(row)))),
      ),
  );
  const networks = [...view.table("network").all()]
    .filter((row) => !row.removedAt && stackIn(row.labels) === stack)
    .map(({ id, name }) => {
      const users = others.filter((row) => specOf(view, row).task?.networks.some(({ target }) => target === id));
      return describe("network", id, name, users);
    });
  return [...payloads, ...networks];
}

/** The rows that say where the stack's data is. They go before the files, so that nothing protects or saves those. */
export function dataRowsOf(view: View, stack: string, parts: StackParts): readonly RowKey[] {
  const spared = new SparedData(view, stack, parts);
  const isErased = (id: string) => parts.data.includes(id) && !spared.reasonFor(id);
  return [
    ...(["volume", "replicaCopies", "mountedFolder"] as const).flatMap((table) =>
      keysOf(view, table, ({ id }) => isErased(id)),
    ),
    ...storedImagesOf(view, stack).erased.map(({ id }): RowKey => ["image", id]),
  ];
}

/** The stack's past. The record of its project stays to the end, because it says what is external. */
export function historyRowsOf(view: View, stack: string, parts: StackParts): readonly RowKey[] {
  const spared = new SparedData(view, stack, parts);
  const data = [...parts.data, ...parts.backups].filter((id) => !spared.reasonFor(id));
  const objectIds = new Set([...parts.serviceIds, ...data]);
  const isOwn = (event: JournalEvent | undefined) => event?.stack === stack || objectIds.has(event?.objectId ?? "");
  return [
    ...releasesOf(view, stack).map(({ id }): RowKey => ["release", id]),
    ...keysOf(view, "journalEvent", isOwn),
    ...keysOf(view, "stackUsage", (row) => row.stack === stack),
    ...keysOf(
      view,
      "journalMark",
      // Marks are the journal's own bookkeeping. Those named `ran/ID` belong to the service with that ID.
      ({ id, began }) => isOwn(began) || (id.startsWith("ran/") && objectIds.has(id.slice(4))),
    ),
    ...keysOf(view, "tombstone", (row) => row.stack === stack),
    ...keysOf(view, "leftFolders", (row) => row.stack === stack),
    ...keysOf(view, "leftGuards", ({ id }) => id === stack),
    ...keysOf(view, "stack", ({ id }) => id === stack),
    // The row of a DNS-01 order says which record the leader has yet to delete.
    ...certificatesOf(view, stack, parts).flatMap(({ id, dnsSecret }): RowKey[] =>
      dnsSecret === undefined ? [["certificate", id]] : [],
    ),
  ];
}

/**
 * Whether another loop has yet to delete a row of the stack: a revision, a removed secret or config, or the journal's
 * mark for a release or a backup, which the journal deletes after its last entry about that object.
 */
export function awaitsOtherLoops(view: View, stack: string, { backups }: StackParts): boolean {
  const isHidden = ({ spec, removedAt }: Payload) => removedAt !== undefined && stackOf(spec) === stack;
  return (
    [...view.table("revision").by("stack", stack)].length > 0 ||
    payloadKinds.some((kind) => [...view.table(kind).all()].some(isHidden)) ||
    [...view.table("journalMark").all()].some(({ id }) => id.startsWith(`release/${stack}/`)) ||
    backups.some((id) => view.table("journalMark").get(`backup/${id}`) && !view.table("backup").get(id))
  );
}

/** The certificates of the stack's sites, except those that another stack's site also needs. */
export function certificatesOf(view: View, stack: string, { sites }: StackParts) {
  const others = sitesOf(view).filter(({ claims, shadowed }) =>
    [...claims, ...shadowed].some((each) => each.stack !== stack),
  );
  const needed = new Set(others.flatMap(({ name }) => [issuedNameOf(view, name), orderedNameOf(view, name)]));
  return sites.flatMap((name) => (needed.has(name) ? [] : (view.table("certificate").get(name) ?? [])));
}

export function credentialsOf(view: View, stack: string) {
  return [...view.table("credential").all()].filter(({ rights }) => rights?.stacks.includes(stack));
}

/** A credential without stacks would cover all of them, so one that had only this stack is revoked. */
export function revokeAccess(tx: Transaction, stack: string): void {
  for (const row of credentialsOf(tx, stack)) {
    const stacks = row.rights?.stacks.filter((each) => each !== stack) ?? [];
    if (row.rights && stacks.length > 0) tx.put("credential", { ...row, rights: { ...row.rights, stacks } });
    else tx.delete("credential", row.id);
    saveRevocation(tx);
  }
}

function keysOf<T extends TableName>(view: View, table: T, matches: (row: Rows[T]) => boolean): readonly RowKey[] {
  return [...view.table(table).all()].filter(matches).map(({ id }) => [table, id]);
}
