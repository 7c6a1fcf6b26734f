// Remembers the values that `secret rotate` and `secret rollback` have replaced, so that no other command brings one
// back. It may have leaked, or the database may no longer accept it.
//
// - These two commands revoke every stored value but the new one. A deploy revokes nothing, so a value that it has
//   replaced returns with its release.
// - A rollback of a service or a stack, and a one-off run, get the current version in place of a revoked version.
// - A request that asks for a revoked value is refused: a deploy of a stale file, or a spec with an old version's ID.
// - A revocation backs up the state, so that a restore can repeat it (restored.ts).
// - The digests outlive the versions and the secret, because a stale file outlives `secret prune` and `compose down`.
//
// For example, release 1 has the image a and the value x, and release 2 has the image b. After a rotation to y, a
// rollback to release 1 gives the tasks a and y.

import { hash } from "node:crypto";
import { rpcError } from "../../../base/index.ts";
import type { Payload } from "../../../gen/skep/v1/objects.ts";
import type { PayloadReference, ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { deepEqual, payloadName, stackOf } from "../../../model/index.ts";
import {
  mayWrite,
  nameKey,
  releasesOf,
  revisionOf,
  saveRevocation,
  type Transaction,
  type View,
} from "../../../store/index.ts";
import { servicesUsing } from "./users.ts";
import { versionsOf } from "./versions.ts";

/** @limit Secrets: replaced values of a secret that no deploy brings back */
const digestsMax = 100;
/** @limit Secrets: removed secrets whose replaced values Skep remembers */
const removedMax = 1_000;

const knownDigests = new WeakMap<Uint8Array, string>();
const digestOf = (data: Uint8Array = new Uint8Array()): string =>
  knownDigests.getOrInsertComputed(data, () => hash("sha256", data, "base64"));

export function isRevoked(view: View, name: string, data: Uint8Array | undefined): boolean {
  const digests = revokedDigests(view, name);
  return digests.length > 0 && digests.includes(digestOf(data));
}

/** The newest come first. */
function revokedDigests(view: View, name: string): readonly string[] {
  const stored = view.table("revocation").get(nameKey(name));
  if (stored) return stored.digests;
  // Stored formats up to 10 have no such row. The older values then count as revoked if a rotation set the current one.
  const [current, ...old] = versionsOf(view, "secret", name);
  if (current === undefined || old.length === 0 || !isSetOutsideDeploy(view, current)) return [];
  return old.map(({ spec }) => digestOf(spec?.data)).filter((each) => each !== digestOf(current.spec?.data));
}

/**
 * Whether a rotation rather than a deploy made this version. A deploy records a release that uses it. So it was a
 * rotation if the first such release has no `origin` (it records manual changes), or if only services use it.
 */
function isSetOutsideDeploy(view: View, version: Payload): boolean {
  const stack = stackOf(version.spec);
  if (stack === undefined || version.rotatedBy) return true;
  const uses = (spec: ServiceSpec): boolean => secretsOf(spec).some(({ id }) => id === version.id);
  const first = releasesOf(view, stack).findLast(({ services }) =>
    services.some(({ serviceId, revision }) => uses(revisionOf(view, serviceId, revision).spec)),
  );
  if (first) return first.origin === undefined;
  return servicesUsing(view, "secret", [version]).some(
    ({ id, revision }) => stackOf(revisionOf(view, id, revision).spec) === stack,
  );
}

/** Revokes every value of the secret but `data`. Call it before that value becomes the current version. */
export function revokeOthers(tx: Transaction, name: string, data: Uint8Array | undefined): void {
  const stored = versionsOf(tx, "secret", name).map(({ spec }) => digestOf(spec?.data));
  const before = revokedDigests(tx, name);
  addRevocations(tx, name, stored, data);
  if (revokedDigests(tx, name).some((each) => !before.includes(each))) saveRevocation(tx);
}

/** Revokes the values with these digests, and admits `data`. */
export function addRevocations(tx: Transaction, name: string, added: readonly string[], data?: Uint8Array): void {
  const digests = new Set([...added, ...revokedDigests(tx, name)]);
  if (data) digests.delete(digestOf(data));
  putDigests(tx, name, [...digests].slice(0, digestsMax));
}

/** Stores the revocations that an older format only implies through its versions. Call it before those change. */
export function keepRevocations(tx: Transaction, name: string): void {
  putDigests(tx, name, revokedDigests(tx, name));
}

/** Call it before a service loses this spec, which may be all that shows a rotation of an older format. */
export function keepRevocationsOfSpec(tx: Transaction, spec: ServiceSpec | undefined): void {
  for (const { name } of secretsOf(spec)) if (revokedDigests(tx, name).length > 0) keepRevocations(tx, name);
}

/** Call it before the secret is removed. */
export function keepRevocationsOfRemoved(tx: Transaction, name: string): void {
  const table = tx.table("revocation");
  const digests = revokedDigests(tx, name);
  if (digests.length === 0) return table.get(nameKey(name)) && tx.delete("revocation", nameKey(name));
  const removed = [...table.all()]
    .filter(({ id }) => versionsOf(tx, "secret", id).length === 0)
    .sort((a, b) => (b.meta?.version ?? 0) - (a.meta?.version ?? 0));
  for (const { id } of removed.slice(removedMax - 1)) tx.delete("revocation", id);
  putDigests(tx, name, digests);
}

function putDigests(tx: Transaction, name: string, digests: readonly string[]): void {
  const id = nameKey(name);
  if (mayWrite(tx, "revocation") && !deepEqual(tx.table("revocation").get(id)?.digests, digests))
    tx.put("revocation", { id, meta: undefined, digests });
}

/** Refuses a stale file's value for a secret that exists. */
export function checkDeployedValue(view: View, name: string, data: Uint8Array): void {
  if (!isRevoked(view, name, data)) return;
  throw rpcError(
    "FailedPrecondition",
    `the deploy has a value of secret ${name} that a rotation has replaced: give it the current value, or return to the old one with 'skep secret rotate ${name} FILE'`,
  );
}

/**
 * Handles a new secret whose value was revoked. With a stack's label it comes from a deploy's stale file, and is
 * refused. Without one, a user has chosen the value, which is then valid again.
 */
export function admitCreated(tx: Transaction, row: Payload): void {
  const name = payloadName(row);
  if (!isRevoked(tx, name, row.spec?.data)) return;
  if (stackOf(row.spec) === undefined) return revokeOthers(tx, name, row.spec?.data);
  throw rpcError(
    "FailedPrecondition",
    `the deploy has a value of secret ${name} that a rotation has replaced: give it the latest value, or a new one. 'skep secret rotate ${name} FILE' can then return to the old one`,
  );
}

const secretsOf = (spec: ServiceSpec | undefined): readonly PayloadReference[] => spec?.task?.container?.secrets ?? [];

/** The spec's references to revoked versions, except for those that the service has in its `present` spec. */
export function revokedSecretsOf(view: View, spec: ServiceSpec, present?: ServiceSpec): readonly PayloadReference[] {
  return secretsOf(spec).filter((reference) => {
    const isKept = secretsOf(present).some(({ id }) => id === reference.id);
    return !isKept && isRevokedVersion(view, reference);
  });
}

export function isRevokedVersion(view: View, { id, name }: Pick<PayloadReference, "id" | "name">): boolean {
  const version = view.table("secret").get(id);
  return version !== undefined && isRevoked(view, name, version.spec?.data);
}

/** Refuses a spec that brings a revoked version back. */
export function checkSecretsNotRevoked(view: View, spec: ServiceSpec, present?: ServiceSpec): void {
  const [revoked] = revokedSecretsOf(view, spec, present);
  if (revoked === undefined) return;
  throw rpcError(
    "FailedPrecondition",
    `a rotation has replaced version ${revoked.id} of secret ${revoked.name}: use the current version, or return to the old value with 'skep secret rollback ${revoked.name}'`,
  );
}

/**
 * Replaces the revoked versions that `present` lacks. Returns the same object if there is none. A secret gets its
 * version from `before` unless that is revoked too, and otherwise its current version.
 */
export function withoutRevoked(
  view: View,
  spec: ServiceSpec,
  present?: ServiceSpec,
  before?: ServiceSpec,
): ServiceSpec {
  const revoked = revokedSecretsOf(view, spec, present);
  const { task } = spec;
  if (revoked.length === 0 || task?.container === undefined) return spec;
  const successorOf = ({ name }: PayloadReference) =>
    secretsOf(before).find((each) => each.name === name && !isRevokedVersion(view, each)) ??
    versionsOf(view, "secret", name)[0];
  const secrets = secretsOf(spec).map((each) =>
    revoked.includes(each) ? { ...each, id: (successorOf(each) ?? each).id } : each,
  );
  return { ...spec, task: { ...task, container: { ...task.container, secrets } } };
}

/** What a rollback from `present` to `spec` does not undo. */
export function keptSecretWarnings(view: View, spec: ServiceSpec | undefined, present: ServiceSpec): readonly string[] {
  const names = new Set(spec && revokedSecretsOf(view, spec, present).map(({ name }) => name));
  return [...names].map((name) => keptPayloadWarning("secret", name));
}

export const keptPayloadWarning = (kind: string, name: string): string =>
  `The ${kind} ${name} keeps its newer content. 'skep ${kind} rollback ${name}' rolls it back.`;
