// Stores specs as revisions: one row for each spec a service had. The orchestrator's reaper deletes those that are not
// needed.

import type { Service } from "../../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { withKeptMounts } from "../../../model/index.ts";
import { revisionId, revisionOf, specOf, type Transaction, type View } from "../../../store/index.ts";
import { checkSidecar } from "../services/sidecars.ts";
import { requireStorableSpec } from "../services/storable.ts";
import { withSharedVolumes } from "../volumes/replicas.ts";

/** Writes `spec` as a new revision of the service; the caller points to it. */
export function putRevision(tx: Transaction, serviceId: string, number: number, given: ServiceSpec): void {
  const service = tx.table("service").get(serviceId);
  // Notes whether the replicas share their volumes, and leaves out the retained anonymous volumes, which are not part
  // of a stored spec.
  const spec = withKeptMounts(withSharedVolumes(tx, given, service && specOf(tx, service)), []);
  const revision = { id: revisionId(serviceId, number), meta: undefined, serviceId, number, spec, author: tx.author };
  requireStorableSpec(tx, spec);
  checkSidecar(tx, spec);
  tx.put("revision", revision);
}

/** The spec before the current one, if it is still stored. */
export function previousSpecOf(view: View, service: Service): ServiceSpec | undefined {
  return service.previousRevision === undefined
    ? undefined
    : revisionOf(view, service.id, service.previousRevision).spec;
}
