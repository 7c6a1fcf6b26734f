// Whether a service may return to its previous spec.

import type { Service } from "../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../gen/skep/v1/specs.ts";
import { sharesNetwork, sidecarLabel } from "../model/index.ts";
import { revisionOf, specOf } from "./joins.ts";
import type { View } from "./view.ts";

/** Says why the service must not return to its previous spec. */
export function rollbackBlocker(view: View, service: Service): string | undefined {
  const from = specOf(view, service);
  const to = previousSpecOf(view, service);
  // A sidecar can share the network namespace of another service, its owner. A rollback must not end that.
  if (to === undefined || !sharesNetwork(from) || sharesNetwork(to)) return undefined;
  return `a rollback would take it out of the network of ${sidecarLabel.of(from)?.owner}`;
}

/** Whether the service has a previous spec, and may return to it. */
export function canRollBack(view: View, service: Service): boolean {
  return service.previousRevision !== undefined && rollbackBlocker(view, service) === undefined;
}

export function previousSpecOf(view: View, { id, previousRevision }: Service): ServiceSpec | undefined {
  return previousRevision === undefined ? undefined : revisionOf(view, id, previousRevision).spec;
}
