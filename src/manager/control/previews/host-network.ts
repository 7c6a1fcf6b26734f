// Restricts previews on the host's network, where one could take the port of a production service while that restarts.

import { listSome } from "../../../base/index.ts";
import type { Service } from "../../../gen/skep/v1/objects.ts";
import { NodeAvailability, type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { isWanted, previewHostNetwork, probeOf, replicasOf, stackOf } from "../../../model/index.ts";
import { allowsNode, previewOf, specOf, type View } from "../../../store/index.ts";

/**
 * Refuses a port that a regular service uses on every node that the preview's constraints allow. A preview is the
 * temporary stack of a pull request. A service on the host's network publishes no ports, so the port of its
 * `skep.probe` health check is compared. Each text follows "the preview cannot".
 */
export function takenPortErrors(view: View, spec: ServiceSpec): readonly string[] {
  const portOf = (each: ServiceSpec) => (isOnHost(view, each) ? probeOf(each.task?.container)?.port : undefined);
  const port = portOf(spec);
  if (port === undefined || replicasOf(spec) === 0) return [];
  const nodes = [...view.table("node").all()].filter(
    (node) => node.spec?.availability === NodeAvailability.ACTIVE && allowsNode(view, spec, node.id),
  );
  return [...view.table("service").all()].flatMap((service) => {
    const other = specOf(view, service);
    if (portOf(other) !== port || previewOf(view, stackOf(other))) return [];
    const taken = new Set(
      [...view.table("task").by("service", service.id)].filter(isWanted).map(({ nodeId }) => nodeId),
    );
    const isTakenEverywhere = nodes.length > 0 && nodes.every(({ id }) => taken.has(id));
    if (!isTakenEverywhere) return [];
    return `listen on port ${port} of the host network, which ${service.name} uses on every eligible node: give it another port or network`;
  });
}

/** Refuses the host's network itself, unless the service has it already. The text follows "the preview cannot". */
export function hostNetworkErrors(view: View, spec: ServiceSpec, before: ServiceSpec | undefined): readonly string[] {
  const hadIt = before !== undefined && isOnHost(view, before);
  if (hadIt || !isOnHost(view, spec)) return [];
  if (previewHostNetwork.of(spec) === "true") return [];
  return [
    `use the host's network, where it could take a port of production: give ${spec.annotations?.name} another network, or set the label ${previewHostNetwork.name}=true`,
  ];
}

/** Only warns, because a spec does not list all the ports that a program listens on. */
export function previewHostWarnings(view: View, service: Service): readonly string[] {
  const isPreview = (each: Service): boolean => previewOf(view, stackOf(specOf(view, each))) !== undefined;
  if (!isPreview(service) || !isOnHost(view, specOf(view, service))) return [];
  if (previewHostNetwork.of(specOf(view, service)) === "true") return [];
  const names = [...view.table("service").all()].flatMap((each) =>
    isOnHost(view, specOf(view, each)) && !isPreview(each) ? each.name : [],
  );
  if (names.length === 0) return [];
  return [
    `${service.name} shares the host's network with ${listSome(names, 3)}. If it listens on the same port, it can receive their traffic. Give the preview its own ports, or another network.`,
  ];
}

/** A spec that is not stored yet may refer to the network by name. */
function isOnHost(view: View, { task }: ServiceSpec): boolean {
  return task?.networks.some(({ target }) => (view.table("network").get(target)?.driver ?? target) === "host") ?? false;
}
