// Keeps a rollback from bringing back a secret value that `secret rotate` has revoked. The target revision is replaced
// by a copy with the current versions of its secrets, so the orchestrator needs no rule of its own.

import { rpcError } from "../../../base/index.ts";
import type { Service } from "../../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { deepEqual, replacesAllTasks } from "../../../model/index.ts";
import { revisionId, revisionOf, type Transaction } from "../../../store/index.ts";
import {
  checkSecretsNotRevoked,
  keepRevocationsOfSpec,
  revokedSecretsOf,
  withoutRevoked,
} from "../payloads/revocations.ts";

interface Target {
  /** The service's row to store. Its `lastRevision` is raised if a copy was made. */
  readonly service: Service;
  readonly revision: number;
}

/** The revision that a user's rollback to `revision` gets. Refuses one that would undo only a rotation. */
export function rollbackTarget(tx: Transaction, service: Service, revision: number): Target {
  const present = revisionOf(tx, service.id, service.revision).spec;
  // Store the revocations first: for a rotation by an earlier Skep version, this spec may be the only evidence.
  keepRevocationsOfSpec(tx, present);
  const asked = revisionOf(tx, service.id, revision).spec;
  const [revoked] = revokedSecretsOf(tx, asked, present);
  if (revoked === undefined) return { service, revision };
  const spec = withoutRevoked(tx, asked, present);
  // A removed secret has no current version.
  checkSecretsNotRevoked(tx, spec, present);
  if (!deepEqual(spec, present)) return withRevision(tx, service, spec);
  throw rpcError(
    "FailedPrecondition",
    `this rollback of service ${service.name} would only undo a rotation: use 'skep secret rollback ${revoked.name}' for that, or 'skep service rollback --to REVISION ${service.name}' to go further back`,
  );
}

/**
 * Redirects the revisions that a failed update falls back on. An update that is only a rotation keeps them, so that a
 * value which breaks the tasks is rolled back. `before`: the previous spec, whose versions a failed deploy returns to.
 */
export function withSafeFallbacks(tx: Transaction, after: Service, before?: ServiceSpec): Service {
  keepRevocationsOfSpec(tx, before);
  let service = after;
  for (const field of ["lastGoodRevision", "previousRevision"] as const) {
    const number = service[field];
    if (number === undefined) continue;
    const present = revisionOf(tx, service.id, service.revision).spec;
    const stored = revisionOf(tx, service.id, number).spec;
    const spec = withoutRevoked(tx, stored, present, before);
    if (deepEqual(spec, stored)) continue;
    // Without the revoked secrets, the fallback would run the same tasks as now: the update is only a rotation.
    if (!replacesAllTasks(spec, present) && deepEqual(spec.task?.placement, present.task?.placement)) continue;
    const target = withRevision(tx, service, spec);
    service = { ...target.service, [field]: target.revision };
  }
  return service;
}

function withRevision(tx: Transaction, service: Service, spec: ServiceSpec): Target {
  const { id: serviceId, lastRevision } = service;
  const same = [...tx.table("revision").by("service", serviceId)].find((each) => deepEqual(each.spec, spec));
  if (same) return { service, revision: same.number };
  const number = lastRevision + 1;
  tx.put("revision", {
    id: revisionId(serviceId, number),
    meta: undefined,
    serviceId,
    number,
    spec,
    author: tx.author,
  });
  return { service: { ...service, lastRevision: number }, revision: number };
}
