// Keeps the labels that only describe a Compose file from causing an update. They are sent along with the next real
// change. Otherwise an upgrade or a second checkout would update every service, and run every job again. Pure.

import type { Labels, ServiceSpec } from "../../../docker/index.ts";
import { metadataIn, metadataLabels } from "../../../model/index.ts";
import { recreates } from "./draft.ts";
import type { ServiceOperation } from "./operations.ts";
import type { Selection } from "./select.ts";

/**
 * The spec to compare with the deployed one, whose descriptive labels it takes over. Only the label for `expose` comes
 * from the file (`wanted`), because `ps` shows it, and only if the service has such labels already.
 */
export function withPresentMetadata(spec: ServiceSpec, present: ServiceSpec, wanted: Labels = {}): ServiceSpec {
  const { [metadataLabels.expose]: _, ...kept } = metadataIn(present.Labels);
  const expose = kept[metadataLabels.hash] && wanted[metadataLabels.expose];
  return { ...spec, Labels: { ...kept, ...(expose && { [metadataLabels.expose]: expose }), ...spec.Labels } };
}

/** Adds the labels to a service that is created, or is changed anyway. */
export function withNewMetadata(operation: ServiceOperation, { file }: Selection): ServiceOperation {
  const { name, key, role, action, precedes, spec, plan, causes } = operation;
  const isChanged = plan.Changes.some(({ Field }) => !Field.startsWith("Mode")) || recreates(causes);
  // Scaling alone does not count as a change. `precedes` marks a `pre_start` step, which never gets these labels.
  if (role !== "deploy" || precedes || action === "keep" || (action === "update" && !isChanged)) return operation;
  const own = file.services.find((each) => each.name === name)?.spec.Labels;
  const added = Object.entries(file.metadata?.get(key) ?? {}).filter(([label]) => own?.[label] === undefined);
  return { ...operation, spec: { ...spec, Labels: { ...spec.Labels, ...Object.fromEntries(added) } } };
}
