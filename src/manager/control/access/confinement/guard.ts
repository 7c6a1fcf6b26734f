// Authorizes each row that a transaction writes for a user with the role `deployer`. The check runs inside the
// transaction, so no route, name or race can bypass it. A table without a rule needs an admin.

import type { Rights } from "../../../../gen/skep/v1/access.ts";
import type { Payload, Service } from "../../../../gen/skep/v1/objects.ts";
import { type PayloadKind, payloadName, permissionDenied, settingUsing, stackOf } from "../../../../model/index.ts";
import { type Rows, specOf, type TableName, type Transaction } from "../../../../store/index.ts";
import { onlyEndsWait } from "../../certificates/look-again.ts";
import { versionsOf } from "../../payloads/versions.ts";
import { Deployer } from "./deployer.ts";
import { withConfinement } from "./mark.ts";
import { checkStackRecord } from "./previews.ts";

/** `after` is undefined for a deletion. The deployer's view does not have the write yet. */
type Rule<Row> = (deployer: Deployer, before: Row | undefined, after: Row | undefined) => void;

const rules: { readonly [T in TableName]?: Rule<Rows[T]> } = {
  service: checkService,
  // A revision takes effect through the row of its service, which follows in the same transaction.
  revision: () => undefined,
  // The same transaction writes the row of the service.
  leftFolders: () => undefined,
  mountedFolder: () => undefined,
  leftGuards: () => undefined,
  tombstone: () => undefined,
  // The same transaction writes the service of the route, or checks the rights to the site.
  protection: () => undefined,
  network(deployer, before, after) {
    const row = before ?? after;
    if (row) deployer.requireNetwork(row, before === undefined);
  },
  image(deployer, before, after) {
    const row = before ?? after;
    if (row) deployer.requireStack(`image ${row.id}`, row.stack || undefined);
  },
  release: (deployer, before, after) => deployer.requireStack("the release", (before ?? after)?.stack),
  stackLock: (deployer, before, after) => deployer.requireStack("the lock", (before ?? after)?.id),
  project: (deployer, before, after) => deployer.requireStack("the record", (before ?? after)?.id),
  // A write also deletes the rows of stacks that have long been removed.
  stack: (deployer, _, after) => after && checkStackRecord(deployer, after),
  certificate(_, before, after) {
    // A deployer may only make a failed certificate request retry at once.
    if (!onlyEndsWait(before, after))
      throw permissionDenied("changing a certificate needs the role admin", "needs-role-admin");
  },
  secret: payloadRule("secret"),
  config: payloadRule("config"),
  // The same transaction writes the secret, or its route has checked the rights to it.
  revocation: () => undefined,
  // The routes decide, because the nodes remove their copies first. A volume's name is its id, so it cannot change.
  volume: () => undefined,
  replicaCopies: () => undefined,
};

interface Guarded extends Transaction {
  readonly currentDeployer: () => Deployer;
}

/**
 * The deployer whose transaction this is; undefined for an admin. Ask it before a validation that reads other objects,
 * because the validation's error may tell about them.
 */
export function deployerOf(tx: Transaction | Guarded): Deployer | undefined {
  return "currentDeployer" in tx ? tx.currentDeployer() : undefined;
}

/** A transaction whose writes throw PermissionDenied unless the deployer may make them. */
export function guardedFor(asked: Rights, credentialId: string, tx: Transaction): Guarded {
  // An admin may have changed the credential while the request waited.
  const rights = tx.table("credential").get(credentialId)?.rights ?? asked;
  function check<T extends TableName>(table: T, id: string, after: Rows[T] | undefined): void {
    const rule: Rule<Rows[T]> | undefined = rules[table];
    if (rule === undefined) throw permissionDenied(`changing a ${table} needs the role admin`, "needs-role-admin");
    rule(new Deployer(tx, rights), tx.table(table).get(id), after);
  }
  return {
    currentDeployer: () => new Deployer(tx, rights),
    author: tx.author,
    get version() {
      return tx.version;
    },
    get cluster() {
      return tx.cluster;
    },
    table: (name) => tx.table(name),
    put(table, row) {
      check(table, row.id, row);
      // The row also records which of the service's mounts the nodes must check before they start a task.
      if (table === "service") tx.put("service", withConfinement(tx, row as Service, rights, credentialId));
      else tx.put(table, row);
    },
    delete(table, id) {
      check(table, id, undefined);
      tx.delete(table, id);
    },
    setStatus() {
      throw permissionDenied("changing a task needs the role admin", "needs-role-admin");
    },
  };
}

function checkService(deployer: Deployer, before: Service | undefined, after: Service | undefined): void {
  const { view } = deployer;
  if (before) deployer.requireService(before);
  if (after && after.revision !== before?.revision)
    deployer.requireSpec(specOf(view, after), before && specOf(view, before));
}

const settingNouns: Readonly<Record<string, string>> = {
  "acme-eab": "the ACME account binding",
  "acme-dns": "the DNS token",
};

function payloadRule(kind: PayloadKind): Rule<Payload> {
  return (deployer, before, after) => {
    const row = after ?? before;
    if (row === undefined) return;
    const name = payloadName(row);
    const [current] = versionsOf(deployer.view, kind, name);
    if (after) deployer.requirePayloadLabel(kind, after, current);
    else deployer.requireStack(`${kind} ${name}`, stackOf(current?.spec));
    // A new version would choose where the leader sends its requests.
    const setting = kind === "secret" && settingUsing(deployer.view.cluster?.spec, name);
    if (setting && before?.number !== after?.number)
      throw permissionDenied(
        `secret ${name} holds ${settingNouns[setting] ?? "a webhook"} of the swarm, so it needs the role admin`,
        "needs-role-admin",
      );
    // Only the labels of a stored version change, unless it gets a new number.
    if (before?.number === after?.number) return;
    if (current) deployer.requirePayloadUsers(kind, name);
    if (kind === "secret") deployer.requireCertificateUsers(name);
  };
}
