// Look-ups for the routing mesh: the ingress network, and the services that publish ports.

import type { Network, Service } from "../gen/skep/v1/objects.ts";
import type { PortConfig, PortProtocol, ServiceSpec } from "../gen/skep/v1/specs.ts";
import { type PortHolder, usesMesh } from "../model/index.ts";
import { servicesBy, specOf } from "./joins.ts";
import { isEndedRun } from "./one-offs.ts";
import { inMesh } from "./schema.ts";
import type { View } from "./view.ts";

/** Undefined: a user removed the network. */
export function ingressOf(view: View): Network | undefined {
  const [network] = view.table("network").by("mesh", inMesh);
  return network;
}

/** Whether a service has received an ingress port or an internal port, or two nodes renew a lease through the network. */
export function isMeshUsed(view: View): boolean {
  const [service] = view.table("service").by("mesh", inMesh);
  return service !== undefined || [...view.table("standby").all()].some(({ lease }) => lease);
}

/** The service that has received this port. */
export function publisherOfPort(view: View, number: number, protocol: PortProtocol): Service | undefined {
  for (const service of view.table("service").by("port", String(number))) {
    if (service.endpoint?.ports.some((port) => port.publishedPort === number && port.protocol === protocol))
      return service;
  }
  return undefined;
}

/** The networks that tasks of this spec join. The ingress network comes first if the spec has ingress ports or sites. */
export function networkIdsOf(view: View, spec: ServiceSpec): readonly string[] {
  const named = spec.task?.networks.map(({ target }) => target) ?? [];
  const ingress = usesMesh(spec) ? ingressOf(view) : undefined;
  return ingress ? [ingress.id, ...named] : named;
}

/** The other services that ask for one of these ports or got it, with all such ports of theirs. */
export function* portHolders(view: View, exceptId: string, wanted: readonly PortConfig[]): Iterable<PortHolder> {
  const keys = wanted.flatMap(({ publishedPort }) => (publishedPort ? String(publishedPort) : []));
  const given = keys.flatMap((key) => [...view.table("service").by("port", key)]);
  for (const service of new Set([...given, ...servicesBy(view, "port", keys)])) {
    if (service.id === exceptId || isEndedRun(view, service)) continue;
    const asked = specOf(view, service).endpoint?.ports ?? [];
    const ports = [...asked, ...(service.endpoint?.ports ?? [])];
    if (ports.length > 0) yield { id: service.id, name: service.name, ports };
  }
}
