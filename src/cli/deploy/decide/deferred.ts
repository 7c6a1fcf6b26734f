// Holds back changes to bookkeeping labels until a service has a real change, so that they cause no update of their
// own. Pure.
//
// For example, a `pre_start` step has a label that lists the other members of its group. Adding a member changes that
// label, and an update would run the migration again. So `defer` splits the label off before the specs are compared,
// and `withDeferred` adds it to the next real update.

import type { StackService } from "../../../compose/index.ts";
import { type ContainerSpec, type Labels, type ServiceSpec, withContainer } from "../../../docker/index.ts";
import { dataLabel, expectedMembersLabel, placementGroup } from "../../../model/index.ts";
import { originsLabel } from "./moved-keys.ts";

export interface Deferred {
  /** Undefined removes the label. */
  readonly labels: Readonly<Record<string, string | undefined>>;
  readonly container?: Pick<ContainerSpec, "Labels" | "HostAccess">;
}

/** They say where a step runs, and depend on the replicas of its service and on the rest of its group. */
const placementLabels = [placementGroup.name, expectedMembersLabel, dataLabel];

/**
 * Splits a spec into the one to compare with the present spec, and the deferred parts.
 * `hasSameSettings`: the service's own keys in the file are those of its last deploy, apart from its replicas.
 */
export function defer(
  { precedes }: Pick<StackService, "precedes">,
  spec: ServiceSpec,
  present: ServiceSpec,
  hasSameSettings: boolean,
): { readonly spec: ServiceSpec; readonly deferred: Deferred } {
  // Only a `pre_start` step has `precedes`. Any other service defers only the first appearance of `originsLabel`,
  // which notes the ports and the site that it publishes for its sidecars.
  const names = precedes ? placementLabels : present.Labels?.[originsLabel] === undefined ? [originsLabel] : [];
  const deferred = partsOf(spec, names, precedes !== undefined && hasSameSettings);
  // The spec to compare gets the present values of the deferred parts, so that they show no difference.
  return { spec: withDeferred(spec, partsOf(present, names, deferred.container !== undefined)), deferred };
}

/**
 * Picks the named labels from a spec. `withSharing` adds the container's labels and host access: a step inherits those
 * from its service, where they also depend on the keys and replicas of other services.
 */
function partsOf({ Labels, TaskTemplate }: ServiceSpec, names: readonly string[], withSharing: boolean): Deferred {
  const { Labels: own = {}, HostAccess } = TaskTemplate.ContainerSpec ?? {};
  return {
    labels: Object.fromEntries(names.map((name) => [name, Labels?.[name]])),
    ...(withSharing && { container: { Labels: own, HostAccess: HostAccess ?? null } }),
  };
}

export function withDeferred(spec: ServiceSpec, { labels, container }: Deferred): ServiceSpec {
  const entries = Object.entries({ ...spec.Labels, ...labels }).filter(([, value]) => value !== undefined);
  return { ...(container ? withContainer(spec, container) : spec), Labels: Object.fromEntries(entries) as Labels };
}
